package admin

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/gregor-kafka/gregor/internal/controller/balance"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// The percentages to which plans may fill a disk. A drain is needed, whereas a rebalance is optional.
const (
	drainFillMax     = 100
	rebalanceFillMax = 85
)

// balanceInput describes the cluster to package balance. The partitions have the order of s.partitions.
func (s *clusterState) balanceInput(fillMax int) *balance.Cluster {
	brokers := func(part func(balance.Disk) balance.Disk) (list []balance.Broker) {
		disks := map[int32][]balance.Disk{}
		for _, d := range s.storage.dirs {
			if d.Online && !d.Cordoned {
				disks[d.Broker] = append(disks[d.Broker], part(balance.Disk{Total: d.Total, Free: d.Free, Logs: d.Size}))
			}
		}
		for id, b := range s.brokers {
			list = append(list, balance.Broker{ID: id, Rack: rackOf(b), Closed: s.isClosed(id), Room: balance.RoomOn(disks[id], fillMax)})
		}
		return list
	}
	c := &balance.Cluster{Brokers: brokers(func(d balance.Disk) balance.Disk { return d }), Partitions: make([]balance.Partition, len(s.partitions))}
	if !c.HasRoom() {
		c.Brokers = brokers(balance.Disk.Available)
	}
	sizes := s.storage.partitionSizes()
	for i, p := range s.partitions {
		c.Partitions[i] = balance.Partition{Topic: p.Topic, Replicas: p.Replicas, Size: sizes[partitionID(p)]}
	}
	return c
}

func (s *clusterState) move(m balance.Move) Move {
	return Move{partitionID(s.partitions[m.Index]), s.partitions[m.Index].Replicas, m.To}
}

// planRebalance evens out replicas, bytes and preferred leaders. See balance.Rebalance.
func planRebalance(s *clusterState) (moves []Move, _ error) {
	nodes := s.nodes()
	for _, id := range slices.Sorted(maps.Keys(nodes)) {
		if _, online := s.brokers[id]; !online && nodes[id].Replicas > 0 {
			return nil, fmt.Errorf("broker %d has replicas but is offline or fenced: start it, or drain it first", id)
		}
	}
	c := s.balanceInput(rebalanceFillMax)
	for i, p := range s.partitions {
		c.Partitions[i].Pinned = p.Leader < 0 // there is no replica to copy from
	}
	for _, m := range balance.Rebalance(c) {
		moves = append(moves, s.move(m))
	}
	return moves, nil
}

// fullBrokers returns a warning for each broker that a rebalance gives no replica because of its disks.
func (s *clusterState) fullBrokers() (warnings []string) {
	for _, b := range s.balanceInput(rebalanceFillMax).Brokers {
		if !b.Closed && b.Room != nil && b.Room.Replica < 0 {
			warnings = append(warnings, fmt.Sprintf("broker %d gets no replicas, because a disk is more than %d%% full", b.ID, rebalanceFillMax))
		}
	}
	slices.Sort(warnings)
	return warnings
}

// planDrain moves all replicas off the leaving brokers, which may be down, and moves no other replica. If too few brokers
// remain, the topics in mayShrink lose replicas and any other topic is an error.
func planDrain(s *clusterState, leaving []int32, mayShrink ...string) (moves []Move, _ error) {
	if err := s.checkNoneHidden(leaving); err != nil {
		return nil, err
	}
	nodes := s.nodes()
	for _, id := range leaving {
		if known := nodes[id] != nil || s.running.involve(id) || s.isDrained(id); !known {
			return nil, fmt.Errorf("node %d is not an online broker and has no replicas: want one of %v", id, slices.Sorted(maps.Keys(nodes)))
		}
	}
	leaves := func(id int32) bool { return slices.Contains(leaving, id) }
	targets := slices.DeleteFunc(s.brokerIDs(), func(id int32) bool { return leaves(id) || s.isClosed(id) })
	c := s.balanceInput(drainFillMax)
	replaced, stuck := balance.Replace(c, leaving)
	after := map[int][]int32{}
	for _, m := range replaced {
		after[m.Index] = m.To
	}
	for _, i := range stuck {
		p := c.Partitions[i]
		if after[i] == nil {
			after[i] = slices.Clone(p.Replicas)
		}
		switch {
		case slices.ContainsFunc(targets, func(id int32) bool { return !slices.Contains(after[i], id) }):
			return nil, fmt.Errorf("no remaining broker has free space for a replica of %v (%s): add a broker or disk space first",
				partitionID(s.partitions[i]), human.Bytes(p.Size))
		case len(targets) == 0 || !slices.Contains(mayShrink, p.Topic):
			id, remedy := partitionID(s.partitions[i]), "add a broker first"
			if len(s.running[id].AddingReplicas) > 0 {
				remedy += fmt.Sprintf(", or run `gregor cluster cancel %s` to undo its running reassignment", id.Topic)
			}
			return nil, fmt.Errorf("%v has %s, but only %s would remain to take them: %s",
				id, human.Count(len(p.Replicas), "replica"), human.Count(len(targets), "online broker"), remedy)
		}
		after[i] = slices.DeleteFunc(after[i], leaves)
	}
	for _, i := range slices.Sorted(maps.Keys(after)) {
		moves = append(moves, s.move(balance.Move{Index: i, To: after[i]}))
	}
	return moves, nil
}

// A BrokerChange is the effect of a plan on one broker.
type BrokerChange struct {
	ID     int32      `json:"id"`
	Rack   string     `json:"rack,omitempty"`
	Before BrokerLoad `json:"before"`
	After  BrokerLoad `json:"after"`
	Copies int64      `json:"copies"` // the bytes that it has to fetch
}

// A BrokerLoad is what a broker holds.
type BrokerLoad struct {
	Replicas int   `json:"replicas"`
	Leaders  int   `json:"leaders"` // preferred leaders
	Bytes    int64 `json:"bytes"`   // with each replica as large as the largest of its partition
}

// brokerChanges returns the effect of the moves on each broker that is online or has replicas, sorted by ID.
func (s *clusterState) brokerChanges(moves []Move) (list []BrokerChange) {
	changes, sizes := map[int32]*BrokerChange{}, s.storage.partitionSizes()
	for id, n := range s.nodes() {
		if n.Address != "" || n.Replicas > 0 {
			changes[id] = &BrokerChange{ID: id, Rack: n.Rack}
		}
	}
	add := func(replicas []int32, n int, size int64) {
		for i, id := range replicas {
			changes[id] = cmp.Or(changes[id], &BrokerChange{ID: id}) // the target of a running move may be offline
			load := &changes[id].After
			load.Replicas, load.Bytes = load.Replicas+n, load.Bytes+int64(n)*size
			if i == 0 {
				load.Leaders += n
			}
		}
	}
	for p := range s.allPartitions {
		add(p.Replicas, 1, sizes[partitionID(p)])
	}
	for _, c := range changes {
		c.Before = c.After
	}
	for _, m := range moves {
		add(m.From, -1, sizes[m.Partition])
		add(m.To, 1, sizes[m.Partition])
		for _, id := range m.Added() {
			changes[id].Copies += sizes[m.Partition]
		}
	}
	for _, id := range slices.Sorted(maps.Keys(changes)) {
		list = append(list, *changes[id])
	}
	return list
}
