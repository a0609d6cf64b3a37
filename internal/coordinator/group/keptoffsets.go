package group

import (
	"maps"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/undelete/state"
	"github.com/gregor-kafka/gregor/internal/uuid"
)

// The offsets of a deleted topic stay for its grace period, and reads skip them because of their topic ID. They are stored by
// topic name, so they move to a parking name when another topic takes theirs, and to the topic's name when it is undeleted. A
// request that would miss or overwrite an offset before it has moved fails with coordinator.ErrLoading, which clients retry.

// moveRetry is the time until offsets that could not move are tried again.
const moveRetry = 100 * time.Millisecond

func parkingName(id uuid.UUID) string { return "__deleted_" + id.String() }

// homeOf returns the name under which the offsets of a topic ID belong that are now stored under name.
func homeOf(img *metadata.Image, name string, id uuid.UUID) string {
	switch t := img.TopicByID(id); {
	case t != nil && t.Name == name, !state.Keeps(img, id):
		return name
	case t != nil:
		return t.Name
	case img.Topic(name) != nil:
		return parkingName(id)
	}
	return name
}

// namesToMove returns the names under which a delta may leave offsets that must move.
func namesToMove(d *metadata.Delta) (names []string) {
	if !state.Used(d.After) {
		return nil
	}
	for _, t := range d.DeletedTopics {
		names = append(names, t.Name)
	}
	for _, c := range d.ChangedTopics {
		if c.Old != nil && !state.Changed(d) { // a snapshot can show an undeleted topic as a changed one
			continue
		}
		names = append(names, c.New.Name)
		if u := state.UndeletedOf(d.After, c.New.ID); u != nil {
			names = append(append(names, u.FormerNames...), parkingName(c.New.ID))
		}
	}
	return names
}

// awaitMoves makes the shard move offsets at once, and returns the error for a request that must wait for that.
func (s *Shard) awaitMoves() error {
	s.timers.Set(timerKey{kind: timerMove}, time.Unix(1, 0))
	return coordinator.ErrLoading
}

// checkMovedIn returns an error if the group has offsets of an existing topic under another name.
func (s *Shard) checkMovedIn(g *group) error {
	if g == nil {
		return nil
	}
	img := s.o.Metadata()
	if !state.Used(img) {
		return nil
	}
	for name, list := range g.offsets {
		checked := uuid.Zero
		for _, o := range list {
			if o.topicID != checked && img.TopicByID(o.topicID) != nil && homeOf(img, name, o.topicID) != name {
				return s.awaitMoves()
			}
			checked = o.topicID
		}
	}
	return nil
}

// checkMovedOut returns an error if a commit would overwrite an offset that must move. It does not wait for a transaction,
// because the commit may be a part of that.
func (s *Shard) checkMovedOut(g *group, list []CommitOffset) error {
	for i := 0; g != nil && i < len(list); i++ {
		c := &list[i]
		old := g.offsets.get(c.Topic, c.Partition)
		if old != nil && old.topicID != c.TopicID && homeOf(s.o.Metadata(), c.Topic, old.topicID) != c.Topic && !s.isPending(g, c.Topic, c.Partition) {
			return s.awaitMoves()
		}
	}
	return nil
}

// An offsetMove stores an offset under another name, or with a topic ID that it has lacked.
type offsetMove struct {
	from, to  string
	partition int32
	value     *offset // nil if the target has a later offset of the same topic
}

// moveAllOffsets is moveOffsets for all names.
func (s *Shard) moveAllOffsets(step *coordinator.Step) {
	img := s.o.Metadata()
	if !state.Used(img) {
		return
	}
	deleted := map[string]uuid.UUID{}
	for _, t := range state.Topics(img) {
		if img.Topic(t.Name) == nil {
			deleted[t.Name] = t.ID
		}
	}
	s.moveOffsets(step, slices.Collect(maps.Keys(s.byTopic)), deleted)
}

