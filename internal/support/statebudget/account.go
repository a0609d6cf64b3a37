package statebudget

import (
	"errors"
	"fmt"
	"math"
	"sync/atomic"

	"github.com/gregor-kafka/gregor/internal/support/human"
)

// An Account counts one kind of state. It is safe for concurrent use. A nil *Account counts and limits nothing.
type Account struct {
	ledger *Ledger
	kind   Kind

	used     atomic.Int64
	idle     atomic.Int64  // an estimate, which may exceed used
	part     atomic.Uint64 // the bits of a float64; see SetPart
	warned   atomic.Int64  // when Warn last logged, in Unix nanoseconds
	smallest atomic.Int64  // see SetReplicaHeap
	creators creators
}

// Kind returns the kind of state that the account counts.
func (a *Account) Kind() Kind { return a.kind }

// Add counts state that the node has gained, or with a negative number has dropped.
func (a *Account) Add(bytes int64) {
	if a != nil && bytes != 0 {
		a.used.Add(bytes)
	}
}

// Set replaces the count, for an owner that derives it from the size of its state.
func (a *Account) Set(bytes int64) {
	if a != nil {
		a.used.Store(bytes)
	}
}

// SetIdle says how much of the state the owner could safely drop. Health and the other kinds do not count that part.
func (a *Account) SetIdle(bytes int64) {
	if a != nil {
		a.idle.Store(bytes)
	}
}

// AddIdle is like SetIdle, for one of several owners.
func (a *Account) AddIdle(bytes int64) {
	if a != nil && bytes != 0 {
		a.idle.Add(bytes)
	}
}

// SetPart scales the limit, for state that a failover can move to another node: that node must be able to hold this
// state besides its own. part is above 0, and at most 1.
func (a *Account) SetPart(part float64) {
	if a != nil {
		a.part.Store(math.Float64bits(part))
	}
}

// SetReplicaHeap lowers the limit to what the smallest node can hold that may have to take the state over. heap is that
// node's heap limit, or 0 if none has one.
func (a *Account) SetReplicaHeap(heap int64) {
	if a != nil {
		a.smallest.Store(heap)
	}
}

// Used returns the bytes of all state of the kind.
func (a *Account) Used() int64 {
	if a == nil {
		return 0
	}
	return a.used.Load()
}

func (a *Account) active() int64 { return max(a.used.Load()-a.idle.Load(), 0) }

// reserved returns what the other kinds must leave to this one: its active state, and what a failover may add to that.
func (a *Account) reserved() int64 {
	active := a.active()
	afterFailover := int64(float64(active) / math.Float64frombits(a.part.Load()))
	return max(active, min(afterFailover, a.ledger.Heap()/mostDivisor))
}

// smallestHeap returns the lower of the node's heap limit and that of SetReplicaHeap, or 0 if there is neither.
func (a *Account) smallestHeap() int64 {
	if a == nil {
		return 0
	}
	own, other := a.ledger.Heap(), a.smallest.Load()
	if own == 0 || other == 0 {
		return own + other
	}
	return min(own, other)
}

// Limit returns how many bytes the kind may use now, or NoLimit. It falls when other kinds grow.
func (a *Account) Limit() int64 {
	smallest := a.smallestHeap()
	if smallest == 0 {
		return NoLimit
	}
	if a.kind == Metadata {
		return MetadataLimit(smallest)
	}
	limit := float64(smallest / mostDivisor)
	if heap := a.ledger.Heap(); heap > 0 {
		_, reserved := a.ledger.totals()
		left := heap/allDivisor - (reserved - a.reserved())
		limit = float64(min(max(left, heap/leastDivisor), heap/mostDivisor)) * (float64(smallest) / float64(heap))
	}
	return max(int64(limit*math.Float64frombits(a.part.Load())), a.kind.least())
}

// Ceiling returns how many bytes of the kind the node can hold for other nodes, or NoLimit. It is at least the Limit
// without SetPart. Other kinds lower it later than the Limit, because the nodes that admit the state may have less of those.
func (a *Account) Ceiling() int64 {
	if a == nil || a.ledger.Heap() == 0 {
		return NoLimit
	}
	heap := a.ledger.Heap()
	_, reserved := a.ledger.totals()
	left := heap/2 - (reserved - a.reserved())
	return min(max(left, 2*heap/leastDivisor), heap/mostDivisor)
}

// Headroom returns how many bytes existing state may gain above the Limit, or 0 if there is no limit. It does not depend
// on the other kinds.
func (a *Account) Headroom() int64 {
	smallest := a.smallestHeap()
	if smallest == 0 {
		return 0
	}
	return int64(float64(smallest/headroomDivisor) * math.Float64frombits(a.part.Load()))
}

// RoomToLoad returns how many more bytes the owner can load from a log before the node risks being killed, or NoLimit.
// The result is negative only if the kind has more than it could ever have been admitted with this heap limit.
func (a *Account) RoomToLoad() int64 {
	if a == nil || a.ledger.Heap() == 0 {
		return NoLimit
	}
	heap := a.ledger.Heap()
	used, _ := a.ledger.totals()
	ofAll := heap - heap/4 - used
	ofOwn := heap/mostDivisor + heap/headroomDivisor - a.Used()
	return max(ofAll, ofOwn)
}

// Excess returns how many bytes of idle state the owner should drop. That leaves an eighth of the limit for new state.
func (a *Account) Excess() int64 {
	limit := a.Limit()
	if limit == NoLimit {
		return 0
	}
	used, _ := a.ledger.totals()
	aboveOwn := a.Used() - (limit - limit/8)
	// Idle state lowers no other kind's limit, so it has to go when all kinds together are above theirs.
	aboveAll := min(used-a.ledger.Heap()/allDivisor, a.Used()-max(a.ledger.Heap()/leastDivisor, a.kind.least()))
	if a.ledger.Heap() == 0 { // the limit is that of a replica
		aboveAll = 0
	}
	return max(aboveOwn, aboveAll, 0)
}

// Short reports whether the state that is not idle takes more than three quarters of the limit.
func (a *Account) Short() bool {
	limit := a.Limit()
	return limit != NoLimit && a.active() > limit-limit/4
}

// ErrFull matches the errors of Admit.
var ErrFull = errors.New("the broker's memory is full")

// Admit returns an error if a client may not create new state of that size. It does not count the bytes, but notes the
// creator. Call it only for state that is new, so that existing clients keep working.
func (a *Account) Admit(bytes int64, by Creator) error {
	if a == nil {
		return nil
	}
	a.Note(bytes, by)
	if bytes > a.Limit()-a.Used() {
		return a.Full()
	}
	return nil
}

// Full returns the error of Admit, for an owner that decides by itself. a must not be nil.
func (a *Account) Full() error {
	return fmt.Errorf("%w: %s have reached their limit of %s (gregor_state_limit_bytes, kind %s); delete some, or raise the broker's memory limit",
		ErrFull, a.kind, human.Bytes(a.Limit()), a.kind.Label())
}

// Note records who asks for new state, for an owner that does not call Admit.
func (a *Account) Note(bytes int64, by Creator) {
	if a != nil {
		a.creators.note(by, bytes)
	}
}

// MainCreator returns who has recently asked for the most new state, and its share between 0 and 1. The share is 0 if
// nobody has since the node started.
func (a *Account) MainCreator() (by Creator, share float64) { return a.creators.main() }
