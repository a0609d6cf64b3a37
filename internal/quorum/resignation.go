package quorum

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum/lineage"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/support/periodic"
)

// resignAgainAfter is how long a leader keeps the leadership after no other voter could take it. An attempt can cost an
// election.
const resignAgainAfter = 10 * time.Minute

var (
	errResigned   = errors.New("this node has recently resigned because other nodes could not reach it")
	errNotGreeted = errors.New("no other voter connects to this node; check the firewall and the address of its controller listener")
)

// A resignation is a leader's last attempt to hand over because other nodes cannot connect to it. For a while the node
// then accepts no transfer and starts no early election. If the fault is elsewhere, each voter therefore leads once,
// and the last one stays. raft's own timers can still elect the node, so that the quorum is never left without a
// leader.
type resignation struct {
	mu         sync.Mutex
	why        error // not nil until the monitor has made the attempt
	term       uint64
	at         time.Time
	abstention time.Duration
	voters     int // how many others were responding
}

// abstains reports whether this node leaves the leadership to other voters.
func (r *resignation) abstains() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return time.Since(r.at) < r.abstention
}

// RespondingVoters returns the other voters that have responded to this leader's heartbeats within the fetch timeout.
func (q *Quorum) RespondingVoters() []int32 {
	if q.network == nil {
		return nil
	}
	return q.network.contacts.responding(q.opts.peers.FetchTimeout)
}

// ResignUnreachable has the leadership transferred in the background, because other nodes cannot connect to this one.
// session is how long the next leader needs at most to come to the same conclusion. The result is false if an attempt
// has failed and another one would fail too.
func (q *Quorum) ResignUnreachable(why error, session time.Duration) bool {
	voters := len(q.RespondingVoters())
	if voters == 0 {
		return false // no other voter could take over
	}
	r := &q.network.resignation
	term := q.raft.CurrentTerm()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.why != nil {
		return true // an attempt is pending
	}
	interval := resignAgainAfter
	if term == r.term { // the other voters have declined, which has cost nothing
		interval = r.abstention
	}
	// An attempt can cost an election, so it is repeated early only if its outcome may differ.
	othersLed := uint64(q.announcedLeader().Epoch) > r.term
	moreVoters := voters > r.voters
	if !othersLed && !moreVoters && time.Since(r.at) < interval {
		return false
	}
	r.why = why
	r.term = term
	r.at = time.Now()
	r.voters = voters
	r.abstention = 2 * time.Duration(voters+1) * session // long enough for each voter to lead once
	return true
}

// checkResignation makes the attempt that ResignUnreachable has requested.
func (m *monitor) checkResignation() {
	r := &m.q.network.resignation
	r.mu.Lock()
	why := r.why
	term := r.term
	r.mu.Unlock()
	if why == nil {
		return
	}
	m.q.startOffers(m.q.RespondingVoters()) // first, because the successor may need this node's vote
	if m.q.sleep(m.q.opts.peers.pace()) && m.q.raftLeadsIn(term) {
		m.q.abdicate(why)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.why = nil
}

// greetingsMissed is the number of fetch timeouts without a connection from another voter after which a leader resigns.
const greetingsMissed = 4

// WatchReachability tests the path to the leader while no unfenced broker does that with its heartbeats, as when a
// whole cluster starts. Followers then connect to the leader periodically, and a leader that none of them reaches
// resigns. It must be called on a controller after Start, and returns when ctx ends.
func (q *Quorum) WatchReachability(ctx context.Context) {
	p := q.opts.peers
	interval := max(p.FetchTimeout, p.RequestTimeout)
	missed := 0
	for greeted := q.greetings.next(); periodic.Wait(ctx, interval); greeted = q.greetings.next() {
		select {
		case <-greeted:
			missed = 0
		default:
			missed++
		}
		leader := q.Leader().ID
		// The heartbeats of the leader's own broker do not show that other nodes can connect to it.
		tested := slices.ContainsFunc(q.Image().Brokers(), func(b *metadata.Broker) bool {
			return !b.Fenced && b.ID != leader
		})
		switch {
		case tested || leader == metalog.NoNode:
			missed = 0
		case leader != q.opts.NodeID:
			missed = 0
			q.greet(ctx, leader)
		case len(q.RespondingVoters()) == 0: // no running voter could have connected
			missed = 0
		case missed >= greetingsMissed:
			q.ResignUnreachable(errNotGreeted, greetingsMissed*interval)
		}
	}
}

// greet opens a connection to a voter, closes it, and reports whether a controller has responded, even with a
// rejection.
func (q *Quorum) greet(ctx context.Context, id int32) bool {
	ctx, cancel := context.WithTimeout(ctx, q.opts.peers.RequestTimeout)
	defer cancel()
	nc, err := q.dial(ctx, id)
	if err == nil {
		nc.Close()
	}
	return err == nil || errors.As(err, new(*RejectedError)) || errors.Is(err, lineage.ErrForeign)
}
