package commitlog

import (
	"cmp"
	"errors"

	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/vfs"
)

// Close takes a producer snapshot, flushes the log and closes its files. If it returns nil, everything is on disk and
// the shutdown may be marked as clean. Later changes fail with ErrClosed. All reads must have ended.
func (l *Log) Close() error { return l.close(l.Flush, (*segment.Segment).Close) }

// CloseUnsynced is like Close, but leaves it to the caller to make the records, indexes, snapshots and file names
// durable, so that one sync of the file system can serve many logs. The caller must then call MarkSynced.
func (l *Log) CloseUnsynced() error {
	return l.close(func() error { return l.syncOnce(l.syncEpochs) }, (*segment.Segment).CloseUnsynced)
}

// MarkSynced moves the recovery point to the log end, after CloseUnsynced and the caller's sync have succeeded.
func (l *Log) MarkSynced() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.offsets.synced(l.offsets.dataEnd())
}

// CloseSyncs reports whether Close is expected to sync files, because the log was created, written or recovered.
func (l *Log) CloseSyncs() bool { return l.offsets.Load().active().CloseSyncs() }

func (l *Log) close(flush func() error, closeSegment func(*segment.Segment) error) error {
	l.background.Wait()
	// The caller may rename or reopen the directory, so the log does not rejoin the journal.
	err := cmp.Or(l.leaveJournal(), l.prepare())
	if err == nil {
		err = l.snapshotAtEnd()
	}
	if err == nil {
		err = flush()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.closed { // a second Close succeeds, although prepare has returned ErrClosed
		return nil
	}
	l.markClosedLocked()
	l.setFailure(&StorageError{l.partition, "use", ErrClosed})
	for _, s := range l.offsets.Load().segments {
		err = errors.Join(err, closeSegment(s))
	}
	return err
}

func (l *Log) snapshotAtEnd() error {
	l.mu.Lock()
	end := l.offsets.dataEnd()
	l.mu.producers.End = end
	// A snapshot or an epoch beyond the last batch would make the next startup report the offsets in between as lost.
	if end < l.offsets.Load().End { // drop the gap that a truncation left at the end
		next := l.offsets.next()
		next.end.Offset = end
		l.offsets.publish(next, l.mu.producers)
		l.epochs.TruncateFromEnd(end)
	}
	var err error
	if end > 0 { // no producer has written below offset 0
		err = l.mu.snapshots.Write(l.mu.producers)
	}
	if vfs.IsFull(err) {
		_ = l.mu.snapshots.Discard(end) // the incomplete file would look corrupt; if it remains, recovery removes it
	}
	l.mu.Unlock()
	if err != nil {
		return l.stepError("write producer snapshot", err)
	}
	return nil
}

// Abandon closes the files without writing or syncing, for a log whose disk has failed. Later changes fail with
// ErrClosed, unless the log had already failed.
func (l *Log) Abandon() {
	l.setFailure(&StorageError{l.partition, "use", ErrClosed})
	l.mu.Lock()
	defer l.mu.Unlock()
	l.markClosedLocked()
	for _, s := range l.offsets.Load().segments {
		s.Abandon()
	}
}

// Delete closes the log without flushing it and removes its directory.
func (l *Log) Delete() error {
	if err := l.leaveJournal(); err != nil {
		return err
	}
	l.setFailure(&StorageError{l.partition, "use", ErrClosed})
	l.background.Wait()
	l.flush.await() // a running sync has the files open
	l.mu.Lock()
	defer l.mu.Unlock()
	l.markClosedLocked()
	var err error
	for _, s := range l.offsets.Load().segments {
		err = errors.Join(err, s.Remove())
	}
	return errors.Join(err, vfs.RemoveAll(l.fs, l.dirLocked()))
}
