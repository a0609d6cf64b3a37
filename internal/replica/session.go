package replica

import (
	"bytes"
	"errors"
	"io"
	"math"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/random"
	"github.com/gregor-kafka/gregor/internal/uuid"
)

// Errors that reject an incremental fetch (KIP-227). The client then sends a full fetch.
var (
	ErrSessionNotFound = errors.New("fetch session not found")
	ErrSessionEpoch    = errors.New("wrong fetch session epoch, or another request is using the session")
	ErrSessionTopicID  = errors.New("the request and its fetch session disagree on whether topics are identified by name or by id")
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
	BytesMax    int64            // memory limit for all consumer sessions, and separately for all follower sessions; 0: no limit
	Now         func() time.Time // nil: time.Now
	Random      io.Reader        // source of session IDs, which must not fail; nil: the host's
}

// Sessions is the fetch session cache. It remembers what each client fetches, so that the client sends only changes.
// (Kafka class FetchSessionCache.)
type Sessions struct {
	o SessionOptions

	// mu guards the fields below and the marked fields of every Session. It is held only briefly.
	//
	// Invariant: byID has at most Slots sessions. ofConsumers and ofFollowers are the sums of charged over its sessions
	// of each kind. A session can be removed while it is busy, and is then no longer charged.
	mu struct {
		sync.Mutex
		byID      map[int32]*Session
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
	c := &Sessions{o: o}
	c.mu.byID = map[int32]*Session{}
	return c
}

// Stats counts the sessions.
func (c *Sessions) Stats() SessionStats {
	c.mu.Lock()
	defer c.mu.Unlock()
	stats := SessionStats{Sessions: len(c.mu.byID), Evictions: c.mu.evictions}
	for _, s := range c.mu.byID {
		stats.Partitions += s.size
	}
	return stats
}

// A Session is the set of partitions that one client fetches, in the order in which they are read. One request owns it
// from Open or Acquire until Done.
type Session struct {
	ID     int32
	useIDs bool // topics are identified by ID (Fetch version 13 and later)

	// The request that has set busy owns these fields, without a lock.
	//
	// Invariant: count is the number of partitions in byID if useIDs is set, and otherwise in byName. Each of them is
	// either idle or in the list from first to last.
	byName map[string]*sessionTopic
	byID   map[uuid.UUID]*sessionTopic
	first  *FetchPartition // head of the active partitions, linked through FetchPartition.session
	last   *FetchPartition
	count  int

	wakeups      wakeups
	lastFullRead time.Time

	// Guarded by Sessions.mu.
	//
	// Invariant: epoch > 0. Each Acquire that succeeds raises it by one, and it wraps around to 1.
	epoch      int32 // expected in the next request
	busy       bool
	privileged bool // the client is a follower
	size       int  // count at the last Done
	charged    sessionMemory
	created    time.Time
	lastUsed   time.Time
}

type sessionTopic struct {
	name    []byte
	id      uuid.UUID
	parts   map[int32]*FetchPartition
	wakeups *wakeups // the session's
}

// sessionLinks is what a session remembers of a partition.
type sessionLinks struct {
	prev, next *FetchPartition
	topic      *sessionTopic
	idle       bool   // unlinked from the list; see idle.go
	known      string // the topic's name, once its id was resolved

	// The values last sent to the client. highWatermark is -1 after an error, so that the next result is sent.
	highWatermark, logStart int64
}

// Open starts a session with copies of the partitions of a full fetch. It returns nil if the cache has no room. The
// first incremental request must have epoch 1.
func (c *Sessions) Open(parts []FetchPartition, useIDs, privileged bool) *Session {
	if len(parts) == 0 || len(parts) > sessionPartitionsMax {
		return nil
	}
	now := c.o.Now()
	s := &Session{useIDs: useIDs, epoch: 1, busy: true, privileged: privileged, size: len(parts), created: now, lastUsed: now}
	if !c.add(s) {
		return nil
	}
	s.byName, s.byID = map[string]*sessionTopic{}, map[uuid.UUID]*sessionTopic{}
	for i := range parts {
		s.Update(&parts[i])
	}
	return s
}

func (c *Sessions) add(s *Session) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	m := sessionMemory{all: int64(s.size) * sessionPartitionBytes}
	if !c.fitsLocked(s, m, s.created) || len(c.mu.byID) >= c.o.Slots && !c.evictLocked(s) {
		return false
	}
	for s.ID == 0 || c.mu.byID[s.ID] != nil {
		s.ID = int32(random.Uint64(c.o.Random) >> 33)
	}
	c.mu.byID[s.ID] = s
	c.chargeLocked(s, m)
	return true
}

// evictLocked frees a slot for s and reports whether it could. It evicts a session that has been unused for
// EvictionAge. Otherwise it evicts a session of lower priority that is older than EvictionAge, or a consumer's session
// of any age if s is a follower's.
func (c *Sessions) evictLocked(s *Session) bool {
	var stale, least *Session
	for _, o := range c.mu.byID {
		if stale == nil || o.lastUsed.Before(stale.lastUsed) {
			stale = o
		}
		if least == nil || o.hasLowerPriority(least) {
			least = o
		}
	}
	switch {
	case stale == nil:
		return false
	case s.created.Sub(stale.lastUsed) > c.o.EvictionAge:
		c.removeLocked(stale.ID)
	case least.hasLowerPriority(s) && (s.privileged && !least.privileged || s.created.Sub(least.created) > c.o.EvictionAge):
		c.removeLocked(least.ID)
	default:
		return false
	}
	c.mu.evictions++
	return true
}

