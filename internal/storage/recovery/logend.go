package recovery

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
)

// An offsetSource is something other than the batches that shows how far a log had been written.
type offsetSource int

const (
	fromRecoveryPoint offsetSource = iota // everything below it was on disk
	fromHighWatermark                     // consumers may have read everything below it
	fromLogStart                          // everything below it was deleted
	fromSnapshot                          // the newest producer snapshot, written at a roll or a shutdown
	fromEpoch                             // the start of the last leader epoch
	fromSegment                           // the base offset of a segment that is empty or missing
	fromLoss                              // the end of the last range in gregor-losses
	fromIndex                             // an index entry of the last segment that points past its last batch
	numSources
)

func (s offsetSource) String() string {
	return [numSources]string{
		fromRecoveryPoint: "recovery point",
		fromHighWatermark: "high watermark",
		fromLogStart:      "log start offset",
		fromSnapshot:      "producer snapshot",
		fromEpoch:         "leader epoch",
		fromSegment:       "segment",
		fromLoss:          "known loss",
		fromIndex:         "index",
	}[s]
}

// endOffsets has the offset that each source gives, or 0.
type endOffsets [numSources]int64

// endOffsetInputs are the inputs of resolveLogEnd.
type endOffsetInputs struct {
	found   int64 // the offset after the last valid batch, or -1 if there is no .log file
	intact  bool  // the last file ends with that batch, and nothing suggests that it was longer
	clean   bool  // the shutdown was clean, so the recovery point and the newest snapshot should equal the log end
	offsets endOffsets
}

// An endDecision is the result of resolveLogEnd.
type endDecision struct {
	end      int64
	basis    string // the accepted sources that are above the last batch
	rejected []rejection
}

// A rejection names a source that is above the log end, and the rule that rejected it.
type rejection struct {
	source offsetSource
	rule   string
}

// maxSegmentOffsets is the most offsets that one segment can span, and therefore the most that a crash can lose.
const maxSegmentOffsets = math.MaxInt32

// A loneOffset is an offset that only one source gives.
type loneOffset struct {
	*endOffsetInputs
	source offsetSource
	agreed int64 // the highest offset that the batches or two sources support
}

// foundBy reports whether one of the sources gives exactly the end of the last batch.
func (in *endOffsetInputs) foundBy(sources ...offsetSource) bool {
	return slices.ContainsFunc(sources, func(s offsetSource) bool { return in.offsets[s] == in.found })
}

// An endRule accepts or rejects an offset that only one source gives.
type endRule struct {
	name    string
	accept  bool
	applies func(loneOffset) bool
}

