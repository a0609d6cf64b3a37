package groups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/gregor-kafka/gregor/internal/coordinator/group"
	"github.com/gregor-kafka/gregor/internal/coordinator/sharestate"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/mirror/source"
	"github.com/gregor-kafka/gregor/internal/mirror/state"
)

// A change is an offset that may have to be written.
type change struct {
	source.GroupOffset
	epoch  int32                  // set together with the lowered Offset
	stored *group.PartitionOffset // nil if no offset has been copied
	orphan bool                   // the source has not returned an offset, so this is the stored one
}

// leaderEpochs has the leader epoch of each partition, by topic. It is immutable.
type leaderEpochs map[string][]int32

// updated returns the epochs in img. It returns e, which may be nil, if they are the same.
func (e *leaderEpochs) updated(img *metadata.Image, topics map[string]Topic) *leaderEpochs {
	next := leaderEpochs{}
	for name := range topics {
		if t := img.Topic(name); t != nil {
			list := make([]int32, len(t.Partitions))
			for i, p := range t.Partitions {
				list[i] = p.LeaderEpoch
			}
			next[name] = list
		}
	}
	if e != nil && maps.EqualFunc(*e, next, slices.Equal) {
		return e
	}
	return &next
}

// agree reports whether both know a partition, and have the same epoch for it. e may be nil.
func (e *leaderEpochs) agree(other *leaderEpochs, topic string, partition int32) bool {
	if e == other || e == nil {
		return e != nil
	}
	a, b := (*e)[topic], (*other)[topic]
	return int(partition) < min(len(a), len(b)) && a[partition] == b[partition]
}

// copyChanges writes the offsets that differ from the source's.
func (r *round) copyChanges(ctx context.Context) {
	groups := r.sortedGroups()
	for _, g := range groups {
		r.listChanges(ctx, g)
	}
	r.dropRecreated(ctx, groups)
	r.lower(ctx, groups)
	r.write(ctx, groups)
	checked := make(map[string]*leaderEpochs, len(groups))
	for _, g := range groups {
		checked[g.id] = r.epochs
		if g.failed {
			checked[g.id] = r.checked[g.id]
		}
	}
	r.checked = checked
}

// listChanges sets the changes of a group of any type.
func (r *round) listChanges(ctx context.Context, g *groupState) {
	if g.share {
		r.findShareChanges(ctx, g)
	} else {
		r.findChanges(g)
	}
}

// isCopied reports whether the mirror has created the partition of an offset. Otherwise it fails the group.
func (r *round) isCopied(g *groupState, o source.GroupOffset) bool {
	exists := o.Partition >= 0 && int(o.Partition) < r.topics[o.Topic].Partitions
	if !exists && o.Offset > 0 { // a commit can name any partition
		r.failGroup(g, fmt.Errorf("partition %s-%d has not been copied yet", o.Topic, o.Partition))
	}
	return exists
}

func byPartition(o group.PartitionOffset, partition int32) int {
	return cmp.Compare(o.Partition, partition)
}

// findChanges lists the offsets that differ from the source's, and those that may be ahead of a truncated log.
func (r *round) findChanges(g *groupState) {
	checked := r.checked[g.id]
	var name string
	var stored []group.PartitionOffset // of that topic
	for _, o := range g.offsets {
		if o.Topic != name {
			name, stored = o.Topic, g.local.Offsets[o.Topic]
		}
		c := change{GroupOffset: o}
		if i, found := slices.BinarySearchFunc(stored, o.Partition, byPartition); found {
			c.stored = &stored[i]
		}
		same := c.stored != nil && c.stored.Offset == o.Offset && c.stored.Metadata == o.Metadata
		if !(same && checked.agree(r.epochs, o.Topic, o.Partition)) && r.isCopied(g, o) {
			g.changes = append(g.changes, c)
		}
	}
	if checked != r.epochs {
		r.recheckOrphans(g, checked)
	}
}

