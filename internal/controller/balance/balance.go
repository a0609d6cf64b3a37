// Package balance plans where replicas should be. `gregor cluster rebalance`, `gregor cluster drain` and the controller's
// self-repair all use it.
//
// Every plan is a pure function of a Cluster, and keeps these rules:
//
//   - A partition keeps its number of replicas, and a pinned partition does not change.
//   - A closed broker gets no new replica, and no broker gets more bytes than it has room for. The bytes that a broker
//     gives away do not add to its room, because they are deleted only after the copying.
//   - Only Replace may reduce the number of racks that a partition spans, and only if no other broker can take the replica.
package balance

import (
	"math"
	"slices"
)

// A Cluster is the input of a plan.
type Cluster struct {
	Brokers    []Broker // a broker that has replicas and is not listed is closed and has no rack
	Partitions []Partition

	// OneAtATime limits a plan to replacing one replica of each partition.
	OneAtATime bool
}

// A Broker is a place for replicas.
type Broker struct {
	ID     int32
	Rack   string // empty for none
	Closed bool   // it takes no new replicas
	Room   *Room  // nil if its free space is unknown, which does not limit a plan
}

// A Partition is a partition with its current replicas. The first one is the preferred leader.
type Partition struct {
	Topic    string
	Replicas []int32
	Size     int64 // of one replica, in bytes
	Pinned   bool  // it counts toward the load of its brokers, but must not change
}

// A Move gives the partition Cluster.Partitions[Index] new replicas, or a new order of them. Plans are sorted by Index.
type Move struct {
	Index int
	To    []int32
}

// A Disk is the volume of a log directory, with its sizes in bytes.
type Disk struct {
	Total, Free int64
	Logs        int64 // the replicas on it
}

// Available returns the part of the disk that the broker can use, without other files and the space that the file system
// reserves. Plans fall back on it when all disks look full, which shared volumes do although they have much free space.
func (d Disk) Available() Disk {
	d.Total = min(d.Total, max(d.Logs+d.Free, 1))
	return d
}

// Below returns how many bytes can be written until percent of the disk is used. It is negative if more is used already.
func (d Disk) Below(percent int) int64 {
	return d.Free - int64(float64(d.Total)*float64(100-percent)/100)
}

// Room is the number of bytes that a broker can take.
type Room struct {
	Total   int64
	Replica int64 // in one replica
}

// RoomOn returns the room of a broker that creates new replicas on the given disks and may fill them to percent. The broker
// picks the disk, so the fullest one sets the limit for each. RoomOn returns nil if the size of no disk is known.
func RoomOn(disks []Disk, percent int) *Room {
	least, known := int64(math.MaxInt64), int64(0)
	for _, d := range disks {
		if d.Total > 0 && d.Free >= 0 {
			least, known = min(least, d.Below(percent)), known+1
		}
	}
	if known == 0 {
		return nil
	}
	return &Room{Total: max(min(least, math.MaxInt64/known), -1) * known, Replica: least}
}

// HasRoom reports whether a broker that is not closed is known to have room.
func (c *Cluster) HasRoom() bool {
	return slices.ContainsFunc(c.Brokers, func(b Broker) bool { return !b.Closed && b.Room != nil && b.Room.Replica >= 0 })
}

// Rebalance evens out a cluster. In the order of priority, it
//
//  1. spreads each partition over as many racks as possible,
//  2. gives the brokers equal numbers of replicas,
//  3. gives them about equal bytes, by exchanging large replicas for small ones, and
//  4. does the same for the preferred leaders, which copies nothing.
//
// It picks the replicas of step 2 so that step 3 has little left to do, and ignores small differences in bytes. Planning
// again after the moves returns nothing, unless room or OneAtATime has limited the first plan.
func Rebalance(c *Cluster) []Move {
	l := newLayout(c)
	l.evenReplicas()
	l.evenLeaders(func(p int) bool { return !c.Partitions[p].Pinned })
	return l.moves()
}

// Fill is like Rebalance, but moves replicas only to the given brokers, and changes the preferred leader only of partitions
// that it moves.
func Fill(c *Cluster, brokers []int32) []Move {
	l := newLayout(c)
	for i := range l.brokers {
		b := &l.brokers[i]
		b.Closed = b.Closed || !slices.Contains(brokers, b.ID)
	}
	l.evenReplicas()
	l.evenLeaders(l.copied)
	return l.moves()
}
