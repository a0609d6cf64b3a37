package segment

// timeEntryWindow is the number of bytes before the batch of a time index entry that are read to confirm the entry.
const timeEntryWindow = 128 << 10

// advanceToTimeEntry returns the position of the batch of e if that is far after from, the position of the previous
// entry, and the log confirms e. Otherwise it returns from. Entries are far apart after a run of equal timestamps.
func (s *Segment) advanceToTimeEntry(f *openFile, idx *indexes, e timeEntry, from int64) (int64, error) {
	offsets := idx.offsets.Load()
	near, hit, err := nearFloor(s, idx, offsets, byOffset, int64(e.offset))
	if !hit || int64(near.position)-from <= 2*timeEntryWindow {
		return from, err
	}
	window, hit, err := nearFloor(s, idx, offsets, byPosition, int64(near.position)-timeEntryWindow)
	if !hit {
		return from, err
	}
	fr, err := s.timeEntryFrame(f, idx, e)
	if err != nil || fr.magic == 0 {
		return from, err
	}
	confirmed, err := s.allEarlier(f, s.base+int64(window.offset), fr)
	if confirmed {
		confirmed, err = s.excludesBitFlip(f, e, fr)
	}
	if !confirmed {
		return from, err
	}
	return fr.position, nil
}

// allEarlier reports whether all batches from offset up to batch end have smaller timestamps than end.
func (s *Segment) allEarlier(f *openFile, offset int64, end frame) (bool, error) {
	sc := s.scanner(f)
	defer sc.release()
	fr, err := s.locate(f, offset, 0)
	for err == nil && !fr.corrupt && fr.maxTimestamp < end.maxTimestamp {
		if fr.end() >= end.position {
			return fr.end() == end.position, nil
		}
		fr, err = sc.at(fr.end())
	}
	if isBadFrame(err) || err == ErrNotFound {
		return false, nil
	}
	return false, err
}

// excludesBitFlip reports whether no bit flip can have moved e from an earlier batch to batch fr. With unordered
// timestamps, that batch may be at any distance.
func (s *Segment) excludesBitFlip(f *openFile, e timeEntry, fr frame) (bool, error) {
	for bit := range 31 {
		offset := s.base + int64(e.offset&^(1<<bit))
		if offset >= fr.base {
			continue
		}
		other, err := s.locate(f, offset, 0)
		if err != nil || other.position < fr.position && other.maxTimestamp >= e.timestamp {
			return false, err
		}
	}
	return true, nil
}
