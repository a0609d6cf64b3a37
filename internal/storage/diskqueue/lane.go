package diskqueue

import (
	"container/list"
	"slices"
)

// A kind is a class of operations that may delay each other.
type kind int

const (
	coldRead   kind = iota // may wait for the disk; every read uses this lane while it has a free thread
	cachedRead             // the bytes are in the page cache
	tailRead               // the bytes were written in the last seconds
	write
	flush
	lookup  // opens and describes existing files
	change  // creates, renames, truncates and removes files
	closing // separate, because an open closes other files when descriptors are scarce
	kinds
)

var kindNames = [kinds]string{"read", "cached_read", "tail_read", "write", "sync", "open", "change", "close"}

// A fileKey is the hash of a path. All descriptors of a file have the same key.
type fileKey uint64

// A lane holds the running and waiting operations of one kind in one directory. Queue.mu guards it.
type lane struct {
	dir       *directory
	borrowMax int

	reserved, borrowed []fileKey // one entry for each running operation

	turns   list.List // of *waitingFile
	files   map[fileKey]*waitingFile
	waiting int
	delayed int64 // operations that have had to wait
}

// A waitingFile has the waiting operations of one file, oldest first.
type waitingFile struct {
	key     fileKey
	waiters []chan Permit
}

// A Permit allows one blocking operation. The zero Permit is that of a file without limits.
type Permit struct {
	slot     *slot // if not nil, the other fields are unused
	lane     *lane
	key      fileKey
	borrowed bool
}

// try returns a permit if one is free. It takes none from a waiter, because Release leaves no waiter that could run.
func (l *lane) try(key fileKey) (Permit, bool) {
	s := l.takeSlot(key)
	if s != nil {
		return Permit{slot: s}, true
	}
	q := l.dir.queue
	q.mu.Lock()
	defer q.mu.Unlock()
	return l.grantLocked(key)
}

// acquire waits for a permit.
func (l *lane) acquire(key fileKey) Permit {
	s := l.takeSlot(key)
	if s != nil {
		return Permit{slot: s}
	}
	q := l.dir.queue
	q.mu.Lock()
	p, ok := l.grantLocked(key)
	if ok {
		q.mu.Unlock()
		return p
	}
	f := l.files[key]
	if f == nil {
		f = &waitingFile{key: key}
		l.files[key] = f
		l.turns.PushBack(f)
	}
	granted := make(chan Permit, 1)
	f.waiters = append(f.waiters, granted)
	l.waiting++
	l.delayed++
	q.waiting++
	q.mu.Unlock()
	return <-granted
}

func (l *lane) hasReserveLocked() bool { return len(l.reserved) < l.dir.queue.limits.reserved }

func (l *lane) mayBorrowLocked() bool {
	q := l.dir.queue
	return q.borrowed < q.limits.shared && l.dir.borrowed < q.limits.perDir && len(l.borrowed) < l.borrowMax
}

func (l *lane) grantLocked(key fileKey) (Permit, bool) {
	q := l.dir.queue
	if l.hasReserveLocked() && !slices.Contains(l.reserved, key) {
		l.reserved = append(l.reserved, key)
		return Permit{lane: l, key: key}, true
	}
	if !l.mayBorrowLocked() || count(l.borrowed, key) >= q.limits.perFile {
		return Permit{}, false
	}
	l.borrowed = append(l.borrowed, key)
	l.dir.borrowed++
	q.borrowed++
	return Permit{lane: l, key: key, borrowed: true}, true
}

// wakeLocked gives a permit to the first waiting file that can have one, and reports whether there was such a file. It
// skips only files that hold permits, so its time does not depend on the number of waiters.
func (l *lane) wakeLocked() bool {
	if !l.hasReserveLocked() && !l.mayBorrowLocked() {
		return false
	}
	for e := l.turns.Front(); e != nil; e = e.Next() {
		f := e.Value.(*waitingFile)
		p, ok := l.grantLocked(f.key)
		if !ok {
			continue
		}
		f.waiters[0] <- p
		f.waiters = f.waiters[1:]
		l.waiting--
		l.dir.queue.waiting--
		if len(f.waiters) > 0 {
			l.turns.MoveToBack(e)
		} else {
			l.turns.Remove(e)
			delete(l.files, f.key)
		}
		return true
	}
	return false
}

// Release passes the thread on. It must be called once for each permit.
func (p Permit) Release() {
	if p.slot != nil {
		p.slot.user.Store(nil)
	}
	l := p.lane
	if l == nil {
		return
	}
	q := l.dir.queue
	q.mu.Lock()
	defer q.mu.Unlock()
	if !p.borrowed {
		l.reserved = removeOne(l.reserved, p.key)
		l.wakeLocked()
		return
	}
	l.borrowed = removeOne(l.borrowed, p.key)
	l.dir.borrowed--
	q.borrowed--
	q.lendLocked()
}

// lendLocked offers the free shared threads to the lanes in turn.
func (q *Queue) lendLocked() {
	for declined := 0; declined < len(q.lanes) && q.waiting > 0; {
		q.lastServed = (q.lastServed + 1) % len(q.lanes)
		declined++
		if q.lanes[q.lastServed].wakeLocked() {
			declined = 0
		}
	}
}

func count(keys []fileKey, key fileKey) (n int) {
	for _, k := range keys {
		if k == key {
			n++
		}
	}
	return n
}

func removeOne(keys []fileKey, key fileKey) []fileKey {
	last := len(keys) - 1
	keys[slices.Index(keys, key)] = keys[last]
	return keys[:last]
}
