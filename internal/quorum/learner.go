package quorum

import (
	"cmp"
	"context"
	"errors"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
)

// learnersMax limits the number of learners that a leader replicates to.
const learnersMax = 32

// learners tracks the controllers that receive the log but have no vote. Each runs raft as a follower that is in no
// configuration, so that it can vote as soon as it stores the entry that adds it (docs/decisions/0001).
type learners struct {
	mu     sync.Mutex
	voters map[Identity]VoterInfo
	logged time.Time // when the end of a stream was last logged
}

func (l *learners) get(replica Identity) (_ VoterInfo, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s, ok := l.voters[replica]
	return s, ok
}

// add registers a learner. It returns false if the learner is already registered or the limit is reached.
func (l *learners) add(s VoterInfo) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, known := l.voters[s.Identity]; known || len(l.voters) >= learnersMax {
		return false
	}
	l.voters[s.Identity] = s
	return true
}

// mayLog limits the lines about failed streams, because a learner that the leader cannot reach restarts its stream
// several times a second.
func (l *learners) mayLog() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Since(l.logged) < warnInterval {
		return false
	}
	l.logged = time.Now()
	return true
}

func (l *learners) remove(replica Identity) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.voters, replica)
}

// A learnerStream replicates committed entries to a learner, as raft does for a follower. It ends on the first error,
// when this node loses the leadership, or when the learner becomes a voter. A learner restarts it by sending
// UpdateVoter again.
type learnerStream struct {
	q     *Quorum
	to    Identity
	epoch int32
	next  uint64 // index of the next entry to send

	// transport is not shared with raft, because a voter that has lost its disk has the same node id.
	transport *raft.NetworkTransport
}

// replicateTo starts a learnerStream unless one is running for the controller.
func (q *Quorum) replicateTo(s VoterInfo) {
	if !q.learners.add(s) {
		return
	}
	link := newLink(q.opts.NodeID, func(ctx context.Context, _ int32) (net.Conn, error) {
		return q.handshake(ctx, q.addressOf(s), s.Identity)
	})
	l := &learnerStream{
		q:         q,
		to:        s.Identity,
		epoch:     q.state.Epoch(),
		transport: q.transportOver(link),
		next:      q.raft.CommitIndex() + 1,
	}
	q.done.Go(func() {
		defer q.learners.remove(s.Identity)
		defer l.transport.Close()
		defer context.AfterFunc(q.link.life, func() { l.transport.Close() })()
		if err := l.run(); err != nil && q.learners.mayLog() {
			q.opts.Logger.Info("stopped replicating the metadata log to a non-voting controller",
				"controller", l.to,
				"err", err,
			)
		}
	})
}

func (l *learnerStream) run() error {
	for {
		changed := l.q.machine.changed.next()
		committed := l.q.raft.CommitIndex()
		if _, err := l.q.leadsIn(l.epoch); err != nil {
			return err
		}
		if voter, _ := l.q.VoterInfo(l.to.NodeID); voter.Identity == l.to {
			return nil // the learner has become a voter, so raft replicates to it
		}
		err := l.sendEntries(committed)
		if errors.Is(err, raft.ErrLogNotFound) {
			err = l.sendSnapshot()
		}
		if err != nil {
			return err
		}
		if l.next <= committed {
			continue
		}
		select {
		case <-changed:
		case <-time.After(l.q.opts.peers.pace()):
		case <-l.q.stop:
			return nil
		}
	}
}

func (l *learnerStream) sendEntries(committed uint64) (err error) {
	q := l.q
	address := metalog.AddressOf(l.to.NodeID)
	// If nothing new is committed, last is the entry before next, and the request has no entries.
	last := max(min(committed, l.next+inFlightMax), l.next-1)
	req := &raft.AppendEntriesRequest{
		RPCHeader:         q.header(),
		Term:              uint64(l.epoch),
		PrevLogEntry:      l.next - 1,
		LeaderCommitIndex: last,
	}
	if req.PrevLogTerm, err = q.termOf(req.PrevLogEntry); err != nil {
		return err
	}
	for index := l.next; index <= last; index++ {
		entry := new(raft.Log)
		if err := q.log.GetLog(index, entry); err != nil {
			return err
		}
		req.Entries = append(req.Entries, entry)
	}
	var resp raft.AppendEntriesResponse
	send := func(req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
		return q.sendAppend(l.transport, address, *req, resp)
	}
	switch err := q.appendInParts(send, req, &resp); {
	case err != nil:
		return err
	case resp.Term > req.Term:
		// The learner reached that term while it was a voter, and ignores leaders of earlier terms.
		return errors.Join(ErrUnknownEpoch, q.advanceEpoch())
	case resp.Success:
		last, _ = lastEntryOf(req)
		l.next = last + 1
		if end, ok := q.log.EndOf(last); ok {
			q.progress.observerAt(l.to, end.Offset, q.committed().Offset, q.opts.Now())
		}
	case l.next == 1: // there is no earlier entry to try
		return errors.New("the controller rejected the first entry of the log")
	default: // the learner lacks the previous entry
		l.next = min(l.next-1, resp.LastLog+1)
	}
	return nil
}

// advanceEpoch has a leader elected in the next epoch. The only voter succeeds itself.
func (q *Quorum) advanceEpoch() error {
	if !q.log.IsOnlyVoter() {
		return q.transferLeadership()
	}
	// A transfer needs another voter. Without a new epoch, the learner would never receive metadata again.
	q.network.betweenRequests(func() { q.network.call(&raft.TimeoutNowRequest{RPCHeader: q.header()}) })
	return nil
}

func (l *learnerStream) sendSnapshot() error {
	meta, data, err := l.q.snapshots.Open(l.q.snapshots.Newest().End.String())
	if err != nil {
		return err
	}
	defer data.Close()
	req := &raft.InstallSnapshotRequest{
		RPCHeader:          l.q.header(),
		SnapshotVersion:    meta.Version,
		Term:               uint64(l.epoch),
		LastLogIndex:       meta.Index,
		LastLogTerm:        meta.Term,
		Configuration:      raft.EncodeConfiguration(meta.Configuration),
		ConfigurationIndex: meta.ConfigurationIndex,
		Size:               meta.Size,
	}
	if err := l.q.positionSnapshot(req); err != nil {
		return err
	}
	var resp raft.InstallSnapshotResponse
	address := metalog.AddressOf(l.to.NodeID)
	err = l.transport.InstallSnapshot(raft.ServerID(address), address, req, &resp, data)
	if err != nil || !resp.Success {
		return cmp.Or(err, errors.New("the controller rejected the snapshot"))
	}
	l.next = meta.Index + 1
	return nil
}

// header returns the header of raft requests from this node.
func (q *Quorum) header() raft.RPCHeader {
	self := []byte(metalog.AddressOf(q.opts.NodeID))
	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: self, Addr: self}
}

// termOf returns the term of the entry at index, which may be the last entry of the snapshot.
func (q *Quorum) termOf(index uint64) (uint64, error) {
	if end, ok := q.log.EndOf(index); ok || index == 0 {
		return uint64(end.Epoch), nil
	}
	if s := q.snapshots.Newest(); s.Index == index {
		return uint64(s.End.Epoch), nil
	}
	return 0, raft.ErrLogNotFound
}
