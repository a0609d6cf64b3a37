package groups

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/backoff"
	"github.com/gregor-kafka/gregor/internal/coordinator/group"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/mirror/source"
	"github.com/gregor-kafka/gregor/internal/topic"
)

// A round is one call of Sync.
type round struct {
	*Syncer
	topics map[string]Topic

	shardCount int32          // of __consumer_offsets; 0 if it does not exist
	served     map[int32]bool // the shards that were read
	unserved   []int32        // the other shards that have selected groups
	groups     map[string]*groupState

	failures int
	failure  error // the first one
}

// A groupState is what a round knows about a group of this broker.
type groupState struct {
	id             string
	shard          int32
	local          group.Copies
	listed         bool // by the source
	share, running bool // at the source

	offsets []source.GroupOffset // the source's, without those of topics that are taken over
	changes []change
	failed  bool

	copied, takenOver bool // in this round
}

func (r *round) fail(err error) {
	r.failures++
	if r.failure == nil {
		r.failure = err
	}
}

func (r *round) failGroup(g *groupState, err error) {
	if !g.failed {
		g.failed = true
		r.fail(groupError(g.id, err))
	}
}

func (r *round) run(ctx context.Context) {
	if len(r.topics) == 0 {
		return
	}
	listed, err := r.o.Source.ListGroups(ctx)
	if err != nil {
		r.fail(err)
	}
	listed = slices.DeleteFunc(listed, func(g source.Group) bool { return !r.o.Selects(g.ID) })
	if !r.ensureShards(ctx, listed) {
		return
	}
	r.readLocal(ctx)
	r.readSource(ctx, r.ownGroups(listed, err == nil))
	r.copyChanges(ctx)
}

func (r *round) wants(topic string) bool {
	_, ok := r.topics[topic]
	return ok
}

// creationWait is how long a round waits for the metadata to have __consumer_offsets.
const creationWait = 5 * time.Second

// ensureShards reports whether __consumer_offsets exists. It creates the topic if the source has offsets to copy.
func (r *round) ensureShards(ctx context.Context, listed []source.Group) bool {
	exists := func() bool { return r.o.Groups.Metadata().Topic(topic.ConsumerOffsets) != nil }
	if exists() {
		return true
	}
	needed := false
	for i, found := range r.o.Source.GroupOffsets(ctx, listed, r.wants) {
		needed = needed || len(found.Offsets) > 0
		if found.Err != nil {
			r.fail(groupError(listed[i].ID, found.Err))
		}
	}
	if !needed {
		return false
	}
	err := r.o.EnsureOffsetsTopic(ctx)
	if err == nil {
		ctx, cancel := context.WithTimeout(ctx, creationWait)
		defer cancel()
		err = backoff.Retry(ctx, backoff.Exponential(5*time.Millisecond, 200*time.Millisecond), exists)
	}
	if err != nil {
		r.fail(fmt.Errorf("cannot create %s: %w", topic.ConsumerOffsets, err))
	}
	return err == nil
}

// readLocal reads the shards that this broker serves.
func (r *round) readLocal(ctx context.Context) {
	r.served = map[int32]bool{}
	img := r.o.Groups.Metadata()
	r.epochs = r.epochs.updated(img, r.topics)
	if t := img.Topic(topic.ConsumerOffsets); t != nil {
		r.shardCount = int32(len(t.Partitions))
	}
	names := slices.Sorted(maps.Keys(r.topics))
	for _, shard := range r.o.Groups.Shards() {
		found, err := r.o.Groups.Copies(ctx, shard, names, r.o.Selects)
		if err != nil {
			r.fail(fmt.Errorf("cannot read the groups of %s-%d: %w", topic.ConsumerOffsets, shard, err))
			continue
		}
		r.served[shard] = true
		for id, copies := range found {
			r.groups[id] = &groupState{id: id, shard: shard, local: copies}
		}
	}
}

// ownGroups returns the groups whose offsets this broker must fetch. A listing silently omits a group whose coordinator is
// offline or moving, or that may no longer be described. It therefore adds the unlisted groups that were copied before.
func (r *round) ownGroups(listed []source.Group, complete bool) (own []source.Group) {
	for _, l := range listed {
		delete(r.gone, l.ID)
		shard := topic.PartitionFor(l.ID, max(r.shardCount, 1))
		if !r.served[shard] {
			r.skip(l.ID, shard)
			continue
		}
		if r.groups[l.ID] == nil {
			r.groups[l.ID] = &groupState{id: l.ID, shard: shard}
		}
		g := r.groups[l.ID]
		g.listed, g.share, g.running = true, l.Share, l.Running
		own = append(own, l)
	}
	maps.DeleteFunc(r.gone, func(id string, _ bool) bool { return r.groups[id] == nil })
	for _, g := range r.sortedGroups() {
		if complete && !g.listed && len(g.local.Offsets) > 0 && !r.gone[g.id] {
			own = append(own, source.Group{ID: g.id, Coordinator: source.AnyBroker})
		}
	}
	return own
}

// skip leaves a group to the broker that serves its shard.
func (r *round) skip(id string, shard int32) {
	r.unserved = append(r.unserved, shard)
	if t := r.o.Groups.Metadata().Topic(topic.ConsumerOffsets); t == nil || t.Partitions[shard].Leader < 0 {
		r.fail(groupError(id, fmt.Errorf("%s-%d has no leader", topic.ConsumerOffsets, shard)))
	}
}

func (r *round) sortedGroups() []*groupState {
	list := make([]*groupState, 0, len(r.groups))
	for _, id := range slices.Sorted(maps.Keys(r.groups)) {
		list = append(list, r.groups[id])
	}
	return list
}

// readSource fetches the offsets of groups from the source.
func (r *round) readSource(ctx context.Context, own []source.Group) {
	for i, found := range r.o.Source.GroupOffsets(ctx, own, r.wants) {
		g := r.groups[own[i].ID]
		if !g.listed && found.Err == nil && len(found.Offsets) == 0 {
			r.gone[g.id] = true
		}
		g.offsets = found.Offsets
		if len(g.local.TakenOver) > 0 {
			g.offsets = slices.DeleteFunc(g.offsets, func(o source.GroupOffset) bool { return g.local.TakenOver[o.Topic] })
		}
		switch {
		case errors.Is(found.Err, source.ErrDenied):
			r.failGroup(g, fmt.Errorf("%w, unless the mirror's pattern of groups excludes it", found.Err))
		case found.Err != nil:
			r.failGroup(g, found.Err)
		}
	}
}

// result returns the status after the round, without a new time.
func (r *round) result(before mirroring.Groups) mirroring.Groups {
	slices.Sort(r.unserved)
	status := mirroring.Groups{Synced: before.Synced, Unserved: slices.Compact(r.unserved)}
	for _, g := range r.sortedGroups() {
		if g.copied || len(g.local.Offsets) > 0 {
			status.Copied++
		}
		if g.running && len(g.offsets) > 0 {
			status.Running = append(status.Running, g.id)
		}
		// A group that exists only on this cluster was not taken over from anybody.
		_, reported := slices.BinarySearch(before.TakenOver, g.id)
		if (g.takenOver || len(g.local.TakenOver) > 0) && (g.listed || g.local.Marked || reported) {
			status.TakenOver = append(status.TakenOver, g.id)
		}
	}
	switch {
	case r.failures == 1:
		status.Error = r.failure.Error()
	case r.failures > 1:
		status.Error = fmt.Sprintf("%v (and %d more errors)", r.failure, r.failures-1)
	}
	return status
}
