package controller

import (
	"context"
	"math/rand/v2"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/undeletestate"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// A TopicRef names a topic to delete, by name or, when Name is empty, by id.
type TopicRef struct {
	Name string
	ID   uuid.UUID
}

// A DeletedTopic is the result for one TopicRef. It has both the name and the ID if the topic was found.
type DeletedTopic struct {
	Name string
	ID   uuid.UUID
	Err  error
}

// DeleteTopics deletes topics and returns one result for each, in order. A very large request takes several decisions,
// so that each topic gets its grace period. If a later one fails, its error is the result of all remaining topics.
func (c *Controller) DeleteTopics(ctx context.Context, topics []TopicRef) ([]DeletedTopic, error) {
	deleteFirst := func(topics []TopicRef) ([]DeletedTopic, error) {
		return c.decide(ctx, false,
			func(img *metadata.Image, g decisionContext) ([]metadata.Record, []DeletedTopic, error) {
				return deleteTopics(img, topics[:countDeletable(img, topics)], g)
			})
	}
	results, err := deleteFirst(topics)
	if err != nil {
		return nil, err
	}
	for err == nil && len(results) < len(topics) {
		var more []DeletedTopic
		more, err = deleteFirst(topics[len(results):])
		results = append(results, more...)
	}
	for _, ref := range topics[len(results):] {
		results = append(results, DeletedTopic{Name: ref.Name, ID: ref.ID, Err: err})
	}
	return results, nil
}

// countDeletable returns how many of the first topics one decision can delete with a grace period. It counts the first
// topic whatever its size.
func countDeletable(img *metadata.Image, topics []TopicRef) int {
	const bytesMax = deletedBytesMax / 2 // the sizes are estimates
	if len(topics) == 1 {
		return 1
	}
	size := 0
	for i, ref := range topics {
		t, _ := findTopic(img, ref)
		if t == nil {
			continue
		}
		_, n := undeletestate.Store(undeletestate.Topic{ID: t.ID, Name: t.Name}, detailsOf(img, t))
		if size > 0 && size+n > bytesMax {
			return i
		}
		size += n
	}
	return len(topics)
}

func deleteTopics(
	img *metadata.Image, topics []TopicRef, g decisionContext,
) ([]metadata.Record, []DeletedTopic, error) {
	var records []metadata.Record
	var deleted []*metadata.Topic
	results := make([]DeletedTopic, len(topics))
	count := map[uuid.UUID]int{}
	found := make([]*metadata.Topic, len(topics))
	for i, ref := range topics {
		results[i] = DeletedTopic{Name: ref.Name, ID: ref.ID}
		found[i], results[i].Err = findTopic(img, ref)
		if found[i] != nil {
			results[i].Name, results[i].ID = found[i].Name, found[i].ID
			// The count is by ID, because a request can name one topic both ways, and it can be removed only once.
			count[found[i].ID]++
		}
	}
	for i, t := range found {
		switch {
		case t == nil:
		case count[t.ID] > 1 && topics[i].Name != "":
			results[i].Err = reject(InvalidRequest, "Duplicate topic name.")
		case count[t.ID] > 1:
			results[i].Err = reject(InvalidRequest, "Duplicate topic id.")
		default:
			results[i].Err = CheckDeletable(img, t.Name)
			if results[i].Err != nil {
				continue
			}
			results[i].Err = g.mutations.use(len(t.Partitions))
			if results[i].Err == nil {
				records = removeTopic(records, img, t)
				deleted = append(deleted, t)
			}
		}
	}
	records = rememberEpochs(records, img, deleted)
	return append(records, beginGracePeriods(img, deleted, &g, len(records))...), results, nil
}

func findTopic(img *metadata.Image, ref TopicRef) (*metadata.Topic, error) {
	switch {
	case ref.Name != "" && !ref.ID.IsZero():
		return nil, reject(InvalidRequest, "You may not specify both topic name and topic id.")
	case ref.Name == "" && ref.ID.IsZero():
		return nil, reject(InvalidRequest, "Neither topic name nor id were specified.")
	case ref.Name == "":
		if t := img.TopicByID(ref.ID); t != nil {
			return t, nil
		}
		return nil, reject(UnknownTopicID, "This server does not host this topic ID.")
	}
	if t := img.Topic(ref.Name); t != nil {
		return t, nil
	}
	return nil, reject(UnknownTopicOrPartition, "This server does not host this topic-partition. %v",
		unknownTopic(ref.Name))
}

func unknownTopic(name string) error {
	return reject(UnknownTopicOrPartition, "The topic '%s' does not exist.", escaped(name))
}

// A PartitionsIncrease raises a topic's partition count to Count. Assignments, if not nil, lists the brokers of each
// new partition.
type PartitionsIncrease struct {
	Topic       string
	Count       int32
	Assignments [][]int32
}

// CreatePartitions adds partitions to topics and returns one error (or nil) for each, in order.
func (c *Controller) CreatePartitions(
	ctx context.Context, topics []PartitionsIncrease, validateOnly bool,
) ([]error, error) {
	return c.decide(ctx, validateOnly,
		func(img *metadata.Image, g decisionContext) ([]metadata.Record, []error, error) {
			return createPartitions(img, topics, g)
		})
}

func createPartitions(
	img *metadata.Image, topics []PartitionsIncrease, g decisionContext,
) ([]metadata.Record, []error, error) {
	var records []metadata.Record
	results := make([]error, len(topics))
	count := map[string]int{}
	for i := range topics {
		count[topics[i].Topic]++
	}
	place := newPlacer(img, rand.New(g.source()), g.sessions.unwritable()...)
	memory := capacity{img: img}
	policy := newTopicPolicy(img, &g.Rules)
	for i, t := range topics {
		if count[t.Topic] > 1 {
			results[i] = reject(InvalidRequest, "Duplicate topic name.")
			continue
		}
		added, err := addPartitions(img, t, place)
		if err == nil {
			err = checkNotMirrored(img, img.Topic(t.Topic), PolicyViolation, "add partitions")
		}
		if err == nil {
			err = policy.checkPartitions(t.Topic, int(t.Count))
		}
		if err == nil {
			err = g.checkRoom(t.Topic, len(records)+len(added))
		}
		if err == nil {
			err = memory.admit(t.Topic, added)
		}
		if err == nil {
			err = g.mutations.use(len(added))
		}
		results[i] = err
		if err != nil {
			continue
		}
		records = append(records, added...)
		if len(records) > recordsMax {
			return nil, nil, tooMany()
		}
	}
	return records, results, nil
}

func addPartitions(img *metadata.Image, increase PartitionsIncrease, place *placer) ([]metadata.Record, error) {
	t := img.Topic(increase.Topic)
	if t == nil {
		return nil, unknownTopic(increase.Topic)
	}
	have, want := len(t.Partitions), int(increase.Count)
	added := want - have
	assignments := increase.Assignments
	last := topic.Partition{Topic: t.Name, Partition: increase.Count - 1}
	switch {
	case added < 0:
		return nil, reject(InvalidPartitions,
			"The topic %s currently has %d partition(s); %d would not be an increase.", t.Name, have, want)
	case added == 0:
		return nil, reject(InvalidPartitions, "Topic already has %d partition(s).", have)
	case added > recordsMax:
		return nil, tooMany()
	case len(last.String()) > topic.DirNameLengthMax: // a new topic has too few partitions for that
		return nil, reject(InvalidPartitions,
			"Partition %d would need a directory name of more than %d characters; use a topic with a shorter name.",
			last.Partition, topic.DirNameLengthMax)
	case assignments != nil && len(assignments) != added:
		return nil, reject(InvalidReplicaAssignment,
			"Attempted to add %d additional partition(s), but only %d assignment(s) were specified.",
			added, len(assignments))
	}
	// During a reassignment, Replicas has both the old and the new replicas.
	factor := len(targetReplicas(t.Partitions[0]))
	for _, brokers := range assignments {
		if err := place.checkManual(brokers, factor); err != nil {
			return nil, err
		}
	}
	if assignments == nil {
		var err error
		if assignments, err = place.choose(have, added, factor); err != nil {
			return nil, err
		}
	}
	records := make([]metadata.Record, 0, added)
	for i, brokers := range assignments {
		r, err := place.partition(t.ID, int32(have+i), brokers)
		if err != nil {
			return nil, err
		}
		r.Added = true
		records = append(records, r)
	}
	return records, nil
}
