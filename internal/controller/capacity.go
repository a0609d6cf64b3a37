package controller

import (
	"maps"
	"math"
	"slices"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// This file keeps new partitions off brokers that lack the memory for them. It rejects nothing that exists: a broker
// loads all of its logs, and takes the replicas of a reassignment or an undelete, because the alternative may be to
// lose them.

// The memory that a broker keeps for each partition (docs/operations.md#sizing-a-broker).
const (
	ReplicaBytes   = 8 << 10 // of its own replicas
	PartitionBytes = 1 << 10 // of the metadata of all partitions in the cluster
)

// stateDivisor gives the partitions a third of the heap limit. The garbage collector needs as much again, and requests
// the rest.
const stateDivisor = 3

// StateBytes returns the memory that the partitions of an image take on a broker.
func StateBytes(img *metadata.Image, broker int32) int64 {
	return ReplicaBytes*int64(img.ReplicaCounts(broker).Replicas) + PartitionBytes*int64(img.NumPartitions())
}

// AnnounceHeapLimit returns the features that a broker adds to its registration for its heap limit, which may be 0 for
// none.
func AnnounceHeapLimit(heap int64) []metadata.BrokerFeature {
	mebibytes := heap >> 20
	// A feature level has 16 bits, so a larger heap is announced as no limit.
	if mebibytes <= 0 || mebibytes > math.MaxInt16 {
		return nil
	}
	return []metadata.BrokerFeature{{Name: extension.HeapLimitFeature, MaxSupportedVersion: int16(mebibytes)}}
}

// UnannouncedHeap returns the value of Heartbeat.HeapLimit for a broker with a heap limit. b may be nil.
func UnannouncedHeap(b *metadata.Broker, heap int64) *int64 {
	now := metadata.Broker{Features: AnnounceHeapLimit(heap)}
	if b == nil || announcedHeap(b) == announcedHeap(&now) {
		return nil
	}
	return &heap
}

// announcedHeap returns the heap limit in a registration, or 0 if it has none or b is nil.
func announcedHeap(b *metadata.Broker) int64 {
	return int64(b.FeatureLevel(extension.HeapLimitFeature)) << 20
}

// HasOtherHeap reports whether a controller's registration, which may be nil, has another heap limit.
func HasOtherHeap(r *metadata.RegisterControllerRecord, heap int64) bool {
	return r != nil && controllerHeap(r) != announcedHeap(&metadata.Broker{Features: AnnounceHeapLimit(heap)})
}

// controllerHeap is announcedHeap for a controller.
func controllerHeap(r *metadata.RegisterControllerRecord) int64 {
	for _, f := range r.Features {
		if f.Name == extension.HeapLimitFeature {
			return int64(f.MaxSupportedVersion) << 20
		}
	}
	return 0
}

// changeHeapLimit returns the record that amends a registration, if heap is not nil and differs. The broker keeps its
// epoch and its state, as when Kafka's controller amends a registration, so no partition changes.
func changeHeapLimit(b *metadata.Broker, heap *int64) []metadata.Record {
	if heap == nil || UnannouncedHeap(b, *heap) == nil {
		return nil
	}
	r := b.Record()
	isHeapLimit := func(f metadata.BrokerFeature) bool { return f.Name == extension.HeapLimitFeature }
	r.Features = append(slices.DeleteFunc(slices.Clone(r.Features), isHeapLimit), AnnounceHeapLimit(*heap)...)
	return []metadata.Record{r}
}

// A capacity counts the new partitions of one decision.
type capacity struct {
	img        *metadata.Image
	partitions int
	replicas   map[int32]int // by broker
}

// admit counts the new partitions and replicas in the records of one topic, unless they would exceed a broker's memory.
// Internal topics are exempt, because the existing topics need them.
func (c *capacity) admit(name string, records []metadata.Record) error {
	partitions := c.partitions
	added := map[int32]int{}
	for _, r := range records {
		if p, isPartition := r.(*metadata.PartitionRecord); isPartition {
			partitions++
			for _, broker := range p.Replicas {
				added[broker]++
			}
		}
		if change, isChange := r.(*metadata.PartitionChangeRecord); isChange {
			for _, broker := range change.AddingReplicas {
				added[broker]++
			}
		}
	}
	exempt := topic.IsBrokerState(name) || name == topic.Schemas
	for _, broker := range slices.Sorted(maps.Keys(added)) {
		heap := announcedHeap(c.img.Broker(broker))
		replicas := c.replicas[broker] + added[broker]
		needed := StateBytes(c.img, broker) + ReplicaBytes*int64(replicas) + PartitionBytes*int64(partitions)
		// heap is 0 for a broker that has announced no limit.
		if heap > 0 && needed > heap/stateDivisor && !exempt {
			return reject(PolicyViolation,
				"cannot create the partitions of topic %s: broker %d would have %d replicas, which need a heap limit of %s, but it has %s; raise its memory limit, delete topics, or add brokers and run gregor cluster rebalance",
				name, broker, c.img.ReplicaCounts(broker).Replicas+replicas,
				human.Bytes(needed*stateDivisor), human.Bytes(heap))
		}
	}
	if c.replicas == nil {
		c.replicas = map[int32]int{}
	}
	for broker, n := range added {
		c.replicas[broker] += n
	}
	c.partitions = partitions
	return nil
}
