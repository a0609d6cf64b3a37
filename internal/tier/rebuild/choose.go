package rebuild

import (
	"cmp"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/tier/catalog"
)

// The reasons for skipping a segment, which are keys in the JSON output.
const (
	skippedDeleted      = "deleted"       // before the log start offset
	skippedIncomplete   = "incomplete"    // an object is missing or short, or the upload was not finished
	skippedCorrupt      = "corrupt"       // the manifest or an index cannot be read
	skippedOtherHistory = "other-history" // the log has other records at these offsets
	skippedPastEnd      = "past-log-end"  // the log does not have these offsets
	skippedAmbiguous    = "ambiguous"     // see extension.SegmentConflict
	skippedDiscarded    = "discarded"     // see package discarded
	skippedExcluded     = "excluded"      // by the operator
)

// conflictsMax limits the conflicts that are reported for a partition.
const conflictsMax = 100

// A candidate is a segment that may belong to the log. Lists of candidates are sorted by start offset.
type candidate struct {
	remote.Segment
	known      bool // the catalog has it in state CopyFinished
	unfinished bool // the catalog has it in state CopyStarted
	trusted    bool // it is known, or has the same batch as the local log

	outcomes []remote.Outcome // unless it is known

	last    int64        // the last offset at which it has the log's leader epoch
	rivals  []*candidate // have other records at a common offset
	skipped string       // the reason, or ""
}

func remaining(list []*candidate) []*candidate {
	return slices.DeleteFunc(slices.Clone(list), func(c *candidate) bool { return c.skipped != "" })
}

func segmentsOf(list []*candidate) (segments []remote.Segment) {
	for _, c := range remaining(list) {
		segments = append(segments, c.Segment)
	}
	return segments
}

// An extent describes the leader's log.
type extent struct {
	catalog.LogEpochs
	logStart, localStart int64
	leaderEpoch          int32
}

// place skips the candidates whose offsets or leader epochs are not those of the log.
func (x extent) place(list []*candidate) {
	for _, c := range remaining(list) {
		c.last = x.SharedEnd(&c.Segment)
		switch {
		case c.End < x.logStart:
			c.skipped = skippedDeleted
		case c.Start >= x.End:
			c.skipped = skippedPastEnd
		case c.last < x.logStart:
			c.skipped = skippedOtherHistory
		case c.known:
		case c.End >= x.End && c.Epochs[len(c.Epochs)-1].Epoch >= x.leaderEpoch: // future records would look uploaded
			c.skipped = skippedPastEnd
		case !x.hasEpochsOf(c):
			c.skipped = skippedOtherHistory
		}
	}
}

// hasEpochsOf reports whether c has the log's leader epochs at all offsets up to c.last.
func (x extent) hasEpochsOf(c *candidate) bool {
	shared := c.Segment
	shared.End = c.last
	return x.InLineage(&shared)
}

// choose skips the candidates that must not be added, given their rivals. It returns the conflicts that it cannot
// decide, and the remote offsets that no segment will serve.
func (x extent) choose(list []*candidate) ([]extension.SegmentConflict, []extension.OffsetRange) {
	for _, c := range remaining(list) {
		if !c.trusted && slices.ContainsFunc(remaining(c.rivals), func(r *candidate) bool { return r.trusted }) {
			c.skipped = skippedOtherHistory
		}
	}
	x.skipDeadEnds(remaining(list))
	conflicts := skipAmbiguous(remaining(list))
	x.skipUnneeded(remaining(list))
	return conflicts, x.missing(remaining(list))
}

// skipDeadEnds skips the candidates whose history does not lead to the local log, because only rivals have the next offset.
func (x extent) skipDeadEnds(list []*candidate) {
	withRivals := slices.DeleteFunc(slices.Clone(list), func(c *candidate) bool {
		return c.trusted || len(c.rivals) == 0 || c.last+1 >= x.localStart
	})
	slices.SortFunc(withRivals, func(a, b *candidate) int { return cmp.Compare(b.last, a.last) })
	for _, c := range withRivals {
		continues := func(next *candidate) bool { return next.skipped == "" && next.Start <= c.last+1 && next.last > c.last }
		agrees := func(next *candidate) bool { return continues(next) && !slices.Contains(c.rivals, next) }
		if slices.ContainsFunc(c.rivals, continues) && !slices.ContainsFunc(list, agrees) {
			c.skipped = skippedOtherHistory
		}
	}
}

// skipAmbiguous skips both sides of the remaining conflicts. The upload time cannot decide them: the later segment is
// the right one after a rollback, but may be that of a clone.
func skipAmbiguous(list []*candidate) (conflicts []extension.SegmentConflict) {
	ambiguous := slices.DeleteFunc(slices.Clone(list), func(c *candidate) bool { return len(remaining(c.rivals)) == 0 })
	for _, c := range ambiguous {
		c.skipped = skippedAmbiguous
		for _, r := range remaining(c.rivals) {
			conflicts = append(conflicts, extension.SegmentConflict{c.conflicting(), r.conflicting()})
		}
	}
	return conflicts[:min(len(conflicts), conflictsMax)]
}

func (c *candidate) conflicting() extension.ConflictingSegment {
	return extension.ConflictingSegment{
		ID: c.ID.String(), First: c.Start, Last: c.End, Uploaded: time.UnixMilli(c.EventTimestamp).UTC(),
	}
}

// skipUnneeded skips unfinished uploads, and segments that end with records of another history, unless they have the
// only copy of some offsets.
func (x extent) skipUnneeded(list []*candidate) {
	doubtful := func(c *candidate) bool { return !c.known && (c.unfinished || c.last < c.End) }
	gaps := x.missing(slices.DeleteFunc(slices.Clone(list), doubtful))
	for _, c := range list {
		fills := func(gap extension.OffsetRange) bool { return c.Start <= gap.Last && c.last >= gap.First }
		switch {
		case !doubtful(c) || slices.ContainsFunc(gaps, fills):
		case c.unfinished:
			c.skipped = skippedIncomplete
		default:
			c.skipped = skippedOtherHistory
		}
	}
}

// missing returns the offsets before the local log that no candidate has.
func (x extent) missing(list []*candidate) (gaps []extension.OffsetRange) {
	next := x.logStart
	for _, c := range list {
		if c.Start > next && next < x.localStart {
			gaps = append(gaps, extension.OffsetRange{First: next, Last: min(c.Start, x.localStart) - 1})
		}
		next = max(next, c.last+1)
	}
	if next < x.localStart {
		gaps = append(gaps, extension.OffsetRange{First: next, Last: x.localStart - 1})
	}
	return gaps
}
