package segment

import (
	"errors"
	"io"
	"math"
)

// A TimestampOffset is the result of a lookup by timestamp.
type TimestampOffset struct {
	Timestamp   int64 // in milliseconds since the Unix epoch
	Offset      int64
	LeaderEpoch int32 // of the batch, -1 if unknown
}

// loadMax returns the largest timestamp. The first call loads it from the last entry of the time index.
func (s *Segment) loadMax() (maxTimestamp, error) {
	m, known := s.stamps.largest()
	if known {
		return m, nil
	}
	var unchecked uncheckedRange
	err := s.withIndexes(func(idx *indexes) error {
		m = s.maxOf(idx)
		if idx.built {
			return nil
		}
		checked, indexOnly, valid := s.timeIndexEndValid(idx)
		if !valid {
			return errBadIndex
		}
		m.indexOnly = indexOnly
		unchecked = uncheckedRange{start: checked, end: s.size.Load(), timestamp: m.timestamp}
		return nil
	})
	if err != nil {
		return maxTimestamp{}, err
	}
	s.stamps.learn(m, unchecked)
	s.maybeQueueStaleTimeIndex()
	m, _ = s.stamps.largest()
	return m, nil
}

// timeIndexEndValid reports whether the last entry of the time index matches its batch and no later batch is found to
// have a larger timestamp. Usually few batches follow that entry, but with unordered timestamps many can. The scan is
// limited because requests wait for it; checked is the position from which ConfirmedTimestamp must continue it.
// indexOnly is true if the batch is a v0 message, which has no timestamp.
func (s *Segment) timeIndexEndValid(idx *indexes) (checked int64, indexOnly, valid bool) {
	f, err := s.log.acquire()
	if err != nil {
		return 0, false, false
	}
	defer f.release()
	e := idx.lastTime()
	tail := int64(max(0, idx.lastOffset().position))
	scan := func(start int64) (stop int64, larger bool) {
		r := uncheckedRange{start: start, end: start + tailSize, timestamp: e.timestamp}
		stop, larger, _ = s.findLarger(f, r) // after an error, the rest stays unchecked
		return stop, larger
	}
	if e == beforeTimes { // the index is empty if all messages have format v0
		_, larger := scan(tail)
		return 0, false, !larger
	}
	fr, err := s.locate(f, s.base+int64(e.offset), 0)
	if err != nil || !s.entryMatches(e, fr) {
		return 0, false, false
	}
	checked, larger := scan(fr.end())
	if !larger && tail > fr.end() {
		_, larger = scan(tail)
	}
	return checked, fr.magic == 0, !larger
}

// tailSize limits how many bytes are scanned after the last entry of an index. Less than that follows the last entry of
// the offset index, unless the index is empty.
const tailSize = 1 << 20

func (s *Segment) maxOf(idx *indexes) maxTimestamp {
	e := idx.lastTime()
	if e == beforeTimes {
		return unknownMax(s.base)
	}
	return maxTimestamp{timestamp: e.timestamp, offset: s.base + int64(e.offset)}
}

// MaxTimestamp returns the largest timestamp in the segment, in ms, and the last offset of the batch that has it. If no
// batch has a timestamp, it returns -1 and the base offset.
func (s *Segment) MaxTimestamp() (timestamp, offset int64, err error) {
	m, err := s.loadMax()
	if err != nil {
		return 0, 0, err
	}
	return m.timestamp, m.offset, nil
}

// MaxBatchTimestamp returns the largest timestamp that is stored in a batch header, in ms, or -1. It differs from
// MaxTimestamp if the last time index entry is for a v0 message. Such an entry cannot be verified, and might come from
// another segment's index file.
func (s *Segment) MaxBatchTimestamp() (int64, error) {
	m, err := s.maxShown()
	return m.timestamp, err
}

