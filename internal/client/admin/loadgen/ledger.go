package loadgen

import (
	"context"
	"sync"
	"time"
)

// Counts are the findings of the arrival check. Each acknowledged record is verified, missing, misplaced or unverified.
type Counts struct {
	Verified   int64 `json:"verified"`   // read at the acknowledged partition and offset, with the right content
	Missing    int64 `json:"missing"`    // acknowledged, but not in the log
	Misplaced  int64 `json:"misplaced"`  // read only at another offset than the acknowledged one
	Unverified int64 `json:"unverified"` // acknowledged, but the consumers did not get that far
	Duplicated int64 `json:"duplicated"` // further copies of a record
	Reordered  int64 `json:"reordered"`  // read after a later record of the same producer and partition
	Corrupt    int64 `json:"corrupt"`    // records in the topic that no producer has sent in that form
	Truncated  int64 `json:"truncated"`  // read, and then removed from the log by a change of leader or a restart
}

func (c *Counts) add(other Counts) {
	c.Verified += other.Verified
	c.Missing += other.Missing
	c.Misplaced += other.Misplaced
	c.Unverified += other.Unverified
	c.Duplicated += other.Duplicated
	c.Reordered += other.Reordered
	c.Corrupt += other.Corrupt
	c.Truncated += other.Truncated
}

const (
	noOffset  = -1 // the record has not been acknowledged, or has not been read
	anyOffset = -2 // the record was sent with acks=0
)

// An entry is a record whose check is not complete.
type entry struct {
	due   time.Duration // since ledger.origin
	acked int64         // an offset, noOffset or anyOffset

	// A record can be read before its acknowledgement arrives, and more than once if the producer has retried it.
	firstRead, lastRead int64
}

func (e *entry) verified() bool {
	return e.firstRead != noOffset && (e.acked == anyOffset || e.acked == e.firstRead || e.acked == e.lastRead)
}

// A readPosition is how far the records of one producer have been read in one partition.
type readPosition struct {
	index  int64 // the highest index, or -1
	offset int64 // of the latest record
}

// A ledger checks the records of one producer. It is safe for concurrent use.
type ledger struct {
	producer int
	reading  bool // there are consumers; otherwise a record is complete when it is acknowledged
	origin   time.Time
	room     chan struct{} // signals that oldest has advanced

	mu           sync.Mutex
	entries      []entry // a ring with the indexes [oldest, next)
	oldest, next int64
	positions    []readPosition // by partition
	counts       Counts
	waited       time.Duration // by the producer, for the consumers
}

func newLedger(producer, partitions int, size int64, reading bool) *ledger {
	l := &ledger{
		producer: producer, reading: reading, origin: time.Now(), room: make(chan struct{}, 1),
		entries: make([]entry, size), positions: make([]readPosition, partitions),
	}
	for i := range l.positions {
		l.positions[i].index = -1
	}
	return l
}

func (l *ledger) entryLocked(index int64) *entry { return &l.entries[index%int64(len(l.entries))] }

func (l *ledger) partitionOf(index int64) int32 {
	return partitionOf(l.producer, index, len(l.positions))
}

// add registers the next record before it is sent. It waits while the ledger is full, and returns false if ctx ends first.
func (l *ledger) add(ctx context.Context, due time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.next-l.oldest == int64(len(l.entries)) {
		if ctx.Err() != nil {
			return false
		}
		began, unread := time.Now(), l.entryLocked(l.oldest).acked != noOffset
		l.mu.Unlock()
		select {
		case <-l.room:
		case <-ctx.Done():
		}
		l.mu.Lock()
		if unread {
			l.waited += time.Since(began)
		}
	}
	*l.entryLocked(l.next) = entry{due.Sub(l.origin), noOffset, noOffset, noOffset}
	l.next++
	return true
}

// acknowledge stores the offset of a record. A record that has failed gets none, and stays in the ledger until close.
func (l *ledger) acknowledge(index, offset int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.entryLocked(index).acked = offset
	l.advanceLocked()
}

// read stores where a record with valid content was read. For its first copy, read returns when the record was due.
func (l *ledger) read(index, offset int64) (due time.Time, first bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if index >= l.next {
		l.counts.Corrupt++
		return due, false
	}
	position := &l.positions[l.partitionOf(index)]
	if index >= l.oldest {
		e := l.entryLocked(index)
		if first = e.firstRead == noOffset; first {
			e.firstRead, due = offset, l.origin.Add(e.due)
		}
		e.lastRead = offset
	}
	switch {
	case !first:
		l.counts.Duplicated++
	case index < position.index:
		l.counts.Reordered++
	}
	*position = readPosition{max(position.index, index), offset}
	l.advanceLocked()
	return due, first
}

// advanceLocked counts and removes the oldest records, as far as their results are known.
func (l *ledger) advanceLocked() {
	before := l.oldest
	for l.oldest < l.next && l.entryLocked(l.oldest).acked != noOffset && (!l.reading || l.countLocked(l.oldest, false)) {
		l.oldest++
	}
	if l.oldest > before {
		select {
		case l.room <- struct{}{}:
		default:
		}
	}
}

// countLocked counts an acknowledged record, unless it may still be read. ended says that its whole partition has been read.
func (l *ledger) countLocked(index int64, ended bool) bool {
	e, position := l.entryLocked(index), l.positions[l.partitionOf(index)]
	// The offset alone does not show that the consumer has passed the record, because a truncated log reuses offsets.
	passed := ended || position.index >= index && position.offset >= e.acked
	switch {
	case e.verified():
		l.counts.Verified++
	case !passed:
		return false
	case e.firstRead != noOffset:
		l.counts.Misplaced++
	default:
		l.counts.Missing++
	}
	return true
}

// A backlog describes the oldest record of a ledger.
type backlog struct {
	exists       bool
	index        int64
	partition    int32
	acknowledged bool
}

func (l *ledger) backlog() backlog {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.oldest == l.next {
		return backlog{}
	}
	return backlog{true, l.oldest, l.partitionOf(l.oldest), l.entryLocked(l.oldest).acked != noOffset}
}

// close counts the remaining records. ended says, by partition, whether the end marker has been read.
func (l *ledger) close(ended []bool) (_ Counts, waited time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for ; l.oldest < l.next; l.oldest++ {
		if l.entryLocked(l.oldest).acked != noOffset && !l.countLocked(l.oldest, ended[l.partitionOf(l.oldest)]) {
			l.counts.Unverified++
		}
	}
	return l.counts, l.waited
}
