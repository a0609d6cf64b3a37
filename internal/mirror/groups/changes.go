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
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/source"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
)

// A change is an offset that may have to be written. A negative one is deleted.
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
	switch e {
	case nil:
		return false
	case other:
		return true
	}
	a := (*e)[topic]
	b := (*other)[topic]
	return int(partition) < min(len(a), len(b)) && a[partition] == b[partition]
}

// copyChanges writes the offsets that differ from the source's.
func (r *round) copyChanges(ctx context.Context) {
	groups := r.sortedGroups()
	for _, g := range groups {
		r.listChanges(ctx, g)
	}
	r.dropReplaced(ctx, groups)
	r.lower(ctx, groups)
	r.write(ctx, groups)
	r.remember(ctx, groups)
	checked := make(map[string]*leaderEpochs, len(groups))
	for _, g := range groups {
		checked[g.id] = r.epochs
		if g.failed() { // the next round must check its offsets again
			checked[g.id] = r.checked[g.id]
		}
	}
	r.checked = checked
}

// listChanges sets the changes of a group of any type.
func (r *round) listChanges(ctx context.Context, g *groupState) {
	g.uses = r.usesOf(g)
	if g.share {
		r.findShareChanges(ctx, g)
	} else {
		r.findChanges(g)
	}
}

// isCopied reports whether the mirror has created the partition of an offset. Otherwise it fails the use.
func (r *round) isCopied(g *groupState, o source.GroupOffset) bool {
	exists := o.Partition >= 0 && int(o.Partition) < r.topics[o.Topic].Partitions
	if !exists && o.Offset > 0 { // a commit can name any partition
		g.use(o.Topic).fail(fmt.Errorf("partition %s-%d has not been copied yet", o.Topic, o.Partition))
	}
	return exists
}

func byPartition(o group.PartitionOffset, partition int32) int {
	return cmp.Compare(o.Partition, partition)
}

// findChanges lists the offsets that differ from the source's, and those that may be ahead of a truncated log.
func (r *round) findChanges(g *groupState) {
	for _, u := range g.uses {
		u.decide(r.topics[u.topic].Since, g.share)
		// A read-only broker may lack commits, so a difference in its offsets does not show that a client has moved there.
		replacesTakeover := u.resets && !u.last.Stale
		if replacesTakeover && r.rescue {
			u.unsettled = true
			continue
		}
		if !u.follows {
			continue
		}
		matched := 0
		for _, o := range u.source {
			c := change{GroupOffset: o}
			if !u.resets {
				c.stored = u.stored(o.Partition)
			}
			if c.stored != nil {
				matched++
			}
			same := c.stored != nil && c.stored.Offset == o.Offset && c.stored.Metadata == o.Metadata
			// The log may have been truncated in a new leader epoch, so an equal offset is checked again then.
			isCurrent := same && r.checked[g.id].agree(r.epochs, o.Topic, o.Partition)
			if !isCurrent && r.isCopied(g, o) {
				g.changes = append(g.changes, c)
			}
		}
		if matched < len(u.local.Offsets) {
			r.findOrphanChanges(g, u)
		}
	}
}

// findOrphanChanges handles the local offsets that the source has not returned. Those of this cluster's clients are
// deleted when the group follows the source again, and the others after the delay. Until then they must not be ahead of
// a truncated log.
func (r *round) findOrphanChanges(g *groupState, u *use) {
	t := r.topics[u.topic]
	orphans := u.orphans()
	sourceIsComplete := u.read && !r.rescue
	lacks := sourceIsComplete && !u.local.Active && len(orphans) > 0
	if lacks && r.deletes && !u.resets {
		u.trackMissing(orphans, r.began)
	}
	delayHasPassed := r.isDue(u.now.MissingSince)
	// A share group has no commit times; see usesOf.
	mayHaveLeftovers := !g.share && g.listed && t.Adopted
	for _, i := range orphans {
		o := &u.local.Offsets[i]
		c := change{stored: o, orphan: true,
			Topic:     u.topic,
			Partition: o.Partition,
			Offset:    o.Offset,
			Metadata:  o.Metadata}
		// This cluster's clients committed it before the topic became a copy.
		leftOver := mayHaveLeftovers && u.local.Committed[i] < t.Since
		switch {
		case u.resets, lacks && (leftOver || delayHasPassed):
			if invariant.Enabled() {
				invariant.Assert(u.checkDeletion(g.id))
			}
			c.Offset = -1
			c.orphan = false // the deletion relies on the source's response, so dropReplaced must be able to drop it
		case g.share, r.checked[g.id].agree(r.epochs, u.topic, o.Partition):
			continue
		default:
			replaced := mirrorstate.PartitionOf(r.o.Groups.Metadata(), t.ID, o.Partition).Replaced
			if u.local.Committed[i] < replaced.Time {
				c.Offset = min(c.Offset, replaced.Offset) // the log may have grown past it again, with other records
			}
		}
		g.changes = append(g.changes, c)
	}
}