// maxShown returns the largest timestamp that is stored in a batch header. If the last time index entry is for a v0
// message, it scans all headers and caches the result.
func (s *Segment) maxShown() (maxTimestamp, error) {
	m, err := s.loadMax()
	if err != nil || !m.indexOnly {
		return m, err
	}
	seen := s.stamps.shownSoFar()
	if seen.position == 0 {
		seen.max = unknownMax(s.base)
		seen.last = s.base - 1
	} else if seen.position >= s.size.Load() {
		return seen.max, nil
	}
	f, err := s.log.acquire()
	if err != nil {
		return m, err
	}
	defer f.release()
	if _, err := s.health.verifyAll(&s.files, f, nil); err != nil {
		return m, err
	}
	_, seen.position, err = s.eachValid(f, seen.position, seen.last, func(fr frame) {
		seen.last = fr.last
		if fr.maxTimestamp > seen.max.timestamp {
			seen.max = maxTimestamp{timestamp: fr.maxTimestamp, offset: fr.last}
		}
	})
	if err != nil {
		return m, err
	}
	s.stamps.learnShown(seen)
	return seen.max, nil
}

// LargestTimestamp returns the timestamp that retention uses, in ms: the largest timestamp, or the modification time of
// the file if no batch has one. It can be too small if the time index has lost entries; see ConfirmedTimestamp.
func (s *Segment) LargestTimestamp() (int64, error) {
	if timestamp := s.KnownTimestamp(); timestamp > 0 {
		return timestamp, nil
	}
	timestamp, _, err := s.MaxTimestamp()
	if err != nil || timestamp >= 0 {
		return timestamp, err
	}
	modified, err := s.ModTime()
	if err != nil {
		return 0, err
	}
	return modified.UnixMilli(), nil
}

// FirstTimestamp returns the largest timestamp of the first batch in ms, which decides when the segment rolls. It
// returns math.MaxInt64 if there is no batch or the batch has no timestamp.
func (s *Segment) FirstTimestamp() (int64, error) {
	first, known := s.stamps.ofFirst()
	if known {
		return first, nil
	}
	fr, err := s.frameAt(0)
	if err == io.EOF || isBadFrame(err) || errors.Is(err, ErrCorrupt) {
		return math.MaxInt64, nil // reads report the corruption
	}
	if err != nil {
		return 0, err
	}
	first = fr.maxTimestamp
	if first < 0 {
		first = math.MaxInt64
	}
	s.stamps.learnFirst(first)
	return first, nil
}

// frameAt returns the header at a position where a batch starts.
func (s *Segment) frameAt(position int64) (frame, error) {
	f, err := s.log.acquire()
	if err != nil {
		return frame{}, err
	}
	defer f.release()
	sc := s.scanner(f)
	defer sc.release()
	fr, err := sc.at(position)
	if _, bad := err.(frameError); bad {
		err = s.files.corrupt(position, -1, err)
	}
	return fr, err
}

// OffsetByTimestamp returns the record with the lowest offset, at or after start, whose timestamp in ms is at least
// timestamp. ok is false if there is none.
func (s *Segment) OffsetByTimestamp(timestamp, start int64) (t TimestampOffset, ok bool, err error) {
	f, err := s.log.acquire()
	if err != nil {
		return t, false, err
	}
	defer f.release()
	for checked := int64(-1); ; {
		seen := s.health.quarantine.Load()
		t, ok, err = s.offsetByTimestamp(f, timestamp, start)
		corrupt, located := errors.AsType[*CorruptError](err)
		if located && corrupt.Position > checked {
			checked = corrupt.Position
			s.quarantineNear(f, corrupt.Offset, seen)
		}
		if !s.health.handleCorruption(&s.files, f, err, seen) && s.health.quarantine.Load() == seen {
			return t, ok, err
		}
	}
}

func (s *Segment) offsetByTimestamp(f *openFile, timestamp, start int64) (t TimestampOffset, ok bool, err error) {
	position, err := s.startByTime(f, timestamp, start)
	if err == ErrNotFound {
		return t, false, nil
	}
	if err != nil {
		return t, false, err
	}
	r := newBatchReader(&s.files, s.health.quarantine.Load(), f, position, s.size.Load())
	defer r.release()
	t, ok, err = r.firstRecord(timestamp, start)
	if !ok || s.health.progress.Load() == nil {
		return t, ok, err
	}
	// The checksum covers neither the base offset of the batch nor its place in the file.
	fr, err := s.verifiedFrame(f, t.Offset, 0)
	if err == nil && fr.position != r.frame.position && s.health.quarantine.Load() == r.quarantine {
		_, err = s.health.verifyAll(&s.files, f, nil)
	}
	return t, ok, err
}

