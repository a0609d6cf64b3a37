package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// The repairer looks for corrupt segments every repairInterval. After a failed repair it waits as long as the segment
// has been failing, up to repairBackoffMax.
const (
	repairInterval   = 5 * time.Second
	repairBackoffMax = 10 * time.Minute
)

// repairerIndex is the fetcher index of the repairer's connections.
const repairerIndex = -1

// A repairer replaces the quarantined ranges of this broker's replicas, leaders included, with batches from other
// in-sync replicas. It fetches them as a consumer (KIP-392), so those replicas may be on Kafka brokers. Only one
// goroutine uses it.
type repairer struct {
	m       *Manager
	failed  repairFailures
	visited commitlog.Cursor
}

// repairFailures lists the segments that could not be repaired. The map is read-only once its round has ended.
type repairFailures map[corruptSegment]repairAttempts

type corruptSegment struct {
	p     *Partition
	base  int64
	epoch int32 // a new leader epoch resets the backoff
}

type repairAttempts struct {
	first, next time.Time
	status      repairStatus // after the last attempt
	isr         []int32      // at the last attempt; a change ends the backoff
}

// A repairStatus is what the repairer has found out about a corrupt segment.
type repairStatus int8

const (
	repairPending     repairStatus = iota // not tried yet, or a replica did not respond
	corruptEverywhere                     // every in-sync replica has corruption or a gap there
	repairImpossible                      // the fetched batches do not fit, or cannot be written
)

// Reasons why no other replica supplied batches.
var (
	errNoResponse = errors.New("no response from an in-sync replica")
	errUnreadable = errors.New("the range is also corrupt on the other in-sync replicas")
)

// statusAfter returns the status of a segment whose repair has failed with err.
func statusAfter(err error) repairStatus {
	switch {
	case isOneOf(err, errNoResponse, commitlog.ErrSegmentsChanged):
		return repairPending
	case isOneOf(err, errUnreadable, commitlog.ErrGap):
		return corruptEverywhere
	}
	return repairImpossible
}

// repairStatusOf returns the repair status, in the current leader epoch, of the segment with the given base offset.
func (p *Partition) repairStatusOf(base int64) repairStatus { return p.lastRepair(base).status }

// lastRepair returns the failed attempts at that segment in the current leader epoch, or the zero value.
func (p *Partition) lastRepair(base int64) repairAttempts {
	if failed := p.topic.manager.unrepaired.Load(); failed != nil {
		return (*failed)[corruptSegment{p, base, p.State().LeaderEpoch}]
	}
	return repairAttempts{}
}

// round tries to repair the corrupt segments of the logs that have changed or were corrupt in the previous round.
func (h *repairer) round(ctx context.Context) {
	before := h.failed
	h.failed = repairFailures{}
	var affected []*Partition
	h.m.visitChanged(&h.visited, func(p *Partition, changed *commitlog.Log) (again bool) {
		// A partition whose consumers skip offsets stays in the rounds, so that reviewEarliest can end that after a
		// repair.
		if p.skipsBelow.Load() == 0 && len(changed.Quarantine()) == 0 {
			return false
		}
		log, s, err := p.hosted()
		if err != nil || len(s.Replicas()) < 2 {
			return true // the log may become usable, or get another replica, before the next round
		}
		affected = append(affected, p)
		if h.attemptAll(ctx, p, log, s, before) {
			p.reviewEarliest()
			// Followers wait for the status of what a partial repair has left, so that is tried without a backoff.
			h.attemptAll(ctx, p, log, s, nil)
		}
		return true
	})
	h.m.unrepaired.Store(new(h.failed))
	for _, p := range affected {
		p.reviewEarliest()
	}
}

// attemptAll tries the committed corrupt segments that have not failed in this round, and reports whether it repaired
// any.
func (h *repairer) attemptAll(
	ctx context.Context,
	p *Partition,
	log *commitlog.Log,
	s *PartitionState,
	before repairFailures,
) (repaired bool) {
	inSameSegment := func(a, b commitlog.Quarantined) bool { return a.Segment == b.Segment }
	for _, d := range slices.CompactFunc(log.Quarantine(), inSameSegment) { // a repair rewrites a whole segment
		at := corruptSegment{p, d.Segment, s.LeaderEpoch}
		_, failed := h.failed[at]
		// The repairer fetches as a consumer, so the other replicas give it only committed records.
		if !failed && d.End <= log.Offsets().HighWatermark && ctx.Err() == nil {
			repaired = h.attempt(ctx, at, before[at]) || repaired
		}
	}
	return repaired
}

// attempt repairs one segment unless its backoff is still running. It records a failure in h.failed.
func (h *repairer) attempt(ctx context.Context, at corruptSegment, tried repairAttempts) (repaired bool) {
	isr := at.p.State().ISR
	// A change of the ISR ends the backoff, because a new member may have the batches.
	if time.Now().Before(tried.next) && slices.Equal(isr, tried.isr) {
		h.failed[at] = tried
		return false
	}
	tried.isr = isr
	err := h.m.repair(ctx, at.p, at.base)
	switch {
	case err == nil:
		h.m.events[SegmentsRepaired].Add(1)
		h.m.o.Logger.Warn("repaired a corrupt segment from other replicas",
			"partition", at.p.ID(),
			"segment", at.base)
		return true
	case tried.first.IsZero(): // only the first failure is logged
		tried.first = time.Now()
		h.m.o.Logger.Warn("cannot repair a corrupt segment from other replicas yet; retrying",
			"partition", at.p.ID(),
			"segment", at.base,
			"err", err)
	}
	tried.next = time.Now().Add(min(time.Since(tried.first), repairBackoffMax))
	tried.status = statusAfter(err)
	h.failed[at] = tried
	return false
}

