package replica

import (
	"context"
	"errors"
	"io"
	"math"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/random"
)

// Errors that reject an incremental fetch (KIP-227). The client then sends a full fetch.
var (
	ErrSessionNotFound = errors.New("fetch session not found")
	ErrSessionEpoch    = errors.New("wrong fetch session epoch, or another request is using the session")
	ErrSessionTopicID  = errors.New(
		"the request and its fetch session disagree on whether topics are identified by name or by id")
)

// Epochs of a full fetch.
const (
	InitialEpoch int32 = 0  // opens a session
	FinalEpoch   int32 = -1 // uses no session
)

// sessionPartitionsMax limits the memory that one session may hold.
const sessionPartitionsMax = 100_000

// SessionOptions configure a fetch session cache.
type SessionOptions struct {
	Slots       int              // max.incremental.fetch.session.cache.slots; 0: no sessions
	EvictionAge time.Duration    // min.incremental.fetch.session.eviction.ms; 0: Kafka's 2 minutes
	Now         func() time.Time // nil: time.Now
	Random      io.Reader        // source of session IDs, which must not fail; nil: the host's

	// BytesMax limits the memory of all consumer sessions, and separately that of all follower sessions. 0 is no limit.
	BytesMax int64
}

// Sessions is the fetch session cache. It remembers what each client fetches, so that the client sends only changes.
// (Kafka class FetchSessionCache.)
type Sessions struct {
	o SessionOptions // mu guards BytesMax

	// These find a *Session by its ID, or by the context of its connection. They change under mu.
	byID, byConnection sync.Map

	// mu guards the fields below. A fetch takes it only to add, resize or remove a session.
	//
	// Invariant: slots counts the sessions that have an ID, and is at most Slots. ofConsumers and ofFollowers are the
	// sums of charged over the sessions of each kind. A session can be removed while it is busy, and is then no longer
	// charged.
	mu struct {
		sync.Mutex
		slots     int
		evictions int64

		ofConsumers, ofFollowers sessionMemory
	}
}

// SessionStats describes a cache of fetch sessions.
type SessionStats struct {
	Sessions   int
	Partitions int   // in all sessions, as of their last use
	Evictions  int64 // sessions evicted to make room
}

// NewSessions returns an empty cache.
func NewSessions(o SessionOptions) *Sessions {
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Random == nil {
		o.Random = random.Host("fetch sessions")
	}
	if o.EvictionAge == 0 {
		o.EvictionAge = 2 * time.Minute
	}
	return &Sessions{o: o}
}

// Stats counts the sessions that have an ID.
func (c *Sessions) Stats() SessionStats {
	c.mu.Lock()
	defer c.mu.Unlock()
	stats := SessionStats{Sessions: c.mu.slots, Evictions: c.mu.evictions}
	for _, usage := range c.all {
		stats.Partitions += usage.size
	}
	return stats
}

// A sessionUse is what the cache knows of a session.
type sessionUse struct {
	key        any  // in Sessions.byID or Sessions.byConnection
	privileged bool // the client is a follower
	created    time.Time
	unfollow   func() bool   // stops watching the connection
	charged    sessionMemory // guarded by Sessions.mu
	measured   sessionMemory // at the last Done; the request owns it

	// mu guards the fields below. It is locked after Sessions.mu, and removed changes only under both.
	//
	// Invariant: epoch > 0. Each Acquire that succeeds raises it by one, and it wraps around to 1.
	mu      sync.Mutex
	epoch   int32 // expected in the next request
	removed bool
	usage   sessionUsage
}

type sessionUsage struct {
	busy     bool // a request owns the session
	size     int  // Len at the last Done
	lastUsed time.Time
}

// all yields the sessions that have an ID.
func (c *Sessions) all(yield func(*Session, sessionUsage) bool) {
	for _, value := range c.byID.Range {
		s := value.(*Session)
		s.mu.Lock()
		usage := s.usage
		s.mu.Unlock()
		if !yield(s, usage) {
			return
		}
	}
}

func findSession(in *sync.Map, key any) *Session {
	value, _ := in.Load(key)
	s, _ := value.(*Session)
	return s
}

// Open starts a session with copies of the partitions of a full fetch. It returns nil if the cache has no room. The
// first incremental request must have epoch 1.
func (c *Sessions) Open(parts []FetchPartition, useIDs, privileged bool) *Session {
	s := c.add(&Session{useIDs: useIDs, privileged: privileged}, len(parts))
	for i := 0; s != nil && i < len(parts); i++ {
		s.Update(&parts[i])
	}
	return s
}

