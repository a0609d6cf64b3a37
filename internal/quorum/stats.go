package quorum

import (
	"context"
	"net"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/gregor-kafka/gregor/internal/config/mode"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/metrics"
)

// activity measures the recent replication work of this node.
type activity struct {
	appended metrics.Window // records that it has committed as the leader
	commits  metrics.Window // milliseconds that those commits took
	received metrics.Window // records that it has received from a leader
	traffic  metrics.Traffic
}

func (a *activity) committed(records int32, took time.Duration) {
	a.appended.Observe(float64(records))
	a.commits.Observe(float64(took) / float64(time.Millisecond))
}

// receive counts the records in entries from the leader, which have not been validated yet.
func (a *activity) receive(entries []*raft.Log) {
	for _, e := range entries {
		if e.Type == raft.LogCommand && len(e.Data) >= record.HeaderSize {
			a.received.Observe(float64(max(0, record.Batch(e.Data).Count())))
		}
	}
}

// dialCounted is dial for the connections whose traffic Stats reports.
func (q *Quorum) dialCounted(ctx context.Context, id int32) (net.Conn, error) {
	nc, err := q.dial(ctx, id)
	if err != nil {
		return nil, err
	}
	return q.activity.traffic.Count(nc), nil
}

// Stats holds the values of Kafka's raft-metrics.
type Stats struct {
	State         string         // leader, follower, candidate, unattached or observer
	Leader        LeaderAndEpoch // as returned by PresentLeader
	Vote          int32          // the node that has this node's vote in the current epoch, or -1
	HighWatermark int64          // -1 if it is not known yet
	LogEnd        int64

	// Reachable has an entry for each other voter, which says whether it responds to heartbeats. Only the leader has
	// it.
	Reachable map[int32]bool

	Appended, Received metrics.Summary  // records
	CommitLatency      metrics.Summary  // milliseconds
	Traffic            *metrics.Traffic // of raft's requests to other voters
}

// Stats returns this node's state in the quorum. It must be called after Start.
func (q *Quorum) Stats() Stats {
	a := &q.activity
	s := Stats{
		Leader:        q.PresentLeader(),
		Vote:          q.state.Vote(),
		Traffic:       &a.traffic,
		Appended:      a.appended.Summary(),
		Received:      a.received.Summary(),
		CommitLatency: a.commits.Summary(),
	}
	if q.mode == mode.Observer {
		s.HighWatermark = q.observer.highWatermark.Load()
	} else {
		s.HighWatermark = q.committed().Offset
	}
	s.State = q.stateName(s.Leader.ID)
	s.LogEnd = q.NextOffset()
	if q.Leads() {
		s.Reachable = q.reachableVoters()
	}
	return s
}

// PresentLeader is like Leader, but its ID is -1 while the leader's response to an observer is overdue. Voters forget a
// silent leader, whereas an observer keeps it until it learns of a new epoch, which never happens without a quorum.
func (q *Quorum) PresentLeader() LeaderAndEpoch {
	l := q.Leader()
	if q.mode == mode.Observer && time.Since(q.LeaderHeard()) > observerWait+q.opts.peers.FetchTimeout {
		return LeaderAndEpoch{ID: metalog.NoNode, Epoch: l.Epoch}
	}
	return l
}

func (q *Quorum) reachableVoters() map[int32]bool {
	reachable := map[int32]bool{}
	responding := q.RespondingVoters()
	for _, id := range q.log.VoterIDs() {
		if id != q.opts.NodeID {
			reachable[id] = slices.Contains(responding, id)
		}
	}
	return reachable
}

// stateName returns Kafka's name for the state of this node, given the leader that it knows.
func (q *Quorum) stateName(leader int32) string {
	switch {
	case leader == q.opts.NodeID:
		return "leader"
	case leader != metalog.NoNode && q.mode != mode.Observer && slices.Contains(q.log.VoterIDs(), q.opts.NodeID):
		return "follower"
	case leader != metalog.NoNode:
		return "observer"
	case q.mode != mode.Observer && q.raft.State() == raft.Candidate:
		return "candidate"
	}
	return "unattached"
}
