package groups

import (
	"cmp"
	"context"
	"encoding/binary"
	"hash/fnv"
	"maps"
	"slices"

	"github.com/gregor-kafka/gregor/internal/coordinator/group"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/source"
)

type useKey struct{ group, topic string }

// An observation is a mirrorstate.Use with what is not stored.
type observation struct {
	mirrorstate.Use
	active bool // see group.TopicCopy
}

// follows reports whether no client has used a group here since it began to follow the source.
func (o observation) follows(local group.TopicCopy) bool {
	unusedSince := o.Follows && o.Local == local.Version
	return !local.TakenOver || unusedSince
}

// A use is what a round knows about one group in one topic.
type use struct {
	topic  string
	local  group.TopicCopy
	source []source.GroupOffset
	read   bool // source is complete

	last, now observation // last is zero if nothing is known
	follows   bool        // the source's offsets are copied
	resets    bool        // they replace all that clients have left here
	unsettled bool        // the round could not act on now, so the next one starts from last again
	err       error
}

// usesOf returns the uses of a group, sorted by topic.
func (r *round) usesOf(g *groupState) (list []*use) {
	byTopic := map[string][]source.GroupOffset{}
	for name := range g.local.Topics {
		byTopic[name] = nil
	}
	for _, o := range g.source.Offsets {
		byTopic[o.Topic] = append(byTopic[o.Topic], o)
	}
	var newest int64
	for _, name := range slices.Sorted(maps.Keys(byTopic)) {
		u := &use{topic: name, local: g.local.Whole, source: byTopic[name], read: g.hasRead(name)}
		if local, ok := g.local.Topics[name]; ok {
			u.local = local
		}
		// An observation from before the topic last became a copy does not count.
		if last := r.lastSeen(g.id, name); last.Since == r.topics[name].Since {
			u.last = last
			newest = max(newest, last.Since)
		}
		list = append(list, u)
	}
	if !g.share || !g.listed {
		return list
	}
	// A share group has no commit times, so only its first observation shows an adoption.
	for _, u := range list {
		if t := r.topics[u.topic]; t.Adopted && newest < t.Since {
			u.last.Use = mirrorstate.Use{Since: t.Since, Stale: true}
		}
	}
	return list
}

// lastSeen returns the observation of the previous round, or else the one that the metadata log has.
func (r *round) lastSeen(id, topic string) observation {
	return cmp.Or(r.seen[useKey{id, topic}], observation{Use: r.stored[useKey{id, topic}]})
}

// use returns the use of a topic, or nil.
func (g *groupState) use(topic string) *use {
	byTopic := func(u *use, topic string) int { return cmp.Compare(u.topic, topic) }
	if i, found := slices.BinarySearchFunc(g.uses, topic, byTopic); found {
		return g.uses[i]
	}
	return nil
}

// hashOffset returns a stored hash. That of several offsets is the sum.
func hashOffset(partition int32, offset int64) uint64 {
	b := binary.LittleEndian.AppendUint64(make([]byte, 0, 12), uint64(offset))
	b = binary.LittleEndian.AppendUint32(b, uint32(partition))
	h := fnv.New64a()
	_, _ = h.Write(b) // it cannot fail
	return h.Sum64()
}

// decide sets whether a group follows the source: the cluster that has used it last wins. If both have used it between
// two observations, the source wins only if that moves no offset back. Nothing changes while a client is using the
// group here.
func (u *use) decide(since int64, share bool) {
	last := u.last
	u.follows = last.follows(u.local)
	if !u.read { // an incomplete response shows no change at the source
		u.now = last
		return
	}
	u.now = observation{
		Since: since, Source: last.Source, Partitions: last.Partitions, Local: u.local.Version,
		active: u.local.Active,
	}
	if len(u.source) > 0 {
		u.now.Source = 0
		u.now.Partitions = len(u.source)
		for _, o := range u.source {
			u.now.Source += hashOffset(o.Partition, o.Offset)
		}
	}
	switch {
	case last.Stale:
		// The local offsets are from before the adoption, so the source's replace them once the group is idle here.
		u.resets = !u.local.Active
		u.now.Stale = u.local.Active
		u.now.Overtaken = u.local.Active && u.distance().behind
	case !u.follows && len(u.source) > 0:
		u.decideAfterTakeover(since)
	}
	u.follows = u.follows || u.resets
	u.now.Follows = share && u.follows
}