// OfConnection returns the session that serves a consumer's fetches without a session ID, for a request that has size
// partitions. The client does not know of it, and it ends with conn. The result is nil if the cache has no room.
func (c *Sessions) OfConnection(conn context.Context, size int, useIDs bool) *Session {
	s := findSession(&c.byConnection, conn)
	if s == nil {
		return c.add(&Session{useIDs: useIDs, ofConnection: true, key: conn}, size)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	// The request does without the session if that was evicted, belongs to another request, or has the other kind of
	// keys.
	if s.removed || s.usage.busy || s.useIDs != useIDs {
		return nil
	}
	s.usage.busy = true
	return s
}

// add returns a new session as busy, or nil if there is no room. It gets an ID and a slot unless it belongs to a
// connection.
func (c *Sessions) add(s *Session, size int) *Session {
	if size == 0 || size > sessionPartitionsMax || c.o.Slots == 0 {
		return nil
	}
	s.created = c.o.Now()
	s.epoch = 1
	s.usage = sessionUsage{busy: true, size: size, lastUsed: s.created}
	c.mu.Lock()
	defer c.mu.Unlock()
	m := sessionMemory{all: int64(size) * sessionPartitionBytes}
	if s.ofConnection { // the most that Done can charge, so that not every request builds a session in vain
		m.all += sessionBytes + int64(size)*sessionTopicBytes
	}
	if !c.fitsLocked(s, m, s.created) {
		return nil
	}
	lacksSlot := !s.ofConnection && c.mu.slots >= c.o.Slots // after fitsLocked, which may have freed slots
	if lacksSlot && !c.evictLocked(s) {
		return nil
	}
	s.init()
	if conn, ok := s.key.(context.Context); ok {
		s.unfollow = context.AfterFunc(conn, func() { c.remove(s) })
		c.byConnection.Store(s.key, s)
	} else {
		// 0 means "no session" in the protocol. The shift leaves 31 bits, so the ID is not negative.
		for s.ID == 0 || findSession(&c.byID, s.ID) != nil {
			s.ID = int32(random.Uint64(c.o.Random) >> 33)
		}
		s.key = s.ID
		c.byID.Store(s.key, s)
		c.mu.slots++
	}
	c.chargeLocked(s, m)
	return s
}

// evictLocked frees a slot for s and reports whether it could. It evicts a session that has been unused for
// EvictionAge. Otherwise it evicts a session of lower priority that is older than EvictionAge, or a consumer's session
// of any age if s is a follower's.
func (c *Sessions) evictLocked(s *Session) bool {
	var stale, least *Session
	var staleSince time.Time
	var leastPriority int
	for o, usage := range c.all {
		if stale == nil || usage.lastUsed.Before(staleSince) {
			stale = o
			staleSince = usage.lastUsed
		}
		if least == nil || o.priority(usage) < leastPriority {
			least = o
			leastPriority = o.priority(usage)
		}
	}
	switch {
	case s.created.Sub(staleSince) > c.o.EvictionAge:
		c.removeLocked(stale)
	case leastPriority < s.priority(s.usage) && c.mayDisplace(s, least):
		c.removeLocked(least)
	default:
		return false
	}
	c.mu.evictions++
	return true
}

// mayDisplace reports whether the new session s may take the slot of one with a lower priority. A young session is
// protected, so that clients do not keep evicting each other. But replication does not wait for a consumer's session to
// age.
func (c *Sessions) mayDisplace(s, other *Session) bool {
	followerOverConsumer := s.privileged && !other.privileged
	return followerOverConsumer || s.created.Sub(other.created) > c.o.EvictionAge
}

// priority ranks followers above consumers, and then large sessions above small ones.
func (s *Session) priority(usage sessionUsage) int {
	if s.privileged {
		return sessionPartitionsMax + usage.size
	}
	return usage.size
}

// Acquire returns a session for the next incremental fetch.
func (c *Sessions) Acquire(id, epoch int32, useIDs bool) (*Session, error) {
	s := findSession(&c.byID, id)
	if s == nil {
		return nil, ErrSessionNotFound
	}
	if s.useIDs != useIDs {
		c.remove(s) // the client starts over with a full fetch, so it will not use this session again
		return nil, ErrSessionTopicID
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.removed:
		return nil, ErrSessionNotFound
	case s.usage.busy || s.epoch != epoch:
		return nil, ErrSessionEpoch
	}
	s.usage.busy = true
	s.epoch = s.epoch%math.MaxInt32 + 1 // wraps around to 1, because 0 and -1 mean a full fetch
	return s, nil
}

// Done ends a request's use of a session. It returns the session ID, or 0 if the session was removed because it is
// empty, too large, evicted or closed.
func (c *Sessions) Done(s *Session) int32 {
	s.end()
	now := c.o.Now()
	if m := s.memory(); m != s.measured { // otherwise the fetch avoids the cache's lock
		s.measured = m
		c.resize(s, m, now)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.usage = sessionUsage{size: s.count, lastUsed: now}
	if s.removed {
		s.release() // removeLocked has left that to the request that owned the session
		return 0
	}
	return s.ID
}

// resize charges a busy session for m, or removes it.
func (c *Sessions) resize(s *Session, m sessionMemory, now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	sizeAllowed := s.count != 0 && s.count <= sessionPartitionsMax
	// A session that was removed while it was busy must not be charged again.
	if s.removed || !sizeAllowed || !c.fitsLocked(s, m, now) {
		c.removeLocked(s)
		return
	}
	c.chargeLocked(s, m)
}

// Close removes a session if it exists.
func (c *Sessions) Close(id int32) {
	if s := findSession(&c.byID, id); s != nil {
		c.remove(s)
	}
}

func (c *Sessions) remove(s *Session) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.removeLocked(s)
}

func (c *Sessions) removeLocked(s *Session) {
	if s.removed {
		return
	}
	c.chargeLocked(s, sessionMemory{})
	if s.ofConnection {
		c.byConnection.Delete(s.key)
		s.unfollow()
	} else {
		c.byID.Delete(s.key)
		c.mu.slots--
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.removed = true
	if !s.usage.busy { // otherwise Done does it
		s.release()
	}
}
