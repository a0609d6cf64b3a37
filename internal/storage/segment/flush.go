package segment

import (
	"errors"
	"io/fs"

	"github.com/gregor-kafka/gregor/vfs"
)

// Seal finishes the active segment. It adds the final time index entry, writes the remaining index entries, and trims
// the index files and a preallocated .log file. Afterwards the indexes may be evicted from memory. Appending again is
// allowed. Only the writer may call Seal; Flush makes the result durable.
func (s *Segment) Seal() error {
	if !s.index.owned {
		return nil
	}
	if err := s.trimLog(); err != nil {
		return err
	}
	if err := s.finishIndexes(); err != nil {
		return err
	}
	s.index.Lock()
	defer s.index.Unlock()
	s.index.owned = false
	s.cacheLocked(s.idx.Load())
	return nil
}

func (s *Segment) trimLog() error {
	if s.cfg.Preallocate == 0 {
		return nil
	}
	f, err := s.log.acquire()
	if err != nil {
		return err
	}
	defer f.release()
	modified, timeErr := f.ModTime()
	err = trimFile(f, s.size.Load())
	s.dirty.Store(true)
	if err == nil && timeErr == nil {
		_ = s.files.fs.SetModTime(s.Path(LogFile), modified) // see Arrival; a failure only delays retention
	}
	return err
}

// Flush makes everything durable that was appended before the call: the .log file, the file names and, for a sealed
// segment, the indexes. Those of an active segment need not be durable, because Recover rebuilds them after a crash.
// After an error the file's contents are unknown and the segment must be closed. Concurrent calls run one at a time.
func (s *Segment) Flush() error {
	s.flushing.Lock() // a caller that finds dirty cleared must wait for the sync that cleared it
	defer s.flushing.Unlock()
	if s.dirty.Swap(false) {
		if err := s.syncLog(); err != nil {
			s.dirty.Store(true)
			return err
		}
	}
	if err := s.flushIndexes(); err != nil {
		return err
	}
	if err := s.syncGrowingIndexes(); err != nil {
		return err
	}
	return s.files.syncNames()
}

// indexSyncBytes is the growth of an active segment after which Flush also syncs its index files. That is 80 KiB of
// entries with the default index interval.
const indexSyncBytes = 16 << 20

// syncGrowingIndexes syncs the index files of an active segment from time to time. If all batches are flushed, a roll
// must sync these files under the append lock, and that work must not grow with the segment. The caller must hold
// Segment.flushing.
func (s *Segment) syncGrowingIndexes() error {
	size := s.size.Load()
	s.flushing.indexesSyncedAt = min(s.flushing.indexesSyncedAt, size) // after a truncation
	if size-s.flushing.indexesSyncedAt < indexSyncBytes {
		return nil
	}
	s.index.Lock()
	unsynced := s.index.unsynced || s.index.txnUnsynced
	s.index.Unlock()
	if !unsynced {
		return nil
	}
	for _, kind := range []Kind{IndexFile, TimeIndexFile, TxnIndexFile} {
		err := s.files.sync(kind)
		// This sync only saves time later, so it may skip a file that is missing or cannot be opened now.
		skippable := errors.Is(err, fs.ErrNotExist) || vfs.FaultOf(err) == vfs.ProcessFault
		if err != nil && !skippable {
			return err
		}
	}
	s.flushing.indexesSyncedAt = size
	return nil
}

// WriteBack puts the batches on disk without waiting for a Flush that is in progress. It does not replace a Flush. It
// uses its own descriptor, because a failed write is reported only once to each descriptor, and that Flush must see it
// too.
func (s *Segment) WriteBack() error {
	f, err := s.log.openUncached()
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// SyncName puts the name of the .log file on disk without waiting for a Flush that is in progress.
func (s *Segment) SyncName() error { return s.files.fs.SyncDir(s.files.directory()) }

func (s *Segment) syncLog() error {
	f, err := s.log.acquire()
	if err != nil {
		return err
	}
	defer f.release()
	return f.Sync()
}

// flushIndexes syncs the index files that need it. After a failure they are still marked as unsynced.
func (s *Segment) flushIndexes() error {
	s.index.Lock()
	indexes := s.index.unsynced && !s.index.owned
	txns := s.index.txnUnsynced && !s.index.owned
	incomplete := s.index.dirty
	s.index.unsynced = s.index.unsynced && !indexes
	s.index.txnUnsynced = s.index.txnUnsynced && !txns
	s.index.Unlock()
	var err error
	if indexes {
		err = s.syncIndexFiles()
	}
	if incomplete && errors.Is(err, fs.ErrNotExist) { // a write that failed to create the file will be repeated
		err = nil
	}
	if txns && err == nil {
		err = s.files.sync(TxnIndexFile)
	}
	if err != nil {
		s.index.Lock()
		s.index.unsynced = s.index.unsynced || indexes
		s.index.txnUnsynced = s.index.txnUnsynced || txns
		s.index.Unlock()
	}
	return err
}

// Close seals and flushes the segment if it has changed, and releases its descriptor. After an error the shutdown must
// be treated as unclean, because the files are not in the state that Open expects. Existing slices stay valid.
func (s *Segment) Close() error {
	defer s.release()
	if s.cfg.ReadOnly {
		return nil
	}
	return errors.Join(s.writeBack(), s.Flush())
}

// CloseUnsynced is like Close, but leaves it to the caller to make the files and their names durable.
func (s *Segment) CloseUnsynced() error {
	defer s.release()
	if s.cfg.ReadOnly {
		return nil
	}
	return s.writeBack()
}

// CloseSyncs reports whether Close would write or sync a file.
func (s *Segment) CloseSyncs() bool {
	s.index.Lock()
	defer s.index.Unlock()
	needsWrite := s.index.owned || s.index.dirty
	needsSync := s.index.unsynced || s.dirty.Load() || s.files.renamed.Load()
	return needsWrite || needsSync
}

// Abandon releases the descriptor like Close, but writes nothing.
func (s *Segment) Abandon() { s.release() }

// writeBack writes the in-memory state to the files.
func (s *Segment) writeBack() error {
	if err := s.Seal(); err != nil {
		return err
	}
	s.index.Lock()
	defer s.index.Unlock()
	if s.index.dirty {
		return s.storeLocked(trimFiles)
	}
	return nil
}

// release releases the descriptor and removes the indexes from the cache.
func (s *Segment) release() {
	s.log.close()
	s.index.Lock()
	defer s.index.Unlock()
	s.index.noFiles = false // turns a pending MakeIndexFiles call into a no-op
	if idx := s.idx.Swap(nil); idx != nil {
		s.cfg.Indexes.cache.remove(&idx.slot)
	}
}
