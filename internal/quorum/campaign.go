package quorum

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
)

// A campaign repeats its requests for pre-votes at these intervals.
const (
	pollIntervalMin = 2 * time.Millisecond
	pollIntervalMax = 20 * time.Millisecond
)

// stragglerWait is the least time that a candidate with a majority waits for the other voters, one of which may be the
// better candidate.
const stragglerWait = 20 * time.Millisecond

// A campaign is a follower's attempt to replace a lost leader before raft's timers expire. raft cannot be told to start
// a pre-vote, so the campaign requests the pre-votes itself. With a majority it has raft start the election, in the way
// of a leadership transfer.
//
// All followers lose the leader at about the same time. To avoid a split vote, each yields to a voter with a longer
// log, or with the same log and a lower node id.
//
// A campaign ends when a leader sends a request, the term changes, or raft's own timer starts an election.
type campaign struct {
	w *leaderWatch
	loss
	request *raft.RequestPreVoteRequest

	ended   atomic.Bool
	stood   atomic.Pointer[time.Time] // when this node started the election
	yielded time.Time                 // when a better candidate last requested a pre-vote; belongs to receive
}

// A stance is a voter's response to a request for a pre-vote.
type stance int

const (
	undecided stance = iota // has not responded, or still has a leader
	absent                  // is unreachable
	supports                // has granted the pre-vote
	competes                // has no leader either, but is the better candidate
)

// A pollResult is the newest stance of a voter.
type pollResult struct {
	voter  raft.ServerAddress
	stance stance
}

