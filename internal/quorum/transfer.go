package quorum

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
)

// transferLeadership asks a voter that responds and has the whole log to start an election, and waits for the result.
// It returns nil if this node no longer leads.
//
// It sends raft's TimeoutNow request itself instead of calling raft's LeadershipTransfer, for three reasons. That call
// may choose a dead voter. It needs raft's main goroutine, which may be waiting for the disk. And a second call for an
// unreachable voter can block forever, after which raft rejects every proposal (hashicorp/raft issue 696).
func (q *Quorum) transferLeadership() error {
	p := q.opts.peers
	if q.network == nil {
		return errNoPeers
	}
	// Two transfers at once could ask different voters, which would split the vote.
	q.transferring <- struct{}{}
	defer func() { <-q.transferring }()
	patience := min(p.FetchTimeout, p.RequestTimeout) / 2
	// Proposals are held back, so that the successor's log stays complete. A log that cannot be written does not grow.
	if q.unwritable() == nil {
		select {
		case q.proposals.committing <- struct{}{}:
			defer func() { <-q.proposals.committing }()
		case <-time.After(patience):
		}
	}
	term := q.raft.CurrentTerm()
	if !q.raftLeadsIn(term) {
		return nil
	}
	ctx, cancel := context.WithCancel(q.link.life)
	defer cancel()
	errs := []error{errors.New("no other voter that has the whole metadata log took over")}
	for candidates := q.successors(ctx, term); q.raftLeadsIn(term); {
		var voter raft.ServerAddress
		select {
		case voter = <-candidates:
		case <-time.After(patience):
		}
		if voter == "" { // every voter has failed, or no further one has confirmed in time
			return errors.Join(errs...)
		}
		err := q.network.TimeoutNow(
			raft.ServerID(voter),
			voter,
			&raft.TimeoutNowRequest{RPCHeader: q.header()},
			new(raft.TimeoutNowResponse),
		)
		if err != nil {
			errs = append(errs, fmt.Errorf("voter %s: %w", voter, err))
			continue
		}
		q.awaitSuccessor(term, patience)
	}
	return nil
}

// successors returns the other voters in the order in which they confirm that they have the whole log. The channel is
// closed when all of them have confirmed or failed.
func (q *Quorum) successors(ctx context.Context, term uint64) <-chan raft.ServerAddress {
	voters := q.raft.GetConfiguration().Configuration().Servers
	confirmed := make(chan raft.ServerAddress, len(voters))
	var probes sync.WaitGroup
	for _, v := range voters {
		if v.Address == metalog.AddressOf(q.opts.NodeID) {
			continue
		}
		probes.Go(func() {
			if q.awaitCaughtUp(ctx, v.Address, term) {
				confirmed <- v.Address
			}
		})
	}
	q.done.Go(func() {
		probes.Wait()
		close(confirmed)
	})
	return confirmed
}

// awaitCaughtUp reports whether a voter confirms that it has this leader's last entry before a request fails or ctx
// ends.
func (q *Quorum) awaitCaughtUp(ctx context.Context, voter raft.ServerAddress, term uint64) bool {
	for retry := backoff.Fixed(q.opts.peers.pace() / 10); ; {
		// A voter accepts a request without entries only if it has the previous entry.
		req := &raft.AppendEntriesRequest{RPCHeader: q.header(), Term: term, PrevLogEntry: q.raft.LastIndex()}
		resp := new(raft.AppendEntriesResponse)
		var err error
		if req.PrevLogTerm, err = q.termOf(req.PrevLogEntry); err == nil {
			err = q.network.appendRetryingStale(voter, req, resp)
		}
		// A rejection in this term means that the voter is still catching up.
		decided := err != nil || resp.Success || resp.Term > term
		if decided || retry.Wait(ctx) != nil {
			return err == nil && resp.Success
		}
	}
}

// awaitSuccessor waits until the leader of a later term is known, because until then the successor may need this node's
// vote.
func (q *Quorum) awaitSuccessor(term uint64, patience time.Duration) {
	ctx, cancel := context.WithTimeout(q.link.life, patience)
	defer cancel()
	for {
		announced := q.newLeaders.next()
		if uint64(q.announcedLeader().Epoch) > term {
			return
		}
		select {
		case <-announced:
		case <-ctx.Done():
			return
		}
	}
}

