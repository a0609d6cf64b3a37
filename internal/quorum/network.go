package quorum

import (
	"crypto/rand"
	"errors"
	"io"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
)

// connect creates the network transport.
func (q *Quorum) connect() *networkTransport {
	q.link = newLink(q.opts.NodeID, q.dialOrTakeOffer)
	q.state.Attach(func() { q.link.Close() }, q.checkOwnDirectory)
	t := &networkTransport{
		NetworkTransport: q.transportOver(q.link),
		q:                q,
		ready:            make(chan struct{}),
		requests:         make(chan raft.RPC),
		acknowledged:     map[raft.ServerAddress]chan acknowledgement{},
		local:            make(chan func()),
	}
	t.watch = newLeaderWatch(t)
	t.offers.process = rand.Text()
	q.done.Go(t.receive)
	return t
}

func (q *Quorum) transportOver(l *link) *raft.NetworkTransport {
	return raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream:          l,
		MaxPool:         idleMax,
		Timeout:         q.opts.peers.RequestTimeout,
		MaxRPCsInFlight: 1,                     // no pipelining, so that every response passes through AppendEntries
		Logger:          hclog.NewNullLogger(), // raft logs the same failures, and names the voter
	})
}

// A networkTransport extends raft's transport. It closes its idle connections on Close, resumes replication at once
// when a voter returns, and notifies followers of commits without delay.
type networkTransport struct {
	*raft.NetworkTransport
	q        *Quorum
	ready    chan struct{} // closed once q.raft is set
	requests chan raft.RPC // inbound requests for raft
	blocked  atomic.Bool   // raft did not accept the last request in time
	local    chan func()   // see betweenRequests
	contacts contacts
	watch    *leaderWatch // nil without fast failover

	resignation    resignation
	offers         offers
	electionLogged atomic.Uint64 // see logElection
	installing     atomic.Bool   // see beginInstall

	preVote atomic.Pointer[raft.RequestPreVoteRequest] // the request of raft's newest pre-vote round

	mu sync.Mutex
	// acknowledged has the newest acknowledgement of each voter, for its notifyCommits goroutine.
	acknowledged map[raft.ServerAddress]chan acknowledgement
}

// An acknowledgement describes the entries that a voter has confirmed.
type acknowledgement struct {
	term                uint64 // the leader's term
	lastIndex, lastTerm uint64
	knownCommit         uint64 // the commit index that the voter knows
}

var errSuspended = errors.New("this node sends no requests while the disk of its metadata log is not responding")

// AppendEntries implements raft.Transport. After a failure it waits until the voter responds again and then retries
// once, because raft doubles its backoff with each failure, up to ten seconds, and a voter that returns would wait for
// that.
func (t *networkTransport) AppendEntries(
	_ raft.ServerID,
	target raft.ServerAddress,
	args *raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse,
) error {
	<-t.ready
	send := func(req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
		return t.appendUnlessSuspended(target, req, resp)
	}
	if isHeartbeat(args) { // raft limits their backoff, and they say nothing about the log
		err := send(args, resp)
		// A suspended node sends no request, so that error is not recorded against the voter.
		if !errors.Is(err, errSuspended) {
			t.contacts.record(t.q.opts.Logger, target, args.Term, err)
		}
		return err
	}
	err := t.q.appendInParts(send, args, resp)
	if err != nil && t.awaitReachable(target, args.Term) {
		err = t.q.appendInParts(send, args, resp)
	}
	if err == nil && resp.Success {
		// The voter has stored all entries of args, because appendInParts removes the others.
		s := acknowledgement{term: args.Term}
		s.lastIndex, s.lastTerm = lastEntryOf(args)
		s.knownCommit = min(args.LeaderCommitIndex, s.lastIndex)
		t.q.replicated(target, s.lastIndex)
		t.acknowledge(target, s)
	}
	return err
}

// appendUnlessSuspended sends nothing while this node is suspended, so that its followers elect another leader.
func (t *networkTransport) appendUnlessSuspended(
	target raft.ServerAddress,
	req *raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse,
) error {
	if t.q.suspended.Load() {
		return errSuspended
	}
	sent := time.Now()
	err := t.appendRetryingStale(target, req, resp)
	if err == nil && resp.Term == req.Term { // a voter that responds with another term does not follow this leader
		t.contacts.recordFollower(target, sent)
	}
	return err
}

func (t *networkTransport) appendRetryingStale(
	target raft.ServerAddress,
	req *raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse,
) error {
	return retryStale(func() error { return t.q.sendAppend(t.NetworkTransport, target, *req, resp) })
}

