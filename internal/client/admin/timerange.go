package admin

import "math"

// A TimeRange selects records by their timestamps, in milliseconds. Both limits are inclusive. A nil TimeRange selects all.
//
// Offsets cannot stand for such a range, because producers choose the timestamps. No record of the range precedes the offset
// that ListOffsets returns for its start, but any later record can belong to it.
type TimeRange struct{ First, Last int64 }

// TimeRangeOf returns the range from one position to before another, or nil if neither is a time.
func TimeRangeOf(from, to Position) *TimeRange {
	if from.kind != atTime && to.kind != atTime {
		return nil
	}
	r := &TimeRange{math.MinInt64, math.MaxInt64}
	if from.kind == atTime {
		r.First = from.millis()
	}
	if to.kind == atTime {
		r.Last = to.millis() - 1
	}
	return r
}

// Contains reports whether a timestamp is in the range.
func (r *TimeRange) Contains(millis int64) bool {
	return r == nil || r.First <= millis && millis <= r.Last
}

// HasEnd reports whether the range ends at a time.
func (r *TimeRange) HasEnd() bool { return r != nil && r.Last < math.MaxInt64 }