// recheckOrphans lists the copied offsets that the source has not returned, if their logs may have been truncated.
func (r *round) recheckOrphans(g *groupState, checked *leaderEpochs) {
	listed := make(map[source.GroupPartition]bool, len(g.changes))
	for _, c := range g.changes {
		listed[c.GroupPartition] = true
	}
	for _, name := range slices.Sorted(maps.Keys(g.local.Offsets)) {
		for i, o := range g.local.Offsets[name] {
			if p := (source.GroupPartition{Topic: name, Partition: o.Partition}); !listed[p] && !checked.agree(r.epochs, name, o.Partition) {
				own := source.GroupOffset{GroupPartition: p, Offset: o.Offset, Metadata: o.Metadata}
				if replaced := state.PartitionOf(r.o.Groups.Metadata(), r.topics[name].ID, o.Partition).Replaced; g.local.Committed[name][i] < replaced.Time {
					own.Offset = min(own.Offset, replaced.Offset) // the log may have grown past it again, with other records
				}
				g.changes = append(g.changes, change{GroupOffset: own, stored: &g.local.Offsets[name][i], orphan: true})
			}
		}
	}
}

// findShareChanges lists the start offsets of a share group that differ from the source's.
func (r *round) findShareChanges(ctx context.Context, g *groupState) {
	g.offsets = slices.DeleteFunc(g.offsets, func(o source.GroupOffset) bool { return !r.isCopied(g, o) })
	var stored []group.ShareOffset
	if g.local.Share {
		keys := make([]sharestate.Key, len(g.offsets))
		for i, o := range g.offsets {
			keys[i] = sharestate.Key{Group: g.id, TopicID: r.topics[o.Topic].ID, Partition: o.Partition}
		}
		stored = r.o.Groups.ShareOffsets(ctx, keys)
	}
	for i, o := range g.offsets {
		c := change{GroupOffset: o}
		if stored != nil && stored[i].Err == nil && stored[i].Start >= 0 {
			c.stored, g.copied = &group.PartitionOffset{Offset: stored[i].Start}, true
		}
		if c.stored == nil || c.stored.Offset != o.Offset || !r.checked[g.id].agree(r.epochs, o.Topic, o.Partition) {
			g.changes = append(g.changes, c)
		}
	}
}

// dropRecreated drops the source's offsets of topics that it has deleted and created again. The mirror may not have noticed
// that yet, and the offsets then belong to other records.
func (r *round) dropRecreated(ctx context.Context, groups []*groupState) {
	names := map[string]bool{}
	for _, g := range groups {
		for _, c := range g.changes {
			if !c.orphan {
				names[c.Topic] = true
			}
		}
	}
	if len(names) == 0 {
		return
	}
	now, err := r.o.Source.Metadata(ctx, slices.Sorted(maps.Keys(names)))
	for _, g := range groups {
		g.changes = slices.DeleteFunc(g.changes, func(c change) bool {
			if c.orphan {
				return false
			}
			t := &source.Topic{Err: err}
			if err == nil {
				t = now.Topics[c.Topic]
			}
			if t.Err != nil && !errors.Is(t.Err, source.ErrUnknownTopic) {
				r.failGroup(g, t.Err)
			}
			return t.Err != nil || !t.ID.IsZero() && t.ID != r.topics[c.Topic].ID && !r.hasOwnID(c.Topic)
		})
	}
}

// hasOwnID reports whether a topic got its ID on this cluster, because the source had no topic IDs then.
func (r *round) hasOwnID(name string) bool {
	img := r.o.Groups.Metadata()
	t := state.TopicOf(img, img.Topic(name))
	return t != nil && t.OwnID
}

