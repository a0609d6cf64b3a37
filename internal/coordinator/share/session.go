package share

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/purgatory"
)

// The session epochs that open and close a session.
const (
	InitialEpoch = 0
	FinalEpoch   = -1
)

const (
	// sessionPartitionsMax limits the partitions of all sessions together. Each takes about 200 bytes.
	sessionPartitionsMax = 1 << 20
	// unknownPartitionsMax is how many more partitions a session may have than the cluster.
	unknownPartitionsMax = 1000
)

// A Session holds the partitions that one member fetches from this broker. It ends with the connection that opened it.
// Its methods are safe for concurrent use. (Kafka class ShareSession.)
type Session struct {
	group  *group
	member *Member

	entries atomic.Pointer[[]*entry] // replaced under mu
	reader  sessionReader
	closed  atomic.Bool // set under Manager.mu

	// Guarded by Manager.mu.
	size     int         // its share of Manager.sessionPartitions
	unfollow func() bool // stops watching the connection

	mu    sync.Mutex
	epoch int32 // of the next request
	index map[ID]*entry
}

// An entry is a partition of a session.
type entry struct {
	id        ID
	partition atomic.Pointer[partition] // the one that the last fetch used
	reported  atomic.Int32              // what the client last heard about it; 0 for nothing

	// The fetch that holds sessionReader.busy owns these.
	watch purgatory.Watch
	idle  bool
	turn  int64 // partitions are read in this order
}

const (
	reportedOK = iota + 1
	reportedError
)

// Open starts a session whose next epoch is 1, and closes it when conn ends. It replaces the member's previous session,
// whose locks stay valid.
func (m *Manager) Open(conn context.Context, groupID string, member Member, partitions []ID) (*Session, error) {
	s := &Session{member: &member, epoch: 1, index: map[ID]*entry{}}
	s.reader.init()
	added, err := s.additions(m, partitions)
	if err != nil {
		return nil, err
	}
	s.entries.Store(new([]*entry))
	s.update(added, nil)
	hosted := m.hosted(added)

	m.mu.Lock()
	defer m.mu.Unlock()
	g := m.groups[groupID]
	if g == nil {
		g = &group{m: m, id: groupID, sessions: map[string]*Session{}, partitions: map[ID]*partition{}, reserved: map[ID]bool{}}
	}
	old, freed := g.sessions[member.ID], 0
	bytes := s.bytes(groupID, len(added))
	growth := bytes
	switch {
	case m.closed:
		return nil, ErrSessionNotFound
	case old != nil:
		freed = old.size
		growth -= old.bytes(groupID, old.size)
	case int(m.sessions.Load()) >= m.o.MaxSessions:
		return nil, fmt.Errorf("%w: the broker has %d (group.share.max.share.sessions)", ErrSessionLimit, m.sessions.Load())
	}
	if err := m.checkRoom(len(added) - freed); err != nil {
		return nil, err
	}
	if err := m.admit(g, s.member, growth, hosted); err != nil {
		return nil, err
	}
	if old != nil {
		m.remove(old)
	}
	m.count(bytes)
	s.group, s.size = g, len(added)
	m.groups[groupID], g.sessions[member.ID] = g, s
	m.sessions.Add(1)
	m.sessionPartitions += s.size
	s.unfollow = context.AfterFunc(conn, func() {
		if s.Close() {
			m.stats.Disconnects.Add(1)
		}
	})
	m.byMember.Store(memberKey{groupID, member.ID}, s)
	return s, nil
}

// checkRoom requires mu.
func (m *Manager) checkRoom(partitions int) error {
	if m.sessionPartitions+partitions > sessionPartitionsMax {
		return fmt.Errorf("%w: the sessions of a broker can have %d partitions in total", ErrSessionLimit, sessionPartitionsMax)
	}
	return nil
}

// remove requires mu.
func (m *Manager) remove(s *Session) {
	s.closed.Store(true)
	s.unfollow()
	s.detachIfClosed()
	delete(s.group.sessions, s.member.ID)
	m.byMember.Delete(memberKey{s.group.id, s.member.ID})
	m.sessions.Add(-1)
	m.sessionPartitions -= s.size
	m.count(-s.bytes(s.group.id, s.size))
}

