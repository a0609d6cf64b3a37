package coordinators

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"github.com/gregor-kafka/gregor/internal/coordinator/group"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/rpc"
)

// readLogRanges implements group.Options.LogRanges. It queries only leaders, because a follower's offsets can be stale.
func (cs *Set) readLogRanges(ctx context.Context, ranges []group.LogRange) {
	img, byLeader := cs.opts.Quorum.Image(), map[int32][]*group.LogRange{}
	for i := range ranges {
		r := &ranges[i]
		t := img.TopicByID(r.Topic.ID)
		if t == nil || int(r.Partition) >= len(t.Partitions) {
			continue
		}
		r.Topic = t // has the current leader
		switch leader := t.Partitions[r.Partition].Leader; leader {
		case metadata.NoLeader:
		case cs.opts.NodeID:
			cs.readLocalRange(r)
		default:
			byLeader[leader] = append(byLeader[leader], r)
		}
	}
	var wg sync.WaitGroup
	for leader, list := range byLeader {
		wg.Go(func() { cs.readRemoteRanges(ctx, leader, list) })
	}
	wg.Wait()
}

func (cs *Set) readLocalRange(r *group.LogRange) {
	t := cs.opts.Replicas.TopicByID(r.Topic.ID)
	if t == nil {
		return
	}
	p := t.Partition(r.Partition)
	if p == nil {
		return
	}
	if start, end, err := p.ConsumerRange(r.Topic.Partitions[r.Partition].LeaderEpoch); err == nil {
		r.Start, r.End = start, end
	}
}

func (cs *Set) readRemoteRanges(ctx context.Context, leader int32, list []*group.LogRange) {
	slices.SortFunc(list, func(a, b *group.LogRange) int {
		return cmp.Or(cmp.Compare(a.Topic.Name, b.Topic.Name), cmp.Compare(a.Partition, b.Partition))
	})
	var queries []rpc.EndOffset
	for _, r := range list {
		queries = append(queries, rpc.EndOffset{Topic: r.Topic.Name, Partition: r.Partition, LeaderEpoch: r.Topic.Partitions[r.Partition].LeaderEpoch})
	}
	queries = slices.Compact(queries) // several groups of a backup can need the same partition
	results, err := cs.opts.Leaders.GetWithStarts(ctx, leader, queries)
	if err != nil { // not a warning, because every restart of a broker causes it
		cs.opts.Logger.Debug("cannot get log start offsets from a leader", "leader", leader, "err", err)
		return
	}
	for _, r := range list {
		if results[0].Topic != r.Topic.Name || results[0].Partition != r.Partition {
			results = results[1:]
		}
		r.Start, r.End = results[0].Start, results[0].Offset
	}
}
