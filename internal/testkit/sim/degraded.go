package sim

import "time"

const (
	// degradedTimeout is how soon all partitions and both coordinators must serve again while one node stays degraded. It
	// includes the clients' own timeouts at that node.
	degradedTimeout = 20 * time.Second

	// noticedAfter is how long a degradation takes to have an effect. Requests that were sent earlier may still have
	// succeeded.
	noticedAfter = 1500 * time.Millisecond
)

// degradations are the disk faults that last until the cluster serves without the node.
var degradations = []fault{
	{"low on space", 2, (*injection).lowSpace},
	{"out of space", 2, (*injection).noSpace},
	{"syncs hang", 4, (*injection).hangSyncs},
}

// degrade checks that one degraded node does not block any client. The cluster has at least three voters, and is
// healthy before and after.
func (s *simulation) degrade() (served time.Duration, ok bool) {
	f, b := s.draw(degradations)
	b.duration = time.Hour
	s.inject("degraded: "+f.name, f, b)
	began := time.Now()
	allServed := func() error {
		if !b.other.seesLeading(b.node) {
			s.avoided.Store(b.node.id)
		}
		return s.checker.allServedSince(began.Add(noticedAfter))
	}
	if !s.await("service while node "+b.node.Name+" is degraded ("+f.name+")", degradedTimeout, allServed) {
		return 0, false
	}
	s.avoided.Store(0)
	served = time.Since(began)
	s.heal()
	return served, s.await("recovery of node "+b.node.Name+" ("+f.name+")", recoveryTimeout, s.healthy)
}

// seesLeading reports whether the node's metadata names other as the leader of any partition.
func (n *node) seesLeading(other *node) bool {
	for t := range n.broker().Quorum().Image().Topics() {
		for _, p := range t.Partitions {
			if p.Leader == other.id {
				return true
			}
		}
	}
	return false
}

func (b *injection) lowSpace() bool {
	b.node.faults.lowSpace.Store(true)
	b.after(b.duration, func() { b.node.faults.lowSpace.Store(false) })
	return true
}

// noSpace makes writes fail. That may end the node's process, so it has the same precondition as kill.
func (b *injection) noSpace() bool {
	if b.dataLost || b.node.process == nil || b.node.faults.noSpace.Swap(true) {
		return false
	}
	b.node.process.mayEnd.Store(true)
	b.after(b.duration, func() { b.node.faults.noSpace.Store(false) })
	return true
}

func (b *injection) hangSyncs() bool {
	b.node.faults.hangSyncs()
	b.after(b.duration, b.node.faults.releaseSyncs)
	return true
}
