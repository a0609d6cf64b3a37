package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/gregor-kafka/gregor/internal/coordinator/group"
	"github.com/gregor-kafka/gregor/internal/coordinator/sharestate"
	"github.com/gregor-kafka/gregor/internal/coordinator/txn"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/support/statebudget"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// This file saves the offsets of groups before a drill, and restores them at its end. The source may be lost by then,
// and a failover would otherwise skip the records that only the drill has consumed.

// askCoordinators has all brokers do a step, and merges their results. It fails unless that has covered all groups.
func (l *link) askCoordinators(ctx context.Context, q mirroring.DrillQuery) (all mirroring.DrillGroups, _ error) {
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	all.Active = map[string]string{}
	for _, a := range l.m.askAll(ctx, mirroring.Request{Name: l.name}, mirroring.Query{Drill: &q}) {
		if a.err != nil || a.DrillGroups == nil {
			return all, fmt.Errorf("broker %d: %w", a.broker, cmp.Or(a.err, errors.ErrUnsupported))
		}
		all.Shards = append(all.Shards, a.DrillGroups.Shards...)
		all.Producers = append(all.Producers, a.DrillGroups.Producers...)
		maps.Copy(all.Active, a.DrillGroups.Active)
	}
	// The groups of a shard without a coordinator are in no response, although all brokers have succeeded.
	if t := l.m.o.Groups.Metadata().Topic(topic.ConsumerOffsets); t != nil {
		for n := range t.Partitions {
			if !slices.Contains(all.Shards, int32(n)) {
				return all, fmt.Errorf("%s-%d has no coordinator", t.Name, n)
			}
		}
	}
	return all, nil
}

// A drilledGroup is the state of a group in one topic of a drill.
type drilledGroup struct {
	saved mirrorstate.SavedOffsets // without offsets if the group had none
	now   group.TopicCopy
	share bool // now
}

// answerDrill answers mirroring.Query.Drill.
func (l *link) answerDrill(ctx context.Context, q *mirroring.DrillQuery) (*mirroring.DrillGroups, error) {
	result := &mirroring.DrillGroups{Shards: l.m.o.Groups.Shards(), Active: map[string]string{}}
	drill := l.view.Load().Drill
	// Only the search for readers runs before a drill begins.
	if drill == nil && q.Step != mirroring.FindClients {
		return nil, fmt.Errorf("mirror %s has no drill", l.name)
	}
	if q.Step == mirroring.AbortTransactions {
		return result, l.abortTransactions(ctx, q)
	}
	list, err := l.drilledGroups(ctx, result.Shards, q.Topics)
	if err != nil {
		return nil, err
	}
	switch q.Step {
	case mirroring.SaveGroups:
		err = l.saveGroups(ctx, drill, list)
	case mirroring.FindClients:
		err = l.findClients(ctx, list, result)
	case mirroring.RestoreGroups:
		for _, g := range list {
			if err := l.restoreGroup(ctx, g); err != nil {
				return nil, fmt.Errorf("group %.255q: %w", g.saved.Group, err)
			}
		}
	default:
		err = fmt.Errorf("this broker does not know the step %.80q", q.Step)
	}
	return result, err
}

// drilledGroups returns the groups of some shards that have or had offsets of some read-only topics.
func (l *link) drilledGroups(ctx context.Context, shards []int32, topics []string) ([]*drilledGroup, error) {
	img := l.m.o.Groups.Metadata()
	offsets := img.Topic(topic.ConsumerOffsets)
	if offsets == nil {
		return nil, nil
	}
	found := map[[2]string]*drilledGroup{}
	entry := func(id, name string) *drilledGroup {
		key := [2]string{id, name}
		if found[key] == nil {
			found[key] = &drilledGroup{saved: mirrorstate.SavedOffsets{Mirror: l.name, Group: id, Topic: name}}
		}
		return found[key]
	}
	groups := map[string]group.Copies{}
	for _, shard := range shards {
		some, err := l.m.o.Groups.Copies(ctx, shard, topics, func(string) bool { return true })
		if err != nil {
			return nil, fmt.Errorf("cannot read the groups of %s-%d: %w", offsets.Name, shard, err)
		}
		maps.Copy(groups, some)
	}
	for _, part := range mirrorstate.Saved(img, l.name) {
		if !slices.Contains(topics, part.Topic) {
			continue
		}
		if !slices.Contains(shards, topic.PartitionFor(part.Group, int32(len(offsets.Partitions)))) {
			continue
		}
		g := entry(part.Group, part.Topic)
		all := append(g.saved.Offsets, part.Offsets...) // saveGroups may have split them
		g.saved = *part
		g.saved.Offsets = all
		// These stay if the group has no offsets of the topic now.
		g.now = groups[part.Group].Whole
		g.share = part.Share
	}
	for id, copies := range groups {
		for name, now := range copies.Topics {
			g := entry(id, name)
			g.now = now
			g.share = copies.Share
		}
	}
	return slices.SortedFunc(maps.Values(found), func(a, b *drilledGroup) int {
		return cmp.Or(cmp.Compare(a.saved.Group, b.saved.Group), cmp.Compare(a.saved.Topic, b.saved.Topic))
	}), nil
}

