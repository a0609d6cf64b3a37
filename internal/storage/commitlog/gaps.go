package commitlog

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/diskspace"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// Records that a power loss takes before they are synced leave gaps, which readers pass. A gap is pending from recovery
// until the replica has a role, and gregor-losses lists it for that time:
//
//	a follower   truncates its log at FirstHole, calls ForgetGaps, and fetches the records again
//	a leader     calls ContinueAt, which accepts the gaps, and writes an empty batch over the one at the log end;
//	             if there are other replicas, it first calls ExtendGapsToEnd and truncates its log at FirstHole
//
//	+-----------+       +---------+
//	|  batches  | hole  | batches |  tail  :
//	+-----------+       +---------+........:
//	            ^ FirstHole       ^ log end

// gaps is immutable.
type gaps struct {
	holes    []checkpoint.Loss // pending, and between two segments
	tail     checkpoint.Loss   // pending, and after the last segment; the zero value if there is none
	reserved checkpoint.Loss   // pending, and after the tail; see reserved.go
	accepted []Gap             // since Open

	// skipped are the accepted holes. They stay in gregor-losses, because an unexplained gap between two segments is a
	// loss.
	skipped []checkpoint.Loss
}

// A Gap is a range of offsets [First, End) whose records are lost, and after which this replica has continued as the
// leader.
type Gap struct {
	First, End int64
	Accepted   time.Time

	// Reserved means that the log has skipped the offsets as a precaution. Only the first few can have had records.
	Reserved bool
}

// newGaps returns the gaps of a log that ends at end, or nil.
func newGaps(t checkpoint.LossTable, end int64) *gaps {
	if len(t.Unsynced)+len(t.Skipped)+len(t.Reserved) == 0 {
		return nil
	}
	g := &gaps{holes: t.Unsynced, skipped: t.Skipped}
	if len(t.Reserved) > 0 {
		g.reserved = t.Reserved[len(t.Reserved)-1]
	}
	// gregor-losses lists holes and the tail alike. The tail is the entry that reaches beyond the log end.
	if last := len(g.holes) - 1; last >= 0 && g.holes[last].End > end {
		g.holes, g.tail = g.holes[:last], g.holes[last]
	}
	return g
}

// settled returns a copy without pending gaps.
func (g *gaps) settled() *gaps {
	return &gaps{accepted: slices.Clip(g.accepted), skipped: slices.Clip(g.skipped)}
}

func (g *gaps) pending() []checkpoint.Loss {
	switch {
	case g == nil:
		return nil
	case g.tail.End == 0:
		return g.holes
	}
	return append(slices.Clip(g.holes), g.tail)
}

// NeedsRole reports whether ContinueAt or ForgetGaps is due. It takes no lock.
func (l *Log) NeedsRole() bool { return l.HasPendingGaps() || l.gaps.Load().reservedEnd() > 0 }

// HasPendingGaps reports whether records are known to be lost, and the replica has no role yet. It takes no lock.
func (l *Log) HasPendingGaps() bool {
	g := l.gaps.Load()
	return g != nil && (len(g.holes) > 0 || g.tail.End > 0)
}

// PendingGaps returns the pending gaps at or above the log start offset, in ascending order. It takes no lock.
func (l *Log) PendingGaps() (list []checkpoint.Loss) {
	start := l.offsets.Load().LogStart
	for _, g := range l.gaps.Load().pending() {
		if g.End > start {
			list = append(list, checkpoint.Loss{First: max(g.First, start), End: g.End})
		}
	}
	return list
}

// FirstHole returns the start of the first pending gap below the log end. It takes no lock.
func (l *Log) FirstHole() (offset int64, found bool) {
	if g := l.gaps.Load(); g != nil {
		o := l.offsets.Load()
		if i := slices.IndexFunc(g.holes, o.hasHole); i >= 0 {
			return max(g.holes[i].First, o.LocalStart()), true
		}
	}
	return 0, false
}

