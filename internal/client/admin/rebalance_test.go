package admin

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// Broker 1 has two large partitions and broker 2 has two small ones, so only their sizes call for a move.
func TestPlansWeighBytes(t *testing.T) {
	const mib = 1 << 20
	cluster := func(free int64, cordoned bool) *clusterState {
		s := &clusterState{brokers: map[int32]kgo.BrokerMetadata{1: {}, 2: {}}, cordoned: map[int32]bool{2: cordoned}}
		s.storage.dirs = []LogDir{{Broker: 1, Online: true, Total: Unknown, Free: Unknown}, {Broker: 2, Online: true, Total: 1000 * mib, Free: free * mib}}
		for n, size := range []int64{100, 100, 1, 1} {
			id := int32(n/2 + 1)
			s.partitions = append(s.partitions, kadm.PartitionDetail{Topic: "t", Partition: int32(n), Leader: id, Replicas: []int32{id}})
			s.storage.replicas = append(s.storage.replicas, Replica{Partition: topic.Partition{Topic: "t", Partition: int32(n)}, Broker: id, Size: size * mib})
		}
		return s
	}
	s := cluster(900, false)
	moves, err := planRebalance(s)
	want := []BrokerChange{
		{ID: 1, Before: BrokerLoad{2, 2, 200 * mib}, After: BrokerLoad{2, 2, 101 * mib}, Copies: mib},
		{ID: 2, Before: BrokerLoad{2, 2, 2 * mib}, After: BrokerLoad{2, 2, 101 * mib}, Copies: 100 * mib},
	}
	if got := s.brokerChanges(moves); err != nil || fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("got %+v, %v, want %+v", got, err, want)
	}
	for name, s := range map[string]*clusterState{"nearly full": cluster(200, false), "cordoned": cluster(900, true)} {
		if moves, err := planRebalance(s); len(moves) > 0 || err != nil {
			t.Errorf("broker 2 is %s: got %v, %v", name, moves, err)
		}
	}
	s = cluster(140, false) // other files fill every disk, and leave room for the move
	if moves, err := planRebalance(s); len(moves) != 2 || err != nil || s.fullBrokers() != nil {
		t.Errorf("shared disks: got %v, %v, %v", moves, err, s.fullBrokers())
	}
	s.storage.dirs[0].Total, s.storage.dirs[0].Free = 1000*mib, 800*mib
	if moves, _ := planRebalance(s); len(moves) > 0 || fmt.Sprint(s.fullBrokers()) != "[broker 2 gets no replicas, because a disk is more than 85% full]" {
		t.Errorf("one full disk: got %v, %v", moves, s.fullBrokers())
	}
	if moves, err := planDrain(cluster(200, false), []int32{1}); len(moves) != 2 || err != nil {
		t.Errorf("a drain that just fits: got %v, %v", moves, err)
	}
	if _, err := planDrain(cluster(150, false), []int32{1}); err == nil || !strings.Contains(err.Error(), "no remaining broker has free space for a replica of t-1") {
		t.Errorf("a drain that does not fit: got %v", err)
	}
}
