package controller

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/gregor-kafka/gregor/internal/controller/balance"
	"github.com/gregor-kafka/gregor/internal/extension/selfrepair"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// A schedule lists the moves that have not started yet. It has at most one move for each partition, so a plan may need
// several schedules.
type schedule struct {
	selfrepair.Cause
	moves []repairMove

	filled           []int32 // the new brokers that have their share
	waiting, blocked []string
}

// causes returns the work that is due and not cancelled, the most urgent first.
func (v *repairView) causes() []selfrepair.Cause {
	relieved := slices.DeleteFunc(slices.Clone(v.state.working(selfrepair.FillingDisk)), func(id int32) bool {
		return !v.img.Broker(id).Active()
	})
	all := []selfrepair.Cause{
		{Reason: selfrepair.AbsentBroker, Brokers: v.gone},
		// A plan continues until the margin is reached.
		{Reason: selfrepair.FillingDisk, Brokers: union(v.filling, relieved)},
		{Reason: selfrepair.NewBroker, Brokers: v.arrived},
	}
	for i, c := range all {
		all[i].Brokers = slices.DeleteFunc(slices.Clone(c.Brokers), func(id int32) bool {
			return v.state.isCancelled(c.Reason, id)
		})
	}
	return all
}

// premises returns what a schedule depends on, other than sizes and ISRs. The schedule is stale when this text changes.
func (v *repairView) premises() string {
	return fmt.Sprint(v.causes(), v.absent, v.targets, v.paused, v.DiskPercent)
}

// schedule plans the most urgent work that is possible. Less urgent work does not interrupt a plan whose moves are
// running. It takes time in proportion to the partitions, so it must not run on the Controller's goroutine.
func (v *repairView) schedule(rules *Rules) *schedule {
	s := new(schedule)
	for _, cause := range v.causes() {
		s.Cause = cause
		if len(cause.Brokers) > 0 && !v.paused {
			p := &repairPlanner{repairView: v, schedule: s, rules: rules.Topics(v.img)}
			switch cause.Reason {
			case selfrepair.AbsentBroker:
				p.replace()
			case selfrepair.FillingDisk:
				p.relieve()
			case selfrepair.NewBroker:
				p.fill()
			}
		}
		isRunningPlan := v.state.planRuns() && v.state.Plan.Reason == cause.Reason
		if len(s.moves) > 0 || isRunningPlan {
			break
		}
	}
	return s
}

// A repairPlanner translates between the metadata and package balance, for one cause.
type repairPlanner struct {
	*repairView
	schedule *schedule
	rules    func(topic string) TopicRules

	cluster    balance.Cluster
	partitions []plannedPartition // parallel to cluster.Partitions
	tight      bool               // see loadBrokers
}

type plannedPartition struct {
	*metadata.Partition
	id    partitionID
	fixed bool // the move would stop its writes; see load
}

// load describes the cluster as it is after the running moves. Targets may be filled to percent.
func (p *repairPlanner) load(percent int, movable func(*plannedPartition) bool) {
	p.cluster.OneAtATime = true
	p.loadBrokers(percent, false)
	for _, name := range p.img.TopicNames() {
		t := p.img.Topic(name)
		minISR := p.rules(name).MinISR
		if isProbeTopic(p.img, t) {
			// Such a topic tests one broker, and is deleted soon.
			continue
		}
		for n, partition := range t.Partitions {
			// If a partition has fewer replicas than min.insync.replicas, a leader that runs Kafka or an earlier release
			// needs all of them in sync, including a new one.
			planned := plannedPartition{partition, partitionID{t.ID, int32(n)}, len(partition.Replicas) < minISR}
			replicas := partition.Replicas
			if partition.Reassigning() {
				replicas = targetReplicas(partition)
			}
			p.partitions = append(p.partitions, planned)
			p.cluster.Partitions = append(p.cluster.Partitions, balance.Partition{
				Topic:    name,
				Replicas: replicas,
				Size:     p.size(planned.id, partition),
				Pinned:   !movable(&planned),
			})
		}
	}
}

