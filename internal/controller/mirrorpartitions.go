package controller

import (
	"errors"
	"fmt"
	"slices"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// changePartitions applies what leaders report, and completes the promotion of a topic when all its partitions are ready.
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
			ready = changed[mirrorstate.PartitionKey(id, n)].PromotedAt != nil || mirrorstate.PartitionOf(d.img, id, n).PromotedAt != nil
		}
		if ready {
			s.State = mirroring.Promoted
			if !s.InDrill() {
				s.Configs, s.Pending = nil, nil
			}
			d.store(mirrorstate.TopicKey(id), s)
		}
	}
}

// failureMax limits the stored reason of a failure.
const failureMax = 1000

func (d *mirrorDecision) changePartition(c *mirrorstate.PartitionChange, repeated bool) (p mirrorstate.Partition, _ error) {
	t, s := d.ownTopic(c.TopicID)
	promotes := c.PromotedAt != nil || c.Aborted != nil || c.Discarded
	switch {
	case s == nil || c.Partition < 0 || int(c.Partition) >= len(t.Partitions) || repeated:
		return p, errors.New("the mirror has no such partition, or it is listed twice")
	case !c.Recover && c.LeaderEpoch != t.Partitions[c.Partition].LeaderEpoch:
		return p, errors.New("the partition has another leader epoch")
	case c.Repair != nil && c.Repair.Done != nil && !promotes: // in any state
	case promotes && s.State != mirroring.Promoting, !promotes && s.State != mirroring.Mirroring, c.Discarded != s.EndsDrill():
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
			p.PromotedAt, p.Markers = c.PromotedAt, c.Markers
		}
	case c.Repair != nil && c.Repair.Round != p.Repair.Round:
		return p, errors.New("the repair is in another round")
	case c.Repair != nil:
		p.Repair = p.Repair.After(*c.Repair, t.Partitions[c.Partition].Replicas, max(d.img.Offset, p.Repair.Round+1))
	case c.Recover:
		p.Recovering = p.Failure != ""
	case c.Recovered && p.Recovering:
		repair := p.Repair
		p = mirrorstate.Partition{Missed: p.Missed, Replaced: p.Replaced}
		if c.Kept != nil {
			p.Repair = repair.After(mirrorstate.RepairChange{End: min(repair.End, *c.Kept)}, t.Partitions[c.Partition].Replicas, repair.Round+1)
			p.Replaced = mirrorstate.Replacement{Offset: *c.Kept, Time: d.g.now.UnixMilli()}
		}
		d.raiseEpoch(t, c.Partition, c.LeaderEpoch+1) // so that consumers check their positions
	case p.Failure != "":
		return p, errors.New("the partition has failed")
	case c.Fail != "":
		p.Failure, p.CopyAgain = c.Fail[:min(len(c.Fail), failureMax)], c.CopyAgain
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
