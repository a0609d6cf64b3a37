package logdir

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"sync"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// A registry maps partitions to their open logs and directories.
type registry struct {
	// mu guards the maps and dir.logCount. It is never held across I/O.
	//
	// Invariant: a directory's logCount is the number of its entries in logs, futures and reserved. The entries of an
	// offline directory stay until Manager.sweep. putIn and reserve take dir.mu while they hold mu.
	mu        sync.RWMutex
	logs      map[topic.Partition]entry
	futures   map[topic.Partition]entry // future logs of moves in progress
	preferred map[topic.Partition]*dir  // where to create logs that do not exist yet
	reserved  map[topic.Partition]*dir  // logs being created; already included in dir.logCount

	changes commitlog.Changes // has the logs of logs and futures
}

// An entry is an open log and its directory.
type entry struct {
	log *commitlog.Log
	dir *dir
	// loadedHighWatermark is the checkpointed high watermark at startup, or -1.
	loadedHighWatermark int64
}

// newEntry returns the entry of a log that has no checkpointed high watermark from startup.
func newEntry(log *commitlog.Log, d *dir) entry {
	return entry{log: log, dir: d, loadedHighWatermark: -1}
}

func (l *registry) init() {
	l.logs = make(map[topic.Partition]entry)
	l.futures = make(map[topic.Partition]entry)
	l.preferred = make(map[topic.Partition]*dir)
	l.reserved = make(map[topic.Partition]*dir)
}

func (l *registry) entry(p topic.Partition) (entry, bool) { return l.in(l.logs, p) }

func (l *registry) future(p topic.Partition) (entry, bool) { return l.in(l.futures, p) }

func (l *registry) in(m map[topic.Partition]entry, p topic.Partition) (entry, bool) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	e, ok := m[p]
	return e, ok
}

// entries returns a snapshot of the live logs, so that callers can iterate without the lock.
func (l *registry) entries() []entry {
	l.mu.RLock()
	defer l.mu.RUnlock()
	list := make([]entry, 0, len(l.logs))
	for _, e := range l.logs {
		list = append(list, e)
	}
	return list
}

// count returns the number of logs in a directory.
func (l *registry) count(d *dir) int {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return d.logCount
}

func (l *registry) entriesOf(d *dir) []entry {
	return slices.DeleteFunc(l.entries(), func(e entry) bool { return e.dir != d })
}

// allOf returns the live and future logs in a directory. It reads the future logs first, so that it cannot miss one
// that is promoted concurrently.
func (l *registry) allOf(d *dir) []entry { return append(l.allFutures(d), l.entriesOf(d)...) }

// holds reports whether a log is registered in a directory, as a live or future log.
func (l *registry) holds(d *dir, log *commitlog.Log) bool {
	l.mu.RLock()
	defer l.mu.RUnlock()
	is := func(e entry) bool { return e.log == log && e.dir == d }
	return is(l.logs[log.Partition()]) || is(l.futures[log.Partition()])
}

// put registers a live log.
func (l *registry) put(p topic.Partition, e entry) error { return l.putIn(l.logs, p, e) }

func (l *registry) putFuture(p topic.Partition, e entry) error { return l.putIn(l.futures, p, e) }

// putIn adds an entry, unless its directory has gone offline. A directory is marked offline before its entries are
// swept, so no entry can be added after the sweep.
func (l *registry) putIn(m map[topic.Partition]entry, p topic.Partition, e entry) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := e.dir.failure(); err != nil {
		return err
	}
	l.unreserveLocked(p)
	m[p] = e
	l.changes.Add(e.log)
	e.dir.logCount++
	return nil
}

func (l *registry) take(p topic.Partition) (entry, bool) { return l.takeFrom(l.logs, p) }

func (l *registry) takeFuture(p topic.Partition) (entry, bool) { return l.takeFrom(l.futures, p) }

func (l *registry) takeFrom(m map[topic.Partition]entry, p topic.Partition) (entry, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	e, ok := m[p]
	if ok {
		delete(m, p)
		l.changes.Remove(e.log)
		e.dir.logCount--
	}
	return e, ok
}

// replace registers a log in place of the partition's current one.
func (l *registry) replace(p topic.Partition, log *commitlog.Log, d *dir) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if old, ok := l.logs[p]; ok {
		l.changes.Remove(old.log)
	}
	l.logs[p] = newEntry(log, d)
	l.changes.Add(log)
}

// allFutures returns a snapshot of the future logs in d, or in all directories if d is nil.
func (l *registry) allFutures(d *dir) []entry {
	l.mu.RLock()
	defer l.mu.RUnlock()
	var list []entry
	for _, e := range l.futures {
		if d == nil || e.dir == d {
			list = append(list, e)
		}
	}
	return list
}

// promote makes the future log of a partition its live log.
func (l *registry) promote(p topic.Partition) {
	l.mu.Lock()
	defer l.mu.Unlock()
	live, future := l.logs[p], l.futures[p]
	delete(l.futures, p)
	l.logs[p] = newEntry(future.log, future.dir)
	live.dir.logCount--
	l.changes.Remove(live.log)
	future.log.MarkChanged() // tasks that visit only live logs have ignored its changes so far
}

// preferredMax limits the preferences for partitions that do not exist yet, because a client can name any number of
// them.
const preferredMax = 50_000

// prefer records where the log of a partition is to be created. At the limit it forgets an arbitrary other preference.
func (l *registry) prefer(p topic.Partition, d *dir) {
	l.mu.Lock()
	defer l.mu.Unlock()
	// No topic can have such a name, and preferredMax limits only the number of names, not their size.
	if len(p.Topic) > topic.NameLengthMax {
		return
	}
	for other := range l.preferred {
		hasRoom := len(l.preferred) < preferredMax || l.preferred[p] != nil
		if hasRoom {
			break
		}
		delete(l.preferred, other)
	}
	l.preferred[p] = d
}

// reserve chooses the directory for a new log: the preferred one, or else the best of dirs. The log counts toward that
// directory until put or unreserve, and never twice, so that concurrent creations spread evenly.
func (l *registry) reserve(p topic.Partition, id uuid.UUID, dirs []*dir) (*dir, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	d := l.preferred[p]
	delete(l.preferred, p)
	switch {
	case d != nil && d.failure() == nil: // Move has requested this directory
	case len(dirs) == 0:
		return nil, fmt.Errorf("%w: directory.id=%v", ErrNoDirectory, id)
	default:
		d = slices.MinFunc(dirs, func(a, b *dir) int { return cmp.Compare(a.rank(), b.rank()) })
	}
	l.reserved[p] = d
	d.logCount++
	return d, nil
}

func (l *registry) unreserve(p topic.Partition) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.unreserveLocked(p)
}

func (l *registry) unreserveLocked(p topic.Partition) {
	if d := l.reserved[p]; d != nil {
		delete(l.reserved, p)
		d.logCount--
	}
}

// rank orders directories by their number of logs, with cordoned ones last. The caller must hold registry.mu.
func (d *dir) rank() int64 {
	rank := int64(d.logCount)
	if d.cordoned.Load() {
		rank += math.MaxInt32
	}
	return rank
}
