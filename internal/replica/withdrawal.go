package replica

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// offlineInterval is how often the Manager checks for replicas without a usable log.
const offlineInterval = time.Second

// mayHaveOffline reports whether findOffline has anything to find or to clear. If so, the caller must call it.
func (m *Manager) mayHaveOffline() bool {
	// The flag is cleared first, in every call. A replica can stop or recover without setting it.
	return m.unusableLog.Swap(false) || m.HasStopped() || len(m.Offline()) > 0
}

// findOffline records the replicas whose log is missing or has failed. It also retries the creation of logs that failed
// for lack of disk space or file descriptors, which no fetcher does for a withdrawn replica. It skips closed logs,
// which are being moved or deleted or are in an offline directory.
func (m *Manager) findOffline() {
	var offline map[topic.Partition]error
	m.Partitions(func(p *Partition) {
		if _, err := p.Log(); err != nil && !errors.Is(err, commitlog.ErrClosed) {
			if offline == nil {
				offline = map[topic.Partition]error{}
			}
			if p.Withheld() {
				err = fmt.Errorf("%w: %w", err, errSuperseded)
			} else if mp := m.Image().Partition(p.ID()); mp != nil && m.isOnlyReplicaWithoutDisk(mp) {
				err = fmt.Errorf("%w: %w", err, ErrOnlyDiskMissing)
			}
			offline[p.ID()] = err
		}
	})
	m.offline.Store(&offline)
}

// Offline returns the replicas that had no usable log at the last check, with the reasons. The caller must not change
// the map.
func (m *Manager) Offline() map[topic.Partition]error {
	if offline := m.offline.Load(); offline != nil {
		return *offline
	}
	return nil
}

// withdrawn reports whether a broker's replica is out of the ISR because of its disk.
func (s *PartitionState) withdrawn(broker int32) bool {
	dir, _ := s.assigned.Directory(broker)
	return dir == uuid.Lost && !slices.Contains(s.ISR, broker)
}

// FetchWhileWithdrawn sets whether this broker's replica of a partition fetches while it is withdrawn. By default it does
// not, because a Kafka leader would add it to the ISR of an idle partition again. The call does not wait for the disk.
func (m *Manager) FetchWhileWithdrawn(id topic.Partition, fetch bool) {
	p, err := m.Partition(id)
	if err == nil && p.fetchesWithdrawn.Swap(fetch) != fetch {
		m.fetchers.follow(p)
	}
}

// idlesWithdrawn reports whether this broker's replica is withdrawn in the state s, and does not fetch.
func (p *Partition) idlesWithdrawn(s *PartitionState) bool {
	return s.withdrawn(p.topic.manager.o.NodeID) && !p.fetchesWithdrawn.Load()
}

// Resign ends this broker's leadership of a partition in all leader epochs up to the given one, without waiting for
// Apply. The caller must know that the controller has ended it. Resign takes no lock that an append holds, so it works
// while the disk hangs: requests are rejected, those that wait for a commit fail, and coordinators unload.
func (m *Manager) Resign(id topic.Partition, topicID uuid.UUID, leaderEpoch int32) {
	p, err := m.Partition(id)
	if err != nil || p.TopicID() != topicID { // a topic that was recreated under the same name has its own epochs
		return
	}
	if !p.raiseLeadsFrom(leaderEpoch + 1) { // an earlier call has covered this epoch
		return
	}
	// The broker may already follow, or lead in a later epoch.
	if p.resigned(p.State()) {
		p.tenure.Add(1) // fails the requests that wait for a commit, even if this broker is elected again
		m.announce(p)
		p.wakeAll()
	}
}

// raiseLeadsFrom raises leadsFrom to epoch, and reports whether it was lower. It takes no lock, and concurrent calls
// leave the highest of their epochs.
func (p *Partition) raiseLeadsFrom(epoch int32) bool {
	for from := p.leadsFrom.Load(); from < epoch; from = p.leadsFrom.Load() {
		if p.leadsFrom.CompareAndSwap(from, epoch) {
			return true
		}
	}
	return false
}

// Resigned reports whether Resign has ended the leadership of a partition that this broker leads according to its
// metadata.
func (m *Manager) Resigned(id topic.Partition) bool {
	p, err := m.Partition(id)
	return err == nil && p.resigned(p.State())
}

// resigned reports whether s is a leadership that Resign has ended.
func (p *Partition) resigned(s *PartitionState) bool {
	from := p.leadsFrom.Load()
	return from > 0 && s.Leading && s.LeaderEpoch < from
}
