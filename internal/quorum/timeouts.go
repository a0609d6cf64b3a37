package quorum

import (
	"cmp"
	"math/rand/v2"
	"time"

	"github.com/hashicorp/raft"
)

// Tuning holds Kafka's controller.quorum.* timeouts and sizes. A zero field has Kafka's default.
type Tuning struct {
	// FetchTimeout (fetch.timeout.ms) is how long a follower waits for its leader, and a leader for a majority of the
	// voters. It is also the deadline of an operation on the metadata disk.
	FetchTimeout time.Duration

	// ElectionTimeout (election.timeout.ms) is how long a voter without a leader waits before it requests votes, and
	// between two requests. Each wait is randomly extended to up to twice that.
	ElectionTimeout time.Duration

	// RequestTimeout (request.timeout.ms) limits a request to a voter.
	RequestTimeout time.Duration

	// RetryBackoff (retry.backoff.ms) is the wait after a failed request. It is at least reconnectBackoff.
	RetryBackoff time.Duration

	// FetchBytes (fetch.max.bytes) limits the batches in one request or response. A larger batch is sent alone.
	FetchBytes int

	// FetchSnapshotBytes (fetch.snapshot.max.bytes) is how much of a snapshot an observer requests at a time.
	FetchSnapshotBytes int
}

// MinTimeout is the lowest supported FetchTimeout, ElectionTimeout and RequestTimeout.
const MinTimeout = 10 * time.Millisecond

// reconnectBackoff is the shortest wait after a failed request, because the next attempt may open a connection.
const reconnectBackoff = 50 * time.Millisecond

func (t Tuning) withDefaults() Tuning {
	return Tuning{
		FetchTimeout:       cmp.Or(t.FetchTimeout, 2*time.Second),
		ElectionTimeout:    cmp.Or(t.ElectionTimeout, time.Second),
		RequestTimeout:     cmp.Or(t.RequestTimeout, 2*time.Second),
		RetryBackoff:       max(t.RetryBackoff, reconnectBackoff),
		FetchBytes:         cmp.Or(t.FetchBytes, 1<<20),
		FetchSnapshotBytes: cmp.Or(t.FetchSnapshotBytes, 1<<20),
	}
}

// pace is the interval of periodic work. It is short compared with every timeout.
func (t Tuning) pace() time.Duration {
	return min(t.FetchTimeout/4, t.RequestTimeout/8, 250*time.Millisecond)
}

// configure sets raft's timeouts. raft requires LeaderLeaseTimeout <= HeartbeatTimeout <= ElectionTimeout, whereas
// Kafka's defaults have the opposite order. So the lease is the fetch timeout (in Kafka 1.5 times that), and
// RequestPreVote and the monitor apply the election timeout where it is the shorter one.
func (t Tuning) configure(conf *raft.Config) {
	conf.HeartbeatTimeout = t.FetchTimeout
	conf.LeaderLeaseTimeout = t.FetchTimeout - 1 // leaves room for checkLeaderNow
	conf.ElectionTimeout = t.round()
	conf.CommitTimeout = t.pace()
}

// round is the least time that raft gives a candidate to collect votes.
func (t Tuning) round() time.Duration { return max(t.ElectionTimeout, t.FetchTimeout) }

// adaptRound extends the next rounds by the time that an election waits for the disks. Otherwise candidates with slow
// disks would start over before the votes arrive, and none would ever win. If the disk has become faster, it also
// shortens the current round, which may have begun after a single slow sync.
func (q *Quorum) adaptRound() error {
	conf := q.raft.ReloadableConfig()
	wanted := q.opts.peers.round() + q.disk.electionTime().Round(q.opts.peers.pace())
	if conf.ElectionTimeout == wanted {
		return nil
	}
	shortened := wanted < conf.ElectionTimeout
	conf.ElectionTimeout = wanted
	if err := q.raft.ReloadConfig(conf); err != nil {
		return err
	}
	// raft keeps a running timer when its configuration changes, so a candidate would wait for the longer round.
	if !shortened || q.raft.State() != raft.Candidate {
		return nil
	}
	return q.checkLeaderNow()
}

// checkLeaderNow makes a follower check at once whether its leader has timed out. raft checks at random intervals, so
// that it may take three times the timeout to notice, but it also checks whenever the timeout is lowered. A candidate
// then restarts its timer if the election timeout has changed.
func (q *Quorum) checkLeaderNow() error {
	conf := q.raft.ReloadableConfig()
	lowered := conf
	lowered.HeartbeatTimeout--
	return cmp.Or(q.raft.ReloadConfig(lowered), q.raft.ReloadConfig(conf))
}

// jittered returns a random duration from d up to twice d, so that voters do not start elections at the same moment.
func jittered(d time.Duration) time.Duration { return d + rand.N(d) }
