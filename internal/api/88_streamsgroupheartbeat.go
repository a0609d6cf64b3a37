package api

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/coordinator/group"
	"github.com/gregor-kafka/gregor/internal/coordinator/streams"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// streamsGroupHeartbeat is the single API through which a stream thread joins, stays in and leaves a streams group
// (KIP-1071).
func (s *Server) streamsGroupHeartbeat(ctx context.Context, r *Request, req *kmsg.StreamsGroupHeartbeatRequest) (*kmsg.StreamsGroupHeartbeatResponse, error) {
	h, err := s.streamsHeartbeat(r, req)
	if err != nil {
		return streamsHeartbeatError(err), nil
	}
	result := s.Groups.StreamsHeartbeat(ctx, h)
	if result.Err != nil {
		return streamsHeartbeatError(result.Err), nil
	}
	resp := newStreamsHeartbeatResponse()
	resp.MemberID, resp.MemberEpoch = req.MemberID, req.MemberEpoch
	if result.Member == nil { // it has left
		return resp, nil
	}
	resp.MemberEpoch, resp.TopologyDescriptionRequired = result.Member.Epoch, result.NeedDescription
	resp.HeartbeatIntervalMillis = int32(result.Settings.HeartbeatInterval.Milliseconds())
	resp.TaskOffsetIntervalMillis = int32(result.Settings.TaskOffsetInterval.Milliseconds())
	resp.AcceptableRecoveryLag = result.Settings.AcceptableRecoveryLag
	for _, status := range result.Status {
		if status.Code != streams.MissingClientTags || r.Version >= 1 {
			resp.Status = append(resp.Status, kmsg.StreamsGroupHeartbeatResponseStatus{StatusCode: int8(status.Code), StatusDetail: status.Detail})
		}
	}
	if result.SendTasks {
		a := streamsAssignment(result.Member.Assigned)
		resp.ActiveTasks, resp.StandbyTasks, resp.WarmupTasks = a.ActiveTasks, a.StandbyTasks, a.WarmupTasks
	}
	resp.EndpointInformationEpoch = result.EndpointEpoch
	resp.PartitionsByUserEndpoint = partitionsByEndpoint(&result.Result, s.Metadata())
	return resp, nil
}

func newStreamsHeartbeatResponse() *kmsg.StreamsGroupHeartbeatResponse {
	return &kmsg.StreamsGroupHeartbeatResponse{AcceptableRecoveryLag: -1, Status: []kmsg.StreamsGroupHeartbeatResponseStatus{}}
}

func streamsHeartbeatError(err error) *kmsg.StreamsGroupHeartbeatResponse {
	resp := newStreamsHeartbeatResponse()
	resp.ErrorCode, resp.ErrorMessage = errcode.OfGroup(err), errcode.Message(err)
	return resp
}

// streamsHeartbeatTooLarge returns the response to a heartbeat that is too large to decode. Only a joining member sends a
// topology.
func streamsHeartbeatTooLarge(r *Request, limit *wire.LimitError) kmsg.Response {
	d, err := wire.NewDecoder(r.Body), streams.ErrInvalidRequest
	if _, _, epoch := d.String(true), d.String(true), d.Int32(); epoch == streams.EpochJoin {
		err = streams.ErrInvalidTopology
	}
	return streamsHeartbeatError(fmt.Errorf("%w: %w", err, limit))
}

// checkStreamsProtocol returns an error if the streams rebalance protocol (KIP-1071) is disabled.
func (s *Server) checkStreamsProtocol() error {
	switch {
	case !s.streamsProtocol:
		return errcode.New(kerr.UnsupportedVersion, "the streams rebalance protocol is disabled on this broker; add streams to group.coordinator.rebalance.protocols")
	case s.Metadata().Feature(metadata.StreamsVersion) < 1:
		return errcode.New(kerr.UnsupportedVersion, "the streams rebalance protocol is disabled in this cluster; enable it with gregor features upgrade streams.version=1")
	}
	return nil
}

