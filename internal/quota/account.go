package quota

import (
	"math"
	"time"

	"github.com/gregor-kafka/gregor/internal/metrics"
	"github.com/gregor-kafka/gregor/internal/security"
)

// networkTime stands for reading a request and sending its answer. Kafka measures that on its network threads; a goroutine
// cannot tell it from waiting for the client.
const networkTime = 10 * time.Microsecond

const unbounded = time.Duration(math.MaxInt64)

// An Account is charged for the requests of a connection, one after the other. It is not safe for concurrent use.
type Account struct {
	manager    *Manager
	principal  security.Principal
	clientID   string
	generation uint64              // of the Manager; 0: the sensors are for one request
	sensors    [Connection]*sensor // nil: no quota
	bounds     [Connection]float64 // when the sensors were looked up; 0: no quota
	fetchMax   int

	request
}

// request is what an Account knows of the present one.
type request struct {
	since   time.Duration // when it came; under a request quota, when the work went on
	worked  time.Duration // before since
	waiting bool
	strict  bool          // it may be refused for mutations
	pause   time.Duration // for mutations
}

// Begin begins a request on the account that the one before had, or on a new one for nil. It returns nil while no user and no client
// has a quota, and for who has not logged in yet; so does a nil Manager.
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
		s, bound, makeshift := m.findLocked(k, &entities[0], entities[:], a.since)
		if a.sensors[k], a.bounds[k] = s, bound; makeshift {
			a.generation = 0
		}
		if k == Fetch && s != nil {
			a.fetchMax = int(min(bound*s.windows.saved().Seconds(), math.MaxInt32))
		}
	}
}

// Eased reports whether a quota that the present request was charged under has been raised or removed since, which ends the
// pause. If not, changed is closed at the next change of any quota. The account may be nil. Eased does not modify it.
func (a *Account) Eased() (eased bool, changed <-chan struct{}) {
	if a == nil {
		return false, nil
	}
	_, user := a.principal.Split()
	entities := precedence(named(user), named(a.clientID))
	m := a.manager
	m.mu.Lock()
	defer m.mu.Unlock()
	for k, before := range a.bounds {
		if _, now := m.mu.tables[k].first(entities[:]); before > 0 && (now == 0 || now > before) {
			return true, nil
		}
	}
	return false, m.mu.changed
}

// Waiting says whether the request waits for others from now on, which costs nothing. The account may be nil.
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

// End records the work on a request, and returns the pause for that and for its mutations.
func (a *Account) End() time.Duration {
	s := a.sensors[Request]
	if s == nil {
		return a.pause
	}
	a.turn(true)
	return max(a.pause, s.record(int64(a.worked+networkTime), a.since, s.windows.Size))
}

// Produced records the size of a Produce request, and returns the pause.
func (a *Account) Produced(size int) time.Duration {
	if s := a.sensors[Produce]; s != nil {
		return s.record(int64(size), a.since, unbounded)
	}
	return 0
}

// FetchMax returns the most bytes that can be fetched at once without a pause.
func (a *Account) FetchMax() int { return a.fetchMax }

// EndFetch is End for a fetch whose answer has so many bytes of records, and of other things. Over a quota they are not to be
// sent, and are not recorded. But a batch above FetchMax, which Kafka never sends, is sent and paid for in full.
func (a *Account) EndFetch(records, others int) (pause time.Duration, send bool) {
	s := a.sensors[Fetch]
	if pause = a.End(); pause > 0 || s == nil {
		return pause, pause == 0
	}
	size, now := int64(records+others), clock()
	if records <= a.fetchMax {
		pause = s.try(size, now, unbounded)
	} else if pause = s.try(0, now, unbounded); pause == 0 {
		return pauseOf((s.record(size, now, unbounded) + s.windows.saved()).Seconds()), true
	}
	return pause, pause == 0
}

// BeStrict says that the request's version knows THROTTLING_QUOTA_EXCEEDED. It is refused while there is a debt; others get what
// they ask for, and pause for the debt that they leave. (Kafka class StrictControllerMutationQuota.)
func (a *Account) BeStrict() { a.strict = true }

// Mutations returns after how many partitions the request is to be refused further ones.
func (a *Account) Mutations() float64 {
	s := a.sensors[Mutation]
	if s == nil || !a.strict {
		return math.Inf(1)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.tokensLocked(clock())
}

// Mutated records how many partitions were created or deleted, and whether others were refused.
func (a *Account) Mutated(partitions int, refused bool) {
	s := a.sensors[Mutation]
	if s == nil || partitions == 0 && !refused {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.addLocked(int64(partitions), clock())
	s.mu.spent += float64(partitions)
	if debt := -s.tokensLocked(s.mu.now); debt > 0 && (refused || !a.strict) {
		a.pause = pauseOf(debt / s.mu.bound)
		s.mu.paused += a.pause
	}
}
