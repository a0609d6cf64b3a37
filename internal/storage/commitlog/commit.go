package commitlog

import (
	"errors"
	"io/fs"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/gregor-kafka/gregor/internal/storage/journal"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// This file makes appends durable for the callers that wait for that. A log has at most one such commit at a time, and
// the appends that arrive meanwhile share the next one. A commit takes one of three ways:
//
//	the journal                for a few bytes that directly follow the durable ones in the active segment
//	a sync of the directory    for a segment whose name is not durable yet; the journal follows
//	a flush of the log         for everything else, such as the first batch of a later leader epoch

// A Waiter waits for records to become durable.
type Waiter interface {
	// Synced must not block, because one goroutine calls it for all logs of a directory.
	Synced(err error)
}

// Together lets the commits of several logs share one sync.
type Together = journal.Together

type waiter struct {
	Waiter
	offset int64
}

// A commitState is the state of a log's commits. Its mutex is locked after Log.mu, and before the journal's. A log that
// is only read has none.
type commitState struct {
	sync.Mutex
	waiters []waiter        // a commit is running unless this is empty
	member  *journal.Member // nil until the log first uses the journal

	// All bytes before this position of this segment are durable. segment is nil if no such place is known.
	segment  *segment.Segment
	position int64
	// generation increases whenever the place is dropped or found. A sync that has begun before that must not move it.
	generation uint32
	unnamed    bool // the name of the segment may not be durable

	changing     int32 // the changes that have left the journal and not ended
	hasOtherName bool  // the directory lacks the partition's name, by which a replay finds it

	ownSyncs   atomic.Int32 // commits that are waiting for the log's own files
	diskFailed atomic.Bool  // the disk has caused a failure of the log, though perhaps not the first
}

// commits returns the log's commitState, which it creates if necessary.
func (l *Log) commits() *commitState {
	if l.commit.Load() == nil {
		l.commit.CompareAndSwap(nil, new(commitState))
	}
	return l.commit.Load()
}

// forget drops the place, because the log has rolled or is being truncated.
func (c *commitState) forget() {
	c.Lock()
	defer c.Unlock()
	c.segment, c.position, c.unnamed = nil, 0, false
	c.generation++
}

// maybeFindPlaceLocked runs before an append to a durable log. If no place is known and all records are durable, the
// log end is one.
func (l *Log) maybeFindPlaceLocked(end segment.Place) {
	c := l.commits()
	c.Lock()
	defer c.Unlock()
	if c.segment == nil && l.SyncedEnd() >= end.Offset {
		// Durable batches show that the name of their segment is durable too.
		c.segment, c.position, c.unnamed = end.Segment, end.Position, l.mu.newSegment && end.Position == 0
		c.generation++
	}
}

// advance moves the place after a sync that has begun in the given generation. The sync has covered the names too.
func (c *commitState) advance(generation uint32, s *segment.Segment, position int64) {
	c.Lock()
	defer c.Unlock()
	if generation != c.generation {
		return
	}
	if s == c.segment {
		position = max(position, c.position) // a flush and a group of the journal can end in any order
	}
	c.segment, c.position, c.unnamed = s, position, false
}

// reaches reports whether all bytes before s, and its name, are known to be durable.
func (c *commitState) reaches(s *segment.Segment) bool {
	c.Lock()
	defer c.Unlock()
	return c.segment == s && !c.unnamed
}

// snapshot returns what a sync needs to know when it begins.
func (c *commitState) snapshot() (generation uint32, _ *journal.Member) {
	c.Lock()
	defer c.Unlock()
	return c.generation, c.member
}

// SyncedEnd returns the offset below which all records survive a power loss. It is above the recovery point while the
// journal has some of them. It takes no lock.
func (l *Log) SyncedEnd() int64 { return l.offsets.syncedEnd.Load() }

// IsSynced reports whether all records that the log has below offset survive a power loss. It takes no lock.
func (l *Log) IsSynced(offset int64) bool {
	// A truncation may have removed the records, or have left a gap at the end, which no sync would ever pass.
	return l.SyncedEnd() >= min(offset, l.offsets.dataEnd())
}

// AfterSync makes the records below offset durable, and then calls w from another goroutine. It does not block. An error
// that has not failed the log is temporary. If with is not nil, the caller must then call its Start.
func (l *Log) AfterSync(offset int64, w Waiter, with *Together) {
	c := l.commits()
	c.Lock()
	defer c.Unlock()
	c.waiters = append(c.waiters, waiter{w, offset})
	if len(c.waiters) == 1 {
		l.startCommitLocked(c, with)
	}
}

// JournalTakesRest reports whether a commit would now share the journal's sync, and not sync files of its own.
func (l *Log) JournalTakesRest() bool {
	_, fits := (*journaledLog)(l).Unsynced()
	return fits
}

// startCommitLocked starts a commit. The caller must hold c.
func (l *Log) startCommitLocked(c *commitState, with *Together) {
	switch span, fits := l.spanLocked(c); {
	case !fits:
		go l.commitByFlush()
	case c.unnamed:
		go l.commitName(span)
	default:
		if c.member == nil {
			c.member = l.disk.Journal.Join(l.partition, (*journaledLog)(l))
		}
		l.disk.Journal.Commit(c.member, with)
	}
}

// spanLocked returns the bytes that are not durable, and whether they suit the journal. The caller must hold c.
func (l *Log) spanLocked(c *commitState) (_ journal.Span, fits bool) {
	usesJournal := l.disk.Journal != nil && l.config.Load().durable() && !c.hasOtherName
	if !usesJournal || c.changing > 0 || l.Failed() != nil {
		return journal.Span{}, false
	}
	end := l.offsets.Load().end
	size := end.Position - c.position
	if end.Segment != c.segment || size <= 0 || !l.disk.Journal.Takes(size) {
		return journal.Span{}, false
	}
	if l.epochs.Misleads() { // after reading the log end, so that it covers the epochs of all these batches
		return journal.Span{}, false
	}
	return journal.Span{
		TopicID:    l.TopicID(),
		Segment:    c.segment,
		From:       c.position,
		To:         end.Position,
		NewDir:     l.newDir.Load(),
		End:        end.Offset,
		Generation: c.generation,
	}, true
}

func (l *Log) commitByFlush() {
	l.endCommit(l.ownSync(func() error { return l.FlushTo(l.Offsets().End) }))
}

// ownSync runs a sync that clients wait for, so that the log counts as Blocked meanwhile.
func (l *Log) ownSync(sync func() error) error {
	c := l.commits()
	c.ownSyncs.Add(1)
	defer c.ownSyncs.Add(-1)
	return sync()
}

// commitName makes the name of a new segment durable. It does not wait for the flush after the roll, which syncs several
// files that no client needs.
func (l *Log) commitName(span journal.Span) {
	switch err := l.ownSync(span.Segment.SyncName); {
	case err == nil:
		l.commits().advance(span.Generation, span.Segment, span.From)
		l.endCommit(nil)
	case errors.Is(err, fs.ErrNotExist): // the directory may just have been renamed
		l.commitByFlush()
	default:
		l.endCommit(l.syncFailed(err))
	}
}

// endCommit calls the waiters whose records are durable, or all of them after an error. It starts the next commit for
// the others.
func (l *Log) endCommit(err error) {
	var few [2]waiter
	ended := few[:0]
	c := l.commits()
	c.Lock()
	c.waiters = slices.DeleteFunc(c.waiters, func(w waiter) bool {
		ends := err != nil || l.IsSynced(w.offset)
		if ends {
			ended = append(ended, w)
		}
		return ends
	})
	if len(c.waiters) > 0 {
		l.startCommitLocked(c, nil)
	}
	c.Unlock()
	for _, w := range ended {
		w.Synced(err)
	}
}
