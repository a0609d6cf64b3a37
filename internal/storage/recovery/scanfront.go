package recovery

import (
	"math"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// missingFront detects that the oldest segments are gone together with their indexes. The remaining files then look as
// they do after retention, except that retention also raises the start offset of the first leader epoch. It returns the
// base offset for a segment that stands in for the missing ones.
func (s *scanner) missingFront() (base int64, missing bool) {
	o := s.options
	wasTiered := o.LogStartKnown && o.LogStart == 0 // no other log has such an entry
	epochsShowStart := o.EpochsShowStart && !o.Tiered && !wasTiered
	hasBothStarts := s.firstEpoch >= 0 && len(s.segments) != 0
	if !epochsShowStart || o.SizesAtShutdown != nil || !hasBothStarts {
		return 0, false
	}
	start, first := max(s.firstEpoch, s.logStart), s.segments[0].base
	if start >= first || len(s.missing) > 0 && s.missing[0].base <= start {
		return 0, false
	}
	// Kafka writes the leader epochs in the background, so a crash can leave them older than the .deleted files.
	retired := func(name string) bool { return start <= baseOf(name) && baseOf(name) < first }
	replaced := func(name string) bool { return baseOf(name) < first && s.original.wasReplaced(baseOf(name)) }
	if !o.Clean && slices.ContainsFunc(s.original.deleted, retired) && !slices.ContainsFunc(s.original.deleted, replaced) {
		return 0, false
	}
	if start == s.logStart { // a stored log start offset can lie inside a batch, for which a repair needs room
		return min(start, max(0, first-math.MaxInt32)), true
	}
	return start, true
}

// findSuperseded excludes an empty segment that stands in for lost records if the file before it has been restored and
// reaches past its base offset. That happens if the log start offset was inside the lost segment, or if the two files have
// exchanged their names. It must run after the steps that find losses.
func (s *scanner) findSuperseded() error {
	for i := len(s.segments) - 2; i > 0; i-- {
		standIn, next := s.segments[i], s.segments[i+1].base
		if standIn.Size() > 0 || !s.losses.overlap(standIn.base, next) {
			continue
		}
		end, err := s.segments[i-1].NextOffset()
		if segment.IgnoreCorrupt(err) != nil {
			return err
		}
		if err != nil || end <= standIn.base || end > next {
			continue
		}
		if standIn.base == s.firstEpoch && !s.hints.badLogStart { // deleted records must stay hidden
			s.logStart = max(s.logStart, standIn.base)
		}
		standIn.Abandon()
		s.superseded = append(s.superseded, standIn.base)
		s.segments = slices.Delete(s.segments, i, i+1)
	}
	return nil
}

// planEmptySegments removes segments that have no batch and that Scan has excluded.
func (p *Plan) planEmptySegments(bases []int64, reason string) {
	for _, base := range bases {
		var names []string
		for _, kind := range []segment.Kind{segment.IndexFile, segment.TimeIndexFile, segment.TxnIndexFile, segment.LogFile} {
			names = append(names, segment.Name(base, kind, ""))
		}
		p.addFiles(RemoveFiles, names, reason)
		p.add(SyncDir, 0, "the segment must be gone before the loss that explains it")
	}
}
