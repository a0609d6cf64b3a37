package controller

import (
	"context"
	"maps"
	"slices"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// A Reassignment moves a partition to Replicas. If Replicas is nil, it cancels the reassignment in progress. (KIP-455)
type Reassignment struct {
	topic.Partition
	Replicas []int32
}

// AlterReassignments begins, changes and cancels reassignments and returns one error (or nil) for each, in order. New
// replicas are added at once, and old ones are removed by completeReassignment. Repeating a request changes nothing.
// Unless mayResize, a partition keeps its number of replicas.
func (c *Controller) AlterReassignments(ctx context.Context, list []Reassignment, mayResize bool) ([]error, error) {
	return c.decide(ctx, false, func(img *metadata.Image, g decisionContext) ([]metadata.Record, []error, error) {
		return alterReassignments(img, list, mayResize, &g.Rules)
	})
}

func alterReassignments(
	img *metadata.Image, list []Reassignment, mayResize bool, rules *Rules,
) (records []metadata.Record, results []error, err error) {
	results = make([]error, len(list))
	changes := newPartitionChanges(img, rules, nil)
	changed := map[topic.Partition]bool{}
	var manual manualChoices
	var wanted []int32
	resized := resizedTopics{}
	policy := newTopicPolicy(img, rules)
	for i, a := range list {
		c, err := changes.reassigned(a, mayResize)
		if err == nil {
			err = policy.checkReassignment(a)
		}
		// The second change would be decided on the partition from before the first one.
		if err == nil && changed[a.Partition] {
			err = reject(InvalidRequest, "the request names %s twice", a.Partition)
		}
		results[i] = err
		if err != nil {
			continue
		}
		changed[a.Partition] = true
		wanted = append(wanted, wantedAgain(c.before, a)...)
		// Without this, growInternalTopics would add the replicas again that the operator removes.
		if a.Replicas != nil && len(a.Replicas) < len(targetReplicas(c.before)) {
			manual.factor(a.Topic, len(a.Replicas))
		}
		if factor := len(c.replicas) - len(c.removing); factor != len(targetReplicas(c.before)) {
			resized.add(a.Topic, len(originalReplicas(c.before)), factor)
		}
		if r, _ := c.record(); r != nil {
			r.TopicID, r.PartitionID = img.Topic(a.Topic).ID, a.Partition.Partition
			records = append(records, r)
			if len(records) > recordsMax {
				return nil, nil, tooMany()
			}
		}
	}
	records, err = resized.withDefaults(img, records, rules)
	return slices.Concat(records, manual.records(img, rules), endDrains(img, wanted)), results, err
}

// resizedTopics are the topics whose replication factor one request changes. The value says whether a partition reaches
// three replicas.
type resizedTopics map[string]bool

func (r resizedTopics) add(name string, from, to int) {
	r[name] = r[name] || from < config.DefaultReplicas && to >= config.DefaultReplicas
}

// withDefaults extends the records of the request. The operator has chosen the factor of these topics, and their default
// min.insync.replicas follows it.
func (r resizedTopics) withDefaults(
	img *metadata.Image, records []metadata.Record, rules *Rules,
) ([]metadata.Record, error) {
	names := slices.Sorted(maps.Keys(r))
	for _, name := range names {
		records = append(records, stopGrowing(img, name)...)
		if r[name] {
			records = append(records, followMinISRFromNow(img, name)...)
		}
	}
	return withDefaultMinISRsOf(img, records, rules, names, false)
}

// reassigned validates one reassignment and returns its change.
func (s *partitionChanges) reassigned(a Reassignment, mayResize bool) (*partitionChange, error) {
	t, p := s.img.Topic(a.Topic), s.img.Partition(a.Partition)
	switch {
	case t == nil:
		return nil, reject(UnknownTopicOrPartition, "Unable to find a topic named %s.", escaped(a.Topic))
	case p == nil:
		return nil, reject(UnknownTopicOrPartition, "Unable to find partition %s:%d.", a.Topic, a.Partition.Partition)
	case a.Replicas == nil:
		return s.cancelled(t, p, a.Partition)
	}
	if err := s.checkTarget(p, a.Replicas); err != nil {
		return nil, err
	}
	if now := len(targetReplicas(p)); !mayResize && len(a.Replicas) != now {
		return nil, reject(InvalidReplicationFactor,
			"The replication factor is changed from %d to %d (the request does not allow that for %s)",
			now, len(a.Replicas), a.Partition)
	}
	c := s.of(t, p)
	// A replica that an earlier request added is still an adding replica: completion waits for it, and a cancel removes
	// it.
	c.removing = exclude(exclude(p.Replicas, a.Replicas), unfinishedCopies(p))
	c.adding = exclude(a.Replicas, originalReplicas(p))
	slices.Sort(c.removing) // sorted, as in Kafka
	slices.Sort(c.adding)
	c.replicas = slices.Concat(a.Replicas, c.removing)
	return c, nil
}

// unfinishedCopies returns the adding replicas that a new target drops at once if it does not name them. As removing
// replicas they would count as original ones, so a cancel would keep them and raise the replication factor.
func unfinishedCopies(p *metadata.Partition) []int32 {
	if p.Leader == metadata.NoLeader {
		return nil // any replica may have the best log
	}
	return exclude(p.AddingReplicas, slices.Concat(p.ISR, p.ELR, p.LastKnownELR))
}

// checkTarget returns an error if a partition cannot be moved to the target replicas.
func (s *partitionChanges) checkTarget(p *metadata.Partition, target []int32) error {
	if len(target) == 0 {
		return badAssignment("an empty replica list")
	}
	for i, id := range target {
		switch b := s.img.Broker(id); {
		case b == nil:
			return unregisteredReplica(id)
		case slices.Contains(target[:i], id):
			return repeatedReplica(id)
		case b.Cordoned() && !slices.Contains(p.Replicas, id):
			// A cordon forbids only new replicas.
			return cordonedReplica(id)
		}
	}
	return nil
}

// targetReplicas returns the replicas that a partition has once its reassignment, if any, completes.
func targetReplicas(p *metadata.Partition) []int32 { return exclude(p.Replicas, p.RemovingReplicas) }

// originalReplicas returns the replicas that a partition has once its reassignment, if any, is cancelled.
// They have their former order if that is known, so that the preferred leader is the same again.
func originalReplicas(p *metadata.Partition) []int32 {
	original := exclude(p.Replicas, p.AddingReplicas)
	if p.OriginalOrder == nil {
		return original
	}
	return slices.Concat(include(p.OriginalOrder, original), exclude(original, p.OriginalOrder))
}

// completeReassignment drops the removing replicas once every adding replica is in the ISR. A replica that stays and is
// out of sync does not delay that, because the ISR is then at least as large as it would be after a cancel. Only a
// reassignment that lowers the replication factor waits for all of its target replicas. (KAFKA-19975)
//
// A move of self-repair is stricter: it does not drop a replica that is in sync while another one is not.
func (c *partitionChange) completeReassignment() {
	if len(c.adding) == 0 && len(c.removing) == 0 {
		return
	}
	target := exclude(c.replicas, c.removing)
	isr := exclude(c.isr, c.removing)
	awaited := c.adding
	if len(c.adding) < len(c.removing) {
		awaited = target
	}
	if len(isr) == 0 || len(exclude(awaited, isr)) > 0 {
		// The removing replicas are still needed: without them there would be fewer copies of the committed records.
		return
	}
	dropsInSync := len(isr) < len(c.isr)
	targetLags := len(isr) < len(target)
	// No operator has requested a move of self-repair, so it must not give up a copy that the partition could use.
	if dropsInSync && targetLags && c.isRepairMove() {
		return
	}
	c.replicas = target
	c.isr = isr
	c.adding, c.removing = nil, nil
}

// cancelled removes the adding replicas of a reassignment. If the partition depends on them, the topic must allow
// unclean leader election.
func (s *partitionChanges) cancelled(
	t *metadata.Topic, p *metadata.Partition, at topic.Partition,
) (*partitionChange, error) {
	if !p.Reassigning() {
		return nil, reject(NoReassignmentInProgress,
			"No partition reassignment is in progress. %s is not being reassigned.", at)
	}
	c := s.of(t, p)
	c.replicas = originalReplicas(p)
	c.isr = exclude(p.ISR, p.AddingReplicas)
	c.adding, c.removing = nil, nil
	holders := include(completeReplicas(p), c.replicas)
	switch canLead := slices.ContainsFunc(holders, c.mayLead); {
	case len(c.replicas) == 0:
		return nil, reject(InvalidReplicaAssignment, "cannot cancel the reassignment of %s: it has no original replica",
			at)
	case len(c.isr) > 0:
		// An original replica is in sync, so no committed record is lost.
	case canLead:
		// An original replica in the ELR, or the last known leader, can take over.
	case len(holders) > 0 && p.Leader == metadata.NoLeader: // the partition is offline either way
		// If the last known leader is among the dropped replicas, a holder takes its place, so that the partition can
		// still get a leader once the ISR and the ELR are empty.
		if len(include(c.lastKnown, c.replicas)) == 0 {
			c.lastKnown = holders[:1]
		}
	case !c.rules.Unclean:
		return nil, reject(InvalidReplicaAssignment,
			"cannot cancel the reassignment of %s: none of its original replicas %v is in sync, so that would be an unclean leader election; wait for one of them, or reassign the partition to brokers that include one of %v",
			at, c.replicas, completeReplicas(p))
	case !slices.ContainsFunc(c.replicas, c.mayLead):
		// The unclean election takes effect when the first replica returns.
		c.isr = c.replicas[:1]
		c.lastKnown = c.replicas[:1]
		c.recovery = metadata.Recovering
		c.givesUpLogs = true
	}
	return c, nil
}

// completeReplicas returns the replicas that have all committed records or, if none is known to, the last leader.
func completeReplicas(p *metadata.Partition) []int32 {
	if complete := slices.Concat(p.ISR, p.ELR); len(complete) > 0 {
		return complete
	}
	return p.LastKnownELR
}
