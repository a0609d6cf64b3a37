package replica

import (
	"context"
	"math"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
)

// This file applies flush.messages to a leader. A record that the setting requires on disk is committed only after
// every in-sync replica has synced it. The leader syncs it while the followers fetch it, and keeps its high watermark
// below it until then. followersync.go has the part of the followers.

// flushRetryDelay is the backoff after a sync could not start, for example for lack of descriptors. A sync that has
// started and failed is never retried: it fails the log.
const flushRetryDelay = 100 * time.Millisecond

// flushWaitMax limits the wait for a sync that hangs while this broker stays the leader. A request's own timeout does
// not apply, because Kafka applies it only to the wait for other replicas.
const flushWaitMax = 10 * time.Minute

// AwaitFlushed waits until the leader's records below offset are on disk, and the high watermark has passed them as far
// as the followers allow. It returns ErrNotLeaderOrFollower when the tenure ends first, and ErrTimedOut when ctx does.
func (p *Partition) AwaitFlushed(ctx context.Context, in Tenure, offset int64) error {
	earlierFailure := p.syncFailure.Load()
	// The offset math.MaxInt64 ignores moves of the high watermark, which cannot end this wait.
	err := p.awaitFrom(ctx, time.Now().Add(flushWaitMax), math.MaxInt64, &p.syncs, func() (bool, error) {
		log, err := p.Log()
		if err != nil {
			return true, err
		}
		synced := log.IsSynced(offset)
		// A sync can hang on a former leader, and a follower may have truncated the records. The client should retry
		// with the new leader.
		if p.Tenure() != in {
			return true, ErrNotLeaderOrFollower
		}
		if synced {
			return true, nil
		}
		if failure := p.syncFailure.Load(); failure != earlierFailure {
			return true, *failure
		}
		p.startSync(log, nil) // a sync that was already running may not have covered the records
		return false, nil
	})
	if err == nil {
		p.commitFlushed() // the sync may not have moved the high watermark yet
	}
	return err
}

// Sync is AwaitFlushed for all records that the leader has now, with a deadline.
func (p *Partition) Sync(ctx context.Context, deadline time.Time) error {
	tenure := p.Tenure() // first, so that any later change of the leader fails the wait
	log, _, err := p.leading(NoEpoch)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	return p.AwaitFlushed(ctx, tenure, log.Offsets().End)
}

// StartSync starts the sync of an append with AppendOptions.SyncLater. It does not block. The caller must then call
// with.Start.
func (p *Partition) StartSync(with *commitlog.Together) { p.startSync(p.log.Load(), with) }

// startSync starts a sync of the whole log, unless one is running. The end of that one starts the next if it is due.
func (p *Partition) startSync(log *commitlog.Log, with *commitlog.Together) {
	if p.syncing.CompareAndSwap(false, true) {
		log.AfterSync(log.Offsets().End, (*leaderSync)(p), with)
	}
}

// A leaderSync is a Partition as the commitlog.Waiter of its log.
type leaderSync Partition

func (s *leaderSync) Synced(err error) {
	p := (*Partition)(s)
	if err != nil {
		p.syncFailure.Store(new(err))
	}
	p.syncing.Store(false) // before the commit, which may start the next sync
	switch {
	case err == nil:
		if !p.tryCommitFlushed() {
			go p.commitFlushed()
		}
	case p.log.Load().Failed() != nil:
		p.produces.WakeAll() // they get the error of the log instead of a timeout
	default:
		// The sync could not start. Without a retry, the records would stay uncommitted until the next request.
		time.AfterFunc(flushRetryDelay, p.commitFlushed)
	}
	p.syncs.WakeAll()
}

// commitFlushed moves the high watermark after a sync, and starts the next sync if one is due.
func (p *Partition) commitFlushed() {
	p.mu.RLock()
	log, s, err := p.leading(NoEpoch)
	moved := err == nil && p.advance(log, s)
	p.mu.RUnlock()
	if moved {
		p.wakeProduces()
	}
}

// tryCommitFlushed is commitFlushed, unless it would have to wait for a lock. The holder of any of these locks may be
// waiting for its disk, which must not delay the other partitions of the same sync.
func (p *Partition) tryCommitFlushed() (done bool) {
	if !p.mu.TryRLock() {
		return false
	}
	defer p.mu.RUnlock()
	if !p.followers.TryLock() {
		return false
	}
	log, s, err := p.leading(NoEpoch)
	moved, done := false, true
	if err == nil {
		if hw, rises := p.nextHighWatermark(log, s); rises {
			moved, done = log.TryIncrementHighWatermark(hw)
		}
	}
	p.followers.Unlock()
	if moved {
		p.wakeProduces()
	}
	return done
}

// committable returns how far flush.messages lets the leader's high watermark go, if the followers would let it go to
// replicated. It starts the sync that is due.
func (p *Partition) committable(log *commitlog.Log, replicated, end int64) int64 {
	synced, due := log.FlushDue(end)
	if !due {
		return replicated
	}
	p.startSync(log, nil)
	return min(replicated, synced)
}

// awaitDueFlush is AwaitFlushed if flush.messages requires a sync, and otherwise does not wait.
func (p *Partition) awaitDueFlush(ctx context.Context, in Tenure, offset int64) error {
	log, err := p.Log()
	if err != nil {
		return err
	}
	limit := log.Config().FlushMessages
	if limit == math.MaxInt64 { // a flush key has turned the syncs off
		return nil
	}
	if synced := log.SyncedEnd(); log.Offsets().End-synced < limit {
		offset = synced // a sync may just have ended, and not have moved the high watermark yet
	}
	return p.AwaitFlushed(ctx, in, offset)
}
