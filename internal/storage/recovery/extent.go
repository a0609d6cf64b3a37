package recovery

import (
	"fmt"
	"math"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
)

// An extent is the range of offsets that a log covers, and the segments it needs for that.
type extent struct {
	endDecision
	logStart int64  // from the checkpoint, or 0 if that is above the log end
	losses   losses // those that Scan found, and the one between the last batch and the log end
	gaps     losses // likewise, for unsynced records; the log ends before the last one

	front     int64 // base offset of an empty segment that must precede the others, or -1
	kept      int   // how many of the scanned segments stay; an empty segment replaces the last one if it does not
	newActive bool  // an empty segment at the log end must follow the others
}

// extent decides where the log starts and ends. It is pure.
func (f *Findings) extent() extent {
	x := extent{
		endDecision: resolveLogEnd(f.end),
		logStart:    f.logStart,
		losses:      slices.Clip(f.losses), // clipped, so that adding to them leaves f unchanged
		gaps:        slices.Clip(f.gaps),
		front:       -1,
		kept:        len(f.segments),
	}
	if f.lacksFirstSegment() {
		// Without a segment in its place, the log would start later, and the loss would look like retention.
		x.front = f.missing[0].base
	}
	if x.logStart > x.end {
		x.logStart = 0 // resolveLogEnd has rejected the checkpoint's entry
	}
	// A power loss does not explain a log without any segment, nor a tail that the scan has kept as corrupt records.
	mayEndInGap := x.kept > 0 && !f.corruptTail
	if first := max(f.end.found, x.logStart); mayEndInGap && f.isUnsyncedTail(first, x.end) {
		// The log ends before the gap, so that a follower can fetch these records again.
		x.gaps.add(first, x.end, ErrLost)
		x.end = first
	}
	endsAfterBatches := x.end > f.end.found
	if endsAfterBatches {
		x.losses.add(max(f.end.found, x.logStart, 0), x.end, fmt.Errorf("%w according to: %s", ErrLost, x.basis))
	}
	if x.kept == 0 {
		x.front = f.frontWithoutSegments(x)
		x.newActive = x.front >= 0
		return x
	}
	// Nothing is appended after corrupt bytes, because new data could make them look valid.
	corruptLastHasOffsets := f.corruptTail && x.end > f.segments[x.kept-1].base
	x.newActive = endsAfterBatches || corruptLastHasOffsets
	if f.corruptTail && !x.newActive {
		// The log ends at the base offset of the corrupt file, so the new segment needs that file's name.
		x.kept--
	}
	return x
}

// lacksFirstSegment reports whether a missing .log file had offsets of the log that precede all remaining segments.
func (f *Findings) lacksFirstSegment() bool {
	if len(f.missing) == 0 {
		return false
	}
	// A missing file is no loss if all its offsets are below the log start offset.
	return len(f.segments) == 0 || max(f.missing[0].base, f.logStart) < f.segments[0].base
}

// frontWithoutSegments returns the base offset of the empty segment that stands in for the lost records of a log
// without any .log file. It returns -1 if no such segment is needed.
func (f *Findings) frontWithoutSegments(x extent) int64 {
	var front int64
	switch {
	case x.front >= 0: // the name of the first missing file is known
		front = x.front
	case f.options.Tiered: // the records may be in remote storage, and are then not lost
		return -1
	case x.logStart > 0:
		front = x.logStart
	case f.firstEpoch >= 0: // retention raises the start offset of the first leader epoch
		front = f.firstEpoch
	default: // nothing shows that retention has deleted any record, so the segment spans as many offsets as it can
		front = max(0, x.end-math.MaxInt32)
	}
	if front >= x.end {
		return -1 // all records had been deleted, or there never were any
	}
	return front
}

// TieredLogStart returns the log start offset of a tiered log, given its checkpoint entry and its first local offset.
// It is not raised to the first segment (KAFKA-15351). Without an entry, the topic became tiered while the broker was
// down, or the checkpoints are lost. The first leader epoch then starts at the log start or below it.
func TieredLogStart(entry int64, known bool, epochs []checkpoint.EpochEntry, localStart int64) int64 {
	hasEntry := entry != 0 || known
	if !hasEntry && len(epochs) > 0 {
		return min(epochs[0].StartOffset, localStart)
	}
	return entry
}

// endOf returns the offset at which the range of segments[i] ends.
func (x *extent) endOf(segments []*segmentInfo, i int) int64 {
	if i+1 < len(segments) {
		return segments[i+1].base
	}
	return x.end
}

// lostRanges returns the parts of the losses that lie in gaps after the last batch of a segment. A loss no longer
// counts once retention has passed it or an operator has restored its file.
func (f *Findings) lostRanges(x extent) (lost losses) {
	if x.front >= 0 {
		lost = x.losses.in(x.front, min(f.nextBase(x.front), x.end))
	}
	for i, s := range f.segments[:x.kept] {
		// Scan has set s.end only for the segments that a loss or a gap overlaps.
		if end := x.endOf(f.segments, i); x.losses.overlap(s.base, end) {
			lost = append(lost, x.losses.in(s.end, end)...)
		}
	}
	return lost
}

// entries returns the ranges as gregor-losses lists them.
func (l losses) entries() (list []checkpoint.Loss) {
	for _, part := range l {
		list = append(list, checkpoint.Loss{First: part.first, End: part.end})
	}
	return list
}
