package segment

import (
	"errors"
	"io"

	"github.com/gregor-kafka/gregor/vfs"
)

// TruncateTo removes the batch that contains offset, or else the next batch, and all later batches. A batch is removed
// whole even if it starts below offset. cut is the number of bytes removed, or 0 if there is no such batch.
func (s *Segment) TruncateTo(offset int64) (cut int64, err error) {
	if err := s.becomeWriter(); err != nil {
		return 0, err
	}
	f, err := s.log.acquire()
	if err != nil {
		return 0, err
	}
	defer f.release()
	fr, err := s.verifiedFrame(f, offset, 0)
	if err == ErrNotFound {
		s.health.truncate(&s.files, s.size.Load(), offset)
		return 0, s.truncateTxns(offset)
	}
	if err != nil {
		return 0, err
	}
	if err := s.truncateIndexes(fr, offset); err != nil {
		return 0, err
	}
	cut = s.size.Load() - fr.position
	s.newest.Store(0)
	s.size.Store(fr.position)
	s.health.truncate(&s.files, fr.position, offset)
	err = f.Truncate(fr.position)
	s.dirty.Store(true)
	if err != nil {
		return 0, err
	}
	s.bytes = 0
	if fr.position == 0 {
		err = s.restart(f)
	}
	return cut, errors.Join(err, s.reloadMax(f))
}

// truncateIndexes drops the index entries for fr and all later batches, in memory and in the files. Entries left in a
// file would look valid again once the log has grown.
func (s *Segment) truncateIndexes(fr frame, offset int64) error {
	s.index.Lock()
	defer s.index.Unlock()
	idx := s.idx.Load()
	// Kafka up to 4.0 could index the offset of any record, so an entry for fr may be below offset.
	limit := min(offset, fr.base) - s.base
	var offsets []offsetEntry
	for _, e := range idx.offsets.Load().view() {
		if int64(e.offset) < limit && int64(e.position) < fr.position {
			offsets = append(offsets, e)
		}
	}
	var times []timeEntry
	for _, e := range idx.times.Load().view() {
		if int64(e.offset) < limit {
			times = append(times, e)
		}
	}
	shorter := newIndexes(offsets, times)
	shorter.built = idx.built
	s.index.stored.offsets = min(s.index.stored.offsets, len(offsets))
	s.index.stored.times = min(s.index.stored.times, len(times))
	s.idx.Store(shorter)
	if err := s.storeLocked(true); err != nil {
		return err
	}
	return s.truncateTxnsLocked(offset)
}

// truncateTxns drops the aborted transactions that end at or after offset. A crash can leave such entries without their
// batches.
func (s *Segment) truncateTxns(offset int64) error {
	s.index.Lock()
	defer s.index.Unlock()
	return s.truncateTxnsLocked(offset)
}

// restart resets the creation time of a segment that truncation has emptied.
func (s *Segment) restart(f vfs.File) error {
	modified, err := f.ModTime()
	if err != nil {
		return err
	}
	s.created.Store(modified.UnixNano())
	return nil
}

// reloadMax recomputes the largest timestamp from the last time index entry and the batches after it.
func (s *Segment) reloadMax(f *openFile) error {
	best := s.maxOf(s.idx.Load())
	from := int64(0)
	fr, err := s.locate(f, best.offset, 0)
	if err == nil {
		from = fr.position
		best.indexOnly = best.timestamp >= 0 && fr.magic == 0
	} else if err != ErrNotFound {
		return err
	}
	sc := s.scanner(f)
	defer sc.release()
	for position := from; ; {
		fr, err := sc.at(position)
		if err == io.EOF || isBadFrame(err) {
			break
		}
		if err != nil {
			return err
		}
		if fr.maxTimestamp > best.timestamp {
			best = maxTimestamp{timestamp: fr.maxTimestamp, offset: fr.last}
		}
		position = fr.end()
	}
	s.stamps.set(best)
	return nil
}
