package tier

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/producer"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/tier/catalog"
	"github.com/gregor-kafka/gregor/internal/tier/owner"
)

// Only committed records are uploaded, so the tier is the best log of a partition whose leader has lost records. Every new
// leader compares its log with the catalog, and continues after the tier if that is ahead. A leader that may have lost
// records serves no request until then; see Replica.AwaitsTier.

const (
	// newestUnrecorded is how many unrecorded uploads are candidates for the end of the tier. The one with the highest
	// start offset is not enough, because the segments of different leaders overlap.
	newestUnrecorded = 16

	// waitingAfter is how long a leader must wait for the tier to be a problem.
	waitingAfter = 5 * time.Second
)

// A logEnd describes the end of a new leader's log.
type logEnd struct {
	logStart, end int64
	epoch         int32 // of the last offset, or -1
	// stateInDoubt means that the log may lack the producer state at its end, or the markers that followed.
	stateInDoubt bool
}

// endOf describes the log of a new leader. waits says that the leader rejects requests.
func endOf(log *commitlog.Log, waits bool) logEnd {
	o := log.Offsets()
	own := logEnd{o.LogStart, o.End, log.LastRecordEpoch(), waits && (log.RestartIncomplete() || len(log.ProducersInTransaction()) > 0)}
	if len(log.Epochs()) == 0 {
		own.epoch = -1
	}
	return own
}

// precedes reports whether the log must continue after a segment. As in a best-log election, the later leader epoch wins,
// and within an epoch the higher offset.
func (l logEnd) precedes(seg *remote.Segment) bool {
	switch epoch := lastEpoch(seg); {
	case seg.End < l.logStart || epoch < l.epoch:
		return false
	case epoch > l.epoch && l.epoch >= 0:
		return true
	}
	return seg.End >= l.end || seg.End+1 == l.end && l.stateInDoubt
}

// tierEnd returns the segment after which the log must continue, or nil.
func (l logEnd) tierEnd(segments []remote.Segment) (top *remote.Segment) {
	for i := range segments {
		seg := &segments[i]
		if l.precedes(seg) && (top == nil || cmp.Or(cmp.Compare(lastEpoch(seg), lastEpoch(top)), cmp.Compare(seg.End, top.End)) > 0) {
			top = seg
		}
	}
	return top
}

// resume lets a new leader serve, after the end of the tier if its log is shorter. With waived it does not use the store.
func (m *Manager) resume(p *partition, t *tenure, view *catalog.View, waived bool) error {
	log, err := p.replica.Log()
	if err != nil {
		return err
	}
	if !log.Tiered() {
		return p.replica.Resume(t.epoch, nil)
	}
	ctx, cancel := context.WithTimeout(t.ctx, listTimeout)
	defer cancel()
	waits, search := p.replica.AwaitsTier()
	own := endOf(log, waits)
	unfinishedHasMore := func() bool { return waits && own.tierEnd(slices.Collect(view.Unfinished())) != nil }
	if !waived && (search || unfinishedHasMore()) {
		view, err = m.searchOrSkip(ctx, p, t, log, view, own)
		if err != nil {
			return err
		}
	}
	var next *commitlog.Continuation
	top := own.tierEnd(finishedSegments(view.All()))
	deleted, hasDeleted := view.LastDeleted()
	waitsWithEmptyLog := waits && own.logStart == own.end
	switch {
	case top != nil && lastEpoch(top) > t.epoch:
		if waits && !waived {
			return fmt.Errorf("the tier has records of leader epoch %d, but the metadata is at epoch %d; run `gregor cluster recover`", lastEpoch(top), t.epoch)
		}
	case top != nil:
		next, err = m.continuation(ctx, log, view, top, waived)
		if err != nil {
			return err
		}
	case waitsWithEmptyLog && hasDeleted && deleted.End >= own.end: // all remote records have expired
		next = &commitlog.Continuation{RemoteState: emptyState(deleted.End+1, deleted.End+1), Redundant: true}
	}
	if next != nil {
		next.Replaces = own.end
	}
	return p.replica.Resume(t.epoch, next)
}

func emptyState(logStart, end int64) commitlog.RemoteState {
	return commitlog.RemoteState{LogStart: logStart, End: end, Snapshot: producer.NewState(end).Encode()}
}