// abdicate transfers the leadership because this node cannot do a leader's work, and logs the result.
func (q *Quorum) abdicate(why error) {
	if err := q.transferLeadership(); err != nil {
		q.opts.Logger.Warn("this controller cannot lead the quorum, and the leadership transfer failed",
			"cause", why,
			"err", err,
		)
		return
	}
	q.opts.Logger.Warn("this controller has resigned the leadership of the quorum", "cause", why)
}

// mayTakeOver returns why this node rejects a request to start an election, or nil. The request carries no term, so
// raft would also obey a leader that was deposed long ago.
func (q *Quorum) mayTakeOver(r *raft.TimeoutNowRequest) error {
	if leader, _ := q.raft.LeaderWithID(); leader != raft.ServerAddress(r.Addr) {
		return fmt.Errorf("node %d does not follow node %s", q.opts.NodeID, r.Addr)
	}
	if q.network.resignation.abstains() {
		// Otherwise voters that all are unreachable would pass the leadership around without end.
		return errResigned
	}
	return q.unfitToLead(q.opts.peers.FetchTimeout)
}

// raftLeadsIn reports whether raft leads in a term and no later leader is known, even if this node is suspended.
func (q *Quorum) raftLeadsIn(term uint64) bool {
	return q.raft.State() == raft.Leader && q.raft.CurrentTerm() == term && uint64(q.announcedLeader().Epoch) <= term
}

// An announcement records the last request from the leader of the newest epoch.
type announcement struct {
	LeaderAndEpoch
	at time.Time
}

// announcedLeader returns the newest leader that has sent a request to this node. raft may not have processed that
// request yet. The epoch is 0 if there was none. The ID is -1 once that leader has been silent for the fetch timeout,
// as it is after it has removed this node from the voters.
func (q *Quorum) announcedLeader() LeaderAndEpoch {
	switch a := q.announced.Load(); {
	case a == nil:
		return LeaderAndEpoch{ID: metalog.NoNode}
	case time.Since(a.at) > q.opts.peers.FetchTimeout:
		return LeaderAndEpoch{ID: metalog.NoNode, Epoch: a.Epoch}
	default:
		return a.LeaderAndEpoch
	}
}

// recordAnnouncement records the sender of a request that only a leader sends, and reports whether that is the newest
// leader. It is called by one goroutine.
func (q *Quorum) recordAnnouncement(r *raft.AppendEntriesRequest) bool {
	known := uint64(q.announcedLeader().Epoch)
	id, err := metalog.ParseAddress(raft.ServerAddress(r.Addr))
	deposed := r.Term < known
	invalidEpoch := r.Term >= 1<<31 // an epoch is an int32
	if err != nil || deposed || invalidEpoch {
		return false
	}
	q.announced.Store(&announcement{LeaderAndEpoch{ID: id, Epoch: int32(r.Term)}, time.Now()})
	q.succession.record(id, int32(r.Term))
	if isHeartbeat(r) {
		q.heartbeat.Store(new(time.Now()))
	}
	if r.Term > known {
		q.leaderChanges.wake()
		q.newLeaders.wake()
		q.logLeader(id, int32(r.Term))
	}
	return true
}

// IsActiveVoter reports whether this node leads, or has received a leader's heartbeat within the fetch timeout. A
// leader sends heartbeats only to the voters to which it replicates the log. Neither its other requests nor this node's
// log show that, because a voter can miss the entry that removes it.
func (q *Quorum) IsActiveVoter() bool {
	at := q.heartbeat.Load()
	return q.Leads() || at != nil && time.Since(*at) <= q.opts.peers.FetchTimeout
}

// handOver transfers the leadership, if this node has it, and then closes the connections to the other voters.
func (q *Quorum) handOver() {
	if q.link == nil {
		return
	}
	leads := q.raft != nil && q.raft.State() == raft.Leader
	// A leader whose log has failed has already tried a transfer (see voterLog.StoreLogs and the monitor).
	if leads && q.store.Err() == nil && !q.log.IsOnlyVoter() {
		if err := q.transferLeadership(); err != nil {
			q.opts.Logger.Info("cannot transfer the quorum leadership at shutdown; the other voters will elect a leader after controller.quorum.fetch.timeout.ms",
				"err", err,
			)
		}
	}
	q.link.Close()
}
