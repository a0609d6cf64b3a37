package api

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/coordinator/group"
	"github.com/gregor-kafka/gregor/internal/coordinator/streams"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/security/acl"
)

// The values of TopologyDescriptionStatus, other than 0 for a description that was not requested.
const descriptionNotStored, descriptionError, descriptionAvailable = 1, 2, 3

// streamsGroupDescribe describes groups that use the streams protocol (KIP-1071).
func (s *Server) streamsGroupDescribe(ctx context.Context, r *Request, req *kmsg.StreamsGroupDescribeRequest) (*kmsg.StreamsGroupDescribeResponse, error) {
	resp := kmsg.NewPtrStreamsGroupDescribeResponse()
	hidden := func(name string) bool { return !s.authorize(r, acl.Describe, acl.Topic, name) }
	groups := groupDescriber[group.StreamsDescription]{
		checkEnabled: s.checkStreamsProtocol,
		read: func(ctx context.Context, id string) group.StreamsDescription {
			return s.Groups.DescribeStreams(ctx, id)
		},
		entries: streamsEntries,
		checkTopics: func(d group.StreamsDescription) error {
			if s.Authorizer != nil && d.Topology != nil && slices.ContainsFunc(d.Topology.Topics(), hidden) {
				return errcode.New(kerr.TopicAuthorizationFailed, "The described group uses topics that the client is not authorized to describe.")
			}
			return nil
		},
		failed: func(err error) group.StreamsDescription { return group.StreamsDescription{Err: err} },
	}
	for _, id := range distinct(req.Groups) {
		d, err := groups.describe(ctx, r, id)
		if err != nil {
			return nil, err
		}
		g := kmsg.StreamsGroupDescribeResponseGroup{
			ErrorCode: errcode.OfGroup(d.Err), ErrorMessage: errcode.Message(d.Err), Group: id, State: d.State, Epoch: d.Epoch, AssignmentEpoch: d.TargetEpoch,
			Topology: describeTopology(d.Topology, s.Metadata(), d.Ready), Members: mapList(d.Members, describeStreamsMember),
			AuthorizedOperations: s.authorizedOperations(r, req.IncludeAuthorizedOperations && d.Err == nil, acl.Group, id),
		}
		if d.Err == nil {
			g.AssignorName = new(streams.Sticky)
		}
		if d.Err == nil && req.IncludeTopologyDescription {
			g.TopologyDescription, g.TopologyDescriptionStatus = decodeTopologyDescription(d.TopologyDescription)
		}
		resp.Groups = append(resp.Groups, g)
	}
	return resp, nil
}

// streamsEntries estimates the number of entries in the description of a streams group.
func streamsEntries(d group.StreamsDescription) int {
	n := len(d.TopologyDescription) / 8
	for _, m := range d.Members {
		n += 2 + len(m.Tags) + (len(m.Assigned)+len(m.Revoking)+len(m.Target)+len(m.Offsets)+len(m.EndOffsets))/4
	}
	if d.Topology != nil {
		for _, s := range d.Topology.Subtopologies {
			n += 2 + len(s.Sources) + len(s.RepartitionSinks)
			for _, t := range slices.Concat(s.Changelogs, s.RepartitionSources) {
				n += 2 + len(t.Configs)
			}
		}
	}
	return n
}

func describeTopology(t *streams.Topology, img *metadata.Image, ready bool) *kmsg.StreamsGroupDescribeResponseGroupTopology {
	if t == nil {
		return nil
	}
	internal := func(t streams.InternalTopic) kmsg.TopicInfo {
		return kmsg.TopicInfo{
			Topic: t.Name, NumPartitions: t.Partitions, ReplicationFactor: t.ReplicationFactor,
			Configs: mapList(t.Configs, func(c streams.KeyValue) kmsg.TopicInfoConfig { return kmsg.TopicInfoConfig{Key: c.Key, Value: c.Value} }),
		}
	}
	d := &kmsg.StreamsGroupDescribeResponseGroupTopology{Epoch: t.Epoch, Subtopologies: []kmsg.StreamsGroupDescribeResponseGroupTopologySubtopology{}}
	for _, s := range t.Describe(img, ready) {
		d.Subtopologies = append(d.Subtopologies, kmsg.StreamsGroupDescribeResponseGroupTopologySubtopology{
			SubtopologyID: s.ID, SourceTopics: s.Sources, RepartitionSinkTopics: s.RepartitionSinks,
			StateChangelogTopics: mapList(s.Changelogs, internal), RepartitionSourceTopics: mapList(s.RepartitionSources, internal),
		})
	}
	return d
}

func describeStreamsMember(m *streams.Member) kmsg.StreamsGroupDescribeResponseGroupMember {
	offset := func(o streams.TaskOffset) kmsg.TaskOffset {
		return kmsg.TaskOffset{SubtopologyID: o.Subtopology, Partition: o.Partition, Offset: o.Offset}
	}
	d := kmsg.StreamsGroupDescribeResponseGroupMember{
		MemberID: m.ID, MemberEpoch: m.Epoch, InstanceID: m.InstanceID, RackID: m.Rack, ClientID: m.ClientID, ClientHost: m.ClientHost,
		TopologyEpoch: m.TopologyEpoch, ProcessID: m.ProcessID, TaskOffsets: mapList(m.Offsets, offset), TaskEndOffsets: mapList(m.EndOffsets, offset),
		Assignment: streamsAssignment(m.Held()), TargetAssignment: streamsAssignment(m.Target),
	}
	for _, tag := range m.Tags {
		d.ClientTags = append(d.ClientTags, kmsg.StreamsGroupDescribeResponseGroupMemberClientTag{Key: tag.Key, Value: tag.Value})
	}
	if m.Endpoint != nil {
		d.UserEndpoint = &kmsg.StreamsGroupDescribeResponseGroupMemberUserEndpoint{Host: m.Endpoint.Host, Port: m.Endpoint.Port}
	}
	return d
}
