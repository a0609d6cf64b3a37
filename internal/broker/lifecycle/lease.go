package lifecycle

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/controller/liveness"
)

// A lease is the time until which the controller cannot have replaced this broker for silence. While the broker holds it, its
// leaders acknowledge writes with acks=1 at once. Otherwise those writes wait (docs/decisions/0035).
//
//   - While the lease is held, an accepted heartbeat extends it. So does a follower's fetch, until the session would expire,
//     because the controller does not fence a broker early that another broker hears from.
//   - After it has expired, a heartbeat is not enough, because that heartbeat may have unfenced a broker whose partitions have
//     moved. The broker must also catch up with the metadata.
//   - A broker that has run for a whole session without such a renewal holds the lease until it is paused. Kafka would have
//     replaced it too by then, and it may be the only node left.
//
// Its methods may be called concurrently.
type lease struct {
	t     Timings
	start time.Time
	until atomic.Int64 // a time.Duration since start; never decreases, and changes under mu

	mu      sync.Mutex
	renewed time.Time     // when the last heartbeat that has extended the lease was sent
	ticked  time.Time     // the last call of tick
	waited  time.Duration // how long the process has run since the last renewal or pause
}

func newLease(t Timings, now time.Time) *lease {
	l := &lease{t: t, start: now, renewed: now, ticked: now}
	l.until.Store(int64(t.Lease))
	return l
}

// interval is the time between two calls of tick.
func (l *lease) interval() time.Duration {
	return max(min(l.t.Lease/5, liveness.HeartbeatInterval), time.Millisecond)
}

func (l *lease) heldAt(now time.Time) bool { return int64(now.Sub(l.start)) < l.until.Load() }

func (l *lease) extendLocked(until time.Time) {
	l.until.Store(max(l.until.Load(), int64(until.Sub(l.start))))
}

// renew records that the controller has accepted a heartbeat that was sent at the given time.
func (l *lease) renew(sent time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if sent.After(l.renewed) {
		l.renewed, l.waited = sent, max(l.ticked.Sub(sent), -l.interval()) // the next tick adds a whole interval
		l.extendLocked(sent.Add(l.t.Lease))
	}
}

// tick extends the lease without the controller. fetched is when a follower's fetch last arrived. The running time is counted
// in ticks, because the clock also advances during a pause.
func (l *lease) tick(now, fetched time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.waited += l.interval()
	if now.Sub(l.ticked) >= l.t.Lease {
		l.waited = 0
	}
	l.ticked = now
	switch {
	case l.waited >= l.t.Session:
		l.extendLocked(now.Add(l.t.Lease))
	case l.heldAt(now):
		limit := l.renewed.Add(l.t.Session)
		if l.waited+2*l.interval() >= l.t.Session { // writes must not wait for the tick at which the first case applies
			limit = limit.Add(l.interval())
		}
		// The follower has last heard from this broker some time before its fetch arrived.
		l.extendLocked(earlier(fetched.Add(l.t.Lease-l.interval()), limit))
	}
}

func earlier(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}

// Leased reports whether this broker holds its lease. It takes no lock, and reads only the monotonic clock.
func (m *Manager) Leased() bool { return int64(time.Since(m.lease.start)) < m.lease.until.Load() }

// renewLease uses a heartbeat that has found the broker unfenced. A controller on this node responds to heartbeats until it
// notices that it was deposed, so the heartbeat counts no later than the last contact with the quorum.
func (m *Manager) renewLease(sent time.Time) {
	sent = earlier(sent, m.o.QuorumHeard())
	if m.Leased() {
		m.lease.renew(sent)
		m.o.LeaseExtended() // it may have expired just now
		return
	}
	select {
	case <-m.lateRenewals:
	default:
	}
	m.lateRenewals <- sent // never blocks, because the caller has the turn
}

// regainLease counts the heartbeats that were accepted after the lease had expired, until ctx ends.
func (m *Manager) regainLease(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case sent := <-m.lateRenewals:
			valid, cancel := context.WithDeadline(ctx, sent.Add(m.o.Timings.Lease))
			if valid.Err() == nil && m.o.CatchUp(valid) {
				m.lease.renew(sent)
				m.o.LeaseExtended()
			}
			cancel()
		}
	}
}

// tickLease calls lease.tick until ctx ends.
func (m *Manager) tickLease(ctx context.Context) {
	ticker := time.NewTicker(m.lease.interval())
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		if m.o.Paused == nil || !m.o.Paused() {
			now := time.Now()
			m.lease.tick(now, now.Add(-m.o.FollowerSilence()))
			m.o.LeaseExtended()
		}
	}
}
