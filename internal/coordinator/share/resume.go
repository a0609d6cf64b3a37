package share

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator/sharestate"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
)

// This file resumes dead letters after a restart or a change of leader. Only a member's fetch would otherwise load their partition.

const (
	// checkInterval lets the changes of one failover collect, and is the backoff after a failure.
	checkInterval = time.Second

	// checkMax keeps a share coordinator that is down from delaying the partitions of the others for long.
	checkMax = 2 * time.Second
)

// uncheckedLetters holds the partitions whose stored states may have dead letters that nothing is writing.
type uncheckedLetters struct {
	added chan struct{} // holds a value after an addition

	mu  sync.Mutex // no other lock is taken while it is held
	ids map[ID]bool
}

func (u *uncheckedLetters) take() []ID {
	u.mu.Lock()
	defer u.mu.Unlock()
	ids := slices.Collect(maps.Keys(u.ids))
	u.ids = nil
	return ids
}

// CheckLetters has ResumeLetters look for dead letters in a partition that this broker may lead. It does not block.
func (m *Manager) CheckLetters(id ID) {
	u := &m.unchecked
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.ids == nil {
		u.ids = map[ID]bool{}
	}
	u.ids[id] = true
	select {
	case u.added <- struct{}{}:
	default:
	}
}

// ResumeLetters serves the calls of CheckLetters until ctx ends. It requires Options.DeadLetters.
func (m *Manager) ResumeLetters(ctx context.Context) {
	for {
		select {
		case <-m.unchecked.added:
		case <-ctx.Done():
			return
		}
		if backoff.Sleep(ctx, checkInterval) != nil {
			return
		}
		ids := m.unchecked.take()
		for _, group := range m.o.DeadLetters.Groups() {
			for _, id := range ids {
				if ctx.Err() == nil && !m.resume(ctx, group, id) {
					m.CheckLetters(id)
				}
			}
		}
	}
}

// resume loads a share partition if its stored state has dead letters. It reports false if it cannot tell yet.
func (m *Manager) resume(ctx context.Context, groupID string, id ID) (isSettled bool) {
	source, epoch, err := m.leader(id)
	key := sharestate.Key{Group: groupID, TopicID: id.TopicID, Partition: id.Partition}
	if err != nil || m.hasInstance(key) { // an instance that ends with letters calls CheckLetters
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, checkMax)
	defer cancel()
	s, err := m.o.States.Summary(ctx, key) // most groups do not read the partition, and this is the cheaper request
	if err == nil && s.StartOffset >= 0 {
		s, err = m.o.States.Read(ctx, key, epoch)
	}
	if isGone, err := stateError(err); err != nil {
		return isGone
	}
	if slices.ContainsFunc(s.Batches, func(b sharestate.Batch) bool { return b.State == archiving }) {
		m.loadForLetters(key, source, epoch)
	}
	return true
}

func (m *Manager) hasInstance(key sharestate.Key) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.partitions[key] != nil
}

// loadForLetters starts a share partition. If its group has no session, the partition ends when its letters are written.
func (m *Manager) loadForLetters(key sharestate.Key, source Source, epoch int32) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed || m.partitions[key] != nil {
		return
	}
	g := m.groups[key.Group]
	hasSessions := g != nil
	if !hasSessions {
		g = &group{m: m, id: key.Group, partitions: map[ID]*partition{}}
	}
	p := newPartition(g, key, source, epoch)
	p.retired.Store(!hasSessions)
	m.partitions[key], g.partitions[ID{key.TopicID, key.Partition}] = p, p
	m.running.Go(func() { p.run(nil) })
}
