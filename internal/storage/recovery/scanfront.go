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
	// The epochs of a tiered log also cover its remote records, so they start below the first segment without a loss.
	epochsShowStart := o.EpochsShowStart && !o.Tiered && !wasTiered
	hasBothStarts := s.firstEpoch >= 0 && len(s.segments) != 0
	hasSegmentList := o.SizesAtShutdown != nil // listMissing has then found all missing segments by name
	if !epochsShowStart || hasSegmentList || !hasBothStarts {
		return 0, false
	}
	start := max(s.firstEpoch, s.logStart)
	first := s.segments[0].base
	foundByIndexes := len(s.missing) > 0 && s.missing[0].base <= start
	if start >= first || foundByIndexes {
		return 0, false
	}
	// Kafka writes the leader epochs in the background, so a crash can leave them older than the .deleted files.
	retired := func(name string) bool { return start <= baseOf(name) && baseOf(name) < first }
	// The .deleted files of a segment that compaction has replaced are no sign of retention.
	replaced := func(name string) bool { return baseOf(name) < first && s.original.wasReplaced(baseOf(name)) }
	deleted := s.original.deleted
	crashedInRetention := !o.Clean && slices.ContainsFunc(deleted, retired) && !slices.ContainsFunc(deleted, replaced)
	if crashedInRetention {
		return 0, false
	}
	if start == s.logStart { // a stored log start offset can lie inside a batch, for which a repair needs room
		return min(start, max(0, first-math.MaxInt32)), true
	}
	return start, true
}

// findSuperseded excludes an empty segment that stands in for lost records if the file before it has been restored and
// reaches past its base offset. That happens if the log start offset was inside the lost segment, or if the two files
// have exchanged their names. It must run after the steps that find losses.
func (s *scanner) findSuperseded() error {
	for i := len(s.segments) - 2; i > 0; i-- {
		standIn := s.segments[i]
		next := s.segments[i+1].base
		// Compaction also leaves empty segments, so only one with a known loss can be a stand-in.
		if standIn.Size() > 0 || !s.losses.overlap(standIn.base, next) {
			continue
		}
		end, err := s.segments[i-1].NextOffset()
		if segment.IgnoreCorrupt(err) != nil {
			return err
		}
		// The previous file has offsets of the stand-in, and does not overlap the next segment.
		restored := err == nil && standIn.base < end && end <= next
		if !restored {
			continue
		}
		// The log has started at the stand-in. The earlier records of the restored file were deleted, and must stay
		// hidden.
		if standIn.base == s.firstEpoch && !s.hints.badLogStart {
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
		// The .log file goes last, because indexes without it would look like a missing segment after a crash.
		kinds := []segment.Kind{segment.IndexFile, segment.TimeIndexFile, segment.TxnIndexFile, segment.LogFile}
		for _, kind := range kinds {
			names = append(names, segment.Name(base, kind, ""))
		}
		p.addFiles(RemoveFiles, names, reason)
		p.add(SyncDir, 0, "the segment must be gone before the loss that explains it")
	}
}
