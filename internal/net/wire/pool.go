package wire

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/gregor-kafka/gregor/internal/support/metrics"
)

// Only requests and responses of up to ordinaryMax may use the last quarter of a pool, and only those of up to smallMax
// its last eighth. ordinaryMax holds a batch of 1 MB, so that very large requests never stop ordinary producers.
const (
	ordinaryMax = 1<<20 + 64<<10
	smallMax    = 256 << 10
)

// slowBytesPerSecond is the assumed transfer rate of a client. A client's grace period grows by one second for each
// slowBytesPerSecond bytes that it holds.
const slowBytesPerSecond = 16 << 20

// A pool limits the memory that all connections hold for one purpose. Unlike with a memlimit.Budget, a holder may wait for
// more while it holds some.
//
// Waiters are served smallest first, so a large one blocks no other. One share at a time has the overdraft: it is
// not counted against the size and never waits. The overdraft goes to the waiter that came first. This rules out both
// starvation and a deadlock of holders that all need more. The memory in use is at most the size plus one share.
type pool struct {
	size         atomic.Int64 // changes under mu
	graceSeconds int64        // seconds that a share may wait for its client before it counts as slow

	// Invariant: holders has exactly the shares with held > 0, and used is the sum of their held without the overdraft, except
	// while a share changes. Only resize and setSize can leave used above size.
	used      atomic.Int64
	holders   metrics.Shards[holderList] // by connection
	overdraft atomic.Pointer[share]      // changes under mu, while the share's owner waits or holds mu

	// mu is needed only while memory is short. Whenever it is free, there is an overdraft if there is a waiter.
	mu struct {
		sync.Mutex
		waiters []*waiter // by increasing size
		waits   int64     // total so far; numbers the waiters
	}
}

type holderList struct {
	mu     sync.Mutex // also guards held and index of the shares; it is locked after pool.mu
	shares []*share
}

// A share is the part of a pool that one request or response holds. It has one owner at a time, which may read held
// without the lock.
type share struct {
	pool *pool
	conn *Conn

	held  int64
	index int // in its holderList, while held > 0

	// idleSince is one more than the tick since which the memory has been held only because of the client, which is
	// still sending, has not read the response, or requested a wait. It is 0 while the broker causes the delay.
	idleSince atomic.Int64
}

type waiter struct {
	share   *share
	want    int64
	final   int64 // the expected eventual size of the share
	arrival int64
	granted chan struct{}
}

// limitFor returns how full the pool may become for a request that will eventually need final bytes.
func (p *pool) limitFor(final int64) int64 {
	size := p.size.Load()
	switch {
	case final <= smallMax:
		return size
	case final <= ordinaryMax:
		return size - size/8
	}
	return size - size/4
}

// setSize changes the size, and serves the waiters that fit then.
func (p *pool) setSize(size int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.size.Store(size)
	p.grantLocked()
}

// spareLimit returns how full the pool may become with memory that is used only as an optimization.
func (p *pool) spareLimit() int64 { return p.size.Load() / 4 }

// tryGrow grows the share to want bytes if the pool's use then stays within limit, and reports whether it did.
func (s *share) tryGrow(want, limit int64) bool {
	p := s.pool
	fits := p.overdraft.Load() == s || p.tryCharge(want-s.held, limit)
	if fits {
		s.set(want)
	}
	return fits
}

// grow waits until the share holds want bytes. final is its expected eventual size. After an error, the share may or
// may not have grown.
func (s *share) grow(ctx context.Context, want, final int64) error {
	p := s.pool
	if s.tryGrow(want, p.limitFor(final)) {
		return nil
	}
	w := &waiter{share: s, want: want, final: final, granted: make(chan struct{})}
	p.mu.Lock()
	p.mu.waits++
	w.arrival = p.mu.waits
	at, _ := slices.BinarySearchFunc(p.mu.waiters, w, func(a, b *waiter) int {
		return cmp.Or(cmp.Compare(a.want, b.want), cmp.Compare(a.arrival, b.arrival))
	})
	p.mu.waiters = slices.Insert(p.mu.waiters, at, w)
	p.grantLocked()
	p.mu.Unlock()
	select {
	case <-w.granted:
		return nil
	case <-ctx.Done():
		p.mu.Lock()
		defer p.mu.Unlock()
		p.mu.waiters = slices.DeleteFunc(p.mu.waiters, func(other *waiter) bool { return other == w })
		return ctx.Err()
	}
}

