package broker

import (
	"cmp"
	"context"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator/group"
	"github.com/gregor-kafka/gregor/internal/extension/history"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/rpc"
	"github.com/gregor-kafka/gregor/internal/topic"
)

const (
	// lagTimeout limits each step of a measurement: the wait for the group shards, the share coordinators and the leaders.
	lagTimeout = time.Second

	// A measurement costs one unit for each committed offset, and lagGroupCost for each group. Each lagCostPerInterval adds
	// one history.Interval to the time until the next measurement, up to lagIntervalMax.
	lagGroupCost       = 10
	lagCostPerInterval = 20_000
	lagIntervalMax     = 5 * time.Minute
)

// measureLag returns the total lag of the groups that this broker coordinates, and the time until the next measurement.
func (b *Broker) measureLag(ctx context.Context) (history.Lag, time.Duration) {
	step := func(f func(context.Context)) {
		ctx, cancel := context.WithTimeout(ctx, lagTimeout)
		defer cancel()
		f(ctx)
	}
	var stats group.Stats
	step(func(ctx context.Context) { stats = b.groups.Stats(ctx) })
	step(func(ctx context.Context) { b.groups.AddShareOffsets(ctx, stats.Details) })
	ends, remote := b.localEnds(stats.Details)
	step(func(ctx context.Context) { b.remoteEnds(ctx, ends, remote) })

	lag := history.Lag{Partial: stats.Loading+stats.Unresponsive > 0 || len(stats.Details) < stats.NumGroups()}
	if t := b.image().Topic(topic.ConsumerOffsets); t != nil { // no broker reports the groups of a partition without a leader
		lag.Partial = lag.Partial || slices.ContainsFunc(t.Partitions, func(p *metadata.Partition) bool { return p.Leader == metadata.NoLeader })
	}
	for _, d := range stats.Details {
		// AddShareOffsets leaves out a topic whose state it cannot read.
		lag.Partial = lag.Partial || len(d.Topics) < len(d.Shares)
		for _, t := range d.Topics {
			list := ends[t.Name]
			for _, o := range t.Offsets {
				switch {
				case o.Partition < 0 || int(o.Partition) >= len(list):
				case list[o.Partition] < 0:
					lag.Partial = true
				default:
					lag.Records += min(max(list[o.Partition]-o.Offset-int64(o.Complete), 0), math.MaxInt64-lag.Records)
				}
			}
		}
	}
	intervals := 1 + (stats.Offsets+lagGroupCost*stats.NumGroups())/lagCostPerInterval
	return lag, min(time.Duration(intervals)*history.Interval, lagIntervalMax)
}

// localEnds returns the high watermarks of the groups' partitions by topic and partition, as far as this broker has in-sync
// replicas of them. The others are negative, and remote has the queries for their leaders. A cluster in which every broker
// has every partition therefore sends no request.
func (b *Broker) localEnds(groups []group.Detail) (ends map[string][]int64, remote map[int32][]rpc.EndOffset) {
	const unvisited = -2
	img, self := b.image(), b.NodeID()
	ends, remote = map[string][]int64{}, map[int32][]rpc.EndOffset{}
	for _, d := range groups {
		for _, committed := range d.Topics {
			t := img.Topic(committed.Name)
			if t == nil {
				continue
			}
			list := ends[t.Name]
			if list == nil {
				list = slices.Repeat([]int64{unvisited}, len(t.Partitions))
				ends[t.Name] = list
			}
			for _, o := range committed.Offsets {
				if o.Partition < 0 || int(o.Partition) >= len(list) || list[o.Partition] != unvisited {
					continue
				}
				p, end := t.Partitions[o.Partition], int64(history.Unknown)
				if local, hosted := b.replicas.LocalHighWatermark(t.ID, o.Partition); hosted && slices.Contains(p.ISR, self) {
					end = local
				}
				list[o.Partition] = end
				if end < 0 && p.Leader != metadata.NoLeader && p.Leader != self {
					remote[p.Leader] = append(remote[p.Leader], rpc.EndOffset{Topic: t.Name, Partition: o.Partition, LeaderEpoch: p.LeaderEpoch})
				}
			}
		}
	}
	return ends, remote
}

// remoteEnds stores the end offsets that the leaders return before ctx ends.
func (b *Broker) remoteEnds(ctx context.Context, ends map[string][]int64, remote map[int32][]rpc.EndOffset) {
	var requests sync.WaitGroup
	for leader, queries := range remote {
		requests.Go(func() {
			slices.SortFunc(queries, func(a, b rpc.EndOffset) int {
				return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
			})
			results, _ := b.api.EndOffsets.Get(ctx, leader, queries) // a failure makes the lag partial
			for _, o := range results {
				ends[o.Topic][o.Partition] = o.Offset
			}
		})
	}
	requests.Wait()
}
