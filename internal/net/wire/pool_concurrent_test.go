package wire

import (
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
)

func TestPoolWithRoomIsNotLocked(t *testing.T) {
	p := new(pool)
	p.setSize(8 * mib)
	s := &share{pool: p, conn: new(Conn)}
	p.mu.Lock() // a call that takes it never returns
	err := s.grow(t.Context(), mib, mib)
	s.resize(1000)
	p.mu.Unlock()
	if got := p.stats().Bytes; err != nil || got != 1000 {
		t.Errorf("got %d bytes and error %v, want 1000", got, err)
	}
}

// The pool alternates between having room and having waiters. A lost wakeup would block the test.
func TestPoolKeepsItsLimitUnderConcurrentUse(t *testing.T) {
	const size, most = 10, 4
	p := new(pool)
	p.setSize(size)
	var held atomic.Int64
	var all sync.WaitGroup
	for number := range int64(6) {
		all.Go(func() {
			s := &share{pool: p, conn: &Conn{number: 32 * number}}
			for round := range int64(5000) {
				for s.held <= (number+round)%most {
					err := s.grow(t.Context(), s.held+1, most)
					got := held.Add(1)
					if err != nil || got > size+most {
						t.Errorf("got %d bytes in use and error %v, want at most %d", got, err, size+most)
					}
					runtime.Gosched()
				}
				held.Add(-s.held)
				s.release()
			}
		})
	}
	all.Wait()
	for s := range p.allHolders {
		t.Errorf("connection %d is still listed", s.conn.number)
	}
	if got := p.stats(); got != (PoolStats{BytesMax: size}) {
		t.Errorf("got %+v, want an empty pool", got)
	}
}
