package admin

import (
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// clusterWithOffsets returns a cluster with brokers 1 to n and one partition of __consumer_offsets per replica list.
func clusterWithOffsets(n int32, partitions ...[]int32) *clusterState {
	s := &clusterState{brokers: map[int32]kgo.BrokerMetadata{}}
	for id := range n {
		s.brokers[id+1] = kgo.BrokerMetadata{}
	}
	for i, replicas := range partitions {
		s.partitions = append(s.partitions, kadm.PartitionDetail{Topic: topic.ConsumerOffsets, Partition: int32(i), Replicas: replicas})
	}
	return s
}

func TestInternalTopicWarnings(t *testing.T) {
	f := func(s *clusterState, minISR, want string) {
		t.Helper()
		if got := strings.Join(s.internalTopicWarnings(map[string]string{topic.TransactionState: minISR}), "\n"); !strings.HasPrefix(got, want) || want == "" && got != "" {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	f(clusterWithOffsets(3), "", "")
	f(clusterWithOffsets(1, []int32{1}), "", "")
	f(clusterWithOffsets(5, []int32{1, 2, 3}), "2", "")
	f(clusterWithOffsets(5, []int32{1, 2, 3}, []int32{4, 5}), "", "__consumer_offsets has a replication factor of 2, and 5 brokers allow 3.")
	f(clusterWithOffsets(3), "1", "__transaction_state has min.insync.replicas=1")

	s := clusterWithOffsets(3)
	s.partitions = append(s.partitions, kadm.PartitionDetail{Topic: topic.ShareGroupState, Replicas: []int32{1}})
	f(s, "", "__share_group_state has a replication factor of 1")
	got := clusterWithOffsets(3).internalTopicWarnings(map[string]string{topic.ShareGroupState: "1"})
	if len(got) != 1 || !strings.Contains(got[0], "share groups: run `gregor configs set topic:__share_group_state min.insync.replicas=2`") {
		t.Errorf("got %q, want a warning about __share_group_state", got)
	}
}

// A single node can be replaced by another, even though the internal topics have gained a replica on each of the two.
func TestDrainShrinksAutomaticTopics(t *testing.T) {
	s := clusterWithOffsets(2, []int32{1, 2})
	if moves, err := planDrain(s, []int32{1}, topic.ConsumerOffsets); err != nil || len(moves) != 1 || !slices.Equal(moves[0].To, []int32{2}) {
		t.Errorf("got %+v, %v", moves, err)
	}
	if moves, err := planDrain(s, []int32{1}); err == nil {
		t.Errorf("the plan lowers a replication factor that the operator set: %+v", moves)
	}
	if moves, err := planDrain(s, []int32{1, 2}, topic.ConsumerOffsets); err == nil {
		t.Errorf("draining every broker produced a plan: %+v", moves)
	}
}
