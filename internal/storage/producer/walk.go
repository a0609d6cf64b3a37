package producer

import (
	"errors"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// Walk calls batch for each valid batch of s from a position on, until it returns false. It calls lost for each corrupt
// range in between, and for batches that are missing at the end (see segment.Segment.LostEnd). It verifies only the
// checksums of batches with a producer ID and of control batches. Invalid bytes that cannot be quarantined end the walk
// without an error; a reader of those offsets gets one.
func Walk(s *segment.Segment, from int64, batch func(segment.Located) bool, lost func(segment.Damage) error) error {
	w := walker{s: s, at: from, batch: batch, lost: lost}
	for {
		again, err := w.run()
		if err != nil || !again {
			return err
		}
	}
}

type walker struct {
	s     *segment.Segment
	at    int64 // position of the next batch
	batch func(segment.Located) bool
	lost  func(segment.Damage) error
}

// run walks to the end of the segment. again is true if it found new corruption and must continue around it.
func (w *walker) run() (again bool, err error) {
	for located, err := range w.s.Batches(w.at, w.s.Size()) {
		if errors.Is(err, record.ErrCorrupt) {
			return false, nil
		}
		if err != nil {
			return false, err
		}
		b := located.Batch
		affectsState := b.ProducerID() >= 0 || b.IsControl()
		isCorrupt := affectsState && b.Verify() != nil
		if isCorrupt {
			// After the scrub has quarantined the range, the next run skips and reports it.
			if found, err := w.s.Scrub(nil); err != nil || found {
				return found, err
			}
		}
		if err := w.pass(located.Position); err != nil {
			return false, err
		}
		if isCorrupt {
			if err := w.lost(corruptRangeOf(located)); err != nil {
				return false, err
			}
		} else if !w.batch(located) {
			return false, nil
		}
		w.at = located.Position + int64(located.Batch.Size())
	}
	if err := w.pass(w.s.Size() + 1); err != nil { // a range whose bytes are missing may be at the very end
		return false, err
	}
	d, ok, err := w.s.LostEnd()
	if err == nil && ok {
		err = w.lost(d)
	}
	return false, err
}

// pass reports the corrupt ranges before a position.
func (w *walker) pass(to int64) error {
	for _, d := range w.s.CorruptRanges() {
		if d.Position >= w.at && d.Position < to {
			if err := w.lost(d); err != nil {
				return err
			}
		}
	}
	return nil
}

// corruptRangeOf describes a batch with a wrong checksum in a segment without quarantine.
func corruptRangeOf(l segment.Located) segment.Damage {
	return segment.Damage{
		Position: l.Position,
		Size:     int64(l.Batch.Size()),
		First:    l.Batch.BaseOffset(),
		End:      l.Batch.NextOffset(),
		Err:      record.ErrCorrupt,
	}
}

// ApplyCorruptRange applies a corrupt range of a segment. If the batch in it can be reconstructed, this is like Apply.
// Otherwise it uses the entries of the segment's transaction index whose markers were in the range.
func (s *State) ApplyCorruptRange(
	in *segment.Segment, d segment.Damage, entries []segment.AbortedTxn,
) (t CompletedTxn, ended bool, err error) {
	remains, err := in.InspectCorruptRange(d)
	if err != nil {
		return t, false, err
	}
	if b := remains.Batch; b != nil {
		if b.ProducerID() >= 0 {
			t, ended = s.Apply(b, segment.Place{Offset: b.BaseOffset(), Segment: in, Position: d.Position})
		}
		s.End = max(s.End, d.End)
		return t, ended, nil
	}
	var indexed []segment.AbortedTxn
	for _, a := range entries {
		if a.LastOffset >= d.First && a.LastOffset < d.End {
			indexed = append(indexed, a)
		}
	}
	bytesMissing := d.Size == 0 && !errors.Is(d.Err, segment.ErrEndLost)
	s.applyCorruption(corruption{d.First, d.End, bytesMissing, remains}, indexed)
	return t, false, nil
}
