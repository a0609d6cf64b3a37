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
	x := extent{endDecision: resolveLogEnd(f.end), logStart: f.logStart, losses: slices.Clip(f.losses), gaps: slices.Clip(f.gaps), front: -1, kept: len(f.segments)}
	if len(f.missing) > 0 && (x.kept == 0 || max(f.missing[0].base, x.logStart) < f.segments[0].base) {
		x.front = f.missing[0].base
	}
	if x.logStart > x.end {
		x.logStart = 0
	}
	if first := max(f.end.found, x.logStart); x.kept > 0 && !f.corruptTail && f.isUnsyncedTail(first, x.end) {
		x.gaps.add(first, x.end, ErrLost)
		x.end = first
	}
	if x.end > f.end.found {
		x.losses.add(max(f.end.found, x.logStart, 0), x.end, fmt.Errorf("%w according to: %s", ErrLost, x.basis))
	}
	if x.kept > 0 {
		x.newActive = x.end > f.end.found || f.corruptTail && x.end > f.segments[x.kept-1].base
		if f.corruptTail && !x.newActive {
			x.kept--
		}
		return x
	}
	switch {
	case x.front >= 0, f.options.Tiered:
	case x.logStart > 0:
		x.front = x.logStart
	case f.firstEpoch >= 0:
		x.front = f.firstEpoch
	default: // nothing shows that retention has deleted any record
		x.front = max(0, x.end-math.MaxInt32)
	}
	if x.front >= x.end {
		x.front = -1
	}
	x.newActive = x.front >= 0
	return x
}

// TieredLogStart returns the log start offset of a tiered log, given its checkpoint entry and its first local offset.
// It is not raised to the first segment (KAFKA-15351). Without an entry, the topic became tiered while the broker was
// down, or the checkpoints are lost. The first leader epoch then starts at the log start or below it.
func TieredLogStart(entry int64, known bool, epochs []checkpoint.EpochEntry, localStart int64) int64 {
	if entry == 0 && !known && len(epochs) > 0 {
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
