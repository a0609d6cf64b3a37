package controller

import (
	"errors"
	"fmt"
	"slices"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// changePartitions applies what leaders report, and completes the promotion of a topic when all its partitions are
// ready.
func (d *mirrorDecision) changePartitions(changes []mirrorstate.PartitionChange) {
	changed := map[string]mirrorstate.Partition{}
	var promoted []uuid.UUID
	for i := range changes {
		c := &changes[i]
		key := mirrorstate.PartitionKey(c.TopicID, c.Partition)
		_, repeated := changed[key]
		p, err := d.changePartition(c, repeated)
		if err != nil {
			d.rejected[i] = err.Error()
			continue
		}
		changed[key] = p
		d.store(key, p)
		if c.PromotedAt != nil && !slices.Contains(promoted, c.TopicID) {
			promoted = append(promoted, c.TopicID)
		}
	}
	for _, id := range promoted {
		t, s := d.ownTopic(id)
		ready := true
		for n := int32(0); ready && int(n) < len(t.Partitions); n++ {
			// d.img does not have the changes of this decision yet.
			promotedNow := changed[mirrorstate.PartitionKey(id, n)].PromotedAt != nil
			ready = promotedNow || mirrorstate.PartitionOf(d.img, id, n).PromotedAt != nil
		}
		if ready {
			s.State = mirroring.Promoted
			// A topic in a drill follows the source's configs again afterwards.
			if !s.InDrill() {
				s.Configs = nil
				s.Pending = nil
			}
			d.store(mirrorstate.TopicKey(id), s)
		}
	}
}

// failureMax limits the stored reason of a failure.
const failureMax = 1000

func (d *mirrorDecision) changePartition(
	c *mirrorstate.PartitionChange, repeated bool,
) (p mirrorstate.Partition, _ error) {
	t, s := d.ownTopic(c.TopicID)
	promotes := c.PromotedAt != nil || c.Aborted != nil || c.Discarded
	endsRepair := c.Repair != nil && c.Repair.Done != nil && !promotes
	exists := s != nil && c.Partition >= 0 && int(c.Partition) < len(t.Partitions)
	requiredState := mirroring.Mirroring
	if promotes {
		requiredState = mirroring.Promoting
	}
	switch {
	case !exists || repeated:
		// A second change would start from d.img, and so overwrite the first one.
		return p, errors.New("the mirror has no such partition, or it is listed twice")
	case !c.Recover && c.LeaderEpoch != t.Partitions[c.Partition].LeaderEpoch:
		// A deposed leader's report may not hold for the new leader's log. Recover comes from an operator instead.
		return p, errors.New("the partition has another leader epoch")
	case endsRepair:
		// A replica may report that in any state of the topic.
	case s.State != requiredState || c.Discarded != s.EndsDrill():
		// The end of a drill has the state Promoting too, so Discarded tells its reports from those of a promotion.
		return p, fmt.Errorf("the topic's state is %s", s.State)
	}
	p = mirrorstate.PartitionOf(d.img, t.ID, c.Partition)
	switch {
	case c.Discarded:
		p.Discarded = true
	case promotes:
		for _, txn := range c.Aborted {
			if len(p.Aborted) < mirrorstate.AbortedMax && !slices.Contains(p.Aborted, txn) {
				p.Aborted = append(p.Aborted, txn)
			}
		}
		if c.PromotedAt != nil {
			p.PromotedAt = c.PromotedAt
			p.Markers = c.Markers
		}
	case c.Repair != nil && c.Repair.Round != p.Repair.Round:
		return p, errors.New("the repair is in another round")
	case c.Repair != nil:
		p.Repair = p.Repair.After(*c.Repair, t.Partitions[c.Partition].Replicas, max(d.img.Offset, p.Repair.Round+1))
	case c.Recover:
		// Only a failed partition has anything to recover from.
		p.Recovering = p.Failure != ""
	case c.Recovered && p.Recovering:
		repair := p.Repair
		p = mirrorstate.Partition{Missed: p.Missed, Replaced: p.Replaced}
		if c.Kept != nil {
			p.Repair = repair.After(
				mirrorstate.RepairChange{End: min(repair.End, *c.Kept)},
				t.Partitions[c.Partition].Replicas,
				repair.Round+1,
			)
			p.Replaced = mirrorstate.Replacement{Offset: *c.Kept, Time: d.g.now.UnixMilli()}
		}
		d.raiseEpoch(t, c.Partition, c.LeaderEpoch+1) // so that consumers check their positions
	case p.Failure != "":
		// Only a recovery ends a failure, and the first reason stays.
		return p, errors.New("the partition has failed")
	case c.Fail != "":
		p.Failure = c.Fail[:min(len(c.Fail), failureMax)]
		p.CopyAgain = c.CopyAgain
	case c.Missed != nil:
		p.Missed = c.Missed.After(p.Missed)
	case c.CaughtUp.Time > p.CaughtUp.Time:
		p.CaughtUp = c.CaughtUp
	}
	if c.Starts != nil {
		p.Starts = *c.Starts
	}
	return p, nil
}
