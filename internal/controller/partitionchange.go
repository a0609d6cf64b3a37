package controller

import (
	"math"
	"slices"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/uuid"
)

// TopicRules are what decisions on partitions go by of a topic's configuration as it is in force.
type TopicRules struct {
	MinISR  int  // min.insync.replicas
	Unclean bool // unclean.leader.election.enable
}

// An election says who is to lead a partition that changes.
type election int8

const (
	// electOnline: a leader that may lead goes on, else the first replica that may does. It is in sync, or, with nobody in
	// sync, one of the eligible leader replicas.
	electOnline election = iota
	// electPreferred: likewise, but the first replica of all comes even before the leader.
	electPreferred
	// electUnclean: as electOnline, but before nobody leads the first replica in service does. What only others had is lost.
	electUnclean
)

// usual is the election of a partition that loses its leader.
func (r TopicRules) usual() election {
	if r.Unclean {
		return electUnclean
	}
	return electOnline
}

// partitionChanges makes the changes of one decision.
type partitionChanges struct {
	img   *metadata.Image
	rules func(topic string) TopicRules
	after *metadata.Broker // a broker as it is when the changes are in force; nil: all are as the image has them

	elr           bool // KIP-966 is in force
	epochByShrink bool // so that brokers notice (KAFKA-15021)
}

func newPartitionChanges(img *metadata.Image, rules *Rules, after *metadata.Broker) *partitionChanges {
	return &partitionChanges{
		img: img, rules: rules.Topics(img), after: after, elr: img.Feature(metadata.ELRVersion) > 0,
		epochByShrink: metadata.NewEpochByShrink(img.Feature(metadata.MetadataVersion)),
	}
}

func (s *partitionChanges) broker(id int32) *metadata.Broker {
	if s.after != nil && s.after.ID == id {
		return s.after
	}
	return s.img.Broker(id)
}

// of begins the change of a partition, which stays as it is but for who leads it.
func (s *partitionChanges) of(t *metadata.Topic, p *metadata.Partition) *partitionChange {
	rules := s.rules(t.Name)
	return &partitionChange{
		set: s, before: p, rules: rules, election: rules.usual(), recovery: p.RecoveryState, lastKnown: p.LastKnownELR,
		first: p.Leader, lost: metadata.NoLeader, isr: p.ISR, replicas: p.Replicas, adding: p.AddingReplicas, removing: p.RemovingReplicas,
	}
}

// A partitionChange is a partition as somebody wants it to be. What becomes of it by that, above all who leads it, is decided
// here and nowhere else. (Kafka class PartitionChangeBuilder.)
type partitionChange struct {
	set    *partitionChanges
	before *metadata.Partition
	rules  TopicRules

	election  election
	newEpoch  bool  // of the leader, although it stays
	first     int32 // leads if it may, before anybody is elected: the leader there is
	isr       []int32
	lost      int32 // the broker that is back with a log that may have lost its end (KIP-966), or NoLeader
	recovery  int8
	lastKnown []int32 // see lastKnownLeader

	replicas, adding, removing []int32
	moved                      *uuid.UUID // the directory of movedOn's replica, nil: as before
	movedOn                    int32
}

// without takes a broker out of the replicas in sync.
func (c *partitionChange) without(broker int32) *partitionChange {
	c.isr = exclude(c.isr, []int32{broker})
	return c
}

// record returns the record of the change, or nil if nothing changes, and the partition after it.
func (c *partitionChange) record() (*metadata.PartitionChangeRecord, *metadata.Partition) {
	r := c.difference(c.outcome())
	if r == nil {
		return nil, c.before
	}
	return r, c.before.Merge(r)
}

