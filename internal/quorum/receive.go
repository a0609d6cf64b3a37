package quorum

import (
	"errors"
	"io"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
)

var (
	errRaftBusy     = errors.New("the voter is not processing requests: it is waiting for its disk or installing a snapshot")
	errSnapshotting = errors.New("the voter is writing another snapshot")
)

// busyWait is how long a request waits for a raft that is known to be blocked.
const busyWait = 10 * time.Millisecond

// Consumer implements raft.Transport.
func (t *networkTransport) Consumer() <-chan raft.RPC { return t.requests }

// SetHeartbeatHandler implements raft.Transport. It ignores the handler, so that heartbeats go through raft's main
// goroutine like all other requests. The handler would change term and state concurrently with that goroutine, which
// can move the term backwards or let a leader write entries in another leader's term (hashicorp/raft issue 695).
func (t *networkTransport) SetHeartbeatHandler(func(raft.RPC)) {}

// receive forwards the requests of other voters to raft until the connections are closed.
func (t *networkTransport) receive() {
	<-t.ready
	for {
		select {
		case <-t.q.link.life.Done():
			return
		case rpc := <-t.NetworkTransport.Consumer():
			err := t.q.screen(rpc.Command)
			if err == nil {
				err = t.translate(&rpc)
			}
			if err == nil {
				err = t.route(rpc)
			}
			if err != nil {
				rpc.Respond(nil, err)
			}
		case f := <-t.local:
			f()
		}
	}
}

// betweenRequests calls f on the goroutine of receive, so that no request of another voter reaches raft meanwhile. It
// returns when f has returned, or without calling f if the connections are closed.
func (t *networkTransport) betweenRequests(f func()) {
	done := make(chan struct{})
	select {
	case t.local <- func() { f(); close(done) }:
		<-done
	case <-t.q.link.life.Done():
	}
}

// call passes a request of this node to its own raft, and returns the response, or nil if raft is blocked.
func (t *networkTransport) call(request any) any {
	responses := make(chan raft.RPCResponse, 1)
	if t.deliver(raft.RPC{Command: request, RespChan: responses}) != nil {
		return nil
	}
	select {
	case resp := <-responses:
		return resp.Response
	case <-t.q.link.life.Done():
		return nil
	}
}

// route prepares a request and delivers it to raft. After an error the caller responds.
func (t *networkTransport) route(rpc raft.RPC) error {
	q := t.q
	switch r := rpc.Command.(type) {
	case *raft.AppendEntriesRequest:
		// The time that the newest leader's request waits for this node's disk must not count as that leader's silence.
		if q.recordAnnouncement(r) && t.watch != nil {
			defer t.watch.receiving()()
		}
		q.activity.receive(r.Entries)
	case *raft.RequestVoteRequest:
		// A node that has lost its log could elect a candidate that lacks committed entries of that log.
		if q.withholdsVote() {
			rpc.Respond(&raft.RequestVoteResponse{RPCHeader: q.header(), Term: r.Term}, nil)
			return nil
		}
		q.admitCandidate(&r.RPCHeader, r.LastLogIndex, r.LastLogTerm)
	case *raft.RequestPreVoteRequest:
		if q.withholdsVote() {
			rpc.Respond(&raft.RequestPreVoteResponse{RPCHeader: q.header(), Term: r.Term}, nil)
			return nil
		}
		if rejection := t.watch.screenPreVote(r); rejection != nil {
			rpc.Respond(rejection, nil)
			return nil
		}
		q.admitCandidate(&r.RPCHeader, r.LastLogIndex, r.LastLogTerm)
	case *raft.TimeoutNowRequest:
		if err := q.mayTakeOver(r); err != nil {
			return err
		}
	case *raft.InstallSnapshotRequest:
		// The transfer takes long and calls betweenRequests, so it cannot run on the goroutine of receive.
		q.done.Go(func() { t.receiveSnapshot(rpc, r) })
		return nil
	}
	return t.deliver(rpc)
}

// deliver passes a request to raft's main goroutine. It gives up after the sender's request timeout, and from then on
// almost at once until raft accepts a request again. Otherwise each request to a blocked voter would hold a connection
// and its buffers.
func (t *networkTransport) deliver(rpc raft.RPC) error {
	wait := t.q.opts.peers.RequestTimeout
	if t.blocked.Load() || t.q.unwritable() != nil {
		wait = busyWait
	}
	select {
	case t.requests <- rpc:
		t.blocked.Store(false)
		return nil
	case <-t.q.link.life.Done():
		return ErrClosed
	case <-time.After(wait):
		t.blocked.Store(true)
		return errRaftBusy
	}
}

