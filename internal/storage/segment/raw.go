package segment

import (
	"errors"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// ReadBytes fills p with the bytes of the .log file at position. The range must end at or before Size. The bytes are
// not verified: the caller must check them, and call Scrub if they are corrupt.
func (s *Segment) ReadBytes(p []byte, position int64) error {
	f, err := s.log.acquire()
	if err != nil {
		return err
	}
	defer f.release()
	n, err := f.ReadAt(p, position)
	if n == len(p) {
		return nil
	}
	return err
}

// ReadAppended is ReadBytes for bytes that were just appended. It may take them from memory.
func ReadAppended(s *Segment, p []byte, position int64) error {
	f, err := s.log.acquire()
	if err != nil {
		return err
	}
	defer f.release()
	if f.readRecent(position, len(p), func() []byte { return p }) {
		return nil
	}
	return s.ReadBytes(p, position)
}

// IndexSizes returns the sizes in bytes of the offset and the time index, without padding if
// they are in memory. A missing index has 0 bytes.
func (s *Segment) IndexSizes() (offsets, times int64, err error) {
	if idx := s.idx.Load(); idx != nil {
		offsets = int64(idx.offsets.Load().count()) * offsetEntrySize
		times = int64(idx.times.Load().count()) * timeEntrySize
		return offsets, times, nil
	}
	if offsets, err = s.files.size(IndexFile); err == nil {
		times, err = s.files.size(TimeIndexFile)
	}
	return offsets, times, err
}

// LastIndexed returns the last position and the last offset in the index files on disk, or -1 if there is none. A .log
// file that ends before them has lost data.
func (s *Segment) LastIndexed() (position, offset int64, err error) {
	position = -1
	offset = -1
	offsets, err := lastEntries(offsetLayout, s)
	if n := len(offsets); n > 0 {
		position = int64(offsets[n-1].position)
		offset = s.base + int64(offsets[n-1].offset)
	}
	times, timesErr := lastEntries(timeLayout, s)
	if n := len(times); n > 0 {
		offset = max(offset, s.base+int64(times[n-1].offset))
	}
	return position, offset, errors.Join(err, timesErr)
}

// lastEntries returns the entries at the end of an index file. It reads the whole file only if that end is corrupt.
func lastEntries[E entry[E]](l *layout[E], s *Segment) ([]E, error) {
	end, err := readIndexEnd(l, s)
	if err != errBadIndex {
		return end.entries, err
	}
	entries, _, _, err := loadIndex(l, s, func(E) bool { return true })
	return entries, err
}

// TimeIndexHas reports whether the time index has an entry with the given last offset and maximum timestamp. Such an
// entry confirms the true offsets of a batch whose base offset, which has no checksum, may be corrupt. The offset index
// is not used, because after a crash it may still have entries for truncated batches, and those cannot be distinguished
// from entries for the batches that replaced them.
func (s *Segment) TimeIndexHas(last, timestamp int64) (bool, error) {
	times, _, _, err := loadIndex(timeLayout, s, func(timeEntry) bool { return true })
	return slices.ContainsFunc(times, func(e timeEntry) bool {
		mayBeTorn := e.offset == 0 // a crash can leave zeros in the second half of an entry
		return e.timestamp == timestamp && s.base+int64(e.offset) == last && !mayBeTorn
	}), err
}

// CorrectLeaderEpoch durably replaces the leader epoch of the v2 batch at a position. No reader may use the segment.
func (s *Segment) CorrectLeaderEpoch(batchPosition int64, epoch int32) error {
	f, err := s.log.acquire()
	if err != nil {
		return err
	}
	defer f.release()
	position, field := record.LeaderEpochField(epoch)
	if _, err := f.WriteAt(field, batchPosition+position); err != nil {
		return err
	}
	return f.Sync()
}
