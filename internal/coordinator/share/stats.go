package share

import (
	"maps"
	"slices"
	"sync/atomic"

	"github.com/gregor-kafka/gregor/internal/support/metrics"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// Stats holds the counters of a Manager since startup. (Kafka classes ShareGroupMetrics and SharePartitionMetrics.)
type Stats struct {
	ExpiredLocks atomic.Int64 // records
	Exhausted    atomic.Int64 // records that reached the delivery count limit
	FailedWrites atomic.Int64
	Disconnects  atomic.Int64 // sessions that ended with their connection
	LoadTimes    metrics.Histogram

	records metrics.Sharded[recordCounters]
}

type recordCounters struct {
	acquired, redelivered atomic.Int64
	acknowledged          [numTypes]atomic.Int64
}

// RecordCounts are the numbers of records that all share groups have handled.
type RecordCounts struct {
	Acquired     int64           // including redeliveries
	Redelivered  int64           // acquired with a delivery count above 1
	Acknowledged [numTypes]int64 // by acknowledgement type
}

// Records returns the current counts.
func (s *Stats) Records() (sum RecordCounts) {
	for shard := range s.records.All {
		sum.Acquired += shard.acquired.Load()
		sum.Redelivered += shard.redelivered.Load()
		for kind := range sum.Acknowledged {
			sum.Acknowledged[kind] += shard.acknowledged[kind].Load()
		}
	}
	return sum
}

func (s *Stats) count(t *ackTally) {
	for kind, n := range t.byType {
		if n > 0 {
			s.records.Local().acknowledged[kind].Add(n)
		}
	}
	if t.exhausted > 0 {
		s.Exhausted.Add(t.exhausted)
	}
}

func (s *Stats) countAcquired(ranges []Range) {
	counters := s.records.Local()
	for _, r := range ranges {
		counters.acquired.Add(r.len())
		if r.DeliveryCount > 1 {
			counters.redelivered.Add(r.len())
		}
	}
}

// Stats returns the counters.
func (m *Manager) Stats() *Stats { return &m.stats }

// Usage describes what a Manager holds at one moment.
type Usage struct {
	Sessions, SessionPartitions int
	Waiting                     int // fetches
	Partitions                  []PartitionUsage
}

// PartitionUsage describes a loaded share partition.
type PartitionUsage struct {
	Group     string
	Partition topic.Partition
	InFlight  int64 // the offsets from the start offset to the end offset, which MaxRecordLocks limits
	Acquired  int64
}

// Usage returns the current usage. The partitions are in no particular order.
func (m *Manager) Usage() Usage {
	m.mu.Lock()
	u := Usage{Sessions: int(m.sessions.Load()), SessionPartitions: m.sessionPartitions, Waiting: int(m.waiting.Load())}
	partitions := slices.Collect(maps.Values(m.partitions))
	m.mu.Unlock()
	for _, p := range partitions {
		p.mu.Lock()
		if p.loaded && p.ctx.Err() == nil {
			pu := PartitionUsage{Group: p.key.Group, Partition: p.source.ID(), InFlight: p.window.end - p.window.start}
			for i := range p.window.spans {
				if s := &p.window.spans[i]; s.state == acquired {
					pu.Acquired += s.len()
				}
			}
			u.Partitions = append(u.Partitions, pu)
		}
		p.mu.Unlock()
	}
	return u
}
