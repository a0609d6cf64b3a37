package quorum

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/gregor-kafka/gregor/internal/config/mode"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
)

// Leads reports whether this node may propose records. A standalone node always may.
func (q *Quorum) Leads() bool {
	return q.mode == mode.Standalone || q.leadsNewestEpoch()
}

// leadsNewestEpoch reports whether this node is the active leader, and has heard of no later one.
func (q *Quorum) leadsNewestEpoch() bool {
	// A successor's request is announced before raft processes it, which can take long if raft waits for the disk.
	return q.leads.Load() && !q.suspended.Load() && q.announcedLeader().Epoch <= q.state.Epoch()
}

// ConfirmLeadership returns ErrNotLeader unless a majority of the voters still follows this node. Leads does not show
// that, because a leader that is cut off learns of its successor only later.
func (q *Quorum) ConfirmLeadership(ctx context.Context) error {
	if q.mode == mode.Standalone {
		return nil
	}
	if !q.Leads() {
		return ErrNotLeader
	}
	verified := make(chan error, 1)
	go func() { verified <- q.raft.VerifyLeader().Error() }() // ends at the latest when this node resigns
	select {
	case <-ctx.Done():
		return ctx.Err()
	case err := <-verified:
		if err != nil {
			return ErrNotLeader
		}
		return nil
	}
}

// Leader returns the leader and the newest epoch. The ID is -1 if no leader is known. Both values are safe to report to
// other nodes. It does not wait for a write or sync, and keeps tracking the leader while this node's disk hangs.
func (q *Quorum) Leader() LeaderAndEpoch {
	if q.mode == mode.Observer {
		return *q.observer.leader.Load()
	}
	l := q.raftLeader()
	suspended := q.suspended.Load()
	switch announced := q.announcedLeader(); {
	case announced.Epoch > l.Epoch: // raft has not processed the new leader's request yet
		l = announced
	case suspended && announced.Epoch == l.Epoch: // raft waits for the disk, so its leader may be out of date
		l = announced
	case suspended && l.ID == q.opts.NodeID: // other nodes must look for the next leader
		l.ID = metalog.NoNode
	}
	if q.mode.Clustered() && l.ID != metalog.NoNode {
		l.Address, _, _ = q.locate(l.ID)
	}
	return l
}

// raftLeader returns raft's leader and the epoch that is on disk. raft forgets its leader before it adopts a newer
// term, so a leader that is read while the epoch stays the same belongs to that epoch.
func (q *Quorum) raftLeader() LeaderAndEpoch {
	epoch := q.state.Epoch()
	address, _ := q.raft.LeaderWithID()
	id, err := metalog.ParseAddress(address)
	if now := q.state.Epoch(); err != nil || now != epoch {
		return LeaderAndEpoch{ID: metalog.NoNode, Epoch: now}
	}
	return LeaderAndEpoch{ID: id, Epoch: epoch}
}