// appendInParts sends the entries of req in as many requests as it takes to finish each one in time. raft limits only
// their number, but their size, the link and the follower's sync of each entry decide how long a request takes. The
// first part has one entry. The number doubles while responses are quick, and no part exceeds FetchBytes.
//
// If a part fails after others were stored, req is shortened to those entries and the call succeeds.
func (q *Quorum) appendInParts(
	send func(*raft.AppendEntriesRequest, *raft.AppendEntriesResponse) error,
	req *raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse,
) error {
	p := q.opts.peers
	part := *req
	for sent, count := 0, 1; ; {
		part.Entries = firstEntries(req.Entries[sent:], count, p.FetchBytes)
		last, lastTerm := lastEntryOf(&part)
		// With a higher commit index, a follower would also commit later entries of its log, which were not compared.
		part.LeaderCommitIndex = min(req.LeaderCommitIndex, last)
		var partResp raft.AppendEntriesResponse
		began := time.Now()
		err := send(&part, &partResp)
		failed := err != nil || !partResp.Success
		if failed && sent > 0 {
			// raft takes the last entry of req as the voter's progress, and resp is still that of the last stored part.
			req.Entries = req.Entries[:sent]
			return nil
		}
		*resp = partResp
		sent += len(part.Entries)
		if failed || sent == len(req.Entries) {
			return err
		}
		part.PrevLogEntry, part.PrevLogTerm = last, lastTerm
		count = len(part.Entries)
		if time.Since(began) < p.pace() {
			count *= 2
		}
	}
}

// firstEntries returns up to count entries that fit into maxBytes, and the first one whatever its size.
func firstEntries(entries []*raft.Log, count, maxBytes int) []*raft.Log {
	for i, e := range entries {
		maxBytes -= len(e.Data) + len(e.Extensions)
		tooLarge := i > 0 && maxBytes < 0
		if i == count || tooLarge {
			return entries[:i]
		}
	}
	return entries
}

// lastEntryOf returns the entry up to which a follower's log matches the leader's once it has accepted r.
func lastEntryOf(r *raft.AppendEntriesRequest) (index, term uint64) {
	if n := len(r.Entries); n > 0 {
		return r.Entries[n-1].Index, r.Entries[n-1].Term
	}
	return r.PrevLogEntry, r.PrevLogTerm
}

func isHeartbeat(r *raft.AppendEntriesRequest) bool {
	noPosition := r.PrevLogEntry == 0 && r.PrevLogTerm == 0
	return noPosition && len(r.Entries) == 0 && r.LeaderCommitIndex == 0
}

// awaitReachable waits until a voter responds to a heartbeat. It returns false if this node loses the leadership or the
// voter is removed first.
func (t *networkTransport) awaitReachable(target raft.ServerAddress, term uint64) bool {
	q := t.q
	for q.sleep(q.opts.peers.RetryBackoff) {
		if !t.isVoter(target) || !q.raftLeadsIn(term) {
			return false
		}
		heartbeat := &raft.AppendEntriesRequest{RPCHeader: q.header(), Term: term}
		if t.appendUnlessSuspended(target, heartbeat, new(raft.AppendEntriesResponse)) == nil {
			return true
		}
	}
	return false
}

func (t *networkTransport) isVoter(target raft.ServerAddress) bool {
	return slices.ContainsFunc(t.q.log.VoterIDs(), func(id int32) bool { return metalog.AddressOf(id) == target })
}

// InstallSnapshot implements raft.Transport. Like AppendEntries, it returns a failure only when the voter responds
// again.
func (t *networkTransport) InstallSnapshot(
	id raft.ServerID,
	target raft.ServerAddress,
	args *raft.InstallSnapshotRequest,
	resp *raft.InstallSnapshotResponse,
	data io.Reader,
) error {
	<-t.ready
	if err := t.q.positionSnapshot(args); err != nil {
		return err
	}
	err := t.NetworkTransport.InstallSnapshot(id, target, args, resp, data)
	if err != nil {
		t.awaitReachable(target, args.Term)
	}
	return err
}

// acknowledge passes a voter's newest acknowledgement to its notifyCommits goroutine.
func (t *networkTransport) acknowledge(target raft.ServerAddress, s acknowledgement) {
	t.mu.Lock()
	defer t.mu.Unlock()
	newest := t.acknowledged[target]
	if newest == nil {
		newest = make(chan acknowledgement, 1)
		t.acknowledged[target] = newest
		t.q.done.Go(func() { t.notifyCommits(target, newest) })
	}
	// An unread acknowledgement is dropped. Only this method sends, under mu, so the send below cannot block.
	select {
	case <-newest:
	default:
	}
	newest <- s
}

