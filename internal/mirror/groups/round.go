package groups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator/group"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/source"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// A round is one call of Sync.
type round struct {
	*Syncer
	topics map[string]Topic

	shardCount int32          // of __consumer_offsets; 0 if it does not exist
	served     map[int32]bool // the shards that were read
	unserved   []int32        // the other shards that have selected groups
	groups     map[string]*groupState

	began    int64
	delay    time.Duration // see Options.Delay
	deletes  bool
	rescue   bool            // the source is a read-only broker, which may lack offsets and configs
	replaced map[string]bool // the topics that the source has deleted or recreated

	stored     map[useKey]mirrorstate.Use
	storedList []mirrorstate.GroupUse

	failure  error                    // the first one of the round as a whole
	problems []mirroring.GroupProblem // of groups that are not in groups
}

// A groupState is what a round knows about a group of this broker.
type groupState struct {
	id              string
	shard           int32
	local           group.Copies
	share           bool
	listed, running bool // at the source

	asked    bool
	source   source.GroupOffsets
	conflict []string // the topics of a group of another type that has this ID at the source
	uses     []*use
	changes  []change

	copied, takenOver bool // in this round
}

// hasRead reports whether the source has returned all committed offsets of a topic.
func (g *groupState) hasRead(topic string) bool {
	s := g.source
	return g.asked && (s.Err == nil || s.Failed != nil && !slices.Contains(s.Failed, topic))
}

// fail records an error of the round as a whole. err may be nil.
func (r *round) fail(err error) { r.failure = cmp.Or(r.failure, err) }

// fail makes the next round try again. err may be nil.
func (u *use) fail(err error) { u.unsettled, u.err = true, cmp.Or(u.err, err) }

func (g *groupState) failed() bool {
	return g.source.Err != nil || slices.ContainsFunc(g.uses, func(u *use) bool { return u.err != nil })
}

func (r *round) run(ctx context.Context) {
	if len(r.topics) == 0 {
		r.configs = configStatus{}
		return
	}
	listed, err := r.list(ctx)
	r.fail(err)
	var own []source.Group
	hasShards := r.ensureShards(ctx, listed)
	if hasShards {
		r.readLocal(ctx)
		own = r.ownGroups(listed, err == nil)
	}
	if err == nil {
		r.copyConfigs(ctx, listed)
	}
	if hasShards {
		r.readSource(ctx, own)
		r.copyChanges(ctx)
	}
}

// list returns the selected groups of the source. With an error, some may be missing.
func (r *round) list(ctx context.Context) ([]source.Group, error) {
	md, err := r.o.Source.Metadata(ctx, []string{})
	if err == nil {
		err = r.o.CheckCluster(md)
	}
	if err != nil {
		return nil, err
	}
	r.rescue = md.IsRescue()
	listed, err := r.o.Source.ListGroupsOn(ctx, md)
	return slices.DeleteFunc(listed, func(g source.Group) bool { return !r.o.Selects(g.ID) }), err
}

// serves reports whether this broker is responsible for a group. All brokers are while there is no coordinator.
func (r *round) serves(id string) bool {
	return r.shardCount == 0 || r.served[topic.PartitionFor(id, r.shardCount)]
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
			r.problems = append(r.problems, offsetsProblem(listed[i].ID, found.Failed, found.Err))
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
	r.stored, r.storedList = map[useKey]mirrorstate.Use{}, mirrorstate.GroupUses(img, r.o.Name)
	for _, u := range r.storedList {
		r.stored[useKey{u.Group, u.Topic}] = u.Use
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
			r.groups[id] = &groupState{id: id, shard: shard, local: copies, share: copies.Share}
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
			r.groups[l.ID] = &groupState{id: l.ID, shard: shard, share: l.Share}
		}
		g := r.groups[l.ID]
		g.listed, g.running = true, l.Running
		own = append(own, l)
	}
	maps.DeleteFunc(r.gone, func(id string, _ bool) bool { return r.groups[id] == nil })
	for _, g := range r.sortedGroups() {
		if complete && !g.listed && r.mustAsk(g) {
			own = append(own, source.Group{ID: g.id, Coordinator: source.AnyBroker, Share: g.share})
		}
	}
	return own
}

// mustAsk reports whether an unlisted group has copied offsets that the source may still have, or whose delay begins or ends.
func (r *round) mustAsk(g *groupState) bool {
	for name, local := range g.local.Topics {
		last := r.lastSeen(g.id, name)
		if last.follows(local) && (!r.gone[g.id] || r.deletes && last.MissingSince == 0 || r.isDue(last.MissingSince)) {
			return true
		}
	}
	return false
}

// skip leaves a group to the broker that serves its shard.
func (r *round) skip(id string, shard int32) {
	r.unserved = append(r.unserved, shard)
	if t := r.o.Groups.Metadata().Topic(topic.ConsumerOffsets); t == nil || t.Partitions[shard].Leader < 0 {
		r.problems = append(r.problems, offsetsProblem(id, nil, fmt.Errorf("%s-%d has no leader", topic.ConsumerOffsets, shard)))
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
		r.gone[g.id] = !g.listed && found.Err == nil && len(found.Offsets) == 0
		if errors.Is(found.Err, source.ErrDenied) {
			found.Err = fmt.Errorf("%w, unless the mirror's pattern of groups excludes it", found.Err)
		}
		if own[i].Share != g.share {
			for _, o := range found.Offsets {
				g.conflict = append(g.conflict, o.Topic)
			}
			found.Offsets = nil
		}
		g.asked, g.source = true, found
	}
}
