package commitlog

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/storage/txnindex"
	"github.com/gregor-kafka/gregor/internal/support/filemode"
	"github.com/gregor-kafka/gregor/vfs"
)

// This file writes gregor-txn-summaries (txnindex.SummaryFile). Recovery takes a listed segment without a file for a
// loss. So the file is durably removed before a truncation or a merge takes a segment away, and is written again in
// the background after each change of the sealed segments. Retention needs neither, because recovery does not use the
// list for the oldest segments.

// A summaryFile orders the writes and removals of gregor-txn-summaries. Lock order: Log.mu, then this lock.
type summaryFile struct {
	sync.Mutex
	stored   summaryState // zero if the content of the file is unknown
	unsynced bool         // the file was written after its last sync

	// syncedEnd is the end of the segments that an earlier process has listed. They are on disk, although the recovery
	// point starts from its checkpoint, which lags.
	syncedEnd int64

	calls atomic.Int32 // of listSealed, whose work is not done
}

// A summaryState changes whenever the file must be written again.
type summaryState struct {
	version uint64 // of the txnindex.Index
	end     int64  // of the sealed segments that are on disk
}

// VerifyTxnIndexes compares the transaction indexes that read_committed readers could not use with the batches. pace is
// called with a number of bytes, without any lock; it may wait, or stop the work with an error.
func (l *Log) VerifyTxnIndexes(pace func(bytes int) error) error {
	return l.txns.VerifyWanted((*txnLog)(l), l.offsets.Load().segments, func(bytes int) error {
		if err := l.Failed(); err != nil {
			return err
		}
		return pace(bytes)
	})
}

// StoreTxnSummaries brings gregor-txn-summaries up to date, and has it synced in the background. It does no I/O if the
// log has no sealed segment or if nothing has changed since the last call. An error does not fail the log.
func (l *Log) StoreTxnSummaries() error {
	if _, due := l.summariesDue(); !due {
		return nil
	}
	l.MarkChanged() // until a call finds the file up to date
	if !l.files.TryLock() {
		// One task serves all logs, and a compaction may be waiting for a slow sync. The next call tries again.
		return nil
	}
	defer l.files.Unlock()
	written, err := l.writeSummaries()
	if written {
		l.listSealedLater()
	}
	return err
}

// listSealedLater runs listSealed in the background.
func (l *Log) listSealedLater() { l.runLater(l.listSealed) }

// listSealed brings gregor-txn-summaries up to date and syncs it. If another call is in progress, that one does the
// work, so that a log with a slow disk does not occupy the workers that all logs share.
func (l *Log) listSealed() {
	calls := &l.summaries.calls
	if calls.Add(1) > 1 {
		return
	}
	for pending := int32(1); pending > 0; pending = calls.Add(-pending) {
		l.listSealedOnce()
	}
}

// listingCanWait reports whether a roll leaves the listing to a later roll or to StoreTxnSummaries. A listing reads the
// time of every segment, so a long log that rolls several times a second lists them only when it has grown by a part.
func (l *Log) listingCanWait() bool {
	const growthDivisor = 32
	o := l.offsets.Load()
	count := len(o.segments)
	if count <= growthDivisor {
		return false
	}
	l.summaries.Lock()
	unlisted := count - 1 - o.floor(l.summaries.stored.end)
	l.summaries.Unlock()
	rollsRapidly := o.active().Created().Sub(o.segments[count-2].Created()) < time.Second
	return rollsRapidly && unlisted < count/growthDivisor
}

// listSealedOnce returns no error, because StoreTxnSummaries repeats and reports a failed write, and a failed sync
// fails the log.
func (l *Log) listSealedOnce() {
	if _, due := l.summariesDue(); due {
		l.MarkChanged()
		// Virtual time stops while a goroutine waits for a mutex; see lockInBackground.
		for !l.files.TryLock() {
			time.Sleep(5 * time.Millisecond)
		}
		_, _ = l.writeSummaries()
		l.files.Unlock()
	}
	l.summaries.Lock()
	unsynced := l.summaries.unsynced
	l.summaries.unsynced = false
	l.summaries.Unlock()
	if unsynced {
		_ = l.syncOnce(l.syncSummaries) // in place of a sync of the log, which excludes a rename of the directory
	}
}

// syncSummaries makes gregor-txn-summaries and its name durable. A full disk does not fail the log for that file.
func (l *Log) syncSummaries() error {
	dir := l.Dir()
	f, err := l.fs.OpenFile(filepath.Join(dir, checkpoint.TxnSummaries), os.O_RDWR, 0)
	if err == nil {
		err = errors.Join(f.Sync(), f.Close())
	}
	if err == nil {
		err = l.fs.SyncDir(dir)
	}
	if errors.Is(err, fs.ErrNotExist) || vfs.IsFull(err) {
		return nil
	}
	return err
}

// summariesDue returns the state that the file should have, and reports whether it may have another one.
func (l *Log) summariesDue() (state summaryState, due bool) {
	o := l.offsets.Load()
	l.summaries.Lock()
	defer l.summaries.Unlock()
	// Only synced segments are listed, because a power loss can still change the others.
	sealed := o.floor(max(l.RecoveryPoint(), l.summaries.syncedEnd))
	if sealed <= 0 {
		return state, false
	}
	state = summaryState{l.txns.Version(), o.segments[sealed].BaseOffset()}
	return state, l.summaries.stored != state
}

