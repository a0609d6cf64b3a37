package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/security/acl"
)

// createTopics creates or only validates topics, and returns the resulting configuration of each one. A topic that is
// listed twice gets a single error.
func (s *Server) createTopics(ctx context.Context, r *Request, req *kmsg.CreateTopicsRequest) (*kmsg.CreateTopicsResponse, error) {
	ctx, cancel := withTimeout(ctx, req.TimeoutMillis)
	defer cancel()
	byClient := !s.forControllers || r.Forwarded // brokers send their own requests without an envelope
	if !byClient {
		ctx = controller.WithRequester(ctx, s.requesterBehind(r, req))
	}
	topics := make([]controller.NewTopic, len(req.Topics))
	for i := range req.Topics {
		topics[i] = newTopicOf(&req.Topics[i])
		topics[i].ByClient = byClient
	}
	created, err := s.Controller.CreateTopics(withMutationQuota(ctx, r, 6), topics, req.ValidateOnly)
	resp := kmsg.NewPtrCreateTopicsResponse()
	seen := make(map[string]bool, len(topics))
	for i := range topics {
		name := topics[i].Name
		if seen[name] {
			continue
		}
		seen[name] = true
		if err != nil { // the whole request failed
			resp.Topics = append(resp.Topics, createdTopic(name, err))
			continue
		}
		resp.Topics = append(resp.Topics, s.createdTopic(r, &created[i]))
		if old := config.OldTopicKeys(created[i].Configs); len(old) > 0 && created[i].Err == nil {
			s.Logger.Warn("topic was created with configs from older Kafka releases, which have no effect", "topic", name, "keys", old)
		}
	}
	return resp, nil
}

func newTopicOf(requested *kmsg.CreateTopicsRequestTopic) controller.NewTopic {
	t := controller.NewTopic{
		Name: requested.Topic, Partitions: requested.NumPartitions, ReplicationFactor: requested.ReplicationFactor,
		Configs: make(map[string]*string, len(requested.Configs)),
	}
	for _, a := range requested.ReplicaAssignment {
		t.Assignments = append(t.Assignments, controller.Assignment{Partition: a.Partition, Brokers: a.Replicas})
	}
	for _, c := range requested.Configs {
		t.Configs[c.Name] = c.Value
	}
	return t
}

// createdTopic returns a topic's result without partition count, replication factor and configs.
func createdTopic(name string, err error) kmsg.CreateTopicsResponseTopic {
	t := kmsg.NewCreateTopicsResponseTopic()
	t.Topic, t.ErrorCode, t.ErrorMessage = name, errcode.Of(err), errcode.Message(err)
	t.NumPartitions, t.ReplicationFactor = -1, -1
	t.Configs = []kmsg.CreateTopicsResponseTopicConfig{}
	return t
}

func (s *Server) createdTopic(r *Request, c *controller.CreatedTopic) kmsg.CreateTopicsResponseTopic {
	t := createdTopic(c.Name, c.Err)
	if c.Err != nil {
		return t
	}
	t.TopicID = c.ID
	if !s.authorizeSilently(r, acl.DescribeConfigs, acl.Topic, c.Name) {
		t.ConfigErrorCode = kerr.TopicAuthorizationFailed.Code
		return t
	}
	t.NumPartitions, t.ReplicationFactor = c.Partitions, c.ReplicationFactor
	for _, e := range s.Config().TopicNamed(c.Name, c.Configs).WithDefaults(c.Defaults).Describe() {
		entry := kmsg.NewCreateTopicsResponseTopicConfig()
		entry.Name, entry.Value, entry.Source = e.Name, e.Value, int8(e.Source)
		entry.ReadOnly, entry.IsSensitive = e.ReadOnly, e.Sensitive
		t.Configs = append(t.Configs, entry)
	}
	return t
}
