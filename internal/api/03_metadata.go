package api

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// metadata returns the brokers and the requested topics from this node's metadata image. Broker addresses are those of
// the connection's listener. A missing topic that is requested by name is created if both the broker and the client
// allow auto-creation.
func (s *Server) metadata(ctx context.Context, r *Request, w *wire.Response) error {
	req := new(kmsg.MetadataRequest)
	if err := s.decodeInPlace(r, w, req); err != nil {
		return err
	}
	valid := metadataRequestValid(r.Version, req)
	if valid {
		s.awaitTopicFailover(ctx, r, req)
	}
	m := metadataBuilder{server: s, r: r, img: s.Metadata(), version: r.Version, listener: r.Listener, withOperations: req.IncludeTopicAuthorizedOperations}
	resp := kmsg.NewPtrMetadataResponse()
	var named []describedTopic
	var all visibleTopics
	var err error
	switch {
	case !valid:
		resp.ErrorCode, named = kerr.InvalidRequest.Code, rejectTopics(req.Topics)
	case requestsAllTopics(req):
		all, err = gather(r, func() (visibleTopics, error) { return m.allTopics(), nil }, func(v visibleTopics) int { return 2 * v.size / existingBytes })
	default:
		named, err = m.namedTopics(ctx, req)
	}
	if err == nil {
		err = m.addHidden(req, resp)
	}
	if err != nil {
		return err
	}
	if resp.ErrorCode == 0 {
		resp.Brokers, resp.ClusterID, resp.ControllerID = m.brokers(named, &all), &s.ClusterID, s.controllerID(m.img)
		resp.AuthorizedOperations = s.authorizedOperations(r, req.IncludeClusterAuthorizedOperations, acl.Cluster, acl.ClusterName)
	}
	if s.Stalled != nil && s.Stalled() && m.namesResignedLeader(named, &all) {
		return errStale
	}
	return m.respond(w, resp, named, &all)
}

// respond appends the response, counts its errors and throttles. Its topics are named and all, not resp.Topics.
func (m *metadataBuilder) respond(w *wire.Response, resp *kmsg.MetadataResponse, named []describedTopic, all *visibleTopics) error {
	s, a := m.server, m.server.apis[m.r.Key]
	size := a.size.of(structOf(resp)) + all.size
	for i := range named {
		size += named[i].sizeMax()
	}
	if err := s.reserveEncoded(m.r, w, size); err != nil {
		return err
	}
	var failed partitionErrors
	start := len(w.Buf)
	b := m.appendHead(w.Buf, resp, len(named)+all.count)
	for i := range named {
		a.stats.countError(named[i].errorCode)
		b = m.appendTopic(b, &named[i], &failed)
	}
	if all.count > 0 {
		b = m.appendVisible(b, all, &failed)
	}
	w.Buf = m.appendTail(b, resp)
	a.stats.countError(resp.ErrorCode)
	failed.countIn(a.stats)
	throttleEncoded(m.r, w.Buf[start:], 3)
	return nil
}

// namesResignedLeader reports whether the response would list this broker as the leader of a partition whose leadership
// it has resigned.
func (m *metadataBuilder) namesResignedLeader(named []describedTopic, all *visibleTopics) bool {
	resigned := func(name string, partitions []*metadata.Partition) bool {
		for i, p := range partitions {
			if p.Leader == m.server.NodeID && m.leaderError(p) == 0 && m.server.Replicas.Resigned(topic.Partition{Topic: name, Partition: int32(i)}) {
				return true
			}
		}
		return false
	}
	if all.count > 0 {
		for t := range all.all {
			if resigned(t.topic.Name, t.topic.Partitions) {
				return true
			}
		}
	}
	return slices.ContainsFunc(named, func(t describedTopic) bool { return resigned(textOf(t.name), t.partitions) })
}

