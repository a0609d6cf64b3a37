package replica

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// A log that has records of a leader epoch that the metadata does not know shows that the metadata has gone back. The
// ISR may then name replicas that lack committed records, and new leaders reuse epochs, which hides where logs diverge.
// Such a replica stops: it is offline and its log stays as it is, until a recovery has raised the epochs.

// A rollbackError is the reason why a replica has stopped.
type rollbackError struct{ logEpoch int32 }

func (e *rollbackError) Error() string {
	return fmt.Sprintf(
		"the log, which ends in leader epoch %d, is newer than the cluster metadata, so the replica has stopped to keep its records; run gregor cluster recover",
		e.logEpoch)
}

func (e *rollbackError) Unwrap() error { return ErrOffline }

// stopAfterRollback stops a replica whose log shows a rollback, or did so before a restart. An only replica continues,
// because no leader can truncate it.
func (p *Partition) stopAfterRollback(log *commitlog.Log, mp *metadata.Partition) {
	stored, listed := p.topic.manager.stoppedAtStartup()[p.ID()]
	// Elections may have overtaken the log's epoch since it stopped, so only the stored list still shows the rollback.
	// An entry does not apply to a log that has changed since, nor after a recovery.
	isListedLog := listed && int64(log.LastRecordEpoch()) == stored
	wasStopped := isListedLog && !metadata.RecoveredSince(mp.LeaderEpoch, int32(stored))
	replicated := len(mp.Replicas) > 1
	if wasStopped || replicated && log.HasRecordsAfter(mp.LeaderEpoch) {
		p.stop(log, mp)
	}
}

// stop takes the replica offline, and returns the error that its requests get from now on.
func (p *Partition) stop(log *commitlog.Log, mp *metadata.Partition) error {
	m := p.topic.manager
	err := &rollbackError{log.LastRecordEpoch()}
	if p.rollback.Swap(err) == nil { // a replica that has already stopped must not be counted twice
		m.stopped.count(p.topic.Name, 1)
		p.wakeFetches()
	}
	m.o.Logger.Error("replica has stopped, because the cluster metadata has gone back",
		"partition", p.ID(),
		"leader epoch in the metadata", mp.LeaderEpoch,
		"err", err)
	return err
}

// resumeIfRecovered lets a stopped replica continue once no leader can reuse the epochs of its log.
func (p *Partition) resumeIfRecovered(mp *metadata.Partition) {
	if e := p.rollback.Load(); e != nil && metadata.RecoveredSince(mp.LeaderEpoch, e.logEpoch) {
		p.rollback.Store(nil)
		p.topic.manager.stopped.count(p.topic.Name, -1)
	}
}

// HasStopped reports whether any replica is stopped.
func (m *Manager) HasStopped() bool { return len(m.StoppedTopics()) > 0 }

// StoppedTopics returns the topics that have a stopped replica, in order. It takes no lock, and the caller must not
// modify the list.
func (m *Manager) StoppedTopics() []string {
	if names := m.stopped.names.Load(); names != nil {
		return *names
	}
	return nil
}

// stoppedTopics counts the stopped replicas of each topic.
//
// Invariant: names has the sorted keys of replicas, and no count is zero. A published list is never modified.
type stoppedTopics struct {
	names atomic.Pointer[[]string]

	mu       sync.Mutex
	replicas map[string]int
}

func (s *stoppedTopics) count(name string, change int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.replicas == nil {
		s.replicas = map[string]int{}
	}
	before := len(s.replicas)
	s.replicas[name] += change
	if s.replicas[name] == 0 {
		delete(s.replicas, name)
	}
	if len(s.replicas) != before { // a topic was added or removed
		s.names.Store(new(slices.Sorted(maps.Keys(s.replicas))))
	}
}

// stoppedEpochs returns the last leader epoch in the log of each stopped replica.
func (m *Manager) stoppedEpochs() map[topic.Partition]int64 {
	if !m.HasStopped() {
		return nil
	}
	list := map[topic.Partition]int64{}
	m.Partitions(func(p *Partition) {
		if e := p.rollback.Load(); e != nil {
			list[p.ID()] = int64(e.logEpoch)
		}
	})
	return list
}

// StoppedByRollback returns the number of stopped replicas, and the highest leader epoch in their logs.
func (m *Manager) StoppedByRollback() (count int, highestLogEpoch int32) {
	for _, epoch := range m.stoppedEpochs() {
		count++
		highestLogEpoch = max(highestLogEpoch, int32(epoch))
	}
	return count, highestLogEpoch
}

// storeStopped stores the list of stopped replicas if it differs from stored, and returns what is stored afterwards.
// Later elections raise the epochs in the metadata, so a restart could not find these replicas again.
func (m *Manager) storeStopped(stored map[topic.Partition]int64) map[topic.Partition]int64 {
	list := m.stoppedEpochs()
	if maps.Equal(list, stored) {
		return stored
	}
	if err := m.o.Logs.StoreReplicaList(checkpoint.StoppedReplicas, list); err != nil {
		m.o.Logger.Warn("cannot store which replicas a rollback has stopped; retrying", "err", err)
		return stored
	}
	return list
}
