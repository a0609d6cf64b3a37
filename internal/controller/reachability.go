package controller

import (
	"fmt"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/controller/liveness"
	"github.com/gregor-kafka/gregor/internal/metadata"
)

// Raft's leader opens its own connections, so it stays the leader when no node can connect to it. Missing heartbeats
// may therefore be the controller's fault. It then resigns instead of fencing the brokers.

// OtherVoters lets a Controller hand over to another voter. *quorum.Quorum implements it.
type OtherVoters interface {
	// RespondingVoters returns the other voters that respond to this leader.
	RespondingVoters() []int32
	// ResignUnreachable starts to transfer the leadership. It returns false once that has failed.
	ResignUnreachable(why error, session time.Duration) bool
}

// reach counts the unfenced brokers by whether their heartbeats arrive.
type reach struct {
	local, remote int // with heartbeats, in this process and elsewhere
	missing       int // without heartbeats
	running       int // without heartbeats, but known to be running
}

// blamesController reports whether most running brokers do not reach the controller, or none does. In the second case
// all may have failed, but then a later fencing delays no election of a partition leader.
func (r reach) blamesController() bool {
	mostCutOff := r.running > r.remote // the local broker says nothing about the network
	noneArrives := r.missing > 0 && r.local+r.remote == 0
	return mostCutOff || noneArrives
}

// reach counts a broker as missing after twice its silence limit, but at the latest after limit.
func (s *sessions) reach(img *metadata.Image, voters []int32, limit time.Duration, now time.Time) (r reach) {
	for _, b := range img.Brokers() {
		switch {
		case b.Fenced:
		case now.Sub(s.lastHeartbeat(b, now)) > min(limit, 2*s.silenceLimit(b)):
			r.missing++
			// Its node responds to Raft or to another broker, so only the path to this controller has failed.
			if slices.Contains(voters, b.ID) || s.heardByOthers(b, now) {
				r.running++
			}
		case s.known[b.ID].isLocal():
			r.local++
		default:
			r.remote++
		}
	}
	return r
}

// heardByOthers reports whether another broker has heard from a broker recently, and well after its last heartbeat.
func (s *sessions) heardByOthers(b *metadata.Broker, now time.Time) bool {
	known := s.known[b.ID]
	recent := now.Sub(known.reported) < s.timeout/2
	// The last fetch of a broker that has failed can be slightly later than its last heartbeat.
	outlastsHeartbeats := known.reported.Sub(known.lastHeartbeat) > min(liveness.SilenceLimit, s.timeout/2)
	return recent && outlastsHeartbeats
}

// findExpired returns a broker whose session has expired, unless this controller seems to be the cause. Sessions expire
// at different times, so the fencing waits from half a session on, and the controller resigns once that is certain.
func (c *Controller) findExpired(img *metadata.Image, now time.Time) *metadata.Broker {
	s := c.sessions
	var voters []int32
	if c.opts.Voters != nil {
		voters = c.opts.Voters.RespondingVoters()
	}
	// Without a responding voter there is no controller to hand over to.
	if len(voters) == 0 || !s.reach(img, voters, s.timeout/2, now).blamesController() {
		s.unreachedSince = time.Time{}
		return s.findExpired(img, now)
	}
	if s.unreachedSince.IsZero() {
		s.unreachedSince = now
	}
	// A second check must agree, because the heartbeats may be waiting behind a long decision or a pause of this
	// process.
	r := s.reach(img, voters, s.timeout, now)
	if !r.blamesController() || now.Sub(s.unreachedSince) < s.timeout/checksPerSession/2 {
		return nil
	}
	why := fmt.Errorf("the heartbeats of %d of %d brokers do not arrive; if these brokers are running, check the firewall and the address of this node's controller listener",
		r.missing, r.missing+r.local+r.remote)
	if c.opts.Voters.ResignUnreachable(why, s.timeout) {
		return nil
	}
	// No voter takes over. Brokers that still replicate both the metadata and their partitions keep serving, as they
	// would in Kafka, whose quorum would have no leader.
	for _, b := range img.Brokers() {
		serves := slices.Contains(voters, b.ID) && s.heardByOthers(b, now)
		if !b.Fenced && !s.valid(b, now) && !serves {
			return b
		}
	}
	return nil
}
