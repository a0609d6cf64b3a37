package replica

import (
	"cmp"
	"errors"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// A PartitionID identifies a partition by topic ID, so it differs after the topic is deleted and recreated.
type PartitionID struct {
	TopicID uuid.UUID
	Index   int32
}

// A followPhase is the stage of replication that a followed partition is in.
type followPhase int8

// The phases of a follower.
const (
	phaseNew        followPhase = iota // the log must be checked before fetching
	phaseTruncating                    // the log must be truncated to the high watermark
	phaseFetching
	phaseLoading // the state at the end of the remote records is being loaded
	phaseFailed  // no fetches until the metadata changes
)

// A fetchState is a follower's position in one partition. It is pure: the time and the log's offsets are passed in.
// (Kafka class PartitionFetchState.)
type fetchState struct {
	LeaderEpoch int32
	assignment  uint32 // see Partition.assignment
	phase       followPhase
	Offset      int64 // the next offset to fetch
	LastEpoch   int32 // leader epoch of the record before Offset, or -1 if unknown
	WaitUntilMs int64 // the partition is not fetched before this time

	comparing  bool // Offset is that of the log's last record, which is to be compared with a source's
	uncompared bool // the leader's log was too short for compareWithLeader

	responded        bool  // a response has been applied
	firstLeaderStart int64 // the log start offset in the first one

	leaderLacksLost bool // the leader never had some committed offsets that this log has lost
}

// newFetchState returns the initial state of a follower in a leader epoch. latestEpoch is the last leader epoch in its
// log. If the log has none, as with old message formats, only the records below the high watermark are known to match
// the leader's.
func newFetchState(leaderEpoch, latestEpoch int32, v *View) fetchState {
	f := fetchState{LeaderEpoch: leaderEpoch, phase: phaseFetching}
	if latestEpoch < 0 && v.End > v.HW {
		f.phase = phaseTruncating
	}
	f.setPosition(NextFetch(latestEpoch, v), latestEpoch)
	return f
}

// setPosition sets the next offset to fetch and the leader epoch of the record before it.
func (f *fetchState) setPosition(offset int64, epoch int32) {
	f.Offset = offset
	f.LastEpoch = epoch
}

// isReady reports whether the partition belongs in the next fetch request.
func (f *fetchState) isReady(nowMs int64) bool {
	return f.phase == phaseFetching && nowMs >= f.WaitUntilMs
}

// A followStep is what a follower does next with one partition.
type followStep int8

// The steps of a follower.
const (
	stepIgnore      followStep = iota // the response belongs to a stale request
	stepAppend                        // append the records, adopt the leader's watermarks
	stepTruncate                      // truncate where the logs diverge (TruncationFor), then fetch again
	stepRestart                       // look up the leader's start and end offsets, and reset (RestartFor)
	stepTieredStart                   // continue after the records in remote storage
	stepWait                          // back off, then fetch again
	stepFail                          // wait for new metadata
	stepStart                         // check the log, and find the first fetch offset

	// This step does not follow from a response.
	stepTieredFinish // restart the log with the remote state that was loaded
)

// stepFor returns what to do with the response to a fetch of fetchOffset in fetchEpoch.
func (f *fetchState) stepFor(fetchEpoch int32, fetchOffset int64, err error, diverging bool) followStep {
	sameRequest := fetchEpoch == f.LeaderEpoch && fetchOffset == f.Offset
	switch {
	case !sameRequest:
		return stepIgnore // the leader has checked a position that the follower no longer has
	case f.phase != phaseFetching:
		return stepIgnore // the partition has been reset, is loading or has failed since the request
	case err == nil && diverging:
		return stepTruncate
	case err == nil && f.uncompared:
		// The expected truncation has not come, because the log of a copy's leader has grown in the same leader epoch.
		// Appending without a comparison could leave the replicas with different records.
		return stepStart
	case err == nil:
		return stepAppend
	case errors.Is(err, commitlog.ErrOffsetOutOfRange):
		return stepRestart
	case errors.Is(err, commitlog.ErrOffsetRemote):
		return stepTieredStart
	case errors.Is(err, ErrFencedLeaderEpoch): // metadata with the later epoch is about to arrive
		return stepFail
	}
	return stepWait
}

// reset returns the partition to phaseNew, so that its log is checked again, no earlier than atMs.
func (f *fetchState) reset(atMs int64) {
	*f = fetchState{LeaderEpoch: f.LeaderEpoch, assignment: f.assignment, WaitUntilMs: atMs}
}

// fail stops fetching the partition until the metadata changes.
func (f *fetchState) fail() { f.phase = phaseFailed }

func (p PartitionID) compare(o PartitionID) int {
	return cmp.Or(uuid.Compare(p.TopicID, o.TopicID), cmp.Compare(p.Index, o.Index))
}
