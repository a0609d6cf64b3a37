package groups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
)

// A group is the description of a group of any kind.
type group struct {
	name, state, assignor string
	coordinator           kmsg.FindCoordinatorResponseCoordinator
	epoch, targetEpoch    *int32
	members               []member
	streams               *kmsg.StreamsGroupDescribeResponseGroup // only for a streams group
	err                   error
}

type member struct {
	id, instance, host, client string
	assigned, target           []tool.Partition
	epoch                      *int32
	upgraded                   *bool
}

// A commit is a committed offset, or the start offset of a share partition, which is negative until it is known.
type commit struct {
	offset int64
	epoch  int32
	lag    int64 // only for a share partition; negative if unknown
}

// groupsPerRequest keeps responses small.
const groupsPerRequest = 500

// request sends req to the coordinators or leaders that it names, and repeats it while any of the response's error
// codes is retriable.
func request[R kmsg.Response](ctx context.Context, client *tool.Client, name string, req kmsg.Request, codes func(R) []int16) (R, error) {
	return tool.Do(ctx, client.Call(name), func(ctx context.Context) (resp R, _ error) {
		untyped, err := client.Call(name).Request(ctx, req)
		if err != nil {
			if code := tool.AsException(err).Code; code != kerr.RequestTimedOut.Code && kerr.IsRetriable(kerr.ErrorForCode(code)) {
				err = tool.Retry(err)
			}
			return resp, err
		}
		resp = untyped.(R)
		for _, code := range codes(resp) {
			if err := kerr.ErrorForCode(code); kerr.IsRetriable(err) && err != kerr.UnknownTopicOrPartition {
				return resp, tool.Retry(err)
			}
		}
		return resp, nil
	})
}

// toCoordinator sends a request about one located group, and finds the coordinator again if it has moved or is
// unreachable. result returns the error fields of the response, which become the error. franz-go does not do this for
// all APIs of share groups and streams groups.
func toCoordinator[R kmsg.Response](ctx context.Context, c *command, name string, g *group, req kmsg.Request, result func(R) (int16, *string)) (R, error) {
	at, stale := *g, false
	return tool.Do(ctx, c.client.Call(name), func(ctx context.Context) (resp R, _ error) {
		if stale {
			at = *c.locate(ctx, []string{at.name})[at.name]
		}
		stale = true
		if at.err != nil {
			return resp, at.err
		}
		untyped, err := c.client.Call(name).To(at.coordinator.NodeID).Once().Request(ctx, req)
		if err == nil {
			resp = untyped.(R)
			err = tool.ErrorForCode(result(resp))
		}
		if errors.Is(err, kerr.NotCoordinator) || errors.Is(err, kerr.CoordinatorNotAvailable) || errors.Is(err, kerr.CoordinatorLoadInProgress) ||
			err != nil && tool.AsException(err).Class == tool.KafkaErrors+"DisconnectException" {
			err = tool.Retry(err)
		}
		return resp, err
	})
}

// withoutGroup returns the error fields for a response that lacks the requested group.
func withoutGroup() (int16, *string) {
	return kerr.UnknownServerError.Code, new("The response has no entry for the group.")
}

func each[T, U any](items []T, f func(T) U) []U {
	results := make([]U, len(items))
	for i, item := range items {
		results[i] = f(item)
	}
	return results
}

// locate finds the coordinator of each group. A failure is stored in the group.
func (c *command) locate(ctx context.Context, names []string) map[string]*group {
	groups := map[string]*group{}
	var failure error
	for chunk := range slices.Chunk(names, groupsPerRequest) {
		var resp *kmsg.FindCoordinatorResponse
		if failure == nil {
			resp, failure = request(ctx, c.client, "findCoordinator", &kmsg.FindCoordinatorRequest{CoordinatorKeys: chunk}, func(r *kmsg.FindCoordinatorResponse) []int16 {
				return each(r.Coordinators, func(c kmsg.FindCoordinatorResponseCoordinator) int16 { return c.ErrorCode })
			})
		}
		for _, name := range chunk {
			groups[name] = &group{name: name, err: cmp.Or(failure, fmt.Errorf("the response has no coordinator for group %s", name))}
		}
		if failure != nil {
			continue
		}
		for _, at := range resp.Coordinators {
			g := &group{name: at.Key, coordinator: at, err: tool.ErrorForCode(at.ErrorCode, at.ErrorMessage)}
			if errors.Is(g.err, kerr.GroupAuthorizationFailed) {
				g.err = tool.ErrorForCode(at.ErrorCode, new("FindCoordinator request for groupId `CoordinatorKey(idValue='"+at.Key+"', type=GROUP)` failed due to authorization failure"))
			}
			groups[at.Key] = g
		}
	}
	return groups
}