// searchBucket records the upload that ends the tier, if the catalog lacks it, and returns the view after that. Other
// unrecorded uploads remain a gap.
func (m *Manager) searchBucket(ctx context.Context, p *partition, t *tenure, log *commitlog.Log, view *catalog.View, own logEnd) (*catalog.View, error) {
	before := m.o.Gate.Permits(owner.Upload) // a claim during the search may discard what the search finds
	found, err := m.unrecorded(ctx, view, newestUnrecorded, math.MaxInt64, t.search.comparing(own))
	if err != nil {
		return nil, err
	}
	switch top := own.tierEnd(append(finishedSegments(view.All()), found...)); {
	case top == nil && len(found) == 0:
		if own.epoch >= 0 {
			return view, nil
		}
		if err := m.o.Gate.Permits(owner.Upload); err != nil {
			return nil, err // the listing may be that of another place
		}
		return view, m.recoverEpochs(p, log, true)
	case top != nil && slices.ContainsFunc(found, func(seg remote.Segment) bool { return seg.ID == top.ID }):
		// The producer state of another history would make the leader drop new batches as duplicates.
		err := cmp.Or(m.o.Gate.Permits(owner.Upload), before)
		if owner.MayHaveRival(err) && own.epoch >= 0 {
			return view, nil
		} else if err != nil {
			return nil, err
		}
		if err := m.o.Catalog.AddFinished(ctx, *top); err != nil {
			return nil, err
		}
	}
	return m.o.Catalog.Partition(p.id)
}

// continuation returns the state with which a log continues after top. With waived it has no producers.
func (m *Manager) continuation(ctx context.Context, log *commitlog.Log, view *catalog.View, top *remote.Segment, waived bool) (*commitlog.Continuation, error) {
	x := extentOf(log)
	c := &commitlog.Continuation{RemoteState: emptyState(x.logStart, top.End+1)}
	c.Epochs = top.Epochs // recoverEpochs adds the earlier ones
	if !waived {
		snapshot, boundary, err := m.states().boundary(ctx, top)
		if err != nil {
			return nil, err
		}
		stored, err := m.states().storedEpochs(ctx, top)
		if err != nil {
			return nil, err
		}
		if len(stored) > 0 {
			// They begin at the uploader's log start offset. That must not pass a segment that still exists, because an
			// uploader that had lost its epochs stores fewer.
			c.Epochs, c.LogStart = stored, max(x.logStart, min(stored[0].StartOffset, finishedSegments(view.All())[0].End))
		}
		c.Snapshot = snapshot
		for _, marker := range boundary.Markers(c.End, -1, m.o.Now().UnixMilli()) {
			marker.BaseOffset = 0
			c.Markers = append(c.Markers, record.EndTxnMarker(marker.EndTxn))
		}
	}
	local := extent{logStart: max(x.localStart, c.LogStart), localStart: x.end, end: x.end, epochs: x.epochs}
	c.Redundant = !waived && m.o.Gate.Permits(owner.Upload) == nil && !local.firstGap(view.All()).exists()
	return c, nil
}

func (m *Manager) states() States {
	return States{Catalog: m.o.Catalog, Gate: m.o.Gate, Storage: m.o.Storage}
}

// waitingProblems reports the leaders that serve no requests because they cannot find the end of the tier.
func (m *Manager) waitingProblems(partitions []*partition) []problem.Problem {
	var r lossReport
	for _, p := range partitions {
		t := p.tenure.Load()
		if t == nil || p.replica == nil || time.Since(t.began) < waitingAfter {
			continue
		}
		if waits, _ := p.replica.AwaitsTier(); !waits {
			continue
		}
		detail := fmt.Sprintf("the leader of %v may lack uploaded records, and serves no requests until it has found the end of the tier", p.id)
		if err := t.get().failures[loading].err; err != nil {
			detail += ": " + human.ErrorLine(err)
		}
		r.add(p, t.began, detail)
	}
	return r.problems(problem.TierDelaysLeader, "tiered storage delays a leader", "make the store and __remote_log_metadata available, "+
		"or accept that offsets may be reused and producer state lost with", lossOfEnd)
}
