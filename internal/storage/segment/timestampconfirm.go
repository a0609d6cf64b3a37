package segment

// A time index that has lost its last entries is still well-formed. Only the batches after its last entry show the
// loss.

// An uncheckedRange has the positions [start, end) of batches that were not compared with the last time index entry.
type uncheckedRange struct {
	start, end int64
	timestamp  int64 // of that entry
}

// A confirmation says whether the cached largest timestamp is known to be correct.
type confirmation struct {
	loaded    bool
	stale     bool // a verification or the last clean shutdown has seen a larger timestamp
	unchecked uncheckedRange
}

func (c confirmation) complete() bool {
	return c.loaded && !c.stale && c.unchecked.start >= c.unchecked.end
}

// TimestampConfirmed reports whether LargestTimestamp now returns the result of ConfirmedTimestamp. It does no I/O.
func (s *Segment) TimestampConfirmed() bool { return s.stamps.confirmation().complete() }

// ConfirmedTimestamp is LargestTimestamp for a caller that destroys records because of the result. No batch outside the
// corrupt ranges has a larger timestamp. With unordered timestamps the first call may read the whole segment, so the
// caller must hold no lock that a request needs. A stale time index is rebuilt.
func (s *Segment) ConfirmedTimestamp() (int64, error) {
	for !s.TimestampConfirmed() { // a truncation can cancel the rebuild
		if err := s.confirmTimestamp(); err != nil {
			return 0, err
		}
	}
	return s.LargestTimestamp()
}

func (s *Segment) confirmTimestamp() error {
	if _, err := s.loadMax(); err != nil {
		return err
	}
	generation := s.indexGeneration()
	c := s.stamps.confirmation()
	if c.complete() {
		return nil
	}
	if !c.stale {
		larger, err := s.hasLarger(c.unchecked)
		if err != nil {
			return err
		}
		if !larger {
			s.stamps.learnChecked()
			return nil
		}
	}
	return s.rebuildGeneration(generation, toNewFiles, nil)
}

// hasLarger reports whether a batch in r exceeds its timestamp. An invalid header hides the batches after it, so the
// scan is repeated once the corrupt ranges are quarantined. Without quarantine, those batches cannot be found.
func (s *Segment) hasLarger(r uncheckedRange) (bool, error) {
	f, err := s.log.acquire()
	if err != nil {
		return false, err
	}
	defer f.release()
	_, larger, err := s.findLarger(f, r)
	if !isBadFrame(err) {
		return larger, err
	}
	if _, err := s.health.verifyAll(&s.files, f, nil); err != nil {
		return false, err
	}
	r.start = 0 // a corrupt length may have led to the old start
	_, larger, err = s.findLarger(f, r)
	if isBadFrame(err) {
		return false, nil
	}
	return larger, err
}

// findLarger reads the batch headers in r until one exceeds its timestamp, and skips quarantined ranges. stop is the
// position that it has reached. See scanner.at for the errors.
func (s *Segment) findLarger(f *openFile, r uncheckedRange) (stop int64, found bool, err error) {
	sc := s.scanner(f)
	defer sc.release()
	for stop = r.start; stop < min(r.end, sc.limit); {
		fr, err := sc.at(stop)
		if err != nil {
			return stop, false, err
		}
		if fr.maxTimestamp > r.timestamp && fr.magic > 0 {
			return stop, true, nil
		}
		stop = fr.end()
	}
	return stop, false, nil
}

// maybeQueueStaleTimeIndex queues a rebuild if the time index is known to lack the largest timestamp.
func (s *Segment) maybeQueueStaleTimeIndex() {
	if !s.stamps.confirmation().stale || !s.defersRebuilds() {
		return
	}
	idx, _, err := s.loadIndexes()
	if err == nil { // otherwise the next use of the indexes rebuilds them or reports the error
		s.rebuildLater(idx)
	}
}

func (s *Segment) indexGeneration() int {
	s.index.Lock()
	defer s.index.Unlock()
	return s.index.generation
}