// located returns the names of the groups whose coordinator was found.
func located(names []string, groups map[string]*group) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return groups[name].err != nil })
}

// describeAll describes groups with the API of the consumer protocol, and those that it does not know with the classic
// API. The failure of a group is stored in it.
func (c *command) describeAll(ctx context.Context, names []string) (map[string]*group, error) {
	groups := c.locate(ctx, names)
	for chunk := range slices.Chunk(located(names, groups), groupsPerRequest) {
		if err := c.describeModern(ctx, chunk, groups); err != nil {
			return nil, err
		}
		classic := slices.DeleteFunc(slices.Clone(chunk), func(name string) bool {
			g := groups[name]
			return g.state != "" || g.err != nil && !errors.Is(g.err, kerr.GroupIDNotFound)
		})
		if err := c.describeClassic(ctx, classic, groups); err != nil {
			return nil, err
		}
	}
	return groups, nil
}

func (c *command) describeModern(ctx context.Context, names []string, groups map[string]*group) error {
	resp, err := request(ctx, c.client, "describeConsumerGroups", &kmsg.ConsumerGroupDescribeRequest{Groups: names}, func(r *kmsg.ConsumerGroupDescribeResponse) []int16 {
		return each(r.Groups, func(g kmsg.ConsumerGroupDescribeResponseGroup) int16 { return g.ErrorCode })
	})
	if err != nil {
		if errors.Is(err, kerr.UnsupportedVersion) {
			return nil
		}
		return err
	}
	partitions := func(a kmsg.Assignment) (list []tool.Partition) {
		for _, t := range a.TopicPartitions {
			list = append(list, partitionsOf(t.Topic, t.Partitions)...)
		}
		return list
	}
	for _, d := range resp.Groups {
		g := groups[d.Group]
		if g == nil || d.ErrorCode == kerr.UnsupportedVersion.Code {
			continue
		}
		if g.err = tool.ErrorForCode(d.ErrorCode, d.ErrorMessage); g.err != nil {
			continue
		}
		g.state, g.assignor, g.epoch, g.targetEpoch = d.State, d.AssignorName, &d.Epoch, &d.AssignmentEpoch
		for _, m := range d.Members {
			described := member{m.MemberID, orEmpty(m.InstanceID), m.ClientHost, m.ClientID, partitions(m.Assignment), partitions(m.TargetAssignment), &m.MemberEpoch, nil}
			if m.MemberType >= 0 {
				described.upgraded = new(m.MemberType == 1)
			}
			g.members = append(g.members, described)
		}
	}
	return nil
}

func (c *command) describeClassic(ctx context.Context, names []string, groups map[string]*group) error {
	if len(names) == 0 {
		return nil
	}
	resp, err := request(ctx, c.client, "describeConsumerGroups", &kmsg.DescribeGroupsRequest{Groups: names}, func(r *kmsg.DescribeGroupsResponse) []int16 {
		return each(r.Groups, func(g kmsg.DescribeGroupsResponseGroup) int16 { return g.ErrorCode })
	})
	if err != nil {
		return err
	}
	for _, d := range resp.Groups {
		switch g := groups[d.Group]; {
		case g == nil || d.ErrorCode == kerr.GroupIDNotFound.Code && g.err != nil: // Kafka reports the first message
		case d.ErrorCode != 0:
			g.err = tool.ErrorForCode(d.ErrorCode, d.ErrorMessage)
		case !isConsumerProtocol(d.ProtocolType):
			g.err = tool.IllegalArgument("GroupId %s is not a consumer group (%s).", d.Group, d.ProtocolType)
		default:
			g.state, g.assignor = d.State, d.Protocol
			g.members, g.err = classicMembers(d.Members)
		}
	}
	return nil
}