func (s *Session) hasLowerPriority(o *Session) bool {
	if s.privileged != o.privileged {
		return o.privileged
	}
	return s.size < o.size
}

// Acquire returns a session for the next incremental fetch.
func (c *Sessions) Acquire(id, epoch int32, useIDs bool) (*Session, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.mu.byID[id]
	switch {
	case s == nil:
		return nil, ErrSessionNotFound
	case s.useIDs != useIDs:
		c.removeLocked(id)
		return nil, ErrSessionTopicID
	case s.busy || s.epoch != epoch:
		return nil, ErrSessionEpoch
	}
	s.busy = true
	if s.epoch == math.MaxInt32 {
		s.epoch = 0
	}
	s.epoch++
	return s, nil
}

// Done ends a request's use of a session. It returns the session ID, or 0 if the session was removed because it is
// empty, too large, evicted or closed.
func (c *Sessions) Done(s *Session) int32 {
	for f := s.first; f != nil; f = f.session.next {
		f.Result = FetchResult{}
	}
	m := s.memory()
	c.mu.Lock()
	defer c.mu.Unlock()
	s.busy, s.size, s.lastUsed = false, s.count, c.o.Now()
	if c.mu.byID[s.ID] != s { // it was evicted or closed while it was in use
		return 0
	}
	if s.count == 0 || s.count > sessionPartitionsMax || !c.fitsLocked(s, m, s.lastUsed) {
		c.removeLocked(s.ID)
		return 0
	}
	c.chargeLocked(s, m)
	return s.ID
}

// Close removes a session if it exists.
func (c *Sessions) Close(id int32) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.removeLocked(id)
}

func (s *Session) topic(name []byte, id uuid.UUID) *sessionTopic {
	if s.useIDs {
		return s.byID[id]
	}
	return s.byName[string(name)]
}

// Update copies a partition's request fields into the session, adding the partition if necessary.
func (s *Session) Update(f *FetchPartition) {
	t := s.topic(f.Name, f.TopicID)
	if t == nil {
		t = &sessionTopic{bytes.Clone(f.Name), f.TopicID, map[int32]*FetchPartition{}, &s.wakeups}
		if s.useIDs {
			s.byID[t.id] = t
		} else {
			s.byName[string(t.name)] = t
		}
	}
	own := t.parts[f.Index]
	if own == nil {
		own = &FetchPartition{Name: t.name, TopicID: t.id, Index: f.Index}
		own.session = sessionLinks{topic: t, highWatermark: -1, logStart: -1}
		t.parts[f.Index] = own
		s.push(own)
		s.count++
	}
	s.markActive(own)
	own.Offset, own.LogStart, own.MaxBytes = f.Offset, f.LogStart, f.MaxBytes
	own.LeaderEpoch, own.LastFetchedEpoch = f.LeaderEpoch, f.LastFetchedEpoch
	own.DiskFull = f.DiskFull
}

// Forget removes a partition.
func (s *Session) Forget(name []byte, id uuid.UUID, index int32) {
	t := s.topic(name, id)
	if t == nil || t.parts[index] == nil {
		return
	}
	s.markActive(t.parts[index])
	s.unlink(t.parts[index])
	s.count--
	delete(t.parts, index)
	if len(t.parts) == 0 {
		delete(s.byID, t.id)
		delete(s.byName, string(t.name))
	}
}

func (s *Session) push(f *FetchPartition) {
	f.session.prev, f.session.next = s.last, nil
	if s.last != nil {
		s.last.session.next = f
	} else {
		s.first = f
	}
	s.last = f
}

func (s *Session) unlink(f *FetchPartition) {
	prev, next := f.session.prev, f.session.next
	if prev != nil {
		prev.session.next = next
	} else {
		s.first = next
	}
	if next != nil {
		next.session.prev = prev
	} else {
		s.last = prev
	}
}

// Len returns the number of partitions, including idle ones.
func (s *Session) Len() int { return s.count }

// Append appends the active partitions to list, in the order in which they should be read.
func (s *Session) Append(list []*FetchPartition) []*FetchPartition {
	for f := s.first; f != nil; f = f.session.next {
		list = append(list, f)
	}
	return list
}

// Changed reports whether the result differs from what the client was last sent.
func (f *FetchPartition) Changed() bool {
	o := f.Result.Read.Offsets
	return f.isUrgent() || o.HighWatermark != f.session.highWatermark || o.LogStart != f.session.logStart
}

// isUrgent reports whether the result has records, an error, a divergence or a preferred replica.
func (f *FetchPartition) isUrgent() bool {
	r := &f.Result
	return r.Err != nil || r.Diverging || r.Redirected || r.Read.Slice.Size() > 0
}

// startMoved reports whether the log start offset has advanced since the session's last response. DeleteRecords waits for
// followers to learn that, so their fetch does not wait.
func (f *FetchPartition) startMoved() bool {
	return f.Result.Read.Offsets.LogStart > f.session.logStart && f.session.logStart >= 0
}

// Sent records that the result is sent to the client. A partition that returned records moves to the end of the list,
// so that every partition gets a turn.
func (s *Session) Sent(f *FetchPartition) {
	r := &f.Result
	if r.Err != nil || r.Diverging { // a diverging client ignores the watermarks
		f.session.highWatermark = -1
		return
	}
	f.session.highWatermark, f.session.logStart = r.Read.Offsets.HighWatermark, r.Read.Offsets.LogStart
	if r.Read.Slice.Size() > 0 && s.last != f {
		s.unlink(f)
		s.push(f)
	}
}