// moveOffsets moves the offsets under the given names that belong elsewhere. Offsets without a topic ID get the one that deleted
// has for their name, so that they do not apply to a later topic. It must run exclusively.
func (s *Shard) moveOffsets(step *coordinator.Step, names []string, deleted map[string]uuid.UUID) {
	img, moves, again := s.o.Metadata(), map[string][]offsetMove{}, false
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		for g := range s.byTopic[name] {
			for _, o := range g.offsets[name] {
				v := *o
				if v.topicID.IsZero() {
					v.topicID = deleted[name]
				}
				if v.topicID == o.topicID && homeOf(img, name, v.topicID) == name {
					continue
				}
				again = true
				if m, ok := s.planMove(img, g, name, &v); ok {
					moves[g.id] = append(moves[g.id], m)
				}
			}
		}
	}
	for _, id := range slices.Sorted(maps.Keys(moves)) {
		s.writeMoves(step, s.groups[id], moves[id])
	}
	if again {
		s.timers.Set(timerKey{kind: timerMove}, step.Now.Add(moveRetry))
	}
}

// planMove returns the next step of an offset toward its home, or false if it must wait. If the home has an offset of another topic
// that must move too, it goes to its parking name first, so that two topics can swap their names.
func (s *Shard) planMove(img *metadata.Image, g *group, name string, v *offset) (offsetMove, bool) {
	m := offsetMove{from: name, to: homeOf(img, name, v.topicID), partition: v.partition, value: v}
	v.expiresMs = noExpiry // the record version that has an expiry time has no topic ID
	there := g.offsets.get(m.to, m.partition)
	if there != nil && there.topicID != v.topicID && homeOf(img, m.to, there.topicID) != m.to {
		m.to = parkingName(v.topicID)
		if m.to == name {
			return m, false
		}
		there = g.offsets.get(m.to, m.partition)
	}
	if there != nil && there.topicID == v.topicID && there.committedMs >= v.committedMs {
		m.value = nil
	}
	// A tombstone would delete a pending offset, and a later record would override it.
	return m, !s.isPending(g, m.from, m.partition) && !s.isPending(g, m.to, m.partition)
}

// writeMoves writes each offset in one batch with the tombstone of its old name.
func (s *Shard) writeMoves(step *coordinator.Step, g *group, moves []offsetMove) {
	const recordOverhead = 32
	var chunk []offsetMove
	var records []coordinator.Record
	size, limit := 0, min(tombstoneBytes, s.o.MaxBatch()-record.HeaderSize)
	targets := map[partition]bool{}
	for _, m := range moves {
		if targets[partition{m.to, m.partition}] { // the next round compares the two offsets
			continue
		}
		targets[partition{m.to, m.partition}] = true
		var own []coordinator.Record
		if m.value != nil {
			own = append(own, offsetRecord(g.id, m.to, m.partition, m.value))
		}
		if m.from != m.to {
			own = append(own, offsetTombstone(g.id, m.from, m.partition))
		}
		ownSize := 0
		for _, r := range own {
			ownSize += len(r.Key) + len(r.Value) + recordOverhead
		}
		if size > 0 && size+ownSize > limit {
			s.writeMoveBatch(step, g, chunk, records)
			chunk, records, size = nil, nil, 0
		}
		chunk, records, size = append(chunk, m), append(records, own...), size+ownSize
	}
	s.writeMoveBatch(step, g, chunk, records)
}

func (s *Shard) writeMoveBatch(step *coordinator.Step, g *group, moves []offsetMove, records []coordinator.Record) {
	step.Write(records, func(step *coordinator.Step, position int64, err error) {
		if err != nil {
			s.log.Warn("failed to move the offsets of a deleted or undeleted topic; retrying", "group", g.id, "err", err)
			s.timers.Set(timerKey{kind: timerMove}, step.Now.Add(10*moveRetry))
			return
		}
		for _, m := range moves {
			if m.value != nil {
				m.value.position = position
				s.putOffset(g, m.to, m.partition, m.value)
				position++
			}
			if m.from != m.to {
				s.removeOffset(g, m.from, m.partition)
				position++
			}
		}
	})
}

// dropReleased deletes the offsets of topics whose grace period has ended. It must run exclusively.
func (s *Shard) dropReleased(step *coordinator.Step, topics []*metadata.Topic) {
	var names []string
	released := map[uuid.UUID]bool{}
	for _, t := range topics {
		names, released[t.ID] = append(names, t.Name, parkingName(t.ID)), true
	}
	s.forgetShareTopics(step, func(_ string, id uuid.UUID) bool { return released[id] })
	s.dropOffsets(step, slices.Values(names), func(string) filter {
		return func(o *offset) bool { return !released[o.topicID] }
	})
}
