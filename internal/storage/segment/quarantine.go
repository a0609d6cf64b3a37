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
// nil, it is called with the size of each read beforehand; it may sleep, or return an error to stop the scrub. No lock
// is held meanwhile.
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
	for {
		g := s.health.scope.Load()
		p := s.health.progress.Load()
		if g == nil || p == nil || start >= g.bound {
			return s.locate(f, start, 0)
		}
		fr, err := s.verifyRead(f, g, p, start, size)
		if err != errStale {
			return fr, err
		}
	}
}

// verifyRead is one attempt of verifiedFrame.
func (s *Segment) verifyRead(f *openFile, g *verifyScope, p *verifyProgress, start int64, size int) (frame, error) {
	var from *boundary
	known, ok := p.find(g, start)
	switch {
	case ok && start == known.to.offset && known.to.position < g.end: // a sequential reader needs no index entry
		from = &known.to
	case ok:
		fr, err := s.locate(f, start, 0)
		if err == nil && known.covers(g, fr, size) {
			return fr, nil
		}
		if err == nil && known.covers(g, fr, 0) { // only the end of the read is unverified
			_, err = s.verifyAt(f, g, &known.to, start, int64(size)-(known.to.position-fr.position), nil)
			return fr, err
		}
	}
	sp, err := s.verifyAt(f, g, from, start, int64(size), nil)
	if err != nil {
		return frame{}, err
	}
	fr, err := s.locate(f, start, 0)
	foundUnverified := err == nil && !sp.covers(g, fr, size)
	missedVerified := err == ErrNotFound && start < sp.to.offset
	if !foundUnverified && !missedVerified {
		return fr, err
	}
	// The lookup contradicts the verified batches, so there is corruption at an unknown place.
	if _, err := s.health.verifyAll(&s.files, f, nil); err != nil {
		return frame{}, err
	}
	return s.locate(f, start, 0)
}

// quarantineNear verifies the batches from the index entry before offset to the batch with that offset, even if they
// were verified before. It reports whether the quarantined ranges now differ from seen. An I/O error counts as no
// finding, because the caller is already handling an error. The caller must not hold Segment.index.
func (s *Segment) quarantineNear(f *openFile, offset int64, seen *corruptRanges) bool {
	for g := s.health.scope.Load(); g != nil; g = s.health.scope.Load() {
		_, err := s.verifyAt(f, g, nil, offset, 0, nil)
		if err != errStale {
			break
		}
	}
	return s.health.quarantine.Load() != seen
}
