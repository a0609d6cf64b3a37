package tier

import (
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/backoff"
)

// A lane runs one kind of job for partitions, in the order in which they were woken and with limited concurrency. It has
// goroutines only while there is work. The job of one partition never runs twice at the same time.
type lane struct {
	// job returns an error to be run again after a backoff.
	job     func(*partition) error
	backoff backoff.Backoff // the delays of a job that has not failed yet

	// Invariant: until closed is set, a partition with a slot is in exactly one of three states: in queue, running, or
	// waiting for slot.retry. workers exceeds limit only after setLimit has lowered it.
	mu      sync.Mutex // guards the fields below
	slots   map[*partition]*slot
	queue   []*partition
	workers int
	limit   int
	closed  bool
	running sync.WaitGroup
}

// A slot is a partition that is queued, running or backing off.
type slot struct {
	again   bool        // it was woken since its job began
	retry   *time.Timer // not nil while it backs off
	backoff backoff.Backoff
}

func newLane(delays backoff.Backoff, job func(*partition) error) *lane {
	return &lane{job: job, backoff: delays, slots: map[*partition]*slot{}}
}

// setLimit changes the number of jobs that may run concurrently.
func (l *lane) setLimit(limit int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.limit = max(limit, 1)
	for range l.queue {
		l.spawnLocked()
	}
}

// wake makes sure that the partition's job begins once more. It does not shorten a backoff, and never blocks.
func (l *lane) wake(p *partition) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if s := l.slots[p]; s != nil {
		s.again = true
		return
	}
	l.slots[p] = &slot{backoff: l.backoff}
	l.pushLocked(p)
}

// hurry ends the backoff of a partition, or of all partitions if p is nil.
func (l *lane) hurry(p *partition) {
	l.mu.Lock()
	defer l.mu.Unlock()
	slots := l.slots
	if p != nil {
		slots = map[*partition]*slot{p: l.slots[p]}
	}
	for p, s := range slots {
		if s != nil && s.retry != nil && s.retry.Stop() {
			s.retry = nil
			s.backoff.Reset()
			l.pushLocked(p)
		}
	}
}

func (l *lane) pushLocked(p *partition) {
	l.queue = append(l.queue, p)
	l.spawnLocked()
}

func (l *lane) spawnLocked() {
	if l.workers < l.limit && !l.closed {
		l.workers++
		l.running.Go(l.work)
	}
}

func (l *lane) work() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for len(l.queue) > 0 && l.workers <= l.limit && !l.closed {
		p := l.queue[0]
		l.queue[0], l.queue = nil, l.queue[1:]
		s := l.slots[p]
		s.again = false
		l.mu.Unlock()
		err := l.job(p)
		l.mu.Lock()
		switch {
		case l.closed:
		case err != nil:
			s.retry = time.AfterFunc(s.backoff.Next(), func() { l.resume(p, s) })
		case s.again:
			s.backoff.Reset()
			l.queue = append(l.queue, p)
		default:
			delete(l.slots, p)
		}
	}
	l.workers--
}

func (l *lane) resume(p *partition, s *slot) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s.retry = nil
	l.pushLocked(p)
}

// load returns the number of jobs that are running, and the limit.
func (l *lane) load() (running, limit int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.workers, l.limit
}

// close waits for the running jobs and starts no others. The caller must have canceled the jobs.
func (l *lane) close() {
	l.mu.Lock()
	l.closed = true
	for _, s := range l.slots {
		if s.retry != nil {
			s.retry.Stop()
		}
	}
	l.mu.Unlock()
	l.running.Wait()
}