// streamsHeartbeat converts a request, after the checks that the coordinator does not make.
func (s *Server) streamsHeartbeat(r *Request, req *kmsg.StreamsGroupHeartbeatRequest) (_ *group.StreamsRequest, err error) {
	if err := s.checkStreamsProtocol(); err != nil {
		s.logDisabled(r, err)
		return nil, err
	}
	h := &group.StreamsRequest{Group: req.Group, Principal: r.Caller.Principal, CanDescribe: r.Version >= 1, Creator: s.internalTopicCreator(r),
		MemberID: req.MemberID, Epoch: req.MemberEpoch, EndpointEpoch: req.EndpointInformationEpoch, InstanceID: req.InstanceID, Rack: req.RackID,
		ClientID: r.ClientID, ClientHost: clientHost(r), ProcessID: req.ProcessID, Shutdown: req.ShutdownApplication,
		Offsets: mapList(req.TaskOffsets, taskOffsetOf), EndOffsets: mapList(req.TaskEndOffsets, taskOffsetOf),
		Tags: mapList(req.ClientTags, func(t kmsg.StreamsGroupHeartbeatRequestClientTag) streams.KeyValue {
			return streams.KeyValue{Key: t.Key, Value: t.Value}
		})}
	if req.RebalanceTimeoutMillis != -1 {
		h.RebalanceTimeout = new(time.Duration(req.RebalanceTimeoutMillis) * time.Millisecond)
	}
	if e := req.UserEndpoint; e != nil {
		h.Endpoint = &streams.Endpoint{Host: e.Host, Port: e.Port}
	}
	if req.Topology != nil {
		if h.Topology, err = topologyOf(req.Topology); err != nil {
			return nil, err
		}
		if err := s.checkTopologyTopics(r, h.Topology.Topics()); err != nil {
			return nil, err
		}
	}
	h.Owned, err = ownedTasks(req.ActiveTasks, req.StandbyTasks, req.WarmupTasks)
	return h, err
}

func (s *Server) checkTopologyTopics(r *Request, names []string) error {
	for _, name := range names {
		if topic.IsInternal(name) {
			return fmt.Errorf("%w: it must not use Kafka's internal topic %s", streams.ErrInvalidTopology, name)
		}
		if topic.ValidateName(name) != nil {
			return fmt.Errorf("%w: %.300q is not a valid topic name", streams.ErrInvalidTopology, name)
		}
	}
	if slices.ContainsFunc(names, func(name string) bool { return !s.authorize(r, acl.Describe, acl.Topic, name) }) {
		return errTopicDenied
	}
	return nil
}

// mapList converts each element of a list. The result is nil exactly if list is nil.
func mapList[From, To any](list []From, convert func(From) To) []To {
	if list == nil {
		return nil
	}
	converted := make([]To, len(list))
	for i := range list {
		converted[i] = convert(list[i])
	}
	return converted
}

func taskOffsetOf(o kmsg.TaskOffset) streams.TaskOffset {
	return streams.TaskOffset{Subtopology: o.SubtopologyID, Partition: o.Partition, Offset: o.Offset}
}

// ownedTasks converts the lists of active, standby and warm-up tasks. It returns nil if they are null.
func ownedTasks(byRole ...[]kmsg.TaskIDs) (streams.Tasks, error) {
	total := 0
	for _, list := range byRole {
		if (list == nil) != (byRole[0] == nil) {
			return nil, errcode.New(kerr.InvalidRequest, "the lists of active, standby and warm-up tasks must be all null or all set")
		}
		for _, ids := range list {
			total += len(ids.Partitions)
		}
	}
	switch {
	case byRole[0] == nil:
		return nil, nil
	case total > streams.MaxTasks:
		return nil, errcode.New(kerr.InvalidRequest, fmt.Sprintf("the member reports %d tasks, but a group may have at most %d", total, streams.MaxTasks))
	}
	tasks := make(streams.Tasks, 0, total)
	for role, list := range byRole {
		for _, ids := range list {
			tasks = tasks.With(streams.Role(role), ids.SubtopologyID, ids.Partitions)
		}
	}
	return tasks, nil
}

