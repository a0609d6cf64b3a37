package sim

import (
	"fmt"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// A tierChecker checks the invariants of the tiered partitions at every tick. Only the goroutine of Run uses it.
type tierChecker struct {
	starts     map[*commitlog.Log]int64 // the log start of each open log at the last tick
	partitions map[partitionID]*tierLedger
	counts     TierCounts
}

// A partitionID tells the partitions of a recreated topic apart.
type partitionID struct {
	topic uuid.UUID
	index int32
}

// A tierLedger is what the checker knows about a tiered partition.
type tierLedger struct {
	highestStart int64 // of any replica
	agreedStart  int64 // a log start that all replicas have had at the same time

	leader   int32   // the last one, or 0 before the first
	replicas []int32 // the last assignment without a reassignment in progress

	// The bucket had the offsets in [storedFrom,storedTo) when it had lost this many segments.
	storedFrom, storedTo int64
	lost                 int
}

// checkTier checks all tiered partitions. All other goroutines must be blocked.
func (s *simulation) checkTier() {
	img, _ := s.metadata.image()
	if !s.plan.tier.enabled || img == nil {
		return
	}
	for _, name := range []string{topicName, txnTopic, expiringTopic} {
		t := img.Topic(name)
		if t == nil {
			continue
		}
		for i, state := range t.Partitions {
			p, id := topic.Partition{Topic: name, Partition: int32(i)}, partitionID{t.ID, int32(i)}
			if s.tier.partitions[id] == nil {
				s.tier.partitions[id] = new(tierLedger)
			}
			s.tier.counts.countChanges(s.tier.partitions[id], state)
			all := replicasOfTopic(s.nodes, p, t.ID)
			if err := s.checkTiered(p, id, all, state.Replicas); err != nil {
				s.checker.violate("%v: %v; %v", p, err, all)
			}
		}
	}
}

func (s *simulation) checkTiered(p topic.Partition, id partitionID, all []liveReplica, assigned []int32) error {
	l := s.tier.partitions[id]
	for _, r := range all {
		start, before := r.log.Offsets().LogStart, s.tier.starts[r.log]
		if start < before {
			return fmt.Errorf("the log start of node %d has moved back from %d to %d", r.node, before, start)
		}
		s.tier.starts[r.log] = start
		if r.state.Leading && start < l.agreedStart && s.isNewestLeader(r, p) {
			return fmt.Errorf("the log start has moved back from %d on all replicas to %d on the leader", l.agreedStart, start)
		}
		if start <= l.highestStart {
			continue
		}
		l.highestStart = start
		s.tier.counts.LogStartMoves++
		switch p.Topic {
		case txnTopic:
			return fmt.Errorf("node %d has raised its log start to %d, although no record was deleted", r.node, start)
		case expiringTopic:
			if err := s.expiring.checkExpired(id.topic, start); err != nil {
				return fmt.Errorf("node %d has raised its log start to %d: %w", r.node, start, err)
			}
		}
	}
	if len(all) == len(assigned) {
		l.agreedStart = max(l.agreedStart, lowestStart(all))
	}
	for _, r := range all {
		if local := r.log.Offsets().LocalStart(); !l.isStored(s.bucket, id, local) {
			return fmt.Errorf("node %d has no records below offset %d on its disk, but the store lacks offset %d", r.node, local, l.storedTo)
		}
	}
	return nil
}

// isNewestLeader reports whether the replica leads in the newest leader epoch.
func (s *simulation) isNewestLeader(r liveReplica, p topic.Partition) bool {
	img, _ := s.metadata.image()
	return img.Topic(p.Topic).Partitions[p.Partition].LeaderEpoch == r.state.LeaderEpoch
}

// isStored reports whether the bucket has all offsets below end that no replica has deleted.
func (l *tierLedger) isStored(b *bucket, p partitionID, end int64) bool {
	if lost := b.deleted(); lost != l.lost || l.storedFrom != l.highestStart || l.storedTo < end {
		l.storedFrom, l.storedTo, l.lost = l.highestStart, b.storedUpTo(p, l.highestStart), lost
	}
	return l.storedTo >= end
}
