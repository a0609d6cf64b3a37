package tier

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// An extent describes a log for the decisions about its remote segments.
type extent struct {
	logStart, localStart, end int64
	epochs                    []checkpoint.EpochEntry
}

// shared returns the first and the last offset at which a segment has the records of this log. ok is false if there are
// none, because the segment is below the log start offset or an unclean election has discarded its records. Such an
// election can also discard only the end of a segment.
func (x *extent) shared(seg *remote.Segment) (first, last int64, ok bool) {
	for i, e := range seg.Epochs {
		j, found := slices.BinarySearchFunc(x.epochs, e.Epoch, func(own checkpoint.EpochEntry, epoch int32) int {
			return cmp.Compare(own.Epoch, epoch)
		})
		if !found {
			continue
		}
		// One leader writes all records of an epoch, so the two agree at the offsets that both assign to that epoch.
		from := max(e.StartOffset, x.epochs[j].StartOffset, x.logStart)
		to := min(seg.End, x.end-1)
		if i+1 < len(seg.Epochs) {
			to = min(to, seg.Epochs[i+1].StartOffset-1)
		}
		if j+1 < len(x.epochs) {
			to = min(to, x.epochs[j+1].StartOffset-1)
		}
		if from > to {
			continue
		}
		if !ok {
			first = from
		}
		last = to
		ok = true
	}
	return first, last, ok
}

// A policy is the input to remote retention, other than the segments.
type policy struct {
	extent
	now         time.Time
	leaderEpoch int32

	retentionMs, retentionBytes int64 // negative: no limit
	pendingBytes                int64 // of the local segments above the tiered end

	clockSuspect bool  // the node may delete nothing by time; see hold.TrustClock
	leadsSinceMs int64 // when this broker became the leader

	dropAll reason // why all segments go, or noReason
	frozen  bool   // the log, the metadata and the catalog disagree

	// abandonedBefore is the time in milliseconds before which an unfinished upload must have begun to be deleted.
	abandonedBefore int64
	uploading       uuid.UUID // the upload that is running on this broker
}

// A plan is the outcome of remote retention for one partition.
type plan struct {
	logStart int64  // the new log start offset, which is at least the old one
	reason   reason // for the last step of logStart

	bytes int64 // of the finished segments that hold records of the log

	// dueSegments and dueBytes count the segments that may be deleted once the log starts at logStart.
	dueSegments int
	dueBytes    int64

	oldest *remote.Segment // the first segment that is retained, or nil
	excess int64           // by how much the log will still exceed retention.bytes
}

// plan applies the retention limits to the segments, which are ordered by start offset.
func (p *policy) plan(segments iter.Seq[remote.Segment]) plan {
	out := plan{logStart: p.logStart}
	p.eachLive(segments, func(_ *remote.Segment, _, _, weight int64) bool {
		out.bytes += weight
		return true
	})
	if p.dropAll != noReason {
		out.logStart = max(out.logStart, p.localStart)
		out.reason = p.dropAll
	} else {
		p.expire(segments, &out)
	}
	// The segments that the new log start offset passes are due as well.
	after := *p
	after.logStart = out.logStart
	for seg := range segments {
		if after.reasonToDelete(&seg) != noReason {
			out.dueSegments++
			out.dueBytes += seg.Size
		}
	}
	return out
}

// checkPlan checks that a plan which raises the log start offset has a reason, and stays within the log.
func (p *policy) checkPlan(out *plan) error {
	switch {
	case out.reason == noReason:
		return fmt.Errorf("the log start offset would move from %d to %d without a reason", p.logStart, out.logStart)
	case p.frozen && p.dropAll == noReason:
		return fmt.Errorf("retention would move the log start offset to %d while deletion is frozen", out.logStart)
	case out.logStart > p.end:
		return fmt.Errorf("the log start offset %d would be after the log end offset %d", out.logStart, p.end)
	}
	return nil
}

// expire moves the plan's log start offset past the oldest segments that exceed a limit.
func (p *policy) expire(segments iter.Seq[remote.Segment], out *plan) {
	if p.retentionBytes >= 0 {
		// The limit is for the whole log, so the records that are only local count too.
		out.excess = out.bytes + p.pendingBytes - p.retentionBytes
	}
	p.eachLive(segments, func(seg *remote.Segment, _, last, weight int64) bool {
		why := p.reasonToExpire(seg, weight, out.excess)
		// A segment that the log start offset has passed needs no reason, because it has no record left to keep.
		isPassed := last < out.logStart
		if !isPassed && why == noReason {
			out.oldest = new(*seg)
			return false
		}
		out.reason = cmp.Or(why, out.reason)
		out.logStart = max(out.logStart, last+1)
		out.excess -= weight
		return true
	})
}

