package replica

import (
	"context"
	"math"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/support/purgatory"
)

// This file applies flush.messages to a partition. A record that the setting requires on disk is committed only after
// every in-sync replica has synced it. The leader keeps its high watermark below the record, and a follower syncs it
// before its next fetch tells the leader that it has the record.

// flushRetryDelay is the backoff after a sync could not start, for example for lack of descriptors. A sync that has
// started and failed is never retried: it fails the log.
const flushRetryDelay = 100 * time.Millisecond

// flushWaitMax limits the wait for a sync that hangs while this broker stays the leader. A request's own timeout does
// not apply, because Kafka applies it only to the wait for other replicas.
const flushWaitMax = 10 * time.Minute

// A leaderFlush is one sync of the leader's log. It has its own goroutine, so that requests can stop waiting for a disk
// that hangs.
type leaderFlush struct {
	end     int64 // the records below it are synced; set before done
	done    atomic.Bool
	err     error          // set before done
	waiters purgatory.List // woken after done is set
}

// AwaitFlushed waits until the leader's records below offset are on disk, and the high watermark has passed them as far
// as the followers allow. It returns ErrNotLeaderOrFollower when the tenure ends first, and ErrTimedOut when ctx does.
func (p *Partition) AwaitFlushed(ctx context.Context, in Tenure, offset int64) error {
	for {
		log, err := p.Log()
		if err != nil {
			return err
		}
		if log.RecoveryPoint() >= offset {
			p.commitFlushed() // the sync may not have moved the high watermark yet
			return nil
		}
		f := p.startFlush(log)
		// The offset math.MaxInt64 ignores moves of the high watermark, which cannot end this wait.
		err = p.awaitFrom(ctx, time.Now().Add(flushWaitMax), math.MaxInt64, &f.waiters, func() (bool, error) {
			// A sync can hang on a former leader. The client should retry with the new one instead.
			if p.Tenure() != in {
				return true, ErrNotLeaderOrFollower
			}
			if f.done.Load() {
				return true, f.err
			}
			return false, nil
		})
		// A sync that was already running may not cover the records. The next one does.
		if err != nil || f.end >= offset {
			return err
		}
	}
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

// startFlush returns the sync that is running, or starts one of the whole log.
func (p *Partition) startFlush(log *commitlog.Log) *leaderFlush {
	f := new(leaderFlush)
	for !p.flushing.CompareAndSwap(nil, f) {
		if running := p.flushing.Load(); running != nil {
			return running
		}
	}
	go p.runFlush(log, f)
	return f
}

func (p *Partition) runFlush(log *commitlog.Log, f *leaderFlush) {
	// Clear the flag before reading the log end, so that it stays set for an append that this sync does not cover.
	p.flushWanted.Store(false)
	f.end = log.Offsets().End
	f.err = log.FlushForRequests(f.end)
	p.flushing.Store(nil) // before commitFlushed, which may start the next sync
	switch {
	case f.err == nil:
		p.commitFlushed()
	case log.Failed() != nil:
		p.produces.WakeAll() // they get the error of the log instead of a timeout
	default:
		// The sync could not start. Without a retry, the records would stay uncommitted until the next request.
		time.AfterFunc(flushRetryDelay, p.commitFlushed)
	}
	f.done.Store(true)
	f.waiters.WakeAll()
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

// committable returns how far flush.messages lets the leader's high watermark go, if the followers would let it go to
// replicated. It starts the sync that is due.
//
// While the leader has synced more than the followers have confirmed, another sync would commit nothing. It starts with
// the fetch that confirms those records, so it runs while the follower receives and syncs the same records.
func (p *Partition) committable(log *commitlog.Log, replicated, end int64) int64 {
	synced, due := log.FlushDue(end)
	if !due {
		return replicated
	}
	// An append with acks=0 or acks=1 sets flushWanted, because its sync does not depend on the followers.
	syncHelps := replicated >= synced || p.flushWanted.Load()
	if syncHelps && p.flushing.Load() == nil {
		p.startFlush(log)
	}
	return min(replicated, synced)
}

// awaitDueFlush is AwaitFlushed if flush.messages requires a sync, and otherwise does not wait.
func (p *Partition) awaitDueFlush(ctx context.Context, in Tenure, offset int64) error {
	log, err := p.Log()
	if err != nil {
		return err
	}
	limit := log.Config().FlushMessages
	if limit == math.MaxInt64 { // the default, which requires no sync
		return nil
	}
	if synced := log.RecoveryPoint(); log.Offsets().End-synced < limit {
		offset = synced // a sync may just have ended, and not have moved the high watermark yet
	}
	return p.AwaitFlushed(ctx, in, offset)
}

// syncDue reports whether flush.messages requires a sync before the follower fetches from its current offset.
func (w *followedPartition) syncDue() bool {
	log := w.p.log.Load()
	if log == nil || w.phase != phaseFetching {
		return false
	}
	_, due := log.FlushDue(w.Offset)
	return due
}

// sync syncs the follower's log up to its fetch offset.
func (w *followedPartition) sync() error {
	log, err := w.p.Log()
	if err != nil {
		return err
	}
	return log.FlushTo(w.Offset)
}
