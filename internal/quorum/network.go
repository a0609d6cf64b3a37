package quorum

import (
	"context"
	"errors"
	"io"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// connect makes the transport over connections.
func (q *Quorum) connect() *networkTransport {
	q.link = newLink(q.opts.NodeID, q.dial)
	q.state.silence = func() { q.link.Close() }
	t := &networkTransport{
		NetworkTransport: q.transportOver(q.link), q: q, ready: make(chan struct{}), requests: make(chan raft.RPC), stored: map[raft.ServerAddress]chan stored{},
	}
	q.done.Go(t.receive)
	return t
}

func (q *Quorum) transportOver(l *link) *raft.NetworkTransport {
	return raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: l, MaxPool: idleMax, Timeout: q.opts.peers.RequestTimeout,
		MaxRPCsInFlight: 1,                     // no pipelines: every answer passes AppendEntries
		Logger:          hclog.NewNullLogger(), // what fails raft says, too, and it says who
	})
}

// A networkTransport is raft's, which forgets its idle connections when it is closed, does not make a voter wait
// that is back, and tells of commits at once.
type networkTransport struct {
	*raft.NetworkTransport
	q        *Quorum
	ready    chan struct{} // closed when q has its raft
	requests chan raft.RPC // for raft

	mu     sync.Mutex
	stored map[raft.ServerAddress]chan stored // of each voter's goroutine tellCommits; holds the newest
}

// stored is what a voter has said yes to.
type stored struct {
	term                uint64 // of the leadership
	lastIndex, lastTerm uint64
	told                uint64 // the index that it knows to be committed
}

// reachPause is between attempts to reach a voter that did not answer.
const reachPause = 100 * time.Millisecond

// AppendEntries implements raft.Transport. After a failure it tries once more, when the voter can be reached again: with each
// failure raft waits twice as long, up to ten seconds, and a voter that was away would wait for that.
func (t *networkTransport) AppendEntries(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if isHeartbeat(args) { // they have a limit of their own, and say nothing of the log
		return t.NetworkTransport.AppendEntries(id, target, args, resp)
	}
	<-t.ready
	s := stored{term: args.Term, lastIndex: args.PrevLogEntry, lastTerm: args.PrevLogTerm}
	if n := len(args.Entries); n > 0 {
		s.lastIndex, s.lastTerm = args.Entries[n-1].Index, args.Entries[n-1].Term
	}
	s.told = min(args.LeaderCommitIndex, s.lastIndex) // raft's followers would count what they have behind that, and was not compared
	args.LeaderCommitIndex = s.told
	send := func() error { return t.NetworkTransport.AppendEntries(id, target, args, resp) }
	err := send()
	if err != nil && t.awaitReachable(target, args.Term) {
		err = pastIdle(send)
	}
	if err == nil && resp.Success {
		t.q.replicated(target, s.lastIndex)
		t.note(target, s)
	}
	return err
}

func isHeartbeat(r *raft.AppendEntriesRequest) bool {
	return r.PrevLogEntry == 0 && r.PrevLogTerm == 0 && len(r.Entries) == 0 && r.LeaderCommitIndex == 0
}

// awaitReachable reports whether a voter is back while this node leads it.
func (t *networkTransport) awaitReachable(target raft.ServerAddress, term uint64) bool {
	q := t.q
	for {
		select {
		case <-q.link.life.Done():
			return false
		case <-time.After(reachPause):
		}
		votes := slices.ContainsFunc(q.log.configuration().Servers, func(s raft.Server) bool { return s.Address == target })
		if _, err := q.leadsIn(int32(term)); err != nil || !votes {
			return false
		}
		if nc, err := q.link.Dial(target, q.opts.peers.RequestTimeout); err == nil {
			nc.Close()
			return true
		}
	}
}

// note hands what a voter has stored to its goroutine.
func (t *networkTransport) note(target raft.ServerAddress, s stored) {
	t.mu.Lock()
	defer t.mu.Unlock()
	newest := t.stored[target]
	if newest == nil {
		newest = make(chan stored, 1)
		t.stored[target] = newest
		t.q.done.Go(func() { t.tellCommits(target, newest) })
	}
	select {
	case <-newest:
	default:
	}
	newest <- s
}