// receiveSnapshot has raft install the leader's snapshot, and responds. It never runs while this node takes its own
// snapshot, which raft does on another goroutine: raft would treat whichever finishes last as the newest, and vote
// accordingly.
func (t *networkTransport) receiveSnapshot(rpc raft.RPC, r *raft.InstallSnapshotRequest) {
	q := t.q
	data := &timedReader{rpc.Reader, q.opts.peers.FetchTimeout, q.link.disconnect}
	respond := func(resp any, err error) {
		_, readErr := io.Copy(io.Discard, data) // the connection continues after the snapshot
		rpc.Respond(resp, errors.Join(err, readErr))
	}
	select {
	case q.snapshotting <- struct{}{}:
		defer func() { <-q.snapshotting }()
	case <-q.link.life.Done():
		return
	case <-time.After(q.opts.peers.RequestTimeout):
		respond(nil, errSnapshotting)
		return
	}
	resp, consumed := t.install(r, data)
	if consumed {
		rpc.Respond(resp.Response, resp.Error)
		return
	}
	respond(resp.Response, resp.Error)
}

// install passes a snapshot to raft, unless this node has its entries. consumed reports whether raft has taken data.
func (t *networkTransport) install(
	r *raft.InstallSnapshotRequest,
	data io.Reader,
) (resp raft.RPCResponse, consumed bool) {
	q := t.q
	// If the store has failed after raft took the snapshot, the two may disagree on the log, so requests stay rejected.
	defer func() { t.installing.Store(consumed && q.store.Err() != nil) }()
	if err := t.beginInstall(); err != nil {
		return raft.RPCResponse{Error: err}, false
	}
	q.translateSnapshot(r)
	// The leader repeats a snapshot whose response was lost. Installing it would drop the later entries of this log.
	if r.LastLogIndex <= q.snapshots.Newest().Index || q.log.Has(r.LastLogIndex, r.LastLogTerm) {
		success := &raft.InstallSnapshotResponse{RPCHeader: q.header(), Term: uint64(q.state.Epoch()), Success: true}
		return raft.RPCResponse{Response: success}, false
	}
	installed := make(chan raft.RPCResponse, 1)
	if err := t.deliver(raft.RPC{Command: r, Reader: data, RespChan: installed}); err != nil {
		return raft.RPCResponse{Error: err}, false
	}
	select {
	case resp = <-installed:
		if resp.Error != nil && q.snapshots.Newest().Index == r.LastLogIndex {
			// The snapshot has replaced the log, but raft could not load it, and would panic on the missing entries.
			q.store.Fail(resp.Error)
			q.link.Close()
		}
		return resp, true
	case <-q.link.life.Done():
		return raft.RPCResponse{Error: ErrClosed}, true
	}
}

// A timedReader calls interrupt when a read takes longer than timeout. raft reads a snapshot on its main goroutine
// without a deadline, so a leader that disappears in the middle would keep the voter out of the next election.
type timedReader struct {
	r         io.Reader
	timeout   time.Duration
	interrupt func()
}

// Read implements io.Reader.
func (t *timedReader) Read(b []byte) (int, error) {
	defer time.AfterFunc(t.timeout, t.interrupt).Stop()
	return t.r.Read(b)
}

// admitCandidate makes raft consider a candidate that this log does not list as a voter, if the candidate has entries
// that are missing here, because they may add it. raft would reject it, and a running majority would never elect a
// leader. The candidate's own log says whose votes count (Ongaro's thesis, 4.1). raft uses the ID only for this check:
// the vote goes to the address.
func (q *Quorum) admitCandidate(from *raft.RPCHeader, index, term uint64) {
	voters := q.log.VoterIDs()
	known := slices.ContainsFunc(voters, func(id int32) bool {
		return metalog.AddressOf(id) == raft.ServerAddress(from.ID)
	})
	unlisted := !known && len(voters) > 0
	// If this node has the candidate's last entry, it also has every entry that could have added the candidate.
	if unlisted && !q.log.Has(index, term) && index > q.snapshots.Newest().Index {
		from.ID = []byte(metalog.AddressOf(voters[0]))
	}
}
