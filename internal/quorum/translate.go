package quorum

import (
	"errors"
	"fmt"
	"math"

	"github.com/hashicorp/raft"

	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
)

var errNoPosition = errors.New("the request names its entries only by the sender's raft indexes")

// translate replaces the sender's indexes in a request with this voter's, using the position in it (see position.go).
//
// raft may still be processing the previous request. That is safe, because an index and a term identify one entry for
// as long as no snapshot is installed, and raft compares both again.
func (t *networkTransport) translate(rpc *raft.RPC) error {
	q := t.q
	installing := t.installing.Load()
	switch r := rpc.Command.(type) {
	case *raft.AppendEntriesRequest:
		//lint:ignore SA1019 raft no longer reads this field, so it carries gregor's position
		_, prev, ok := splitPosition(r.Leader)
		if !ok && isHeartbeat(r) {
			return nil
		}
		if !ok {
			return errNoPosition
		}
		// While a snapshot is installed, the numbering may change, and the request is rejected below.
		if !installing && !q.translateAppend(r, prev) {
			t.reportEnd(rpc, q.log.EndOfEpoch(prev.Epoch, q.snapshots.Newest().End))
		}
	case *raft.RequestVoteRequest:
		//lint:ignore SA1019 raft no longer reads this field, so it carries gregor's position
		if _, end, ok := splitPosition(r.Candidate); ok {
			r.LastLogIndex, r.LastLogTerm = q.candidateEntry(end)
		}
	case *raft.RequestPreVoteRequest:
		if address, end, ok := splitPosition(r.Addr); ok {
			r.Addr = address
			r.LastLogIndex, r.LastLogTerm = q.candidateEntry(end)
		}
	}
	if installing {
		return errRaftBusy
	}
	return nil
}

// indexOf returns the index of the entry at a position, in the log or at the end of the snapshot.
func (q *Quorum) indexOf(at OffsetAndEpoch) (index uint64, ok bool) {
	if index, end := q.log.IndexUpTo(at.Offset); end == at && index > 0 {
		return index, true
	}
	s := q.snapshots.Newest()
	return s.Index, s.End == at
}

// translateAppend renumbers a request whose entries follow prev. It drops the entries that the snapshot covers, which a
// leader sends again when a response was lost, and which raft would reject forever. If this log lacks prev, it returns
// false and leaves a request that raft rejects.
func (q *Quorum) translateAppend(r *raft.AppendEntriesRequest, prev OffsetAndEpoch) bool {
	s := q.snapshots.Newest()
	for prev.Offset < s.End.Offset && len(r.Entries) > 0 {
		first := r.Entries[0]
		prev = metalog.EndOfEntry(first)
		r.PrevLogEntry = first.Index
		r.Entries = r.Entries[1:]
	}
	if prev.Offset < s.End.Offset { // the snapshot covers the whole request
		prev = s.End
	}
	index, ok := q.indexOf(prev)
	if !ok {
		r.PrevLogEntry = math.MaxUint64
		return false
	}
	// The commit index keeps its distance from the previous entry. max prevents an underflow.
	committed := max(index+r.LeaderCommitIndex, r.PrevLogEntry) - r.PrevLogEntry
	r.PrevLogEntry = index
	r.PrevLogTerm = uint64(prev.Epoch)
	// Entries of this log after the request have not been compared with the leader's, so they must not be committed.
	r.LeaderCommitIndex = min(committed, index+uint64(len(r.Entries)))
	for i, e := range r.Entries {
		e.Index = index + 1 + uint64(i)
	}
	if invariant.Enabled() {
		invariant.Assert(checkFollowsSnapshot(r, s.Index))
	}
	if prev == s.End {
		// The comparison is done, and its result cannot change. raft would repeat it with the term of a replaced entry
		// if the log ended at this index before the snapshot was installed.
		r.PrevLogEntry = 0
	}
	return true
}

// checkFollowsSnapshot checks that a renumbered request has no entry at an index that the snapshot covers. raft
// truncates the log at the first entry that differs, and the snapshot has only committed entries.
func checkFollowsSnapshot(r *raft.AppendEntriesRequest, snapshotIndex uint64) error {
	if len(r.Entries) > 0 && r.Entries[0].Index <= snapshotIndex {
		return fmt.Errorf("the leader's first entry has index %d here, but the snapshot ends with entry %d",
			r.Entries[0].Index, snapshotIndex)
	}
	return nil
}

// reportEnd adds a position to raft's response, so that the leader need not step back one entry at a time.
func (t *networkTransport) reportEnd(rpc *raft.RPC, end OffsetAndEpoch) {
	sender := rpc.RespChan
	responses := make(chan raft.RPCResponse, 1)
	rpc.RespChan = responses
	t.q.done.Go(func() {
		select {
		case resp := <-responses:
			if r, ok := resp.Response.(*raft.AppendEntriesResponse); ok {
				r.Addr = joinPosition(r.Addr, end)
			}
			sender <- resp // it has room for one response
		case <-t.q.link.life.Done():
		}
	})
}

// candidateEntry returns an index and a term that compare with this voter's last entry as the end of a candidate's log
// compares with the end of this log. The index is never above the one that the candidate's last entry would have here,
// so entries that are appended before raft decides cannot favor the candidate.
func (q *Quorum) candidateEntry(end OffsetAndEpoch) (index, term uint64) {
	if index, ok := q.indexOf(end); ok {
		return index, uint64(end.Epoch)
	}
	s := q.snapshots.Newest()
	if end.Before(s.End) {
		return 0, 0 // the candidate lacks committed entries
	}
	// The candidate has more of an epoch than this log, and at least one more entry.
	if index, last := q.log.IndexUpTo(end.Offset - 1); last.Epoch == end.Epoch {
		return index + 1, uint64(end.Epoch)
	}
	// This log has no earlier entry of that epoch, and raft compares the terms first.
	return s.Index + 1, uint64(end.Epoch)
}

// translateSnapshot gives the leader's snapshot an index on this voter. No other request may be in progress.
//
// The leader's index is kept if it is above the index of every entry that is known to precede the snapshot's end. The
// end offset always is.
func (q *Quorum) translateSnapshot(r *raft.InstallSnapshotRequest) {
	_, end, ok := splitPosition(r.Leader)
	if !ok {
		return
	}
	s := q.snapshots.Newest()
	// This node already has the snapshot's entries. With this index, install reports success and changes nothing.
	if index, ok := q.indexOf(end); ok || end.Offset <= s.End.Offset {
		r.LastLogIndex = index
		return
	}
	// Committed entries precede the snapshot's end, and so do those of its epoch, because this log lacks that end.
	preceding := max(s.Index, q.raft.CommitIndex())
	if last := q.log.EndOfEpoch(end.Epoch, s.End); last.Epoch == end.Epoch {
		index, _ := q.indexOf(last)
		preceding = max(preceding, index)
	}
	if r.LastLogIndex <= preceding {
		r.LastLogIndex = uint64(end.Offset)
	}
}

// beginInstall makes translate reject requests until installing is cleared, because a snapshot can change the
// numbering. It returns once raft has processed the earlier requests.
func (t *networkTransport) beginInstall() error {
	t.betweenRequests(func() { t.installing.Store(true) })
	// raft handles requests in order, so its response shows that the earlier ones are done. Term 0 has no effect.
	barrier := &raft.AppendEntriesRequest{ProtocolVersion: raft.ProtocolVersionMax}
	if t.call(barrier) == nil {
		return errRaftBusy
	}
	return nil
}
