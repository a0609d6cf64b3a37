package recovery

import (
	"errors"
	"fmt"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// split replaces a segment by as many segments as its offsets need. An old Kafka bug (KAFKA-6264) wrote such segments,
// and a torn write can imitate one. Data after the first invalid batch is not copied. A crash during the split leaves
// an interruptedSwap.
func (a *applier) split(s *segment.Segment) error {
	sp := splitter{Options: a.Options, base: s.BaseOffset(), last: s.BaseOffset() - 1}
	if err := sp.copy(s); err != nil {
		return err
	}
	// The base offsets of the parts are known only now, so the plan could not rename a file that has one of them.
	for _, p := range sp.parts {
		if slices.ContainsFunc(a.f.foreign, func(f foreignFile) bool { return f.base == p.BaseOffset() }) {
			return fmt.Errorf("%v: splitting segment %d would overwrite %s, which is a copy of another segment; "+
				"move that file out of the directory", a.Partition, s.BaseOffset(), a.f.logPath(p.BaseOffset()))
		}
	}
	if lost := s.Size() - sp.copied; lost > 0 {
		a.Logger.Warn("split dropped the data after the first invalid batch",
			"partition", a.Partition,
			"segment", s.BaseOffset(),
			"bytes", lost)
	}
	// The first part is renamed last. Until then, its .cleaned name tells a recovery that the .swap files are
	// incomplete.
	for _, p := range slices.Backward(sp.parts) {
		if err := a.renameDurably(p, segment.CleanedSuffix, segment.SwapSuffix); err != nil {
			return err
		}
	}
	// From here on, a recovery completes the swap, so the old segment can go.
	if err := a.renameDurably(s, "", segment.DeletedSuffix); err != nil {
		return err
	}
	a.r.Retired = append(a.r.Retired, s)
	for _, p := range sp.parts {
		if err := p.ChangeSuffix(segment.SwapSuffix, ""); err != nil {
			return err
		}
		if err := p.Close(); err != nil {
			return err
		}
	}
	return a.FS.SyncDir(a.Dir)
}

func (a *applier) renameDurably(s *segment.Segment, from, to string) error {
	if err := s.ChangeSuffix(from, to); err != nil {
		return err
	}
	return a.FS.SyncDir(a.Dir)
}

// A splitter copies batches to .cleaned segments.
type splitter struct {
	*Options
	base   int64 // of the segment to split
	parts  []*segment.Segment
	last   int64 // last offset copied
	copied int64 // bytes
}

// copy copies the valid batches of s and syncs the parts.
func (sp *splitter) copy(s *segment.Segment) error {
	modified, err := s.ModTime()
	if err != nil {
		return err
	}
	for at, err := range s.Batches(0, s.Size()) {
		// Offsets must increase, and no checksum covers the base offset.
		invalid := err == nil && (at.Batch.Verify() != nil || at.Batch.LastOffset() <= sp.last)
		if errors.Is(err, record.ErrCorrupt) || invalid {
			break
		}
		if err == nil {
			err = sp.add(at.Batch)
		}
		if err != nil {
			return err
		}
	}
	if len(sp.parts) == 0 {
		// A swap needs at least one part, even if no batch was valid.
		if err := sp.begin(sp.base); err != nil {
			return err
		}
	}
	for _, p := range sp.parts {
		// Retention can depend on the modification time, so the parts keep that of the old file.
		if err := errors.Join(p.Seal(), p.Flush(), p.SetModTime(modified)); err != nil {
			return err
		}
	}
	return nil
}

func (sp *splitter) begin(base int64) error {
	c := sp.Segment
	c.Suffix = segment.CleanedSuffix
	p, err := segment.Create(sp.FS, sp.Dir, base, c, sp.Now)
	sp.parts = append(sp.parts, p)
	return err
}

// add copies b. The first part keeps the base offset of the segment if b fits; other parts start at their first batch.
func (sp *splitter) add(b record.Batch) error {
	base := sp.base
	if n := len(sp.parts); n > 0 {
		base = sp.parts[n-1].BaseOffset()
	}
	fits := b.LastOffset()-base <= maxSegmentOffsets // an index stores offsets relative to the base, in 32 bits
	if !fits {
		base = b.BaseOffset()
	}
	if len(sp.parts) == 0 || !fits {
		if err := sp.begin(base); err != nil {
			return err
		}
	}
	sp.last = b.LastOffset()
	sp.copied += int64(b.Size())
	return sp.parts[len(sp.parts)-1].Append(b)
}