// checkDeletion checks that an offset is deleted only after the source was read, and only in a group that follows the
// source and has no client here.
func (u *use) checkDeletion(groupID string) error {
	switch {
	case !u.read:
		return fmt.Errorf("group %q would lose offsets of %s, which were not read at the source", groupID, u.topic)
	case !u.follows || u.local.Active:
		return fmt.Errorf("group %q would lose offsets of %s that belong to this cluster's clients", groupID, u.topic)
	}
	return nil
}

// isDue reports whether offsets that the source has lacked since a time are to be deleted.
func (r *round) isDue(missingSince int64) bool {
	return r.deletes && missingSince != 0 && r.began-missingSince >= r.delay.Milliseconds()
}

// findShareChanges is findChanges for a share group, whose start offsets must be read first.
func (r *round) findShareChanges(ctx context.Context, g *groupState) {
	for _, u := range g.uses {
		sourceIsUnknown := !u.read && len(u.source) == 0
		if len(u.local.Offsets) == 0 || sourceIsUnknown {
			continue
		}
		err := r.readShareStarts(ctx, g, u)
		if err != nil && u.local.TakenOver {
			u.fail(err)
		}
	}
	r.findChanges(g)
}

// readShareStarts replaces the local offsets of a share group with the start offsets that can be read.
func (r *round) readShareStarts(ctx context.Context, g *groupState, u *use) (err error) {
	keys := make([]sharestate.Key, len(u.local.Offsets))
	for i, o := range u.local.Offsets {
		keys[i] = sharestate.Key{Group: g.id, TopicID: r.topics[u.topic].ID, Partition: o.Partition}
	}
	u.local.Offsets = nil
	for i, o := range r.o.Groups.ShareOffsets(ctx, keys) {
		err = cmp.Or(err, o.Err)
		if o.Err == nil && o.Start >= 0 {
			start := group.PartitionOffset{Partition: keys[i].Partition, Offset: o.Start}
			u.local.Offsets = append(u.local.Offsets, start)
		}
	}
	return err
}

