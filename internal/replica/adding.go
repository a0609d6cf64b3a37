package replica

import (
	"maps"
	"slices"
	"sync"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// addingReplicas lets the copy of a compacted log continue after a restart. It has the leader epoch in which each
// replica that a reassignment is adding has begun to follow. The removal of a replica raises the leader epoch. So if
// the epoch is the same after a restart, the replica has stayed assigned, and the others have kept their tombstones for
// it.
//
// An entry that is missing or out of date only costs a new copy.
type addingReplicas struct {
	atStartup func() map[topic.Partition]int64
	stored    map[topic.Partition]int64 // only storeAdding uses it; nil before its first call

	mu     sync.Mutex
	epochs map[topic.Partition]int64
}

// followedBeforeStartup reports whether a replica was already being copied in a leader epoch when the broker stopped.
func (a *addingReplicas) followedBeforeStartup(id topic.Partition, leaderEpoch int32) bool {
	epoch, listed := a.atStartup()[id]
	return listed && epoch == int64(leaderEpoch)
}

func (a *addingReplicas) add(id topic.Partition, leaderEpoch int32) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.epochs == nil {
		a.epochs = map[topic.Partition]int64{}
	}
	a.epochs[id] = int64(leaderEpoch)
}

// storeAdding drops the replicas whose reassignment has ended, and stores the list if it has changed.
func (m *Manager) storeAdding() {
	a := &m.adding
	if a.stored == nil {
		a.stored = a.atStartup()
	}
	a.mu.Lock()
	maps.DeleteFunc(a.epochs, func(id topic.Partition, _ int64) bool {
		p, err := m.Partition(id)
		return err != nil || !slices.Contains(p.State().assigned.AddingReplicas, m.o.NodeID)
	})
	list := map[topic.Partition]int64{}
	maps.Copy(list, a.epochs)
	a.mu.Unlock()
	if maps.Equal(list, a.stored) {
		return
	}
	if err := m.o.Logs.StoreReplicaList(checkpoint.AddingReplicas, list); err != nil {
		m.o.Logger.Debug("cannot store which replicas are being added; retrying", "err", err)
		return
	}
	a.stored = list
}
