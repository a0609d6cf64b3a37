package commitlog

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// The special timestamps of ListOffsets.
const (
	Latest                int64 = -1
	Earliest              int64 = -2
	MaxTimestamp          int64 = -3
	EarliestLocal         int64 = -4
	LatestTiered          int64 = -5
	EarliestPendingUpload int64 = -6
)

// A LookupRequest is a request for the offset at a timestamp.
type LookupRequest struct {
	Timestamp int64 // ms, or one of the special ones
	Isolation Isolation
	From      int64 // if it is above the log start offset, the lookup treats the records before it as deleted
}

// Lookup returns the first record, in offset order, whose timestamp is at least the requested one and whose offset is
// below the isolation's limit. ok is false if there is none. For MaxTimestamp it returns the first record with the
// largest timestamp; for the other special timestamps it returns an offset with the timestamp -1. Lookup takes no lock,
// and searches only the local records.
func (l *Log) Lookup(r LookupRequest) (t segment.TimestampOffset, ok bool, err error) {
	for {
		o := l.offsets.Load()
		t, ok, err = l.lookup(o, r)
		if err == nil || l.offsets.Load() == o {
			break
		}
		// A truncation or a deletion may have removed a file, so try again.
	}
	if err != nil {
		err = fmt.Errorf("%v: %w", l.partition, err)
	}
	return t, ok, err
}

// StartingAt returns o as it would be if retention had raised the log start offset to start. That is at most the high
// watermark.
func (o *Offsets) StartingAt(start int64) *Offsets {
	start = min(start, o.HighWatermark)
	if start <= o.LogStart {
		return o
	}
	raised := *o
	raised.LogStart = start
	for len(raised.segments) > 1 && raised.segments[1].BaseOffset() <= start {
		raised.segments = raised.segments[1:]
	}
	return &raised
}

func (l *Log) lookup(o *Offsets, r LookupRequest) (segment.TimestampOffset, bool, error) {
	o = o.StartingAt(r.From)
	switch r.Timestamp {
	case Latest:
		offset := o.Limit(r.Isolation)
		epoch, _ := l.epochs.EpochFor(offset, o.End) // nearly always the last epoch, so verification is skipped
		return segment.TimestampOffset{Timestamp: -1, Offset: offset, LeaderEpoch: epoch}, true, nil
	case Earliest:
		return l.withEpoch(o.LogStart)
	case EarliestLocal:
		return l.withEpoch(o.LocalStart())
	case MaxTimestamp:
		t, ok, err := l.lookupMax(o)
		isEmptied := r.From >= o.End // before the roll, the active segment still has the records
		return t, ok && !isEmptied && t.Offset < o.Limit(r.Isolation), err
	case LatestTiered:
		return l.withEpoch(l.TieredEnd())
	case EarliestPendingUpload:
		return l.withEpoch(l.pendingUpload(o))
	}
	for _, s := range o.segments {
		largest, err := s.LargestTimestamp()
		if err != nil {
			return segment.TimestampOffset{}, false, err
		}
		shown, err := s.MaxBatchTimestamp()
		if err != nil {
			return segment.TimestampOffset{}, false, err
		}
		// A time index entry for a v0 message cannot be verified. If it is too low, it would hide the later batches.
		if max(largest, shown) < r.Timestamp {
			continue
		}
		// The segment may have no match: an empty one has the timestamp of its file, and the record may be below the
		// log start offset. Unlike Kafka, continue with the next segment.
		t, ok, err := s.OffsetByTimestamp(r.Timestamp, o.LogStart)
		if ok || err != nil {
			return t, ok && t.Offset < o.Limit(r.Isolation), err
		}
	}
	return segment.TimestampOffset{}, false, nil
}

// withEpoch returns the result of a lookup that has found offset, or nothing if it is -1.
func (l *Log) withEpoch(offset int64) (segment.TimestampOffset, bool, error) {
	if offset < 0 {
		return segment.TimestampOffset{Timestamp: -1, Offset: -1, LeaderEpoch: -1}, false, nil
	}
	return segment.TimestampOffset{Timestamp: -1, Offset: offset, LeaderEpoch: l.EpochForOffset(offset)}, true, nil
}

// lookupMax tries the segments in descending order of their largest timestamp. The first one has the record, unless its
// time index has a timestamp that its batches lack: the messages were converted to format v0, or the index file belongs
// to another segment.
func (l *Log) lookupMax(o *Offsets) (t segment.TimestampOffset, ok bool, err error) {
	type candidate struct {
		segment   *segment.Segment
		timestamp int64
	}
	var candidates []candidate
	for _, s := range o.segments {
		timestamp, err := s.MaxBatchTimestamp()
		if err != nil {
			return t, false, err
		}
		if timestamp >= 0 {
			candidates = append(candidates, candidate{s, timestamp})
		}
	}
	slices.SortStableFunc(candidates, func(a, b candidate) int { return cmp.Compare(b.timestamp, a.timestamp) })
	for _, c := range candidates {
		if t, ok, err = c.segment.MaxTimestampRecord(); ok || err != nil {
			break
		}
	}
	return t, ok, err
}
