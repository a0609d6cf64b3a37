package commitlog

import (
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/producer"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
	"github.com/gregor-kafka/gregor/internal/support/metrics"
)

// A flusher runs at most one sync of a log at a time. All callers that arrive during a sync share the next one (group
// commit). A sync is never delayed to collect more callers, because that was slower in every benchmark.
//
//	caller A   sync --------|
//	caller B       wait ....|sync --------|
//	caller C            wait|.............|   B's sync covered C's bytes
type flusher struct {
	mu      sync.Mutex
	done    sync.Cond    // signaled when a sync ends
	running atomic.Bool  // changed under mu
	rolls   atomic.Int32 // calls of flushSealed whose work is not done

	// handover passes Log.mu from an append to a background sync; see lockInBackground. It is nil unless one is
	// waiting.
	handover atomic.Pointer[chan struct{}]
}

// RecoveryPoint returns the offset below which recovery need not verify anything. The caller writes it to the
// checkpoint periodically and after each truncation. A checkpoint that is too low is safe.
func (l *Log) RecoveryPoint() int64 { return l.offsets.recoveryPoint.Load() }

// UnsyncedSince reports whether the log has records above its recovery point, and when the oldest of them was appended.
// It takes no lock.
func (l *Log) UnsyncedSince() (since time.Time, unsynced bool) {
	if t := l.offsets.unsyncedSince.Load(); t != nil {
		return *t, true
	}
	return time.Time{}, false
}

// FlushDue reports whether flush.messages requires the records below end to be synced. If so, synced is the offset up
// to which they already are. It takes no lock.
func (l *Log) FlushDue(end int64) (synced int64, due bool) {
	if l.flushTarget(end, l.config.Load()) == 0 {
		return 0, false
	}
	synced = l.SyncedEnd()
	// No sync passes the last batch, so a gap that a truncation left at the end would be due forever.
	return synced, synced < min(end, l.offsets.dataEnd())
}

// FlushTo returns when the log's own files have all records below offset on disk. Concurrent callers share syncs. A
// failed sync fails the log, because it is then unknown what is on disk.
func (l *Log) FlushTo(offset int64) error {
	f := &l.flush
	f.mu.Lock()
	defer f.mu.Unlock()
	for {
		if err := l.Failed(); err != nil {
			return err
		}
		// A truncation may have removed the records. The recovery point would then never reach offset.
		if l.offsets.recoveryPoint.Load() >= min(offset, l.DataEnd()) {
			return nil
		}
		// The running sync may have started before the records were appended, so the loop checks again after it.
		if f.running.Load() {
			f.done.Wait()
			continue
		}
		if err := l.runSync(func() error { return l.syncAll(l.mu.Lock) }); err != nil {
			return err
		}
	}
}

// Flush syncs everything that has been appended, including indexes, producer snapshots and file names, and moves the
// recovery point to the end of it.
func (l *Log) Flush() error {
	return l.syncOnce(func() error { return l.syncAll(l.mu.Lock) })
}

// FlushInBackground is Flush for a periodic task.
func (l *Log) FlushInBackground() error {
	return l.syncOnce(func() error { return l.syncAll(l.lockInBackground) })
}

// lockInBackground takes Log.mu without waiting on the mutex. Virtual time stops while a goroutine does that, so every
// test that makes a write slow would hang. A busy log may never be found unlocked, so its next append hands the lock
// over.
func (l *Log) lockInBackground() {
	if l.mu.TryLock() {
		return
	}
	handover := make(chan struct{})
	l.flush.handover.Store(&handover) // a log runs one sync at a time
	defer l.flush.handover.Store(nil)
	for !l.mu.TryLock() {
		select {
		case <-handover:
			return
		case <-time.After(5 * time.Millisecond):
		}
	}
}

// unlockOrHandOver releases Log.mu, or passes it to a caller of lockInBackground.
func (l *Log) unlockOrHandOver() {
	if handover := l.flush.handover.Load(); handover != nil {
		select {
		case *handover <- struct{}{}:
			return
		default:
		}
	}
	l.mu.Unlock()
}

// flushSealed syncs the sealed segments and moves the recovery point past them, so that a crash leaves only the active
// segment to recover. It then lists them in gregor-txn-summaries. If another call is in progress, that one does the
// work, so that a log with a slow sync occupies only one of the workers that all logs share.
func (l *Log) flushSealed() (err error) {
	if l.flush.rolls.Add(1) > 1 {
		return nil
	}
	// A call that arrives during a sync may be for a segment that this sync lacks, so it causes another one.
	for pending := int32(1); pending > 0; pending = l.flush.rolls.Add(-pending) {
		err = l.syncOnce(l.syncSealed)
	}
	if !l.listingCanWait() {
		l.listSealed()
	}
	return err
}

// syncOnce waits for the running sync, if any, and then runs sync exclusively.
func (l *Log) syncOnce(sync func() error) error {
	f := &l.flush
	f.mu.Lock()
	defer f.mu.Unlock()
	for f.running.Load() {
		f.done.Wait()
	}
	if err := l.prepare(); err != nil {
		return err
	}
	return l.runSync(sync)
}

