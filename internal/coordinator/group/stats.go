package group

import (
	"context"
	"slices"
	"sync/atomic"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/metrics"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// These limits on the groups and offsets in Stats.Details limit its memory to about 50 MB.
const (
	detailGroupsMax  = 100_000
	detailOffsetsMax = 2_000_000
)

// A detailBudget counts the groups and offsets that the shards have added to one Stats.
type detailBudget struct{ groups, offsets atomic.Int64 }

// take reserves room for a group with the given number of offsets, and reports whether there was enough.
func (b *detailBudget) take(offsets int) bool {
	if b.offsets.Add(int64(offsets)) > detailOffsetsMax {
		b.offsets.Add(-int64(offsets))
		return false
	}
	return b.groups.Add(1) <= detailGroupsMax
}

// Stats describes the groups that this broker coordinates.
type Stats struct {
	Shards         int           // partitions of __consumer_offsets
	Loading        int           // shards that are still loading
	Unresponsive   int           // shards that did not reply in time
	Groups         [Dead + 1]int // classic groups, by state; Dead is always 0
	ConsumerGroups [Dead + 1]int
	ShareGroups    [Dead + 1]int
	StreamsGroups  [Dead + 1]int
	Members        int
	Offsets        int      // committed offsets
	Details        []Detail // omits the groups beyond detailGroupsMax and detailOffsetsMax
}

// A Detail holds the statistics of one group.
type Detail struct {
	Listing
	Members    int
	Rebalances int // since this broker loaded the group
	Topics     []CommittedTopic
	Shares     []TopicPartitions // the partitions of a share group; see Coordinator.AddShareOffsets
}

// A CommittedTopic holds the committed offsets of a group in one topic, in no particular order.
type CommittedTopic struct {
	Name    string
	Offsets []Committed
	Unread  bool // the group has members, and none of them subscribes to the topic
}

// Committed is one committed offset of a group.
type Committed struct {
	Partition int32
	Complete  int32 // for a share group: the number of records after Offset that are acknowledged or archived
	Offset    int64

	AtLogStart bool // Offset is 0, and clients get the log start offset instead
}

// ofType returns the counts of the groups of one type.
func (s *Stats) ofType(kind string) *[Dead + 1]int {
	switch kind {
	case typeConsumer:
		return &s.ConsumerGroups
	case typeShare:
		return &s.ShareGroups
	case typeStreams:
		return &s.StreamsGroups
	}
	return &s.Groups
}

func (s *Stats) add(o Stats) {
	for state := range o.Groups {
		s.Groups[state] += o.Groups[state]
		s.ConsumerGroups[state] += o.ConsumerGroups[state]
		s.ShareGroups[state] += o.ShareGroups[state]
		s.StreamsGroups[state] += o.StreamsGroups[state]
	}
	s.Members += o.Members
	s.Offsets += o.Offsets
	s.Details = append(s.Details, o.Details...)
}

// NumGroups returns the number of groups of all types and states.
func (s *Stats) NumGroups() (n int) {
	for state := range s.Groups {
		n += s.Groups[state] + s.ConsumerGroups[state] + s.ShareGroups[state] + s.StreamsGroups[state]
	}
	return n
}

// stats counts the groups of a shard, and copies the details of those that fit into the budget.
func (s *Shard) stats(budget *detailBudget) (stats Stats) {
	img := s.o.Metadata()
	for _, g := range s.groups {
		stats.ofType(g.kind())[g.currentState()]++
		offsets := g.offsets.count()
		stats.Members += g.size()
		stats.Offsets += offsets
		shares := g.sharePartitions(img)
		for _, t := range shares {
			offsets += len(t.Partitions)
		}
		if budget.take(offsets) {
			stats.Details = append(stats.Details, g.detail(img, shares))
		}
	}
	return stats
}

// detail omits the offsets of deleted topics, and the negative offsets with which clients withdraw a commit.
func (g *group) detail(img *metadata.Image, shares []TopicPartitions) Detail {
	d := Detail{Listing: g.listing(), Members: g.size(), Rebalances: g.rebalanceCount, Shares: shares}
	isUnread := g.unreadTopics()
	for name := range g.offsets {
		partitions := g.offsetsOf(img, name)
		list, valid := make([]Committed, len(partitions)), ofTopic(img, name, uuid.Zero)
		for i, o := range partitions {
			list[i] = Committed{Partition: o.partition, Offset: o.offset, AtLogStart: o.atLogStart}
			if !valid(o) {
				list[i].Offset = -1
			}
		}
		list = slices.DeleteFunc(list, func(c Committed) bool { return c.Offset < 0 })
		if len(list) > 0 {
			d.Topics = append(d.Topics, CommittedTopic{Name: name, Offsets: list, Unread: isUnread(name)})
		}
	}
	return d
}

// unreadTopics returns the test for CommittedTopic.Unread. It decodes the subscriptions of a classic group only once.
func (g *group) unreadTopics() func(topic string) bool {
	never := func(string) bool { return false }
	switch {
	case g.size() == 0 || len(g.offsets) == 0 || !g.knowsSubscriptions():
		return never
	case g.kind() != typeClassic:
		return func(topic string) bool { return !g.isSubscribed(topic) }
	}
	subscribed := map[string]bool{}
	for _, m := range g.members {
		for _, p := range m.protocols[:min(1, len(m.protocols))] { // all protocols of a member name the same topics
			topics, err := subscription(p.Metadata)
			if err != nil {
				return never
			}
			for _, name := range topics {
				subscribed[name] = true
			}
		}
	}
	return func(topic string) bool { return !subscribed[topic] }
}

// RebalanceTimes returns the histogram of the time from the start of a rebalance until the group is Stable or Empty
// again.
func (c *Coordinator) RebalanceTimes() *metrics.Histogram { return &c.o.rebalanceTimes }

// Stats queries all shards concurrently. It omits the groups of a shard that has not replied when ctx is done, for
// example because the change of a group is waiting for the disk.
func (c *Coordinator) Stats(ctx context.Context) (sum Stats) {
	partitions := c.runtime.Partitions()
	results := make(chan Stats, len(partitions))
	sum.Shards = len(partitions)
	var budget detailBudget
	for _, p := range partitions {
		err := c.runtime.Submit(p, coordinator.Event[*Shard]{
			Run: func(s *Shard, step *coordinator.Step) {
				if !step.Postpone(s.isAheadOfLog()) {
					results <- s.stats(&budget)
				}
			},
			Fail:  func(error) { results <- Stats{} },
			Early: true,
		})
		switch err {
		case nil:
			sum.Unresponsive++
		case coordinator.ErrLoading:
			sum.Loading++
		}
	}
	for sum.Unresponsive > 0 {
		select {
		case a := <-results:
			sum.add(a)
			sum.Unresponsive--
		case <-ctx.Done():
			return sum
		}
	}
	return sum
}