// resize sets the share to n bytes without waiting, even if that exceeds the pool's size. Use it to release memory, or
// to account for memory that is already allocated.
func (s *share) resize(n int64) {
	p := s.pool
	overdrawn := p.overdraft.Load() == s
	if !overdrawn {
		p.used.Add(n - s.held)
	}
	s.set(n)
	if p.overdraft.Load() == nil {
		return // grantLocked tries all waiters again after it has set the overdraft
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if overdrawn {
		repaid := n == 0 || p.tryCharge(n, p.limitFor(n))
		if repaid {
			p.overdraft.Store(nil)
		}
	}
	p.grantLocked()
}

// holds reports whether the share, which may be nil, has any memory.
func (s *share) holds() bool { return s != nil && s.held > 0 }

// release returns all of the share's memory to the pool. The share may be nil, and can be reused.
func (s *share) release() {
	if s.holds() {
		s.idleSince.Store(0)
		s.resize(0)
	}
}

// beginIdle records that the memory is held only because of the client from now on.
func (s *share) beginIdle() {
	if s.holds() {
		s.idleSince.Store(s.conn.server.tick.Load() + 1)
	}
}

// tryCharge adds n to used if that then stays within limit, and reports whether it did.
func (p *pool) tryCharge(n, limit int64) (charged bool) {
	for used := p.used.Load(); !charged && used+n <= limit; used = p.used.Load() {
		charged = p.used.CompareAndSwap(used, used+n)
	}
	return charged
}

func (s *share) list() *holderList { return s.pool.holders.Of(uint32(s.conn.number)) }

// set changes held. The caller accounts for the difference in pool.used.
func (s *share) set(n int64) {
	l := s.list()
	l.mu.Lock()
	defer l.mu.Unlock()
	switch last := len(l.shares) - 1; {
	case s.held == 0 && n > 0:
		s.index, l.shares = last+1, append(l.shares, s)
	case s.held > 0 && n == 0:
		l.shares[s.index], l.shares[last].index = l.shares[last], s.index
		l.shares[last], l.shares = nil, l.shares[:last]
	}
	s.held = n
}

// allHolders yields each share that holds memory, while its list is locked.
func (p *pool) allHolders(yield func(*share) bool) {
	for l := range p.holders.All {
		l.mu.Lock()
		stopped := slices.ContainsFunc(l.shares, func(s *share) bool { return !yield(s) })
		l.mu.Unlock()
		if stopped {
			return
		}
	}
}

// grantLocked serves the waiters that fit, and gives the overdraft to the oldest of the others if it is free.
func (p *pool) grantLocked() {
	for len(p.mu.waiters) > 0 {
		p.mu.waiters = slices.DeleteFunc(p.mu.waiters, func(w *waiter) bool {
			fits := w.share.tryGrow(w.want, p.limitFor(w.final))
			if fits {
				close(w.granted)
			}
			return fits
		})
		if p.overdraft.Load() != nil || len(p.mu.waiters) == 0 {
			return
		}
		oldest := slices.MinFunc(p.mu.waiters, func(a, b *waiter) int { return cmp.Compare(a.arrival, b.arrival) })
		p.overdraft.Store(oldest.share)
		p.used.Add(-oldest.share.held)
	}
}

// exhausted reports whether a request is waiting for memory or the pool is over its size.
func (p *pool) exhausted() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.exhaustedLocked()
}

func (p *pool) exhaustedLocked() bool { return len(p.mu.waiters) > 0 || p.used.Load() > p.size.Load() }

// A victim is a connection that must be closed to free its memory.
type victim struct {
	conn *Conn
	held int64
}

// victims returns the connections to close at the tick now. While the pool is exhausted, a slow client may not have the
// overdraft, and all slow clients together may hold only a quarter of the pool. The largest holders are closed first.
func (p *pool) victims(now int64) (list []victim) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.exhaustedLocked() {
		return nil
	}
	var slow []victim
	var total int64
	for s := range p.allHolders {
		switch since := s.idleSince.Load(); {
		case since == 0 || now-since < p.graceSeconds+s.held/slowBytesPerSecond:
		case s == p.overdraft.Load():
			list = append(list, victim{s.conn, s.held})
		default:
			slow, total = append(slow, victim{s.conn, s.held}), total+s.held
		}
	}
	slices.SortStableFunc(slow, func(a, b victim) int { return cmp.Compare(b.held, a.held) })
	for ; total > p.spareLimit(); slow = slow[1:] {
		list, total = append(list, slow[0]), total-slow[0].held
	}
	return list
}

// PoolStats describes the memory that all connections hold for one purpose.
type PoolStats struct {
	Bytes, BytesMax int64
	Waiting         int // requests that are waiting for memory
}

func (p *pool) stats() PoolStats {
	p.mu.Lock()
	defer p.mu.Unlock()
	stats := PoolStats{Bytes: p.used.Load(), BytesMax: p.size.Load(), Waiting: len(p.mu.waiters)}
	if s := p.overdraft.Load(); s != nil {
		l := s.list()
		l.mu.Lock()
		defer l.mu.Unlock()
		stats.Bytes += s.held
	}
	return stats
}
