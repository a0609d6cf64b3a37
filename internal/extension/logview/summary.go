package logview

import "time"

// A Summary lists the oldest and the newest segments one by one, and merges the others into ranges.
const (
	oldestListed = 100
	newestListed = 500
	rangesMax    = 400
)

// A Summary reduces any number of segments to a list of limited length.
type Summary struct {
	Segments []Segment
	Count    int
	Bytes    int64

	expected, perRange int
}

// NewSummary returns a Summary for about the expected number of segments, and not more.
func NewSummary(expected int) *Summary {
	return &Summary{expected: expected, perRange: (expected - oldestListed - newestListed + rangesMax - 1) / rangesMax}
}

// Add appends one segment.
func (m *Summary) Add(s Segment) {
	index := m.Count
	m.Count, m.Bytes, s.Count = m.Count+1, m.Bytes+s.Bytes, 1
	if index > oldestListed && index < m.expected-newestListed {
		if last := &m.Segments[len(m.Segments)-1]; last.Count < m.perRange && last.Local == s.Local && last.Remote == s.Remote && !s.Active {
			last.End, last.Count, last.Bytes, last.Corrupt = s.End, last.Count+1, last.Bytes+s.Bytes, last.Corrupt || s.Corrupt
			if s.Newest.After(last.Newest) {
				last.Newest = s.Newest
			}
			if s.Arrived.After(last.Arrived) {
				last.Arrived = s.Arrived
			}
			return
		}
	}
	m.Segments = append(m.Segments, s)
}

// SetExpiry sets when retention.ms expires each segment that ends after from. Retention deletes from the oldest segment on,
// so a segment does not expire before the earlier ones.
func SetExpiry(segments []Segment, from int64, r Retention) {
	var newest, arrived time.Time
	for i := range segments {
		if s := &segments[i]; s.End > from && (s.Bytes > 0 || !s.Active) {
			if s.Newest.After(newest) {
				newest = s.Newest
			}
			if s.Arrived.After(arrived) {
				arrived = s.Arrived
			}
			s.Expires = after(after(newest, r.Ms), 1)
			stayed := after(after(arrived, r.StayMs), 1)
			neverExpires := s.Expires.IsZero() && !newest.IsZero()
			if !neverExpires && stayed.After(s.Expires) {
				s.Expires = stayed
			}
		}
	}
}
