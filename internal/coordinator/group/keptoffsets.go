package group

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/undeletestate"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// Offsets are stored by topic name, and Kafka applies them to any topic of that name. The offsets of a deleted topic therefore
// move to a parking name for its grace period, and to the topic's name when it is undeleted. Until they have moved, reads skip
// them because of their topic ID. A request that would miss or overwrite an offset before it has moved fails with
// coordinator.ErrLoading, which clients retry.

// moveRetry is the time until offsets that could not move are tried again.
const moveRetry = 100 * time.Millisecond

// A parking name is a prefix and the topic ID. Offsets with hiddenPrefix, which no topic name can have, get a record type that
// Kafka skips, because its tools fail on offsets of an unknown topic. Releases up to 0.6 could store them with
// visiblePrefix, from where they move when they are loaded.
const (
	hiddenPrefix  = "deleted:"
	visiblePrefix = "__deleted_"
)

func parkingName(id uuid.UUID) string { return hiddenPrefix + id.String() }

// withParkingNames appends the names under which the offsets of a topic may be parked.
func withParkingNames(names []string, id uuid.UUID) []string {
	return append(names, hiddenPrefix+id.String(), visiblePrefix+id.String())
}

// formerName returns the name that a deleted topic had, if name is its parking name. Otherwise it returns name.
func formerName(img *metadata.Image, name string) string {
	text := strings.TrimPrefix(strings.TrimPrefix(name, hiddenPrefix), visiblePrefix)
	if text == name {
		return name
	}
	id, _ := uuid.Parse(text) // no topic has an invalid ID
	if t := undeletestate.TopicOf(img, id); t != nil {
		return t.Name
	}
	return name
}

// homeOf returns the name under which the offsets of a topic ID belong that are now stored under name.
func homeOf(img *metadata.Image, name string, id uuid.UUID) string {
	switch t := img.TopicByID(id); {
	case t != nil && t.Name == name, !undeletestate.Keeps(img, id):
		return name
	case t != nil:
		return t.Name
	}
	return parkingName(id)
}

// namesToMove returns the names under which a delta may leave offsets that must move.
func namesToMove(d *metadata.Delta) (names []string) {
	if !undeletestate.Used(d.After) {
		return nil
	}
	for _, t := range d.DeletedTopics {
		names = append(names, t.Name)
	}
	for _, c := range d.ChangedTopics {
		if c.Old != nil && !undeletestate.Changed(d) { // a snapshot can show an undeleted topic as a changed one
			continue
		}
		names = append(names, c.New.Name)
		if u := undeletestate.UndeletedOf(d.After, c.New.ID); u != nil {
			names = withParkingNames(append(names, u.FormerNames...), c.New.ID)
		}
	}
	return names
}

// moveSoon makes the shard move offsets before its next event.
func (s *Shard) moveSoon() { s.timers.Set(timerKey{kind: timerMove}, time.Unix(1, 0)) }

// awaitMoves calls moveSoon, and returns the error for a request that must wait for the moves.
func (s *Shard) awaitMoves() error {
	s.moveSoon()
	return coordinator.ErrLoading
}

// moveIfOvertaken calls moveSoon if a topic was deleted while the given offsets were being written.
func (s *Shard) moveIfOvertaken(list []CommitOffset) {
	img := s.o.Metadata()
	if !undeletestate.Used(img) {
		return
	}
	for i := range list {
		if c := &list[i]; (i == 0 || c.TopicID != list[i-1].TopicID) && homeOf(img, c.Topic, c.TopicID) != c.Topic {
			s.moveSoon()
			return
		}
	}
}

// storedOffsets yields the committed and then the pending offsets of a group, by topic name.
func (s *Shard) storedOffsets(g *group) iter.Seq2[string, []*offset] {
	return func(yield func(string, []*offset) bool) {
		tables := []offsets{g.offsets}
		if g.pending > 0 {
			for _, t := range s.transactions {
				tables = append(tables, t[g.id])
			}
		}
		for _, table := range tables {
			for name, list := range table {
				if !yield(name, list) {
					return
				}
			}
		}
	}
}

