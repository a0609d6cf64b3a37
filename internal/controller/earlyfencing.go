package controller

import (
	"context"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/controller/liveness"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
)

// Fencing a broker before its session expires must not risk records that Kafka would keep. It therefore neither lets
// one replica commit records alone, nor causes an unclean election. Nor must it interrupt a partition that Kafka would
// not.

// A removal takes a fenced broker out of the ISRs and leaderships in which fenceEarly has left it.
type removal struct {
	broker int32
	due    time.Time // when its session would have expired
}

// fenceEarly is like fence, but leaves the broker in each ISR whose only other member could then commit alone. The high
// watermark of such a partition waits for the broker, as it does in Kafka until the session expires. Without an ELR,
// the broker stays in every ISR of two, because nothing else would record that it has all committed records.
//
// A broker that is only silent may be paused. It keeps the partitions that no other broker can lead, so that their
// clients wait for it instead of failing.
func fenceEarly(img *metadata.Image, b *metadata.Broker, reason liveness.Reason, rules *Rules) []metadata.Record {
	changes, fencing := fencingOf(img, b, rules)
	return append(changes.each(img.PartitionsOf(b.ID), func(t *metadata.Topic, p *metadata.Partition) *partitionChange {
		if !isInSync(p, b.ID) {
			return nil
		}
		c := changes.of(t, p)
		// With min.insync.replicas=1, the other member would commit records that have only one copy. Without an ELR, it
		// would be the only candidate for leader after a power loss.
		wouldCommitAlone := len(p.ISR) == 2 && (c.minISR() == 1 || !changes.elr)
		if !wouldCommitAlone {
			c.without(b.ID)
		}
		// The change would only take the partition offline, although its leader may resume.
		if reason == liveness.Silent && p.Leader == b.ID && !c.findsLeader() {
			return nil
		}
		return c
	}), fencing)
}

// findsLeader reports whether the partition would have a leader after the change.
func (c *partitionChange) findsLeader() bool {
	trial := *c // outcome modifies it
	return trial.outcome().Leader != metadata.NoLeader
}

// leave is like retire. But a broker that leaves only fenced members in an ISR has all records and may be the first to
// return, so it stays eligible for the leadership.
func (s *partitionChanges) leave(broker int32) []metadata.Record {
	records := s.each(s.img.PartitionsOf(broker), func(t *metadata.Topic, p *metadata.Partition) *partitionChange {
		if !isInSync(p, broker) {
			return nil
		}
		c := s.of(t, p).without(broker)
		switch {
		case len(c.isr) == 0:
			// It was the last member. outcome moves it to the ELR, or keeps it in the ISR.
		case hasOtherActive(s.img, p, broker):
			// That member can lead.
		case s.elr:
			// The other members were fenced early. All move to the ELR, so that the first one to return can lead.
			c.isr = nil
		default:
			// The broker has failed last, so it has every record of the members that were fenced early.
			c.isr = []int32{broker}
		}
		return c
	})
	if invariant.Enabled() {
		invariant.Assert(checkLeadsNothing(s.img, broker, records))
	}
	return records
}

// hasOtherActive reports whether a partition's ISR has an active broker other than the given one.
func hasOtherActive(img *metadata.Image, p *metadata.Partition, broker int32) bool {
	return slices.ContainsFunc(p.ISR, func(id int32) bool { return id != broker && img.Broker(id).Active() })
}

// allowsUncleanElection reports whether fencing a broker could give one of its partitions a leader that lacks records.
func allowsUncleanElection(img *metadata.Image, id int32, rules *Rules) bool {
	rulesOf := rules.Topics(img)
	for t, n := range img.PartitionsOf(id) {
		p := t.Partitions[n]
		onlyStaleSuccessors := p.Leader == id && len(p.Replicas) > len(p.ISR) && !hasOtherActive(img, p, id)
		// Only a replica outside the ISR could take over, so a false alarm would lose records.
		if onlyStaleSuccessors && rulesOf(t.Name).Unclean {
			return true
		}
	}
	return false
}

// scheduleRemoval replaces a broker's removal. Removals keep the order of the failures, so that the replica that failed
// last stays eligible for the leadership.
func (s *sessions) scheduleRemoval(id int32, failed time.Time) {
	s.removals = slices.DeleteFunc(s.removals, func(r removal) bool { return r.broker == id })
	s.removals = append(s.removals, removal{id, failed.Add(s.timeout)})
}

// dueRemoval returns the records of the first removal, if it is due. A broker that has returned stays in its ISRs.
func (s *sessions) dueRemoval(img *metadata.Image, g decisionContext) (records []metadata.Record, due bool) {
	if len(s.removals) == 0 || g.now.Before(s.removals[0].due) {
		return nil, false
	}
	if b := img.Broker(s.removals[0].broker); b != nil && b.Fenced {
		records = newPartitionChanges(img, &g.Rules, nil).retire(b.ID)
	}
	return records, true
}

// completeFencings makes the removals that are due. It does not wait for the commit.
func (c *Controller) completeFencings() {
	for {
		v := propose(context.Background(), c, false,
			func(img *metadata.Image, g decisionContext) ([]metadata.Record, bool, error) {
				c.sessions.enterEpoch(img, g)
				records, due := c.sessions.dueRemoval(img, g)
				return records, due, nil
			})
		if !v.response || v.err != nil {
			return
		}
		c.sessions.removals = c.sessions.removals[1:]
	}
}
