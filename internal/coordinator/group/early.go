package group

import (
	"context"
	"sync"

	"github.com/gregor-kafka/gregor/internal/coordinator"
)

// This file decides which heartbeats and reads may run while their shard waits for a commit (coordinator.Event.Early).

// The modes of heartbeats and of reads. A read that was postponed must see only committed state.
const (
	heartbeatMode = coordinator.Shared | coordinator.Early
	readMode      = coordinator.Exclusive | coordinator.Early
)

// isAheadOfLog reports whether the members or the state of a group include a change whose write is in flight. Offsets
// never do. g may be nil.
func (g *group) isAheadOfLog() bool {
	if g == nil {
		return false
	}
	m, hasEpochs := g.membership.(epochMembership)
	return g.classicWrites > 0 || hasEpochs && m.base().inFlight > 0
}

// isAheadOfLog reports whether that is true of any group.
func (s *Shard) isAheadOfLog() bool {
	for _, g := range s.groups {
		if g.isAheadOfLog() {
			return true
		}
	}
	return false
}

// writeClassic writes the record of a classic group that has already changed.
func writeClassic(step *coordinator.Step, g *group, assignments map[string][]byte, done writeCallback) {
	g.classicWrites++
	step.Write([]coordinator.Record{g.record(assignments)}, func(step *coordinator.Step, _ int64, err error) {
		g.classicWrites--
		done(step, err)
	})
}

// readGroup runs a function that describes the committed state of one group. It waits only for writes that change the
// members or the state of that group.
func readGroup[R any](ctx context.Context, c *Coordinator, id string, read func(*Shard, *coordinator.Step) R) (R, error) {
	return callGroup(ctx, c, id, readMode, func(s *Shard, step *coordinator.Step, reply func(R)) {
		if !step.Postpone(s.groups[id].isAheadOfLog()) {
			reply(read(s, step))
		}
	})
}

// readNamedGroup is like readGroup, but rejects an empty group ID.
func readNamedGroup[R any](ctx context.Context, c *Coordinator, id string, read func(*Shard) R) (none R, _ error) {
	if id == "" {
		return none, ErrInvalidGroupID
	}
	return readGroup(ctx, c, id, func(s *Shard, _ *coordinator.Step) R { return read(s) })
}

// postponeHeartbeat reports whether an early heartbeat of a consumer, share or streams group has to wait for its turn.
// One that joins or leaves has an epoch below 1, and needs a write. Shard.write postpones the others that need one.
func (s *Shard) postponeHeartbeat(step *coordinator.Step, id string, epoch int32) bool {
	return step.Postpone(epoch <= 0 || s.groups[id].isAheadOfLog())
}

// pendingMarkers counts the markers that are queued or in flight, by producer ID.
type pendingMarkers struct {
	mu     sync.Mutex
	counts map[int64]int
}

func (p *pendingMarkers) add(producerID int64, n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.counts == nil {
		p.counts = map[int64]int{}
	}
	p.counts[producerID] += n
	if p.counts[producerID] == 0 {
		delete(p.counts, producerID)
	}
}

// awaitsMarker reports whether a group has offsets in a transaction whose marker is being written. The producer already
// knows the outcome then, so an OffsetFetch should include it. g may be nil.
func (s *Shard) awaitsMarker(g *group) bool {
	if g == nil || g.pending == 0 {
		return false
	}
	p := &s.o.markers
	p.mu.Lock()
	defer p.mu.Unlock()
	for producerID := range p.counts {
		if _, hasOffsets := s.transactions[producerID][g.id]; hasOffsets {
			return true
		}
	}
	return false
}
