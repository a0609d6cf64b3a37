package commitlog

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/storage/txnindex"
	"github.com/gregor-kafka/gregor/vfs"
)

// This file reads and writes gregor-txn-summaries (txnindex.SummaryFile). The file is never synced, because its
// checksum detects a torn write and its loss only causes work.

const summaryFileSizeMax = 256 << 20

// A summaryFile orders the writes and removals of gregor-txn-summaries. Lock order: Log.mu, then this lock.
type summaryFile struct {
	sync.Mutex
	stored summaryState // zero if the content of the file is unknown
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

// StoreTxnSummaries brings gregor-txn-summaries up to date. It does no I/O if the log has no sealed segment or if
// nothing has changed since the last call. An error does not fail the log.
func (l *Log) StoreTxnSummaries() error {
	o := l.offsets.Load()
	// Only synced segments are summarized, because a power loss can still change the others.
	sealed := o.floor(l.RecoveryPoint())
	if sealed <= 0 {
		return nil
	}
	state := summaryState{l.txns.Version(), o.segments[sealed].BaseOffset()}
	l.summaries.Lock()
	current := l.summaries.stored == state
	l.summaries.Unlock()
	if current {
		return nil
	}
	l.MarkChanged() // until a call finds the file up to date
	dir := l.Dir()
	file, err := l.sealedSummaries(state.end)
	if err != nil {
		return err
	}
	path := filepath.Join(dir, checkpoint.TxnSummaries)
	data := file.Encode()
	old, err := vfs.ReadFile(l.fs, path, summaryFileSizeMax)
	needsNoFile := errors.Is(err, fs.ErrNotExist) && len(file.Segments) == 0
	current = bytes.Equal(old, data) || needsNoFile

	if !l.files.TryLock() { // excludes a truncation and a rename of the directory
		// One task serves all logs, and a compaction may be waiting for a slow sync. The next call tries again.
		return nil
	}
	defer l.files.Unlock()
	l.summaries.Lock()
	defer l.summaries.Unlock()
	// Before the lock was taken, the log may have been closed, or a change may have made the summaries or the path
	// wrong.
	if l.Failed() != nil || l.txns.Version() != state.version {
		return nil // the next call tries again
	}
	if !current {
		if err := writeSummaryFile(l.fs, path, data); err != nil {
			return err
		}
	}
	l.summaries.stored = state
	return nil
}

// sealedSummaries returns the summaries of the sealed segments below an offset.
func (l *Log) sealedSummaries(end int64) (*txnindex.SummaryFile, error) {
	l.mu.Lock()
	v := l.txnViewLocked()
	summaries := l.txns.Summaries(v)
	l.mu.Unlock()
	file := &txnindex.SummaryFile{TopicID: l.TopicID(), Partition: l.partition.Partition}
	for i := range segment.Floor(v.Segments, end) {
		if summaries[i] == nil {
			continue
		}
		modified, err := v.Segments[i].ModTime()
		if errors.Is(err, fs.ErrNotExist) {
			continue // retention has deleted it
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

func writeSummaryFile(fsys vfs.FS, path string, data []byte) error {
	f, err := fsys.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o644)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(data, 0)
	return errors.Join(err, f.Close())
}

// removeTxnSummariesLocked removes the file when a truncation or a repair makes summaries wrong, because modification
// times may be too coarse to show that. The caller must sync the directory.
func (l *Log) removeTxnSummariesLocked() error {
	l.summaries.Lock()
	defer l.summaries.Unlock()
	l.summaries.stored = summaryState{}
	err := l.fs.Remove(filepath.Join(l.dirLocked(), checkpoint.TxnSummaries))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// recallTxnSummaries restores the summaries of the sealed segments that are unchanged. Only Open may call it.
func (l *Log) recallTxnSummaries() {
	v := l.txnViewLocked()
	if len(v.Segments) == 1 { // only sealed segments have stored summaries
		return
	}
	path := filepath.Join(l.dirLocked(), checkpoint.TxnSummaries)
	data, err := vfs.ReadFile(l.fs, path, summaryFileSizeMax)
	var file *txnindex.SummaryFile
	if err == nil {
		file, err = txnindex.DecodeSummaryFile(data)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		l.logger.Info("ignoring unusable transaction summaries; the transaction indexes will be verified again",
			"partition", l.partition,
			"file", path,
			"err", err)
	}
	if err != nil {
		return
	}
	isOfOtherLog := file.TopicID != l.TopicID() || file.Partition != l.partition.Partition
	if isOfOtherLog {
		return
	}
	summaries := make([]*txnindex.Summary, len(v.Segments))
	for _, s := range file.Segments {
		i := segment.Floor(v.Segments[:len(v.Segments)-1], s.ID.Base)
		// Kafka or an operator may have changed the segment. Created is the time that its file had when it was opened.
		if i >= 0 && s.ID == segmentID(v.Segments, i, v.Segments[i].Created().UnixNano()) {
			summaries[i] = s.Summary
		}
	}
	l.txns.Recall(v, summaries)
}
