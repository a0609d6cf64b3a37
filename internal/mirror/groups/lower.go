package groups

import (
	"context"
	"fmt"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
)

// Lower moves the copied offsets of this broker's groups back to the ends at which partitions are about to be
// truncated. It does not use the source. It returns the shards that it has left to other brokers.
func (s *Syncer) Lower(ctx context.Context, ends []mirroring.Position) (unserved []int32, _ error) {
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		return nil, fmt.Errorf("the previous copy of group offsets has not ended: %w", ctx.Err())
	}
	byTopic := map[string][]mirroring.Position{}
	for _, end := range ends {
		byTopic[end.Topic] = append(byTopic[end.Topic], end)
	}
	r := &round{Syncer: s, topics: s.o.Topics(), groups: map[string]*groupState{}}
	r.readLocal(ctx)
	groups := r.sortedGroups()
	for _, g := range groups {
		g.uses = r.usesOf(g)
		for _, u := range g.uses {
			r.findOffsetsPast(ctx, g, u, byTopic[u.topic])
		}
	}
	r.write(ctx, groups)
	for _, g := range groups {
		for _, u := range g.uses {
			if u.err != nil {
				return nil, fmt.Errorf("group %.255q: %w", g.id, u.err)
			}
		}
	}
	for shard := range r.shardCount {
		if !r.served[shard] {
			unserved = append(unserved, shard)
		}
	}
	return unserved, r.failure
}

// findOffsetsPast lists a change for each copied offset of one topic that is past the end of its partition.
func (r *round) findOffsetsPast(ctx context.Context, g *groupState, u *use, ends []mirroring.Position) {
	if len(ends) == 0 {
		return
	}
	if !u.last.follows(u.local) {
		return // the offsets belong to this cluster's clients
	}
	if g.share {
		u.err = r.readShareStarts(ctx, g, u)
	}
	for _, end := range ends {
		if o := u.stored(end.Partition); o != nil && o.Offset > end.Offset {
			c := change{epoch: end.LeaderEpoch,
				Topic:     u.topic,
				Partition: o.Partition,
				Offset:    end.Offset,
				Metadata:  o.Metadata}
			g.changes = append(g.changes, c)
		}
	}
}
