package quorum

import (
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
)

const (
	// absenceNotice is how long a voter may be unreachable before the leader logs it. Shorter gaps occur in every
	// election and whenever a whole cluster starts or stops.
	absenceNotice = 2 * time.Second

	// absenceMax is how long another controller may be down before that is a warning. It leaves time for a restart.
	absenceMax = 30 * time.Second
)

// contacts records and logs which voters the leader cannot reach. Its methods may be called concurrently.
type contacts struct {
	mu        sync.Mutex
	absent    map[raft.ServerAddress]absence
	responded map[raft.ServerAddress]time.Time
	followed  map[raft.ServerAddress]time.Time // see recordFollower
}

// An absence is a period in which all heartbeats to a voter have failed.
type absence struct {
	term          uint64
	since, warned time.Time
	logged        bool
}

// record takes the result of a heartbeat that the leader of a term has sent.
func (c *contacts) record(logger *slog.Logger, voter raft.ServerAddress, term uint64, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	a := c.absent[voter]
	now := time.Now()
	if a.term != term {
		a = absence{term: term, since: now}
	}
	lasted := now.Sub(a.since).Round(time.Second)
	switch {
	case err == nil:
		if c.responded == nil {
			c.responded = map[raft.ServerAddress]time.Time{}
		}
		c.responded[voter] = now
		delete(c.absent, voter)
		if a.logged {
			logger.Info("voter is reachable again", "voter", voter, "after", lasted)
		}
		return
	case lasted >= absenceMax && now.Sub(a.warned) >= repeatAfter:
		a.logged = true
		a.warned = now
		logger.Warn("voter is still unreachable, so the quorum tolerates one failure less; start it, or check the network",
			"voter", voter,
			"for", lasted,
			"err", err,
		)
	case lasted >= absenceNotice && !a.logged:
		a.logged = true
		logger.Info("voter is unreachable", "voter", voter, "err", err)
	}
	if c.absent == nil {
		c.absent = map[raft.ServerAddress]absence{}
	}
	c.absent[voter] = a
}

// recordFollower records that a voter has accepted the leader's term in a request that was sent at the given time. The
// time of the response would be too late for a process that was paused before it read the response.
func (c *contacts) recordFollower(voter raft.ServerAddress, sent time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.followed == nil {
		c.followed = map[raft.ServerAddress]time.Time{}
	}
	if sent.After(c.followed[voter]) {
		c.followed[voter] = sent
	}
}

// majority returns the latest time at which most voters are known to have followed the leader.
func (c *contacts) majority(voters []int32, leader int32) time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	times := make([]time.Time, len(voters))
	for i, id := range voters {
		times[i] = c.followed[metalog.AddressOf(id)]
		if id == leader {
			times[i] = time.Now()
		}
	}
	slices.SortFunc(times, time.Time.Compare)
	// More than half of the times are at or after this one.
	return times[(len(times)-1)/2]
}

// responding returns the voters whose last heartbeat has succeeded within the given time.
func (c *contacts) responding(within time.Duration) (ids []int32) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for voter, at := range c.responded {
		_, failed := c.absent[voter]
		if id, err := metalog.ParseAddress(voter); err == nil && !failed && time.Since(at) < within {
			ids = append(ids, id)
		}
	}
	return ids
}