// loadBrokers describes the brokers. With tight, percent applies to the available part of each disk.
func (p *repairPlanner) loadBrokers(percent int, tight bool) {
	p.cluster.Brokers = nil
	p.tight = tight
	for _, b := range p.img.Brokers() {
		room := balance.RoomOn(p.openDisks(b.ID, tight), percent)
		if room != nil {
			room.Total -= p.incoming[b.ID]
		}
		p.cluster.Brokers = append(p.cluster.Brokers, balance.Broker{
			ID:     b.ID,
			Rack:   *cmp.Or(b.Rack, new(string)),
			Closed: !slices.Contains(p.targets, b.ID),
			Room:   room,
		})
	}
}

// add schedules moves. The partitions with the fewest in-sync replicas come first, and among those the internal topics,
// because all groups, transactions or tiered topics depend on them.
func (p *repairPlanner) add(moves []balance.Move) {
	rank := func(m balance.Move) int {
		if topic.IsBrokerState(p.cluster.Partitions[m.Index].Topic) {
			return 2 * len(p.partitions[m.Index].ISR)
		}
		return 2*len(p.partitions[m.Index].ISR) + 1
	}
	slices.SortStableFunc(moves, func(a, b balance.Move) int { return rank(a) - rank(b) })
	for _, m := range moves {
		before := &p.cluster.Partitions[m.Index]
		id := p.partitions[m.Index].id
		if from, to := exclude(before.Replicas, m.To), exclude(m.To, before.Replicas); len(from) == 1 {
			p.schedule.moves = append(p.schedule.moves, repairMove{
				Reason:    p.schedule.Reason,
				Topic:     topicID(id.topic),
				Partition: id.partition,
				Before:    before.Replicas,
				From:      from[0],
				To:        to[0],
				Size:      before.Size,
				Tight:     p.tight,
				after:     m.To,
			})
		}
	}
}

// block records why work for the current cause cannot be done.
func (p *repairPlanner) block(format string, args ...any) {
	p.schedule.blocked = append(p.schedule.blocked, fmt.Sprintf(format, args...))
}

// some names the first of some partitions, and counts the others.
func (p *repairPlanner) some(indexes []int) string {
	first := fmt.Sprintf("%s-%d", p.cluster.Partitions[indexes[0]].Topic, p.partitions[indexes[0]].id.partition)
	if len(indexes) == 1 {
		return first
	}
	return first + " and " + human.Count(len(indexes)-1, "other partition")
}

// replace re-creates the replicas of the brokers that are gone.
func (p *repairPlanner) replace() {
	gone := p.schedule.Brokers
	p.load(p.DiskPercent, func(q *plannedPartition) bool { return mayRepair(q.Partition, selfrepair.AbsentBroker, -1) })
	moves, stuck := balance.Replace(&p.cluster, gone)
	if len(moves) == 0 && len(stuck) > 0 { // a fuller disk is better than a missing replica
		p.loadBrokers(p.DiskPercent, true)
		moves, stuck = balance.Replace(&p.cluster, gone)
	}
	p.add(moves)
	if len(stuck) > 0 {
		p.block("no broker can take the replicas of %s from absent %s, because the others have one already or are cordoned, absent or too full: add a broker",
			p.some(stuck), selfrepair.Brokers(gone))
	}
	var offline []int
	for i, q := range p.partitions {
		if q.Leader == metadata.NoLeader && len(include(q.Replicas, gone)) > 0 {
			offline = append(offline, i)
		}
	}
	if len(offline) > 0 {
		p.block("there is no leader to copy %s from: start a broker that has the data, or see `gregor cluster elect-leaders --unclean`",
			p.some(offline))
	}
}

// relieve moves replicas off the disks that are filling. The targets stay as far below the limit as the sources get, so
// no move makes another one necessary.
func (p *repairPlanner) relieve() {
	percent := p.DiskPercent - diskMargin
	p.load(percent, func(q *plannedPartition) bool { return !q.fixed })
	var disks []balance.Excess
	for _, id := range p.schedule.Brokers {
		report := p.reports[id]
		if report == nil {
			continue
		}
		for _, d := range report.Disks {
			holds := func(i int) bool {
				q := p.partitions[i].Partition
				dir, _ := q.Directory(id)
				return (dir == d.ID || len(report.Disks) == 1) && mayRepair(q, selfrepair.FillingDisk, id)
			}
			// Bytes that are already moving away would otherwise be moved a second time.
			excess := -(balance.Disk{Total: d.Total, Free: d.Free}).Below(percent) - p.outgoing[id]
			if d.Total > 0 && excess > 0 {
				disks = append(disks, balance.Excess{Broker: id, Bytes: excess, Holds: holds})
			}
		}
	}
	p.add(balance.Relieve(&p.cluster, disks))
	idle := slices.DeleteFunc(include(p.schedule.Brokers, p.full), func(id int32) bool {
		return p.outgoing[id] > 0 || slices.ContainsFunc(p.schedule.moves, func(m repairMove) bool {
			return m.From == id
		})
	})
	if len(idle) > 0 {
		p.block("a disk of %s is more than %d%% full, but no replica can move to a broker that stays below %d%%: add a broker or disk space, or shorten the retention",
			selfrepair.Brokers(idle), p.DiskPercent, percent)
	}
}

