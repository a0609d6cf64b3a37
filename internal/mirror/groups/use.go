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
	return !local.TakenOver || o.Follows && o.Local == local.Version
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
		if last := r.lastSeen(g.id, name); last.Since == r.topics[name].Since {
			u.last, newest = last, max(newest, last.Since)
		}
		list = append(list, u)
	}
	for _, u := range list { // a share group has no commit times, so only its first observation shows an adoption
		if t := r.topics[u.topic]; g.share && g.listed && t.Adopted && newest < t.Since {
			u.last.Use = mirrorstate.Use{Since: t.Since, Stale: true}
		}
	}
	return list
}

func (r *round) lastSeen(id, topic string) observation {
	return cmp.Or(r.seen[useKey{id, topic}], observation{Use: r.stored[useKey{id, topic}]})
}

// use returns the use of a topic, or nil.
func (g *groupState) use(topic string) *use {
	if i, found := slices.BinarySearchFunc(g.uses, topic, func(u *use, topic string) int { return cmp.Compare(u.topic, topic) }); found {
		return g.uses[i]
	}
	return nil
}

// hashOffset returns a stored hash. That of several offsets is the sum.
func hashOffset(partition int32, offset int64) uint64 {
	h := fnv.New64a()
	_, _ = h.Write(binary.LittleEndian.AppendUint32(binary.LittleEndian.AppendUint64(make([]byte, 0, 12), uint64(offset)), uint32(partition))) // it cannot fail
	return h.Sum64()
}

// decide sets whether a group follows the source: the cluster that has used it last wins. If both have used it between two
// observations, the source wins only if that moves no offset back. Nothing changes while a client is using the group here.
func (u *use) decide(since int64, share bool) {
	last := u.last
	u.follows = last.follows(u.local)
	if !u.read {
		u.now = last
		return
	}
	u.now = observation{mirrorstate.Use{Since: since, Source: last.Source, Partitions: last.Partitions, Local: u.local.Version}, u.local.Active}
	if len(u.source) > 0 {
		u.now.Source, u.now.Partitions = 0, len(u.source)
		for _, o := range u.source {
			u.now.Source += hashOffset(o.Partition, o.Offset)
		}
	}
	switch {
	case last.Stale:
		u.resets, u.now.Stale = !u.local.Active, u.local.Active
		u.now.Overtaken = u.local.Active && u.distance().behind
	case !u.follows && len(u.source) > 0:
		d := u.distance()
		known := last.Since == since && (last.Partitions > 0 || !last.Follows && last.MissingSince == 0) // durable omits the offsets that a group follows
		moved := known && u.now.Source != last.Source && u.now.Partitions >= last.Partitions             // an expiry is no move
		unused := !last.active && last.Local == u.now.Local
		overtaken := d.behind && (moved || last.Overtaken)
		onlySourceUsed := moved && unused
		movesOnlyForward := overtaken && !d.ahead
		u.resets = !u.local.Active && (onlySourceUsed || movesOnlyForward)
		u.now.Overtaken = overtaken && !u.resets
	}
	u.follows = u.follows || u.resets
	u.now.Follows = share && u.follows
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
			d.repeated, d.skipped = d.repeated+max(o.Offset-local.Offset, 0), d.skipped+max(local.Offset-o.Offset, 0)
		} else if o.Offset > 0 {
			d.incomplete = true
		}
	}
	d.behind, d.ahead = d.repeated > 0 || d.incomplete, d.skipped > 0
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
	u.now.MissingSince = now
	if u.now.Missing == u.last.Missing {
		u.now.MissingSince = u.last.MissingSince
	}
}

// durable returns what the metadata log must have instead of stored, so that another coordinator decides in the same way. It
// stays the same while the group is in use on either cluster.
func (u *use) durable(stored mirrorstate.Use, adopted bool) mirrorstate.Use {
	now := u.now.Use
	switch {
	case u.unsettled || !u.read:
		if now.Stale {
			return mirrorstate.Use{Since: now.Since, Stale: true}
		}
		return stored
	case u.follows:
		now.Source, now.Partitions = 0, 0
		if now.MissingSince == 0 && !(now.Follows && (adopted || u.local.TakenOver)) {
			return mirrorstate.Use{}
		}
	case u.local.Active || u.last.Local != now.Local:
		if stored.Since == now.Since && !stored.Follows && stored.Overtaken == now.Overtaken && stored.MissingSince == 0 {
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
		if _, err := r.o.Change(ctx, mirrorstate.Change{Access: &mirrorstate.Access{GroupUses: chunk}}); err != nil {
			r.fail(err)
			return
		}
	}
}

// changesMax is the number of entries in one mirrorstate.Change. It keeps a batch below the controller's limit.
const changesMax = 200
