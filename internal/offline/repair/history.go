package repair

import (
	"fmt"
	"math"

	"github.com/gregor-kafka/gregor/internal/storage/logmatch"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// A hole is a range of offsets that the log lacks, with the intact batches around it. A source may fill it only if it has
// the same history. Two replicas that have the same batch with the same leader epoch also agree on all earlier batches,
// so the batch after the hole is conclusive. Otherwise each batch of the source must fit what the log still knows, and
// across a restore the log must also confirm it (restored.go).
type hole struct {
	segment.Damage
	before, after record.Batch // nil if unreadable
	header        record.Batch // the start of the corrupt bytes if it looks like the header of a batch, or nil
}

func (j *job) holeAt(s *segment.Segment, d segment.Damage) (h hole, err error) {
	h.Damage = d
	if h.before, err = j.log.batchFrom(d.First - 1); err != nil {
		return h, err
	}
	if h.before != nil && h.before.NextOffset() > d.First {
		h.before = nil
	}
	if h.after, err = j.log.batchFrom(d.End); err != nil {
		return h, err
	}
	header := make(record.Batch, record.HeaderSize)
	if d.Size >= record.HeaderSize {
		err = s.ReadBytes(header, d.Position)
	} else if saved, err := readAt(j.fs, asideName(j.corruptStem(d), 1), 0, record.HeaderSize); err == nil {
		header = saved // an earlier repair has set the bytes aside
	}
	if header.Magic() == 2 && header.BaseOffset() == d.First && logmatch.StampOf(header).CRC != 0 && header.MaxTimestamp() > 0 && header.Count() > 0 {
		h.header = header
	}
	return h, err
}

func (j *job) compare(local record.Batch, c *Copy) (logmatch.Likeness, error) {
	if local == nil || logmatch.IsSubstitute(local) {
		return logmatch.Unknown, nil
	}
	other, err := c.batchAt(local.LastOffset())
	return logmatch.Compare(local, other, j.config.Compact), err
}

// sharedEnd returns the offset up to which a copy may fill a hole. If that is less than the end of the hole, it also returns
// the reason. Every batch that enters a log from a source has passed this function.
func (j *job) sharedEnd(c *Copy, h *hole) (end int64, reason string, _ error) {
	before, err := j.compare(h.before, c)
	if err != nil {
		return h.First, "", err
	}
	after, err := j.compare(h.after, c)
	switch {
	case err != nil:
		return h.First, "", err
	case before == logmatch.Different:
		return h.First, otherBatch(h.before), nil
	case after == logmatch.Same:
		return h.End, "", nil
	}
	end = h.End
	switch why := j.whyDiverged(c); {
	case why != "":
		if end, err = j.confirmedEnd(c, h); err != nil {
			return h.First, "", err
		}
		if end < min(h.End, c.End) {
			reason = why + ", and no local file shows that this log had the same records"
		}
	case after == logmatch.Different:
		return h.First, otherBatch(h.after), nil
	}
	found := false
	for f, err := range c.walk(h.First, end, j.config.Compact) {
		if err != nil {
			return h.First, "", err
		}
		if f.Batch == nil {
			continue
		}
		found = true
		if misfit := j.misfit(f.Batch, h); misfit != "" {
			return h.First, misfit, nil
		}
	}
	if found && before == logmatch.Unknown && (j.TopicID.IsZero() || c.TopicID.IsZero()) {
		j.out.warn("%s: only its name shows that %s is the same partition, because there is no topic ID and no common batch to compare", j.Path, c.Name)
	}
	return end, reason, nil
}

func otherBatch(local record.Batch) string {
	return fmt.Sprintf("it has another batch at offset %d", local.LastOffset())
}

// misfit returns why a batch cannot have been in a hole, or "".
func (j *job) misfit(b record.Batch, h *hole) string {
	if was := h.header; was != nil && !j.config.Compact && b.BaseOffset() == h.First && !logmatch.Resembles(was, b) {
		return fmt.Sprintf("its batch at offset %d does not resemble the corrupt one", h.First)
	}
	epoch := b.LeaderEpoch()
	if epoch < 0 {
		return ""
	}
	lowest, highest := int32(0), int32(math.MaxInt32)
	if stored, last := j.storedEpoch(b.LastOffset()); stored >= 0 {
		lowest = stored
		mayLackRestore := j.precedesRestore(stored) && !j.precedesRestore(epoch) && j.epochMayBeGuessed(b.LastOffset())
		if (!last || j.dir.Clean) && !mayLackRestore { // after a crash, the file may lack the newest epochs
			highest = stored
		}
	}
	if h.before != nil {
		lowest = max(lowest, h.before.LeaderEpoch())
	}
	if h.after != nil && h.after.LeaderEpoch() >= 0 {
		highest = min(highest, h.after.LeaderEpoch())
	}
	if j.assignment != nil && h.after == nil && highest == math.MaxInt32 {
		highest = max(lowest, j.assignment.LeaderEpoch)
	}
	if epoch < lowest || epoch > highest {
		return fmt.Sprintf("it has leader epoch %d at offset %d, which does not fit the leader epochs of this log", epoch, b.BaseOffset())
	}
	return ""
}

// usablePart returns the part of a copy that may fill a hole, or nil. It warns about the rest.
func (j *job) usablePart(c *Copy, h *hole) (*Copy, error) {
	end, reason, err := j.sharedEnd(c, h)
	if reason != "" {
		j.diverged[c] = true
		j.out.warn("%s: %s is not used from offset %d on, because it has another history: %s", j.Path, c.Name, end, reason)
	}
	if err != nil || end <= h.First {
		return nil, err
	}
	part := *c
	if end < h.End {
		part.End = min(c.End, end)
	}
	return &part, nil
}

// copiesFor returns the parts of the copies that may fill a hole.
func (j *job) copiesFor(h *hole) (usable []*Copy, _ error) {
	for _, c := range j.copies() {
		part, err := j.usablePart(c, h)
		if err != nil {
			return nil, err
		}
		if part != nil {
			usable = append(usable, part)
		}
	}
	return usable, nil
}
