package controller

import (
	"context"
	"slices"

	"github.com/gregor-kafka/gregor/internal/extension/bestlog"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/topic"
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
func (c *Controller) ElectLeaders(
	ctx context.Context, kind ElectionType, partitions []topic.Partition,
) ([]ElectedLeader, error) {
	if kind == ElectUnclean {
		// Without the reports, the election could choose an empty replica although a complete one is running.
		if err := c.awaitLogReports(ctx, partitions); err != nil {
			return nil, err
		}
	}
	if partitions == nil {
		return c.electAll(ctx, kind)
	}
	return c.elect(ctx, kind, partitions)
}

// electAll runs the elections of all partitions that need one. A client cannot split such a request, so it may take
// several commits, between which other requests are served. After an error, some of the elections may have been
// committed.
func (c *Controller) electAll(ctx context.Context, kind ElectionType) (elected []ElectedLeader, err error) {
	candidates, err := c.decide(ctx, false,
		func(img *metadata.Image, _ decisionContext) ([]metadata.Record, []topic.Partition, error) {
			return nil, kind.candidates(img), kind.check()
		})
	if err != nil {
		return nil, err
	}
	for some := range slices.Chunk(candidates, recordsMax) {
		results, err := c.elect(ctx, kind, some)
		if KindOf(err) == NotController && len(elected) > 0 { // a repetition would omit them from its result
			return nil, reject(OutcomeUnknown, "%v; some of the elections have taken place", err)
		}
		if err != nil {
			return nil, err
		}
		elected = append(elected, results...)
	}
	return slices.DeleteFunc(elected, func(e ElectedLeader) bool { // these have changed meanwhile
		return KindOf(e.Err) == ElectionNotNeeded || KindOf(e.Err) == UnknownTopicOrPartition
	}), nil
}

func (c *Controller) elect(
	ctx context.Context, kind ElectionType, partitions []topic.Partition,
) ([]ElectedLeader, error) {
	return c.decide(ctx, false,
		func(img *metadata.Image, g decisionContext) ([]metadata.Record, []ElectedLeader, error) {
			survey := c.surveyAt(img, g)
			return electLeaders(img, kind, partitions, &g.Rules, func(at topic.Partition) bestlog.Decision {
				d, _ := survey.uncleanDecision(img, at, g.now)
				return d
			})
		})
}

// A bestLogFunc decides the unclean election of a partition.
type bestLogFunc func(topic.Partition) bestlog.Decision

func electLeaders(
	img *metadata.Image, kind ElectionType, partitions []topic.Partition, rules *Rules, best bestLogFunc,
) (records []metadata.Record, elected []ElectedLeader, err error) {
	if err := kind.check(); err != nil {
		return nil, nil, err
	}
	changes := newPartitionChanges(img, rules, nil)
	done := map[topic.Partition]*metadata.PartitionChangeRecord{}
	for _, at := range partitions {
		r, err := changes.electLeader(at, kind, done[at], best)
		if r != nil {
			records = append(records, r)
			if len(records) > recordsMax {
				return nil, nil, tooMany()
			}
			done[at] = r
		}
		elected = append(elected, ElectedLeader{at, err})
	}
	return records, elected, nil
}

func (kind ElectionType) check() error {
	if kind != ElectPreferred && kind != ElectUnclean {
		return reject(InvalidRequest, "election type %d: want 0 (preferred) or 1 (unclean)", kind)
	}
	return nil
}

// candidates returns the partitions that need an election of this type.
func (kind ElectionType) candidates(img *metadata.Image) (list []topic.Partition) {
	selected := img.Imbalanced()
	if kind == ElectUnclean {
		selected = img.Leaderless()
	}
	for t, n := range selected {
		list = append(list, topic.Partition{Topic: t.Name, Partition: n})
	}
	return list
}

// isSatisfiedBy reports whether a partition already has the leader that an election of this type is for.
func (kind ElectionType) isSatisfiedBy(p *metadata.Partition) bool {
	switch kind {
	case ElectPreferred:
		return p.Leader == p.Replicas[0]
	case ElectUnclean:
		// Replacing a running leader with another log would lose records for no gain.
		return p.Leader != metadata.NoLeader
	}
	return false
}

// electLeader elects the leader of one partition. earlier is the record with which the same request has already elected
// it, or nil.
func (s *partitionChanges) electLeader(
	at topic.Partition, kind ElectionType, earlier *metadata.PartitionChangeRecord, best bestLogFunc,
) (*metadata.PartitionChangeRecord, error) {
	t, p := s.img.Topic(at.Topic), s.img.Partition(at)
	switch {
	case t == nil:
		return nil, reject(UnknownTopicOrPartition, "No such topic as %s", escaped(at.Topic))
	case p == nil:
		return nil, reject(UnknownTopicOrPartition, "No such partition as %s", at)
	case earlier != nil:
		// A second record would be decided on the partition from before the first election.
		return nil, electionNotNeeded(at, earlier.Leader)
	case kind.isSatisfiedBy(p):
		return nil, electionNotNeeded(at, p.Leader)
	}
	c := s.of(t, p)
	c.election = electPreferred
	if kind == ElectUnclean {
		d := best(at)
		c.election = electUnclean
		c.best = d.Best
		c.compared = &d
		// The operator accepts data loss, so an only replica whose disk is gone may start again on another one.
		c.giveUpLostDisk()
	}
	r, after := c.record()
	switch {
	case after.Leader != p.Leader:
		r.TopicID, r.PartitionID = t.ID, at.Partition
		return r, nil
	case kind == ElectPreferred:
		return nil, reject(PreferredLeaderNotAvailable,
			"The preferred leader was not available. Replica %d of %s is out of sync, fenced or offline, or its broker has a full or stalled disk.",
			p.Replicas[0], at)
	}
	return nil, reject(EligibleLeadersNotAvailable,
		"Eligible topic partition leaders are not available. All replicas of %s are fenced or offline.", at)
}

func electionNotNeeded(at topic.Partition, leader int32) error {
	return reject(ElectionNotNeeded,
		"Leader election not needed for topic partition. %s already has broker %d as its leader.", at, leader)
}

// electionsMax limits the automatic elections in one batch, as Kafka does.
const electionsMax = 1000

// balanceLeaders elects the preferred replicas that are able to lead (auto.leader.rebalance.enable). Like Kafka in
// KRaft mode, it ignores leader.imbalance.per.broker.percentage.
func balanceLeaders(img *metadata.Image, rules *Rules) []metadata.Record {
	changes := newPartitionChanges(img, rules, nil)
	return changes.upTo(electionsMax, img.Imbalanced(),
		func(t *metadata.Topic, p *metadata.Partition) *partitionChange {
			c := changes.of(t, p)
			c.election = electPreferred
			return c
		})
}

// electUncleanly elects leaders for the leaderless partitions that allow unclean elections.
func electUncleanly(img *metadata.Image, rules *Rules) []metadata.Record {
	changes := newPartitionChanges(img, rules, nil)
	return changes.upTo(electionsMax, img.Leaderless(),
		func(t *metadata.Topic, p *metadata.Partition) *partitionChange {
			if !changes.rules(t.Name).Unclean {
				return nil
			}
			return changes.of(t, p)
		})
}
