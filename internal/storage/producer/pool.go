package producer

import (
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/memlimit"
	"github.com/gregor-kafka/gregor/internal/support/statebudget"
)

const (
	// leaderPart is the part of the producers' memory up to which a leader admits new ones, and is the limit of the
	// account. The rest is for what a broker cannot refuse: the producers of other leaders, markers, and further
	// batches.
	leaderPart = 2.0 / 3

	// stepDivisor sets the part of the limit that an eviction frees beyond the need, and by which the state must grow
	// before the next survey. A survey reads all producers, so this gives each new one a constant cost.
	stepDivisor = 16

	// surveyBytesPerMs limits the time for surveys while the state does not grow, to about 1% of a core.
	surveyBytesPerMs = 8 << 10

	warningInterval = time.Minute
)

// A Holder is a log, as far as a Pool is concerned.
type Holder interface {
	// TryProducers calls use with the producer state under its lock, and then reports a new size with Pool.Count. It
	// returns false without waiting if the lock is held.
	TryProducers(use func(*State)) bool
}

// A Pool limits the memory of the producers of all logs of a broker (docs/decisions/0069):
//
//	use, as a part of the account's limit   effect
//	-------------------------------------   ------
//	7/8                                     idle producers are evicted, oldest first
//	1                                       a leader refuses producers that are new to a partition
//	9/8                                     producers are trimmed to their newest batch, longest idle first
//	5/4                                     a leader also refuses those that are active in other partitions
//	3/2 or more: the account's ceiling      producers are evicted although they are not idle; see evictedSet
//
// It is safe for concurrent use. A nil *Pool counts and limits nothing.
type Pool struct {
	account *statebudget.Account
	logger  *slog.Logger

	// surveys is held for a survey and its eviction. Its holder never waits for a log.
	surveys       sync.Mutex
	surveyedMs    atomic.Int64
	surveyedBytes atomic.Int64 // what the last survey has left

	// mu is a leaf lock.
	mu struct {
		sync.Mutex
		holders map[Holder]struct{} // those with producers
	}

	active       activeProducers
	refusals     refusals
	lastIdentity atomic.Uint64

	warnedMs atomic.Int64 // of the last eviction of recent producers
}

// NewPool returns the Pool for an account, or nil if that is nil. logger may be nil.
func NewPool(account *statebudget.Account, logger *slog.Logger) *Pool {
	if account == nil {
		return nil
	}
	if logger == nil {
		logger = slog.New(slog.DiscardHandler)
	}
	account.SetPart(leaderPart)
	p := &Pool{account: account, logger: logger}
	p.mu.holders = map[Holder]struct{}{}
	return p
}

// Count records the current size of the state of a log, which must hold its lock.
func (p *Pool) Count(h Holder, s *State) { p.resize(h, s, s.Bytes()) }

// Release takes the state of a log out of the pool, before it is replaced or when the log is closed.
func (p *Pool) Release(h Holder, s *State) { p.resize(h, s, 0) }

func (p *Pool) resize(h Holder, s *State, to int64) {
	from := s.counted
	if p == nil || from == to {
		return
	}
	s.counted = to
	p.account.Add(to - from)
	if from > 0 && to > 0 {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if to > 0 {
		p.mu.holders[h] = struct{}{}
	} else {
		delete(p.mu.holders, h)
	}
}

func (p *Pool) add(bytes int64) {
	if p != nil {
		p.account.Add(bytes)
	}
}

// IsLimited reports whether producers may be evicted before they expire.
func (p *Pool) IsLimited() bool { return p != nil && p.account.Limit() != statebudget.NoLimit }

// MakeRoom evicts producers if memory is short. A log calls it after its state has grown or Admit has failed, without
// holding its lock. It reports whether it has freed memory.
func (p *Pool) MakeRoom(nowMs int64) bool { return p != nil && p.makeRoom(nowMs, nil) }

// makeRoom is MakeRoom for a caller that may be building a state.
func (p *Pool) makeRoom(nowMs int64, own Holder) bool {
	isDue := func() bool {
		used := p.account.Used()
		hasGrown := used > p.surveyedBytes.Load()+p.account.Limit()/stepDivisor
		elapsed := nowMs - p.surveyedMs.Load()
		isStale := elapsed >= max(used/surveyBytesPerMs, 1000)
		return hasGrown || isStale
	}
	// Health must not warn of producers that have become idle since the last survey.
	isShort := p.account.Excess() > 0 || p.account.Short()
	if !isShort || !isDue() {
		return false
	}
	if p.account.Used() > p.account.Ceiling() {
		p.surveys.Lock() // or the other logs could grow faster than the running eviction frees memory
	} else if !p.surveys.TryLock() {
		return false
	}
	defer p.surveys.Unlock()
	return isDue() && p.surveyLocked(nowMs, own) // another survey may have ended in the meantime
}

// Maintain tells the account how much is idle, and follows a limit that has fallen. It is for a periodic task.
func (p *Pool) Maintain(nowMs int64) {
	if p == nil {
		return
	}
	p.surveys.Lock()
	defer p.surveys.Unlock()
	if isSmall := p.account.Used() <= p.account.Limit()/stepDivisor; isSmall {
		p.account.SetIdle(0)
		p.surveyedBytes.Store(0)
		return
	}
	p.surveyLocked(nowMs, nil)
}

func (p *Pool) surveyLocked(nowMs int64, own Holder) (freed bool) {
	p.mu.Lock()
	holders := slices.Collect(maps.Keys(p.mu.holders))
	p.mu.Unlock()
	if own != nil {
		holders = append(holders, own)
	}
	v := surveyOf(holders, nowMs)
	before := v.total
	if excess := p.account.Excess(); excess > 0 {
		v.evict(excess+p.account.Limit()/stepDivisor, firstIdleClass)
	}
	// Older batches must not take the room that active producers have for further partitions.
	limit := p.account.Limit()
	ceiling := p.account.Ceiling()
	if above := p.account.Used() - limit; above > limit/8 && v.trim(above-limit/stepDivisor) {
		v = surveyOf(holders, nowMs)
	}
	target := ceiling - ceiling/stepDivisor
	if used := p.account.Used(); v.leastAfterTrim(used) > ceiling {
		// The logs that were surveyed give up only their share, because a busy one may have older producers.
		share := min(float64(v.total)/float64(used), 1)
		recent := v.evict(int64(share*float64(used-target)), youngestClass)
		if recent > 0 && p.mayWarn(nowMs) {
			p.logger.Warn("evicting producer IDs that are not idle; "+
				"as the leader, this broker will reject their retries; "+
				"raise its memory limit, in a cluster to that of the other brokers", "limit", human.Bytes(ceiling))
		}
	}
	p.account.SetIdle(v.idleBytes())
	p.surveyedMs.Store(nowMs)
	p.surveyedBytes.Store(p.account.Used())
	return v.total < before
}

func (p *Pool) mayWarn(nowMs int64) bool {
	last := p.warnedMs.Load()
	return nowMs-last >= warningInterval.Milliseconds() && p.warnedMs.CompareAndSwap(last, nowMs)
}

// ProcessPool returns the Pool for the logs that a command opens without a broker.
var ProcessPool = sync.OnceValue(func() *Pool {
	return NewPool(statebudget.New(memlimit.Heap()).Account(statebudget.Producers), nil)
})
