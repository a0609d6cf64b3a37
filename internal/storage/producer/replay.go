package producer

import (
	"errors"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// replaySegment applies the batches and corrupt ranges of s in the offsets [state.End, end).
func replaySegment(state *State, s *segment.Segment, end int64) error {
	from, ok, err := s.Translate(state.End, 0)
	if errors.Is(err, record.ErrCorrupt) {
		return nil
	}
	if err != nil || !ok {
		return err
	}
	return Walk(s, from.Position, func(located segment.Located) bool {
		b := located.Batch
		if b.BaseOffset() >= end {
			return false
		}
		if b.ProducerID() >= 0 && b.LastOffset() >= state.End {
			at := segment.Place{Offset: b.BaseOffset(), Segment: s, Position: located.Position}
			if t, ended := state.Apply(b, at); ended {
				state.Complete(t)
			}
		}
		state.End = max(state.End, b.NextOffset())
		return true
	}, func(d segment.Damage) error {
		if d.End <= state.End || d.First >= end {
			return nil
		}
		aborted, _, err := s.StoredAborted()
		if err != nil {
			return err
		}
		t, ended, err := state.ApplyCorruptRange(s, d, aborted)
		if ended {
			state.Complete(t)
		}
		return err
	})
}

// Replay returns the producer state at end: it loads the newest usable snapshot in [oldest, end] and applies the
// batches after it. oldest is the base offset of the log's first segment, and not the log start offset, because
// DeleteRecords does not change the state. recorded are the entries of gregor-transactions. snapshots.Budget decides
// which producers it keeps. Call EndReplay and EstimateArrivals before the state is used for appends.
func Replay(
	snapshots *Snapshots, segments []*segment.Segment, recorded []checkpoint.LostTransaction, oldest, end int64,
) (*State, error) {
	state, err := snapshots.Load(oldest, end)
	if err != nil {
		return nil, err
	}
	if err := state.ReplayTo(segments, recorded, end); err != nil {
		return nil, err
	}
	state.EndRecorded(end)
	return state, nil
}

// ReplayTo applies the batches from s.End up to end. A replay in several steps calls EndRecorded after the last one.
func (s *State) ReplayTo(segments []*segment.Segment, recorded []checkpoint.LostTransaction, end int64) error {
	s.recorded = recorded
	for i := max(0, segment.Floor(segments, s.End)); i < len(segments) && s.End < end; i++ {
		if err := replaySegment(s, segments[i], end); err != nil {
			return err
		}
	}
	s.End = end
	return nil
}

// EndReplay forgets the unresolved and recorded transactions, because batches appended from now on cannot belong to
// them. The Budget no longer applies.
func (s *State) EndReplay() {
	s.unresolved = nil
	s.recorded = nil
	s.budget = nil
}