// checkMovedIn returns an error if the group has offsets of an existing topic under another name.
func (s *Shard) checkMovedIn(g *group) error {
	if g == nil {
		return nil
	}
	img := s.o.Metadata()
	if !undeletestate.Used(img) {
		return nil
	}
	for name, list := range s.storedOffsets(g) {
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
	if g == nil || !undeletestate.Used(s.o.Metadata()) {
		return nil
	}
	for i := range list {
		c := &list[i]
		old := g.offsets.get(c.Topic, c.Partition)
		if old != nil && old.topicID != c.TopicID && homeOf(s.o.Metadata(), c.Topic, old.topicID) != c.Topic && !s.isPending(g, c.Topic, c.Partition) {
			return s.awaitMoves()
		}
	}
	return nil
}

// An offsetMove stores the offsets of a partition under another name, or with a topic ID that they have lacked. It omits those
// that a later offset of the same topic has replaced.
type offsetMove struct {
	from, to  string
	partition int32
	value     *offset         // the committed offset, or nil
	pending   []pendingOffset // in the order of their records
}

// A pendingOffset is an offset in a producer's open transaction.
type pendingOffset struct {
	producerID int64
	value      *offset
}

// moveAllOffsets is moveOffsets for all names.
func (s *Shard) moveAllOffsets(step *coordinator.Step) {
	img := s.o.Metadata()
	if !undeletestate.Used(img) {
		return
	}
	deleted := map[string]uuid.UUID{}
	for _, t := range undeletestate.Topics(img) {
		if img.Topic(t.Name) == nil {
			deleted[t.Name] = t.ID
		}
	}
	names := slices.Collect(maps.Keys(s.byTopic))
	for _, t := range s.transactions {
		for _, pending := range t {
			names = slices.AppendSeq(names, maps.Keys(pending))
		}
	}
	s.moveOffsets(step, names, deleted)
}

// offsetsUnder yields the committed offsets under a topic name, and the pending offsets of partitions that have none.
func (s *Shard) offsetsUnder(name string) iter.Seq2[*group, *offset] {
	return func(yield func(*group, *offset) bool) {
		for g := range s.byTopic[name] {
			for _, o := range g.offsets[name] {
				if !yield(g, o) {
					return
				}
			}
		}
		for _, producerID := range slices.Sorted(maps.Keys(s.transactions)) {
			for id, pending := range s.transactions[producerID] {
				for _, o := range pending[name] {
					if g := s.groups[id]; g.offsets.get(name, o.partition) == nil && !yield(g, o) {
						return
					}
				}
			}
		}
	}
}

// moveOffsets moves the offsets under the given names that belong elsewhere. Offsets without a topic ID get the one that deleted
// has for their name, so that they do not apply to a later topic. It must run exclusively.
func (s *Shard) moveOffsets(step *coordinator.Step, names []string, deleted map[string]uuid.UUID) {
	type target struct {
		g *group
		partition
	}
	img, moves, taken, again := s.o.Metadata(), map[string][]offsetMove{}, map[target]bool{}, false
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		for g, o := range s.offsetsUnder(name) {
			id := cmp.Or(o.topicID, deleted[name])
			home := homeOf(img, name, id)
			if id == o.topicID && home == name {
				continue
			}
			m, ok := s.planMove(img, g, name, o, id)
			to := target{g, partition{m.to, m.partition}}
			if !ok || taken[to] { // the next round compares the two offsets
				again = true
				continue
			}
			moves[g.id], taken[to], again = append(moves[g.id], m), true, again || m.to != home
		}
	}
	for _, id := range slices.Sorted(maps.Keys(moves)) {
		s.writeMoves(step, s.groups[id], moves[id])
	}
	if again {
		s.timers.Set(timerKey{kind: timerMove}, step.Now.Add(moveRetry))
	}
}

