package replica

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/commitlog"
)

// This file applies flush.messages to a partition. A record that the setting wants on disk is committed only after
// every in-sync replica has synced it: the leader keeps its high watermark below it, and a follower syncs it before its
// next fetch tells the leader that it has the record.

// flushDelay is how long the leader leaves a sync to the request that is about to wait for it. No request waits with
// acks=0, or after its connection has closed.
const flushDelay = 5 * time.Millisecond

// flushWorkers is how many logs a fetcher syncs concurrently, so that the file system can combine their commits.
const flushWorkers = 8

// FlushTo returns when the leader's records below offset are on disk, and lets the high watermark pass them.
func (p *Partition) FlushTo(offset int64) error {
	log, err := p.Log()
	if err != nil {
		return err
	}
	if err := log.FlushTo(offset); err != nil {
		return err
	}
	p.mu.RLock()
	log, s, err := p.leading(NoEpoch)
	moved := err == nil && p.advance(log, s)
	p.mu.RUnlock()
	if moved {
		p.wakeAll()
	}
	return nil
}

// committable returns how far flush.messages lets the leader's high watermark go. If that is below the log end, it
// schedules the sync.
func (p *Partition) committable(log *commitlog.Log, end int64) int64 {
	synced, due := log.FlushDue(end)
	if !due {
		return end
	}
	if p.flushScheduled.CompareAndSwap(false, true) {
		time.AfterFunc(flushDelay, func() {
			p.flushScheduled.Store(false)
			_ = p.FlushTo(log.Offsets().End) // the log reports a failed sync itself, and requests get the error
		})
	}
	return synced
}

// flush syncs those of the followed partitions that flush.messages wants synced. A partition whose sync fails is left
// out of the next fetch.
func (f *fetcher) flush() {
	due := f.unflushed
	if len(due) == 0 {
		return
	}
	errs := make([]error, len(due))
	var next atomic.Int64
	work := func() {
		for i := next.Add(1) - 1; i < int64(len(due)); i = next.Add(1) - 1 {
			log, err := due[i].p.Log()
			if err == nil {
				err = log.FlushTo(due[i].Offset)
			}
			errs[i] = err
		}
	}
	var workers sync.WaitGroup
	for range min(flushWorkers, len(due)) - 1 {
		workers.Go(work)
	}
	work()
	workers.Wait()
	for i, err := range errs {
		if err != nil {
			f.steady = false
			f.note(due[i], err)
		}
	}
	clear(due)
	f.unflushed = due[:0]
}

// noteUnflushed adds a partition to the next flush if the offset that it is about to fetch from is not on disk, and
// flush.messages wants it there.
func (f *fetcher) noteUnflushed(w *followedPartition) {
	if log := w.p.log.Load(); log != nil && w.phase == phaseFetching {
		if _, due := log.FlushDue(w.Offset); due {
			f.unflushed = append(f.unflushed, w)
		}
	}
}
