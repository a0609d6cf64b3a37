package segment

import (
	"fmt"
	"io"

	"github.com/gregor-kafka/gregor/vfs"
)

// Recover reads the whole segment after an unclean shutdown. It verifies each batch, passes it to visit, and rebuilds
// the indexes. All offsets must be below bound, which is the base offset of the next segment if there is one. A corrupt
// range that is followed by a valid batch is quarantined (see Damage).
//
// Corrupt bytes at the end of the file are truncated, and cut is their number. If tail is not nil, it can prevent that:
// it receives the offset after the last valid batch, and returns keep and the end of the lost offsets. The bytes are
// then quarantined too.
//
// The transaction index starts out empty, and visit may call AppendAborted. At the end it replaces the .txnindex file,
// but keeps stored entries that the batches cannot refute (see keepTxns).
//
// If visit fails, Recover returns its error. If a valid batch has an offset that does not fit the segment, the error
// matches ErrOffsetOverflow. In both cases nothing is truncated, and the caller must recover the segment again or
// abandon it.
func (s *Segment) Recover(
	visit func(Located) error,
	bound int64,
	tail func(first int64) (end int64, keep bool, err error),
) (cut int64, err error) {
	r, err := s.BeginRecovery(visit, bound, tail, nil)
	if err != nil {
		return 0, err
	}
	return r.Cut, r.Commit()
}

// A Recovery is a segment that has been verified and indexed in memory, and whose files are still unchanged.
type Recovery struct {
	Cut int64 // bytes that Commit truncates from the end of the .log file

	s      *Segment
	ranges corruptRanges
	aborts map[int64]int64 // producer IDs of the ABORT markers that visit has not indexed, by offset

	unmerged *txnList // the entries that visit has appended, if Commit has kept stored ones too
}

// BeginRecovery is the first half of Recover, and changes no file. Afterwards the segment can be read as if it had been
// recovered. The caller must then call either Commit or Abandon before it writes to the segment or closes it.
//
// If torn is not nil, it is called first for each corrupt range. If it returns true, the range is truncated together
// with all later batches.
func (s *Segment) BeginRecovery(
	visit func(Located) error,
	bound int64,
	tail func(first int64) (end int64, keep bool, err error),
	torn func(Damage) (bool, error),
) (*Recovery, error) {
	if s.cfg.ReadOnly {
		return nil, ErrReadOnly
	}
	s.resetIndexes()
	defer s.endIndexing()
	f, err := s.log.acquire()
	if err != nil {
		return nil, err
	}
	defer f.release()
	s.health.mu.Lock()
	defer s.health.mu.Unlock()
	aborts := map[int64]int64{}
	end, list, err := s.recoverBatches(f, visit, bound, tail, torn, aborts)
	if err != nil {
		return nil, err
	}
	s.health.mu.verified = true // so that reads do not verify the same bytes again
	s.health.progress.Store(nil)
	s.health.setLocked(&s.files, list)
	r := &Recovery{Cut: s.size.Load() - end, s: s, ranges: list, aborts: aborts}
	s.newest.Store(0)
	s.size.Store(end)
	s.bytes = 0
	return r, nil
}

// Commit is the second half of Recover: it truncates the .log file and writes the indexes. On a full disk their
// entries stay buffered, as after an append.
func (r *Recovery) Commit() error {
	s := r.s
	// The previous process may have synced neither the bytes nor the names.
	s.dirty.Store(true)
	s.files.renamed.Store(true)
	if r.Cut > 0 {
		f, err := s.log.acquire()
		if err != nil {
			return err
		}
		defer f.release()
		if err := f.Truncate(s.size.Load()); err != nil {
			return err
		}
	}
	var err error
	if r.unmerged, err = s.keepTxns(r.ranges, r.aborts); err != nil {
		return err
	}
	err = s.finishIndexes()
	if vfs.FaultOf(err) == vfs.SpaceFault {
		return nil
	}
	return err
}

// Unmerged returns the aborted transactions that visit has appended, if Commit has merged stored entries into them.
// Otherwise the index has exactly the appended ones, and merged is false. Call it before the index changes again.
func (r *Recovery) Unmerged() (list []AbortedTxn, merged bool, err error) {
	if r.unmerged == nil {
		return nil, false, nil
	}
	err = r.s.eachTxn(r.unmerged, func(a AbortedTxn) error {
		list = append(list, a)
		return nil
	})
	return list, true, err
}

