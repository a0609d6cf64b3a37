package repair

import (
	"fmt"
	"math"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// A hole is a range of offsets that the log lacks, with the intact batches around it. A source may fill it only if it has
// the same history. Two replicas that have the same batch with the same leader epoch also agree on all earlier batches,
// so the batch after the hole is conclusive. Otherwise each batch of the source must fit what the log still knows.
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
	if header.Magic() == 2 && header.BaseOffset() == d.First && header.CRC() != 0 && header.MaxTimestamp() > 0 && header.Count() > 0 {
		h.header = header
	}
	return h, err
}

// A likeness is the result of comparing a batch with a copy.
type likeness int8

const (
	unknown likeness = iota
	same
	different
)

func (j *job) compare(local record.Batch, c *Copy) (likeness, error) {
	if local == nil || isRepairMarker(local) {
		return unknown, nil
	}
	other, err := c.batchAt(local.LastOffset())
	switch {
	case other == nil:
		return unknown, err
	case other.LastOffset() == local.LastOffset() && other.LeaderEpoch() == local.LeaderEpoch() && other.CRC() == local.CRC():
		return same, nil
	case !j.config.Compact:
		return different, nil
	case local.Magic() < 2 || other.Magic() < 2: // compaction keeps no field of these formats
		return unknown, nil
	case other.LastOffset() != local.LastOffset() || other.LeaderEpoch() != local.LeaderEpoch() || other.ProducerID() != local.ProducerID():
		return different, nil
	case other.Count() == local.Count() && other.Attributes() == local.Attributes() && !hasHorizon(local):
		return different, nil
	}
	return unknown, nil // compaction has changed one of them
}

func hasHorizon(b record.Batch) bool {
	_, ok := b.DeleteHorizon()
	return ok
}

// divergence returns why a copy must not fill a hole, or "".
func (j *job) divergence(c *Copy, h *hole) (string, error) {
	if j.missing { // no file shows where a restore has ended the log
		reason, err := j.precedesRestore(c, c.End-1)
		if reason != "" || err != nil {
			return reason, err
		}
	}
	before, err := j.compare(h.before, c)
	if err != nil {
		return "", err
	}
	after, err := j.compare(h.after, c)
	switch {
	case err != nil:
		return "", err
	case before == different:
		return fmt.Sprintf("it has another batch at offset %d", h.before.LastOffset()), nil
	case after == different:
		return fmt.Sprintf("it has another batch at offset %d", h.after.LastOffset()), nil
	case after == same:
		return "", nil
	}
	found := false
	for f, err := range c.walk(h.First, h.End, j.config.Compact) {
		if err != nil {
			return "", err
		}
		if f.Batch == nil {
			continue
		}
		found = true
		if reason := j.misfit(f.Batch, h); reason != "" {
			return reason, nil
		}
	}
	if found && before == unknown && (j.TopicID.IsZero() || c.TopicID.IsZero()) {
		j.out.warn("%s: only its name shows that %s is the same partition, because there is no topic ID and no common batch to compare", j.Path, c.Name)
	}
	return "", nil
}

// misfit returns why a batch cannot have been in a hole, or "".
func (j *job) misfit(b record.Batch, h *hole) string {
	if was := h.header; was != nil && !j.config.Compact && b.BaseOffset() == h.First && !mayBeCorruptFormOf(was.CRC(), b.CRC()) {
		return fmt.Sprintf("its batch at offset %d does not resemble the corrupt one", h.First)
	}
	epoch := b.LeaderEpoch()
	if epoch < 0 {
		return ""
	}
	lowest, highest := int32(0), int32(math.MaxInt32)
	if stored, last := j.storedEpoch(b.LastOffset()); stored >= 0 {
		lowest = stored
		if !last || j.dir.clean { // after a crash, the file may lack the newest epochs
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
		return fmt.Sprintf("it has leader epoch %d at offset %d, which this log cannot have had there", epoch, b.BaseOffset())
	}
	return ""
}

// mayBeCorruptFormOf reports whether two checksums differ in one byte at most, apart from zeros in the first.
func mayBeCorruptFormOf(found, original uint32) bool {
	changed := 0
	for ; found != 0; found, original = found>>8, original>>8 {
		if byte(found) != 0 && byte(found) != byte(original) {
			changed++
		}
	}
	return changed <= 1
}

// copiesFor returns the copies that may fill a hole, and warns about the others.
func (j *job) copiesFor(h *hole) (usable []*Copy, _ error) {
	for _, c := range j.copies() {
		reason, err := j.divergence(c, h)
		if err != nil {
			return nil, err
		}
		if reason == "" {
			usable = append(usable, c)
			continue
		}
		j.diverged[c] = true
		j.out.warn("%s: %s is not used from offset %d on, because it has another history: %s", j.Path, c.Name, h.First, reason)
	}
	return usable, nil
}