// hasHole reports whether a hole is still part of the log.
func (o *Offsets) hasHole(h checkpoint.Loss) bool { return o.LocalStart() < h.End && h.End <= o.End }

// dropSkippedLocked forgets the skipped holes that a truncation to end removes, because the log may reach their offsets
// again.
func (l *Log) dropSkippedLocked(end int64) {
	if old := l.gaps.Load(); old != nil {
		g := *old
		g.skipped = slices.DeleteFunc(slices.Clone(g.skipped), func(h checkpoint.Loss) bool { return h.End > end })
		l.gaps.Store(&g)
	}
}

// LastGapEnd returns the end of the last gap that is known to have had records, pending or accepted since Open, or 0.
func (l *Log) LastGapEnd() (end int64) {
	for _, g := range l.gaps.Load().pending() {
		end = g.End
	}
	for _, g := range l.AcceptedGaps() {
		if !g.Reserved {
			end = max(end, g.End)
		}
	}
	return end
}

// AcceptedGaps returns the gaps that were accepted since Open. The caller must not modify the list.
func (l *Log) AcceptedGaps() []Gap {
	if g := l.gaps.Load(); g != nil {
		return g.accepted
	}
	return nil
}

// ForgetGaps drops the pending gaps of a log that has no hole and gets the later records from another replica.
func (l *Log) ForgetGaps() error {
	if !l.NeedsRole() {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.usableLocked(); err != nil {
		return err
	}
	before := l.gaps.Swap(l.gaps.Load().settled())
	if err := l.storeLossesLocked(l.mu.losses.Table().Lost); err != nil {
		l.gaps.Store(before) // gregor-losses still lists them, so the next call must try again
		return l.stepError("write "+checkpoint.Losses, err)
	}
	return nil
}

// ExtendGapsToEnd makes the pending gaps of a log with holes reach its end. ContinueAt then skips the offsets that a
// truncation at FirstHole removes. That truncation stores the gaps.
func (l *Log) ExtendGapsToEnd() {
	l.mu.Lock()
	defer l.mu.Unlock()
	old := l.gaps.Load()
	if old == nil || len(old.holes) == 0 { // without a hole, nothing is truncated
		return
	}
	if old.tail.End > 0 { // the gaps already reach beyond the log end
		return
	}
	g := *old
	first := old.holes[len(old.holes)-1].End
	// The last hole may end at the log end, and the tail must not be empty.
	g.tail = checkpoint.Loss{First: first, End: max(l.offsets.Load().End, first+1)}
	l.gaps.Store(&g)
}

// ContinueAt prepares the log of a new leader. It accepts the pending gaps, and extends the log past them, past its
// reserved offsets and at least to offset, so that no offset is assigned twice. The extension is a placeholder, which
// followers copy like any other batch. It has the new leader epoch, by which a client or replica that has read the lost
// records notices the loss. If ContinueAt fails, each AppendAsLeader repeats it first.
func (l *Log) ContinueAt(offset int64, leaderEpoch int32) error {
	if !l.NeedsRole() && offset <= l.offsets.Load().End {
		return nil
	}
	l.mu.Lock()
	if reserved := l.gaps.Load().reservedEnd(); reserved > l.offsets.Load().End {
		// The lost records may also have followed an earlier leader's skip to offset.
		offset = max(reserved, offset+topic.OffsetMargin)
	}
	// This precedes everything that can fail, so that the next append finds a pending gap and cannot reuse its offsets.
	l.raiseTailLocked(offset)
	l.mu.Unlock()
	if err := l.prepareAppend(); err != nil {
		return err
	}
	taken, err := l.takeSpace(diskspace.Completion, record.HeaderSize)
	if err != nil {
		return err
	}
	defer l.spaceDone(taken)
	l.mu.Lock()
	defer l.unlockRolled()
	if err := l.usableLocked(); err != nil {
		return err
	}
	return l.acceptGapsLocked(leaderEpoch, l.config.Load())
}

// raiseTailLocked makes the offsets from the log end to offset a pending gap.
func (l *Log) raiseTailLocked(offset int64) {
	var g gaps
	if old := l.gaps.Load(); old != nil {
		g = *old
	}
	if end := l.offsets.Load().End; offset > max(end, g.tail.End) {
		g.tail = checkpoint.Loss{First: max(end, g.tail.First), End: offset}
		l.gaps.Store(&g)
	}
}

// acceptGapsLocked gives up the records of the pending gaps, and extends the log past them with empty batches.
func (l *Log) acceptGapsLocked(leaderEpoch int32, c *Config) error {
	g := l.gaps.Load()
	o := l.offsets.Load()
	if g == nil {
		return nil
	}
	// A truncation or retention may have removed holes from the log since it was opened.
	holes := slices.DeleteFunc(slices.Clone(g.holes), func(h checkpoint.Loss) bool { return !o.hasHole(h) })
	end := max(g.tail.End, o.End)
	// Each reservation adds one margin to the highest offset that was known.
	known := o.End + (end-o.End)%topic.OffsetMargin
	reserved := Gap{First: known, End: end, Accepted: l.now(), Reserved: true}
	lost := holes
	if known > o.End {
		lost = append(slices.Clip(holes), checkpoint.Loss{First: o.End, End: known})
	}
	if end == o.End && len(holes) > 0 && holes[len(holes)-1].End == o.End {
		end++ // readers pass a gap only by receiving a later batch
	}
	if err := l.fillLocked(end, leaderEpoch, c); err != nil {
		return err
	}
	if invariant.Enabled() {
		invariant.Assert(l.offsets.Load().checkGapsPassed(holes, g.tail))
	}
	g = g.settled()
	// A new hole can precede an earlier one, and gregor-losses is unreadable unless its ranges ascend.
	g.skipped = slices.Concat(g.skipped, holes)
	slices.SortFunc(g.skipped, func(a, b checkpoint.Loss) int { return cmp.Compare(a.First, b.First) })
	for _, r := range lost {
		g.accepted = append(g.accepted, Gap{First: r.First, End: r.End, Accepted: l.now()})
		l.logger.Warn("records that no available replica had on disk are lost; the log continues after their offsets",
			"partition", l.partition,
			"first", r.First,
			"last", r.End-1)
	}
	if reserved.First < reserved.End {
		g.accepted = append(g.accepted, reserved)
		l.logger.Warn("the last records may be lost without a trace; the log continues after all offsets that they can have had",
			"partition", l.partition,
			"first", reserved.First,
			"next", reserved.End)
	}
	l.gaps.Store(g)
	l.runLater(l.storeAccepted)
	return nil
}

// fillLocked appends empty batches up to end.
func (l *Log) fillLocked(end int64, leaderEpoch int32, c *Config) error {
	for first := l.offsets.Load().End; first < end; first = l.offsets.Load().End {
		last := first + min(end-first, math.MaxInt32) - 1 // the offset delta of a batch has 32 bits
		l.epochs.Assign(leaderEpoch, first)
		s := stampedSet{
			bytes:          record.GapBatch(first, last, leaderEpoch, -1),
			first:          first,
			last:           last,
			maxTimestamp:   -1,
			hasPlaceholder: true,
		}
		if _, err := l.writeLocked(&s, c); err != nil {
			return err
		}
	}
	return nil
}

// storeAccepted updates gregor-losses, once the empty batch is on disk.
func (l *Log) storeAccepted() {
	// If the file dropped the gaps first, a power loss could take the batch too, and their offsets would be reused.
	err := l.Flush()
	l.mu.Lock()
	defer l.mu.Unlock()
	if err == nil && l.usableLocked() == nil {
		_ = l.storeLossesLocked(l.mu.losses.Table().Lost) // otherwise the gaps are pending again after a restart
	}
}
