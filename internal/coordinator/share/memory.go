package share

import (
	"fmt"
	"unsafe"

	"github.com/gregor-kafka/gregor/internal/coordinator/sharestate"
	"github.com/gregor-kafka/gregor/internal/support/statebudget"
)

// This file limits the memory of sessions, share partitions and records in flight.
//
// A share partition is counted from when a session of its group lists it until the group's last session ends. The
// session can then be rejected as a whole, with an error that clients retry, and a load never fails for lack of memory.

// The estimates, which TestMemoryEstimate compares with the heap.
const (
	sessionBytes          = 2000
	sessionPartitionBytes = 200
	loadedBytes           = 6 << 10 // a partition with its goroutine, without the spans of its window
	spanBytes             = int(unsafe.Sizeof(span{}))
	rangeBytes            = int(unsafe.Sizeof(Range{}))
)

// crowdedSpans is the number of spans from which a window takes no new records while the memory is full.
const crowdedSpans = 64

// count counts memory that the manager has gained, or with a negative number has dropped.
func (m *Manager) count(bytes int64) {
	m.counted.Add(bytes)
	m.o.Memory.Add(bytes)
}

// isAssured reports whether the manager may gain so many bytes even if the account is full. The account also has the
// share coordinator's state, which stays until its groups are deleted, and must not keep existing groups from fetching.
func (m *Manager) isAssured(bytes int64) bool {
	return m.counted.Load()+bytes <= 2*m.o.Memory.Headroom()
}

// NoteJoin tells the account who has joined a share group with these topics, so that health can name that client. The
// share coordinator stores the state of a new group, but never learns for whom.
func (m *Manager) NoteJoin(by statebudget.Creator, topics []string) {
	img := m.o.Metadata()
	partitions := 0
	for _, name := range topics {
		if t := img.Topic(name); t != nil {
			partitions += len(t.Partitions)
		}
	}
	_ = m.o.Memory.Admit(int64(partitions*sharestate.EntryBytes), by) // only the share coordinator knows what is new
}

// bytes returns the memory of the session if it has so many partitions.
func (s *Session) bytes(groupID string, partitions int) int64 {
	names := len(groupID) + len(s.member.ID) + len(s.member.ClientID)
	return int64(sessionBytes + names + sessionPartitionBytes*partitions)
}

// hosted returns the partitions of entries that this broker has a replica of.
func (m *Manager) hosted(entries []*entry) (ids []ID) {
	for _, e := range entries {
		if _, err := m.o.Source(e.id); err == nil {
			ids = append(ids, e.id)
		}
	}
	return ids
}

// admit returns an error unless a session of g may grow by so many bytes, and load the share partitions in ids. It
// reserves the memory of those. It requires mu.
func (m *Manager) admit(g *group, member *Member, bytes int64, ids []ID) error {
	for _, id := range ids {
		if !g.reserved[id] {
			bytes += loadedBytes
		}
	}
	if bytes > 0 {
		by := statebudget.Creator{Principal: member.Principal, ClientID: member.ClientID}
		if err := m.o.Memory.Admit(bytes, by); err != nil && !m.isAssured(bytes) {
			m.o.Memory.Warn(m.o.Logger, err, by)
			return fmt.Errorf("%w: %v", ErrSessionLimit, err)
		}
	}
	for _, id := range ids {
		g.reserve(id)
	}
	return nil
}

// reserve counts a share partition of the group, unless it is counted already. It requires Manager.mu.
func (g *group) reserve(id ID) {
	if !g.reserved[id] {
		g.reserved[id] = true
		g.m.count(loadedBytes)
	}
}

// removeGroup forgets a group whose last session has ended. It requires mu.
func (m *Manager) removeGroup(g *group) {
	delete(m.groups, g.id)
	m.count(-loadedBytes * int64(len(g.reserved)))
	g.reserved = nil
}

// countWindow counts the memory of the records in flight, and keeps a crowded window from growing. It requires mu.
func (p *partition) countWindow() {
	if p.ctx.Err() != nil {
		return // the goroutine gives back what is counted
	}
	w := &p.window
	bytes := int64(spanBytes*(cap(w.spans)+cap(w.scratch)) + rangeBytes*cap(w.spans)) // offers has a range for each span
	if p.retired.Load() {
		bytes += loadedBytes // no session reserves it any more, but its dead letters can keep it loaded
	}
	if bytes != p.counted {
		p.m.count(bytes - p.counted)
		p.counted = bytes
	}
	account := p.m.o.Memory
	w.crowded = len(w.spans) >= crowdedSpans && account.Used() > account.Limit() && !p.m.isAssured(0)
}