// endRules are tried in order, and the first one that applies decides.
var endRules = []endRule{
	// A log without files may have ended at any offset, so the distance that the next rule tests means nothing.
	{"there is nothing to compare it with", true, func(o loneOffset) bool {
		return o.found < 0 && o.agreed == 0
	}},
	// One corrupt digit could otherwise move the log end so far that no offsets remain.
	{"it is more than one segment above all other sources", false, func(o loneOffset) bool {
		return o.offsets[o.source]-o.agreed > maxSegmentOffsets
	}},
	// Two of these three are enough: the last batch, the recovery point and the newest snapshot.
	{"the log ended elsewhere at the clean shutdown", false, func(o loneOffset) bool {
		point := o.offsets[fromRecoveryPoint]
		snapshot := o.offsets[fromSnapshot]
		batchAgrees := o.intact && o.foundBy(fromRecoveryPoint, fromSnapshot)
		filesAgree := point == snapshot && point > 0
		return o.clean && (batchAgrees || filesAgree)
	}},
	// An empty log has the recovery point 0 and no snapshot. One that has lost its batches still has at least one of
	// them.
	{"the log was empty at the clean shutdown", false, func(o loneOffset) bool {
		empty := o.found == 0 && max(o.offsets[fromRecoveryPoint], o.offsets[fromSnapshot]) <= 0
		isEpochOrHighWatermark := o.source == fromEpoch || o.source == fromHighWatermark
		return o.clean && empty && isEpochOrHighWatermark
	}},
	// A recovery point is written after a sync, so no crash can lose the batches below it.
	{"the file ends exactly at the high watermark or at a snapshot", false, func(o loneOffset) bool {
		mayBeComplete := o.intact || o.found == 0 // an empty file never counts as intact
		return o.source == fromRecoveryPoint && mayBeComplete && o.foundBy(fromHighWatermark, fromSnapshot)
	}},
	// A roll leaves a segment and a snapshot, which would be two sources.
	{"a segment without a snapshot follows an intact file", false, func(o loneOffset) bool {
		return o.source == fromSegment && o.intact
	}},
	// Another source confirms the last batch. found must be above 0, because a source without an offset has 0 too.
	{"the index belongs to another log", false, func(o loneOffset) bool {
		return o.source == fromIndex && o.found > 0 && o.foundBy(fromRecoveryPoint, fromSnapshot, fromHighWatermark)
	}},
	// A shutdown leaves a snapshot without a segment, so being alone is not enough to reject a snapshot.
	{"the file ends exactly at a checkpoint below the snapshot", false, func(o loneOffset) bool {
		return o.isSnapshotOfIntactLog() && o.foundBy(fromHighWatermark, fromRecoveryPoint)
	}},
	// The shutdown has written the log end as the recovery point, so no snapshot of this log is above it.
	{"the clean shutdown wrote a recovery point below the snapshot", false, func(o loneOffset) bool {
		return o.isSnapshotOfIntactLog() && o.clean && o.offsets[fromRecoveryPoint] > 0
	}},
	// After a power failure there is often just one source, because the checkpoints are written at different intervals.
	{"nothing contradicts it", true, func(loneOffset) bool { return true }},
}

// isSnapshotOfIntactLog reports whether the offset is that of a snapshot, and the log ends with a whole batch.
func (o loneOffset) isSnapshotOfIntactLog() bool {
	return o.source == fromSnapshot && o.intact && o.found > 0
}

// rule returns the first rule that applies.
func (o loneOffset) rule() *endRule {
	return &endRules[slices.IndexFunc(endRules, func(r endRule) bool { return r.applies(o) })]
}

// resolveLogEnd returns the offset at which a log must continue so that no offset is used twice. That is the highest
// of the end of the last batch, the offset on which two sources agree, and the lone offsets that endRules accept.
func resolveLogEnd(in endOffsetInputs) endDecision {
	agreed := max(in.found, in.agreement(), 0)
	d := endDecision{end: agreed}
	for source, offset := range in.offsets {
		if offset > d.end && (loneOffset{&in, offsetSource(source), agreed}).rule().accept {
			d.end = offset
		}
	}
	// The rest only explains the decision, for the log messages.
	var basis []string
	for i, offset := range in.offsets {
		switch source := offsetSource(i); {
		case offset > d.end:
			rule := loneOffset{&in, source, agreed}.rule()
			d.rejected = append(d.rejected, rejection{source, rule.name})
		case offset > in.found && offset > 0:
			basis = append(basis, fmt.Sprintf("%v %d", source, offset))
		}
	}
	d.basis = strings.Join(basis, ", ")
	return d
}

// agreement returns the highest offset that two sources reach, provided that it is within one segment of the next
// higher source or of the last batch.
func (in *endOffsetInputs) agreement() int64 {
	offsets := in.offsets
	slices.SortFunc(offsets[:], func(a, b int64) int { return cmp.Compare(b, a) })
	for i, offset := range offsets[1:] {
		// Two sources that are corrupt independently are both too high, but far from each other and from the batches.
		nearHigherSource := offsets[i]-offset <= maxSegmentOffsets
		nearLastBatch := in.found >= 0 && offset-in.found <= maxSegmentOffsets
		if nearHigherSource || nearLastBatch {
			return offset
		}
	}
	return 0
}