// repair rewrites a corrupt segment. It takes each missing batch from the first in-sync replica that has it.
func (m *Manager) repair(ctx context.Context, p *Partition, base int64) error {
	log, s, err := p.hosted()
	if err != nil {
		return err
	}
	sent := RequestedPartition{PartitionID: p.PartitionID(), LogStart: -1, LeaderEpoch: s.LeaderEpoch, LastEpoch: -1}
	var others []commitlog.RepairSource
	for _, id := range s.ISR { // any other replica may have diverged
		if id != m.o.NodeID {
			other := m.o.Follow.Leader(id, repairerIndex)
			defer other.Close()
			others = append(others, m.replicaSource(ctx, other, sent))
		}
	}
	if len(others) == 0 {
		return fmt.Errorf("%w: the ISR has no other member", errNoResponse)
	}
	compacted := log.Config().Compact
	err = m.o.Logs.Repair(p.ID(), base, mergeSources(others, compacted))
	mergeRejected := errors.Is(err, commitlog.ErrNotRepaired) && !errors.Is(err, commitlog.ErrGap)
	// Replicas compact independently. The merge prefers the one with the most records, whose batches may not fit
	// because it is less compacted than this log. A single other replica may still fit.
	oneSourceMayFit := compacted && len(others) > 1 && mergeRejected
	if !oneSourceMayFit {
		return err
	}
	for _, source := range others {
		if m.o.Logs.Repair(p.ID(), base, source) == nil {
			return nil
		}
	}
	return err
}

// fetchOnce fetches one partition outside a fetch session.
func fetchOnce(ctx context.Context, from Leader, as Follower, sent RequestedPartition, maxBytes int) ([]byte, error) {
	a, err := from.Fetch(ctx, &LeaderFetch{
		Follower:     as,
		MaxBytes:     maxBytes,
		PartitionMax: maxBytes,
		SessionEpoch: FinalEpoch,
		Partitions:   []RequestedPartition{sent},
	})
	if err == nil {
		err = a.Err
	}
	if err != nil || len(a.Partitions) != 1 {
		return nil, fmt.Errorf("%w: %v", errNoResponse, err)
	}
	switch err := a.Partitions[0].Err; {
	case errors.Is(err, segment.ErrCorrupt):
		return nil, lacksUpTo(sent.Offset, a.Partitions[0].CorruptEnd)
	case isOneOf(err, ErrUnknownTopicID, ErrUnknownTopicOrPartition, ErrNotLeaderOrFollower,
		ErrUnknownLeaderEpoch, ErrFencedLeaderEpoch):
		return nil, fmt.Errorf("%w: %v", errNoResponse, err) // one of the two brokers has stale metadata
	default: // other errors, such as a denied authorization, do not show that the batches are lost
		return a.Partitions[0].Records, err
	}
}

// lostEverywhere reports whether err, the result of a follower's read, is a corrupt range that no follower has a copy
// of. It also returns the range's end offset. Followers then skip the range, because otherwise none of them could
// rejoin the ISR. A follower whose log extends past the range is assumed to have a copy until the repairer finds that
// it has none. The leader does not wait for the copy of an unregistered broker, which is not expected to return.
func (p *Partition) lostEverywhere(log *commitlog.Log, err error) (end int64, lost bool) {
	corrupt, ok := errors.AsType[*segment.CorruptError](err)
	if !ok || corrupt.End == 0 { // a range whose end is unknown cannot be skipped
		return 0, false
	}
	noGoodCopy := slices.ContainsFunc(log.Quarantine(), func(d commitlog.Quarantined) bool {
		return d.End == corrupt.End && p.repairStatusOf(d.Segment) == corruptEverywhere
	})
	img := p.topic.manager.Image()
	mayHaveIt := func(r ReplicaState) bool {
		endUnknown := r.LogEnd < 0 // the follower has not fetched from this leader yet
		assumedCopy := r.LogEnd >= corrupt.End && !noGoodCopy
		return img.Broker(r.ID) != nil && (endUnknown || assumedCopy)
	}
	p.followers.Lock()
	defer p.followers.Unlock()
	l := p.State().leadership
	return corrupt.End, l != nil && !slices.ContainsFunc(l.followers, mayHaveIt)
}

// maybeAppendAfterGap appends an empty batch if the leader's log ends with a lost range. A follower gets past a gap
// only by receiving a later batch, and producers cannot write one while the ISR is below min.insync.replicas.
//
// The leader and the followers sync that batch. If a power loss tore it, it would count as a lost record in elections.
func (p *Partition) maybeAppendAfterGap(log *commitlog.Log, lostEnd int64, epoch int32) error {
	if log.Offsets().End != lostEnd {
		return nil
	}
	if err := p.appendEmptyBatch(lostEnd, epoch); err != nil {
		return err
	}
	return log.Flush()
}

// appendEmptyBatch appends a batch without records, unless the log has grown past lostEnd.
func (p *Partition) appendEmptyBatch(lostEnd int64, epoch int32) error {
	p.mu.Lock() // excludes concurrent appends
	defer p.mu.Unlock()
	log, s, err := p.leading(epoch)
	if err != nil || log.Offsets().End != lostEnd {
		return err
	}
	empty := record.GapBatch(lostEnd, lostEnd, epoch, time.Now().UnixMilli())
	if _, err := log.AppendAsFollower(empty, epoch); err != nil { // AppendAsLeader rejects empty batches
		return err
	}
	p.advance(log, s)
	p.wakeAll()
	return nil
}