// fill gives the new brokers their share. It waits for absent brokers, whose replicas may need that room.
func (p *repairPlanner) fill() {
	arrived := p.schedule.Brokers
	if pending := exclude(p.absent, p.gone); len(pending) > 0 {
		p.schedule.waiting = append(p.schedule.waiting,
			fmt.Sprintf("no replicas move to new %s during the absence of %s",
				selfrepair.Brokers(arrived), selfrepair.Brokers(pending)))
		return
	}
	later := false // a partition that cannot move now will be able to
	p.load(p.DiskPercent-diskMargin, func(q *plannedPartition) bool {
		movable := mayRepair(q.Partition, selfrepair.NewBroker, -1)
		later = later || !movable && p.becomesMovable(q)
		return movable && !q.fixed
	})
	if !p.cluster.HasRoom() { // then no plan for a filling disk can undo these moves
		p.loadBrokers(p.DiskPercent-diskMargin, true)
	}
	p.add(balance.Fill(&p.cluster, arrived))
	if len(p.schedule.moves) == 0 && !later {
		p.schedule.filled = include(arrived, p.targets)
	}
}

// becomesMovable reports whether a partition that cannot move now is worth waiting for.
func (p *repairPlanner) becomesMovable(q *plannedPartition) bool {
	if q.fixed || q.Leader == metadata.NoLeader {
		return false
	}
	// A reassignment ends, and a follower catches up unless its broker is gone.
	return q.Partition.Reassigning() || len(include(q.Replicas, p.gone)) == 0
}

// updateBrokers records which brokers are no longer new, and forgets the cancellations whose cause has ended.
func (e *repairEdit) updateBrokers(v *repairView, filled []int32) {
	s := &e.state
	if s.Known == nil { // self-repair was just turned on; internal topics spread to a new broker by themselves
		s.Known = holders(e.img, false)
	}
	if e.img.NumPartitions() == 0 { // there is nothing to share, and new topics will use all brokers
		for _, b := range e.img.Brokers() {
			filled = append(slices.Clip(filled), b.ID)
		}
	}
	if e.others > 0 { // a broker that an operator drains must not be filled again
		for t := range e.img.Topics() {
			for n, p := range t.Partitions {
				isThis := func(m repairMove) bool { return m.id() == partitionID{t.ID, int32(n)} }
				if len(p.RemovingReplicas) > 0 && !slices.ContainsFunc(s.Moves, isThis) {
					filled = union(filled, p.RemovingReplicas)
				}
			}
		}
	}
	s.Known = slices.DeleteFunc(union(s.Known, filled), func(id int32) bool { return e.img.Broker(id) == nil })
	for i, c := range s.Cancelled {
		s.Cancelled[i].Brokers = slices.DeleteFunc(slices.Clone(c.Brokers), func(id int32) bool {
			switch c.Reason {
			case selfrepair.AbsentBroker:
				return !slices.Contains(v.absent, id)
			case selfrepair.FillingDisk:
				if e.img.Broker(id) == nil {
					return true
				}
				// Without a report, as after a failover of the controller, the disk may still be full.
				return v.reports[id] != nil && !isFull(v.disks(id, nil), v.DiskPercent-diskMargin)
			}
			return e.img.Broker(id) == nil || slices.Contains(s.Known, id)
		})
	}
	s.Cancelled = slices.DeleteFunc(s.Cancelled, func(c selfrepair.Cause) bool { return len(c.Brokers) == 0 })
}