func topologyOf(t *kmsg.StreamsGroupHeartbeatRequestTopology) (*streams.Topology, error) {
	if n := len(t.Subtopologies); n > streams.MaxSubtopologies {
		return nil, fmt.Errorf("%w: it has %d subtopologies, and the limit is %d", streams.ErrInvalidTopology, n, streams.MaxSubtopologies)
	}
	entries := 0
	internal := func(t kmsg.TopicInfo) streams.InternalTopic {
		entries += 1 + len(t.Configs)
		return streams.InternalTopic{
			Name: t.Topic, Partitions: t.NumPartitions, ReplicationFactor: t.ReplicationFactor,
			Configs: mapList(t.Configs, func(c kmsg.TopicInfoConfig) streams.KeyValue { return streams.KeyValue{Key: c.Key, Value: c.Value} }),
		}
	}
	copartitioned := func(g kmsg.StreamsGroupHeartbeatRequestTopologySubtopologyCopartitionGroup) streams.CopartitionGroup {
		entries += 1 + len(g.SourceTopics) + len(g.SourceTopicRegex) + len(g.RepartitionSourceTopics)
		return streams.CopartitionGroup{Sources: g.SourceTopics, SourcePatterns: g.SourceTopicRegex, RepartitionSources: g.RepartitionSourceTopics}
	}
	subtopologies := mapList(t.Subtopologies, func(s kmsg.StreamsGroupHeartbeatRequestTopologySubtopology) streams.Subtopology {
		entries += len(s.SourceTopics) + len(s.RepartitionSinkTopics)
		return streams.Subtopology{
			ID: s.SubtopologyID, Sources: s.SourceTopics, SourcePatterns: s.SourceTopicRegex, Changelogs: mapList(s.StateChangelogTopics, internal),
			RepartitionSinks: s.RepartitionSinkTopics, RepartitionSources: mapList(s.RepartitionSourceTopics, internal),
			Copartitioned: mapList(s.CopartitionGroups, copartitioned),
		}
	})
	if entries > streams.MaxEntries {
		return nil, fmt.Errorf("%w: it has %d topics, topic configs and copartition entries, and the limit is %d", streams.ErrInvalidTopology, entries, streams.MaxEntries)
	}
	return streams.NewTopology(t.Epoch, subtopologies), nil
}

// streamsAssignment converts tasks to three lists, none of which is nil.
func streamsAssignment(tasks streams.Tasks) kmsg.StreamsAssignment {
	in := func(role streams.Role) []kmsg.TaskIDs {
		list := []kmsg.TaskIDs{}
		for id, part := range tasks.In(role).Subtopologies() {
			list = append(list, kmsg.TaskIDs{SubtopologyID: id, Partitions: part.Partitions()})
		}
		return list
	}
	return kmsg.StreamsAssignment{ActiveTasks: in(streams.Active), StandbyTasks: in(streams.Standby), WarmupTasks: in(streams.Warmup)}
}

// partitionsByEndpoint lists the input partitions of each member that serves interactive queries.
func partitionsByEndpoint(result *streams.Result, img *metadata.Image) []kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpoint {
	return mapList(result.Endpoints, func(m *streams.Member) (e kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpoint) {
		e.UserEndpoint = kmsg.Endpoint{Host: m.Endpoint.Host, Port: m.Endpoint.Port}
		tasks := m.Assigned.In(streams.Active)
		active, standby := result.Topology.Inputs(tasks, img), result.Topology.Inputs(m.Assigned[len(tasks):], img)
		for _, name := range slices.Sorted(maps.Keys(active)) {
			e.ActivePartitions = append(e.ActivePartitions, kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpointActivePartition{Topic: name, Partitions: active[name]})
		}
		for _, name := range slices.Sorted(maps.Keys(standby)) {
			e.StandbyPartitions = append(e.StandbyPartitions, kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpointStandbyPartition{Topic: name, Partitions: standby[name]})
		}
		return e
	})
}
