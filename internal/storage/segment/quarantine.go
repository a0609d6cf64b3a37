package segment

// EnableQuarantine turns on quarantine for a segment that belongs to a log. From then on, existing bytes are verified
// before a read first returns them, and corrupt ranges are quarantined when they are found (see Damage). Without
// quarantine, corruption is only an error for the operation that finds it.
//
// All offsets in the segment must be below bound. Corrupt bytes at the end of the file are assigned the offsets up to
// bound. Call EnableQuarantine again when a better bound is known or the segment stops being the active one.
func (s *Segment) EnableQuarantine(bound int64) {
	s.health.enableQuarantine(s.size.Load(), bound)
	s.forgetPartial()
}

// Scrub verifies the whole segment, quarantines corrupt ranges, and reports whether it found a new one. If pace is not
// nil, it is called with the size of each read beforehand; it may sleep, or return an error to stop the scrub.
func (s *Segment) Scrub(pace func(bytes int) error) (found bool, err error) {
	f, err := s.log.acquire()
	if err != nil {
		return false, err
	}
	defer f.release()
	return s.health.verifyAll(&s.files, f, pace)
}

// verifiedFrame returns the batch that a read from offset start begins with. It first verifies the bytes from the
// preceding index entry to size bytes after the start of that batch, unless they are already verified.
func (s *Segment) verifiedFrame(f *openFile, start int64, size int) (frame, error) {
	fr, err := s.locate(f, start, 0)
	d, g := s.health.progress.Load(), s.health.scope.Load()
	if d == nil || err != nil && err != ErrNotFound || err == nil && fr.position >= g.end || start >= g.bound {
		return fr, err
	}
	if err == ErrNotFound { // start is below the bound, so a batch was expected
		if _, err := s.health.verifyAll(&s.files, f, nil); err != nil {
			return frame{}, err
		}
		return s.locate(f, start, 0)
	}
	to := min(g.end, fr.position+int64(max(size, fr.size)))
	i, found := d.find(fr.position)
	if found && d.verified[i].to >= to {
		return fr, nil
	}
	e, ok, err := s.floorEntry(start)
	if err != nil {
		return frame{}, err
	}
	sp := span{next: s.base}
	if ok {
		sp = span{from: int64(e.position), to: int64(e.position), next: -1}
	}
	if s.health.verifySpan(&s.files, f, sp, int64(e.offset)+s.base, to) {
		return s.locate(f, start, 0) // the same batch, unless a corrupt range precedes it
	}
	if _, err := s.health.verifyAll(&s.files, f, nil); err != nil {
		return frame{}, err
	}
	return s.locate(f, start, 0)
}
