package quorum

import (
	"cmp"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/periodic"
)

// publisherTimeouts is the number of fetch timeouts that a leader's subscribers may spend on one batch before it
// transfers its leadership. It is generous because a batch can create thousands of partitions.
const publisherTimeouts = 5

// A monitor makes a voter give up a leadership that it cannot exercise, and starts elections on time. It is needed
// because raft sends heartbeats from separate goroutines, which continue while its main goroutine waits for the disk.
type monitor struct {
	q            *Quorum
	term         uint64    // raft's term at the last check
	nextElection time.Time // no election is triggered before this
	nextTransfer time.Time // no transfer of leadership is attempted before this
}

// run checks the voter periodically until its connections are closed.
func (m *monitor) run() {
	q := m.q
	m.postponeElection()
	for q.sleep(m.delay()) {
		m.checkDisk()
		m.checkLeadership()
		m.checkResignation()
		m.checkElection()
	}
}

// delay returns the time until the next check. It is random if that check may start an election, so that the voters do
// not start theirs at the same moment.
func (m *monitor) delay() time.Duration {
	q := m.q
	p := q.opts.peers
	if q.raft.State() == raft.Leader || time.Since(q.raft.LastContact()) < p.FetchTimeout/2 {
		return periodic.Delay(p.pace())
	}
	return jittered(p.pace() / 2)
}

// checkDisk suspends the voter while its disk is stalled: it sends no heartbeats, does not call itself the leader, and
// fails the proposals that are waiting. The only voter is not suspended, because no other node could take over.
func (m *monitor) checkDisk() {
	q := m.q
	err := q.Stalled()
	suspend := err != nil && m.hasOtherVoters()
	switch was := q.suspended.Swap(suspend); {
	case suspend && !was:
		q.opts.Logger.Error("this controller is suspended from the quorum until its disk responds", "err", err)
		q.machine.changed.wake() // observers look for the next leader
		q.leaderChanges.wake()
	case was && !suspend:
		q.opts.Logger.Info("the disk of the metadata log is responding again; this controller rejoins the quorum")
		q.leaderChanges.wake()
	}
	if suspend {
		// This is repeated at every check, because a caller may have begun to wait since the last one.
		q.suspensions.wake()
	}
}

// hasOtherVoters uses raft's configuration instead of the log, whose mutex may be held by a read that hangs.
func (m *monitor) hasOtherVoters() bool {
	return len(m.q.raft.GetConfiguration().Configuration().Servers) > 1
}

// checkLeadership transfers the leadership if this node leads but cannot commit or apply metadata.
func (m *monitor) checkLeadership() {
	q := m.q
	timeout := q.opts.peers.FetchTimeout
	why := q.unfitToLead(publisherTimeouts * timeout)
	transferDue := why != nil && m.hasOtherVoters() && !time.Now().Before(m.nextTransfer)
	// Leads would be the wrong test, because it is false for a suspended leader.
	if !transferDue || !q.raftLeadsIn(q.raft.CurrentTerm()) {
		return
	}
	q.abdicate(why)
	m.nextTransfer = time.Now().Add(publisherTimeouts * timeout) // an attempt delays the followers' own election
}

// checkElection starts an election when the leader has been silent for the fetch timeout. After startup or a change of
// the epoch it first waits for the election timeout, so that it does not disturb an election in progress.
func (m *monitor) checkElection() {
	q := m.q
	if err := q.adaptRound(); err != nil {
		q.opts.Logger.Error("cannot adapt the election timeout to the disk", "err", err)
	}
	switch {
	case q.raft.State() != raft.Follower || q.raft.CurrentTerm() != m.term: // this node leads, or an election has begun
		m.postponeElection()
	case time.Now().After(m.nextElection) && time.Since(q.raft.LastContact()) >= q.opts.peers.FetchTimeout:
		m.postponeElection()
		if err := q.checkLeaderNow(); err != nil {
			q.opts.Logger.Error("cannot start an election", "err", err)
		}
	}
}

func (m *monitor) postponeElection() {
	q := m.q
	m.term = q.raft.CurrentTerm()
	m.nextElection = time.Now().Add(jittered(q.opts.peers.ElectionTimeout) + q.disk.electionTime())
}

// unwritable returns why the metadata log cannot be written, or nil.
func (q *Quorum) unwritable() error { return cmp.Or(q.store.Err(), q.Stalled()) }

// unfitToLead returns why this node should not be the active controller, or nil. busyMax is how long its subscribers
// may have been working on one batch: they block when the disk of a log directory hangs.
func (q *Quorum) unfitToLead(busyMax time.Duration) error {
	if busy := q.machine.busyFor(); busy > busyMax {
		return cmp.Or(
			q.unwritable(),
			fmt.Errorf("applying a metadata batch has been in progress for %v", busy.Round(100*time.Millisecond)),
		)
	}
	return q.unwritable()
}

// sleep waits for d. It returns false if the connections to the other voters are closed first.
func (q *Quorum) sleep(d time.Duration) bool { return backoff.Sleep(q.link.life, d) == nil }
