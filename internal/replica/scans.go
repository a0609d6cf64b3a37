package replica

import (
	"cmp"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/tier/reader"
)

// Some reads must first scan a whole segment, for example to verify its transaction index. A request does not do that
// itself, because its other partitions would wait. A worker repeats the read instead, which leaves the result of the
// scan in the log, and then wakes the partition's fetches (docs/decisions/0008).

const (
	// scanWorkers limits the concurrent scans of a broker.
	scanWorkers = 8
	// scanWaitersMax limits scan.waiters. Further reads ask the log each time.
	scanWaitersMax = 16
	// scanAttempts is more than 1 because compaction can invalidate the result of a scan at any time.
	scanAttempts = 2
	// scanWaitMax is how long a fetch that does not long-poll waits for a scan.
	scanWaitMax = 5 * time.Second
	// scanOutcomeAge is how long the outcome of an unsuccessful scan applies to the next read.
	scanOutcomeAge = time.Minute
)

// A scan is a read that a worker repeats. A partition has at most one.
type scan struct {
	p     *Partition
	log   *commitlog.Log
	query reader.Query

	// The other fields are guarded by scanQueue.mu.
	waiters []readPosition // the reads that are known not to be ready
	ended   time.Time      // set if the scan has ended without making the log ready
	err     error          // of the worker's read
}

type readPosition struct {
	offset    int64
	isolation commitlog.Isolation
}

func positionOf(q reader.Query) readPosition { return readPosition{q.Offset, q.Isolation} }

// A scanQueue holds the scans that wait for a worker. Workers exist only while there are scans.
type scanQueue struct {
	closed atomic.Bool // stops the scans

	// Invariant: workers <= scanWorkers, and workers > 0 while queued is not empty.
	mu      sync.Mutex // also guards changes of Partition.scan; it is locked before fetchers.mu
	queued  []*scan
	workers int
}

// A tryRead is commitlog.Log.TryRead or TryReadAsConsumer.
type tryRead func(*commitlog.Log, int64, int, commitlog.Isolation, segment.FirstBatch) (commitlog.ReadResult, error)

// readLocal is commitlog.Log.Read for a request. After commitlog.ErrNotReady, which it returns unwrapped, the
// operations that watch the partition's reads are signalled when it is time to try again.
func (p *Partition) readLocal(log *commitlog.Log, q reader.Query, try tryRead) (commitlog.ReadResult, error) {
	scans := &p.topic.manager.scans
	if scans.blocks(p.scan.Load(), log, q) {
		return commitlog.ReadResult{Offsets: log.Offsets()}, commitlog.ErrNotReady
	}
	read, err := try(log, q.Offset, q.MaxBytes, q.Isolation, q.First)
	if !errors.Is(err, commitlog.ErrNotReady) {
		return read, err
	}
	if err := scans.submit(p, log, q); err != nil {
		return read, err
	}
	// The last scan did not help, so this request does the work itself.
	return log.Read(q.Offset, q.MaxBytes, q.Isolation, q.First)
}

// blocks reports whether a read is known to wait for s, which may be nil. The log would read batches to find that out.
func (sq *scanQueue) blocks(s *scan, log *commitlog.Log, q reader.Query) bool {
	if s == nil || s.log != log { // the scan of a log that has since been replaced does not count
		return false
	}
	sq.mu.Lock()
	defer sq.mu.Unlock()
	return slices.Contains(s.waiters, positionOf(q))
}

// submit returns commitlog.ErrNotReady if a scan will wake the partition's fetches, or the error with which a worker's
// attempt at this read has failed. It returns nil if the caller must do the work itself, because the last scan did not
// help. Another scan would then only start a loop.
func (sq *scanQueue) submit(p *Partition, log *commitlog.Log, q reader.Query) error {
	sq.mu.Lock()
	defer sq.mu.Unlock()
	last := p.scan.Load()
	switch {
	case last == nil || last.log != log: // there is no scan of this log
	case last.ended.IsZero(): // the scan is queued or running, and a partition has at most one
		if len(last.waiters) < scanWaitersMax {
			last.waiters = append(last.waiters, positionOf(q))
		}
		return commitlog.ErrNotReady
	case time.Since(last.ended) < scanOutcomeAge:
		// The outcome of the unsuccessful scan applies to one read, and its error only to the read that it repeated.
		p.scan.Store(nil)
		if positionOf(last.query) != positionOf(q) {
			return nil
		}
		return last.err
	}
	if sq.closed.Load() {
		return ErrNotLeaderOrFollower
	}
	if sq.workers < scanWorkers {
		if !p.topic.manager.fetchers.background(sq.work) {
			return ErrNotLeaderOrFollower
		}
		sq.workers++
	}
	s := &scan{p: p, log: log, query: q, waiters: []readPosition{positionOf(q)}}
	sq.queued = append(sq.queued, s)
	p.scan.Store(s)
	return commitlog.ErrNotReady
}