// lower limits the changes to the local high watermarks, and drops those that are then equal to the stored offsets.
func (r *round) lower(ctx context.Context, groups []*groupState) {
	var asked []mirroring.Position
	index := map[mirroring.Position]int{} // groups that have read everything have the same offsets
	for _, g := range groups {
		for _, c := range g.changes {
			if _, known := index[c.position()]; !known {
				index[c.position()], asked = len(asked), append(asked, c.position())
			}
		}
	}
	if len(asked) == 0 {
		return
	}
	positions := r.o.Positions(ctx, asked)
	for _, g := range groups {
		kept := g.changes[:0]
		for _, c := range g.changes {
			p := positions[index[c.position()]]
			if p.Offset < 0 {
				r.skipUnknown(g, c.GroupPartition)
				continue
			}
			c.Offset, c.epoch = p.Offset, p.LeaderEpoch
			if s := c.stored; s == nil || s.Offset != c.Offset || s.Metadata != c.Metadata || s.LeaderEpoch != c.epoch && !g.share {
				kept = append(kept, c)
			}
		}
		g.changes = kept
	}
}

// skipUnknown handles an offset whose position is unknown. That is no error in a failed partition, which reports its own state,
// and must not block the promotion of other topics.
func (r *round) skipUnknown(g *groupState, p source.GroupPartition) {
	if !g.failed && state.PartitionOf(r.o.Groups.Metadata(), r.topics[p.Topic].ID, p.Partition).Failure == "" {
		r.failGroup(g, fmt.Errorf("partition %s-%d has no leader on this cluster, or is not being copied", p.Topic, p.Partition))
	}
}

func (c *change) position() mirroring.Position {
	return mirroring.Position{Topic: c.Topic, Partition: c.Partition, Offset: c.Offset}
}

// write stores the changes. It writes to all shards concurrently.
func (r *round) write(ctx context.Context, groups []*groupState) {
	byShard := map[int32][]*groupState{}
	for _, g := range groups {
		if len(g.changes) > 0 {
			byShard[g.shard] = append(byShard[g.shard], g)
		}
	}
	shards := slices.Sorted(maps.Keys(byShard))
	results := make([]map[*groupState]group.CopyResult, len(shards))
	var wg sync.WaitGroup
	for i, shard := range shards {
		wg.Go(func() { results[i] = r.writeShard(ctx, shard, byShard[shard]) })
	}
	wg.Wait()
	for i, shard := range shards {
		for _, g := range byShard[shard] {
			result := results[i][g]
			if result.Err != nil {
				r.failGroup(g, result.Err)
			}
			g.takenOver, g.copied = result.TakenOver, g.copied || result.Err == nil && !result.TakenOver
		}
	}
}

// writeShard stores the changes of the groups of one shard. It does not change the round.
func (r *round) writeShard(ctx context.Context, shard int32, groups []*groupState) map[*groupState]group.CopyResult {
	results := map[*groupState]group.CopyResult{}
	var requests []group.CopyRequest
	for _, g := range groups {
		if g.share {
			results[g] = r.writeShareGroup(ctx, g)
			continue
		}
		offsets := make([]group.CommitOffset, len(g.changes))
		for i, c := range g.changes {
			offsets[i] = group.CommitOffset{
				Topic: c.Topic, TopicID: r.topics[c.Topic].ID, Partition: c.Partition, Offset: c.Offset, LeaderEpoch: c.epoch, Metadata: c.Metadata,
			}
		}
		requests = append(requests, group.CopyRequest{Group: g.id, Offsets: offsets})
	}
	if len(requests) == 0 {
		return results
	}
	written, err := r.o.Groups.Copy(ctx, shard, requests)
	for i, request := range requests {
		result := group.CopyResult{Err: err}
		if err == nil {
			result = written[i]
		}
		results[r.groups[request.Group]] = result
	}
	return results
}

func (r *round) writeShareGroup(ctx context.Context, g *groupState) group.CopyResult {
	img := r.o.Groups.Metadata()
	var resets []group.ShareReset
	for _, c := range g.changes {
		if t := img.TopicByID(r.topics[c.Topic].ID); t != nil {
			resets = append(resets, group.ShareReset{Topic: t, Partition: c.Partition, Offset: c.Offset})
		}
	}
	return r.o.Groups.CopyShareOffsets(ctx, g.id, resets)
}
