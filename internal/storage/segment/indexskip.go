package segment

// A lookup can start from any earlier index entry. This file lets it skip a few bad entries or pages in that way, so
// that it need not wait for a rebuild.

// skippedEntriesMax is the number of consecutive bad entries that a lookup skips.
const skippedEntriesMax = 3

// nearFloor is floorEntry for one of the indexes in idx. If the entry is in a bad page that may be skipped, it returns
// the last entry before that page and queues a rebuild.
func nearFloor[E entry[E]](
	s *Segment, idx *indexes, v *indexView[E], key func(E) int64, target int64,
) (e E, ok bool, err error) {
	e, ok, err = floorEntry(v, key, target)
	if err != errBadIndex || !s.defersRebuilds() {
		return e, ok, err
	}
	e, ok, _, err = skipBadPages(v, key, target)
	if err == nil {
		s.rebuildLater(idx)
	}
	return e, ok, err
}

// skippedPagesMax is the number of bad pages that a lookup skips. One disk block can be part of two pages.
const skippedPagesMax = 2

// skipBadPages bisects the pages that are not bad. It returns their last entry whose key is at most target, if there is
// one, and the entry that follows it in those pages or the tail. The tail must start above target.
func skipBadPages[E entry[E]](v *indexView[E], key func(E) int64, target int64) (floor E, ok bool, next E, err error) {
	next = v.tail.view()[0]
	bad := 0
	for low, high := 0, (v.first+pageEntries-1)/pageEntries; low < high; {
		middle := (low + high) / 2
		at := middle
		var r entryRun[E]
		for ; at < high; at++ {
			r, err = readPage(v, at*pageEntries)
			if err == nil {
				break
			}
			bad++
			if err != errBadIndex || bad > skippedPagesMax {
				return floor, false, next, err
			}
		}
		n := countUpTo(r.entries, key, target)
		if n < len(r.entries) {
			next = r.entries[n]
		}
		switch n {
		case 0:
			high = middle
		case len(r.entries):
			floor = r.last()
			ok = true
			low = at + 1
		default:
			return r.entries[n-1], true, next, nil
		}
	}
	return floor, ok, next, nil
}

// checkedFloor returns the last entry at or below offset that points to its batch. The error is errBadIndex if that
// would skip too many.
func (s *Segment) checkedFloor(f *openFile, idx *indexes, offset int64) (offsetEntry, bool, error) {
	sc := s.scanner(f)
	defer sc.release()
	target := offset - s.base
	for range 1 + skippedEntriesMax {
		e, ok, err := nearFloor(s, idx, idx.offsets.Load(), byOffset, target)
		if !ok {
			return e, false, err
		}
		_, err = s.entryFrame(&sc, e)
		if !isBadFrame(err) {
			return e, err == nil, err
		}
		target = byOffset(e) - 1
	}
	return offsetEntry{}, false, errBadIndex
}

// searchSkipping repeats a searchWith that has met a bad entry, from an earlier one.
func (s *Segment) searchSkipping(f *openFile, idx *indexes, offset, from int64) (frame, error) {
	e, ok, err := s.checkedFloor(f, idx, offset)
	if err != nil {
		return frame{}, err
	}
	if !ok {
		e = beforeOffsets
	}
	s.rebuildLater(idx)
	return s.searchFrom(f, idx, e, offset, from)
}

// positionSkipping repeats a positionByTime that has met a bad entry, from an earlier one.
func (s *Segment) positionSkipping(f *openFile, idx *indexes, timestamp int64) (int64, error) {
	s.rebuildLater(idx)
	for range skippedEntriesMax {
		e, ok, err := nearFloor(s, idx, idx.times.Load(), byTimestamp, timestamp)
		if !ok {
			return 0, err
		}
		timestamp = e.timestamp - 1
		position, err := s.positionByTime(f, idx, timestamp)
		if err != errBadIndex {
			return position, err
		}
	}
	return 0, errBadIndex
}

// ceilingSkipping returns an entry at or shortly after position that points to its batch, after UpperBound has met a
// bad entry or page. It never needs a rebuild, because the caller can do without an entry.
func (s *Segment) ceilingSkipping(idx *indexes, position int64) (offsetEntry, bool) {
	s.rebuildLater(idx)
	v := idx.offsets.Load()
	for range 1 + skippedEntriesMax {
		e, ok, err := ceilingEntry(v, byPosition, position)
		if err == errBadIndex {
			_, _, e, err = skipBadPages(v, byPosition, position-1)
			ok = err == nil
		}
		if !ok || s.checkOffsetEntry(e) == nil {
			return e, ok
		}
		position = byPosition(e) + 1
	}
	return offsetEntry{}, false
}

// NeedsRebuild reports whether a lookup of offset would probably wait for a rebuild of the indexes of a large segment,
// because they are missing or have too many bad entries there. It leaves other errors to that lookup.
func (s *Segment) NeedsRebuild(offset int64) bool {
	if !s.defersRebuilds() {
		return false
	}
	idx, _, err := s.loadIndexes()
	if err != nil || offset <= s.base {
		return err == errBadIndex
	}
	e, ok, err := nearFloor(s, idx, idx.offsets.Load(), byOffset, offset-s.base)
	g := s.health.scope.Load()
	appendedByThisProcess := g != nil && byPosition(e) >= g.end
	if !ok || idx.built || appendedByThisProcess { // an entry that this process has computed needs no check
		return err == errBadIndex
	}
	f, err := s.log.acquire()
	if err != nil {
		return false
	}
	defer f.release()
	_, _, err = s.checkedFloor(f, idx, offset)
	return err == errBadIndex
}

// RebuildMissingIndexes rebuilds the indexes if their files cannot be loaded. A lookup does the same, but cannot be
// stopped. See Scrub for pace, which must not sleep.
func (s *Segment) RebuildMissingIndexes(pace func(bytes int) error) error {
	_, generation, err := s.loadIndexes()
	if err != errBadIndex {
		return err
	}
	return s.rebuildGeneration(generation, toNewFiles, pace)
}
