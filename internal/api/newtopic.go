package api

import (
	"context"
	"slices"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/rpc"
)

// NewTopic returns the settings for auto-creating a topic. Internal topics have their own partition counts, replication
// factors and configs.
func NewTopic(c *config.Broker, img *metadata.Image, name string) controller.NewTopic {
	internal := c.InternalTopic(name)
	if internal == nil {
		return controller.NewTopic{Name: name, Partitions: -1, ReplicationFactor: -1}
	}
	spec := c.NewInternalTopic(internal, replicaHosts(img))
	t := controller.NewTopic{
		Name: name, Partitions: int32(spec.Partitions), ReplicationFactor: int16(spec.ReplicationFactor),
		Configs: make(map[string]*string, len(spec.Configs)),
	}
	for key, value := range spec.Configs {
		t.Configs[key] = &value
	}
	return t
}

// replicaHosts counts the brokers that can be assigned a new replica. Fenced brokers count, because they are expected back.
func replicaHosts(img *metadata.Image) int {
	return len(slices.DeleteFunc(img.Brokers(), (*metadata.Broker).Cordoned))
}

// autoCreate creates missing topics for a client and returns the number of partitions created. Errors are only logged,
// and the client then sees an unknown topic. It is not an error if another client has just created a topic. The wait
// for the controller is limited by rpc.ControllerWait.
func (s *Server) autoCreate(ctx context.Context, names []string) (partitions int) {
	slices.Sort(names)
	var topics []controller.NewTopic
	for _, name := range slices.Compact(names) {
		topics = append(topics, NewTopic(s.Config(), s.Metadata(), name))
	}
	ctx, cancel := context.WithTimeout(ctx, rpc.ControllerWait(s.Mode.Clustered()))
	defer cancel()
	results, err := s.Controller.CreateTopics(ctx, topics, false)
	if err != nil && !controller.IsUnavailable(err) { // heartbeats report a missing controller once, instead of at every client retry
		s.Logger.Warn("topics could not be created automatically", "topics", names, "err", err)
	}
	exists := false
	for _, t := range results {
		partitions += int(max(t.Partitions, 0))
		if t.Err == nil || controller.KindOf(t.Err) == controller.TopicAlreadyExists {
			exists = true
		} else {
			s.logRefusedCreation(ctx, &t)
		}
	}
	if exists {
		s.awaitOwnChange(ctx)
	}
	return partitions
}

// logRefusedCreation logs why a topic was not created automatically. A policy refuses each of the client's retries, so
// that is logged once for each topic.
func (s *Server) logRefusedCreation(ctx context.Context, t *controller.CreatedTopic) {
	isLasting := controller.KindOf(t.Err) == controller.PolicyViolation
	if isLasting && !s.refused.isNew(unservedRequest{subject: t.Name}) {
		return
	}
	by := controller.RequesterOf(ctx).Principal
	s.Logger.Warn("topic could not be created automatically", "topic", t.Name, "by", by, "err", t.Err)
}