// decideAfterTakeover sets whether the source's offsets replace those that this cluster's clients have left.
func (u *use) decideAfterTakeover(since int64) {
	last := u.last
	// durable omits the source's offsets while a group follows them.
	mayBeOmitted := last.Follows || last.MissingSince != 0
	known := last.Since == since && (last.Partitions > 0 || !mayBeOmitted)
	// The expiry of some offsets changes the hash, but is no move.
	moved := known && u.now.Source != last.Source && u.now.Partitions >= last.Partitions
	unused := !last.active && last.Local == u.now.Local

	d := u.distance()
	overtaken := d.behind && (moved || last.Overtaken)
	onlySourceUsed := moved && unused
	movesOnlyForward := overtaken && !d.ahead
	u.resets = !u.local.Active && (onlySourceUsed || movesOnlyForward)
	u.now.Overtaken = overtaken && !u.resets
}

// A distance compares the local offsets with the source's.
type distance struct {
	behind, ahead     bool // in some partition
	repeated, skipped int64
	incomplete        bool // repeated omits partitions that have no local offset
}

func (u *use) distance() (d distance) {
	for _, o := range u.source {
		if local := u.stored(o.Partition); local != nil {
			d.repeated += max(o.Offset-local.Offset, 0)
			d.skipped += max(local.Offset-o.Offset, 0)
		} else if o.Offset > 0 {
			d.incomplete = true
		}
	}
	d.behind = d.repeated > 0 || d.incomplete
	d.ahead = d.skipped > 0
	return d
}

// stored returns the local offset of a partition, or nil.
func (u *use) stored(partition int32) *group.PartitionOffset {
	if i, found := slices.BinarySearchFunc(u.local.Offsets, partition, byPartition); found {
		return &u.local.Offsets[i]
	}
	return nil
}

// orphans returns the indexes of the local offsets that the source has not returned.
func (u *use) orphans() (list []int) {
	returned := make(map[int32]bool, len(u.source))
	for _, o := range u.source {
		returned[o.Partition] = true
	}
	for i, o := range u.local.Offsets {
		if !returned[o.Partition] {
			list = append(list, i)
		}
	}
	return list
}

// trackMissing records since when the source has lacked exactly these offsets.
func (u *use) trackMissing(orphans []int, now int64) {
	for _, i := range orphans {
		u.now.Missing += hashOffset(u.local.Offsets[i].Partition, 0)
	}
	u.now.MissingSince = now // with another set of offsets the delay begins again, so that each one gets all of it
	if u.now.Missing == u.last.Missing {
		u.now.MissingSince = u.last.MissingSince
	}
}

// durable returns what the metadata log must have instead of stored, so that another coordinator decides in the same
// way. It stays the same while the group is in use on either cluster.
func (u *use) durable(stored mirrorstate.Use, adopted bool) mirrorstate.Use {
	now := u.now.Use
	switch {
	case u.unsettled || !u.read:
		if now.Stale {
			return mirrorstate.Use{Since: now.Since, Stale: true}
		}
		return stored
	case u.follows:
		// These change with each commit at the source.
		now.Source = 0
		now.Partitions = 0
		// Without an entry, the next coordinator would take such a share group for a stale or a used one.
		needsEntry := now.Follows && (adopted || u.local.TakenOver)
		if now.MissingSince == 0 && !needsEntry {
			return mirrorstate.Use{}
		}
	case u.local.Active || u.last.Local != now.Local:
		// The version changes with each commit here, so the stored entry stays while it shows the same takeover.
		showsTakeover := stored.Since == now.Since && !stored.Follows && stored.MissingSince == 0
		if showsTakeover && stored.Overtaken == now.Overtaken {
			return stored
		}
	}
	return now
}

// remember keeps the observations for the next round, and stores those that another coordinator would need.
func (r *round) remember(ctx context.Context, groups []*groupState) {
	r.seen = make(map[useKey]observation, len(r.seen))
	var changes []mirrorstate.GroupUse
	for _, g := range groups {
		for _, u := range g.uses {
			if u.unsettled {
				u.now = u.last
			}
			key := useKey{g.id, u.topic}
			r.seen[key] = u.now
			if next := u.durable(r.stored[key], r.topics[u.topic].Adopted); next != r.stored[key] {
				changes = append(changes, mirrorstate.GroupUse{Group: g.id, Topic: u.topic, Use: next})
			}
		}
	}
	for _, u := range r.storedList {
		if _, needed := r.seen[useKey{u.Group, u.Topic}]; !needed && r.serves(u.Group) {
			changes = append(changes, mirrorstate.GroupUse{Group: u.Group, Topic: u.Topic})
		}
	}
	for chunk := range slices.Chunk(changes, changesMax) {
		change := mirrorstate.Change{Access: &mirrorstate.Access{GroupUses: chunk}}
		if _, err := r.o.Change(ctx, change); err != nil {
			r.fail(err)
			return
		}
	}
}

// changesMax is the number of entries in one mirrorstate.Change. It keeps a batch below the controller's limit.
const changesMax = 200
