package group

import (
	"context"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metrics"
	"github.com/gregor-kafka/gregor/internal/topic"
	"github.com/gregor-kafka/gregor/internal/uuid"
)

// detailsMax bounds the groups and the offsets, together, that Stats has details of.
const detailsMax = 100_000

// Stats counts what a coordinator has in its charge.
type Stats struct {
	Shards         int           // partitions of __consumer_offsets
	Loading        int           // of them being read still
	Groups         [Dead + 1]int // that are no consumer groups, by state; none is Dead
	ConsumerGroups [Dead + 1]int
	Members        int
	Offsets        int      // committed ones
	Details        []Detail // of the groups of shards that stay within their part of a bound
}

// A Detail is of one group.
type Detail struct {
	Listing
	Members    int
	Rebalances int // under this coordinator
	Offsets    []Committed
}

// Committed is an offset of a group.
type Committed struct {
	topic.Partition
	Offset int64
}

func (s *Stats) add(o Stats) {
	for state := range o.Groups {
		s.Groups[state] += o.Groups[state]
		s.ConsumerGroups[state] += o.ConsumerGroups[state]
	}
	s.Members += o.Members
	s.Offsets += o.Offsets
	s.Details = append(s.Details, o.Details...)
}

// NumGroups returns the number of groups of all types and states.
func (s *Stats) NumGroups() (n int) {
	for state := range s.Groups {
		n += s.Groups[state] + s.ConsumerGroups[state]
	}
	return n
}

// stats counts the groups of a shard. It has details if there is room for them.
func (s *Shard) stats(room int) (stats Stats) {
	for _, g := range s.groups {
		if g.consumer != nil {
			stats.ConsumerGroups[g.currentState()]++
		} else {
			stats.Groups[g.state]++
		}
		stats.Members += g.size()
		stats.Offsets += g.offsets.count()
	}
	if len(s.groups)+stats.Offsets <= room {
		for _, g := range s.groups {
			stats.Details = append(stats.Details, g.detail(s.o.Metadata()))
		}
	}
	return stats
}

func (g *group) detail(img *metadata.Image) Detail {
	d := Detail{Listing: g.listing(), Members: g.size(), Rebalances: g.rebalanceCount}
	for name, partitions := range g.offsets {
		valid := ofTopic(img, name, uuid.Zero)
		for p, o := range partitions {
			if valid(o) {
				d.Offsets = append(d.Offsets, Committed{topic.Partition{Topic: name, Partition: p}, o.offset})
			}
		}
	}
	return d
}

// RebalanceTimes says how long groups took to be Stable or Empty again.
func (c *Coordinator) RebalanceTimes() *metrics.Histogram { return &c.o.rebalanceTimes }

// Stats asks all shards at once. Of a shard that has not answered when ctx ends, as one that
// waits for the disk, no group is counted.
func (c *Coordinator) Stats(ctx context.Context) (sum Stats) {
	partitions := c.runtime.Partitions()
	answers := make(chan Stats, len(partitions))
	sum.Shards = len(partitions)
	asked := 0
	for _, p := range partitions {
		err := c.runtime.Submit(p, coordinator.Event[*Shard]{
			Run:  func(s *Shard, _ *coordinator.Turn) { answers <- s.stats(detailsMax / len(partitions)) },
			Fail: func(error) { answers <- Stats{} },
		})
		switch err {
		case nil:
			asked++
		case coordinator.ErrLoading:
			sum.Loading++
		}
	}
	for range asked {
		select {
		case a := <-answers:
			sum.add(a)
		case <-ctx.Done():
			return sum
		}
	}
	return sum
}
