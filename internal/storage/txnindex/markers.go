package txnindex

import (
	"math"

	"github.com/gregor-kafka/gregor/internal/storage/producer"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// A Marker is a readable COMMIT or ABORT marker that a search of an offset range found.
type Marker struct {
	Offset     int64
	Abort      bool
	NextRecord int64 // offset of the producer's first data batch after the marker and within the range, or -1
}

// lastMarker returns a producer's last marker in the offsets [from, to), or nil. It reads whole segments, because a
// corrupt base offset can hide batches from an index lookup. Batches outside the offset range of their own segment are
// ignored, as they are by readers: they come from another segment's file.
func lastMarker(segments []*segment.Segment, producerID, from, to int64) (found *Marker, err error) {
	for i := max(0, segment.Floor(segments, from)); i < len(segments) && segments[i].BaseOffset() < to; i++ {
		first := max(from, segments[i].BaseOffset())
		end := min(to, endOf(segments, i))
		err := producer.Walk(segments[i], 0, func(l segment.Located) bool {
			b := l.Batch
			inRange := first <= b.BaseOffset() && b.BaseOffset() < end
			switch m := producer.ParseMarker(b); {
			case b.ProducerID() != producerID || !inRange:
			case m.Valid:
				found = &Marker{Offset: b.BaseOffset(), Abort: m.Abort, NextRecord: -1}
			case found != nil && found.NextRecord < 0 && !b.IsControl():
				found.NextRecord = b.BaseOffset()
			}
			return b.BaseOffset() < end
		}, func(segment.Damage) error { return nil })
		if err != nil {
			return nil, err
		}
	}
	return found, nil
}

// hasControlBatch reports whether a producer has a control batch in the offsets [from, to). It reads only the batch
// headers of that range, which makes it a cheap test before lastMarker.
func hasControlBatch(segments []*segment.Segment, producerID, from, to int64) (found bool, err error) {
	for i := max(0, segment.Floor(segments, from)); i < len(segments) && segments[i].BaseOffset() < to && !found; i++ {
		s := segments[i]
		at, ok, err := s.Translate(from, 0)
		if ok {
			err = s.Headers(at.Position, s.Size(), func(h segment.Header) bool {
				found = h.Control && h.ProducerID == producerID && h.First < to
				return !found && h.First < to
			})
		}
		if segment.IgnoreCorrupt(err) != nil {
			return false, err
		}
	}
	return found, nil
}

// mayHaveRecords reports whether the offsets [from, to) have records of a producer, or a corrupt range.
func mayHaveRecords(segments []*segment.Segment, producerID, from, to int64) (found bool, err error) {
	if from >= to {
		return false, nil
	}
	for i := max(0, segment.Floor(segments, from)); i < len(segments) && segments[i].BaseOffset() < to && !found; i++ {
		at, ok, err := segments[i].Translate(from, 0)
		if ok {
			err = producer.Walk(segments[i], at.Position, func(l segment.Located) bool {
				b := l.Batch
				ofProducer := b.BaseOffset() < to && b.ProducerID() == producerID
				if ofProducer && !b.IsControl() && b.Count() > 0 {
					found = true
				}
				return !found && b.BaseOffset() < to
			}, func(d segment.Damage) error {
				found = found || d.First < to
				return nil
			})
		}
		if err != nil {
			return true, segment.IgnoreCorrupt(err)
		}
	}
	return found, nil
}

// mayBeginIn returns a function that reports whether a producer's transaction can start at an offset of the segments.
func mayBeginIn(segments []*segment.Segment) func(producerID, offset int64) (bool, error) {
	return func(producerID, offset int64) (bool, error) {
		i := segment.Floor(segments, offset)
		if i < 0 {
			return true, nil // the segment was deleted
		}
		return segments[i].TxnMayBegin(producerID, offset)
	}
}

// hasCorruption reports whether a range of s is quarantined. The segment may have corruption that no read has met yet.
func hasCorruption(s *segment.Segment) bool { return len(s.CorruptRanges()) > 0 }

// endOf returns the base offset of the segment after segments[i], or math.MaxInt64 for the active segment.
func endOf(segments []*segment.Segment, i int) int64 {
	if i+1 < len(segments) {
		return segments[i+1].BaseOffset()
	}
	return math.MaxInt64
}
