package segment

import (
	"errors"
	"fmt"
	"io"

	"github.com/gregor-kafka/gregor/internal/support/invariant"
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
	if err == ErrNotFound { // no bytes to remove, but lost offsets and index entries may lie past the last batch
		s.health.truncate(&s.files, s.size.Load(), offset)
		return 0, s.truncateTxns(offset)
	}
	if err != nil {
		return 0, err
	}
	cut = s.size.Load() - fr.position
	err = s.withIndexes(func(*indexes) error { return s.truncateFiles(f, fr, offset) })
	if err != nil {
		return 0, err
	}
	s.bytes = 0
	if fr.position == 0 {
		err = s.restart(f)
	}
	return cut, errors.Join(err, s.reloadMax(f, fr))
}

// truncateFiles removes fr and all later batches from the indexes and the log. It excludes a rebuild, which could index
// those batches again. After errBadIndex nothing has changed.
func (s *Segment) truncateFiles(f *openFile, fr frame, offset int64) error {
	s.rebuilding.Lock()
	defer s.rebuilding.Unlock()
	if err := s.truncateIndexes(fr, offset); err != nil {
		return err
	}
	s.newest.Store(0)
	s.size.Store(fr.position) // before the file shrinks, so that no new read starts in the removed bytes
	s.health.truncate(&s.files, fr.position, offset)
	err := f.Truncate(fr.position)
	s.dirty.Store(true)
	return err
}

// truncateIndexes drops the index entries for fr and all later batches, in memory and in the files. Entries left in a
// file would look valid again once the log has grown.
func (s *Segment) truncateIndexes(fr frame, offset int64) error {
	s.index.Lock()
	defer s.index.Unlock()
	idx := s.idx.Load()
	// Kafka up to 4.0 could index the offset of any record, so an entry for fr may be below offset.
	limit := min(offset, fr.base) - s.base
	offsets, err := entriesUpTo(idx.offsets.Load(), byOffset, limit-1)
	if len(offsets.entries) > 0 && byPosition(offsets.last()) >= fr.position {
		offsets, err = entriesUpTo(idx.offsets.Load(), byPosition, fr.position-1)
	}
	if err != nil {
		return err
	}
	times, err := entriesUpTo(idx.times.Load(), byTimeOffset, limit-1)
	if err != nil {
		return err
	}
	shorter := newIndexes(idx.built)
	setPrefix(&shorter.offsets, &idx.offsets, offsets)
	setPrefix(&shorter.times, &idx.times, times)
	if invariant.Enabled() {
		invariant.Assert(shorter.checkEndBefore(fr.position, limit))
	}
	s.replaceLocked(shorter)
	if err := s.storeLocked(trimFiles); err != nil {
		return err
	}
	return s.truncateTxnsLocked(offset)
}

// checkEndBefore checks that no entry points to position or later, and no time entry to the relative offset or later.
func (idx *indexes) checkEndBefore(position, offset int64) error {
	if e := idx.lastOffset(); byPosition(e) >= position {
		return fmt.Errorf("offset index entry %+v survives a truncation to byte %d", e, position)
	}
	if e := idx.lastTime(); e != beforeTimes && byTimeOffset(e) >= offset {
		return fmt.Errorf("time index entry %+v survives a truncation to relative offset %d", e, offset)
	}
	return nil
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

// reloadMax updates the largest timestamp after a truncation that began with the batch removed.
func (s *Segment) reloadMax(f *openFile, removed frame) error {
	s.stamps.truncate(removed.position)
	m, _ := s.stamps.largest()
	baseIsFirstOffset := removed.magic == 2 && !removed.corrupt
	if baseIsFirstOffset && m.offset < removed.base { // its batch is still there
		return nil
	}
	return s.withIndexes(func(idx *indexes) error { return s.scanMax(f, idx) })
}

// scanMax recomputes the largest timestamp from the last time index entry and the batches after it.
func (s *Segment) scanMax(f *openFile, idx *indexes) error {
	best := s.maxOf(idx)
	from := int64(0)
	if best.timestamp >= 0 {
		fr, err := s.timeEntryFrame(f, idx, idx.lastTime())
		if err != nil {
			return err
		}
		from = fr.position
		best.indexOnly = fr.size > 0 && fr.magic == 0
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
