package controller

import (
	"context"
	"math"
	"time"

	"github.com/gregor-kafka/gregor/internal/controller/liveness"
	"github.com/gregor-kafka/gregor/internal/metadata"
)

// checksPerSession is how often per session timeout the controller checks for expired sessions.
const checksPerSession = 8

// sessions is the active controller's in-memory state for each broker: the time of its last heartbeat and its metadata
// offset. The state belongs to one leader epoch of the quorum. In a new epoch, every unfenced broker starts with a
// fresh session, which package liveness cuts short if the broker has failed.
// (Kafka class BrokerHeartbeatManager.)
type sessions struct {
	timeout time.Duration
	epoch   int32 // the quorum's leader epoch
	known   map[int32]session

	failovers      []*failover // not yet applied by all active brokers
	removals       []removal
	applicants     map[int32][]applicant // by broker ID
	unreachedSince time.Time             // since when the brokers seem unable to reach this controller, or zero
}

// A session is the state from one broker's heartbeats.
type session struct {
	brokerEpoch   int64
	lastHeartbeat time.Time
	offset        int64 // the highest metadata offset applied, or -1 before the first heartbeat
	shutdownAt    int64 // the offset after the records of its controlled shutdown, or 0

	unwritable      bool // Heartbeat.Unwritable
	stalled         bool // Heartbeat.StalledDirs is not empty
	unwritableSince time.Time

	heard      bool            // a heartbeat has arrived in this epoch of the quorum
	connection context.Context // Heartbeat.Connection
	reported   time.Time       // when another broker last heard from this one
}

// isLocal reports whether the broker runs in this process.
func (s session) isLocal() bool { return s.heard && s.connection == nil }

// newSessions returns nil for a timeout of 0.
func newSessions(timeout time.Duration) *sessions {
	if timeout == 0 {
		return nil
	}
	return &sessions{timeout: timeout, epoch: -1}
}

// enterEpoch resets the sessions if the quorum's leader epoch has changed.
func (s *sessions) enterEpoch(img *metadata.Image, g decisionContext) {
	if s.epoch == g.epoch {
		return
	}
	s.epoch = g.epoch
	s.known = map[int32]session{}
	s.failovers = nil
	s.removals = nil
	s.applicants = map[int32][]applicant{}
	s.unreachedSince = time.Time{}
	for _, b := range img.Brokers() {
		if !b.Fenced {
			// The broker needs time to find this controller. Without a session, it would be fenced at once.
			s.known[b.ID] = session{brokerEpoch: b.Epoch, lastHeartbeat: g.now, offset: -1}
		} else {
			s.scheduleRemoval(b.ID, g.now) // the previous controller may have fenced it early
		}
	}
}

// renew records a heartbeat.
func (s *sessions) renew(h *Heartbeat, now time.Time) {
	known := s.known[h.Broker]
	// The state of an earlier process, such as its controlled shutdown, must not apply to this one.
	if known.brokerEpoch != h.BrokerEpoch {
		known = session{brokerEpoch: h.BrokerEpoch}
	}
	if h.Unwritable && !known.unwritable {
		known.unwritableSince = now
	}
	known.lastHeartbeat = now
	known.offset = h.MetadataOffset
	known.unwritable = h.Unwritable
	known.stalled = len(h.StalledDirs) > 0
	known.heard = true
	known.connection = h.Connection
	s.known[h.Broker] = known
	for _, c := range h.Contacts {
		if other, ok := s.known[c.Broker]; ok && now.Add(-c.Age).After(other.reported) {
			other.reported = now.Add(-c.Age)
			s.known[c.Broker] = other
		}
	}
	// Each heartbeat is evidence that the waiting processes are copies. See checkCopy.
	for i, a := range s.applicants[h.Broker] {
		s.applicants[h.Broker][i] = applicant{a.incarnation, a.heartbeats + 1, now}
	}
}

// silenceLimit returns the longest time that a running broker is expected to send no heartbeat.
func (s *sessions) silenceLimit(b *metadata.Broker) time.Duration {
	if limit := liveness.SilenceLimitOf(b); limit > 0 {
		return min(limit, s.timeout)
	}
	return s.timeout
}

// valid reports whether a registered broker has an unexpired session.
func (s *sessions) valid(b *metadata.Broker, now time.Time) bool {
	known, heard := s.known[b.ID]
	return heard && known.brokerEpoch == b.Epoch && now.Sub(known.lastHeartbeat) <= s.timeout
}

// lastHeartbeat returns when a broker's session was last renewed, or now if it has none.
func (s *sessions) lastHeartbeat(b *metadata.Broker, now time.Time) time.Time {
	if known, heard := s.known[b.ID]; heard {
		return known.lastHeartbeat
	}
	return now
}

// findExpired returns an unfenced broker whose session has expired, or nil.
func (s *sessions) findExpired(img *metadata.Image, now time.Time) *metadata.Broker {
	for _, b := range img.Brokers() {
		if !b.Fenced && !s.valid(b, now) {
			return b
		}
	}
	return nil
}

// lowestOffset returns the lowest metadata offset of the active brokers, or math.MaxInt64 if there are none.
func (s *sessions) lowestOffset(img *metadata.Image) int64 {
	lowest := int64(math.MaxInt64)
	for _, b := range img.Brokers() {
		if b.Active() {
			lowest = min(lowest, s.known[b.ID].offset)
		}
	}
	return lowest
}