// rejectTopics returns the topics of the response to an invalid request.
func rejectTopics(requested []kmsg.MetadataRequestTopic) (topics []describedTopic) {
	for _, t := range requested {
		topics = append(topics, describedTopic{name: nameOrEmpty(t.Topic), id: t.TopicID, errorCode: kerr.InvalidRequest.Code, operations: operationsUnknown})
	}
	return topics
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
		return new("")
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
		partitions := s.autoCreate(s.onBehalfOf(ctx, m.r), names)
		if m.r.Account != nil {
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
	seen           [64]seenBroker  // by the low bits of the ID
}

// brokers lists the unfenced brokers that have an endpoint on the listener. A silent broker that was fenced early still leads
// the partitions that no other can take over. It is listed only for the clients of those, because it would delay the others.
func (m *metadataBuilder) brokers(named []describedTopic, all *visibleTopics) []kmsg.MetadataResponseBroker {
	brokers := []kmsg.MetadataResponseBroker{}
	for _, b := range m.img.Brokers() {
		host, port, ok := endpoint(b, m.listener)
		if !ok || b.Fenced && !m.namesAsLeader(b.ID, named, all) {
			continue
		}
		broker := kmsg.NewMetadataResponseBroker()
		broker.NodeID, broker.Host, broker.Port, broker.Rack = b.ID, host, port, b.Rack
		brokers = append(brokers, broker)
	}
	return brokers
}

// namesAsLeader reports whether a broker leads a partition of the response.
func (m *metadataBuilder) namesAsLeader(id int32, named []describedTopic, all *visibleTopics) bool {
	if m.img.ReplicaCounts(id).Leaders == 0 {
		return false
	}
	leads := func(p *metadata.Partition) bool { return p.Leader == id }
	if all.count > 0 {
		for t := range all.all {
			if slices.ContainsFunc(t.topic.Partitions, leads) {
				return true
			}
		}
	}
	return slices.ContainsFunc(named, func(t describedTopic) bool { return slices.ContainsFunc(t.partitions, leads) })
}

// namedTopics describes the topics that a request names, after auto-creating the missing ones.
func (m *metadataBuilder) namedTopics(ctx context.Context, req *kmsg.MetadataRequest) ([]describedTopic, error) {
	// An entry of the response must have a name or an ID, so one of the request without both gets none (KAFKA-21786).
	req.Topics = slices.DeleteFunc(req.Topics, func(t kmsg.MetadataRequestTopic) bool {
		return t.Topic == nil && t.TopicID == uuid.Zero
	})
	partitions, missing := 0, false
	for _, requested := range req.Topics {
		if t := m.find(requested); t != nil {
			partitions += len(t.Partitions)
		} else {
			missing = true
		}
	}
	if err := m.r.Reserve(existingBytes * int64(min(partitions, m.img.NumPartitions()))); err != nil {
		return nil, err
	}
	m.img = m.server.Metadata() // Reserve may have waited
	if missing && (m.version < 4 || req.AllowAutoTopicCreation) {
		m.createMissing(ctx, req.Topics)
	}
	return m.topicsOf(req.Topics), nil
}

// topicsOf describes each requested topic once.
func (m *metadataBuilder) topicsOf(requested []kmsg.MetadataRequestTopic) []describedTopic {
	topics := make([]describedTopic, 0, len(requested))
	contents := func(a *kmsg.MetadataRequestTopic) (string, uuid.UUID, []int32) {
		return identify(a).name, a.TopicID, nil
	}
	if mayRepeat(requested, contents, nil) {
		requested = mergeBy(requested, identify, func(_, _ *kmsg.MetadataRequestTopic) {})
	}
	for _, a := range requested {
		topics = append(topics, m.describeRequested(a))
	}
	return topics
}

// describeRequested describes one requested topic. For an unauthorized topic it reveals nothing beyond what the request
// contained.
func (m *metadataBuilder) describeRequested(a kmsg.MetadataRequestTopic) describedTopic {
	t := m.find(a)
	if t != nil && m.server.authorize(m.r, acl.Describe, acl.Topic, t.Name) {
		return describeTopic(t, m.operations(t.Name))
	}
	result, name := m.missing(a), textOf(a.Topic)
	switch {
	case t == nil && a.TopicID != uuid.Zero:
	case t != nil || m.uncreated[name] || !m.server.authorize(m.r, acl.Describe, acl.Topic, name):
		result.errorCode, result.internal = kerr.TopicAuthorizationFailed.Code, false
	default:
		result.operations = m.operations(name)
	}
	return result
}

// A requestedTopic is the name or ID by which a request identifies a topic.
type requestedTopic struct {
	name string
	id   uuid.UUID
}

func identify(a *kmsg.MetadataRequestTopic) requestedTopic {
	if a.TopicID != uuid.Zero { // the name is ignored
		return requestedTopic{id: a.TopicID}
	}
	return requestedTopic{name: textOf(a.Topic)}
}

func (m *metadataBuilder) find(a kmsg.MetadataRequestTopic) *metadata.Topic {
	if a.TopicID != uuid.Zero {
		return m.img.TopicByID(a.TopicID)
	}
	return m.img.Topic(textOf(a.Topic))
}

func (m *metadataBuilder) missing(a kmsg.MetadataRequestTopic) describedTopic {
	t := describedTopic{name: a.Topic, id: a.TopicID, operations: operationsUnknown}
	switch {
	case a.TopicID != uuid.Zero:
		t.name = nil
		t.errorCode = kerr.UnknownTopicID.Code
	default:
		t.errorCode = whyMissing(*a.Topic).Code
		t.internal = topic.IsInternal(*a.Topic)
	}
	if m.version < 12 {
		t.name = nameOrEmpty(t.name)
	}
	return t
}

// operations returns the caller's authorized operations on a topic, if it requested them.
func (m *metadataBuilder) operations(name string) int32 {
	return m.server.authorizedOperations(m.r, m.withOperations, acl.Topic, name)
}

// A seenBroker holds what the description of a partition needs from one of its brokers.
type seenBroker struct {
	img         *metadata.Image
	id          int32
	leaderError int16
	unfenced    *metadata.Broker // nil if the broker is fenced or not registered
}

// broker looks up a broker in m.img. The result is valid until the next call.
func (m *metadataBuilder) broker(id int32) *seenBroker {
	b := &m.seen[uint32(id)%uint32(len(m.seen))]
	if b.id != id || b.img != m.img {
		*b = m.lookUpBroker(id)
	}
	return b
}

func (m *metadataBuilder) lookUpBroker(id int32) seenBroker {
	b := seenBroker{img: m.img, id: id, leaderError: kerr.LeaderNotAvailable.Code}
	registered := m.img.Broker(id)
	if registered == nil {
		return b
	}
	if !registered.Fenced {
		b.unfenced = registered
	}
	if _, _, ok := endpoint(registered, m.listener); ok {
		b.leaderError = 0
	} else if m.version >= 6 {
		b.leaderError = kerr.ListenerNotFound.Code
	}
	return b
}

// leaderError returns the error code for a partition whose leader cannot be reached through the listener, or 0.
func (m *metadataBuilder) leaderError(p *metadata.Partition) int16 {
	return m.broker(p.Leader).leaderError
}

// appendUnfenced appends the brokers that are registered and not fenced.
func (m *metadataBuilder) appendUnfenced(list, brokers []int32) []int32 {
	for _, id := range brokers {
		if m.broker(id).unfenced != nil {
			list = append(list, id)
		}
	}
	return list
}

// appendOffline appends the replicas whose broker is fenced or unregistered, or whose log directory is offline.
func (m *metadataBuilder) appendOffline(list []int32, p *metadata.Partition) []int32 {
	for i, id := range p.Replicas {
		if b := m.broker(id).unfenced; b == nil || i < len(p.Directories) && !b.Serves(p.Directories[i]) {
			list = append(list, id)
		}
	}
	return list
}
