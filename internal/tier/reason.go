package tier

import (
	"fmt"
	"iter"

	"github.com/gregor-kafka/gregor/internal/storage/remote"
)

// This file has the pure decisions on which all deletions of segments and all moves of the log start offset rest
// (docs/decisions/0043). Each reason is a fact that a user, a setting or a broker has recorded. That a segment, a topic
// or a config is unknown is never one.

// A reason says why remote records may go. It is logged.
type reason string

const (
	noReason reason = ""

	expiredByTime   reason = "retention.ms"
	expiredBySize   reason = "retention.bytes"
	belowLogStart   reason = "log start offset"
	switchedOff     reason = "remote.log.delete.on.disable"
	topicDeleted    reason = "topic deleted"
	deletionStarted reason = "deletion recorded in __remote_log_metadata"
	uploadAbandoned reason = "unfinished upload"
	lossAccepted    reason = AcceptKey
)

// reasonToDelete returns why a segment's objects may be deleted, given that the log starts at p.logStart on all in-sync
// replicas.
func (p *policy) reasonToDelete(seg *remote.Segment) reason {
	unfinished := seg.State == remote.CopyStarted
	switch {
	case seg.State == remote.DeleteStarted:
		// The broker that recorded this state had a reason, and may have deleted some of the objects already.
		return deletionStarted
	case seg.State == remote.DeleteFinished:
		return noReason
	case p.frozen:
		return noReason
	case lastEpoch(seg) > p.leaderEpoch:
		// A later leader wrote it, so this log cannot show whether its records are needed.
		return noReason
	case unfinished && p.mayStillFinish(seg):
		return noReason
	case p.dropAll != noReason:
		return p.dropAll
	case seg.End < p.logStart:
		return belowLogStart
	}
	_, last, live := p.shared(seg)
	endsInLog := live && last == seg.End
	retentionReachedIt := seg.Start <= p.logStart && p.tooOld(seg)
	switch {
	case unfinished && endsInLog:
		// The record that finished it may be lost, but a log without a gap has another copy of all these offsets.
		return uploadAbandoned
	case !live && retentionReachedIt:
		// Another unclean election can bring back discarded records, so they stay as long as retention would keep them.
		return expiredByTime
	}
	return noReason
}

// mayStillFinish reports whether an unfinished upload is within its grace period, or is running on this broker.
func (p *policy) mayStillFinish(seg *remote.Segment) bool {
	return seg.EventTimestamp >= p.abandonedBefore || seg.ID == p.uploading
}

// checkDeletion checks that a new deletion takes no record from the log, and no object from a running upload.
func (p *policy) checkDeletion(seg *remote.Segment) error {
	if seg.State == remote.DeleteStarted {
		return nil
	}
	_, _, live := p.shared(seg)
	isPartOfLog := live && seg.State == remote.CopyFinished
	switch {
	case p.frozen:
		return fmt.Errorf("%v would be deleted while deletion is frozen", seg)
	case isPartOfLog && p.dropAll == noReason:
		return fmt.Errorf("%v would be deleted, but has records of the log that starts at offset %d", seg, p.logStart)
	case seg.State == remote.CopyStarted && seg.ID == p.uploading:
		return fmt.Errorf("%v would be deleted during its upload", seg)
	}
	return nil
}

// reasonToExpire returns why the log start offset may pass the oldest segment. weight is what the segment adds to the
// log's size, and excess by how much that exceeds retention.bytes.
func (p *policy) reasonToExpire(seg *remote.Segment, weight, excess int64) reason {
	switch {
	case p.frozen:
		return noReason
	case p.tooOld(seg):
		return expiredByTime
	case excess > 0 && weight <= excess:
		// As in Kafka, a segment goes only if the rest of the log still has at least retention.bytes.
		return expiredBySize
	}
	return noReason
}

// A gap is a range [start, end) of a log that is neither on the replica's disk nor in a finished segment of the
// catalog.
type gap struct{ start, end int64 }

func (g gap) exists() bool { return g.start < g.end }

// firstGap returns the zero gap if the log has none. The segments are ordered by start offset.
func (x *extent) firstGap(segments iter.Seq[remote.Segment]) gap {
	g := gap{start: x.logStart, end: x.localStart}
	for seg := range segments {
		_, last, live := x.shared(&seg)
		if !live || seg.State != remote.CopyFinished {
			continue
		}
		if seg.Start > g.start || !g.exists() {
			g.end = min(g.end, seg.Start)
			break
		}
		g.start = max(g.start, last+1) // the segments of two leaders can overlap
	}
	if !g.exists() {
		return gap{}
	}
	return g
}

// checkGap checks that offsets which are about to be given up are neither local nor in a finished segment.
func (x *extent) checkGap(g gap, segments iter.Seq[remote.Segment]) error {
	if g.start < x.logStart || g.end > x.localStart {
		return fmt.Errorf("the gap [%d, %d) is not within the remote offsets [%d, %d)",
			g.start, g.end, x.logStart, x.localStart)
	}
	for seg := range segments {
		_, last, live := x.shared(&seg)
		isPartOfLog := live && seg.State == remote.CopyFinished
		overlaps := seg.Start < g.end && last >= g.start
		if isPartOfLog && overlaps {
			return fmt.Errorf("the gap [%d, %d) would be given up, but %v has some of its records", g.start, g.end, seg)
		}
	}
	return nil
}

// reasonToSkip returns the part of a gap that may be given up if the bucket does not have it, and why. deletedEnd is
// the offset after the last segment whose deletion the catalog records. A former leader may have deleted that segment
// before this replica saw its log start offset.
func (x *extent) reasonToSkip(g gap, deletedEnd int64, accepted bool) (gap, reason) {
	switch {
	case !g.exists():
		return gap{}, noReason
	case g.start == x.logStart && g.start < deletedEnd:
		// Retention deletes from the start of a log, so it explains no gap elsewhere, and no offset from deletedEnd on.
		return gap{start: g.start, end: min(g.end, deletedEnd)}, deletionStarted
	case accepted:
		return g, lossAccepted
	}
	return gap{}, noReason
}

// lastEpoch returns the leader epoch of a segment's last offset, or -1.
func lastEpoch(seg *remote.Segment) int32 {
	if len(seg.Epochs) == 0 {
		return -1
	}
	return seg.Epochs[len(seg.Epochs)-1].Epoch
}
