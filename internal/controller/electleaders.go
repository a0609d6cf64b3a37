package controller

import (
	"context"

	"github.com/gregor-kafka/gregor/internal/extension/bestlog"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/topic"
)

// An ElectionType selects the kind of election in ElectLeaders. The values are Kafka's. (KIP-460)
type ElectionType int8

// The types of elections.
const (
	ElectPreferred ElectionType = 0 // the first replica
	ElectUnclean   ElectionType = 1 // the replica with the best log, for a leaderless partition
)

// An ElectedLeader is the result of one partition's election.
type ElectedLeader struct {
	topic.Partition
	Err error // nil if a new leader was elected
}

// ElectLeaders elects the leader of each partition independently. If partitions is nil, it covers all partitions, and
// omits those that need no election from the result.
func (c *Controller) ElectLeaders(ctx context.Context, kind ElectionType, partitions []topic.Partition) ([]ElectedLeader, error) {
	if kind == ElectUnclean {
		if err := c.awaitLogReports(ctx, partitions); err != nil {
			return nil, err
		}
	}
	return decide(ctx, c, false, func(img *metadata.Image, g decisionContext) ([]metadata.Record, []ElectedLeader, error) {
		survey := c.surveyAt(img, g)
		return electLeaders(img, kind, partitions, &g.Rules, func(at topic.Partition) bestlog.Decision {
			d, _ := survey.uncleanDecision(img, at, g.now)
			return d
		})
	})
}

// A bestLogFunc decides the unclean election of a partition.
type bestLogFunc func(topic.Partition) bestlog.Decision

func electLeaders(img *metadata.Image, kind ElectionType, partitions []topic.Partition, rules *Rules, best bestLogFunc) (records []metadata.Record, elected []ElectedLeader, err error) {
	if kind != ElectPreferred && kind != ElectUnclean {
		return nil, nil, reject(InvalidRequest, "election type %d: want 0 (preferred) or 1 (unclean)", kind)
	}
	all := partitions == nil
	if all {
		partitions = everyPartition(img)
	}
	changes := newPartitionChanges(img, rules, nil)
	done := map[topic.Partition]bool{}
	for _, at := range partitions {
		r, err := changes.electLeader(at, kind, done[at], best)
		if r != nil {
			if records = append(records, r); len(records) > recordsMax {
				return nil, nil, tooMany()
			}
			done[at] = true
		}
		if !all || KindOf(err) != ElectionNotNeeded {
			elected = append(elected, ElectedLeader{at, err})
		}
	}
	return records, elected, nil
}

func everyPartition(img *metadata.Image) []topic.Partition {
	all := make([]topic.Partition, 0, img.NumPartitions())
	for _, name := range img.TopicNames() {
		for n := range img.Topic(name).Partitions {
			all = append(all, topic.Partition{Topic: name, Partition: int32(n)})
		}
	}
	return all
}

// electLeader elects the leader of one partition. done means that the same request has already elected it.
func (s *partitionChanges) electLeader(at topic.Partition, kind ElectionType, done bool, best bestLogFunc) (*metadata.PartitionChangeRecord, error) {
	t, p := s.img.Topic(at.Topic), s.img.Partition(at)
	switch {
	case p == nil:
		return nil, reject(UnknownTopicOrPartition, "partition %s does not exist", at)
	case done, kind == ElectPreferred && p.Leader == p.Replicas[0], kind == ElectUnclean && p.Leader != metadata.NoLeader:
		return nil, reject(ElectionNotNeeded, "%s already has broker %d as its leader", at, p.Leader)
	}
	c := s.of(t, p)
	c.election = electPreferred
	if kind == ElectUnclean {
		d := best(at)
		c.election, c.best, c.used = electUnclean, d.Best, d.Used
		c.giveUpLostDisk()
	}
	r, after := c.record()
	switch {
	case after.Leader != p.Leader:
		r.TopicID, r.PartitionID = t.ID, at.Partition
		return r, nil
	case kind == ElectPreferred:
		return nil, reject(PreferredLeaderNotAvailable, "preferred replica %d of %s is out of sync, fenced or offline, or its broker has a full or stalled disk", p.Replicas[0], at)
	}
	return nil, reject(EligibleLeadersNotAvailable, "all replicas of %s are fenced or offline", at)
}

// electionsMax limits the automatic elections in one batch, as Kafka does.
const electionsMax = 1000

// balanceLeaders elects the preferred replicas that are able to lead (auto.leader.rebalance.enable). Like Kafka in
// KRaft mode, it ignores leader.imbalance.per.broker.percentage.
func balanceLeaders(img *metadata.Image, rules *Rules) []metadata.Record {
	changes := newPartitionChanges(img, rules, nil)
	return changes.upTo(electionsMax, func(t *metadata.Topic, p *metadata.Partition) *partitionChange {
		if p.Leader == p.Replicas[0] {
			return nil
		}
		c := changes.of(t, p)
		c.election = electPreferred
		return c
	})
}

// electUncleanly elects leaders for the leaderless partitions that allow unclean elections.
func electUncleanly(img *metadata.Image, rules *Rules) []metadata.Record {
	changes := newPartitionChanges(img, rules, nil)
	return changes.upTo(electionsMax, func(t *metadata.Topic, p *metadata.Partition) *partitionChange {
		if p.Leader != metadata.NoLeader || !changes.rules(t.Name).Unclean {
			return nil
		}
		return changes.of(t, p)
	})
}
