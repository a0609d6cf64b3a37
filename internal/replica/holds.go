package replica

import (
	"context"
	"fmt"

	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/storage/discard"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// Holds returns the open losses of this broker's replicas.
func (m *Manager) Holds() (list []hold.Hold) {
	add := func(id topic.Partition, h hold.Hold) {
		h.Topic, h.Partition = id.Topic, &id.Partition
		list = append(list, h)
	}
	for _, e := range m.o.Logs.SetAsideEntries() {
		if e.Unserved() {
			add(e.ID(), m.setAsideHold(e))
		}
	}
	m.Partitions(func(p *Partition) {
		if mp := p.State().assigned; mp != nil && p.log.Load() == nil && m.isOnlyReplicaWithoutDisk(mp) {
			h := hold.New(problem.DiskLost, "the disk with the only replica is missing or has failed",
				p.PartitionID(), mp.Directories)
			h.Blocks = "all requests for the partition"
			h.Cost = "the partition continues without the records on that disk, at higher offsets"
			if p.Withheld() {
				h.Cause = supersededCause
				h.Cost = "the partition continues with this copy, without the records on the missing disk, at higher offsets"
			}
			h.Accept = func(context.Context) error { return nil } // the command then requests an unclean election
			add(p.ID(), h)
		}
		for _, h := range p.lostRangeHolds() {
			add(p.ID(), h)
		}
	})
	return list
}

func (m *Manager) setAsideHold(e *discard.Entry) hold.Hold {
	code := problem.RecordsKept
	if m.NeedsOperator(e) {
		code = problem.RecordsSetAside
	}
	h := hold.New(code, fmt.Sprintf("%s is set aside: %s", e.Path, e.Detail), m.o.NodeID, e.Path)
	h.Cost = fmt.Sprintf("the directory and its %s of records are deleted", human.Bytes(e.Size))
	h.Accept = func(context.Context) error { return m.o.Logs.RemoveSetAside(e.Path, discard.Requested) }
	return h
}

// lostRangeHolds returns the corrupt or lost offsets of a leader, and those of a follower that no in-sync replica can
// repair.
func (p *Partition) lostRangeHolds() (list []hold.Hold) {
	log, s, err := p.hosted()
	if err != nil {
		return nil
	}
	for _, d := range log.Quarantine() {
		first := max(d.First, log.Offsets().LogStart)
		oldest := d.First <= log.Offsets().LogStart
		switch {
		case d.End <= first:
			continue // the range has no offsets, or only deleted ones
		case s.Leading:
		case oldest:
			continue
		case p.repairStatusOf(d.Segment) != corruptEverywhere:
			continue // the in-sync replicas are not known to lack the records
		}
		cause := fmt.Sprintf("offsets %d-%d are corrupt or lost", first, d.End-1)
		h := hold.New(problem.RecordsCorrupt, cause, p.PartitionID(), first, d.End)
		if earliest, waiting := p.EarliestOffset(log); waiting == nil && d.End <= earliest {
			h.Code = problem.OldestMissing // consumers already start after the range
		} else {
			h.Blocks = "consumers at these offsets"
		}
		if p.topic.Name == topic.RemoteLogMetadata {
			// These records describe the remote segments, so they are rebuilt instead of skipped.
			h.Remedy = "run gregor tier rebuild"
		} else {
			h.Cost = "consumers skip these offsets for good"
			if absent := len(s.Replicas()) - len(s.ISR); absent > 0 {
				h.Cost += fmt.Sprintf(", although %s out of sync may have them", human.Count(absent, "replica"))
			}
			h.Accept = func(ctx context.Context) error { return p.giveUp(ctx, first, d.End) }
		}
		list = append(list, h)
	}
	return list
}
