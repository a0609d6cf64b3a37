package admin

import (
	"maps"
	"slices"

	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// A Move changes the replicas of a partition, or only their order. The first replica is the preferred leader.
type Move struct {
	Partition topic.Partition `json:"partition"`
	From      []int32         `json:"from"`
	To        []int32         `json:"to"`
}

// Added returns the brokers that have to copy the partition.
func (m *Move) Added() []int32 {
	return slices.DeleteFunc(slices.Clone(m.To), func(id int32) bool { return slices.Contains(m.From, id) })
}

// A planner computes changes of the replication factor. Package balance plans the moves between brokers.
type planner struct {
	racks   map[int32]string
	targets []int32       // brokers that may receive replicas, in ascending order
	load    map[int32]int // replicas per broker
	all     []Move        // one per partition, including unchanged ones
}

func newPlanner(s *clusterState) *planner {
	p := &planner{racks: map[int32]string{}, load: map[int32]int{}}
	for _, id := range slices.Sorted(maps.Keys(s.brokers)) {
		p.racks[id] = rackOf(s.brokers[id])
		if !s.isClosed(id) {
			p.targets = append(p.targets, id)
		}
	}
	for _, d := range s.partitions {
		p.all = append(p.all, Move{topic.Partition{Topic: d.Topic, Partition: d.Partition}, d.Replicas, slices.Clone(d.Replicas)})
		for _, id := range d.Replicas {
			p.load[id]++
		}
	}
	return p
}

// sameRack counts the replicas of m, other than replica i, that are in the same rack as broker.
func (p *planner) sameRack(m *Move, i int, broker int32) (n int) {
	for j, id := range m.To {
		if j != i && p.racks[broker] != "" && p.racks[id] == p.racks[broker] {
			n++
		}
	}
	return n
}

func (p *planner) moves() []Move {
	return slices.DeleteFunc(p.all, func(m Move) bool { return slices.Equal(m.From, m.To) })
}
