package controller

import (
	"encoding/binary"
	"fmt"
	"slices"
	"testing"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

func (f *fleet) assigned(name string, brokers ...int32) {
	f.t.Helper()
	g := f.newContext()
	binary.BigEndian.PutUint64(g.random.bytes[:], uint64(g.nextOffset))
	records, created, err := createTopics(f.img, []NewTopic{{Name: name, Partitions: -1, ReplicationFactor: -1, Assignments: []Assignment{{0, brokers}}}}, g)
	if err == nil {
		err = created[0].Err
	}
	if err := f.apply(records, err); err != nil {
		f.t.Fatal(err)
	}
}

// reassign moves partition 0 of a topic; nil cancels. A target without brokers is empty, not nil.
func (f *fleet) reassign(name string, target []int32, mayResize bool) error {
	f.t.Helper()
	rules := testRules()
	records, results, err := alterReassignments(f.img, []Reassignment{{topic.Partition{Topic: name}, target}}, mayResize, &rules)
	if err := f.apply(records, err); err != nil {
		f.t.Fatal(err)
	}
	return results[0]
}

// wantPartition compares partition 0 of a topic.
func (f *fleet) wantPartition(name, want string) {
	f.t.Helper()
	p := f.img.Topic(name).Partitions[0]
	if got := fmt.Sprintf("leader %d/%d isr %v replicas %v+%v-%v", p.Leader, p.LeaderEpoch, p.ISR, p.Replicas, p.AddingReplicas, p.RemovingReplicas); got != want {
		f.t.Errorf("%s: got\n%s, want\n%s", name, got, want)
	}
	if len(p.Directories) != len(p.Replicas) {
		f.t.Errorf("%s: directories %v of replicas %v", name, p.Directories, p.Replicas)
	}
}

// A reassignment adds the new replicas, and the leader adds them to the ISR. When the last one joins, the old replicas
// are removed and a new leader is elected.
func TestReassignment(t *testing.T) {
	f := newFleet(t)
	f.startBrokers(1, 2, 3, 4)
	f.assigned("t", 1, 2)
	if err := f.reassign("t", []int32{3, 4}, false); err != nil {
		t.Fatal(err)
	}
	f.wantPartition("t", "leader 1/0 isr [1 2] replicas [3 4 1 2]+[3 4]-[1 2]")
	f.alter("t", 0, []int32{1, 2, 3}, unmodified)
	f.wantPartition("t", "leader 1/0 isr [1 2 3] replicas [3 4 1 2]+[3 4]-[1 2]")
	if s := f.alter("t", 0, []int32{1, 2, 3, 4}, unmodified); KindOf(s.Err) != NewLeaderElected {
		t.Errorf("got response %+v", s)
	}
	f.wantPartition("t", "leader 3/1 isr [3 4] replicas [3 4]+[]-[]")
}

// A leader that stays a replica keeps leading. It gets a new epoch, because other replicas were removed.
func TestReassignmentKeepsTheLeader(t *testing.T) {
	f := newFleet(t)
	f.startBrokers(1, 2, 3)
	f.assigned("t", 1, 2)
	if err := f.reassign("t", []int32{3, 1}, true); err != nil {
		t.Fatal(err)
	}
	if s := f.alter("t", 0, []int32{1, 2, 3}, unmodified); s.Err != nil || s.LeaderEpoch != 1 || !slices.Equal(s.ISR, []int32{1, 3}) {
		t.Errorf("got response %+v", s)
	}
	f.wantPartition("t", "leader 1/1 isr [1 3] replicas [3 1]+[]-[]")
}

// A reassignment that only reorders or removes replicas, or changes nothing, completes immediately.
func TestReassignmentAtOnce(t *testing.T) {
	f := newFleet(t)
	f.startBrokers(1, 2, 3)
	f.assigned("t", 1, 2, 3)
	g := func(target []int32, want string) {
		t.Helper()
		if err := f.reassign("t", target, true); err != nil {
			t.Error(err)
		}
		f.wantPartition("t", want)
	}
	g([]int32{2, 1, 3}, "leader 1/0 isr [1 2 3] replicas [2 1 3]+[]-[]")
	g([]int32{2, 1, 3}, "leader 1/0 isr [1 2 3] replicas [2 1 3]+[]-[]")
	g([]int32{2, 3}, "leader 2/1 isr [2 3] replicas [2 3]+[]-[]")
}

// A reassignment in progress can be cancelled or given a new target.
func TestReassignmentChanges(t *testing.T) {
	f := newFleet(t)
	f.startBrokers(1, 2, 3, 4)
	f.assigned("t", 1, 2)
	if err := f.reassign("t", []int32{3, 4}, true); err != nil {
		t.Fatal(err)
	}
	f.alter("t", 0, []int32{1, 2, 3}, unmodified)
	if err := f.reassign("t", nil, true); err != nil {
		t.Fatal(err)
	}
	f.wantPartition("t", "leader 1/1 isr [1 2] replicas [1 2]+[]-[]") // a new leader epoch, because 3 and 4 were removed
	if err := f.reassign("t", nil, true); KindOf(err) != NoReassignmentInProgress {
		t.Errorf("cancel without a reassignment: got %v", err)
	}
	f.reassign("t", []int32{3, 2}, true)
	f.reassign("t", []int32{3, 4}, true)
	f.alter("t", 0, []int32{1, 2, 3}, unmodified)
	f.reassign("t", []int32{4, 1}, true) // 3 is in sync, so it stays until the move is complete
	f.wantPartition("t", "leader 1/1 isr [1 2 3] replicas [4 1 2 3]+[4]-[2 3]")
	f.reassign("t", []int32{1, 2, 3, 4}, true) // all of them stay
	f.wantPartition("t", "leader 1/1 isr [1 2 3] replicas [1 2 3 4]+[4]-[]")
}

// A new target drops a copy that is not in sync yet, so that a cancel still restores the original replicas.
func TestReassignmentDropsUnfinishedCopy(t *testing.T) {
	f := newFleet(t)
	f.startBrokers(1, 2, 3, 4, 5)
	f.assigned("t", 1, 2, 3)
	f.reassign("t", []int32{5, 1, 4}, false)
	f.reassign("t", []int32{5, 1, 2}, false)
	f.wantPartition("t", "leader 1/1 isr [1 2 3] replicas [5 1 2 3]+[5]-[3]")
	f.reassign("t", nil, false)
	f.wantPartition("t", "leader 1/2 isr [1 2 3] replicas [1 2 3]+[]-[]")
}

// A client whose request timed out sends it again. That writes no record, and a cancel restores the original replicas.
func TestReassignmentRepeated(t *testing.T) {
	for _, target := range [][]int32{{1, 3}, {1, 2, 3}, {3, 4}, {3}} {
		f := newFleet(t)
		f.startBrokers(1, 2, 3, 4)
		f.assigned("t", 1, 2)
		f.reassign("t", target, true)
		offset := f.img.Offset
		if err := f.reassign("t", target, true); err != nil || f.img.Offset != offset {
			t.Errorf("the second request for %v changed the partition to %+v: %v", target, f.img.Topic("t").Partitions[0], err)
		}
		if err := f.reassign("t", nil, true); err != nil {
			t.Errorf("cancel of %v: %v", target, err)
		}
		f.wantPartition("t", "leader 1/1 isr [1 2] replicas [1 2]+[]-[]")
	}
}

// A new target keeps waiting for the adding replicas that it retains, and the original target ends the reassignment.
func TestReassignmentRedirected(t *testing.T) {
	f := newFleet(t)
	f.startBrokers(1, 2, 3, 4)
	f.assigned("t", 1, 2)
	f.reassign("t", []int32{1, 3}, true)
	f.reassign("t", []int32{3, 4}, true)
	f.alter("t", 0, []int32{1, 2, 4}, unmodified)
	f.wantPartition("t", "leader 1/0 isr [1 2 4] replicas [3 4 1 2]+[3 4]-[1 2]")
	f.reassign("t", []int32{1, 2}, true)
	f.wantPartition("t", "leader 1/1 isr [1 2] replicas [1 2]+[]-[]")
}

// A replica that stays and is out of sync delays only a reassignment that lowers the replication factor.
func TestReassignmentOfUnhealthyPartition(t *testing.T) {
	check := func(target, isr []int32, want string) {
		t.Helper()
		f := newFleet(t)
		f.startBrokers(1, 2, 3, 4, 5)
		f.assigned("t", 1, 2, 3)
		f.beat(3, func(h *Heartbeat) { h.WantFence = true })
		if err := f.reassign("t", target, true); err != nil {
			t.Fatal(err)
		}
		if isr != nil {
			f.alter("t", 0, isr, unmodified)
		}
		f.wantPartition("t", want)
	}
	check([]int32{1, 2, 3, 4}, []int32{1, 2, 4}, "leader 1/0 isr [1 2 4] replicas [1 2 3 4]+[]-[]")
	check([]int32{2, 3, 4}, []int32{1, 2, 4}, "leader 2/1 isr [2 4] replicas [2 3 4]+[]-[]")
	check([]int32{3, 4, 5}, []int32{1, 2, 4}, "leader 1/0 isr [1 2 4] replicas [3 4 5 1 2]+[4 5]-[1 2]")
	check([]int32{3, 4}, []int32{1, 2, 4}, "leader 1/0 isr [1 2 4] replicas [3 4 1 2]+[4]-[1 2]")
	check([]int32{1, 3}, nil, "leader 1/0 isr [1 2] replicas [1 3 2]+[]-[2]")
	check([]int32{1, 2}, nil, "leader 1/1 isr [1 2] replicas [1 2]+[]-[]")
}

// An unclean election of the adding replica completes the reassignment. No later change would, and a cancel would be
// rejected.
func TestReassignmentCompletedByElection(t *testing.T) {
	f := newFleet(t)
	f.startBrokers(1, 2)
	f.assigned("t", 1)
	f.reassign("t", []int32{2}, true)
	f.beat(1, func(h *Heartbeat) { h.WantFence = true })
	(&fleetHistory{fleet: f}).configure("t", "unclean.leader.election.enable", "true")
	f.wantPartition("t", "leader 2/2 isr [2] replicas [2]+[]-[]")
}

// newFleetWithELR returns a fleet with eligible leader replicas enabled.
func newFleetWithELR(t *testing.T, minISR int) *fleet {
	f := newFleet(t)
	f.apply(ELRRecords(minISR), nil)
	return f
}

// The reassignment of an offline partition can be cancelled, even if its last leader returned from an unclean shutdown.
func TestReassignmentCancelledWhileOffline(t *testing.T) {
	f := newFleetWithELR(t, 1)
	f.startBrokers(1, 2)
	f.assigned("t", 1)
	f.reassign("t", []int32{2}, true)
	f.register(fleetRegistration(1, 2))
	if err := f.reassign("t", nil, true); err != nil {
		t.Fatal(err)
	}
	f.beat(1, serving)
	f.wantPartition("t", "leader 1/3 isr [1] replicas [1]+[]-[]")
}

func TestCancelRestoresTheOrder(t *testing.T) {
	f := newFleet(t)
	f.startBrokers(1, 2, 3, 4, 5)
	f.assigned("t", 3, 1, 2)
	for _, targets := range [][][]int32{{{4, 2, 1}}, {{2, 4, 5}, {1, 5, 2}}} {
		for _, target := range targets {
			f.reassign("t", target, true)
		}
		if err := f.reassign("t", nil, true); err != nil {
			t.Fatal(err)
		}
		if p := f.img.Topic("t").Partitions[0]; !slices.Equal(p.Replicas, []int32{3, 1, 2}) || p.OriginalOrder != nil {
			t.Errorf("after %v: got %+v", targets, p)
		}
	}
}

// A cancel that would take a partition offline needs unclean.leader.election.enable.
func TestReassignmentCancelWouldLoseTheLeader(t *testing.T) {
	f := newFleetWithELR(t, 2)
	f.startBrokers(1, 2, 3)
	f.assigned("t", 1)
	f.reassign("t", []int32{2, 3}, true)
	f.alter("t", 0, []int32{1, 2}, unmodified)
	f.beat(1, func(h *Heartbeat) { h.WantFence = true })
	if err := f.reassign("t", nil, true); KindOf(err) != InvalidReplicaAssignment {
		t.Errorf("got %v, want %s", err, InvalidReplicaAssignment)
	}
	(&fleetHistory{fleet: f}).configure("t", "unclean.leader.election.enable", "true")
	if err := f.reassign("t", nil, true); err != nil {
		t.Fatal(err)
	}
	f.beat(1, serving)
	f.wantPartition("t", "leader 1/3 isr [1] replicas [1]+[]-[]")
}

// Partitions that are added during a reassignment get the target's replication factor, not the sum of old and new replicas.
func TestCreatePartitionsDuringReassignment(t *testing.T) {
	f := newFleet(t)
	f.startBrokers(1, 2, 3, 4)
	f.assigned("t", 1, 2)
	f.reassign("t", []int32{3, 4}, true)
	records, results, err := createPartitions(f.img, []PartitionsIncrease{{Topic: "t", Count: 2}}, f.newContext())
	if err != nil || results[0] != nil {
		t.Fatal(err, results)
	}
	if got := records[0].(*metadata.PartitionRecord).Replicas; len(got) != 2 {
		t.Errorf("the new partition has the replicas %v, want two", got)
	}
}

// If only adding replicas are in sync, a cancel is an unclean election, which the topic must allow.
func TestReassignmentCancelledUncleanly(t *testing.T) {
	f := newFleet(t)
	f.startBrokers(1, 2)
	f.assigned("t", 1)
	f.reassign("t", []int32{2, 1}, true)
	f.wantPartition("t", "leader 1/0 isr [1] replicas [2 1]+[2]-[]")
	f.reassign("t", []int32{2}, true)
	f.reassign("t", []int32{2, 1}, true)
	f.alter("t", 0, []int32{1, 2}, unmodified)

	f.assigned("u", 1)
	r := metadata.NewPartitionChangeRecord() // 2 is an adding replica and the only one in sync
	r.PartitionID, r.TopicID, r.Replicas, r.ISR, r.AddingReplicas, r.RemovingReplicas, r.Leader = 0, f.img.Topic("u").ID, []int32{2, 1}, []int32{2}, []int32{2}, []int32{}, 2
	f.apply([]metadata.Record{r}, nil)
	if err := f.reassign("u", nil, true); KindOf(err) != InvalidReplicaAssignment {
		t.Errorf("without unclean.leader.election.enable: got %v", err)
	}
	f.wantPartition("u", "leader 2/1 isr [2] replicas [2 1]+[2]-[]")
	(&fleetHistory{fleet: f}).configure("u", "unclean.leader.election.enable", "true")
	if err := f.reassign("u", nil, true); err != nil {
		t.Error(err)
	}
	f.wantPartition("u", "leader 1/2 isr [1] replicas [1]+[]-[]")
	if f.img.Topic("u").Partitions[0].RecoveryState != metadata.Recovering {
		t.Error("the partition is not marked as recovering after the unclean election")
	}
}

func TestReassignmentRejected(t *testing.T) {
	f := newFleet(t)
	f.startBrokers(1, 2, 3)
	f.assigned("t", 1, 2)
	r := func(what string, want Kind, target []int32, mayResize bool) {
		t.Helper()
		before := f.img.Offset
		if err := f.reassign("t", target, mayResize); KindOf(err) != want || f.img.Offset != before {
			t.Errorf("%s: %v, want %s", what, err, want)
		}
	}
	r("empty", InvalidReplicaAssignment, []int32{}, true)
	r("twice", InvalidReplicaAssignment, []int32{1, 1}, true)
	r("unknown", InvalidReplicaAssignment, []int32{1, 9}, true)
	r("negative", InvalidReplicaAssignment, []int32{-1}, true)
	r("another number", InvalidReplicationFactor, []int32{1, 2, 3}, false)
	r("fewer", InvalidReplicationFactor, []int32{1}, false)
	r("cancel nothing", NoReassignmentInProgress, nil, true)
	f.beat(3, func(h *Heartbeat) { h.CordonedDirs = f.img.Broker(3).LogDirs })
	r("cordoned", InvalidReplicaAssignment, []int32{3, 1}, true)
	f.beat(1, func(h *Heartbeat) { h.CordonedDirs = f.img.Broker(1).LogDirs })
	if err := f.reassign("t", []int32{2, 1}, true); err != nil {
		t.Errorf("existing replica on a cordoned broker: %v", err)
	}
	rules := testRules()
	at := topic.Partition{Topic: "t"}
	records, results, err := alterReassignments(f.img, []Reassignment{{at, []int32{1, 2}}, {at, []int32{2, 1}}, {topic.Partition{Topic: "t", Partition: 1}, []int32{1}}, {topic.Partition{Topic: "u"}, nil}}, true, &rules)
	if err != nil || len(records) != 1 || results[0] != nil || KindOf(results[1]) != InvalidRequest || KindOf(results[2]) != UnknownTopicOrPartition || KindOf(results[3]) != UnknownTopicOrPartition {
		t.Errorf("%v, %v, %v", records, results, err)
	}
	// During a reassignment, the replication factor is that of the target.
	f.beat(3, func(h *Heartbeat) { h.CordonedDirs = f.img.Broker(3).LogDirs[:0] })
	f.reassign("t", []int32{1, 2, 3}, true)
	r("fewer than there will be", InvalidReplicationFactor, []int32{1, 2}, false)
}
