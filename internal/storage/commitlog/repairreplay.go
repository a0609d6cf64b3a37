package commitlog

import (
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/producer"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// An earlyReplay is the producer state that a log will have after a repair, and the inputs that it was computed from.
// It takes a read of the whole log after the repaired segment, so it is computed before the swap while appends
// continue.
type earlyReplay struct {
	state       *producer.State
	recorded    []checkpoint.LostTransaction
	losses      []checkpoint.Loss
	truncations uint32
}

// earlyReplayRounds is how often an earlyReplay reads up to the log end. Each round reads what was appended during the
// previous one.
const earlyReplayRounds = 3

// replayEarly replays the log as if repaired had replaced old.
func (l *Log) replayEarly(v *CleanerView, old *segment.Segment, repaired []*segment.Segment) (*earlyReplay, error) {
	r := &earlyReplay{recorded: l.txns.Recorded().List(), truncations: v.truncations}
	snapshots := l.snapshotsNow()
	var err error
	r.state, err = snapshots.Load(v.offsets.segments[0].BaseOffset(), old.BaseOffset())
	for round := 0; err == nil && round < earlyReplayRounds; round++ {
		end := l.DataEnd()
		segments := l.offsets.Load().segments
		i := slices.Index(segments, old)
		if i < 0 {
			return nil, ErrSegmentsChanged
		}
		segments = slices.Concat(segments[:i], repaired, segments[i+1:])
		if round == 0 {
			r.losses = lossesOf(segments)
		}
		err = r.state.ReplayTo(segments, r.recorded, end)
	}
	return r, err
}

// canContinueLocked reports whether r is still a replay of the start of the log o.
func (l *Log) canContinueLocked(r *earlyReplay, o *Offsets) bool {
	switch {
	case r.truncations != l.mu.truncations: // r may include batches that were truncated
		return false
	case r.state.End < o.segments[0].BaseOffset(): // retention has deleted batches that r has not read
		return false
	}
	// Recorded outcomes and losses decide where a replay ends transactions.
	return slices.Equal(r.recorded, l.txns.Recorded().List()) && slices.Equal(r.losses, lossesOf(o.segments))
}

// finishReplayLocked brings r up to the log end and makes it the producer state. It replays everything again if an
// input has changed.
func (l *Log) finishReplayLocked(r *earlyReplay) error {
	o := l.offsets.Load()
	if !l.canContinueLocked(r, o) {
		return l.rebuildProducersLocked(o, nil)
	}
	if err := r.state.ReplayTo(o.segments, r.recorded, o.End); err != nil {
		return err
	}
	r.state.EndRecorded(o.End)
	l.adoptProducersLocked(r.state, o.segments, nil)
	return nil
}
