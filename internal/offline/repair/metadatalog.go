package repair

import (
	"fmt"
	"path/filepath"
	"slices"

	"github.com/gregor-kafka/gregor/internal/offline/check"
	"github.com/gregor-kafka/gregor/internal/offline/files"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// The metadata log must have no gap, and a voter must not forget what it has acknowledged. Its batches are therefore
// never set aside. They are only overwritten with the same batches from another node.

var metadataPartition = topic.Partition{Topic: topic.ClusterMetadata}

// metadataRangeMax limits the corrupt range of the metadata log that is restored, because it is compared in memory.
const metadataRangeMax = 64 << 20

func (r *Repair) repairMetadataLog(g *guard, d *logDir, out *Report) error {
	dir := d.File(metadataPartition.String())
	isElsewhere := func(f check.Finding) bool { return filepath.Dir(f.File) != dir }
	corrupt := findings(slices.DeleteFunc(slices.Clone(r.findings), isElsewhere)).corruptFiles()
	intact := true
	for _, f := range corrupt {
		kind, base := files.Classify(f.File)
		if kind != files.LogFile {
			continue
		}
		restored, err := r.restoreMetadata(g, dir, base, out)
		if err != nil {
			return err
		}
		intact = intact && restored
	}
	for _, f := range corrupt {
		var err error
		kind, base := files.Classify(f.File)
		isIndex := kind == files.OffsetIndexFile || kind == files.TimeIndexFile
		switch {
		case kind == files.PartitionMetadata: // the topic ID of this log is a constant
			out.step(Rebuild, f.File, "%s", f.Message)
			err = checkpoint.WritePartitionMetadata(g, f.File, uuid.Metadata)
		case !intact: // the other files may show what is missing
		case kind == files.EpochCheckpoint:
			err = rebuildMetadataEpochs(g, dir, f, out)
		case isIndex && exists(g, segmentPath(dir, base, segment.LogFile)): // otherwise it may show a missing segment
			err = moveMetadataIndex(g, f, out)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// moveMetadataIndex sets an index aside. gregor needs none for this log, and Kafka rebuilds a missing one.
func moveMetadataIndex(g *guard, f check.Finding, out *Report) error {
	aside, err := g.renameAside(f.File)
	out.step(SetAside, f.File, "the whole file to %s: %s", filepath.Base(aside), f.Message)
	return err
}

// rebuildMetadataEpochs replaces a file that cannot be parsed. A well-formed one stays, because it may show that the
// log was longer.
func rebuildMetadataEpochs(g *guard, dir string, f check.Finding, out *Report) error {
	stored, err := checkpoint.ReadEpochs(g, f.File)
	if readFailure(err) != nil || err == nil && len(stored) > 0 {
		return err
	}
	bases, err := listFiles(g, dir, files.LogFile)
	var entries []checkpoint.EpochEntry
	for _, base := range bases {
		if err != nil {
			break
		}
		err = scanFile(g, dir, base, func(span files.Span) bool {
			if n := len(entries); span.Err == nil && (n == 0 || span.Batch.LeaderEpoch() > entries[n-1].Epoch) {
				entries = append(entries, checkpoint.EpochEntry{
					Epoch: span.Batch.LeaderEpoch(), StartOffset: span.Batch.BaseOffset(),
				})
			}
			return true
		})
	}
	if err != nil {
		return err
	}
	out.step(Rebuild, f.File, "%s", f.Message)
	return checkpoint.WriteEpochs(g, f.File, entries)
}

// corruptMetadataRanges returns the ranges of a segment that lack the expected batches. The End of a range is 0 if no
// valid batch follows it.
func corruptMetadataRanges(g *guard, dir string, base int64) ([]segment.Damage, error) {
	var ranges []segment.Damage
	next := base
	err := scanFile(g, dir, base, func(span files.Span) bool {
		n := len(ranges)
		inRange := n > 0 && ranges[n-1].End == 0
		switch {
		case span.Err == nil && inRange && span.Batch.BaseOffset() >= next:
			ranges[n-1].End = span.Batch.BaseOffset()
			next = span.Batch.NextOffset()
		case span.Err == nil && span.Batch.BaseOffset() == next:
			next = span.Batch.NextOffset()
		case inRange:
			ranges[n-1].Size = span.End - ranges[n-1].Position
		default:
			// This log has no gaps, so a valid batch at another offset is corrupt too.
			ranges = append(ranges, segment.Damage{Position: span.Position, Size: span.End - span.Position, First: next})
		}
		return true
	})
	return ranges, err
}

// restoreMetadata overwrites the corrupt ranges of a segment. It reports whether there were some, and all are restored.
func (r *Repair) restoreMetadata(g *guard, dir string, base int64, out *Report) (bool, error) {
	ranges, err := corruptMetadataRanges(g, dir, base)
	if err != nil || len(ranges) == 0 {
		return false, err
	}
	for _, s := range r.o.Sources {
		c, err := s.Open(g.ctx, metadataPartition)
		if err != nil {
			out.warn("%s: cannot use %s: %v", dir, s.Name, err)
		}
		if c == nil {
			continue
		}
		ranges, err = restoreMetadataFrom(g, c, segmentPath(dir, base, segment.LogFile), ranges, out)
		c.Close()
		if err != nil {
			return false, err
		}
	}
	return len(ranges) == 0, nil
}

// restoreMetadataFrom returns the ranges that the copy cannot restore.
func restoreMetadataFrom(
	g *guard, c *Copy, path string, ranges []segment.Damage, out *Report,
) (left []segment.Damage, _ error) {
	const compacted = false
	for _, d := range ranges {
		var batches []byte
		end := d.First
		for f, err := range c.walk(d.First, c.End, compacted) {
			if err != nil {
				return nil, err
			}
			if f.Batch == nil || f.First != end || int64(len(batches)) >= min(d.Size, metadataRangeMax) {
				break
			}
			batches = append(batches, f.Batch...)
			end = f.End
		}
		// The batches are written in place, so they must end where the next valid batch starts.
		reachesNextBatch := d.End == 0 || d.End == end
		fits := int64(len(batches)) == d.Size && reachesNextBatch
		if fits {
			found, err := readAt(g, path, d.Position, d.Size)
			if err != nil {
				return nil, err
			}
			fits = resembles(found, batches)
		}
		if !fits {
			left = append(left, d)
			continue
		}
		if invariant.Enabled() {
			invariant.Assert(checkConsecutive(batches, d.First, end))
		}
		aside, err := g.overwrite(path, d.Position, batches)
		if err != nil {
			return nil, err
		}
		out.step(Restore, path, "%s from %s; the corrupt bytes are in %s",
			offsets(d.First, end), c.Name, filepath.Base(aside))
		out.Restored = append(out.Restored, Range{
			Topic: topic.ClusterMetadata, Dir: filepath.Dir(path), First: d.First, Last: end - 1, Source: c.Name,
		})
	}
	return left, nil
}

// checkConsecutive checks that a set consists of valid batches with exactly the offsets [first, end).
func checkConsecutive(set []byte, first, end int64) error {
	next := first
	for len(set) > 0 {
		b, err := record.First(set)
		if err != nil || b.Verify() != nil {
			return fmt.Errorf("the metadata batch that restores offset %d is invalid", next)
		}
		if start, _ := b.FirstOffset(); start != next {
			return fmt.Errorf("the metadata batch that restores offset %d starts at %d", next, start)
		}
		next = b.NextOffset()
		set = set[len(b):]
	}
	if next != end {
		return fmt.Errorf("the restored metadata batches end at offset %d instead of %d", next, end)
	}
	return nil
}

// resembles reports whether corrupt bytes are the remains of some batches: they differ in one byte at most, apart from
// zeros, and what is left is longer than a header. Two histories never agree on that much, because a header has a
// checksum and timestamps.
func resembles(corrupt, batches []byte) bool {
	if len(corrupt) < record.HeaderSize {
		return false
	}
	var changed, confirmed int
	for i, b := range corrupt {
		switch {
		case b == 0:
		case b == batches[i]:
			confirmed++
		default:
			changed++
		}
	}
	const confirmedMin = 20 // the bytes of a header that are not zero
	return changed <= 1 && confirmed >= confirmedMin
}
