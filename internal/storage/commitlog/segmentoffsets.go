package commitlog

import (
	"fmt"
	"slices"
)

// SegmentOffsets implements ListOffsets v0 (Kafka's Log.legacyFetchOffsetsBefore). It returns at most count segment
// start offsets, newest first, starting with the newest segment that was last modified at or before the given time
// (milliseconds, Latest or Earliest). If the active segment has records, the log end counts as a segment that is
// modified now. Offsets above the isolation's limit are replaced by that limit.
func (l *Log) SegmentOffsets(before int64, count int, upTo Isolation) ([]int64, error) {
	for {
		o := l.offsets.Load()
		offsets, err := l.segmentOffsets(o, before)
		if err == nil {
			offsets = capped(offsets, o.Limit(upTo))
			return offsets[:min(max(count, 0), len(offsets))], nil
		}
		if l.offsets.Load() == o {
			return nil, fmt.Errorf("%v: %w", l.partition, err)
		}
		// A deletion may have removed a file, so try again.
	}
}

func (l *Log) segmentOffsets(o *Offsets, before int64) ([]int64, error) {
	starts := make([]int64, 0, len(o.segments)+1)
	for _, s := range o.segments {
		starts = append(starts, max(s.BaseOffset(), o.LogStart))
	}
	starts[0] = o.LogStart // the remote records count as part of the first segment
	if o.active().Size() > 0 {
		starts = append(starts, o.End)
	}
	n, err := l.countWritten(o, len(starts), before)
	if err != nil {
		return nil, err
	}
	starts = starts[:n]
	slices.Reverse(starts)
	return starts, nil
}

// countWritten returns how many of the first n start offsets remain after dropping, from the end, those whose segment
// was modified after the given time.
func (l *Log) countWritten(o *Offsets, n int, before int64) (int, error) {
	switch before {
	case Latest:
		return n, nil
	case Earliest:
		return 1, nil
	}
	if n > len(o.segments) { // the last is the log end
		if l.now().UnixMilli() <= before {
			return n, nil
		}
		n--
	}
	for ; n > 0; n-- {
		written, err := o.segments[n-1].ModTime()
		if err != nil {
			return 0, err
		}
		if written.UnixMilli() <= before {
			break
		}
	}
	return n, nil
}

// capped replaces the leading offsets that are above limit by limit itself.
func capped(offsets []int64, limit int64) []int64 {
	above := 0
	for above < len(offsets) && offsets[above] > limit {
		above++
	}
	if above == 0 {
		return offsets
	}
	offsets = offsets[above-1:]
	offsets[0] = limit
	return offsets
}