// savedMax limits one mirrorstate.Change to about a megabyte.
const savedMax = 32

// saveGroups stores the current offsets of groups in the metadata.
func (l *link) saveGroups(ctx context.Context, drill *mirrorstate.Drill, list []*drilledGroup) error {
	var parts []mirrorstate.SavedOffsets
	for _, g := range list {
		s := g.saved
		s.Share = g.share
		s.TakenOver = g.now.TakenOver
		s.Offsets = nil // an interrupted command may have saved earlier ones
		for _, o := range g.now.Offsets {
			s.Offsets = append(s.Offsets, mirrorstate.SavedOffset{
				Partition:   o.Partition,
				Offset:      o.Offset,
				LeaderEpoch: o.LeaderEpoch,
				Metadata:    []byte(o.Metadata),
			})
		}
		if err := l.readShareStarts(ctx, &s); err != nil {
			return fmt.Errorf("group %.255q: %w", s.Group, err)
		}
		parts = append(parts, s.Split()...)
	}
	for chunk := range slices.Chunk(parts, savedMax) {
		if err := l.commitDrill(ctx, mirrorstate.DrillChange{Drill: *drill, Save: chunk}); err != nil {
			return err
		}
	}
	return nil
}

// readShareStarts sets the offsets of a share group, which the share coordinator has.
func (l *link) readShareStarts(ctx context.Context, s *mirrorstate.SavedOffsets) error {
	t := l.view.Load().byName[s.Topic]
	if !s.Share || t == nil {
		return nil
	}
	keys := make([]sharestate.Key, len(s.Offsets))
	for i, o := range s.Offsets {
		keys[i] = sharestate.Key{Group: s.Group, TopicID: t.ID, Partition: o.Partition}
	}
	for i, o := range l.m.o.Groups.ShareOffsets(ctx, keys) {
		if o.Err != nil {
			return o.Err
		}
		s.Offsets[i].Offset = o.Start
	}
	return nil
}

// findClients adds an active group of each topic to result, and the producers that are committing offsets of such
// groups.
func (l *link) findClients(ctx context.Context, list []*drilledGroup, result *mirroring.DrillGroups) error {
	for _, g := range list {
		if !g.now.Active {
			continue
		}
		producers, err := l.m.o.Groups.Committers(ctx, g.saved.Group, g.saved.Topic)
		if err != nil {
			return err
		}
		result.Active[g.saved.Topic] = g.saved.Group
		result.Producers = append(result.Producers, producers...)
	}
	return nil
}

// abortTransactions fences the producers that have left a transaction open in the drill.
func (l *link) abortTransactions(ctx context.Context, q *mirroring.DrillQuery) error {
	v := l.view.Load()
	discarded := func(p topic.Partition) bool {
		t := v.byName[p.Topic]
		return t != nil && t.state.EndsDrill()
	}
	open, err := l.m.o.Transactions.List(ctx, func(x *txn.Transaction) bool {
		if x.State != txn.Ongoing {
			return false
		}
		return slices.ContainsFunc(x.Partitions, discarded) || slices.Contains(q.Producers, x.Producer.ID)
	})
	// A new producer epoch aborts the transaction, as a restart of its producer would.
	for _, x := range open {
		_, errInit := l.m.o.Transactions.Init(ctx, x.ID, txn.NoProducer, x.TimeoutMs, statebudget.Creator{})
		err = cmp.Or(err, errInit)
	}
	return err
}

// restoreGroup gives a group the offsets that it had in a topic before the drill, and deletes the others of that topic.
func (l *link) restoreGroup(ctx context.Context, g *drilledGroup) error {
	t := l.view.Load().byName[g.saved.Topic]
	switch {
	case t == nil || !t.state.EndsDrill():
		return nil // only the end of a drill may take a group's offsets back
	case !g.share:
		return l.m.o.Groups.RestoreOffsets(ctx, &g.saved)
	}
	var result group.CopyResult
	if len(g.saved.Offsets) == 0 { // only the drill has used the topic in this group
		result = l.m.o.Groups.DeleteShareCopies(ctx, g.saved.Group, g.now.Version, []*metadata.Topic{t.Topic})
	} else {
		result = l.m.o.Groups.CopyShareOffsets(ctx, g.saved.Group, g.now.Version, g.shareResets(t.Topic))
	}
	if result.TakenOver {
		return errors.New("it is in use, or has another type than before the drill; stop its members, or delete it")
	}
	return result.Err
}

// shareResets returns the saved start offsets of a share group, and -1 for each partition that only the drill has used.
func (g *drilledGroup) shareResets(t *metadata.Topic) (resets []group.ShareReset) {
	starts := map[int32]int64{}
	for _, o := range g.now.Offsets {
		starts[o.Partition] = -1
	}
	for _, o := range g.saved.Offsets {
		starts[o.Partition] = o.Offset
	}
	for _, n := range slices.Sorted(maps.Keys(starts)) {
		resets = append(resets, group.ShareReset{Topic: t, Partition: n, Offset: starts[n]})
	}
	return resets
}
