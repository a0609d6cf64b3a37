package sim

import (
	"context"
	"slices"
	"time"
)

// A focused run has only the clients and phases that concern tiered storage, and a shorter and denser phase of overlapping
// faults. It checks the same invariants on the tiered topics at a fraction of the cost.
const (
	focusedPhase      = 20 * time.Second
	focusedFaultEvery = 1200 * time.Millisecond // on average, for each of the two lists of faults

	// One in storeFaultSeeds focused seeds has the phase in which only the store fails.
	storeFaultSeeds = 16
)

// focusedFaults are the overlapping faults of the nodes, with more weight on those that move a leader, a replica or the
// log start.
var focusedFaults = slices.Concat(faults, slices.DeleteFunc(slices.Clone(faults), func(f fault) bool {
	return !slices.Contains([]string{"stop", "kill", "isolate", "reassign", "elect preferred", "delete records"}, f.name)
}))

// focus removes the phases that do not concern tiered storage.
func (p *plan) focus() {
	p.focused, p.grows, p.degrades, p.absence, p.repairs = true, false, false, false, false
}

func (s *simulation) runFocused(r *Result) {
	if !s.build() || !s.await("replication of the new topics", recoveryTimeout, s.healthy) {
		return
	}
	producing, stop := context.WithCancel(s.ctx)
	defer stop()
	s.leadersKnown = make(chan struct{})
	s.startFocusedClients(producing)
	began := time.Now()
	if !s.await("the first requests", serviceTimeout, func() error { return s.checker.servedSince(began) }) {
		return
	}
	if s.rng.IntN(storeFaultSeeds) == 0 && !(s.await("replication of the tier's topics", recoveryTimeout, s.healthy) && s.endureStoreFault()) {
		return
	}
	r.Recovered = s.overlapFaults(focusedPhase, func() {
		s.maybeFault(focusedFaults, focusedFaultEvery)
		s.maybeFault(tierFaults, focusedFaultEvery)
	})
	stop()
	if !s.await("recovery after the last fault", recoveryTimeout, s.healthy) {
		return
	}
	close(s.leadersKnown)
	if s.await("recovery after the last fault", recoveryTimeout, s.settled) {
		s.auditTier()
		s.checker.checkFinal(s.nodes, true)
		s.auditSetAside()
		s.emptyBucket()
	}
}

// startFocusedClients starts the clients of the tiered topics. They stop when ctx ends.
func (s *simulation) startFocusedClients(ctx context.Context) {
	for p := range int32(transactors) {
		s.startClient(p, func(c *client) { c.transact(ctx, s) })
	}
	for p := range int32(partitions) {
		s.startClient(p, func(c *client) { c.consume(ctx) })
		for id := range int64(producers) {
			s.startClient(p, func(c *client) { c.produce(ctx, id) })
		}
	}
	s.startTierClients(ctx)
}
