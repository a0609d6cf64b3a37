package catalog

import (
	"iter"
	"math"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
)

// A View is an immutable snapshot of the remote segments of one partition. Its methods may be called concurrently.
// Callers must not modify the Epochs and Custom of the segments that it returns.
type View struct {
	partition remote.Partition
	segments  *node
	highest   *node  // an entry for each leader epoch: start is the epoch, and end is its highest offset
	deleted   *entry // see LastDeleted
}

// LastDeleted returns the finished segment with the highest last leader epoch, and then the highest end offset, whose
// deletion has started. It stays known after the deletion has finished, and after the topic was trimmed.
func (v *View) LastDeleted() (remote.Segment, bool) {
	if v.deleted == nil {
		return remote.Segment{}, false
	}
	return v.segment(v.deleted), true
}

// Partition returns the partition that v describes.
func (v *View) Partition() remote.Partition { return v.partition }

// Len returns the number of segments in all states.
func (v *View) Len() int { return v.segments.len() }

// Finished returns the number and the total size of the finished segments, including those of other lineages.
func (v *View) Finished() (segments int, bytes int64) {
	if v.segments == nil {
		return 0, 0
	}
	return v.segments.finished, v.segments.bytes
}

func (v *View) segment(e *entry) remote.Segment {
	return e.segment(v.partition, new([1]checkpoint.EpochEntry))
}

// All returns the segments in all states, by start offset.
func (v *View) All() iter.Seq[remote.Segment] {
	return func(yield func(remote.Segment) bool) {
		v.segments.ascend(everyNode, func(e *entry) bool { return yield(v.segment(e)) })
	}
}

// Unfinished returns the segments that are being copied or deleted, by start offset. It does not visit the others.
func (v *View) Unfinished() iter.Seq[remote.Segment] {
	return func(yield func(remote.Segment) bool) {
		v.segments.ascend(func(n *node) bool { return n.finished < n.count },
			func(e *entry) bool { return e.state == remote.CopyFinished || yield(v.segment(e)) })
	}
}

// Highest returns the highest offset of a leader epoch that was ever in a finished segment. As in Kafka, it does not
// fall when segments are deleted, but a replay that starts at a checkpoint knows only the segments that existed then.
func (v *View) Highest(epoch int32) (int64, bool) {
	if e := v.highest.get(&entry{start: int64(epoch)}); e != nil {
		return e.end, true
	}
	return -1, false
}

// Find returns a finished segment that has offset in the given leader epoch. If several have, it returns the one that
// reaches farthest in that epoch.
func (v *View) Find(epoch int32, offset int64) (remote.Segment, bool) {
	e, _ := v.covering(offset, LogEpochs{Epochs: []checkpoint.EpochEntry{{Epoch: epoch, StartOffset: offset}}, End: math.MaxInt64})
	if e == nil {
		return remote.Segment{}, false
	}
	return v.segment(e), true
}

// covering returns the finished segment that contains offset and agrees with h for the most offsets from there, and the
// last of these offsets. Of equal segments it prefers one that ends there.
func (v *View) covering(offset int64, h LogEpochs) (best *entry, last int64) {
	v.segments.ascend(func(n *node) bool { return n.end >= offset }, func(e *entry) bool {
		if e.start > offset {
			return false
		}
		if shared := h.sharedEnd(e); shared >= offset && (best == nil || shared > last || shared == last && e.end <= best.end) {
			best, last = e, shared
		}
		return true
	})
	return best, last
}

// TieredEnd returns the highest offset of the log that is in a finished segment, or -1. Records that an unclean election
// has discarded do not count. Unlike in Kafka, deleted segments do not count either, because local retention relies on
// the result after tiering was disabled and enabled again.
func (v *View) TieredEnd(h LogEpochs) int64 {
	end := int64(-1)
	v.segments.descend(func(n *node) bool { return min(n.end, h.End-1) > end && n.first.start < h.End },
		func(e *entry) { end = max(end, h.sharedEnd(e)) })
	return end
}

// Lineage returns the finished segments that cover the log from an offset on, in order. It omits a segment that has no
// offsets beyond the previous one. Consecutive segments may overlap, and have a gap if no segment has those offsets.
//
// After an unclean election, the only copy of some offsets can be in a segment that continues with discarded records.
// Lineage includes such a segment, so a reader must stop at LogEpochs.SharedEnd.
func (v *View) Lineage(h LogEpochs, from int64) iter.Seq[remote.Segment] {
	return v.LineageSince(h, from, math.MinInt64)
}

// LineageSince is like Lineage, but considers only segments whose maximum timestamp is at least timestamp. It does not
// visit the others.
func (v *View) LineageSince(h LogEpochs, from, timestamp int64) iter.Seq[remote.Segment] {
	return func(yield func(remote.Segment) bool) {
		for next := max(from, 0); ; {
			var first *entry
			v.segments.ascend(func(n *node) bool { return n.end >= next && n.maxTimestamp >= timestamp }, func(e *entry) bool {
				if e.maxTimestamp >= timestamp && h.sharedEnd(e) >= next {
					first = e
				}
				return first == nil && e.start < h.End
			})
			if first == nil {
				return
			}
			e, last := v.covering(max(next, first.start), h)
			if e.maxTimestamp < timestamp {
				e, last = first, h.sharedEnd(first)
			}
			if !yield(v.segment(e)) {
				return
			}
			next = last + 1
		}
	}
}

// InLineage is LogEpochs.InLineage.
func (v *View) InLineage(h LogEpochs, s *remote.Segment) bool { return h.InLineage(s) }
