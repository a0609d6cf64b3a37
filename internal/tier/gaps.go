package tier

import (
	"context"
	"fmt"
	"math"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/tier/catalog"
	"github.com/gregor-kafka/gregor/internal/tier/filler"
)

// A mismatch is what a leader's last survey has found to disagree between the log, the metadata and the catalog.
type mismatch struct {
	gap       gap
	found     time.Time // since when the log has had a gap
	skippable bool      // there is a reason to give the gap up, and the deletion job does that

	untiered bool // the topic has remote segments and is not tiered, but nothing asks for their deletion
}

func extentOf(log *commitlog.Log) extent {
	epochs := log.Epochs() // before the offsets, because raising the log start offset shortens them
	o := log.Offsets()
	return extent{logStart: o.LogStart, localStart: o.LocalStart(), end: o.End, epochs: epochs}
}

// compare looks for a gap in a replica's log, and keeps its local segments while there is one. t is nil on a follower.
func (m *Manager) compare(p *partition, t *tenure, log *commitlog.Log) error {
	const acrossGaps = false // the bucket may still have the offsets of a gap
	if err := m.recoverEpochs(p, log, acrossGaps); err != nil {
		return err
	}
	x := extentOf(log)
	view, err := m.o.Catalog.Partition(p.id)
	if err != nil {
		return err
	}
	next := mismatch{gap: x.firstGap(view.All()), found: m.o.Now()}
	p.hasGap.Store(next.gap.exists())
	if t == nil {
		return nil
	}
	before := t.get().mismatch
	if before.gap.exists() {
		next.found = before.found // an accepted loss covers only the gaps that were found before it
	}
	_, why := m.skippable(p, &x, view, next.gap, next.found)
	next.skippable = why != noReason
	next.untiered = p.lostTiering(log, view)
	t.set(func(s *progress) { s.mismatch = next })
	if next.skippable {
		m.deletions.wake(p)
	} else if next.gap.exists() && !before.gap.exists() {
		m.o.Logger.Error(
			"offsets are neither local nor in __remote_log_metadata; deletion is frozen; run gregor tier rebuild",
			"partition", p.id, "first", next.gap.start, "last", next.gap.end-1)
	}
	return nil
}

// lostTiering reports whether a log with remote segments is not tiered, although tiering was not seen to be switched
// off.
func (p *partition) lostTiering(log *commitlog.Log, view *catalog.View) bool {
	c := log.Config()
	finished, _ := view.Finished()
	onPurpose := func() bool { return c.DeleteOnDisable || p.switchedOff.Load() }
	return finished > 0 && !c.Tiered && !onPurpose()
}

// skippable returns the part of a gap that may be given up, and why. found is since when the log has had a gap.
func (m *Manager) skippable(p *partition, x *extent, view *catalog.View, g gap, found time.Time) (gap, reason) {
	var deletedEnd int64
	if seg, ok := view.LastDeleted(); ok {
		deletedEnd = seg.End + 1
	}
	return x.reasonToSkip(g, deletedEnd, m.accepts(lossOfGaps, p.id.TopicID, found))
}

// skipGap gives up the first gap of a log, if there is a reason and the bucket has none of its offsets. At the start of
// the log it raises the log start offset. Elsewhere it stores a filler, so that the records before the gap stay.
func (m *Manager) skipGap(p *partition, t *tenure, log *commitlog.Log) error {
	ctx, cancel := context.WithTimeout(t.ctx, listTimeout)
	defer cancel()
	surveyed := t.get().mismatch
	x := extentOf(log)
	// A catalog that lags would show a gap where there is none.
	view, err := m.o.Catalog.Await(ctx, p.id)
	if err != nil {
		return err
	}
	whole := x.firstGap(view.All())
	g, why := m.skippable(p, &x, view, whole, surveyed.found)
	if why == noReason || !surveyed.skippable {
		return nil
	}
	if err := m.checkBucketLacks(ctx, log, &x, view, g); err != nil {
		return err
	}
	// The listing can take minutes, in which the leadership can end or a hold can begin.
	if !p.leads(t) || m.isHeld(p.id.Topic) {
		return errWaiting
	}
	if why == lossAccepted {
		const acrossGaps = true // the listing has shown that the bucket lacks these offsets
		if err := m.recoverEpochs(p, log, acrossGaps); err != nil {
			return err
		}
	}
	if now := extentOf(log); now.firstGap(view.All()) != whole {
		return nil // the next survey finds what remains of the gap
	}
	if invariant.Enabled() {
		invariant.Assert(x.checkGap(g, view.All()))
	}
	atLogStart := g.start == x.logStart
	if atLogStart {
		_, err = p.replica.AdvanceLogStart(t.epoch, g.end)
	} else {
		err = m.fillGap(ctx, &x, view, g)
	}
	if err != nil {
		return err
	}
	m.o.Logger.Info("consumers now skip offsets that are in neither tier",
		"partition", p.id, "first", g.start, "last", g.end-1, "reason", why)
	// The high watermark limits the log start offset. Without progress, the survey and this job would run in a loop.
	if !atLogStart || log.Offsets().LogStart > x.logStart {
		m.surveys.wake(p)
	}
	return nil
}

