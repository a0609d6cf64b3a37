package quota

import (
	"math"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/metrics"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

// networkTime is the fixed charge for reading a request and sending its response. Kafka measures this time on its
// network threads, but a goroutine cannot distinguish it from waiting for the client.
const networkTime = 10 * time.Microsecond

const unbounded = time.Duration(math.MaxInt64)

// An Account charges the requests of one connection to their quotas, one request at a time. It is not safe for
// concurrent use.
type Account struct {
	manager    *Manager
	principal  security.Principal
	clientID   string
	generation uint64              // of the Manager; 0 if the sensors are valid for only one request
	sensors    [Connection]*sensor // by Kind; nil without a quota
	limits     [Connection]float64 // the limits when the sensors were looked up; 0 without a quota
	fetchMax   int

	request
}

// request is the state of an Account's current request.
type request struct {
	since    time.Duration // when it arrived or, under a request quota, when processing last resumed
	worked   time.Duration // processing time before since
	waiting  bool
	strict   bool          // its mutations may be rejected
	throttle time.Duration // throttle time for its mutations
}

// Begin starts a request on the connection's account a, or on a new account if a is nil. It returns nil if m is nil, if
// no user or client quota exists, or if the client has not authenticated yet.
func (m *Manager) Begin(a *Account, principal security.Principal, clientID string, received metrics.Stopwatch) *Account {
	if m == nil || !m.ofClients.Load() || principal == "" {
		return nil
	}
	if a == nil {
		a = &Account{manager: m}
	}
	a.request = request{since: time.Duration(received)}
	if a.generation != m.generation.Load() || a.clientID != clientID || a.principal != principal {
		a.principal, a.clientID = principal, clientID
		m.open(a)
	}
	return a
}

func (m *Manager) open(a *Account) {
	_, user := a.principal.Split()
	entities := precedence(named(user), named(a.clientID))
	m.mu.Lock()
	defer m.mu.Unlock()
	a.generation, a.fetchMax = m.generation.Load(), math.MaxInt32
	for k := range Connection {
		s, limit, fallback := m.findLocked(k, &entities[0], entities[:], a.since)
		a.sensors[k], a.limits[k] = s, limit
		if fallback {
			a.generation = 0
		}
		if k == Fetch && s != nil {
			a.fetchMax = int(min(limit*s.windows.saved().Seconds(), math.MaxInt32))
		}
	}
}

// Eased reports whether a quota that the current request was charged to has since been raised or removed, which ends
// the throttling. If not, changed is closed at the next change of any quota. The account may be nil, and is not
// modified.
func (a *Account) Eased() (eased bool, changed <-chan struct{}) {
	if a == nil {
		return false, nil
	}
	_, user := a.principal.Split()
	entities := precedence(named(user), named(a.clientID))
	m := a.manager
	m.mu.Lock()
	defer m.mu.Unlock()
	for k, before := range a.limits {
		if _, now := m.mu.tables[k].first(entities[:]); before > 0 && (now == 0 || now > before) {
			return true, nil
		}
	}
	return false, m.mu.changed
}

// Waiting records that the request starts or stops waiting. Waiting time is not charged. The account may be nil.
func (a *Account) Waiting(waiting bool) {
	if a != nil && a.sensors[Request] != nil {
		a.turn(waiting)
	}
}

func (a *Account) turn(waiting bool) {
	now := clock()
	if !a.waiting {
		a.worked += now - a.since
	}
	a.since, a.waiting = now, waiting
}

// End records the processing time of the request, and returns the throttle time for that and for its mutations.
func (a *Account) End() time.Duration {
	s := a.sensors[Request]
	if s == nil {
		return a.throttle
	}
	a.turn(true)
	return max(a.throttle, s.record(int64(a.worked+networkTime), a.since, s.windows.Size))
}

// Produced records the size of a Produce request and returns the throttle time.
func (a *Account) Produced(size int) time.Duration {
	if s := a.sensors[Produce]; s != nil {
		return s.record(int64(size), a.since, unbounded)
	}
	return 0
}

// FetchMax returns the largest number of bytes that one fetch can return without being throttled.
func (a *Account) FetchMax() int { return a.fetchMax }

// EndFetch is End for a fetch whose response has the given bytes of records and of other fields. If a quota is
// exceeded, send is false and the bytes are not recorded. A batch that is larger than FetchMax, which Kafka would never
// send, is sent and charged in full.
func (a *Account) EndFetch(records, others int) (throttle time.Duration, send bool) {
	s := a.sensors[Fetch]
	if throttle = a.End(); throttle > 0 || s == nil {
		return throttle, throttle == 0
	}
	size, now := int64(records+others), clock()
	if records <= a.fetchMax {
		throttle = s.try(size, now, unbounded)
	} else if throttle = s.try(0, now, unbounded); throttle == 0 {
		return toThrottleTime((s.record(size, now, unbounded) + s.windows.saved()).Seconds()), true
	}
	return throttle, throttle == 0
}

// BeStrict records that the request's version supports THROTTLING_QUOTA_EXCEEDED, so its mutations are rejected while
// the token bucket is negative. Older versions are never rejected and are throttled instead. (Kafka class
// StrictControllerMutationQuota.)
func (a *Account) BeStrict() { a.strict = true }

// Mutations returns how many partitions the request may create or delete before further ones are rejected.
func (a *Account) Mutations() float64 {
	s := a.sensors[Mutation]
	if s == nil || !a.strict {
		return math.Inf(1)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.tokensLocked(clock())
}

// Mutated records how many partitions were created or deleted, and whether others were rejected.
func (a *Account) Mutated(partitions int, rejected bool) {
	s := a.sensors[Mutation]
	if s == nil || partitions == 0 && !rejected {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.addLocked(int64(partitions), clock())
	s.mu.spent += float64(partitions)
	if debt := -s.tokensLocked(s.mu.now); debt > 0 && (rejected || !a.strict) {
		a.throttle = toThrottleTime(debt / s.mu.limit)
		s.mu.throttled += a.throttle
	}
}