// writeSummaries writes the file if its content has changed. The caller must hold Log.files, which excludes a
// truncation, a merge and a rename of the directory.
func (l *Log) writeSummaries() (written bool, err error) {
	state, due := l.summariesDue()
	if !due || l.Failed() != nil {
		return false, nil
	}
	file, err := l.sealedSummaries(state.end)
	if err != nil {
		return false, err
	}
	path := filepath.Join(l.Dir(), checkpoint.TxnSummaries)
	data := file.Encode()
	old, _ := vfs.ReadFile(l.fs, path, txnindex.SummaryFileSizeMax) // an unreadable file is replaced

	l.summaries.Lock()
	defer l.summaries.Unlock()
	// Before this lock was taken, the log may have been closed, or a repair may have made the summaries wrong.
	if l.Failed() != nil || l.txns.Version() != state.version {
		return false, nil // StoreTxnSummaries tries again
	}
	if written = !bytes.Equal(old, data); written {
		if err := writeSummaryFile(l.fs, path, data); err != nil {
			return false, err
		}
		l.summaries.unsynced = true
	}
	l.summaries.stored = state
	return written, nil
}

// sealedSummaries lists all sealed segments below an offset, with the summaries that they have.
func (l *Log) sealedSummaries(end int64) (*txnindex.SummaryFile, error) {
	l.mu.Lock()
	v := l.txnViewLocked()
	summaries := l.txns.Summaries(v)
	l.mu.Unlock()
	file := &txnindex.SummaryFile{TopicID: l.TopicID(), Partition: l.partition.Partition}
	for i := range segment.Floor(v.Segments, end) {
		modified, err := v.Segments[i].ModTime()
		if errors.Is(err, fs.ErrNotExist) {
			// Another program has removed the file. The entry must stay, so that the next startup reports the loss.
			modified, err = v.Segments[i].Created(), nil
		}
		if err != nil {
			return nil, err
		}
		file.Segments = append(file.Segments, txnindex.SealedSummary{
			ID:      segmentID(v.Segments, i, modified.UnixNano()),
			Summary: summaries[i],
		})
	}
	return file, nil
}

func segmentID(segments []*segment.Segment, i int, modified int64) txnindex.SegmentID {
	return txnindex.SegmentID{
		Base:     segments[i].BaseOffset(),
		End:      segments[i+1].BaseOffset(),
		Size:     segments[i].Size(),
		Modified: modified,
	}
}

// writeSummaryFile overwrites the file in place. It does not empty the file first, because a crash in between would
// leave no list.
func writeSummaryFile(fsys vfs.FS, path string, data []byte) error {
	f, err := fsys.OpenFile(path, os.O_WRONLY|os.O_CREATE, filemode.File)
	if err != nil {
		return err
	}
	if _, err = f.WriteAt(data, 0); err == nil {
		err = f.Truncate(int64(len(data)))
	}
	return errors.Join(err, f.Close())
}

// removeTxnSummariesLocked removes the file before a truncation, a merge or a repair makes it wrong, because sizes and
// modification times need not show that. The caller must sync the directory.
func (l *Log) removeTxnSummariesLocked() error {
	l.summaries.Lock()
	defer l.summaries.Unlock()
	l.summaries.stored = summaryState{}
	l.summaries.syncedEnd = 0
	l.listSealedLater()
	err := l.fs.Remove(filepath.Join(l.dirLocked(), checkpoint.TxnSummaries))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// unlistReplaced prepares gregor-txn-summaries for the replacement of old. The caller must hold Log.files until that
// has ended.
func (l *Log) unlistReplaced(dir string, old []*segment.Segment) error {
	if len(old) == 1 { // no base offset goes away, so the list stays true
		l.summaries.Lock()
		l.summaries.stored = summaryState{}
		l.summaries.Unlock()
		l.listSealedLater()
		return nil
	}
	l.mu.Lock()
	err := l.removeTxnSummariesLocked()
	l.mu.Unlock()
	if err == nil {
		err = l.fs.SyncDir(dir)
	}
	if err != nil {
		return l.stepError("remove "+checkpoint.TxnSummaries, err)
	}
	return nil
}

// recallTxnSummaries restores the summaries of the sealed segments that are unchanged, and how far they were
// synced. Only Open may call it.
func (l *Log) recallTxnSummaries(sealed []txnindex.SealedSummary) {
	if len(sealed) == 0 {
		return
	}
	v := l.txnViewLocked()
	summaries := make([]*txnindex.Summary, len(v.Segments))
	for _, s := range sealed {
		i := segment.Floor(v.Segments[:len(v.Segments)-1], s.ID.Base)
		// Kafka or an operator may have changed the segment. Created is the time that its file had when it was opened.
		if i >= 0 && s.ID == segmentID(v.Segments, i, v.Segments[i].Created().UnixNano()) {
			summaries[i] = s.Summary
		}
		if i >= 0 && s.ID == segmentID(v.Segments, i, s.ID.Modified) { // a copy may have lost the time
			l.summaries.syncedEnd = s.ID.End
		}
	}
	l.txns.Recall(v, summaries)
}
