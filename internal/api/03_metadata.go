package api

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/topic"
	"github.com/gregor-kafka/gregor/internal/uuid"
)

// metadata returns the brokers and the requested topics from this node's metadata image. Broker addresses are those of
// the connection's listener. A missing topic that is requested by name is created if both the broker and the client
// allow auto-creation.
func (s *Server) metadata(ctx context.Context, r *Request, req *kmsg.MetadataRequest) (*kmsg.MetadataResponse, error) {
	resp := kmsg.NewPtrMetadataResponse()
	if !metadataRequestValid(r.Version, req) {
		resp.ErrorCode = kerr.InvalidRequest.Code
		for _, t := range req.Topics {
			topic := kmsg.NewMetadataResponseTopic()
			topic.ErrorCode, topic.Topic, topic.TopicID = kerr.InvalidRequest.Code, nameOrEmpty(t.Topic), t.TopicID
			resp.Topics = append(resp.Topics, topic)
		}
		return resp, nil
	}
	s.awaitTopicFailover(ctx, r, req)
	img := s.Metadata()
	m := metadataBuilder{server: s, r: r, img: img, version: r.Version, listener: r.Listener, withOperations: req.IncludeTopicAuthorizedOperations}
	if r.Version < 4 || req.AllowAutoTopicCreation {
		m.createMissing(ctx, req.Topics)
	}
	resp.Brokers = m.brokers()
	resp.ClusterID = kmsg.StringPtr(s.ClusterID)
	resp.ControllerID = s.controllerID(img)
	resp.AuthorizedOperations = s.authorizedOperations(r, req.IncludeClusterAuthorizedOperations, acl.Cluster, acl.ClusterName)
	if requestsAllTopics(req) {
		resp.Topics = m.allTopics()
	} else {
		resp.Topics = m.topicsOf(req.Topics)
	}
	return resp, nil
}

func requestsAllTopics(req *kmsg.MetadataRequest) bool {
	return req.Topics == nil || req.Version == 0 && len(req.Topics) == 0
}

// metadataRequestValid rejects topic IDs and null names in versions 10 and 11, which have the fields but do not support
// them.
func metadataRequestValid(version int16, req *kmsg.MetadataRequest) bool {
	if version < 10 || version > 11 {
		return true
	}
	return !slices.ContainsFunc(req.Topics, func(t kmsg.MetadataRequestTopic) bool {
		return t.Topic == nil || t.TopicID != uuid.Zero
	})
}

func nameOrEmpty(name *string) *string {
	if name == nil {
		return kmsg.StringPtr("")
	}
	return name
}

// createMissing auto-creates the missing topics that are requested by name, if the broker's configuration and the
// caller's ACLs allow it.
func (m *metadataBuilder) createMissing(ctx context.Context, requested []kmsg.MetadataRequestTopic) {
	s := m.server
	if !s.Config().Bool("auto.create.topics.enable") {
		return
	}
	var names []string
	m.uncreated = map[string]bool{}
	for _, t := range requested {
		switch name := textOf(t.Topic); {
		case t.TopicID != uuid.Zero || m.img.Topic(name) != nil || topic.ValidateName(name) != nil || !s.canSeeTopic(m.r, name):
		case s.authorizeSilently(m.r, acl.Create, acl.Cluster, acl.ClusterName) || s.authorize(m.r, acl.Create, acl.Topic, name):
			names = append(names, name)
		default:
			m.uncreated[name] = true
		}
	}
	if len(names) > 0 {
		m.r.Account.Waiting(true)
		if partitions := s.autoCreate(ctx, names); m.r.Account != nil {
			m.r.Account.Mutated(partitions, false)
		}
		m.r.Account.Waiting(false)
		m.img = s.Metadata()
	}
}

// A metadataBuilder builds one Metadata response from one image.
type metadataBuilder struct {
	server         *Server
	img            *metadata.Image
	version        int16
	listener       string
	withOperations bool
	r              *Request
	uncreated      map[string]bool // missing topics that the caller may not create
}

// brokers lists the unfenced brokers that have an endpoint on the listener.
func (m *metadataBuilder) brokers() []kmsg.MetadataResponseBroker {
	brokers := []kmsg.MetadataResponseBroker{}
	for _, b := range m.img.Brokers() {
		host, port, ok := endpoint(b, m.listener)
		if !ok || b.Fenced {
			continue
		}
		broker := kmsg.NewMetadataResponseBroker()
		broker.NodeID, broker.Host, broker.Port, broker.Rack = b.ID, host, port, b.Rack
		brokers = append(brokers, broker)
	}
	return brokers
}

func (m *metadataBuilder) allTopics() []kmsg.MetadataResponseTopic {
	topics := make([]kmsg.MetadataResponseTopic, 0, m.img.NumTopics())
	for _, name := range m.img.TopicNames() {
		if m.server.canSeeTopic(m.r, name) {
			topics = append(topics, m.topic(m.img.Topic(name)))
		}
	}
	return topics
}

