package logdir

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/support/parallel"
)

const (
	// defaultFlushInterval is the time between two rounds of a flusher if log.flush.scheduler.interval.ms is not set.
	defaultFlushInterval = time.Second

	// concurrentFlushes is enough for the file system to share journal commits. With more, each sync on a disk that
	// limits its IOPS would wait for so many others that the disk could look stalled.
	concurrentFlushes = 16

	// While durable logs are written, a round has fewer syncs at a time, and starts them up to this far apart. That leaves
	// enough of a volume with 3,000 IOPS to the commits, which clients wait for.
	pacedFlushes = 3
	flushGapMax  = 3 * time.Millisecond

	// busyCheckpointInterval is how often the recovery points are stored while every round has logs to sync.
	busyCheckpointInterval = 5 * time.Second
)

// A flusher syncs the logs of one directory in the background (Kafka's kafka-log-flusher task). It works in rounds, and
// visits only the logs that have changed. Two rules limit its load on the disk, and both delay only the logs that have
// no flush.ms: a round syncs at most roundLimit of them, and the disk then rests for as long as these syncs took.
type flusher struct {
	m    *Manager
	d    *dir
	pool *parallel.Pool

	cursor  commitlog.Cursor
	waiting map[*commitlog.Log]bool // logs that may have unsynced records

	checkpointDue bool // a round has raised recovery points since they were stored
	checkpointed  time.Time
}

func newFlusher(m *Manager, d *dir) *flusher {
	return &flusher{
		m:            m,
		d:            d,
		pool:         parallel.NewPoolOf(concurrentFlushes),
		waiting:      map[*commitlog.Log]bool{},
		checkpointed: time.Now(),
	}
}

// run runs rounds until ctx ends or the directory goes offline.
func (f *flusher) run(ctx context.Context) {
	interval := f.m.cfg.FlushInterval
	timer := time.NewTimer(interval)
	defer timer.Stop()
	for f.d.failure() == nil {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		}
		began := time.Now()
		rest := f.round(ctx, began)
		if idle := len(f.waiting) == 0 && !f.checkpointDue; idle {
			// An idle directory needs no rounds until a log changes.
			f.m.registry.changes.Await(ctx, f.cursor)
			began = time.Now()
		}
		timer.Reset(max(interval-time.Since(began), rest))
	}
}

// round syncs the logs that are due, and returns how long the disk must rest afterwards.
func (f *flusher) round(ctx context.Context, now time.Time) (rest time.Duration) {
	changed, _ := f.m.registry.changes.Since(&f.cursor)
	for _, l := range changed {
		f.waiting[l] = true
	}
	// A durable log may sync itself, and so raise its recovery point without being due.
	busy := slices.ContainsFunc(changed, func(l *commitlog.Log) bool { return l.Config().FlushMessages == 1 && f.owns(l) })
	overdue, byDefault := f.due(now)
	f.flush(ctx, overdue, 0)

	var gap time.Duration
	if busy {
		gap = min(f.m.cfg.FlushInterval/time.Duration(len(byDefault)+1), flushGapMax)
	}
	began := time.Now()
	f.flush(ctx, byDefault, gap)
	rest = time.Since(began) - gap*time.Duration(len(byDefault))

	if ctx.Err() == nil {
		f.maybeCheckpoint(busy || len(overdue)+len(byDefault) > 0)
	}
	return rest
}

// An unsyncedLog is a log and the time at which its oldest unsynced record was appended.
type unsyncedLog struct {
	*commitlog.Log
	since time.Time
}

// due returns the logs whose flush.ms would have elapsed by the next round, and this round's share of those without
// flush.ms.
func (f *flusher) due(now time.Time) (overdue, byDefault []unsyncedLog) {
	for l := range f.waiting {
		since, unsynced := l.UnsyncedSince()
		flushMs := l.Config().FlushMs
		ageAtNextRound := now.Sub(since) + f.m.cfg.FlushInterval
		switch {
		case !unsynced || flushMs == commitlog.FlushNever || !f.owns(l):
			delete(f.waiting, l) // its next change brings it back
		case flushMs == commitlog.FlushSoon:
			byDefault = append(byDefault, unsyncedLog{l, since})
		case ageAtNextRound.Milliseconds() > flushMs:
			overdue = append(overdue, unsyncedLog{l, since})
		}
	}
	slices.SortFunc(byDefault, func(a, b unsyncedLog) int { return a.since.Compare(b.since) })
	return overdue, byDefault[:roundLimit(len(byDefault))]
}

// owns reports whether l is a working, live log of the flusher's directory. The mover syncs future logs.
func (f *flusher) owns(l *commitlog.Log) bool {
	e, _ := f.m.registry.entry(l.Partition())
	return e.log == l && e.dir == f.d && l.Failed() == nil
}

// roundLimit returns how many of n waiting logs one round syncs. With a square root, more partitions cost both a little
// more work and a little more delay: 144 logs are synced in every round, 500 in every second one, and 5,000 in every
// sixth.
func roundLimit(n int) int {
	return min(n, int(12*math.Sqrt(float64(n))))
}

// flush syncs logs, and starts no more than one in each gap.
func (f *flusher) flush(ctx context.Context, logs []unsyncedLog, gap time.Duration) {
	began := time.Now()
	pool := f.pool
	if gap > 0 {
		pool = parallel.NewPoolOf(pacedFlushes)
	}
	pool.Each(len(logs), func(i int) {
		if ctx.Err() == nil {
			time.Sleep(time.Until(began.Add(gap * time.Duration(i))))
		}
		if ctx.Err() != nil {
			return // closing a log syncs it
		}
		l := logs[i].Log
		if err := l.FlushInBackground(); err != nil && f.m.isServing(l) { // a log reports a failed sync itself
			f.m.logger.Debug("flush is postponed", "partition", l.Partition(), "err", err)
		}
	})
}

// maybeCheckpoint stores the recovery points after syncs, because recovery takes missing records above the stored ones
// for a normal result of a power loss. The file lists all logs, so a busy directory does not write it in every round.
func (f *flusher) maybeCheckpoint(busy bool) {
	if busy && f.m.cfg.CheckpointAfterFlush {
		f.checkpointDue = true
	}
	if !f.checkpointDue {
		return
	}
	if busy && time.Since(f.checkpointed) < busyCheckpointInterval {
		return
	}
	f.checkpointDue = false
	f.checkpointed = time.Now()
	f.m.checkpointDir(f.d, recoveryPoints)
}