// outcome is what becomes of the partition, but for its epochs.
func (c *partitionChange) outcome() *metadata.Partition {
	c.completeReassignment()
	after := &metadata.Partition{Replicas: c.replicas, AddingReplicas: c.adding, RemovingReplicas: c.removing, ISR: c.isr, RecoveryState: c.recovery}
	after.ELR = c.eligible(after.ISR)
	leader, unclean := c.elect(after)
	switch after.Leader = leader; {
	case unclean:
		after.ISR, after.ELR, after.RecoveryState = []int32{leader}, nil, metadata.Recovering
	case slices.Contains(after.ELR, leader):
		after.ISR, after.ELR = []int32{leader}, exclude(after.ELR, []int32{leader})
	case !c.set.elr && len(after.ISR) == 0: // nobody else has all records
		after.ISR = c.before.ISR
	}
	if len(after.ISR) == 1 && after.ISR[0] == leader { // the election may have put the last adding replica into the ISR
		c.isr = after.ISR
		c.completeReassignment()
		after.Replicas, after.AddingReplicas, after.RemovingReplicas, after.ELR = c.replicas, c.adding, c.removing, include(after.ELR, c.replicas)
	}
	if len(after.ISR) >= c.minISR() { // its leader commits without those that are not in sync
		after.ELR = nil
	}
	after.LastKnownELR = c.lastKnownLeader(after)
	after.Directories = c.directories()
	return after
}

// minISR is how many in sync commit at least, as brokers know it that have or do not have the change yet.
func (c *partitionChange) minISR() int {
	return min(max(c.rules.MinISR, 1), len(c.before.Replicas), len(c.replicas))
}

// eligible returns who has all committed records besides those in sync, if these are too few to commit more: whoever was
// there at last. (KIP-966) Without the feature only those count that were there before it went.
func (c *partitionChange) eligible(isr []int32) []int32 {
	if !c.set.elr && len(c.before.ISR) > 0 {
		return nil
	}
	had := slices.Concat(c.before.ISR, c.before.ELR)
	return slices.DeleteFunc(slices.Clone(c.replicas), func(id int32) bool {
		return !slices.Contains(had, id) || slices.Contains(isr, id) || id == c.lost
	})
}

// lastKnownLeader is who led a partition at last that has nobody in sync. It is kept in a field of another purpose, as by
// Kafka.
func (c *partitionChange) lastKnownLeader(after *metadata.Partition) []int32 {
	switch {
	case !c.set.elr || after.Leader != metadata.NoLeader:
		return nil
	case len(after.ISR) == 0 && c.before.Leader != metadata.NoLeader:
		return []int32{c.before.Leader}
	}
	return c.lastKnown
}

// elect returns who leads, or NoLeader. Unclean says that it may lack committed records.
func (c *partitionChange) elect(after *metadata.Partition) (leader int32, unclean bool) {
	clean := func(id int32) bool {
		return (slices.Contains(after.ISR, id) || len(after.ISR) == 0 && slices.Contains(after.ELR, id)) && c.mayLead(id)
	}
	first := c.first
	if preferred := after.Replicas[0]; c.election == electPreferred && clean(preferred) {
		first = preferred
	}
	if clean(first) {
		return first, false
	}
	if i := slices.IndexFunc(after.Replicas, clean); i >= 0 {
		return after.Replicas[i], false
	}
	if last := c.lastKnown; c.set.elr && len(after.ISR) == 0 && len(after.ELR) == 0 && len(last) == 1 && c.mayLead(last[0]) {
		return last[0], true
	}
	if i := slices.IndexFunc(after.Replicas, c.mayLead); c.election == electUnclean && i >= 0 {
		return after.Replicas[i], true
	}
	return metadata.NoLeader, false
}

// mayLead reports whether a broker has a replica that it serves, and is in service.
func (c *partitionChange) mayLead(id int32) bool {
	b := c.set.broker(id)
	return b.Active() && slices.Contains(c.replicas, id) && b.Serves(c.directory(id))
}

// directory returns where a broker has, or is to have, its replica.
func (c *partitionChange) directory(broker int32) uuid.UUID {
	if c.moved != nil && c.movedOn == broker {
		return *c.moved
	}
	if dir, ok := c.before.Directory(broker); ok {
		return dir
	}
	if b := c.set.broker(broker); b != nil {
		return onlyDirectory(b)
	}
	return uuid.Unassigned
}

