package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// A Selection names a topic, or some of its partitions.
type Selection struct {
	Topic      string
	Partitions []int32 // nil for all
}

// ParseSelections parses arguments of the form TOPIC or TOPIC:0,1,2.
func ParseSelections(args []string) (list []Selection, _ error) {
	for _, arg := range args {
		name, numbers, hasNumbers := strings.Cut(arg, ":")
		s := Selection{Topic: name}
		for number := range strings.SplitSeq(numbers, ",") {
			n, err := strconv.ParseUint(strings.TrimSpace(number), 10, 31)
			if name == "" || hasNumbers && err != nil {
				return nil, fmt.Errorf("%q: want a topic, optionally with partitions, as in orders or orders:0,1", arg)
			}
			if hasNumbers {
				s.Partitions = append(s.Partitions, int32(n))
			}
		}
		list = append(list, s)
	}
	return list, nil
}

// topicMetadata requests the metadata of the named topics, or of all topics if there are no names. The topics of the
// response are sorted by name, and their partitions by number. Unlike kadm, it never returns cached metadata.
func topicMetadata(ctx context.Context, from kmsg.Requestor, names ...string) (*kmsg.MetadataResponse, error) {
	req := kmsg.NewPtrMetadataRequest()
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	resp, err := req.RequestWith(ctx, from)
	if err != nil {
		return nil, err
	}
	resp.Topics = slices.DeleteFunc(resp.Topics, func(t kmsg.MetadataResponseTopic) bool { return t.Topic == nil })
	slices.SortFunc(resp.Topics, func(a, b kmsg.MetadataResponseTopic) int { return strings.Compare(*a.Topic, *b.Topic) })
	for _, t := range resp.Topics {
		slices.SortFunc(t.Partitions, func(a, b kmsg.MetadataResponseTopicPartition) int { return int(a.Partition - b.Partition) })
	}
	return resp, nil
}

// topicFailure returns the error of a topic in a Metadata response, or nil.
func topicFailure(t *kmsg.MetadataResponseTopic) error {
	switch err := kerr.ErrorForCode(t.ErrorCode); {
	case err == nil:
		return nil
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		return topicError(*t.Topic, err, "the topic does not exist")
	default:
		return topicError(*t.Topic, err, "")
	}
}

// stateOf converts a Metadata response. The state has no quorum.
func stateOf(m *kmsg.MetadataResponse) *clusterState {
	s := &clusterState{brokers: brokersOf(m), topicIDs: topicIDs{}}
	if m.ClusterID != nil {
		s.id = *m.ClusterID
	}
	for _, t := range m.Topics {
		s.topicIDs[*t.Topic] = t.TopicID
		for _, p := range t.Partitions {
			s.partitions = append(s.partitions, kadm.PartitionDetail{
				Topic: *t.Topic, Partition: p.Partition, Leader: p.Leader, LeaderEpoch: p.LeaderEpoch,
				Replicas: p.Replicas, ISR: p.ISR, OfflineReplicas: p.OfflineReplicas,
			})
		}
	}
	return s
}

func partitionID(p kadm.PartitionDetail) topic.Partition {
	return topic.Partition{Topic: p.Topic, Partition: p.Partition}
}

// selectPartitions returns the online brokers and the selected partitions, or all partitions if the list is empty. A topic
// or partition that does not exist is an error.
func (c *Client) selectPartitions(ctx context.Context, list []Selection) (*clusterState, error) {
	var names []string
	for _, s := range list {
		names = append(names, s.Topic)
	}
	m, err := topicMetadata(ctx, c.kafka, names...)
	if err != nil {
		return nil, err
	}
	s := stateOf(m)
	if len(list) == 0 {
		return s, nil
	}
	counts := map[string]int{}
	for i := range m.Topics {
		t := &m.Topics[i]
		counts[*t.Topic] = len(t.Partitions)
		failure := topicFailure(t)
		if p, notPartition := topic.ParsePartition(*t.Topic); notPartition == nil && errors.Is(failure, kerr.UnknownTopicOrPartition) {
			failure = topicError(*t.Topic, kerr.UnknownTopicOrPartition,
				fmt.Sprintf("the topic does not exist; for a partition of %s, write %[1]s:%d", p.Topic, p.Partition))
		}
		err = errors.Join(err, failure)
	}
	if err != nil {
		return nil, err
	}
	whole, single := map[string]bool{}, map[topic.Partition]bool{}
	for _, selected := range list {
		whole[selected.Topic] = whole[selected.Topic] || selected.Partitions == nil
		for _, n := range selected.Partitions {
			if int(n) >= counts[selected.Topic] {
				return nil, fmt.Errorf("topic %s has no partition %d: want 0 to %d", selected.Topic, n, counts[selected.Topic]-1)
			}
			single[topic.Partition{Topic: selected.Topic, Partition: n}] = true
		}
	}
	s.partitions = slices.DeleteFunc(s.partitions, func(p kadm.PartitionDetail) bool { return !whole[p.Topic] && !single[partitionID(p)] })
	return s, nil
}

// brokerIDs returns the IDs of the online brokers in ascending order.
func (s *clusterState) brokerIDs() []int32 { return slices.Sorted(maps.Keys(s.brokers)) }

// topicNames returns the names of the topics in ascending order.
func (s *clusterState) topicNames() (names []string) {
	for _, p := range s.partitions {
		if len(names) == 0 || names[len(names)-1] != p.Topic {
			names = append(names, p.Topic)
		}
	}
	return names
}

// withLeader returns the partitions that have a leader, and an error for each of the others.
func (s *clusterState) withLeader() (online []kadm.PartitionDetail, err error) {
	for _, p := range s.partitions {
		if p.Leader >= 0 {
			online = append(online, p)
		} else {
			err = errors.Join(err, fmt.Errorf("%v: %w", partitionID(p),
				withMessage(kerr.LeaderNotAvailable, "the partition is offline")))
		}
	}
	return online, err
}

// offsetsAt requests the offset at a timestamp from the leaders of the partitions, with one request per leader. It returns
// the offsets that it got, together with the first failure.
func (c *Client) offsetsAt(ctx context.Context, partitions []kadm.PartitionDetail, timestamp int64) (map[topic.Partition]int64, error) {
	ids := make([]topic.Partition, len(partitions))
	for i, p := range partitions {
		ids[i] = partitionID(p)
	}
	listed, err := ListOffsets(ctx, c.kafka.Request, OffsetQuery{Timestamp: timestamp}, ids...)
	return listed.Offsets, cmp.Or(err, listed.firstError())
}

// valueOrUnknown returns the offset or size of a partition, or Unknown if it is missing.
func valueOrUnknown(values map[topic.Partition]int64, p topic.Partition) int64 {
	if v, ok := values[p]; ok {
		return v
	}
	return Unknown
}
