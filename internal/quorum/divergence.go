package quorum

import (
	"errors"
	"time"

	"github.com/hashicorp/raft"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
)

// This file keeps a node from following a leader that lacks committed metadata (docs/decisions/0041).

// errReplacedQuorum is the response to a voter from before a recovery. raft's transport carries only the text, which
// therefore must not change. Unlike a rejection by raft, it does not tell that voter the current epoch.
var errReplacedQuorum = errors.New("a recovery has replaced the quorum that the sender belongs to")

// commitSyncDelay is how long the stored committed offset may stay unsynced.
const commitSyncDelay = time.Second

// recordCommit records that the entry at index is committed. It does not wait for the disk.
func (q *Quorum) recordCommit(index uint64) {
	q.log.Commit(index)
	select {
	case q.commits <- struct{}{}:
	default:
	}
}

// saveCommits stores the committed offset after each commit, until Close.
func (q *Quorum) saveCommits() {
	var syncDue <-chan time.Time
	var err error
	save := func(sync bool) {
		failedBefore := err != nil
		err = q.store.SaveCommitted(sync)
		if err != nil && !failedBefore {
			q.opts.Logger.Warn("cannot store the committed offset of the metadata log", "err", err)
		}
	}
	for {
		select {
		case <-q.commits:
			// A sync for each commit would double the syncs of a metadata change, so one sync covers all commits within
			// commitSyncDelay.
			save(false)
			if syncDue == nil {
				syncDue = time.After(commitSyncDelay)
			}
		case <-syncDue:
			save(true)
			syncDue = nil
		case <-q.stop:
			unsynced := syncDue != nil
			if unsynced || len(q.commits) > 0 {
				save(true)
			}
			return
		}
	}
}

// recoveredAt returns the epoch of the last recovery in this node's log, or 0.
func (q *Quorum) recoveredAt() int32 {
	// A recovery begins at a multiple of RecoveryEpoch(0), so this rounds the committed epoch down to one.
	epoch := metadata.RecoveryEpoch(q.log.Committed().Epoch) - metadata.RecoveryEpoch(0)
	if q.log.Ancestry().Point(OffsetAndEpoch{Epoch: epoch}).Stamp == 0 { // failed elections have raised the epoch
		return 0
	}
	return epoch
}

// screen returns an error for a request of another voter that must not reach raft.
func (q *Quorum) screen(request any) error {
	if err := q.store.Err(); errors.Is(err, metalog.ErrDiverged) {
		return err
	}
	var epoch uint64
	switch r := request.(type) {
	case *raft.AppendEntriesRequest:
		return q.screenLeader(r)
	case *raft.InstallSnapshotRequest:
		epoch = r.LastLogTerm
	case *raft.RequestVoteRequest:
		epoch = r.LastLogTerm
	case *raft.RequestPreVoteRequest:
		epoch = r.LastLogTerm
	default:
		return nil
	}
	// The sender's log ends before the last recovery, so it must neither get a vote nor replace this log.
	if epoch < uint64(q.recoveredAt()) {
		return errReplacedQuorum
	}
	return nil
}

// screenLeader returns an error for a leader from before the last recovery, and fails the store if the current leader
// lacks committed batches of this log.
func (q *Quorum) screenLeader(r *raft.AppendEntriesRequest) error {
	//lint:ignore SA1019 raft no longer reads this field, so it carries gregor's position
	ancestry := ancestryIn(r.Leader)
	recovered := q.recoveredAt()
	// A heartbeat has no ancestry.
	lacksRecovery := len(ancestry) > 0 && ancestry.Since(recovered)[0].Epoch < recovered
	beforeNextRecovery := r.Term < uint64(metadata.RecoveryEpoch(recovered))
	switch {
	case r.Term < uint64(recovered):
		return errReplacedQuorum
	case lacksRecovery && beforeNextRecovery:
		// The replaced quorum has reached this term by elections. CheckLeader would stop this node instead of that
		// leader.
		return errReplacedQuorum
	case r.Term < uint64(q.state.Epoch()):
		return nil // a deposed leader may lack committed entries, and raft rejects it
	}
	return q.log.CheckLeader(ancestry)
}

// stopIfReplaced stops this leader if the error of its request shows that the cluster has continued without it.
func (q *Quorum) stopIfReplaced(voter raft.ServerAddress, err error) error {
	// raft's transport carries only the text of an error, so errors.Is would not match.
	if err != nil && err.Error() == errReplacedQuorum.Error() {
		return q.log.Diverge("a recovery has replaced this node's quorum, according to node " + string(voter))
	}
	return err
}

// An olderLeader is a leader that has kept responding to an observer in an epoch below the one that the observer knows.
type olderLeader struct {
	id, epoch int32
	since     time.Time
}

// checkOlderLeader handles a response that names the leader l. A deposed leader steps down within the fetch timeout, so
// one that stays for much longer has a majority, and the voters have forgotten the observer's epoch. The observer then
// stops, or returns to that leader's epoch, in which the next fetch compares the logs.
func (o *observer) checkOlderLeader(l LeaderAndEpoch, from string) {
	q := o.q
	now := time.Now()
	located, _, _ := q.locate(l.ID)
	switch {
	case l.ID == metalog.NoNode:
		// The response names no leader.
	case l.Epoch < max(1, q.recoveredAt()):
		// There was no response (epoch 0), or a recovery has replaced that leader's quorum.
	case l.Epoch >= o.leader.Load().Epoch:
		o.older = olderLeader{}
	case from != l.Address && from != located:
		// Only the leader's own response counts, because a follower may be out of date.
	case l.ID != o.older.id || l.Epoch != o.older.epoch:
		o.older = olderLeader{id: l.ID, epoch: l.Epoch, since: now}
	case now.Sub(o.older.since) < max(warnInterval, 5*q.opts.peers.FetchTimeout):
		// It may be a deposed leader that has not stepped down yet.
	case l.Epoch < o.endOfEpoch(o.leader.Load().Epoch).Epoch:
		// This log has batches of a later epoch, which that leader cannot have.
		_ = q.log.Diverge("the leader at " + from + " is in an earlier epoch") // the caller checks the store
	default:
		// This node has only heard of the later epoch, so it loses nothing by returning.
		o.leader.Store(&LeaderAndEpoch{ID: metalog.NoNode, Epoch: l.Epoch})
	}
}

// Ancestry returns the ancestry of this node's metadata log. It may wait for the disk.
func (q *Quorum) Ancestry() metalog.Ancestry { return q.log.Ancestry() }

// Halt makes this node store no further metadata. Options.OnFailure then receives the reason.
func (q *Quorum) Halt(reason error) { q.store.Fail(reason) }
