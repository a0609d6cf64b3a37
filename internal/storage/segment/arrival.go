package segment

import "time"

// The modification time of a .log file shows when the broker got the last batch in it. Code that rewrites a segment
// without adding records keeps that time. A copy on another broker or disk has a later one, which only delays deletion.

// NoteAppend records that the caller is about to append at the given time of its clock, in ms.
func (s *Segment) NoteAppend(nowMs int64) { s.appendedMs.Store(nowMs) }

// NoteProduced records that a producer has sent the last batch.
func (s *Segment) NoteProduced() { s.produced.Store(true) }

// Produced reports whether a producer has sent batches since the segment was opened, so that it is not just a copy.
func (s *Segment) Produced() bool { return s.produced.Load() }

// LastAppend returns a time in ms at which the segment had all its batches, and which is not after now. It does no I/O.
func (s *Segment) LastAppend(now time.Time) int64 { return min(s.appendedMs.Load(), now.UnixMilli()) }

// Arrival returns when the broker got the last batch of the segment, in ms. That is the time of the file, unless it is
// in the future. Such a time comes from a wrong clock, and might keep the segment for years. It is replaced by the time
// of the last append, or else by the time of the first call.
func (s *Segment) Arrival(now time.Time) (int64, error) {
	appended := s.appendedMs.Load()
	modified, err := s.ModTime()
	if err != nil {
		return 0, err
	}
	if !modified.After(now) {
		return modified.UnixMilli(), nil
	}
	s.appendedMs.CompareAndSwap(appended, min(appended, now.UnixMilli())) // fails after a concurrent append
	return s.LastAppend(now), nil
}
