package quorum

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"time"

	"github.com/hashicorp/raft"

	"github.com/gregor-kafka/gregor/internal/config/mode"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
)

// standaloneTimeout is the value of raft's timers on a standalone node. That node is elected on request and receives no
// heartbeats, so the timers only have to be long.
const standaloneTimeout = time.Minute

// electionWait limits how long the only voter waits for its own election, which normally takes milliseconds.
const electionWait = 30 * time.Second

// raftConfig returns the raft settings that are the same in all modes.
func (q *Quorum) raftConfig() *raft.Config {
	conf := raft.DefaultConfig()
	conf.LocalID = raft.ServerID(metalog.AddressOf(q.opts.NodeID))
	// This package triggers the snapshots.
	conf.SnapshotThreshold = math.MaxUint64
	conf.SnapshotInterval = 24 * time.Hour
	conf.TrailingLogs = 0
	conf.NoSnapshotRestoreOnStart = true // Read has loaded the snapshot
	conf.NoLegacyTelemetry = true
	conf.NotifyCh = q.notify
	conf.Logger = newRaftLogger(q.opts.Logger, q.opts.Now)
	return conf
}

// startStandalone starts raft without a network and elects this node.
func (q *Quorum) startStandalone() error {
	conf := q.raftConfig()
	conf.HeartbeatTimeout = standaloneTimeout
	conf.ElectionTimeout = standaloneTimeout
	conf.LeaderLeaseTimeout = standaloneTimeout
	transport := newStandaloneTransport(metalog.AddressOf(q.opts.NodeID))
	var err error
	if q.raft, err = raft.NewRaft(conf, q.machine, q.log, q.state, q.snapshots, transport); err != nil {
		return err
	}
	transport.electNow(conf.LocalID)
	if err := q.awaitElection(); err != nil {
		return err
	}
	if err := q.raft.VerifyLeader().Error(); err != nil { // waits until the first batch of the term is written
		return q.explain(err)
	}
	q.beginEpoch(int32(q.raft.CurrentTerm()))
	q.startBackground()
	return q.finishRecovery()
}

// awaitElection waits until the only voter has elected itself.
func (q *Quorum) awaitElection() error {
	timer := time.NewTimer(electionWait)
	defer timer.Stop()
	select {
	case <-q.notify:
		return nil
	case <-q.store.Failed():
		return q.store.Err()
	case <-timer.C:
		return fmt.Errorf("this node is the only voter but was not elected within %v", electionWait)
	}
}

// finishRecovery waits until raft has processed the existing log, and then completes what a crash left unfinished.
func (q *Quorum) finishRecovery() error {
	select {
	case <-q.caughtUp:
	case <-q.store.Failed():
		return q.store.Err()
	}
	q.log.ReleaseReplayed()
	return q.completePrevious(context.Background())
}

// startVoter starts raft on a controller that can have peers. Unless this node is the only voter, it returns before a
// leader is known, and no batch is applied before a leader has committed it: the end of the log may still be truncated.
func (q *Quorum) startVoter() error {
	p := q.opts.peers
	conf := q.raftConfig()
	p.configure(conf)
	conf.TrailingLogs = p.trailing
	conf.ShutdownOnRemove = false // a removed voter continues as a learner
	// A restored snapshot names no voters, so they are chosen as for a new cluster.
	if q.store.IsNew() || metalog.IsRestored(q.opts.FS, q.opts.Dir) {
		if err := q.setInitialVoters(); err != nil {
			return err
		}
	}
	if err := q.startRaft(conf); err != nil {
		return err
	}
	if q.mode == mode.OnlyVoter {
		if err := q.leadAtOnce(); err != nil {
			return err
		}
	}
	q.log.ReleaseReplayed()
	q.startBackground()
	if q.network != nil {
		q.startAdmission()
		q.done.Go((&monitor{q: q}).run)
		q.done.Go(q.offerWhileLeaderless)
		if w := q.network.watch; w != nil {
			q.done.Go(w.run)
			q.done.Go(w.probeOnDoubt)
			q.greetVoters()
		}
	}
	return nil
}

func (q *Quorum) startRaft(conf *raft.Config) (err error) {
	p := q.opts.peers
	transport := p.transport
	if transport == nil {
		q.network = q.connect()
		defer close(q.network.ready)
		transport = q.network
	}
	logs := voterLog{q.log, q}
	stable := termReporter{q.state, &q.leaderChanges}
	q.raft, err = raft.NewRaft(conf, q.machine, logs, stable, q.snapshots, voteRecorder{transport, q.log})
	if err == nil {
		q.observeRaft()
	}
	return err
}

// leadAtOnce elects the only voter without waiting for a timeout.
func (q *Quorum) leadAtOnce() error {
	if err := cmp.Or(q.checkLeaderNow(), q.awaitElection()); err != nil {
		return err
	}
	return q.changeLeadership(true)
}

// startBackground starts a voter's goroutines. They are separate so that a slow snapshot does not delay a new leader.
func (q *Quorum) startBackground() {
	q.done.Go(q.maintainFiles)
	q.done.Go(q.followRaft)
}