// runSync runs sync. The caller must hold flush.mu, which is released in the meantime.
func (l *Log) runSync(sync func() error) error {
	f := &l.flush
	f.running.Store(true)
	f.mu.Unlock()
	err := l.syncFailed(sync())
	f.mu.Lock()
	f.running.Store(false)
	f.done.Broadcast()
	return err
}

// await waits until no sync is running.
func (f *flusher) await() {
	f.mu.Lock()
	defer f.mu.Unlock()
	for f.running.Load() {
		f.done.Wait()
	}
}

// DirIsDurable tells the log that the caller has synced its parent directory, so the name of its own is on disk.
func (l *Log) DirIsDurable() { l.newDir.Store(false) }

// A syncJob is the work of one sync, captured under Log.mu.
type syncJob struct {
	log         *Log
	lock        func()             // takes Log.mu
	end         int64              // everything below is durable after it
	segments    []*segment.Segment // sealed ones, ascending
	active      *segment.Segment   // nil if it is not to be synced
	snapshots   []string
	offsets     []int64 // of the snapshots
	dir         string
	truncations uint32
	began       time.Time
}

// captureLocked returns a job for the sealed segments and for the unsynced snapshots up to end.
func (l *Log) captureLocked(end int64) syncJob {
	j := syncJob{
		log:         l,
		lock:        l.mu.Lock,
		end:         end,
		segments:    slices.Clone(l.mu.unsynced),
		dir:         l.dirLocked(),
		truncations: l.mu.truncations,
		began:       time.Now(),
	}
	j.offsets = l.mu.snapshots.TakeUnsynced(end)
	for _, offset := range j.offsets {
		j.snapshots = append(j.snapshots, l.mu.snapshots.Path(offset))
	}
	return j
}

// run syncs in an order that keeps the log loadable after a crash at any point: epochs and snapshots before the data
// (KAFKA-9892), and old segments before new ones.
func (j *syncJob) run() error {
	l := j.log
	// Synced files are lost all the same if a power loss takes the name of their directory.
	if l.newDir.Load() {
		if err := l.fs.SyncDir(filepath.Dir(j.dir)); err != nil {
			return err
		}
		l.DirIsDurable()
	}
	if err := l.syncEpochs(); err != nil {
		return err
	}
	for _, path := range j.snapshots {
		if err := producer.SyncSnapshot(l.fs, path); err != nil {
			return err
		}
	}
	segments := j.segments
	if j.active != nil {
		segments = append(segments, j.active)
	}
	if len(j.snapshots) > 0 { // the names of the snapshots must be durable too
		if err := segment.SyncDir(l.fs, j.dir, segments...); err != nil {
			return err
		}
	}
	for _, s := range segments {
		if err := s.Flush(); err != nil {
			return err
		}
	}
	return nil
}

// requeue returns the snapshots of a failed job to the log, for the next sync.
func (j *syncJob) requeue() {
	l := j.log
	j.lock()
	defer l.mu.Unlock()
	l.mu.snapshots.RestoreUnsynced(j.offsets)
}

// finish raises the recovery point after a successful job, unless the log was truncated in the meantime.
func (j *syncJob) finish() {
	l := j.log
	j.lock()
	defer l.mu.Unlock()
	l.mu.unsynced = slices.DeleteFunc(l.mu.unsynced, func(s *segment.Segment) bool {
		return slices.Contains(j.segments, s)
	})
	// The offsets below j.end may now belong to other records, which the job has not synced.
	if j.truncations != l.mu.truncations {
		return
	}
	if invariant.Enabled() {
		invariant.Assert(j.checkCoverageLocked())
	}
	l.offsets.synced(j.end)
	if j.active != nil && l.offsets.hasUnsynced() { // the remaining records were appended during the sync
		since := j.began
		l.offsets.unsyncedSince.Store(&since)
	}
}

// syncAll syncs everything up to the log end, except for the index entries of the active segment, which recovery
// rebuilds. lock takes Log.mu.
func (l *Log) syncAll(lock func()) error {
	lock()
	j := l.captureLocked(l.offsets.dataEnd())
	j.lock = lock
	j.active = l.offsets.Load().active()
	size := j.active.Size()
	generation, member := l.commits().snapshot()
	began := member.BeginSync() // under Log.mu, so that no entry from before it has bytes that the job lacks
	l.mu.Unlock()
	if err := j.do(); err != nil {
		return err
	}
	l.commits().advance(generation, j.active, size)
	member.Synced(began)
	return nil
}

// syncSealed syncs everything below the active segment.
func (l *Log) syncSealed() error {
	l.mu.Lock()
	// A follower may have rolled to a base offset above the log end, for a batch that it then failed to append.
	end := min(l.offsets.Load().ActiveBase(), l.offsets.dataEnd())
	j := l.captureLocked(end)
	l.mu.Unlock()
	return j.do()
}

func (j *syncJob) do() error {
	l := j.log
	start := metrics.StartStopwatch()
	err := j.run()
	if err != nil {
		j.requeue()
	}
	if h := l.disk.FlushTimes; h != nil && j.end > l.RecoveryPoint() {
		h.Observe(start.Elapsed())
	}
	if err != nil {
		return err
	}
	j.finish()
	return nil
}