// Resume returns a member's session, advances its epoch, and adds and removes partitions. With FinalEpoch it changes
// nothing, and the caller must close the session. On error the session is unchanged.
func (m *Manager) Resume(groupID, member []byte, epoch int32, add, forget []ID) (*Session, error) {
	if epoch == InitialEpoch {
		return nil, fmt.Errorf("%w: only ShareFetch can open a session", ErrSessionEpoch)
	}
	found, _ := m.byMember.Load(memberKey{string(groupID), string(member)})
	s, _ := found.(*Session)
	switch {
	case s == nil:
		return nil, ErrSessionNotFound
	case epoch == FinalEpoch:
		return s, nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if epoch != s.epoch {
		return nil, fmt.Errorf("%w: it is %d, but the session expects %d", ErrSessionEpoch, epoch, s.epoch)
	}
	added, err := s.additions(m, add)
	if err == nil && len(added)+len(forget) > 0 {
		if err = s.resize(len(s.index)+len(added), m.hosted(added)); err == nil {
			s.update(added, forget)
			err = s.resize(len(s.index), nil)
		}
	}
	if err != nil {
		return nil, err
	}
	s.epoch = epoch%math.MaxInt32 + 1
	return s, nil
}

// additions returns entries for the partitions that the session does not have, without duplicates.
func (s *Session) additions(m *Manager, partitions []ID) (added []*entry, _ error) {
	var seen map[ID]bool
	for _, id := range partitions {
		if s.index[id] != nil || seen[id] {
			continue
		}
		if n := len(s.index) + len(added); n >= unknownPartitionsMax && n >= unknownPartitionsMax+m.o.Metadata().NumPartitions() {
			return nil, fmt.Errorf("%w: the session would have over %d partitions that do not exist", ErrSessionLimit, unknownPartitionsMax)
		}
		if seen == nil {
			seen = map[ID]bool{}
		}
		seen[id], added = true, append(added, &entry{id: id})
	}
	return added, nil
}

// resize counts the session with n partitions, and reserves the share partitions in hosted.
func (s *Session) resize(n int, hosted []ID) error {
	m := s.group.m
	m.mu.Lock()
	defer m.mu.Unlock()
	if s.closed.Load() {
		return ErrSessionNotFound
	}
	if err := m.checkRoom(n - s.size); err != nil {
		return err
	}
	growth := int64(sessionPartitionBytes * (n - s.size))
	if err := m.admit(s.group, s.member, growth, hosted); err != nil {
		return err
	}
	m.count(growth)
	m.sessionPartitions, s.size = m.sessionPartitions+n-s.size, n
	return nil
}

// update replaces the list of entries, because a fetch may be reading it.
func (s *Session) update(added []*entry, forget []ID) {
	for _, e := range added {
		s.index[e.id] = e
	}
	for _, id := range forget {
		delete(s.index, id)
	}
	entries := slices.DeleteFunc(slices.Concat(*s.entries.Load(), added), func(e *entry) bool { return s.index[e.id] == nil })
	s.entries.Store(&entries)
}

// Len returns the number of partitions.
func (s *Session) Len() int { return len(*s.entries.Load()) }

// LockDuration returns the group's share.record.lock.duration.ms.
func (s *Session) LockDuration() time.Duration { return s.group.settings().LockDuration }

// Close ends the session and releases the records that its member holds. It reports false if the session had already
// ended. After the last session of a group, the group's share partitions are unloaded, so that the next session sees
// offsets that have been reset.
func (s *Session) Close() bool {
	g, m := s.group, s.group.m
	m.mu.Lock()
	if s.closed.Load() {
		m.mu.Unlock()
		return false
	}
	partitions := slices.Collect(maps.Values(g.partitions))
	m.mu.Unlock()
	for _, p := range partitions { // while the session still keeps them loaded
		p.release(s)
	}

	m.mu.Lock()
	if s.closed.Load() {
		m.mu.Unlock()
		return false
	}
	m.remove(s)
	partitions = nil
	if len(g.sessions) == 0 {
		m.removeGroup(g)
		for _, p := range g.partitions {
			p.retired.Store(true) // before a new session can find it
			partitions = append(partitions, p)
		}
	}
	m.mu.Unlock()
	for _, p := range partitions {
		p.retire()
	}
	return true
}