func classicMembers(described []kmsg.DescribeGroupsResponseGroupMember) (members []member, _ error) {
	for _, d := range described {
		var assignment kmsg.ConsumerMemberAssignment
		if len(d.MemberAssignment) > 0 {
			if err := assignment.ReadFrom(d.MemberAssignment); err != nil {
				return nil, tool.Throw("org.apache.kafka.common.protocol.types.SchemaException", "Cannot parse the assignment of member %s: %v", d.MemberID, err)
			}
		}
		m := member{id: d.MemberID, instance: orEmpty(d.InstanceID), host: d.ClientHost, client: d.ClientID}
		for _, t := range assignment.Topics {
			m.assigned = append(m.assigned, partitionsOf(t.Topic, t.Partitions)...)
		}
		members = append(members, m)
	}
	return members, nil
}

// isConsumerProtocol reports whether a protocol type is that of consumers. It is empty if a group only stores offsets.
func isConsumerProtocol(protocolType string) bool {
	return protocolType == "" || protocolType == "consumer"
}

func partitionsOf(topic string, numbers []int32) []tool.Partition {
	return each(numbers, func(n int32) tool.Partition { return tool.Partition{Topic: topic, Number: n} })
}

func orEmpty(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}

// committed returns the committed offsets of each group.
func (c *command) committed(ctx context.Context, names ...string) (map[string]map[tool.Partition]commit, error) {
	commits := map[string]map[tool.Partition]commit{}
	for chunk := range slices.Chunk(names, groupsPerRequest) {
		req := kmsg.NewPtrOffsetFetchRequest()
		req.Groups = each(chunk, func(name string) kmsg.OffsetFetchRequestGroup {
			return kmsg.OffsetFetchRequestGroup{Group: name, MemberEpoch: -1}
		})
		resp, err := request(ctx, c.client, "offsetFetch", req, func(r *kmsg.OffsetFetchResponse) []int16 {
			return each(r.Groups, func(g kmsg.OffsetFetchResponseGroup) int16 { return g.ErrorCode })
		})
		if err != nil {
			return nil, callFailed(err)
		}
		for _, g := range resp.Groups {
			if err := tool.ErrorForCode(g.ErrorCode, nil); err != nil {
				return nil, callFailed(err)
			}
			commits[g.Group] = map[tool.Partition]commit{}
			for _, t := range g.Topics {
				for _, p := range t.Partitions {
					if p.ErrorCode == 0 && p.Offset >= 0 {
						commits[g.Group][tool.Partition{Topic: t.Topic, Number: p.Partition}] = commit{offset: p.Offset, epoch: p.LeaderEpoch}
					}
				}
			}
		}
	}
	return commits, nil
}

// leaders returns the leader of each partition of the topics, or -1. It fails if a topic cannot be described.
func (c *command) leaders(ctx context.Context, topics []string) (map[tool.Partition]int32, error) {
	metadata, err := c.client.TopicMetadata(ctx, topics)
	if err != nil {
		return nil, err
	}
	leaders := map[tool.Partition]int32{}
	for _, name := range topics {
		if err := tool.ErrorForCode(metadata[name].ErrorCode, nil); err != nil {
			return nil, err
		}
		for _, p := range metadata[name].Partitions {
			leaders[tool.Partition{Topic: name, Number: p.Partition}] = p.Leader
		}
	}
	return leaders, nil
}

func topicsOf(partitions []tool.Partition) []string {
	return distinct(each(partitions, func(p tool.Partition) string { return p.Topic }))
}

// parseTopics splits the arguments of --topic into the partitions that they list, and the topics without a list.
func parseTopics(arguments []string) (partitions []tool.Partition, topics []string, _ error) {
	for _, argument := range arguments {
		if !strings.Contains(argument, ":") {
			topics = append(topics, argument)
			continue
		}
		parts := tool.Split(argument, ":")
		if len(parts) != 2 {
			return nil, nil, tool.IllegalArgument("Invalid topic arg '%s', expected topic name and partitions", argument)
		}
		for _, text := range tool.Split(parts[1], ",") {
			n, err := tool.ParseInt(text)
			if err != nil {
				return nil, nil, tool.IllegalArgument("Invalid partition '%s' specified in topic arg '%s''", text, argument)
			}
			partitions = append(partitions, tool.Partition{Topic: parts[0], Number: n})
		}
	}
	return distinct(partitions), distinct(topics), nil
}
