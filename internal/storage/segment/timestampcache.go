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

	// recalled is the largest timestamp as of the last clean shutdown, or 0. It is used only for retention, and only
	// until max is known. Loading max also verifies the time index, which appends and lookups rely on.
	recalled int64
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
func (t *timestamps) begin(base int64) { t.max, t.maxKnown = unknownMax(base), true }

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

// set replaces the largest timestamp and clears the other cached values, after a truncation or recovery.
func (t *timestamps) set(m maxTimestamp) {
	t.Lock()
	defer t.Unlock()
	t.max, t.maxKnown = m, true
	t.firstKnown = false
	t.shown = shownMax{}
}

// learn stores the largest timestamp unless it is already known.
func (t *timestamps) learn(m maxTimestamp) {
	t.Lock()
	defer t.Unlock()
	if !t.maxKnown {
		t.max, t.maxKnown = m, true
	}
}

// forgetMax clears the largest timestamp, so that it is loaded again.
func (t *timestamps) forgetMax() {
	t.Lock()
	defer t.Unlock()
	t.maxKnown, t.recalled = false, 0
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
	t.first, t.firstKnown = timestamp, true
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
	return max(t.max.timestamp, 0)
}

// RecallTimestamp restores a result of KnownTimestamp for a segment that has not changed since, so that retention need
// not open its files.
func (s *Segment) RecallTimestamp(timestamp int64) {
	s.stamps.Lock()
	defer s.stamps.Unlock()
	s.stamps.recalled = timestamp
}