// topicsToConfirm returns the topics in which the round is about to change, store or report something.
func topicsToConfirm(groups []*groupState) []string {
	names := map[string]bool{}
	for _, g := range groups {
		for _, c := range g.changes {
			names[c.Topic] = true
		}
		for _, name := range g.source.Failed {
			names[name] = true
		}
		for _, u := range g.uses {
			changesDelay := u.now.Missing != u.last.Missing
			observesTakeover := !u.follows && u.read
			if u.err != nil || changesDelay || observesTakeover {
				names[u.topic] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(names))
}

// dropReplaced ignores what the source has said about the topics that it hides, has deleted, or has created again. The
// mirror may not have noticed that yet, and the offsets are then missing or belong to other records.
func (r *round) dropReplaced(ctx context.Context, groups []*groupState) {
	names := topicsToConfirm(groups)
	if len(names) == 0 {
		return
	}
	now, err := r.o.Source.Metadata(ctx, names)
	r.fail(err)
	errs := map[string]error{}
	for _, name := range names {
		t := &source.Topic{Err: err}
		if err == nil {
			t = now.Topics[name]
		}
		errs[name] = t.Err
		hasID := t.Err == nil && !t.ID.IsZero()
		isRecreated := hasID && t.ID != r.topics[name].ID && !r.hasOwnID(name)
		r.replaced[name] = errors.Is(t.Err, source.ErrUnknownTopic) || isRecreated
	}
	// The change of an orphan stays, because it follows from the local log alone.
	isUnconfirmed := func(c change) bool { return !c.orphan && (r.replaced[c.Topic] || errs[c.Topic] != nil) }
	for _, g := range groups {
		for _, u := range g.uses {
			if r.replaced[u.topic] {
				u.unsettled = true
				u.err = nil // the topic reports its own state
			} else if errs[u.topic] != nil {
				u.fail(errs[u.topic])
			}
		}
		g.changes = slices.DeleteFunc(g.changes, isUnconfirmed)
	}
}

// hasOwnID reports whether a topic got its ID on this cluster, because the source had no topic IDs then.
func (r *round) hasOwnID(name string) bool {
	img := r.o.Groups.Metadata()
	t := mirrorstate.TopicOf(img, img.Topic(name))
	return t != nil && t.OwnID
}

// lower limits the changes to the local high watermarks, and drops those that are then equal to the stored offsets.
func (r *round) lower(ctx context.Context, groups []*groupState) {
	var asked []mirroring.Position
	index := map[mirroring.Position]int{} // groups that have read everything have the same offsets
	for _, g := range groups {
		for _, c := range g.changes {
			if _, known := index[c.position()]; !known {
				index[c.position()] = len(asked)
				asked = append(asked, c.position())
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
			c.Offset = min(c.Offset, p.Offset)
			c.epoch = p.LeaderEpoch
			if !c.isStored(g) {
				kept = append(kept, c)
			}
		}
		g.changes = slices.DeleteFunc(kept, func(c change) bool { // a reset is all or nothing
			u := g.use(c.Topic)
			return u.resets && u.unsettled
		})
	}
}

// isStored reports whether a lowered change would write what the group has already.
func (c *change) isStored(g *groupState) bool {
	s := c.stored
	sameCommit := s != nil && s.Offset == c.Offset && s.Metadata == c.Metadata
	// The start offset of a share group has no leader epoch.
	return sameCommit && (g.share || s.LeaderEpoch == c.epoch)
}

// skipUnknown handles an offset whose position is unknown. That is no error in a partition that has failed or that the
// source has deleted, because that partition reports its own state.
func (r *round) skipUnknown(g *groupState, p source.GroupPartition) {
	u := g.use(p.Topic)
	u.unsettled = true
	if u.err != nil || r.replaced[p.Topic] {
		return
	}
	stored := mirrorstate.PartitionOf(r.o.Groups.Metadata(), r.topics[p.Topic].ID, p.Partition)
	if stored.Failure == "" {
		u.fail(fmt.Errorf("partition %s-%d has no leader on this cluster, or is not being copied", p.Topic, p.Partition))
	}
}

func (c *change) position() mirroring.Position {
	return mirroring.Position{Topic: c.Topic, Partition: c.Partition, Offset: max(c.Offset, 0)}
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
			g.written(results[i][g])
		}
	}
}

// written records the outcome of writing a group's changes.
func (g *groupState) written(result group.CopyResult) {
	g.takenOver = result.TakenOver
	g.copied = result == group.CopyResult{}
	if !g.copied {
		for _, c := range g.changes {
			g.use(c.Topic).fail(result.Err)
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
		} else {
			requests = append(requests, r.copyRequest(g))
		}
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

// copyRequest returns the request that stores the changes of a group other than a share group.
func (r *round) copyRequest(g *groupState) group.CopyRequest {
	offsets := make([]group.CommitOffset, len(g.changes))
	for i, c := range g.changes {
		offsets[i] = group.CommitOffset{
			Topic:       c.Topic,
			TopicID:     r.topics[c.Topic].ID,
			Partition:   c.Partition,
			Offset:      c.Offset,
			LeaderEpoch: c.epoch,
			Metadata:    c.Metadata,
		}
	}
	// The version keeps a reset from replacing what a client has committed since the round read the group.
	replaces := map[string]uint64{}
	for _, u := range g.uses {
		if u.resets {
			replaces[u.topic] = u.local.Version
		}
	}
	return group.CopyRequest{Group: g.id, Offsets: offsets, Replaces: replaces}
}

// writeShareGroup stores the changes of a share group. It deletes a whole topic from the group if the source has no
// offset of that topic.
func (r *round) writeShareGroup(ctx context.Context, g *groupState) group.CopyResult {
	img := r.o.Groups.Metadata()
	var resets []group.ShareReset
	var deleted []*metadata.Topic
	for _, c := range g.changes {
		switch t := img.TopicByID(r.topics[c.Topic].ID); {
		case t == nil: // the copy was deleted during the round
		case c.Offset < 0 && len(g.use(c.Topic).source) == 0:
			deleted = append(deleted, t)
		default:
			resets = append(resets, group.ShareReset{Topic: t, Partition: c.Partition, Offset: c.Offset})
		}
	}
	var result group.CopyResult
	if len(resets) > 0 {
		result = r.o.Groups.CopyShareOffsets(ctx, g.id, g.local.Whole.Version, resets)
	}
	if len(deleted) > 0 && result == (group.CopyResult{}) {
		result = r.o.Groups.DeleteShareCopies(ctx, g.id, g.local.Whole.Version, slices.Compact(deleted))
	}
	return result
}
