package recovery

import (
	"cmp"
	"fmt"
	"math"
	"path/filepath"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// This file finds .log files that are missing, misnamed or too short. It reads no file of a healthy log, except for the
// first batches of the last segment.

// A missingFile is a .log file that existed once.
type missingFile struct {
	base    int64
	end     int64 // the next base offset according to the list of sealed segments, or 0
	certain bool  // a list has it, or another file has taken its name
	indexed bool  // both of its indexes exist; a single one could be a stray file
}

// findMissing finds the missing .log files and adds their offsets to the losses.
func (s *scanner) findMissing() error {
	s.listMissing()
	if err := s.findCopies(); err != nil {
		return err
	}
	if base, missing := s.missingFront(); missing {
		s.missing = slices.Insert(s.missing, 0, missingFile{base: base})
	}
	candidates := s.missing
	s.missing = nil
	for _, f := range candidates {
		stray, err := s.isStray(f)
		if err != nil {
			return err
		}
		if stray {
			s.strays = append(s.strays, f.base)
			continue
		}
		s.missing = append(s.missing, f)
		// Records below the log start offset were deleted, and are no loss.
		cause := fmt.Errorf("%w: %s is missing", ErrLost, s.logPath(f.base))
		s.losses.add(max(f.base, s.logStart), s.nextBase(f.base), cause)
		// A roll leaves both indexes and a snapshot. A single index could be a stray file, and must not raise the log
		// end.
		leftByRoll := f.indexed || s.end.offsets[fromSnapshot] == f.base
		if leftByRoll {
			s.end.offsets[fromSegment] = max(s.end.offsets[fromSegment], f.base)
		}
		s.end.offsets[fromSegment] = max(s.end.offsets[fromSegment], f.end)
	}
	return nil
}

// listMissing lists the segments that have no .log file, although they have indexes, existed at the clean shutdown, or
// are in the list of sealed segments.
func (s *scanner) listMissing() {
	o := s.options
	dir := s.original
	// A crash during compaction leaves indexes without a .log file too, but only together with the files of that
	// compaction, and never for the last segment.
	lastBase := int64(-1) // indexes up to this base offset do not show a missing segment
	mayHaveCrashedInCompaction := !o.Clean && o.Compact && dir.hasLeftovers()
	if n := len(s.segments); n > 0 && mayHaveCrashedInCompaction {
		lastBase = s.segments[n-1].base
	}
	var bases []int64
	for _, name := range s.dir.orphans {
		if base := baseOf(name); base > lastBase {
			bases = append(bases, base)
		}
	}
	for base := range o.SizesAtShutdown {
		if !contains(s.dir.bases, base) {
			bases = append(bases, base)
		}
	}
	listedEnds := map[int64]int64{}
	for _, id := range s.vanishedSegments() {
		bases = append(bases, id.Base)
		listedEnds[id.Base] = id.End
	}
	slices.Sort(bases)
	for _, base := range slices.Compact(bases) {
		_, atShutdown := o.SizesAtShutdown[base]
		end, listed := listedEnds[base]
		// Leftover files normally explain why a .log file is gone. But the .deleted files of a segment that existed at
		// the shutdown are those that compaction had replaced, and explain nothing.
		existed := atShutdown || (o.Clean || listed) && dir.wasReplaced(base)
		leftoversAreUnrelated := existed && len(dir.swaps) == 0
		if dir.inTransition(base) && !leftoversAreUnrelated {
			continue
		}
		s.missing = append(s.missing, missingFile{
			base:    base,
			end:     end,
			certain: atShutdown || listed,
			indexed: dir.has(base, segment.IndexFile) && dir.has(base, segment.TimeIndexFile),
		})
	}
}

// findCopies excludes .log files that are copies of another segment under the wrong name: they have no index and
// their first batch is below their base offset. The last segment receives appends, so it is checked even if it has
// an index. It then needs two such batches, because one could be a bit flip in a base offset.
func (s *scanner) findCopies() error {
	kept := make([]*segmentInfo, 0, len(s.segments))
	for i, seg := range s.segments {
		unindexed := s.original.lacksIndex(seg.base)
		isLast := i == len(s.segments)-1
		below := 0 // how many of its first two batches are below its base offset
		if seg.Size() > 0 && (unindexed || isLast) {
			var err error
			if below, err = seg.FirstBelowBase(); err != nil {
				return err
			}
		}
		mayBeBitFlip := below == 1 && !unindexed
		if below == 0 || mayBeBitFlip {
			kept = append(kept, seg)
			continue
		}
		offsets, times, err := seg.IndexSizes()
		if err != nil {
			return err
		}
		const why = "its first batch is below its base offset, so it is a copy of another segment"
		s.foreign = append(s.foreign, foreignFile{seg, why})
		if !unindexed && offsets+times > 0 { // the indexes are those of a file that it overwrote
			s.missing = append(s.missing, missingFile{base: seg.base, certain: true, indexed: true})
		}
	}
	s.segments = kept
	return nil
}

// isStray reports whether the indexes of a missing file never belonged to the log. That is so if the previous segment
// has batches beyond their base offset. In a compacted log, one index without the other proves nothing either.
func (s *scanner) isStray(f missingFile) (bool, error) {
	i := s.search(f.base)
	if f.certain || i == 0 { // the file is known to have existed, or no previous segment can contradict it
		return false, nil
	}
	end, err := s.segments[i-1].NextOffset()
	// Before Kafka 0.10.1, every segment had only one index.
	lone := !f.indexed && s.options.Compact && s.original.usesTimeIndexes()
	insidePrevious := err == nil && end > f.base
	return lone || insidePrevious, segment.IgnoreCorrupt(err)
}

// findShortened adds a loss for each sealed segment that is smaller than at the clean shutdown, or is empty although
// its indexes are not. Without these checks, a file that was truncated between two batches would look compacted.
func (s *scanner) findShortened() error {
	for _, seg := range s.segments[:max(0, len(s.segments)-1)] {
		if had := s.options.SizesAtShutdown[seg.base]; seg.Size() < had {
			cause := fmt.Errorf("%w: %s has %d bytes but had %d at shutdown",
				segment.ErrEndLost, s.logPath(seg.base), seg.Size(), had)
			// The loss covers the whole segment here. lostRanges keeps only the part after its last batch.
			s.losses.add(seg.base, s.nextBase(seg.base), cause)
		}
		if seg.Size() > 0 {
			continue
		}
		offsets, times, err := seg.IndexSizes()
		if err != nil {
			return err
		}
		// Compaction leaves empty segments, so there a single index could be a stray file.
		bothIndexes := offsets > 0 && times > 0
		anyIndex := offsets > 0 || times > 0
		if bothIndexes || anyIndex && !s.options.Compact {
			s.lose(seg.base, s.nextBase(seg.base), fmt.Errorf("%w: %s is empty", ErrLost, s.logPath(seg.base)))
		}
	}
	return nil
}

func (f *Findings) logPath(base int64) string { return filepath.Join(f.options.Dir, logName(base)) }

// search returns the position of the first segment whose base offset is at least offset.
func (f *Findings) search(offset int64) int {
	compare := func(s *segmentInfo, offset int64) int { return cmp.Compare(s.base, offset) }
	i, _ := slices.BinarySearchFunc(f.segments, offset, compare)
	return i
}

// nextBase returns the first base offset above offset, or math.MaxInt64.
func (f *Findings) nextBase(offset int64) int64 {
	for _, s := range f.segments[f.search(offset):] {
		if s.base > offset {
			return s.base
		}
	}
	return math.MaxInt64
}
