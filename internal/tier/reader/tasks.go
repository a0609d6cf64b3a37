package reader

import (
	"context"
	"errors"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/tier/catalog"
)

// holdTime is how long the result of a background read waits for a fetch. A later fetch finds the bytes in the cache.
const holdTime = time.Second

// A taskKey identifies what a background read reads. Fetches with the same key share it.
type taskKey struct {
	log       *commitlog.Log
	epoch     int32 // a new epoch may follow an unclean election, after which other segments belong to the log
	offset    int64
	isolation commitlog.Isolation
}

// A task is a background read. Its fields are set under Reader.mu when it is done.
type task struct {
	result records
	err    error
	expiry *time.Timer // nil until the task is done
}

// take removes and returns the task for key if it is done. exists is also true for a running task.
func (r *Reader) take(key taskKey) (done *task, exists bool) {
	r.mu.Lock()
	t := r.tasks[key]
	if t == nil || t.expiry == nil {
		r.mu.Unlock()
		return nil, t != nil
	}
	r.removeLocked(key, t)
	r.mu.Unlock()
	r.startWaiting()
	return t, true
}

func (r *Reader) removeLocked(key taskKey, t *task) {
	t.expiry.Stop()
	delete(r.tasks, key)
}

// start starts a background read, or queues it if there are too many. It returns ErrPending, except after Close.
func (r *Reader) start(key taskKey, s Source, q Query) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.ctx.Err() != nil:
		return storeError(r.ctx.Err())
	case r.tasks[key] != nil:
	case len(r.tasks) >= r.Settings().Reads || len(r.waiting.places) > 0:
		r.waiting.join(key, s, q, r.Settings().MaxWait)
	default:
		r.startLocked(key, s, q)
	}
	return ErrPending
}

func (r *Reader) startLocked(key taskKey, s Source, q Query) {
	t := new(task)
	r.tasks[key] = t
	r.running.Go(func() { r.run(key, t, s, q) })
}

func (r *Reader) run(key taskKey, t *task, s Source, q Query) {
	began := time.Now()
	result, err := r.download(s, q)
	r.Stats.ReadTimes.Observe(time.Since(began))
	r.mu.Lock()
	t.result, t.err = result, err
	t.expiry = time.AfterFunc(holdTime, func() { r.expire(key, t) })
	r.mu.Unlock()
	s.Wake()
}

// download reads with downloads. A deletion may remove a segment meanwhile, and this broker's replay may lag behind an
// upload. So it tries again with current metadata before it concludes that offsets are in no segment.
func (r *Reader) download(s Source, q Query) (found records, err error) {
	for retried := false; ; retried = true {
		var a *attempt
		if a, err = r.begin(r.ctx, s, withDownloads); err == nil {
			found, err = a.read(q)
		}
		stale := errors.Is(err, catalog.ErrNotReady) || err == errNoSegment || err == errDeleted
		switch {
		case err == nil:
			return found, nil
		case q.Offset < s.Log.Offsets().LogStart:
			return found, commitlog.ErrOffsetOutOfRange
		case retried && err == errNoSegment && s.Log.LacksRemoteEpochs():
			return found, catalog.ErrNotReady
		case retried && err == errNoSegment && a.isBeingDeleted(q.Offset):
			return found, commitlog.ErrOffsetOutOfRange
		case retried && err == errNoSegment:
			return found, r.failure(s, gapError(q.Offset))
		case !stale || retried:
			return found, r.failure(s, err)
		}
		ctx, cancel := context.WithTimeout(r.ctx, r.Settings().MaxWait/2) // the fetch still waits when this ends
		if _, err = r.catalog.Await(ctx, s.Partition); err != nil {
			<-ctx.Done() // a prompt error would make clients spin
		}
		cancel()
		if err != nil {
			return found, catalog.ErrNotReady
		}
	}
}

// expire drops a result that no fetch has taken.
func (r *Reader) expire(key taskKey, t *task) {
	r.mu.Lock()
	if r.tasks[key] == t {
		r.removeLocked(key, t)
		t.result.slice.Release()
	}
	r.mu.Unlock()
	r.startWaiting()
}

// Tasks returns the number of background reads that are running or hold a result.
func (r *Reader) Tasks() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.tasks)
}

// Waiting returns the number of reads that wait for the quota or for the end of another background read.
func (r *Reader) Waiting() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.waiting.places) + len(r.turns.places)
}

// startWaiting starts the queued reads in order, as far as the limit allows.
func (r *Reader) startWaiting() {
	r.mu.Lock()
	next, expired := r.waiting.first(r.Settings().Reads - len(r.tasks))
	for _, p := range next {
		r.waiting.leave(p.key)
		if r.ctx.Err() == nil {
			r.startLocked(p.key, p.source, p.query)
		}
	}
	r.mu.Unlock()
	wake(expired)
}

// leaveQueues gives up the places of a read that has its result.
func (r *Reader) leaveQueues(key taskKey) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.waiting.leave(key)
	r.turns.leave(key)
}