// SealRecovered is Seal for startup, which a full disk must not prevent. If there is no space for the offset index and
// the time index, it removes their incomplete files, so that the next use rebuilds them.
func (s *Segment) SealRecovered() error {
	err := s.Seal()
	if vfs.FaultOf(err) != vfs.SpaceFault {
		return err
	}
	s.index.Lock()
	defer s.index.Unlock()
	s.files.renamed.Store(true)
	for _, kind := range indexKinds {
		if err := s.files.remove(kind); err != nil {
			return err
		}
	}
	s.idx.Store(nil)
	s.index.generation++
	s.index.owned = false
	s.index.dirty = false
	s.index.unsynced = false
	return s.storeTxnsLocked()
}

// resetIndexes makes the caller the writer of a segment with empty indexes.
func (s *Segment) resetIndexes() {
	s.rebuilding.Lock()
	defer s.rebuilding.Unlock()
	s.index.Lock()
	defer s.index.Unlock()
	s.replaceLocked(newIndexes(true))
	s.index.owned = true
	s.index.dirty = true
	s.index.recovering = true
	s.index.unsynced = true // the previous process may not have synced the files
	s.bytes = 0
	s.stamps.truncate(0)
	s.stamps.set(unknownMax(s.base))
	s.holdTxnsLocked()
}

// endIndexing allows rebuilds again after resetIndexes.
func (s *Segment) endIndexing() {
	s.index.Lock()
	defer s.index.Unlock()
	s.index.recovering = false
}

// recoverBatches verifies and indexes all batches. It returns the new size of the file and the corrupt ranges within
// it. It records the producer ID of each ABORT marker that visit does not index in aborts, keyed by offset.
func (s *Segment) recoverBatches(
	f *openFile,
	visit func(Located) error,
	bound int64,
	tail func(int64) (int64, bool, error),
	torn func(Damage) (bool, error),
	aborts map[int64]int64,
) (end int64, list corruptRanges, err error) {
	p := newVerifier(&s.files, f, s.size.Load(), bound)
	defer p.release()
	p.loadOffsets = s.storedOffsets
	for {
		l, d, err := p.step()
		// The batch that seemed to follow the previous range is corrupt too. Both are one range, because a truncation
		// would otherwise remove the bytes of the first and leave it in the list.
		if n := len(list); d.Size > 0 && n > 0 && list[n-1].end() == d.Position {
			d = list[n-1].through(d)
			list = list[:n-1]
		}
		if err == nil && d.Size > 0 && torn != nil {
			if cut, err := torn(d); cut || err != nil {
				return end, list, err
			}
		}
		switch {
		case err == io.EOF:
			return end, list, nil
		case err != nil:
			return 0, nil, err
		case d.Size > 0 && !p.tail: // a batch follows, which a truncation would destroy
			list = append(list, d)
			continue
		case d.Size > 0:
			if tail == nil {
				return end, list, nil
			}
			upTo, keep, err := tail(d.First)
			if keep {
				d.End = max(d.First, upTo)
				list = append(list, d)
				end = d.end()
			}
			return end, list, err
		}
		last := l.Batch.LastOffset()
		if err := fitsBase(last, s.base); err != nil {
			return 0, nil, fmt.Errorf("%s: byte %d (offset %d): %w", s.Path(LogFile), l.Position, last, err)
		}
		if err := visit(l); err != nil {
			return 0, nil, err
		}
		isAbortMarker := l.Batch.Magic() == 2 && l.Batch.IsControl() && isAbort(l.Batch)
		if isAbortMarker && s.txns.Load().lastOffset() != last { // keepTxns keeps the stored entry for it
			aborts[last] = l.Batch.ProducerID()
		}
		s.stamps.add(p.r.frame)
		s.indexBatch(p.r.frame, compareWithFiles)
		end = l.Position + int64(l.Batch.Size())
	}
}

// finishIndexes adds the final time index entry, and writes and trims the index files.
func (s *Segment) finishIndexes() error {
	s.index.Lock()
	defer s.index.Unlock()
	largest, _ := s.stamps.largest()
	b := indexBuilder{base: s.base, cfg: &s.cfg, idx: s.idx.Load(), max: largest}
	b.addTime(finalEntry)
	return s.storeLocked(trimFiles)
}
