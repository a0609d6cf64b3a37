package recovery

import (
	"errors"
	"math"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// An interruptedSwap is what a crash left of the replacement of segments by compaction, a repair or a split:
//
//	*.cleaned                               the output is incomplete
//	*.swap at or above the first .cleaned   the output was being renamed to .swap, highest base offset first
//	other *.swap                            the output is complete and replaces the segments in its offset range
type interruptedSwap struct {
	incomplete, complete []string // the .swap files
	first, end           int64    // offsets that the complete output covers
}

// scanSwap classifies the .swap files and reads where the complete ones end.
func scanSwap(o *Options, dir *listing) (*interruptedSwap, error) {
	firstCleaned := int64(math.MaxInt64)
	for _, name := range dir.cleaned {
		if offset, ok := checkpoint.LeadingOffset(name); ok {
			firstCleaned = min(firstCleaned, offset)
		}
	}
	s := &interruptedSwap{first: math.MaxInt64, end: -1}
	for _, name := range dir.swaps {
		// The output is renamed to .swap from the highest base offset down, so a lower .cleaned file is a part of it.
		if offset, ok := checkpoint.LeadingOffset(name); ok && offset >= firstCleaned {
			s.incomplete = append(s.incomplete, name)
			continue
		}
		s.complete = append(s.complete, name)
		if base, kind, _, ok := segment.ParseName(name); ok && kind == segment.LogFile {
			end, err := endOfSwap(o, base)
			if err != nil {
				return nil, err
			}
			s.first = min(s.first, base)
			s.end = max(s.end, end)
		}
	}
	return s, nil
}

// endOfSwap returns the offset after the last batch of a .swap segment.
func endOfSwap(o *Options, base int64) (int64, error) {
	caches := segment.NewCaches() // private, because the segment is closed at once
	s, err := segment.Open(o.FS, o.Dir, base, segment.Config{
		Suffix:   segment.SwapSuffix,
		ReadOnly: true,
		Files:    caches.Files,
		Indexes:  caches.Indexes,
	})
	if err != nil {
		return 0, err
	}
	next, err := s.NextOffset()
	return next, errors.Join(err, s.Close())
}

// planSwap undoes or completes the swap. Producer snapshots stay (KAFKA-12520).
func (p *Plan) planSwap(s *interruptedSwap, dir *listing) {
	replaced := slices.DeleteFunc(slices.Clone(dir.names), func(name string) bool {
		base, _, suffix, ok := segment.ParseName(name)
		isSegmentFile := ok && suffix == ""
		inRange := base >= s.first && base < s.end
		return !isSegmentFile || !inRange
	})
	// The .swap files go first, because only the .cleaned files mark them as incomplete.
	p.addFiles(RemoveFiles, slices.Concat(s.incomplete, dir.cleaned),
		"the output of an interrupted compaction or split is incomplete")
	p.addFiles(RemoveFiles, replaced, "complete .swap files replace these segments")
	p.add(SyncDir, 0, "an index that outlived its .log file would report that file as lost")
	p.addFiles(FinishSwap, s.complete, "the output of an interrupted compaction or split is complete")
	p.add(SyncDir, 0, "the swap must be durable before the segments are used")
	p.Rescan = true
}
