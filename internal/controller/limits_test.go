package controller

import (
	"errors"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// oneBroker returns an image with one broker, and a context for decisions on it.
func oneBroker(t *testing.T) (*metadata.Image, decisionContext) {
	t.Helper()
	records := []metadata.Record{&metadata.RegisterBrokerRecord{BrokerID: 1}}
	img, _, err := metadata.NewImage("c").Apply(records, 0, 1)
	if err != nil {
		t.Fatal(err)
	}
	return img, decisionContext{Rules: testRules(), random: &seed{}}
}

// A request may create at most recordsMax partitions.
func TestCreateTopicsLimit(t *testing.T) {
	img, g := oneBroker(t)
	f := func(ok bool, counts ...int32) {
		t.Helper()
		var topics []NewTopic
		for i, n := range counts {
			topics = append(topics, NewTopic{Name: string(rune('a' + i)), Partitions: n, ReplicationFactor: 1})
		}
		_, _, err := createTopics(img, topics, g)
		if ok != (err == nil) || !ok && KindOf(err) != PolicyViolation {
			t.Errorf("%v partitions: got %v", counts, err)
		}
	}
	f(true, recordsMax)
	f(false, recordsMax+1)
	f(true, recordsMax-1, 1)
	f(false, recordsMax-1, 2)
	f(true, recordsMax, -7) // the negative count is rejected separately
}

func TestCreatePartitionsLimit(t *testing.T) {
	img, g := oneBroker(t)
	created, _, err := createTopics(img, []NewTopic{{Name: "a", Partitions: 1, ReplicationFactor: 1}, {Name: "b", Partitions: 1, ReplicationFactor: 1}}, g)
	if err != nil {
		t.Fatal(err)
	}
	img, _, err = img.Apply(created, 4, 1)
	if err != nil {
		t.Fatal(err)
	}
	f := func(a, b int32, whole, first, second bool) {
		t.Helper()
		_, results, err := createPartitions(img, []PartitionsIncrease{{Topic: "a", Count: a}, {Topic: "b", Count: b}}, g)
		if (err == nil) != whole || whole && ((results[0] == nil) != first || (results[1] == nil) != second) {
			t.Errorf("%d and %d partitions: got %v, %v", a, b, results, err)
		}
	}
	f(recordsMax, 2, true, true, true)
	f(recordsMax, 3, false, false, false)
	f(recordsMax+1, 1, true, true, false) // the topic already has one partition
	f(2, recordsMax+2, true, true, false)
}

// No broker could create the directory of partition 100000 of a topic with the longest name.
func TestPartitionDirectoryNameLimit(t *testing.T) {
	img, _ := oneBroker(t)
	name, id := strings.Repeat("x", topic.NameLengthMax), uuid.UUID{1}
	records := []metadata.Record{&metadata.TopicRecord{Name: name, TopicID: id}}
	for n := range int32(99_999) {
		records = append(records, &metadata.PartitionRecord{TopicID: id, PartitionID: n, Replicas: []int32{1}, ISR: []int32{1}, Leader: 1})
	}
	img, _, err := img.Apply(records, 200_000, 1)
	if err != nil {
		t.Fatal(err)
	}
	place := newPlacer(img, rand.New(rand.NewPCG(1, 1)))
	if _, err := addPartitions(img, PartitionsIncrease{Topic: name, Count: 100_000}, place); err != nil {
		t.Errorf("100,000 partitions: %v", err)
	}
	if _, err := addPartitions(img, PartitionsIncrease{Topic: name, Count: 100_001}, place); err == nil || KindOf(err) != InvalidPartitions {
		t.Errorf("100,001 partitions: got %v", err)
	}
}

// New partitions get as many replicas as partition 0 has.
func TestKAFKA21252(t *testing.T) {
	img, _ := oneBroker(t)
	id := uuid.UUID{1}
	img, _, err := img.Apply([]metadata.Record{
		&metadata.RegisterBrokerRecord{BrokerID: 2},
		&metadata.TopicRecord{Name: "t", TopicID: id},
		&metadata.PartitionRecord{TopicID: id, Replicas: []int32{1, 2}, ISR: []int32{1}, Leader: 1},
		&metadata.PartitionRecord{TopicID: id, PartitionID: 1, Replicas: []int32{1}, ISR: []int32{1}, Leader: 1},
	}, 9, 1)
	if err != nil {
		t.Fatal(err)
	}
	added, err := addPartitions(img, PartitionsIncrease{Topic: "t", Count: 3}, newPlacer(img, rand.New(rand.NewPCG(1, 1))))
	if err != nil || len(added[0].(*metadata.PartitionRecord).Replicas) != 2 {
		t.Errorf("got %+v, %v, want two replicas", added, err)
	}
}

// errors.Is compares the kinds of *Errors, and matches no other error.
func TestErrorKinds(t *testing.T) {
	err := reject(InvalidTopic, "no")
	f := func(target error, want bool) {
		t.Helper()
		if got := errors.Is(err, target); got != want {
			t.Errorf("%#v: got %v", target, got)
		}
	}
	f(&Error{Kind: InvalidTopic}, true)
	f(&Error{Kind: InvalidRequest}, false)
	f(&Error{Kind: InvalidTopic, Message: "other"}, false)
	f(errors.New("no"), false)
}
