package lifecycle

import (
	"fmt"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/problem"
)

// A Role determines which Facts a node has.
type Role int8

const (
	Standalone Role = iota // a node without a controller listener
	Broker                 // a broker of a multi-node cluster, which may also be a controller
	Controller             // a dedicated controller
)

// Facts are what a node knows about its contact with the cluster.
type Facts struct {
	Role      Role
	Unapplied bool // committed metadata changes have failed to apply, or wait for a stalled disk

	// These fields are for a Broker.
	Self        *metadata.Broker // the registration of its node ID in the local image, or nil
	Heartbeats  Heartbeats
	LeaderHeard time.Time // the last contact with the leader of the quorum

	// LeaderSeen is when a Controller last knew the leader of the quorum, or zero.
	LeaderSeen time.Time
}

// Heartbeats summarizes the results of a broker's heartbeats.
type Heartbeats struct {
	Epoch     int64     // the broker epoch of this process
	Result    Result    // of the last heartbeat
	Responded time.Time // when a controller last responded, even with a rejection
	// Renewed is when the broker sent the last heartbeat that found it unfenced. The time of the response would be too
	// late for a process that was paused before it read the response.
	Renewed time.Time
}

// A Standing says how far a node is part of its cluster.
type Standing struct {
	// Current is the strictest test: the node applies all metadata changes, and cannot have been fenced for silence.
	Current bool
	// CutOff means that the broker has heard from no controller for Timings.Isolation.
	CutOff bool
	// HasQuorum is false once the node has had no active controller for a session, so an election does not change it.
	HasQuorum bool
	// Problems says why the node is not ready. It has at most one element.
	Problems []problem.Problem
}

// QuorumRemedy ends the messages about a missing active controller.
const QuorumRemedy = "a majority of the voters must be running and reachable from this node"

var (
	notRegistered = problem.Unregistered.New("this broker was unregistered, or another process has registered with its node.id",
		"stop this broker, or restart it to register again")
	replaced = problem.DuplicateNode.New("another process has registered with this node.id, possibly on a copy of this disk, so this broker leads no partition and keeps its logs",
		"stop the process with the older data")
	fenced     = problem.Fenced.New("this broker is fenced, so clients are not sent to it", "the controller unfences it when its heartbeats arrive again")
	notElected = problem.NoController.New("no controller has been elected yet", QuorumRemedy)
)

// StandingOf derives the standing of a node.
func StandingOf(f Facts, t Timings, now time.Time) Standing {
	switch f.Role {
	case Broker:
		return brokerStanding(f, t, now)
	case Controller:
		if f.LeaderSeen.IsZero() {
			return Standing{Problems: []problem.Problem{notElected}}
		}
		if silence := now.Sub(f.LeaderSeen); silence > t.Leaderless {
			return Standing{Problems: []problem.Problem{noController(silence)}}
		}
	}
	return Standing{Current: !f.Unapplied, HasQuorum: true}
}

// brokerStanding uses both the heartbeats and the quorum. A controller on this node responds to heartbeats until it
// notices that it has lost the quorum, and a controller that is busy with a large change delays its responses.
func brokerStanding(f Facts, t Timings, now time.Time) Standing {
	h := f.Heartbeats
	silence, leaderSilence := now.Sub(h.Responded), now.Sub(f.LeaderHeard)
	s := Standing{
		HasQuorum: h.Result != Failed || silence <= t.Session,
		CutOff:    silence >= t.HeartbeatInterval+t.Isolation && leaderSilence >= t.Isolation,
	}
	switch {
	case f.Self != nil && f.Self.Epoch > h.Epoch:
		s.Problems = []problem.Problem{replaced}
	case f.Self == nil || h.Result == Rejected:
		s.Problems = []problem.Problem{notRegistered}
	case !s.HasQuorum:
		s.Problems = []problem.Problem{noController(silence)}
	case f.Self.Fenced:
		s.Problems = []problem.Problem{fenced}
	default:
		s.Current = !f.Unapplied && now.Sub(h.Renewed) < t.Lease && leaderSilence < t.Lease
	}
	return s
}

func noController(silence time.Duration) problem.Problem {
	return problem.NoController.New(fmt.Sprintf("no active controller for %v", silence.Round(time.Second)), QuorumRemedy)
}