// topicsOf describes each requested topic once.
func (m *metadataBuilder) topicsOf(requested []kmsg.MetadataRequestTopic) []kmsg.MetadataResponseTopic {
	topics := make([]kmsg.MetadataResponseTopic, 0, len(requested))
	seen := make(map[requestedTopic]bool, len(requested))
	for _, a := range requested {
		key := requestedTopic{id: a.TopicID}
		if a.Topic != nil && a.TopicID == uuid.Zero { // the name is ignored if there is an ID
			key.name = *a.Topic
		}
		if seen[key] {
			continue
		}
		seen[key] = true
		topics = append(topics, m.describeRequested(a))
	}
	return topics
}

// describeRequested describes one requested topic. For an unauthorized topic it reveals nothing beyond what the request
// contained.
func (m *metadataBuilder) describeRequested(a kmsg.MetadataRequestTopic) kmsg.MetadataResponseTopic {
	t := m.find(a)
	if t != nil && m.server.authorize(m.r, acl.Describe, acl.Topic, t.Name) {
		return m.topic(t)
	}
	result, name := m.missing(a), textOf(a.Topic)
	switch {
	case t == nil && a.TopicID != uuid.Zero:
	case t != nil || m.uncreated[name] || !m.server.authorize(m.r, acl.Describe, acl.Topic, name):
		result.ErrorCode, result.IsInternal = kerr.TopicAuthorizationFailed.Code, false
	default:
		result.AuthorizedOperations = m.server.authorizedOperations(m.r, m.withOperations, acl.Topic, name)
	}
	return result
}

// An requestedTopic is the name or ID by which a request identifies a topic.
type requestedTopic struct {
	name string
	id   uuid.UUID
}

func (m *metadataBuilder) find(a kmsg.MetadataRequestTopic) *metadata.Topic {
	if a.TopicID != uuid.Zero {
		return m.img.TopicByID(a.TopicID)
	}
	if a.Topic == nil {
		return nil
	}
	return m.img.Topic(*a.Topic)
}

func (m *metadataBuilder) missing(a kmsg.MetadataRequestTopic) kmsg.MetadataResponseTopic {
	t := kmsg.NewMetadataResponseTopic()
	t.Topic, t.TopicID = a.Topic, a.TopicID
	switch {
	case a.TopicID != uuid.Zero:
		t.Topic = nil
		t.ErrorCode = kerr.UnknownTopicID.Code
	case a.Topic == nil:
		t.ErrorCode = kerr.InvalidTopicException.Code
	default:
		t.ErrorCode = whyMissing(*a.Topic).Code
		t.IsInternal = topic.IsInternal(*a.Topic)
	}
	if m.version < 12 {
		t.Topic = nameOrEmpty(t.Topic)
	}
	return t
}

func (m *metadataBuilder) topic(t *metadata.Topic) kmsg.MetadataResponseTopic {
	result := kmsg.NewMetadataResponseTopic()
	result.Topic, result.TopicID = &t.Name, t.ID
	result.IsInternal = topic.IsInternal(t.Name)
	result.AuthorizedOperations = m.server.authorizedOperations(m.r, m.withOperations, acl.Topic, t.Name)
	result.Partitions = make([]kmsg.MetadataResponseTopicPartition, len(t.Partitions))
	for i, p := range t.Partitions {
		result.Partitions[i] = m.partition(int32(i), p)
	}
	return result
}

func (m *metadataBuilder) partition(number int32, p *metadata.Partition) kmsg.MetadataResponseTopicPartition {
	result := kmsg.NewMetadataResponseTopicPartition()
	result.Partition = number
	result.Leader, result.LeaderEpoch = p.Leader, p.LeaderEpoch
	result.Replicas, result.ISR = p.Replicas, p.ISR
	result.OfflineReplicas = offline(m.img, p)
	result.ErrorCode = m.leaderError(p)
	if result.ErrorCode != 0 {
		result.Leader = metadata.NoLeader
	}
	if m.version == 0 { // version 0 clients fail on replicas that are missing from the broker list
		result.Replicas, result.ISR = m.alive(p.Replicas), m.alive(p.ISR)
		if result.ErrorCode == 0 && (len(result.Replicas) < len(p.Replicas) || len(result.ISR) < len(p.ISR)) {
			result.ErrorCode = kerr.ReplicaNotAvailable.Code
		}
	}
	return result
}

// leaderError returns the error code for a partition whose leader cannot be reached through the listener, or 0.
func (m *metadataBuilder) leaderError(p *metadata.Partition) int16 {
	leader := m.img.Broker(p.Leader)
	if leader == nil || leader.Fenced {
		return kerr.LeaderNotAvailable.Code
	}
	if _, _, ok := endpoint(leader, m.listener); ok {
		return 0
	}
	if m.version < 6 {
		return kerr.LeaderNotAvailable.Code
	}
	return kerr.ListenerNotFound.Code
}

func (m *metadataBuilder) alive(replicas []int32) []int32 {
	return slices.DeleteFunc(slices.Clone(replicas), func(id int32) bool {
		b := m.img.Broker(id)
		return b == nil || b.Fenced
	})
}
