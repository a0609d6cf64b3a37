package replica

import (
	"context"
	"time"
)

// A write with acks=1 does not wait for the followers, so nothing tells a leader that was paused or cut off that it has
// been replaced. Such a write is therefore acknowledged only if the broker holds its lease after the append, or if the
// high watermark passes the records.

// confirmWaitMax limits AwaitConfirmed, although a running broker regains its lease within a session. The request's
// timeout does not apply, because Kafka ignores it with acks=1.
const confirmWaitMax = 10 * time.Minute

// Leased returns FollowOptions.Leased. It takes no lock.
func (m *Manager) Leased() bool { return m.o.Follow.Leased == nil || m.o.Follow.Leased() }

// LeaseExtended wakes the writes that wait for the lease.
func (m *Manager) LeaseExtended() { m.leaseWaiters.WakeAll() }

// Replaceable reports whether another broker could lead the partition. That is false only for a leader without
// followers.
func (p *Partition) Replaceable() bool {
	s := p.state.Load()
	return s.leadership != nil || !s.Leading
}

// AwaitConfirmed waits until the records below offset, which were appended in the given tenure, may be acknowledged
// with acks=1. It returns ErrNotLeaderOrFollower when the tenure ends first, and ErrTimedOut when ctx does.
func (p *Partition) AwaitConfirmed(ctx context.Context, in Tenure, offset int64) error {
	m := p.topic.manager
	return p.awaitFrom(ctx, time.Now().Add(confirmWaitMax), offset, &m.leaseWaiters, func() (bool, error) {
		log, err := p.Log()
		if err != nil {
			return true, err
		}
		// The records are safe from a successor if there can be none, if all in-sync replicas have them, or if the
		// controller cannot have elected one yet.
		confirmed := !p.Replaceable() || log.Offsets().HighWatermark >= offset || m.Leased()
		if p.Tenure() != in { // last, because the broker regains its lease after it has learned of its successor
			return true, ErrNotLeaderOrFollower
		}
		return confirmed, nil
	})
}
