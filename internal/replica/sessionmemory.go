package replica

import (
	"cmp"
	"time"
)

// The number of slots does not limit the memory of fetch sessions, because each can have 100,000 partitions, and those
// need not even exist. A session that does not fit is not kept, and its client continues with full fetch requests.

const (
	sessionPartitionBytes = 400  // the memory of a partition in a session
	sessionTopicBytes     = 400  // that of a topic without its name
	sessionBytes          = 1024 // that of an empty session
	sessionVacancyBytes   = 64   // what a forgotten partition leaves behind

	// connectionSessionsBytesMax is the memory of consumers' sessions above which connections get none, if there is no
	// other limit.
	connectionSessionsBytesMax = 256 << 20

	// sessionMissingBytesMax limits what the sessions of one kind hold for partitions that are not on this broker.
	sessionMissingBytesMax = 64 << 20
)

// A sessionMemory is the memory of one session, or of all sessions of consumers or of followers.
type sessionMemory struct {
	all     int64
	missing int64 // the part for partitions that are not on this broker
}

// memory estimates what a session holds. The caller owns the session.
func (s *Session) memory() sessionMemory {
	topicCount := len(s.byName) + len(s.byID)
	m := sessionMemory{all: int64(sessionBytes + len(s.rack))}
	m.all += int64(s.count*sessionPartitionBytes + topicCount*sessionTopicBytes)
	m.all += int64(s.peak-s.count) * sessionVacancyBytes // maps and lists do not shrink
	var counted *sessionTopic
	for _, f := range s.active { // a partition that is missing is never idle
		if f.partition != nil {
			continue
		}
		m.missing += sessionPartitionBytes
		if t := f.session.topic; t != counted { // its name can have any length
			counted = t
			m.all += int64(len(t.name))
			m.missing += int64(sessionTopicBytes + len(t.name))
		}
	}
	return m
}

// Memory returns the estimated memory of the sessions of consumers and of followers.
func (c *Sessions) Memory() (consumers, followers int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.ofConsumers.all, c.mu.ofFollowers.all
}

// totalLocked returns the memory of the sessions of the same kind as s. Consumers cannot crowd out followers.
func (c *Sessions) totalLocked(s *Session) *sessionMemory {
	if s.privileged {
		return &c.mu.ofFollowers
	}
	return &c.mu.ofConsumers
}

func (c *Sessions) chargeLocked(s *Session, m sessionMemory) {
	total := c.totalLocked(s)
	total.all += m.all - s.charged.all
	total.missing += m.missing - s.charged.missing
	s.charged = m
}

// SetBytesMax changes SessionOptions.BytesMax. A session that no longer fits ends when it changes its size.
func (c *Sessions) SetBytesMax(bytes int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.o.BytesMax = bytes
}

// fitsLocked reports whether a session may hold m. If necessary it first evicts the sessions that are no longer used,
// and then those of connections.
func (c *Sessions) fitsLocked(s *Session, m sessionMemory, now time.Time) bool {
	limit := c.o.BytesMax
	if s.ofConnection { // it saves less than a session with an ID, and must leave room for those
		limit = cmp.Or(limit/2, connectionSessionsBytesMax)
	}
	fits := func() bool {
		total := c.totalLocked(s)
		allFits := limit == 0 || total.all+m.all-s.charged.all <= limit
		missingFits := total.missing+m.missing-s.charged.missing <= sessionMissingBytesMax
		return allFits && missingFits
	}
	if fits() || s.ofConnection { // the session of a connection evicts no other
		return fits()
	}
	for other, usage := range c.all {
		unused := !usage.busy && now.Sub(usage.lastUsed) > c.o.EvictionAge
		if other != s && unused {
			c.removeLocked(other)
			c.mu.evictions++
		}
	}
	for _, other := range c.byConnection.Range {
		// These sessions belong to consumers, so they free nothing for a follower. Nor can they make room for a session
		// that exceeds the limit by itself.
		evictionCannotHelp := s.privileged || m.all > limit
		if evictionCannotHelp || fits() {
			break
		}
		c.removeLocked(other.(*Session))
	}
	return fits()
}
