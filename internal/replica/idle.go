package replica

import (
	"math"
	"slices"
	"sync/atomic"

	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
)

// A session can have thousands of partitions, of which only a few change between fetches. A partition is idle while the
// client has all of its records and watermarks, and fetches skip it. It becomes active when it wakes the session
// (wakeups.go), when the client changes its position, and when the terms of the fetch change.

// idleCountIntervalMs is how often a consumer's session adds the fetches that have skipped partitions to FetchRequests.
const idleCountIntervalMs = 5000

// fetchTerms are the parameters of a request on which the result of an idle partition depends.
type fetchTerms struct {
	isolation                    commitlog.Isolation
	follower                     Follower
	access                       acl.Basis
	gated, anyReplica, keepsCopy bool
}

// begin selects the partitions that a request must read first. nowMs must be from before the call.
func (s *Session) begin(req *FetchRequest, nowMs int64) {
	terms := fetchTerms{
		isolation:  req.Isolation,
		access:     req.Access,
		gated:      req.Gate != nil,
		anyReplica: req.AnyReplica,
		keepsCopy:  req.Copies,
	}
	if req.Follower != nil {
		terms.follower = *req.Follower
	}
	if terms != s.terms || string(req.Rack) != s.rack {
		// The result of an idle partition may differ now, although its log has not changed.
		s.terms = terms
		s.rack = string(req.Rack)
		s.activateAll()
	}
	s.collect()
	s.lastFetchMs.Store(nowMs)
	if nowMs-s.countedMs >= idleCountIntervalMs {
		s.countedMs = nowMs
		for t := range s.topics {
			t.addIdle(0) // only counts the skipped fetches
		}
	}
}

func (s *Session) activateAll() {
	for f := range s.partitions {
		s.activate(f)
	}
	s.collect()
}

func (set *fetchSet) activate(f *FetchPartition) {
	if f.session.idle {
		f.session.setIdle(false)
		set.active = append(set.active, f)
		set.unsorted = true
	}
}

// end drops the results of a request, and makes the partitions idle for which the next request would find nothing new.
func (s *Session) end() {
	s.fetches++
	s.active = slices.DeleteFunc(s.active, func(f *FetchPartition) bool {
		if s.mayIdle(f) {
			f.session.setIdle(true)
		}
		f.Result = FetchResult{}
		return f.session.idle || f.session.topic == nil
	})
}

func (s *Session) mayIdle(f *FetchPartition) bool {
	o := f.Result.Read.Offsets
	switch {
	case o == nil:
		return false // the partition was not read successfully
	case f.Changed():
		return false // the result has records, an error or watermarks that the client was not sent before
	case f.Offset < o.Limit(s.terms.isolation):
		return false // records are waiting, and no change of the log would announce them again
	case s.terms.isolation != commitlog.ReadLogEnd:
		return true
	}
	// A follower's fetch also moves the high watermark and adds it to the ISR. A skipped fetch does neither.
	return o.HighWatermark == o.End && f.partition.knowsPosition(s.terms.follower.ID, f)
}

// knowsPosition reports whether a follower is in sync, and its recorded position is from f.
func (p *Partition) knowsPosition(follower int32, f *FetchPartition) bool {
	p.progress.Lock()
	defer p.progress.Unlock()
	s := p.State()
	r := s.follower(follower)
	sameSession := r != nil && r.idle != nil && r.idle == f.session.follower
	return sameSession && r.LogEnd == f.Offset && slices.Contains(s.ISR, follower)
}

func (e *sessionEntry) setIdle(idle bool) {
	e.idle = idle
	e.follower.setIdle(idle)
	if idle {
		e.topic.addIdle(1)
	} else {
		e.topic.addIdle(-1)
	}
}

// addIdle changes the number of idle partitions, after counting the fetches that have skipped them so far.
func (t *sessionTopic) addIdle(n int) {
	// The metric does not include the partitions that a follower's session skips.
	if skipped := t.idle * int(t.session.fetches-t.counted); skipped > 0 && !t.session.privileged {
		t.hosted.StatsOf(t.session.ID).Add(FetchRequests, skipped) // the ID only spreads the sessions over the counters
	}
	t.idle += n
	t.counted = t.session.fetches
}

// An idleFollower tells a partition's leader about the fetches that have skipped the partition. The follower was caught
// up at each of them. Without that knowledge, the first record after a long pause would make it look as if it had
// lagged all the time.
type idleFollower struct {
	sessionMs *atomic.Int64 // Session.lastFetchMs
	endedMs   atomic.Int64  // its value when the partition became active, or stillIdle
}

const stillIdle = math.MaxInt64

func (f *idleFollower) setIdle(idle bool) {
	switch {
	case f == nil:
	case idle:
		f.endedMs.Store(stillIdle)
	default:
		f.endedMs.Store(f.sessionMs.Load())
	}
}

// lastFetchMs returns the time of the last fetch for which the partition was idle, or 0. f may be nil.
func (f *idleFollower) lastFetchMs() int64 {
	if f == nil {
		return 0
	}
	return min(f.sessionMs.Load(), f.endedMs.Load())
}