// tellCommits tells a voter when what it has stored is committed. raft does so with the next entry or after a pause, in which
// the voter's broker would not know that it leads.
func (t *networkTransport) tellCommits(target raft.ServerAddress, newest <-chan stored) {
	var s stored
	for q := t.q; ; {
		news := q.machine.news.next()
		if committed := min(q.raft.CommitIndex(), s.lastIndex); committed > s.told && q.log.has(s.lastIndex, s.lastTerm) {
			s.told = committed
			req := &raft.AppendEntriesRequest{RPCHeader: q.header(), Term: s.term, PrevLogEntry: s.lastIndex, PrevLogTerm: s.lastTerm, LeaderCommitIndex: committed}
			_ = t.NetworkTransport.AppendEntries(raft.ServerID(target), target, req, new(raft.AppendEntriesResponse)) // raft says it again
		}
		select {
		case s = <-newest:
		case <-news:
		case <-q.link.life.Done():
			return
		}
	}
}

// Consumer implements raft.Transport.
func (t *networkTransport) Consumer() <-chan raft.RPC { return t.requests }

// receive passes the requests of others on to raft.
func (t *networkTransport) receive() {
	for over := t.q.link.life.Done(); ; {
		select {
		case <-over:
			return
		case rpc := <-t.NetworkTransport.Consumer():
			if t.q.hasAlready(rpc) {
				continue
			}
			t.q.admitCandidate(rpc)
			select {
			case t.requests <- rpc:
			case <-over:
			}
		}
	}
}

// hasAlready deals with what a leader sends again, because an answer was lost, and that is in a snapshot here by now: raft would refuse
// it for ever. It reports whether it has answered.
func (q *Quorum) hasAlready(rpc raft.RPC) bool {
	s := q.currentSnapshot()
	switch r := rpc.Command.(type) {
	case *raft.AppendEntriesRequest:
		if r.PrevLogEntry < s.index && !isHeartbeat(r) { // what is committed every leader has
			r.Entries = r.Entries[min(s.index-r.PrevLogEntry, uint64(len(r.Entries))):]
			r.PrevLogEntry, r.PrevLogTerm = s.index, uint64(s.id.epoch)
		}
	case *raft.InstallSnapshotRequest:
		if r.LastLogIndex <= s.index || q.log.has(r.LastLogIndex, r.LastLogTerm) {
			q.done.Go(func() {
				_, err := io.Copy(io.Discard, rpc.Reader)
				rpc.Respond(&raft.InstallSnapshotResponse{RPCHeader: q.header(), Term: uint64(q.state.epoch()), Success: true}, err)
			})
			return true
		}
	}
	return false
}

// admitCandidate has raft consider a candidate that is no voter as far as this log goes, if the candidate's has entries that are
// not here: they may add it. raft would refuse it, and a majority that runs would never elect. Whose votes count the candidate
// knows by its own log (Ongaro's thesis, 4.1). raft looks at the id for this alone: the vote goes to the address.
func (q *Quorum) admitCandidate(rpc raft.RPC) {
	var from *raft.RPCHeader
	var index, term uint64
	switch r := rpc.Command.(type) {
	case *raft.RequestVoteRequest:
		from, index, term = &r.RPCHeader, r.LastLogIndex, r.LastLogTerm
	case *raft.RequestPreVoteRequest:
		from, index, term = &r.RPCHeader, r.LastLogIndex, r.LastLogTerm
	default:
		return
	}
	voters := q.log.configuration().Servers
	known := slices.ContainsFunc(voters, func(s raft.Server) bool { return s.ID == raft.ServerID(from.ID) })
	if !known && len(voters) > 0 && !q.log.has(index, term) && index > q.currentSnapshot().index {
		from.ID = []byte(voters[0].ID)
	}
}

// RequestPreVote implements raft.WithPreVote.
func (t *networkTransport) RequestPreVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	if err := t.q.mayStand(); err != nil {
		return err
	}
	return pastIdle(func() error { return t.NetworkTransport.RequestPreVote(id, target, args, resp) })
}

// idleMax is how many idle connections to a voter are kept.
const idleMax = 3

// pastIdle sends until that has failed on a new connection: idle ones may be to an earlier life of the voter.
func pastIdle(send func() error) (err error) {
	for range idleMax + 1 {
		if err = send(); err == nil || errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, context.DeadlineExceeded) {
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