// eachLive calls f, until it returns false, for the finished segments that hold records of the log. weight is the part
// of the segment's size that it adds to the log, estimated from its offsets. It excludes the records that earlier
// segments also have, because two leaders have uploaded the same range, and those that an unclean election has
// discarded.
func (p *policy) eachLive(
	segments iter.Seq[remote.Segment], f func(seg *remote.Segment, first, last, weight int64) bool,
) {
	covered := int64(-1)
	var seg remote.Segment // outside the loop, so that it is allocated once
	for seg = range segments {
		if seg.State != remote.CopyFinished {
			continue
		}
		first, last, ok := p.shared(&seg)
		if !ok {
			continue
		}
		var weight int64
		if last > covered {
			added := last - max(covered, seg.Start-1)
			covered = last
			weight = seg.Size
			if all := seg.End - seg.Start + 1; added < all {
				weight = int64(float64(seg.Size) * float64(added) / float64(all))
			}
		}
		if !f(&seg, first, last, weight) {
			return
		}
	}
}

// tooOld reports whether retention.ms has passed for a segment, by a clock that this broker trusts.
func (p *policy) tooOld(seg *remote.Segment) bool {
	return !p.clockSuspect && p.age(seg).Expired(p.retentionMs, p.now)
}

// uploadLeadMax is by how much the time of an upload may be in the future and still count.
const uploadLeadMax = 24 * time.Hour

// age returns the times from which retention.ms counts. The catalog does not store when the records arrived, so the
// time of the upload stands for it.
func (p *policy) age(seg *remote.Segment) commitlog.Age {
	age := commitlog.Age{Largest: newest(seg), Arrived: seg.EventTimestamp}
	if age.Arrived > p.now.Add(uploadLeadMax).UnixMilli() { // a former leader's wrong clock must not keep it for years
		age.Arrived = p.leadsSinceMs
	}
	return age
}

// late returns the oldest segment that a plan retains if only its upload keeps it, and an operator should know that.
func (p *policy) late(out *plan) *commitlog.LateSegment {
	if out.oldest == nil {
		return nil
	}
	s := commitlog.LateSegment{Age: p.age(out.oldest), Base: out.oldest.Start, End: out.oldest.End + 1}
	if !s.IsNotable(p.retentionMs, p.now) {
		return nil
	}
	return &s
}

// newest returns the largest timestamp of a segment in milliseconds, or the time of its upload if it has none.
func newest(seg *remote.Segment) int64 {
	if seg.MaxTimestamp < 0 {
		return seg.EventTimestamp
	}
	return seg.MaxTimestamp
}

// explain says why the oldest remote segment is not deleted yet.
func (p *policy) explain(out *plan) string {
	switch {
	case p.frozen:
		return "deletion is frozen; gregor cluster health names the cause and the remedy"
	case out.dueSegments > 0:
		return fmt.Sprintf("deleting %s, after the in-sync and eligible replicas have moved their log start to %d",
			human.Count(out.dueSegments, "segment"), out.logStart)
	case out.oldest == nil:
		return ""
	}
	bySize := "retention.bytes is unlimited"
	if p.retentionBytes >= 0 {
		bySize = "retention.bytes expires it after " + human.Bytes(max(out.oldest.Size-out.excess, 1)) + " more"
	}
	return fmt.Sprintf("the oldest segment has offsets %d to %d; %s, and %s",
		out.oldest.Start, out.oldest.End, p.explainTime(out.oldest), bySize)
}

// explainTime says when retention.ms expires a segment.
func (p *policy) explainTime(seg *remote.Segment) string {
	switch {
	case p.retentionMs < 0:
		return "retention.ms is unlimited"
	case p.clockSuspect:
		return "retention.ms waits until this broker's clock agrees with the other nodes"
	}
	const century = 100 * 365 * 24 * 3600_000 // keeps the sum within a Duration
	left := min(p.retentionMs, century) + min(p.age(seg).Since(p.retentionMs)-p.now.UnixMilli(), century)
	return "retention.ms expires it in " + human.Duration(time.Duration(left)*time.Millisecond)
}
