package controller

import (
	"slices"

	"github.com/gregor-kafka/gregor/internal/extension/selfrepair"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// A repairEdit builds the records of one decision of self-repair. It depends only on its inputs.
type repairEdit struct {
	img     *metadata.Image
	changes *partitionChanges
	state   repairState // after the decision
	others  int         // the running reassignments that are not moves of self-repair

	records   []metadata.Record
	ended     []endedMove
	cancelled *repairPlan // the plan that an operator has cancelled
}

// An endedMove is a move that is no longer running.
type endedMove struct {
	repairMove
	partition topic.Partition // zero if the topic was deleted
	givenUp   string          // why it was not completed, or "" if it was
}

func newRepairEdit(img *metadata.Image, rules *Rules) *repairEdit {
	e := &repairEdit{img: img, changes: newPartitionChanges(img, rules, nil), state: loadRepairState(img)}
	e.others = e.state.otherReassignments(img)
	return e
}

func (e *repairEdit) change(m *repairMove, c *partitionChange) {
	if r, _ := c.record(); r != nil {
		r.TopicID, r.PartitionID = m.id().topic, m.Partition
		e.records = append(e.records, r)
	}
}

// start starts a planned move, unless its partition or its target has changed since the planning.
func (e *repairEdit) start(m repairMove) bool {
	t, p := m.find(e.img)
	target := e.img.Broker(m.To)
	movable := p != nil && slices.Equal(p.Replicas, m.Before) && mayRepair(p, m.Reason, m.From)
	targetAccepts := target.Active() && !target.Cordoned() && !isDrained(e.img, m.To)
	sourceReturned := m.Reason == selfrepair.AbsentBroker && e.img.Broker(m.From).Active()
	if !movable || !targetAccepts || sourceReturned {
		return false
	}
	c := e.changes.of(t, p)
	c.replicas, c.adding, c.removing = slices.Concat(m.after, []int32{m.From}), []int32{m.To}, []int32{m.From}
	e.change(&m, c)
	e.state.Moves = append(e.state.Moves, m)
	return true
}

// mayRepair reports whether the replica of a partition on the broker from may be moved now. The partition needs a
// leader to copy from. Unless that replica is lost, the move also waits until all other replicas are in sync.
func mayRepair(p *metadata.Partition, reason selfrepair.Reason, from int32) bool {
	if p.Leader == metadata.NoLeader || p.Reassigning() || recovering(p) {
		return false
	}
	otherLags := func(id int32) bool { return id != from && !slices.Contains(p.ISR, id) }
	return reason == selfrepair.AbsentBroker || !slices.ContainsFunc(p.Replicas, otherLags)
}

// collect removes the moves whose reassignments have ended. If an operator has cancelled one with Kafka's tools, it
// cancels the plan, which would otherwise start the same move again.
func (e *repairEdit) collect() {
	cancel := false
	e.endMoves(func(m *repairMove, _ *metadata.Topic, p *metadata.Partition) (givenUp string, ended bool) {
		switch {
		case m.runsOn(p):
			return "", false
		case p == nil:
			return "its topic was deleted", true
		case !p.Reassigning() && slices.Contains(p.Replicas, m.To) && !slices.Contains(p.Replicas, m.From):
			// The move is complete.
			return "", true
		case !p.Reassigning() && slices.Equal(union(p.Replicas, nil), union(m.Before, nil)):
			// The partition has its old replicas again, perhaps in another order.
			cancel = cancel || e.state.working(m.Reason) != nil
			return "an operator cancelled its reassignment", true
		}
		return "an operator reassigned its partition", true
	})
	if cancel {
		e.cancel()
	}
}

// cancel stops the plan, and keeps its cause from starting another one.
func (e *repairEdit) cancel() {
	if plan := e.state.Plan; plan != nil {
		e.cancelled = plan
		e.state.Cancelled = append(e.state.Cancelled, plan.Cause)
	}
	e.stop("an operator cancelled the plan")
}

// stop ends the plan and all moves.
func (e *repairEdit) stop(why string) {
	e.state.Plan = nil
	e.endMoves(func(m *repairMove, t *metadata.Topic, p *metadata.Partition) (string, bool) {
		return e.end(m, t, p, why)
	})
}

// supervise ends the running moves that are no longer needed or make no progress. stalled has the reason for each of
// the latter.
func (e *repairEdit) supervise(stalled map[partitionID]string) {
	e.endMoves(func(m *repairMove, t *metadata.Topic, p *metadata.Partition) (string, bool) {
		switch why := stalled[m.id()]; {
		case why != "":
			return e.end(m, t, p, why)
		case slices.Contains(p.ISR, m.To): // it has only to wait for another replica
		case e.state.working(m.Reason) == nil:
			return e.end(m, t, p, "its plan has ended")
		case m.Reason == selfrepair.AbsentBroker && slices.Contains(p.ISR, m.From):
			return e.end(m, t, p, "the absent broker has returned and is in sync")
		}
		return "", false
	})
}

// end ends a running move, unless replicasAtEnd says that it cannot end yet.
func (e *repairEdit) end(
	m *repairMove, t *metadata.Topic, p *metadata.Partition, why string,
) (givenUp string, ended bool) {
	replicas := m.replicasAtEnd(e.img, p)
	if replicas == nil {
		return "", false
	}
	c := e.changes.of(t, p)
	c.replicas = replicas
	c.adding, c.removing = nil, nil
	e.change(m, c)
	if slices.Contains(replicas, m.To) {
		return "", true
	}
	return why, true
}

// replicasAtEnd returns the replicas with which a running move can end without removing one that is in sync. Normally
// they lack the new replica, unless that has all committed records. If it is in sync, the move is waiting for another
// replica that is not, and they lack that one instead. The result is nil if neither is possible yet.
//
// The lagging replica may be in the ELR. The new replica then takes its place as a copy of all committed records.
// Waiting instead could keep the partition from being repaired, because no other move starts until this one ends.
func (m *repairMove) replicasAtEnd(img *metadata.Image, p *metadata.Partition) []int32 {
	switch lagging := exclude(p.Replicas, p.ISR); {
	case !slices.Contains(completeReplicas(p), m.To):
		return m.Before
	case slices.Contains(p.ISR, m.To) && len(lagging) > 0 && p.Leader != metadata.NoLeader:
		// Drop an offline replica if there is one, because an online one may be about to catch up.
		absent := slices.DeleteFunc(slices.Clone(lagging), func(id int32) bool { return img.Online(p, id) })
		if len(absent) > 0 {
			lagging = absent
		}
		// Among those, prefer one outside the ELR, because a member of the ELR could still be elected without a loss.
		return exclude(p.Replicas, append(exclude(lagging, p.ELR), lagging...)[:1])
	}
	return nil
}

// endMoves calls check for each running move, and removes those for which it returns true.
func (e *repairEdit) endMoves(
	check func(*repairMove, *metadata.Topic, *metadata.Partition) (givenUp string, ended bool),
) {
	e.state.Moves = slices.DeleteFunc(e.state.Moves, func(m repairMove) bool {
		t, p := m.find(e.img)
		givenUp, ended := check(&m, t, p)
		if !ended {
			return false
		}
		end := endedMove{
			repairMove: m,
			givenUp:    givenUp,
			partition:  topic.Partition{Topic: uuid.UUID(m.Topic).String(), Partition: m.Partition},
		}
		if t != nil {
			end.partition.Topic = t.Name
		}
		// A move of an earlier plan can outlast it, and is no progress of this one.
		if plan := e.state.Plan; givenUp == "" && plan != nil && plan.Reason == m.Reason {
			plan.Done++
			plan.DoneBytes += m.Size
		}
		e.ended = append(e.ended, end)
		return true
	})
}

// follow makes the cause of a schedule the plan, and starts its next moves until limit moves are running. It returns
// how many of the scheduled moves it has started or skipped.
func (e *repairEdit) follow(s *schedule, limit int, nowMs int64) (used int) {
	if slices.ContainsFunc(e.ended, func(m endedMove) bool { return m.givenUp != "" }) {
		return 0 // the schedule has counted on that move
	}
	for ; used < len(s.moves) && len(e.state.Moves) < limit; used++ {
		if !e.start(s.moves[used]) {
			continue
		}
		if e.state.working(s.Reason) == nil {
			e.state.Plan = &repairPlan{Reason: s.Reason, StartedMs: nowMs}
		}
		e.state.Plan.Brokers = union(e.state.Plan.Brokers, s.Brokers)
		if s.Reason == selfrepair.AbsentBroker { // if it returns, it gets its share again
			e.state.Known = exclude(e.state.Known, []int32{s.moves[used].From})
		}
	}
	return used
}

// finish returns all records of the decision: the throttles, the state and the reassignments. Brokers apply them
// together. With enabled false, it deletes the state once nothing is left to clean up.
func (e *repairEdit) finish(enabled bool, t repairThrottle) ([]metadata.Record, error) {
	records := slices.Concat(e.throttledReplicas(t.rate > 0), e.throttledRates(t))
	text, err := e.state.encode()
	if !enabled && len(e.state.Moves)+len(e.state.Rates) == 0 {
		text = ""
	}
	if text != storedRepairState(e.img) {
		records = append(records, setConfig(clusterDefaults, selfrepair.StateKey, text))
	}
	return append(records, e.records...), err
}

// setConfig returns the record that sets a config, or deletes it if value is empty.
func setConfig(r metadata.ConfigResource, key, value string) metadata.Record {
	record := &metadata.ConfigRecord{ResourceType: r.Type, ResourceName: r.Name, Name: key}
	if value != "" {
		record.Value = &value
	}
	return record
}