// startByTime returns the position at which a lookup by timestamp starts to scan. No earlier record reaches both
// timestamp and start.
func (s *Segment) startByTime(f *openFile, timestamp, start int64) (int64, error) {
	var from int64
	err := s.withIndexes(func(idx *indexes) (err error) {
		from, err = s.positionByTime(f, idx, timestamp)
		if err == errBadIndex && s.defersRebuilds() {
			from, err = s.positionSkipping(f, idx, timestamp)
		}
		return err
	})
	if err != nil {
		return 0, err
	}
	fr, err := s.locate(f, start, from)
	return fr.position, err
}

// positionByTime returns a position before which no batch reaches timestamp.
//
// A batch can confirm that it has the timestamp of an entry, but not that it is the first such batch. So with an index
// that this process did not build, the scan starts one entry earlier. The two entries are known to be in order, so the
// position is correct if either of them is. If they are far apart, advanceToTimeEntry shortens the scan.
func (s *Segment) positionByTime(f *openFile, idx *indexes, timestamp int64) (int64, error) {
	times := idx.times.Load()
	e, hit, err := nearFloor(s, idx, times, byTimestamp, timestamp)
	if !hit {
		return 0, err
	}
	if idx.built {
		return s.timeEntryPosition(f, idx, e)
	}
	var from int64
	previous, hit, err := nearFloor(s, idx, times, byTimestamp, e.timestamp-1)
	if hit {
		from, err = s.timeEntryPosition(f, idx, previous)
	}
	if err != nil {
		return 0, err
	}
	return s.advanceToTimeEntry(f, idx, e, from)
}

// timeEntryPosition returns the position at which a scan from a time index entry starts.
func (s *Segment) timeEntryPosition(f *openFile, idx *indexes, e timeEntry) (int64, error) {
	fr, err := s.timeEntryFrame(f, idx, e)
	if err != nil || !idx.built && fr.magic == 0 { // a v0 message cannot confirm the entry, so scan from the start
		return 0, err
	}
	return fr.position, nil
}

// timeEntryFrame returns the batch that a time index entry points to, or errBadIndex if the two do not match. If the
// log has lost the batch of a built entry, the result is the zero frame, whose position is the start of the segment.
func (s *Segment) timeEntryFrame(f *openFile, idx *indexes, e timeEntry) (frame, error) {
	fr, err := s.locate(f, s.base+int64(e.offset), 0)
	switch {
	case err != nil && err != ErrNotFound:
		return frame{}, err
	case !idx.built && (err != nil || !s.entryMatches(e, fr)):
		return frame{}, errBadIndex
	}
	return fr, nil
}

// entryMatches reports whether a time index entry could have been written for batch f. A v0 message matches any
// timestamp, because Kafka indexes the timestamp that a message had before it was converted to v0.
func (s *Segment) entryMatches(e timeEntry, f frame) bool {
	return (f.maxTimestamp == e.timestamp || f.magic == 0) && f.last >= s.base+int64(e.offset)
}

// MaxTimestampRecord returns the first record that has the largest timestamp. ok is false when
// no record has a timestamp.
func (s *Segment) MaxTimestampRecord() (t TimestampOffset, ok bool, err error) {
	m, err := s.maxShown()
	if err != nil || m.timestamp < 0 {
		return t, false, err
	}
	f, err := s.log.acquire()
	if err != nil {
		return t, false, err
	}
	defer f.release()
	fr, err := s.locate(f, m.offset, 0)
	if s.health.progress.Load() != nil {
		fr, err = s.verifiedFrame(f, m.offset, 0)
	}
	if err == ErrNotFound || err == nil && fr.magic == 0 {
		return t, false, nil
	}
	if err != nil {
		return t, false, err
	}
	idx := s.idx.Load()
	mayComeFromFile := idx == nil || !idx.built && m == s.maxOf(idx)
	if mayComeFromFile { // the entry may point to a later batch with the same timestamp
		return s.OffsetByTimestamp(m.timestamp, s.base)
	}
	r := newBatchReader(&s.files, s.health.quarantine.Load(), f, fr.position, s.size.Load())
	defer r.release()
	return r.firstRecord(m.timestamp, s.base)
}