func (sq *scanQueue) work() {
	for s := sq.next(); s != nil; s = sq.next() {
		ready, err := s.run()
		sq.finish(s, ready, err)
		s.p.wakeFetches()
	}
}

// next returns the oldest queued scan, or nil if the worker must end.
func (sq *scanQueue) next() *scan {
	sq.mu.Lock()
	defer sq.mu.Unlock()
	if len(sq.queued) == 0 {
		sq.queued = nil
		sq.workers--
		return nil
	}
	s := sq.queued[0]
	sq.queued = sq.queued[1:]
	return s
}

func (sq *scanQueue) finish(s *scan, ready bool, err error) {
	sq.mu.Lock()
	defer sq.mu.Unlock()
	s.waiters = nil
	if ready {
		s.p.scan.CompareAndSwap(s, nil) // the partition may have a new log with a scan of its own
		return
	}
	s.ended = time.Now()
	s.err = err
}

// run repeats the read, and reports whether a request can now get its records or its error without a long scan.
func (s *scan) run() (ready bool, err error) {
	q := s.query
	for range scanAttempts { // compaction can invalidate the result of an attempt
		if ready || cmp.Or(err, s.stopped(0)) != nil {
			break
		}
		ready, err = s.log.PrepareRead(q.Offset, q.MaxBytes, q.Isolation, q.First, s.stopped)
	}
	return ready, cmp.Or(s.stopped(0), err)
}

// stopped is the pace function of a scan. It returns an error once the broker no longer serves the log.
func (s *scan) stopped(int) error {
	closing := s.p.topic.manager.scans.closed.Load()
	if closing || s.p.State().Removed || s.p.log.Load() != s.log {
		return ErrNotLeaderOrFollower
	}
	return nil
}

// longPolls reports whether the client expects the broker to wait for records. Any other client would repeat an empty
// fetch at once, or conclude from it that the offsets have no records.
func (r *FetchRequest) longPolls() bool { return r.MinBytes > 0 && r.MaxWait > 0 }

// fetchLocal reads the local log into f.Result. During a scan, or a repair that a consumer waits for, the result
// has no records and no error.
func (p *Partition) fetchLocal(log *commitlog.Log, f *FetchPartition, req *FetchRequest, q reader.Query) {
	r := &f.Result
	// A repair, or a fetcher without other partitions, delays nothing else by scanning within its request.
	if req.Follower != nil && !req.prefetches.enabled {
		r.Read, r.Err = log.Read(q.Offset, q.MaxBytes, q.Isolation, q.First)
		return
	}
	if req.isConsumer() {
		r.Read, r.Err = p.readAsConsumer(log, q, (*commitlog.Log).TryReadAsConsumer)
	} else {
		r.Read, r.Err = p.readLocal(log, q, (*commitlog.Log).TryRead)
	}
	if r.Err == ErrRepairPending && !p.State().Leading {
		r.Err = ErrNotLeaderOrFollower // the consumer returns to the leader
	}
	if r.Err == commitlog.ErrNotReady || r.Err == ErrRepairPending {
		r.Err = nil
		r.awaitsScan = true
		req.awaitsScan = true
	}
}

// failAwaitedScans gives the partitions that still wait for a scan a retriable error if the response has no records.
// In a response with records, clients already expect that a partition can be empty because of the size limit.
func failAwaitedScans(parts []*FetchPartition) {
	if slices.ContainsFunc(parts, func(p *FetchPartition) bool { return p.Result.Read.Slice.Size() > 0 }) {
		return
	}
	for _, p := range parts {
		if p.Result.awaitsScan {
			p.Result = FetchResult{Err: commitlog.ErrNotReady}
		}
	}
}
