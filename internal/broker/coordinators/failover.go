package coordinators

import (
	"cmp"
	"slices"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/statebudget"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// Only the leader of a coordinator's partition holds its state in memory. But in a rolling restart, or after a full stop,
// one broker can lead every partition of which it is a replica. So each leader admits only its part of what the replicas
// can hold.

// stateKinds names the kind of state in each coordinator's topic.
var stateKinds = map[string]statebudget.Kind{
	topic.ConsumerOffsets:  statebudget.Groups,
	topic.TransactionState: statebudget.TransactionalIDs,
	topic.ShareGroupState:  statebudget.ShareState,
}

// partMin is the part of a broker that leads only a few partitions. Keys are spread by a hash, so one large group can
// exceed the even share of such a broker while the cluster is nearly empty.
const partMin = 1.0 / 8

// limitForFailover updates the limits of the coordinators' accounts if a leader, a replica or a heap limit may have changed.
func (cs *Set) limitForFailover(d *metadata.Delta) {
	for name, kind := range stateKinds {
		t := d.After.Topic(name)
		unchanged := d.Before != nil && d.Before.Topic(name) == t && len(d.Brokers) == 0
		if t == nil || unchanged {
			continue
		}
		part, heap := failoverShare(t, cs.opts.NodeID, func(broker int32) int64 {
			return int64(d.After.Broker(broker).FeatureLevel(extension.HeapLimitFeature)) << 20
		})
		account := cs.opts.Pools.State.Account(kind)
		account.SetPart(part)
		account.SetReplicaHeap(heap)
	}
}

// failoverShare returns the part of a broker's limit that the partitions which self leads may use together, and the
// lowest heap limit among their other replicas. heapOf returns 0 for a broker without a limit.
func failoverShare(t *metadata.Topic, self int32, heapOf func(broker int32) int64) (part float64, heap int64) {
	replicas := map[int32]int{}
	for _, p := range t.Partitions {
		for _, broker := range p.Replicas {
			replicas[broker]++
		}
	}
	for _, p := range t.Partitions {
		if p.Leader != self || !slices.Contains(p.Replicas, self) {
			continue
		}
		most := 0 // the number of partitions that the busiest replica may have to load
		for _, broker := range p.Replicas {
			most = max(most, replicas[broker])
			if other := heapOf(broker); broker != self && other > 0 {
				heap = min(cmp.Or(heap, other), other)
			}
		}
		part += 1 / float64(most)
	}
	if part == 0 { // a failover can move nothing away from this broker
		return 1, 0
	}
	return min(max(part, partMin), 1), heap
}
