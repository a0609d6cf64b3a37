package share

import (
	"maps"
	"slices"
	"sync/atomic"

	"github.com/gregor-kafka/gregor/internal/metrics"
	"github.com/gregor-kafka/gregor/internal/topic"
)

// Stats holds the counters of a Manager since startup. (Kafka classes ShareGroupMetrics and SharePartitionMetrics.)
type Stats struct {
	Acquired     atomic.Int64           // records, including redeliveries
	Redelivered  atomic.Int64           // records acquired with a delivery count above 1
	Acknowledged [numTypes]atomic.Int64 // records, by acknowledgement type
	ExpiredLocks atomic.Int64           // records
	Exhausted    atomic.Int64           // records that reached the delivery count limit
	FailedWrites atomic.Int64
	Disconnects  atomic.Int64 // sessions that ended with their connection
	LoadTimes    metrics.Histogram
}

func (s *Stats) count(t *ackTally) {
	for kind, n := range t.byType {
		if n > 0 {
			s.Acknowledged[kind].Add(n)
		}
	}
	if t.exhausted > 0 {
		s.Exhausted.Add(t.exhausted)
	}
}

func (s *Stats) countAcquired(ranges []Range) {
	for _, r := range ranges {
		s.Acquired.Add(r.len())
		if r.DeliveryCount > 1 {
			s.Redelivered.Add(r.len())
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
	u := Usage{Sessions: m.sessions, SessionPartitions: m.sessionPartitions, Waiting: int(m.waiting.Load())}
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
