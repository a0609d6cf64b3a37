package lag

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator/group"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/rpc"
)

// A Collector takes Snapshots. It has no state of its own, and may be used concurrently.
type Collector struct {
	NodeID   int32
	Metadata func() *metadata.Image
	Groups   *group.Coordinator
	Replicas *replica.Manager
	Leaders  *rpc.EndOffsets
	Logger   *slog.Logger

	// Current reports whether the metadata can be trusted. If it cannot, other brokers may have taken over this broker's
	// groups and partitions, and no leader is queried.
	Current func() bool

	GroupsTimeout time.Duration // limits the wait for the group shards
	RemoteTimeout time.Duration // limits the wait for the share coordinators, and then the wait for the leaders

	// UseFollowers takes an end offset from this broker's replica whenever that is in sync, so a cluster in which every
	// broker has every partition sends no request. A follower's high watermark can be below a valid committed offset, so
	// a negative lag then means nothing.
	UseFollowers bool

	// Uncommitted also reads the end offsets of the partitions that have no committed offset. Without them, Snapshot.Total
	// cannot tell that such partitions are empty.
	Uncommitted bool

	// Skip selects groups to leave out by their ID. It may be nil.
	Skip func(group string) bool
}

// Collect takes a snapshot. Offsets that do not arrive within the timeouts, or before ctx ends, are missing from it.
func (c *Collector) Collect(ctx context.Context) *Snapshot {
	shards, cancelShards := context.WithTimeout(ctx, c.GroupsTimeout)
	defer cancelShards()
	s := &Snapshot{Stats: c.Groups.Stats(shards), Current: c.Current(), Unknown: map[int32]int{}}
	s.Groups = slices.DeleteFunc(s.Stats.Details, func(d group.Detail) bool { return c.Skip != nil && c.Skip(d.Group) })
	s.Stats.Details = nil
	slices.SortFunc(s.Groups, func(a, b group.Detail) int { return cmp.Compare(a.Group, b.Group) })
	shares, cancelShares := context.WithTimeout(ctx, c.RemoteTimeout)
	defer cancelShares()
	c.Groups.AddShareOffsets(shares, s.Groups)
	img := c.Metadata()
	s.incomplete = s.lacksGroups(img)
	topics := s.listTopics(img)
	remote := c.readLocal(topics)
	if s.Current {
		c.readRemote(ctx, topics, remote)
	}
	for _, t := range topics {
		for i, wanted := range t.wanted {
			if wanted && t.ends[i] == unknown {
				s.Unknown[t.Partitions[i].Leader]++
			}
		}
	}
	return s
}

// readLocal stores the start and end offsets that this broker has. It returns the queries for the other leaders.
func (c *Collector) readLocal(topics map[string]*Topic) map[int32][]rpc.EndOffset {
	remote := map[int32][]rpc.EndOffset{}
	for _, name := range slices.Sorted(maps.Keys(topics)) {
		t := topics[name]
		for i, p := range t.Partitions {
			if !t.wanted[i] && !c.Uncommitted {
				continue
			}
			t.starts[i], t.ends[i] = c.localRange(t.Topic, int32(i))
			if t.ends[i] == unknown && p.Leader != metadata.NoLeader && p.Leader != c.NodeID {
				remote[p.Leader] = append(remote[p.Leader], rpc.EndOffset{Topic: name, Partition: int32(i), LeaderEpoch: p.LeaderEpoch})
			}
		}
	}
	return remote
}

// localRange returns the earliest offset and the high watermark of this broker's replica if the collector may use it.
// Otherwise both are unknown.
func (c *Collector) localRange(t *metadata.Topic, index int32) (start, end int64) {
	p := t.Partitions[index]
	if c.UseFollowers && slices.Contains(p.ISR, c.NodeID) {
		if start, end, hosted := c.Replicas.LocalRange(t.ID, index); hosted {
			return start, end
		}
	}
	if p.Leader != c.NodeID {
		return unknown, unknown
	}
	hosted := c.Replicas.TopicByID(t.ID)
	if hosted == nil {
		return unknown, unknown
	}
	partition := hosted.Partition(index)
	if partition == nil {
		return unknown, unknown
	}
	start, end, err := partition.ConsumerRange(p.LeaderEpoch)
	if err != nil {
		return unknown, unknown
	}
	return start, end
}

// readRemote queries all leaders concurrently, and stores the offsets that arrive within RemoteTimeout.
func (c *Collector) readRemote(ctx context.Context, topics map[string]*Topic, remote map[int32][]rpc.EndOffset) {
	ctx, cancel := context.WithTimeout(ctx, c.RemoteTimeout)
	defer cancel()
	var wg sync.WaitGroup
	for leader, queries := range remote {
		wg.Go(func() {
			results, err := c.Leaders.GetWithStarts(ctx, leader, queries)
			for _, o := range results {
				if o.Err == nil {
					t := topics[o.Topic]
					t.starts[o.Partition], t.ends[o.Partition] = o.Start, o.Offset
				}
				err = cmp.Or(err, o.Err)
			}
			if err != nil { // not a warning, because every restart of a broker causes it
				c.Logger.Debug("cannot get end offsets from a leader; the consumer lag of its partitions is unknown", "leader", leader, "err", err)
			}
		})
	}
	wg.Wait()
}
