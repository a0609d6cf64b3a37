package replica

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/periodic"
)

// repairSpacing is the minimum time between two rounds of the repairer, because each round visits all corrupt logs.
const repairSpacing = 200 * time.Millisecond

// ErrRepairPending is the retriable error for corrupt or lost offsets that a repair may still restore.
var ErrRepairPending = errors.New(
	"these offsets are corrupt or missing here, and another replica may still supply them")

// expectsRepair reports whether the log has a committed corrupt range at or after an offset for which the other in-sync
// replicas have not been heard yet. A later range counts, because it may have the marker of a transaction at that
// offset.
func (p *Partition) expectsRepair(log *commitlog.Log, offset int64) bool {
	committed := log.Offsets().HighWatermark
	hasSource := len(p.State().ISR) > 1 // repair reads only from other in-sync replicas
	return hasSource && slices.ContainsFunc(log.Quarantine(), func(d commitlog.Quarantined) bool {
		return offset < d.End && d.End <= committed && p.repairStatusOf(d.Segment) == repairPending
	})
}

// RequestRepair reports whether the log has a committed corrupt range that another replica may still supply. If so, the
// repairer starts its next round early.
func (p *Partition) RequestRepair() bool {
	m := p.topic.manager
	log, s, err := p.hosted()
	if err != nil || len(s.Replicas()) < 2 {
		return false
	}
	offsets := log.Offsets()
	possible := slices.ContainsFunc(log.Quarantine(), func(d commitlog.Quarantined) bool {
		deleted := d.End <= offsets.LogStart
		committed := d.End <= offsets.HighWatermark // the repairer handles no other range
		return !deleted && committed && p.repairStatusOf(d.Segment) != corruptEverywhere
	})
	if possible {
		select {
		case m.repairRequests <- struct{}{}:
		default: // a round has already been requested
		}
	}
	return possible
}

// run starts a round every repairInterval and after RequestRepair, until ctx is done.
func (h *repairer) run(ctx context.Context) {
	for last := time.Now(); ; last = time.Now() {
		select {
		case <-time.After(periodic.Delay(repairInterval)):
		case <-h.m.repairRequests:
			_ = backoff.Sleep(ctx, repairSpacing-time.Since(last)) // round checks ctx
		case <-ctx.Done():
			return
		}
		h.round(ctx)
	}
}