// planMove returns the next step toward the home of topic id for o and the other offsets of its partition, or false if they must
// wait. If the home has an offset of another topic that must move too, they go to their parking name first, so that two topics
// can swap their names.
func (s *Shard) planMove(img *metadata.Image, g *group, name string, o *offset, id uuid.UUID) (offsetMove, bool) {
	m := offsetMove{from: name, to: homeOf(img, name, id), partition: o.partition}
	there := g.offsets.get(m.to, m.partition)
	if there != nil && m.to != name && there.topicID != id && homeOf(img, m.to, there.topicID) != m.to {
		m.to = parkingName(id)
		if m.to == name {
			return m, false
		}
		there = g.offsets.get(m.to, m.partition)
	}
	moved := func(v *offset) *offset {
		if v == nil || there != nil && there.topicID == id && there.committedMs >= v.committedMs {
			return nil
		}
		v = new(*v)
		v.topicID = id
		v.setExpiry(noExpiry) // the record version that has an expiry time has no topic ID
		return v
	}
	committed := g.offsets.get(name, m.partition)
	m.value = moved(committed)
	for producerID, t := range s.transactions {
		pending := t[g.id].get(name, m.partition)
		if pending != nil && pending.topicID != o.topicID {
			return m, false // the tombstone would delete it
		}
		if v := moved(pending); v != nil && (committed == nil || committed.position < v.position) {
			m.pending = append(m.pending, pendingOffset{producerID, v})
		}
	}
	slices.SortFunc(m.pending, func(a, b pendingOffset) int { return cmp.Compare(a.value.position, b.value.position) })
	return m, !s.isPending(g, m.to, m.partition) // a later record would override it
}

// vacates reports whether the tombstone of the old name can follow the committed offset directly.
func (m *offsetMove) vacates() bool { return m.from != m.to && len(m.pending) == 0 }

// writeMoves writes each committed offset in one batch with the tombstone of its old name, unless pending offsets must move first.
func (s *Shard) writeMoves(step *coordinator.Step, g *group, moves []offsetMove) {
	const recordOverhead = 32
	var chunk []offsetMove
	var records []coordinator.Record
	size, limit := 0, min(tombstoneBytes, s.o.MaxBatch()-record.HeaderSize)
	for _, m := range moves {
		var own []coordinator.Record
		if m.value != nil {
			own = append(own, offsetRecord(g.id, m.to, m.partition, m.value))
		}
		if m.vacates() {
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
		if s.moveFailed(step, g, err) {
			return
		}
		for _, m := range moves {
			if m.value != nil {
				m.value.position = position
				s.putOffset(g, m.to, m.partition, m.value)
				position++
			}
			if m.vacates() {
				s.removeOffset(g, m.from, m.partition)
				position++
			} else if len(m.pending) > 0 {
				s.movePending(step, g, m)
			}
		}
	})
}

// movePending adds each pending offset of a move to its transaction again, and then writes the tombstone of the old name. The
// log rejects the records if the transaction is not open, because their guard belongs to no verification.
func (s *Shard) movePending(step *coordinator.Step, g *group, m offsetMove) {
	if len(m.pending) == 0 {
		s.deleteOffsets(step, g, []partition{{m.from, m.partition}}, func(step *coordinator.Step, err error) { s.moveFailed(step, g, err) })
		return
	}
	p := m.pending[0]
	step.Writes = append(step.Writes, coordinator.Write{
		Records: []coordinator.Record{offsetRecord(g.id, m.to, m.partition, p.value)},
		Transaction: &coordinator.InTransaction{
			Producer: record.Producer{ID: p.producerID, Epoch: p.value.producerEpoch}, Guard: new(commitlog.VerificationGuard),
		},
		Done: func(step *coordinator.Step, position int64, err error) {
			if s.moveFailed(step, g, err) {
				return
			}
			p.value.position, m.pending = position, m.pending[1:]
			s.putPending(p.producerID, g, m.to, m.partition, p.value)
			s.movePending(step, g, m)
		},
	})
}

// moveFailed reports whether err is not nil, and schedules another attempt if so.
func (s *Shard) moveFailed(step *coordinator.Step, g *group, err error) bool {
	if err != nil {
		s.log.Warn("failed to move the offsets of a deleted or undeleted topic; retrying", "group", g.id, "err", err)
		s.timers.Set(timerKey{kind: timerMove}, step.Now.Add(10*moveRetry))
	}
	return err != nil
}

// dropReleased deletes the offsets of topics whose grace period has ended. It must run exclusively.
func (s *Shard) dropReleased(step *coordinator.Step, topics []*metadata.Topic) {
	var names []string
	released := map[uuid.UUID]bool{}
	for _, t := range topics {
		names, released[t.ID] = withParkingNames(append(names, t.Name), t.ID), true
	}
	s.forgetShareTopics(step, func(_ string, id uuid.UUID) bool { return released[id] })
	s.dropOffsets(step, slices.Values(names), func(string) filter {
		return func(o *offset) bool { return !released[o.topicID] }
	})
}