// notifyCommits tells a voter as soon as entries that it has stored are committed. raft would do so only with the next
// entry or after CommitTimeout, and until then the voter's broker would not know that it leads a partition.
func (t *networkTransport) notifyCommits(target raft.ServerAddress, newest <-chan acknowledgement) {
	var s acknowledgement
	q := t.q
	greeted := q.greetings.next()
	for {
		changed := q.machine.changed.next()
		// The voter may commit only entries that it has confirmed. If this log no longer has the last of them, a later
		// leader may have replaced it, and the commit index would then refer to other entries.
		committed := min(q.raft.CommitIndex(), s.lastIndex)
		if committed > s.knownCommit && q.log.Has(s.lastIndex, s.lastTerm) {
			s.knownCommit = committed
			req := &raft.AppendEntriesRequest{
				RPCHeader:         q.header(),
				Term:              s.term,
				PrevLogEntry:      s.lastIndex,
				PrevLogTerm:       s.lastTerm,
				LeaderCommitIndex: committed,
			}
			// A failure does no harm, because raft repeats the commit index later.
			_ = t.appendRetryingStale(target, req, new(raft.AppendEntriesResponse))
		}
		select {
		case s = <-newest:
		case <-changed:
		case <-greeted: // the voter may have restarted, and the commit index is not stored
			greeted = q.greetings.next()
			// A voter that has missed its removal would take the request for a sign that it still follows the log.
			if q.Leads() && q.raftLeadsIn(s.term) && t.isVoter(target) {
				s.knownCommit = 0
			}
		case <-q.link.life.Done():
			return
		}
	}
}

// RequestPreVote implements raft.WithPreVote. It repeats a request that failed or was rejected after each election
// timeout, for as long as raft's round lasts: a round is at least as long as the fetch timeout. It sends none
// while the leaderWatch trusts the leader, because raft's timer also expires when this process was paused.
func (t *networkTransport) RequestPreVote(
	_ raft.ServerID,
	target raft.ServerAddress,
	args *raft.RequestPreVoteRequest,
	resp *raft.RequestPreVoteResponse,
) error {
	<-t.ready
	q := t.q
	t.preVote.Store(args)
	for {
		err := errLeaderTrusted
		if t.watch.trusted() == nil {
			err = q.mayStand()
		}
		if err == nil {
			err = t.sendPreVote(target, args, resp)
		}
		// A higher term ends raft's round. Any other rejection may be temporary, because the voter may not have lost
		// its leader yet.
		decided := err == nil && (resp.Granted || resp.Term > args.Term)
		if decided || !q.sleep(jittered(q.opts.peers.ElectionTimeout)) {
			return err
		}
		// The request is obsolete once raft has begun another round, has a leader, or has started the election.
		if t.preVote.Load() != args || q.raft.State() != raft.Candidate || q.raft.CurrentTerm() >= args.Term {
			return err
		}
	}
}

var errLeaderTrusted = errors.New("this node has not lost its leader")

func (t *networkTransport) sendPreVote(
	target raft.ServerAddress,
	args *raft.RequestPreVoteRequest,
	resp *raft.RequestPreVoteResponse,
) error {
	return retryStale(func() error {
		req := t.q.positionPreVote(*args)
		return t.NetworkTransport.RequestPreVote(raft.ServerID(target), target, req, resp)
	})
}

// RequestVote implements raft.Transport. It repeats a request that timed out while the election lasts, because a voter
// with a slow disk may have stored its vote by then.
func (t *networkTransport) RequestVote(
	id raft.ServerID,
	target raft.ServerAddress,
	args *raft.RequestVoteRequest,
	resp *raft.RequestVoteResponse,
) error {
	t.logElection(args)
	<-t.ready
	args = t.q.positionVote(*args)
	round := t.preVote.Load() // raft's next round begins with another pre-vote
	for q := t.q; ; {
		err := retryStale(func() error { return t.NetworkTransport.RequestVote(id, target, args, resp) })
		electionLasts := func() bool {
			return q.raft.State() == raft.Candidate && q.raft.CurrentTerm() == args.Term && t.preVote.Load() == round
		}
		if !errors.Is(err, os.ErrDeadlineExceeded) || !electionLasts() {
			return err
		}
	}
}

// TimeoutNow implements raft.Transport.
func (t *networkTransport) TimeoutNow(
	id raft.ServerID,
	target raft.ServerAddress,
	args *raft.TimeoutNowRequest,
	resp *raft.TimeoutNowResponse,
) error {
	return retryStale(func() error { return t.NetworkTransport.TimeoutNow(id, target, args, resp) })
}

// idleMax is how many idle connections to a voter are kept.
const idleMax = 3

// retryStale repeats a request that failed on a broken connection, because the pool may hold connections to an earlier
// process of the voter. It does not repeat after a timeout or when a new connection could not be opened.
func retryStale(send func() error) (err error) {
	for range idleMax + 1 {
		err = send()
		_, dialFailed := errors.AsType[dialError](err)
		if err == nil || dialFailed || errors.Is(err, os.ErrDeadlineExceeded) {
			break
		}
	}
	return err
}

// Close implements raft.WithClose.
func (t *networkTransport) Close() error {
	err := t.NetworkTransport.Close()
	t.CloseStreams()
	return err
}
