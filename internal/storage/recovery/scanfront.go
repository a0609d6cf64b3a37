package recovery

import (
	"math"
	"slices"
)

// missingFront detects that the oldest segments are gone together with their indexes. The remaining files then look as
// they do after retention, except that retention also raises the start offset of the first leader epoch. It returns the
// base offset for a segment that stands in for the missing ones.
func (s *scanner) missingFront() (base int64, missing bool) {
	o := s.options
	wasTiered := o.LogStartKnown && o.LogStart == 0 // no other log has such an entry
	if !o.EpochsShowStart || o.Tiered || wasTiered || o.SizesAtShutdown != nil || s.firstEpoch < 0 || len(s.segments) == 0 {
		return 0, false
	}
	start, first := max(s.firstEpoch, s.logStart), s.segments[0].base
	if start >= first || len(s.missing) > 0 && s.missing[0].base <= start {
		return 0, false
	}
	// Kafka writes the leader epochs in the background, so a crash can leave them older than the .deleted files.
	retired := func(name string) bool { return start <= baseOf(name) && baseOf(name) < first }
	if slices.ContainsFunc(s.original.deleted, retired) {
		return 0, false
	}
	if start == s.logStart { // a stored log start offset can lie inside a batch, for which a repair needs room
		return min(start, max(0, first-math.MaxInt32)), true
	}
	return start, true
}
