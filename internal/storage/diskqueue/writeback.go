package diskqueue

import (
	"cmp"
	"maps"
	"path/filepath"
	"slices"
	"sort"
	"sync"
	"time"
)

const (
	// writeBackStep is the size and alignment of the ranges that are written back. Appends never touch such a range again, so
	// they do not wait for its pages.
	writeBackStep = 8 << 20
	// burstTime is how long a burst of writes stays only in the page cache, so that it does not compete with its own write-back.
	burstTime = 2 * time.Second

	stepPollInterval, stepPollsMax = 2 * time.Millisecond, 500
)

// A step is a range of a file that waits for write-back.
type step struct {
	file     *file
	position int64
	due      time.Time
}

// A burst is a series of steps in one partition, across its segments, without a pause of burstTime.
type burst struct{ first, last time.Time }

// due returns when to write back the last step. The write-back starts after burstTime, and runs at twice the pace of the
// writes until it has caught up. A lasting load therefore leaves almost nothing to sync at a roll or shutdown.
func (b burst) due() time.Time {
	return b.last.Add(max(burstTime-b.last.Sub(b.first)/2, 0))
}

// A backlog holds the steps of one directory.
type backlog struct {
	changed chan struct{} // wakes the writer; capacity 1

	mu      sync.Mutex       // a leaf lock that guards the remaining fields; never held during I/O
	steps   []step           // of open files, sorted by due
	bursts  map[string]burst // by the directory of the partition
	writing *file            // its descriptor is in use
	writer  chan struct{}    // closed when the goroutine that writes back ends; nil if there is none
	written int64
}

func (b *backlog) wake() {
	select {
	case b.changed <- struct{}{}:
	default:
	}
}

// scheduleWriteBack queues the steps that a write from start to end has completed. Otherwise the kernel could keep whole
// segments dirty, and their syncs would occupy the disk for many seconds.
func (f *file) scheduleWriteBack(start, end int64) {
	start, end = start-start%writeBackStep, end-end%writeBackStep
	if start == end || !f.hasFd {
		return
	}
	q, b := f.dir.queue, &f.dir.backlog
	b.mu.Lock()
	defer b.mu.Unlock()
	due := b.extendBurstLocked(filepath.Dir(f.Name()), time.Now()).due()
	for ; start < end && !f.closed; start += writeBackStep {
		i := sort.Search(len(b.steps), func(i int) bool { return b.steps[i].due.After(due) })
		b.steps = slices.Insert(b.steps, i, step{f, start, due})
	}
	if b.writer == nil {
		b.writer = make(chan struct{})
		go b.writeBack(q)
	}
	b.wake()
}

// extendBurstLocked records a step of a partition, and forgets the bursts that have ended.
func (b *backlog) extendBurstLocked(partition string, now time.Time) burst {
	maps.DeleteFunc(b.bursts, func(_ string, old burst) bool { return now.Sub(old.last) >= burstTime })
	b.bursts[partition] = burst{first: cmp.Or(b.bursts[partition].first, now), last: now}
	return b.bursts[partition]
}

// writeBack writes back each step when it is due, or earlier if too many are waiting. It ends when there is none.
func (b *backlog) writeBack(q *Queue) {
	for {
		s, wait := b.next(q.limits.delayedSteps)
		switch {
		case wait > 0:
			select {
			case <-time.After(wait):
			case <-b.changed:
			}
		case s.file == nil:
			return
		default:
			q.writeStep(s)
			b.finish(s.file)
		}
	}
}

// writeStep starts a step and waits for its first half, so that the disk stays busy but syncs find a short queue. It polls,
// because waiting in the kernel would consume a write error that the next sync must report.
func (q *Queue) writeStep(s step) {
	q.writeBack(s.file, s.position, writeBackStep)
	for polls := 0; polls < stepPollsMax && q.writing(s.file, s.position, writeBackStep/2); polls++ {
		time.Sleep(stepPollInterval)
	}
}

// next returns a step, whose file stays open until finish, or else the time until one is due. If it returns neither, the
// writer must end.
func (b *backlog) next(delayedMax int) (s step, wait time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.steps) == 0 {
		close(b.writer)
		b.steps, b.writer = nil, nil
		return step{}, 0
	}
	s = b.steps[0]
	wait = time.Until(s.due)
	if wait > 0 && len(b.steps) <= delayedMax {
		return step{}, wait
	}
	b.steps, b.writing = b.steps[1:], s.file
	return s, 0
}

func (b *backlog) finish(f *file) {
	b.mu.Lock()
	b.writing = nil
	b.written += writeBackStep
	closed := f.closed
	b.mu.Unlock()
	if closed {
		_ = f.File.Close() // loses nothing, because durability depends only on syncs
	}
}

// Wait drops the steps that have not started, and waits for the others: at most one in each directory.
func (q *Queue) Wait() {
	for _, d := range q.dirs.Values() {
		b := &d.backlog
		b.mu.Lock()
		done := b.writer
		b.steps = nil
		b.mu.Unlock()
		if done != nil {
			b.wake()
			<-done
		}
	}
}
