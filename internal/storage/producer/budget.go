package producer

import "math"

// NoCutoff is the cutoff with which no producer expires.
const NoCutoff = math.MinInt64

// A Budget limits the states that are built from snapshots and batches, which have many more producers than the running
// broker had. It serves one goroutine, which needs only the state that it has built last. Without a Budget, a state
// keeps every producer.
//
// The last estimatesMax producers do not expire meanwhile, because EstimateArrivals may keep them.
type Budget struct {
	NowMs int64

	// Cutoff is as for State.Expire, or NoCutoff.
	Cutoff int64
	// DistrustsClock moves Cutoff back by the time since the newest timestamp, so that a wrong clock has no effect.
	DistrustsClock bool

	// Pool limits the memory. It may be nil.
	Pool *Pool
	// ForLog is true if a log will use the state. It then counts in the Pool until End, and the producers of other logs
	// give way if they are older. Any other state is kept within the Pool's limit on its own.
	ForLog bool
	// Previous, if not nil, is the state that the new one replaces. The caller must hold its lock.
	Previous *State

	needs          func(id int64) bool // if not nil, it alone decides which producers without a transaction stay
	counted        int64               // bytes in the Pool
	checkedAtBytes int64               // of the state
}

// OnlyTransactions returns a Budget for a caller that needs nothing of the producers without a transaction.
func OnlyTransactions() *Budget {
	return &Budget{needs: func(int64) bool { return false }}
}

// End takes the last state out of the Pool. A log that uses the state counts it from then on.
func (b *Budget) End() {
	b.Pool.add(-b.counted)
	b.counted = 0
}

// enforce is called before a batch is applied to s.
func (b *Budget) enforce(s *State) {
	if b == nil {
		return
	}
	if s.HasGrown() {
		b.expire(s)
	}
	// A survey reads all producers, so it must not run for each batch.
	isChecked := s.entryBytes >= b.checkedAtBytes && s.entryBytes < b.checkedAtBytes+growthMin
	if isChecked || b.Pool == nil {
		return
	}
	if b.ForLog {
		b.count(s)
		b.Pool.makeRoom(b.NowMs, building{b, s})
	} else {
		b.shrinkTo(s, b.Pool.account.Ceiling())
	}
	b.checkedAtBytes = s.entryBytes
}

// shrinkTo keeps a state that does not count in the Pool within limit bytes. Older batches give way before producers
// do, because they can be looked up in the log.
func (b *Budget) shrinkTo(s *State, limit int64) {
	if s.Bytes() <= limit {
		return
	}
	own := []Holder{building{b, s}}
	target := limit - limit/stepDivisor
	surveyOf(own, b.NowMs).trim(s.Bytes() - target)
	if s.Bytes() > limit {
		surveyOf(own, b.NowMs).evict(s.Bytes()-target, youngestClass)
	}
}

// count updates the Pool. The memory of Previous is counted already, and will be free when the new state is complete.
func (b *Budget) count(s *State) {
	if !b.ForLog {
		return
	}
	bytes := s.Bytes()
	if b.Previous != nil {
		bytes = max(bytes-b.Previous.Bytes(), 0)
	}
	b.Pool.add(bytes - b.counted)
	b.counted = bytes
}

func (b *Budget) expire(s *State) {
	switch {
	case b.needs != nil:
		s.drop(func(p *entry) bool { return !b.needs(p.id) })
	case b.Cutoff != NoCutoff:
		cutoff := b.cutoffOf(s)
		ranks := s.rank()
		s.drop(func(p *entry) bool {
			mayGetEstimate := p.lastOffset() >= ranks.estimatesFrom
			return !mayGetEstimate && b.best(p).lastWrite() <= cutoff
		})
	}
	s.expiredAtBytes = s.entryBytes
}

func (b *Budget) cutoffOf(s *State) int64 {
	if !b.DistrustsClock {
		return b.Cutoff
	}
	var newest int64
	for _, p := range s.producers {
		newest = max(newest, p.lastTimestamp)
	}
	return b.Cutoff - max(b.NowMs-newest, 0)
}

// best returns the entry that knows most about the last write of p. Only those of Previous have an arrival.
func (b *Budget) best(p *entry) *entry {
	if b != nil && b.Previous != nil && b.Previous.producers[p.id] != nil {
		return b.Previous.producers[p.id]
	}
	return p
}

// building is the Holder of a state that the calling goroutine builds.
type building struct {
	budget *Budget
	state  *State
}

func (b building) TryProducers(use func(*State)) bool {
	use(b.state)
	b.budget.count(b.state)
	return true
}
