package repair

import (
	"math"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// extend appends the batches that a source has after the log end. After a crash, a log can lose its last records
// without a trace, and their offsets would be used again. A follower gets such records from its leader, so only the log
// of a partition's only replica is extended.
func (j *job) extend() error {
	end := j.log.Offsets().End
	endIsKnown := j.dir.Clean && j.dir.Offset(checkpoint.RecoveryPoints, j.Partition) == end
	mayLackRecords := j.missing || !endIsKnown && j.isOnlyReplica()
	if !mayLackRecords {
		return nil
	}
	var longest *Copy
	for _, c := range j.copies() {
		continuesLog := c.Start <= end && end < c.End
		if j.diverged[c] || !continuesLog {
			continue
		}
		h, err := j.holeAt(nil, segment.Damage{First: end, End: c.End})
		if err != nil {
			return err
		}
		part, err := j.usablePart(c, &h)
		if err != nil {
			return err
		}
		if part != nil && (longest == nil || part.End > longest.End) {
			longest = part
		}
	}
	if longest == nil {
		return nil
	}
	return j.appendFrom(longest, end)
}

// appendFrom appends the batches of a copy from an offset on, until the first one that the copy lacks.
func (j *job) appendFrom(c *Copy, start int64) error {
	end := start
	for f, err := range c.walk(start, c.End, j.config.Compact) {
		if err != nil {
			return err
		}
		if f.Lost || f.First < start {
			j.out.warn("%s: %s continues up to offset %d, but has no usable batch at offset %d",
				j.Path, c.Name, c.End-1, end)
			break
		}
		if f.Batch == nil {
			continue
		}
		end = f.End
		j.result.bytesAdded += int64(len(f.Batch))
		if j.fs.dryRun {
			continue
		}
		// usablePart has compared the leader epochs, so the append need not limit them.
		if _, err := j.log.AppendAsFollower(f.Batch, math.MaxInt32); err != nil {
			return err
		}
	}
	if end > start {
		j.result.end = end
		j.out.step(Restore, j.Path, "%s, after the end of the log, from %s", offsets(start, end), c.Name)
		j.out.Restored = appendRange(j.out.Restored, j.rangeOf(start, end, c.Name))
	}
	return nil
}
