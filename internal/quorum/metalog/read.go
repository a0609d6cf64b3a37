package metalog

import "sort"

// An OffsetAndEpoch is the end of a log, an epoch or a snapshot: the offset after its last batch, and the epoch of that
// batch.
type OffsetAndEpoch struct {
	Offset int64
	Epoch  int32
}

// String returns the end as it appears in the name of a snapshot.
func (e OffsetAndEpoch) String() string { return e.snapshotID().String() }

func (e OffsetAndEpoch) snapshotID() snapshotID { return snapshotID{e.Offset, e.Epoch} }

func (id snapshotID) end() OffsetAndEpoch { return OffsetAndEpoch{id.endOffset, id.epoch} }

// Before reports whether e is earlier than o, by epoch and then by offset.
func (e OffsetAndEpoch) Before(o OffsetAndEpoch) bool {
	if e.Epoch != o.Epoch {
		return e.Epoch < o.Epoch
	}
	return e.Offset < o.Offset
}

func (e *entry) end() OffsetAndEpoch { return OffsetAndEpoch{e.nextOffset, e.epoch} }

// EndOf returns the end offset and epoch of the entry at index.
func (l *Log) EndOf(index uint64) (_ OffsetAndEpoch, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if e := l.entryLocked(index); e != nil {
		return e.end(), true
	}
	return OffsetAndEpoch{}, false
}

// EndOfEpoch returns the end of the newest epoch that is not above epoch. It returns snapshot if the log has no entry
// of such an epoch.
func (l *Log) EndOfEpoch(epoch int32, snapshot OffsetAndEpoch) OffsetAndEpoch {
	l.mu.Lock()
	defer l.mu.Unlock()
	if n := sort.Search(len(l.mu.entries), func(i int) bool { return l.mu.entries[i].epoch > epoch }); n > 0 {
		return l.mu.entries[n-1].end()
	}
	return snapshot
}

// fromLocked returns the entries from the one that contains offset on, or none if the log does not contain offset.
func (l *Log) fromLocked(offset int64) []entry {
	if offset < l.mu.firstBase {
		return nil
	}
	first := sort.Search(len(l.mu.entries), func(i int) bool { return l.mu.entries[i].nextOffset > offset })
	return l.mu.entries[first:]
}

// HasPrefix reports whether another log with the given end is a prefix of this one.
func (l *Log) HasPrefix(end OffsetAndEpoch) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	// An epoch has one leader, so two logs with the same epoch at an offset are equal up to there.
	from := l.fromLocked(end.Offset - 1)
	return len(from) > 0 && from[0].epoch == end.Epoch
}

// Read returns whole batches of the offsets [from, end), up to maxBytes. The first batch is returned even if it is
// larger.
func (l *Log) Read(from, end int64, maxBytes int) ([]byte, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	entries := l.fromLocked(from)
	size := 0
	for _, e := range entries {
		inOtherFile := e.segment != entries[0].segment // the result is one read of one file
		exceedsLimit := size > 0 && size+int(e.size) > maxBytes
		if e.nextOffset > end || inOtherFile || exceedsLimit {
			break
		}
		size += int(e.size)
	}
	if size == 0 {
		return nil, nil
	}
	b := make([]byte, size)
	_, err := entries[0].segment.file.ReadAt(b, entries[0].position)
	return b, err
}

// IndexAt returns the index of the entry that contains offset. For the log end offset it returns the index of the next
// entry.
func (l *Log) IndexAt(offset int64) uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.nextIndexLocked() - uint64(len(l.fromLocked(offset)))
}