// AwaitActive waits briefly while this node has won an election but does not accept proposals yet. Other nodes learn of
// the election first, and their requests would be rejected and retried after a backoff.
func (q *Quorum) AwaitActive(ctx context.Context) {
	elected := func() bool { return !q.leads.Load() && q.raft.State() == raft.Leader }
	fastFailover := q.network != nil && q.network.watch != nil
	if !fastFailover || !elected() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, q.opts.peers.pace())
	defer cancel()
	for changed := q.LeaderChanged(); elected(); changed = q.LeaderChanged() {
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// ElectionTime returns how long this node had been without a leader when it last became the leader.
func (q *Quorum) ElectionTime() time.Duration { return time.Duration(q.leaderless.Load()) }

// followRaft handles changes of leadership and reports a failure of the log, until Close.
func (q *Quorum) followRaft() {
	failed := q.store.Failed()
	for {
		select {
		case <-q.stop:
			return
		case leads := <-q.notify: // a standalone node loses its leadership only when the log fails
			if q.mode == mode.Standalone {
				continue
			}
			err := q.changeLeadership(leads)
			interrupted := errors.Is(err, ErrNotLeader) || errors.Is(err, ErrClosed)
			if err != nil && !interrupted {
				q.opts.Logger.Error("this controller was elected but cannot become the active controller", "err", err)
			}
		case <-failed:
			failed = nil // the channel stays closed, and OnFailure is called only once
			q.reportFailure()
		}
	}
}

// changeLeadership handles a gained or lost leadership. A new leader accepts proposals only after a barrier has shown
// that all entries of earlier epochs are applied, and after it has finished the previous leader's work.
func (q *Quorum) changeLeadership(leads bool) error {
	if q.leads.Swap(false) {
		q.opts.Logger.Info("this node is no longer the active controller")
	}
	q.progress.reset()
	defer q.machine.changed.wake()
	defer q.leaderChanges.wake()
	if !leads {
		return nil
	}
	// The token makes Close wait, because raft never completes a barrier after its Shutdown.
	select {
	case q.changing <- struct{}{}:
		defer func() { <-q.changing }()
	case <-q.stop:
		return ErrClosed
	}
	epoch := q.raft.CurrentTerm()
	// If the term has changed, this node may have lost and regained the leadership, and the barrier says nothing about
	// the epoch that was read above.
	if err := q.raft.Barrier(0).Error(); err != nil || q.raft.CurrentTerm() != epoch {
		return q.explain(cmp.Or(err, ErrNotLeader))
	}
	q.machine.flush() // the barrier only shows that the entries are queued for the publisher
	if invariant.Enabled() {
		invariant.Assert(q.checkElected(int32(epoch)))
	}
	q.beginEpoch(int32(epoch))
	q.succession.record(q.opts.NodeID, int32(epoch))
	if err := q.completePrevious(context.Background()); err != nil {
		return err
	}
	_, heard, followed := q.Predecessor()
	if !followed {
		heard = q.raft.LastContact()
	}
	if !heard.IsZero() {
		q.leaderless.Store(int64(time.Since(heard)))
	}
	q.leads.Store(true)
	q.opts.Logger.Info("this node is now the active controller (quorum leader)", "epoch", epoch)
	return nil
}

// checkElected checks what must hold before a leader proposes in an epoch. The epoch is in quorum-state, so that a
// restart cannot reuse it. An entry of the epoch is committed, and with it all entries of earlier leaders.
func (q *Quorum) checkElected(epoch int32) error {
	if stored := q.state.Epoch(); stored < epoch {
		return fmt.Errorf("this node leads in epoch %d, but quorum-state has epoch %d", epoch, stored)
	}
	if end, ok := q.log.EndOf(q.raft.CommitIndex()); ok && end.Epoch < epoch {
		return fmt.Errorf("this node leads in epoch %d, but the log is committed only up to %v", epoch, end)
	}
	return nil
}

// logLeader logs that this node has learned of another node's leadership.
func (q *Quorum) logLeader(id, epoch int32) {
	q.opts.Logger.Info("following the active controller (quorum leader)", "leader", id, "epoch", epoch)
}

// completePrevious finishes the work of the previous leader. It aborts an open metadata transaction, and writes the
// bootstrap records or the history ID if the cluster has none yet.
func (q *Quorum) completePrevious(ctx context.Context) error {
	if q.machine.transactionOpen() {
		if err := q.commit(ctx, []metadata.Record{metadata.NewAbortTransactionRecord()}); err != nil {
			return err
		}
	}
	if q.Image().Feature(metadata.MetadataVersion) != 0 {
		return q.addHistoryID(ctx)
	}
	records, err := q.bootstrapRecords()
	if err != nil {
		return err
	}
	return q.commit(ctx, records)
}

// commit proposes records that form or end a transaction, and waits for them. It is called before any other proposal is
// accepted.
func (q *Quorum) commit(ctx context.Context, records []metadata.Record) error {
	// Nothing wakes this broadcast. The wait continues during a suspension, because the proposal is not retried.
	wait, err := q.submit(ctx, q.Tail(), Tail{}, records, new(broadcast))
	if err != nil {
		return err
	}
	return wait(ctx)
}
