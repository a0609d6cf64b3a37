package repair

import (
	"fmt"
	"math"

	"github.com/gregor-kafka/gregor/internal/storage/logmatch"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
)

// A hole is a range of offsets that the log lacks, with the intact batches around it. A source may fill it only if it
// has the same history. Two replicas that have the same batch with the same leader epoch also agree on all earlier
// batches, so the batch after the hole is conclusive. Otherwise each batch of the source must fit what the log still
// knows, and across a restore the log must also confirm it (restored.go).
type hole struct {
	segment.Damage
	before, after record.Batch // nil if unreadable
	header        record.Batch // the start of the corrupt bytes if it looks like the header of a batch, or nil
}

// holeAt collects what the log still knows about a corrupt range. s may be nil if the range has no bytes.
func (j *job) holeAt(s *segment.Segment, d segment.Damage) (h hole, err error) {
	h.Damage = d
	if h.before, err = j.log.batchFrom(d.First - 1); err != nil {
		return h, err
	}
	// If no batch has that offset, batchFrom has returned a later one.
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
	if looksLikeHeader(header, d.First) {
		h.header = header
	}
	return h, err
}

// looksLikeHeader reports whether corrupt bytes are the plausible header of a batch that starts at an offset.
func looksLikeHeader(header record.Batch, offset int64) bool {
	if header.Magic() != 2 || header.BaseOffset() != offset {
		return false
	}
	// Zeroed fields are no evidence. A checksum of 0, for example, resembles that of any batch.
	hasChecksum := logmatch.StampOf(header).CRC != 0
	hasTimestamp := header.MaxTimestamp() > 0
	hasRecords := header.Count() > 0
	return hasChecksum && hasTimestamp && hasRecords
}

// compare compares a local batch, which may be nil, with the batch that a copy has at the same offset.
func (j *job) compare(local record.Batch, c *Copy) (logmatch.Likeness, error) {
	// A marker that replaces a lost one differs from the original, even within one history.
	if local == nil || logmatch.IsSubstitute(local) {
		return logmatch.Unknown, nil
	}
	other, err := c.batchAt(local.LastOffset())
	return logmatch.Compare(local, other, j.config.Compact), err
}

// sharedEnd returns the offset up to which a copy may fill a hole. If that is less than the end of the hole, it also
// returns the reason. Every batch that enters a log from a source has passed this function.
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
		return h.End, "", nil // the logs agree on all earlier batches too
	}
	end = h.End
	switch why := j.whyDiverged(c); {
	case why != "":
		// The next batch may differ, because a restore may have branched off inside the hole.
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
	hasTopicIDs := !j.TopicID.IsZero() && !c.TopicID.IsZero()
	hasCommonBatch := before != logmatch.Unknown
	if found && !hasTopicIDs && !hasCommonBatch {
		j.out.warn("%s: only its name shows that %s is the same partition, "+
			"because there is no topic ID and no common batch to compare", j.Path, c.Name)
	}
	return end, reason, nil
}

func otherBatch(local record.Batch) string {
	return fmt.Sprintf("it has another batch at offset %d", local.LastOffset())
}

// misfit returns why a batch cannot have been in a hole, or "".
func (j *job) misfit(b record.Batch, h *hole) string {
	replacesHeader := h.header != nil && b.BaseOffset() == h.First
	// Compaction rewrites a batch on each replica at another time, so the headers may differ within one history.
	if replacesHeader && !j.config.Compact && !logmatch.Resembles(h.header, b) {
		return fmt.Sprintf("its batch at offset %d does not resemble the corrupt one", h.First)
	}
	epoch := b.LeaderEpoch()
	if epoch < 0 { // formats v0 and v1 have no leader epoch
		return ""
	}
	lowest, highest := j.possibleEpochs(b, h)
	if epoch < lowest || epoch > highest {
		return fmt.Sprintf("it has leader epoch %d at offset %d, which does not fit the leader epochs of this log",
			epoch, b.BaseOffset())
	}
	return ""
}

// possibleEpochs returns the lowest and the highest leader epoch that the log can have had in the place of a batch.
func (j *job) possibleEpochs(b record.Batch, h *hole) (lowest, highest int32) {
	highest = math.MaxInt32
	if stored, isLast := j.storedEpoch(b.LastOffset()); stored >= 0 {
		lowest = stored
		mayLackNewest := isLast && !j.dir.Clean // a crash can precede the write of a new epoch
		crossesRestore := j.precedesRestore(stored) && !j.precedesRestore(b.LeaderEpoch())
		mayLackRestore := crossesRestore && j.epochMayBeGuessed(b.LastOffset())
		if !mayLackNewest && !mayLackRestore {
			highest = stored
		}
	}
	// Leader epochs never decrease within a log.
	if h.before != nil {
		lowest = max(lowest, h.before.LeaderEpoch())
	}
	if h.after != nil && h.after.LeaderEpoch() >= 0 {
		highest = min(highest, h.after.LeaderEpoch())
	}
	// The metadata log records an epoch before any batch has it.
	hasNoLocalLimit := h.after == nil && highest == math.MaxInt32
	if hasNoLocalLimit && j.assignment != nil {
		highest = max(lowest, j.assignment.LeaderEpoch)
	}
	return lowest, highest
}

// usablePart returns the part of a copy that may fill a hole, or nil. It warns about the rest.
func (j *job) usablePart(c *Copy, h *hole) (*Copy, error) {
	end, reason, err := j.sharedEnd(c, h)
	if reason != "" {
		j.diverged[c] = true
		j.out.warn("%s: %s is not used from offset %d on, because it has another history: %s",
			j.Path, c.Name, end, reason)
	}
	if err == nil && invariant.Enabled() {
		invariant.Assert(h.checkSharedEnd(c, end, reason))
	}
	if err != nil || end <= h.First {
		return nil, err
	}
	part := *c // other holes may use more of the copy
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

// checkSharedEnd checks that sharedEnd gives a reason whenever it rejects offsets of the hole that the copy has.
func (h *hole) checkSharedEnd(c *Copy, end int64, reason string) error {
	if end < min(h.End, c.End) && reason == "" {
		return fmt.Errorf("%s is not used from offset %d on, without a reason", c.Name, end)
	}
	return nil
}
