package replica

import (
	"bytes"
	"maps"
	"sync/atomic"

	"github.com/gregor-kafka/gregor/internal/support/purgatory"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// A Session is the set of partitions that one client fetches, in the order in which they are read. One request owns it
// from Open, Acquire or OfConnection until Done.
type Session struct {
	ID           int32 // 0 if ofConnection is set
	useIDs       bool  // topics are identified by ID (Fetch version 13 and later)
	ofConnection bool
	sessionUse

	// The request owns the other fields, without a lock.
	//
	// Invariant: count is the number of partitions in byID if useIDs is set, and otherwise in byName. Each of them is
	// either idle or in fetchSet.active.
	fetchSet
	byName map[string]*sessionTopic
	byID   map[uuid.UUID]*sessionTopic
	recent *sessionTopic // the last one that was looked up, or nil
	count  int
	// Maps and lists do not shrink. capacity is the sum of sessionTopic.capacity, and peak its highest value so far.
	capacity, peak int
	turns          int64 // the highest sessionEntry.turn

	// See idle.go.
	terms       fetchTerms
	rack        string
	fetches     int64 // the requests that have ended
	countedMs   int64
	lastFetchMs *atomic.Int64 // partitions read it, and must not keep the session alive
}

type sessionTopic struct {
	name     []byte
	id       uuid.UUID
	parts    map[int32]*FetchPartition
	capacity int // the highest length of parts so far
	session  *Session
	hosted   *Topic // as last resolved, or nil
	idle     int    // the number of idle partitions
	counted  int64  // Session.fetches when they were last added to FetchRequests
}

// A sessionEntry is what a session remembers of a partition. It is zero without a session.
type sessionEntry struct {
	idle bool
	turn int64 // partitions are read in this order
	// sent is what the client was last sent. Its high watermark is -1 after an error, so that the next result is sent.
	sent     Watermarks
	topic    *sessionTopic // nil once the session has forgotten the partition
	follower *idleFollower // nil in a consumer's session
}

// Watermarks are the offsets of a partition in a Fetch response.
type Watermarks struct{ HighWatermark, LastStable, LogStart int64 }

// Watermarks returns the offsets for a partition that has no error.
func (f *FetchPartition) Watermarks() Watermarks {
	if f.session.idle { // the partition was not read, because it has not changed
		return f.session.sent
	}
	o := f.Result.Read.Offsets
	return Watermarks{o.HighWatermark, o.LastStable, o.LogStart}
}

// Idle reports whether the session has skipped the partition. It then has no records and no error.
func (f *FetchPartition) Idle() bool { return f.session.idle }

func (e *sessionEntry) resolvedAs(t *Topic) {
	if e.topic != nil {
		e.topic.hosted = t
	}
}

// knownName returns the name that the topic had when the client's session last resolved it, or "".
func (e *sessionEntry) knownName() string {
	t := e.topic
	resolved := t != nil && t.hosted != nil
	if resolved && !t.session.ofConnection { // the client does not know of its connection's session
		return t.hosted.Name
	}
	return ""
}

func (s *Session) init() {
	s.op = purgatory.New()
	s.lastFetchMs = new(atomic.Int64)
	s.byName = map[string]*sessionTopic{}
	s.byID = map[uuid.UUID]*sessionTopic{}
}

// release detaches a removed session from its partitions.
func (s *Session) release() {
	for f := range s.partitions {
		s.forget(f)
	}
}

func (s *Session) topics(yield func(*sessionTopic) bool) {
	if s.useIDs {
		maps.Values(s.byID)(yield)
	} else {
		maps.Values(s.byName)(yield)
	}
}

func (s *Session) partitions(yield func(*FetchPartition) bool) {
	for t := range s.topics {
		for _, f := range t.parts {
			if !yield(f) {
				return
			}
		}
	}
}

func (s *Session) topic(name []byte, id uuid.UUID) *sessionTopic {
	switch t := s.recent; {
	case t != nil && t.id == id && bytes.Equal(t.name, name):
		// A request lists the partitions of a topic together, so this saves most lookups.
	case s.useIDs:
		s.recent = s.byID[id]
	default:
		s.recent = s.byName[string(name)]
	}
	return s.recent
}

// Update copies a partition's request fields into the session, adding the partition if necessary. It returns the
// session's copy.
func (s *Session) Update(f *FetchPartition) *FetchPartition {
	t := s.topic(f.Name, f.TopicID)
	if t == nil {
		t = s.addTopic(f.Name, f.TopicID)
	}
	own := t.parts[f.Index]
	if own == nil {
		own = s.addPartition(t, f.Index)
	}
	if !own.repeatsRequestOf(f) {
		own.Offset = f.Offset
		own.LogStart = f.LogStart
		own.LeaderEpoch = f.LeaderEpoch
		own.LastFetchedEpoch = f.LastFetchedEpoch
		own.DiskFull = f.DiskFull
		s.activate(own) // an idle partition is not read, so the change would otherwise have no effect
	}
	own.MaxBytes = f.MaxBytes
	return own
}

// repeatsRequestOf reports whether f and other have the same request fields. It ignores MaxBytes, which cannot change
// the result for an idle partition.
func (f *FetchPartition) repeatsRequestOf(other *FetchPartition) bool {
	sameOffsets := f.Offset == other.Offset && f.LogStart == other.LogStart
	sameEpochs := f.LeaderEpoch == other.LeaderEpoch && f.LastFetchedEpoch == other.LastFetchedEpoch
	return sameOffsets && sameEpochs && f.DiskFull == other.DiskFull
}

func (s *Session) addTopic(name []byte, id uuid.UUID) *sessionTopic {
	t := &sessionTopic{name: bytes.Clone(name), id: id, parts: map[int32]*FetchPartition{}, session: s}
	if s.useIDs {
		s.byID[id] = t
	} else {
		s.byName[string(name)] = t
	}
	return t
}

func (s *Session) addPartition(t *sessionTopic, index int32) *FetchPartition {
	f := &FetchPartition{Name: t.name, TopicID: t.id, Index: index}
	f.session = sessionEntry{topic: t, sent: Watermarks{-1, -1, -1}}
	if s.privileged {
		f.session.follower = &idleFollower{sessionMs: s.lastFetchMs}
	}
	t.parts[index] = f
	s.active = append(s.active, f)
	s.count++
	if len(t.parts) > t.capacity {
		t.capacity++
		s.capacity++
		s.peak = max(s.peak, s.capacity)
	}
	s.moveToEnd(f)
	return f
}

func (s *Session) moveToEnd(f *FetchPartition) {
	s.turns++
	f.session.turn = s.turns
	s.unsorted = true
}

// Retain gives the session exactly the listed partitions, which Update has returned, in that order. It returns the list
// without duplicates.
func (s *Session) Retain(list []*FetchPartition) []*FetchPartition {
	// Each listed partition gets a turn above before. That marks duplicates here, and the unlisted partitions below.
	before := s.turns
	once := list[:0]
	for _, f := range list {
		if f.session.turn <= before {
			s.moveToEnd(f)
			once = append(once, f)
		}
	}
	clear(list[len(once):])
	if len(once) == s.count {
		return once
	}
	for f := range s.partitions {
		if f.session.turn <= before {
			s.forget(f)
		}
	}
	return once
}

// Forget removes a partition.
func (s *Session) Forget(name []byte, id uuid.UUID, index int32) {
	if t := s.topic(name, id); t != nil && t.parts[index] != nil {
		s.forget(t.parts[index])
	}
}

func (s *Session) forget(f *FetchPartition) {
	t := f.session.topic
	if f.session.idle {
		f.session.setIdle(false)
	}
	f.watch.Stop()
	f.session.topic = nil
	s.unsorted = true
	s.count--
	delete(t.parts, f.Index)
	if len(t.parts) == 0 {
		delete(s.byID, t.id)
		delete(s.byName, string(t.name))
		s.recent = nil // it may be t
		s.capacity -= t.capacity
	}
}

// Len returns the number of partitions, including idle ones.
func (s *Session) Len() int { return s.count }

// Changed reports whether the result differs from what the client was last sent.
func (f *FetchPartition) Changed() bool {
	o := f.Result.Read.Offsets
	return f.isUrgent() || o.HighWatermark != f.session.sent.HighWatermark || o.LogStart != f.session.sent.LogStart
}

// isUrgent reports whether the result has records, an error, a divergence or a preferred replica.
func (f *FetchPartition) isUrgent() bool {
	r := &f.Result
	needsReaction := r.Err != nil || r.Diverging || r.Redirected
	return needsReaction || r.Read.Slice.Size() > 0
}

// startMoved reports whether the log start offset has advanced since the session's last response. DeleteRecords waits
// for followers to learn that, so their fetch does not wait.
func (f *FetchPartition) startMoved() bool {
	sentBefore := f.session.sent.LogStart >= 0
	return f.Result.Read.Offsets.LogStart > f.session.sent.LogStart && sentBefore
}

// Sent records that the result is sent to the client. A partition that returned records is read last from now on, so
// that every partition gets a turn.
func (s *Session) Sent(f *FetchPartition) {
	r := &f.Result
	if r.Err != nil || r.Diverging { // a diverging client ignores the watermarks
		f.session.sent.HighWatermark = -1 // so that the next result counts as changed, and is sent
		return
	}
	f.session.sent = f.Watermarks()
	if r.Read.Slice.Size() > 0 {
		s.moveToEnd(f)
	}
}
