package controller

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/controller/liveness"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// A process that registers with the log directories of a registered broker has either restarted, or runs on a copy of
// the disk. Kafka makes both wait for the session. This controller waits only until it knows that the old process has
// ended.

const (
	// A registration that cannot be decided yet is checked at this interval, and rejected after undecidedMax.
	undecidedInterval = 20 * time.Millisecond
	undecidedMax      = 3 * time.Second

	// copyHeartbeats is how many heartbeats of the registered process show that a new one is a copy. A single one may
	// have been in transit during a restart.
	copyHeartbeats = 2

	applicantsMax = 8 // for one broker ID
)

var errUndecided = errors.New("the registered process may still be running")

// An applicant is a process that waits to replace a registration with the same log directories.
type applicant struct {
	incarnation uuid.UUID
	heartbeats  int       // of the registered broker since the first attempt
	last        time.Time // of the last of them
}

// registerWhenDecided repeats a registration while it is unknown whether the registered process has ended. A rejection
// would make a restarted broker back off for longer.
func (c *Controller) registerWhenDecided(ctx context.Context, r Registration, register decision[int64]) (int64, error) {
	for end := time.Now().Add(undecidedMax); ; {
		epoch, err := c.decide(ctx, false,
			func(img *metadata.Image, g decisionContext) ([]metadata.Record, int64, error) {
				if err := c.sessions.checkCopy(img, &r, g); err != nil {
					return nil, -1, err
				}
				return register(img, g)
			})
		if !errors.Is(err, errUndecided) {
			return epoch, err
		}
		if time.Now().After(end) || backoff.Sleep(ctx, undecidedInterval) != nil {
			return -1, reject(DuplicateBrokerRegistration,
				"broker %d is registered with the same log directories and may still be running; the new process can register when that session expires",
				r.ID)
		}
	}
}

// checkCopy rejects a registration from a copy of a running broker's disk. It returns errUndecided if it cannot tell
// yet. A known copy waits for a whole session even if the original stops, so that it does not overtake a restart.
func (s *sessions) checkCopy(img *metadata.Image, r *Registration, g decisionContext) error {
	old := img.Broker(r.ID)
	newProcess := old != nil && old.IncarnationID != r.IncarnationID
	clustered := s != nil && !r.Standalone
	if !clustered || !newProcess || isOther(old, *r) {
		// This cannot be a copy. sessions.register handles a retry, and a broker with other disks.
		return nil
	}
	s.enterEpoch(img, g)
	list := s.applicants[r.ID]
	i := slices.IndexFunc(list, func(a applicant) bool { return a.incarnation == r.IncarnationID })
	isKnownCopy := i >= 0 && list[i].heartbeats >= copyHeartbeats
	switch {
	case isKnownCopy && g.now.Sub(list[i].last) <= s.timeout:
		// The copy has stale logs. It must not take over while the original may still restart.
		return reject(DuplicateBrokerRegistration,
			"broker %d is running, and a process on a copy of its disk tries to register; stop the copy, or give it empty log directories and another node.id",
			r.ID)
	case s.hasEnded(old, r, g.now):
		if i >= 0 {
			s.applicants[r.ID] = slices.Delete(list, i, i+1)
		}
		return nil
	case i < 0:
		// From now on, renew counts the heartbeats of the registered process. The oldest applicant makes room.
		s.applicants[r.ID] = append(list[max(0, len(list)+1-applicantsMax):], applicant{incarnation: r.IncarnationID})
	}
	return errUndecided
}

// hasEnded reports whether the process of the registration old has ended, given that r has its log directories. Equal
// endpoints suggest a restart, but do not prove it, because a copy of a machine also copies advertised.listeners.
func (s *sessions) hasEnded(old *metadata.Broker, r *Registration, now time.Time) bool {
	if !s.valid(old, now) || r.PreviousEpoch == old.Epoch { // only a clean shutdown stores the epoch
		return true
	}
	known := s.known[old.ID]
	limit := s.silenceLimit(old)
	moved := slices.ContainsFunc(r.Endpoints, func(e metadata.BrokerEndpoint) bool {
		return !slices.Contains(old.Endpoints, e)
	})
	closed := known.connection != nil && known.connection.Err() != nil
	silence := min(now.Sub(known.lastHeartbeat), now.Sub(known.reported))
	switch {
	case moved:
		// Other endpoints suggest a copy on another machine, so a closed connection alone is not enough.
		return (closed || !known.heard) && silence >= limit
	case !known.heard: // a running broker contacts a new controller within its heartbeat interval
		return silence >= min(limit/4, liveness.SilenceLimit)
	}
	// The connection may have closed for the controller alone, so no other broker may still hear the old process.
	if closed && !s.heardByOthers(old, now) {
		return true
	}
	return silence >= limit // a power loss closes no connection
}
