package segment

import "sync"

// timestamps caches the largest and the first timestamp of a segment.
type timestamps struct {
	sync.Mutex
	max        maxTimestamp
	maxKnown   bool
	first      int64
	firstKnown bool
	shown      shownMax

	// recalled is the largest timestamp as of the last clean shutdown, or 0. It does not replace loading max, which
	// also verifies the time index that appends and lookups rely on.
	recalled int64

	verified  int64          // the largest timestamp that a verification has seen, or 0
	unchecked uncheckedRange // empty if this process has computed max
}

// A maxTimestamp is the largest timestamp of a segment, in ms, and the last offset of the batch
// that has it.
type maxTimestamp struct {
	timestamp, offset int64

	// indexOnly is true if only the time index has the timestamp, because the message was stored in format v0. No
	// record carries the timestamp then, and it cannot be verified.
	indexOnly bool
}

// A shownMax is the largest timestamp in the batch headers before position, and the last offset before it.
type shownMax struct {
	max      maxTimestamp
	position int64
	last     int64
}

// unknownMax stands for a segment without timestamps.
func unknownMax(base int64) maxTimestamp { return maxTimestamp{timestamp: -1, offset: base} }

// begin initializes t for an empty segment that is not shared yet.
func (t *timestamps) begin(base int64) {
	t.max = unknownMax(base)
	t.maxKnown = true
}

// add accounts for a newly appended batch.
func (t *timestamps) add(f frame) {
	t.Lock()
	defer t.Unlock()
	if f.maxTimestamp > t.max.timestamp {
		t.max = maxTimestamp{timestamp: f.maxTimestamp, offset: f.last}
	}
}

// largest returns the largest timestamp, if it is known.
func (t *timestamps) largest() (m maxTimestamp, known bool) {
	t.Lock()
	defer t.Unlock()
	return t.max, t.maxKnown
}

// set replaces the largest timestamp, after a truncation or recovery.
func (t *timestamps) set(m maxTimestamp) {
	t.Lock()
	defer t.Unlock()
	t.max = m
	t.maxKnown = true
}

// truncate clears the values other than max that may describe batches at or after position.
func (t *timestamps) truncate(position int64) {
	t.Lock()
	defer t.Unlock()
	t.firstKnown = false
	t.shown = shownMax{}
	t.recalled = 0
	t.verified = 0
	t.unchecked.end = min(t.unchecked.end, position)
}

// learn stores the largest timestamp unless it is already known.
func (t *timestamps) learn(m maxTimestamp, unchecked uncheckedRange) {
	t.Lock()
	defer t.Unlock()
	if !t.maxKnown {
		t.max = m
		t.maxKnown = true
		t.unchecked = unchecked
	}
}

// learnRebuilt accounts for the largest timestamp that an index rebuild has found in all batches. It never lowers max,
// which may belong to a concurrent append or to a batch that has become corrupt.
func (t *timestamps) learnRebuilt(m maxTimestamp) {
	t.Lock()
	defer t.Unlock()
	if !t.maxKnown || m.timestamp > t.max.timestamp {
		t.max = m
		t.maxKnown = true
	}
	t.recalled = 0
	t.verified = 0
	t.unchecked = uncheckedRange{}
}

// learnVerified accounts for the timestamp of a batch that has passed a verification.
func (t *timestamps) learnVerified(timestamp int64) {
	t.Lock()
	defer t.Unlock()
	t.verified = max(t.verified, timestamp)
}

// learnChecked records that no batch in the unchecked range has a larger timestamp.
func (t *timestamps) learnChecked() {
	t.Lock()
	defer t.Unlock()
	t.unchecked = uncheckedRange{}
}

// confirmation returns what is known about the correctness of max.
func (t *timestamps) confirmation() confirmation {
	t.Lock()
	defer t.Unlock()
	stale := t.maxKnown && max(t.recalled, t.verified) > max(t.max.timestamp, 0)
	return confirmation{loaded: t.maxKnown, stale: stale, unchecked: t.unchecked}
}

// forgetMax clears the largest timestamp, so that it is loaded again.
func (t *timestamps) forgetMax() {
	t.Lock()
	defer t.Unlock()
	t.maxKnown = false
	t.recalled = 0
	t.shown = shownMax{}
}

// shownSoFar returns the value stored by learnShown. Its position is 0 if there is none.
func (t *timestamps) shownSoFar() shownMax {
	t.Lock()
	defer t.Unlock()
	return t.shown
}

// learnShown stores m if it covers more of the file than the stored value.
func (t *timestamps) learnShown(m shownMax) {
	t.Lock()
	defer t.Unlock()
	if m.position > t.shown.position {
		t.shown = m
	}
}

// ofFirst returns the largest timestamp of the first batch, if it is known.
func (t *timestamps) ofFirst() (timestamp int64, known bool) {
	t.Lock()
	defer t.Unlock()
	return t.first, t.firstKnown
}

func (t *timestamps) learnFirst(timestamp int64) {
	t.Lock()
	defer t.Unlock()
	t.first = timestamp
	t.firstKnown = true
}

// KnownTimestamp returns the largest timestamp of the segment's records if that takes no I/O, and otherwise 0.
func (s *Segment) KnownTimestamp() int64 {
	t := &s.stamps
	t.Lock()
	defer t.Unlock()
	switch {
	case !t.maxKnown:
		return t.recalled
	case t.max.indexOnly:
		return 0
	}
	return max(t.max.timestamp, t.recalled)
}

// RecallTimestamp restores a result of KnownTimestamp for a segment that has not changed since, so that retention need
// not open its files until it expires.
func (s *Segment) RecallTimestamp(timestamp int64) {
	s.stamps.Lock()
	defer s.stamps.Unlock()
	s.stamps.recalled = timestamp
}