func (c *campaign) run() {
	t := c.w.t
	q := t.q
	defer c.ended.Store(true)
	var voters []raft.ServerAddress
	t.betweenRequests(func() { voters = c.begin() })
	if len(voters) == 0 {
		return
	}
	ctx, cancel := context.WithCancel(q.link.life)
	defer cancel()
	results := make(chan pollResult)
	for _, voter := range voters {
		q.done.Go(func() { c.poll(ctx, voter, results) })
	}
	stances := map[raft.ServerAddress]stance{}
	ticker := time.NewTicker(pollIntervalMax / 2)
	defer ticker.Stop()
	var majoritySince time.Time
	// The campaign is over once it has started the election, a leader or a new term has appeared, or raft's own timer
	// has made this node a candidate.
	continues := func() bool { return c.stood.Load() == nil && c.isCurrent() && q.raft.State() == raft.Follower }
	for began := time.Now(); continues(); {
		select {
		case r := <-results:
			stances[r.voter] = r.stance
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
		count := c.tally(voters, stances)
		// This node counts itself. An election without a majority of pre-votes would only raise the term, and depose a
		// leader that the other voters still follow.
		hasMajority := 1+count[supports] > (1+len(voters))/2
		if !hasMajority {
			majoritySince = time.Time{}
			continue
		}
		if majoritySince.IsZero() {
			majoritySince = time.Now()
		}
		var wait time.Duration
		switch pace := q.opts.peers.pace(); {
		case count[competes] > 0: // that voter may be unable to win
			wait = 2 * pace
		case count[undecided] > 0: // longer on a slow network
			wait = min(stragglerWait+majoritySince.Sub(began), pace)
		}
		if time.Since(majoritySince) >= wait {
			t.betweenRequests(c.stand)
		}
	}
}

// isCurrent reports whether no leader has sent a request since the loss, and no election has begun.
func (c *campaign) isCurrent() bool {
	q := c.w.t.q
	return q.announced.Load() == c.last && q.raft.CurrentTerm() == uint64(c.last.Epoch)
}

// tally counts the stances of the other voters. The lost leader counts only if it supports this node, so that no
// election waits for it.
func (c *campaign) tally(voters []raft.ServerAddress, stances map[raft.ServerAddress]stance) (count [competes + 1]int) {
	for _, voter := range voters {
		if s := stances[voter]; s == supports || voter != metalog.AddressOf(c.last.ID) {
			count[s]++
		}
	}
	return count
}

// begin marks the leader as lost and has raft forget it, so that this node grants pre-votes. It returns the other
// voters, or nil if this node cannot be a candidate. It runs between requests.
func (c *campaign) begin() (others []raft.ServerAddress) {
	w := c.w
	q := w.t.q
	if w.trusted() != c.last {
		return nil // the loss is stale: the leader has sent another request, or the term has changed
	}
	// These two steps come before the checks below, because a node that cannot be a candidate must still grant
	// pre-votes.
	w.lost.Store(c.last)
	if !c.forgetLeader() {
		return nil
	}
	// A node that cannot write its log, or that other nodes could not reach, would have to resign again.
	if q.unwritable() != nil || w.t.resignation.abstains() {
		return nil
	}
	var err error
	if c.request, err = q.preVoteAfter(c.last.Epoch); err != nil {
		return nil
	}
	// A campaign does not pass through mayStand, so it must itself stop a node whose disk is empty, replaced or
	// outdated. Such nodes can be a majority among themselves.
	lostDisk := q.log.NextOffset() == 0 || q.checkOwnDirectory() != nil
	if lostDisk || q.heldBack() != nil {
		return nil
	}
	voters := q.raft.GetConfiguration().Configuration().Servers
	self := metalog.AddressOf(q.opts.NodeID)
	for _, v := range voters {
		if v.Address != self {
			others = append(others, v.Address)
		}
	}
	if len(others) == len(voters) { // a learner
		return nil
	}
	w.campaign.Store(c)
	return others
}

// forgetLeader makes raft a follower without a leader, and reports whether raft is still in the lost leader's term.
// raft has no method for this, but takes its leader from each heartbeat, so it gets one that has no sender. A heartbeat
// changes neither the log nor the vote, and raft ignores it in a later term.
func (c *campaign) forgetLeader() bool {
	heartbeat := &raft.AppendEntriesRequest{
		ProtocolVersion: raft.ProtocolVersionMax,
		Term:            uint64(c.last.Epoch),
	}
	resp, _ := c.w.t.call(heartbeat).(*raft.AppendEntriesResponse)
	return resp != nil && resp.Success
}

// poll requests a voter's pre-vote repeatedly until ctx ends.
func (c *campaign) poll(ctx context.Context, voter raft.ServerAddress, results chan<- pollResult) {
	retry := backoff.Exponential(pollIntervalMin, pollIntervalMax)
	for ctx.Err() == nil {
		var resp raft.RequestPreVoteResponse
		r := pollResult{voter: voter}
		delay := retry.Next()
		switch err := c.w.t.sendPreVote(voter, c.request, &resp); {
		case err != nil:
			r.stance = absent
			delay = c.w.t.q.opts.peers.RetryBackoff
		case resp.Granted:
			r.stance = supports
		case resp.Term >= c.request.Term: // a voter that has a leader responds with that leader's term
			r.stance = competes
		}
		select {
		case results <- r:
			_ = backoff.Sleep(ctx, delay) // the loop checks ctx
		case <-ctx.Done():
		}
	}
}

// stand has raft start an election, unless the campaign is stale or has yielded. It runs between requests, because
// raft would obey even if it had just voted for another candidate.
func (c *campaign) stand() {
	q := c.w.t.q
	// A better candidate to which this node has yielded gets time to win, because two candidates would split the vote.
	wanted := time.Since(c.yielded) >= c.patience() && c.isCurrent()
	// A node that is closing or cannot write its log could not lead.
	mayStand := wanted && !q.closed.Load() && q.unwritable() == nil
	// This node may have seen a controller with newer metadata since the campaign began.
	if !mayStand || q.heldBack() != nil || !c.forgetLeader() {
		return
	}
	c.stood.Store(new(time.Now()))
	c.w.t.call(&raft.TimeoutNowRequest{RPCHeader: q.header()})
}

// patience is how long a candidate is given to win before others compete with it.
func (c *campaign) patience() time.Duration {
	q := c.w.t.q
	return 4*q.opts.peers.pace() + q.disk.electionTime()
}

// outranks reports whether this node rejects another voter's request for a pre-vote because it is the better candidate.
// If it is not, it yields. It is called by receive.
func (c *campaign) outranks(r *raft.RequestPreVoteRequest) bool {
	own := c.request
	if stood := c.stood.Load(); stood != nil {
		// This node's election is running, and a second candidate for the same term would split the vote.
		return r.Term == own.Term && time.Since(*stood) < c.patience()
	}
	other, err := metalog.ParseAddress(raft.ServerAddress(r.Addr))
	// Only candidates for the same term compete. A campaign that has ended must not block the voter that remains.
	if err != nil || r.Term != own.Term || c.ended.Load() {
		return false
	}
	sameLog := own.LastLogTerm == r.LastLogTerm && own.LastLogIndex == r.LastLogIndex
	ownEnd := []uint64{own.LastLogTerm, own.LastLogIndex}
	longerLog := slices.Compare(ownEnd, []uint64{r.LastLogTerm, r.LastLogIndex}) > 0
	winsTie := sameLog && c.w.t.q.opts.NodeID < other
	if longerLog || winsTie {
		return true
	}
	c.yielded = time.Now()
	return false
}

// screenPreVote returns the rejection of another voter's request for a pre-vote, or nil if raft decides. It never
// grants one. w may be nil.
func (w *leaderWatch) screenPreVote(r *raft.RequestPreVoteRequest) *raft.RequestPreVoteResponse {
	if w == nil {
		return nil
	}
	// A voter that still trusts its leader does not help to depose it. The request suggests that the leader has failed,
	// so it is probed. The rejection has the leader's term, which poll reads as undecided.
	if leader := w.trusted(); leader != nil && metalog.AddressOf(leader.ID) != raft.ServerAddress(r.Addr) {
		w.doubt()
		return &raft.RequestPreVoteResponse{RPCHeader: w.t.q.header(), Term: uint64(leader.Epoch)}
	}
	// This rejection has the requested term, which poll reads as a competing candidate.
	if c := w.campaign.Load(); c != nil && c.outranks(r) {
		return &raft.RequestPreVoteResponse{RPCHeader: w.t.q.header(), Term: r.Term}
	}
	return nil
}

// preVoteAfter returns this node's request for a pre-vote in the epoch after the given one.
func (q *Quorum) preVoteAfter(epoch int32) (r *raft.RequestPreVoteRequest, err error) {
	r = &raft.RequestPreVoteRequest{RPCHeader: q.header(), Term: uint64(epoch) + 1, LastLogIndex: q.raft.LastIndex()}
	r.LastLogTerm, err = q.termOf(r.LastLogIndex)
	return r, err
}

// logElection logs why this node requests votes, once per term.
func (t *networkTransport) logElection(r *raft.RequestVoteRequest) {
	if t.electionLogged.Swap(r.Term) == r.Term {
		return
	}
	cause := "a majority of the voters has no leader"
	if r.LeadershipTransfer {
		cause = "the leader has resigned in favor of this node"
	}
	attrs := []any{"epoch", r.Term}
	if t.watch != nil {
		if c := t.watch.campaign.Load(); c != nil && c.stood.Load() != nil && c.request.Term == r.Term {
			cause = c.cause
			attrs = append(attrs, "leader", c.last.ID)
		}
	}
	t.q.opts.Logger.Info("starting an election of the active controller", append(attrs, "cause", cause)...)
}
