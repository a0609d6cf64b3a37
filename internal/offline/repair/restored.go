package repair

import (
	"slices"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum/lineage"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/logmatch"
	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// A restore makes a log diverge. The new cluster keeps the cluster ID and the topic ID, and writes other records at the
// offsets that the restore has left out. Only the history ID shows that a copy is from the same branch. Any other copy
// may supply a batch only if a local checksum matches it or the batch after the hole. Leader epochs prove nothing,
// because both branches can have the same ones, and their file may have been rebuilt or copied.

// currentEpoch returns the newest leader epoch that the partition is known to have had.
func (j *job) currentEpoch() int32 {
	if j.assignment != nil {
		return j.assignment.LeaderEpoch
	}
	epoch := int32(-1)
	if n := len(j.epochs); n > 0 {
		epoch = j.epochs[n-1].Epoch
	}
	if j.hasRestoreNote() {
		epoch = max(epoch, metadata.JumpedEpochMin)
	}
	return epoch
}

func (j *job) hasRestoreNote() bool {
	return slices.ContainsFunc(j.dir.node, func(d *logDir) bool { return exists(j.fs, d.File(checkpoint.Restore)) })
}

// precedesRestore reports whether a leader epoch is from before the partition's last restore. It does not depend on the
// restore's note, which a broker that has joined later lacks.
func (j *job) precedesRestore(epoch int32) bool {
	return epoch < metadata.EpochBeforeJump(j.currentEpoch())
}

// wasRestored reports whether the topic may have come from a restore. A partition that was added since has low epochs,
// so the others count too. A topic that was created since has an ID that no earlier history has.
func (j *job) wasRestored() bool {
	isRestored := func(t *metadata.Topic) bool {
		return slices.ContainsFunc(t.Partitions, func(p *metadata.Partition) bool {
			return p != nil && p.LeaderEpoch >= metadata.JumpedEpochMin
		})
	}
	if j.assignment != nil {
		return isRestored(j.dir.image.Topic(j.Partition.Topic))
	}
	if j.hasRestoreNote() || j.currentEpoch() >= metadata.JumpedEpochMin {
		return true
	}
	return j.dir.image != nil && slices.ContainsFunc(slices.Collect(j.dir.image.Topics()), isRestored)
}

// whyDiverged returns why a copy may be from the other branch of a restore, or "".
func (j *job) whyDiverged(c *Copy) string {
	own := ""
	if j.dir.image != nil {
		own = lineage.Of(j.dir.image).ID
	}
	other, epoch := c.history(j.Partition.Partition)
	switch {
	case differ(own, other):
		return "a restore lies between its cluster and this one"
	case j.assignment != nil && j.precedesRestore(epoch):
		return "it is from before this directory was restored, recovered or mirrored"
	case c.Unread && j.wasRestored():
		return "it could not read this partition, so it may have records from before this directory was restored, " +
			"recovered or mirrored"
	case (own == "" || other == "") && j.wasRestored():
		return "no metadata log or history ID shows whether it is from before this directory was restored, " +
			"recovered or mirrored"
	}
	return ""
}

// history returns the history ID of the copy's cluster, or "", and the newest leader epoch that its source knows for
// the partition with an index.
func (c *Copy) history(index int32) (id string, epoch int32) {
	image := c.source.metadata()
	if image == nil {
		return c.HistoryID, c.Epoch
	}
	epoch = c.Epoch
	t := image.TopicByID(c.TopicID)
	if t != nil && int(index) < len(t.Partitions) && t.Partitions[index] != nil {
		epoch = max(epoch, t.Partitions[index].LeaderEpoch)
	}
	return lineage.Of(image).ID, epoch
}

// differ reports whether two values are both known and not equal.
func differ[T comparable](a, b T) bool {
	var unknown T
	return a != b && a != unknown && b != unknown
}

// sameBranchCopies returns the copies that may say something about this log without a batch to compare.
func (j *job) sameBranchCopies() []*Copy {
	return slices.DeleteFunc(slices.Clone(j.copies()), func(c *Copy) bool { return j.whyDiverged(c) != "" })
}

// confirmedEnd returns the offset up to which the local files show that a hole had the batches of a diverged copy.
func (j *job) confirmedEnd(c *Copy, h *hole) (end int64, _ error) {
	end = h.First
	for f, err := range c.walk(h.First, h.End, j.config.Compact) {
		switch {
		case err != nil:
			return h.First, err
		case f.Batch == nil: // compaction in the other branch says nothing about this one
		case h.hadBatch(f.Batch):
			end = f.End
		default:
			return end, nil
		}
	}
	return end, nil
}

// hadBatch reports whether the corrupt bytes begin with the header of a batch.
func (h *hole) hadBatch(b record.Batch) bool {
	was := h.header
	if was == nil || b.BaseOffset() != h.First {
		return false
	}
	if logmatch.SameRecords(was, b) {
		return true
	}
	// The corruption may be in the header itself.
	sameEpoch := was.LeaderEpoch() == b.LeaderEpoch()
	sameTimestamp := was.MaxTimestamp() == b.MaxTimestamp()
	return sameEpoch && sameTimestamp && logmatch.Resembles(was, b)
}

// epochMayBeGuessed reports whether leader-epoch-checkpoint may have been rebuilt after an offset was lost. Such a file
// extends the epoch of the batch before the loss, and has no entry inside the loss.
func (j *job) epochMayBeGuessed(offset int64) bool {
	for _, l := range j.knownLosses {
		if l.First <= offset && offset < l.End {
			return !slices.ContainsFunc(j.epochs, func(e checkpoint.EpochEntry) bool {
				return l.First <= e.StartOffset && e.StartOffset < l.End
			})
		}
	}
	return false
}