// checkBucketLacks fails if the bucket may have offsets of a gap, in an upload that the catalog does not know.
func (m *Manager) checkBucketLacks(
	ctx context.Context, log *commitlog.Log, x *extent, view *catalog.View, g gap,
) error {
	mayFillGap := func(seg *remote.Segment) bool {
		_, last, live := x.shared(seg)
		if live && last >= g.start {
			return true
		}
		// Without the leader epochs of its remote records, the log cannot tell its own segments from others.
		return seg.End >= g.start && log.LacksRemoteEpochs()
	}
	stored, err := m.unrecorded(ctx, view, 1, g.end, mayFillGap)
	if err != nil {
		return err
	}
	// The listing must be that of this cluster's tier.
	if err := m.o.Gate.CheckDeletion(ctx); err != nil {
		return err
	}
	if len(stored) > 0 {
		return fmt.Errorf("the offsets are not given up, because the bucket has %d to %d",
			stored[0].Start, stored[0].End)
	}
	return nil
}

// fillGap stores a segment without records for a gap that follows a remote segment.
func (m *Manager) fillGap(ctx context.Context, x *extent, view *catalog.View, g gap) error {
	last := min(g.end-1, g.start+math.MaxInt32) // the relative offsets of a segment have 32 bits
	for before := range view.Lineage(catalog.LogEpochs{Epochs: x.epochs, End: x.end}, g.start-1) {
		_, boundary, err := m.states().boundary(ctx, &before)
		if err != nil && !isCorrupt(err) {
			return err
		}
		seg := remote.Segment{
			Partition:      before.Partition,
			ID:             uuid.From(m.o.Random),
			Start:          g.start,
			End:            last,
			Epochs:         epochsWithin(x.epochs, g.start, last),
			MaxTimestamp:   before.MaxTimestamp,
			EventTimestamp: m.o.Now().UnixMilli(),
			BrokerID:       m.o.NodeID,
		}
		logEpochs := epochsWithin(x.epochs, x.logStart, last)
		markers := boundary.Markers(g.start, last, seg.MaxTimestamp)
		if err := filler.Upload(ctx, m.o.Storage, &seg, logEpochs, markers); err != nil {
			return err
		}
		return m.o.Catalog.AddFinished(ctx, seg)
	}
	return errWaiting
}

// epochsWithin returns the leader epochs of the offsets from first to last.
func epochsWithin(epochs []checkpoint.EpochEntry, first, last int64) (part []checkpoint.EpochEntry) {
	for _, e := range epochs {
		if e.StartOffset <= first {
			part = append(part[:0], checkpoint.EpochEntry{Epoch: e.Epoch, StartOffset: first})
		} else if e.StartOffset <= last {
			part = append(part, e)
		}
	}
	return part
}

// gapProblems reports the gaps that do not close by themselves.
func (m *Manager) gapProblems(partitions []*partition) []problem.Problem {
	var r lossReport
	for _, p := range partitions {
		s := p.progress()
		g := s.mismatch.gap
		failed := s.failures[deleting].err
		isClosing := s.mismatch.skippable && failed == nil
		if !g.exists() || isClosing {
			continue
		}
		detail := fmt.Sprintf("offsets %d to %d of %v are neither on the leader's disk nor in __remote_log_metadata",
			g.start, g.end-1, p.id)
		if failed != nil {
			detail += "; " + human.ErrorLine(failed)
		}
		r.add(p, s.mismatch.found, detail)
	}
	return r.problems(problem.TierGap, "tiered storage has a gap",
		"consumers wait at the gap, and deletion is frozen in both tiers; run `gregor tier rebuild`; "+
			"if the bucket lacks the offsets too, give them up with", lossOfGaps)
}

// keepsRemoteRecords reports whether the broker keeps a log tiered, without uploads, although its topic is not.
func (p *partition) keepsRemoteRecords(img *metadata.Image) bool {
	if p.replica == nil || asksForTiering(img, p.id.Topic) {
		return false
	}
	log, err := p.replica.Log()
	return err == nil && log.Tiered() && log.Config().CopyDisabled
}

// untieredProblems names the first topic whose remote segments are kept although it is not tiered.
func (m *Manager) untieredProblems(partitions []*partition) []problem.Problem {
	img := m.o.Cluster.Image()
	for _, p := range partitions {
		if p.keepsRemoteRecords(img) {
			return []problem.Problem{problem.TierConfigLost.New(
				fmt.Sprintf("topic %s has remote records, but its tiering config is lost, "+
					"so uploads and retention have stopped", p.id.Topic),
				fmt.Sprintf("run `gregor configs set topic %s remote.storage.enable=true "+
					"retention.ms=-1 retention.bytes=-1` and then set the retention that it had, "+
					"or delete the remote records with remote.log.delete.on.disable=true", p.id.Topic))}
		}
		if p.progress().mismatch.untiered {
			return []problem.Problem{problem.TierConfigLost.New(
				fmt.Sprintf("topic %s has remote segments, "+
					"but neither remote.storage.enable=true nor remote.log.delete.on.disable=true; "+
					"the objects are kept in case metadata was lost", p.id.Topic),
				fmt.Sprintf("delete them with `gregor configs set topic %s remote.log.delete.on.disable=true`, "+
					`or see "Lost tiering config" in docs/rescue.md before you switch tiering on`, p.id.Topic))}
		}
	}
	return nil
}