// directories returns those of all replicas, or nil if nothing has changed them.
func (c *partitionChange) directories() []uuid.UUID {
	if c.moved == nil && slices.Equal(c.replicas, c.before.Replicas) {
		return nil
	}
	dirs := make([]uuid.UUID, len(c.replicas))
	for i, id := range c.replicas {
		dirs[i] = c.directory(id)
	}
	return dirs
}

// difference returns the record that makes after of the partition, or nil.
func (c *partitionChange) difference(after *metadata.Partition) *metadata.PartitionChangeRecord {
	r, changed := metadata.NewPartitionChangeRecord(), false
	set := func(field *[]int32, before, after []int32) {
		if !slices.Equal(before, after) {
			*field, changed = append([]int32{}, after...), true // not nil, which is no change
		}
	}
	before := c.before
	set(&r.Replicas, before.Replicas, after.Replicas)
	set(&r.AddingReplicas, before.AddingReplicas, after.AddingReplicas)
	set(&r.RemovingReplicas, before.RemovingReplicas, after.RemovingReplicas)
	set(&r.ISR, before.ISR, after.ISR)
	set(&r.EligibleLeaderReplicas, before.ELR, after.ELR)
	set(&r.LastKnownELR, before.LastKnownELR, after.LastKnownELR)
	if after.Directories != nil && !slices.Equal(after.Directories, before.Directories) {
		r.Directories, changed = after.Directories, true
	}
	if after.RecoveryState != before.RecoveryState {
		r.LeaderRecoveryState, changed = after.RecoveryState, true
	}
	if after.Leader != before.Leader || c.newEpoch || c.needsEpoch(after) {
		r.Leader, changed = after.Leader, true
	}
	if !changed {
		return nil
	}
	return r
}

// needsEpoch reports whether a leader that stays gets another epoch: who is a replica no more is not to be taken for one.
func (c *partitionChange) needsEpoch(after *metadata.Partition) bool {
	return len(exclude(c.before.Replicas, after.Replicas)) > 0 || c.set.epochByShrink && len(exclude(c.before.ISR, after.ISR)) > 0
}

// include returns the members of list that are in of, exclude the others.
func include(list, of []int32) []int32 {
	return slices.DeleteFunc(slices.Clone(list), func(id int32) bool { return !slices.Contains(of, id) })
}

func exclude(list, of []int32) []int32 {
	return slices.DeleteFunc(slices.Clone(list), func(id int32) bool { return slices.Contains(of, id) })
}

// each returns the records of the changes that change makes, nil for none, by the names of topics.
func (s *partitionChanges) each(change func(*metadata.Topic, *metadata.Partition) *partitionChange) []metadata.Record {
	return s.some(math.MaxInt, change)
}

// some is each for the topics in front that have so many records, and a few more.
func (s *partitionChanges) some(most int, change func(*metadata.Topic, *metadata.Partition) *partitionChange) (records []metadata.Record) {
	for _, name := range s.img.TopicNames() {
		if len(records) >= most {
			break
		}
		records = append(records, s.eachOf(s.img.Topic(name), change)...)
	}
	return records
}

func (s *partitionChanges) eachOf(t *metadata.Topic, change func(*metadata.Topic, *metadata.Partition) *partitionChange) (records []metadata.Record) {
	for n, p := range t.Partitions {
		c := change(t, p)
		if c == nil {
			continue
		}
		if r, _ := c.record(); r != nil {
			r.TopicID, r.PartitionID = t.ID, int32(n)
			records = append(records, r)
		}
	}
	return records
}

// retire takes a broker out of the replicas in sync, and so out of leadership, wherever it is among them.
func (s *partitionChanges) retire(broker int32) []metadata.Record {
	return s.each(func(t *metadata.Topic, p *metadata.Partition) *partitionChange {
		if !takesPart(p, broker) {
			return nil
		}
		return s.of(t, p).without(broker)
	})
}

// takesPart reports whether a broker leads a partition or is in sync.
func takesPart(p *metadata.Partition, broker int32) bool {
	return p.Leader == broker || slices.Contains(p.ISR, broker)
}
