package controller

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/controller/liveness"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/undeletestate"
	"github.com/gregor-kafka/gregor/internal/testkit/cputime"
	"github.com/gregor-kafka/gregor/internal/testkit/metatest"
)

// largeCluster returns the records of active brokers, and of topics with 20 partitions that their second replica leads.
func largeCluster(brokers, topics int) (records []metadata.Record) {
	random := rand.New(rand.NewPCG(1, 1))
	for id := range int32(brokers) {
		records = append(records, &metadata.RegisterBrokerRecord{BrokerID: id})
	}
	for t := range topics {
		id := metatest.TopicID(t)
		records = append(records, &metadata.TopicRecord{Name: fmt.Sprint("topic-", t), TopicID: id})
		for n := range int32(20) {
			order := random.Perm(brokers)
			replicas := []int32{int32(order[0]), int32(order[1]), int32(order[2])}
			records = append(records, &metadata.PartitionRecord{TopicID: id, PartitionID: n, Replicas: replicas, ISR: replicas, Leader: replicas[1]})
		}
	}
	return records
}

func TestElectionOfAllPartitionsExceedsOneCommit(t *testing.T) {
	s := newScript(t)
	if err := s.change(t.Context(), func(*metadata.Image) ([]metadata.Record, error) { return largeCluster(3, recordsMax/20+1), nil }); err != nil {
		t.Fatal(err)
	}
	if _, err := s.ElectLeaders(t.Context(), 2, nil); KindOf(err) != InvalidRequest {
		t.Errorf("unknown type: got %v, want %s", err, InvalidRequest)
	}
	for _, want := range []int{recordsMax + 20, 0} {
		elected, err := s.ElectLeaders(t.Context(), ElectPreferred, nil)
		if left := s.q.Image().LeaderCounts().Imbalanced; err != nil || len(elected) != want || left != 0 {
			t.Errorf("got %d results, %d imbalanced partitions and the error %v, want %d results", len(elected), left, err, want)
		}
	}
}

// What the grace periods store about these topics does not fit into one batch.
func TestLargeDeletionKeepsEveryTopic(t *testing.T) {
	const topics = 50
	s := newScript(t)
	records := []metadata.Record{&metadata.RegisterBrokerRecord{Features: undeletestate.Announce(time.Hour)}}
	if err := s.change(t.Context(), func(*metadata.Image) ([]metadata.Record, error) { return records, nil }); err != nil {
		t.Fatal(err)
	}
	refs, replicas := []TopicRef{{Name: "missing"}}, []int32{0, 1001, 1002}
	for n := range topics {
		name, id := fmt.Sprint("topic-", n), metatest.TopicID(n)
		records := []metadata.Record{&metadata.TopicRecord{Name: name, TopicID: id}}
		for index := range int32(2000) {
			records = append(records, &metadata.PartitionRecord{TopicID: id, PartitionID: index, Replicas: replicas, ISR: replicas, LeaderEpoch: 100, PartitionEpoch: 100})
		}
		if err := s.change(t.Context(), func(*metadata.Image) ([]metadata.Record, error) { return records, nil }); err != nil {
			t.Fatal(err)
		}
		refs = append(refs, TopicRef{Name: name})
	}
	results, err := s.DeleteTopics(t.Context(), refs)
	if err != nil || len(results) != len(refs) {
		t.Fatalf("got %d results and %v, want %d", len(results), err, len(refs))
	}
	for i, r := range results {
		if r.Name != refs[i].Name || (r.Err != nil) != (r.Name == "missing") {
			t.Errorf("%s: got the result of %s, with the error %v", refs[i].Name, r.Name, r.Err)
		}
	}
	if got := len(undeletestate.Topics(s.q.Image())); got != topics {
		t.Errorf("%d topics can be undeleted, want %d", got, topics)
	}
}

// BenchmarkLargeCluster decides and applies the largest events of 100 brokers with 200,000 partitions. The controller
// decides nothing else meanwhile.
func BenchmarkLargeCluster(b *testing.B) {
	img, _, err := metadata.NewImage("c").Apply(largeCluster(100, 10_000), 0, 0)
	if err != nil {
		b.Fatal(err)
	}
	g, candidates := decisionContext{Rules: testRules(), random: new(seed)}, ElectPreferred.candidates(img)
	f := func(name string, decide func() ([]metadata.Record, error)) {
		b.Run(name, func(b *testing.B) {
			used := cputime.Of(func() {
				for b.Loop() {
					records, err := decide()
					if err == nil {
						_, _, err = img.Apply(records, 1, 0)
					}
					if err != nil || len(records) == 0 {
						b.Fatal(len(records), err)
					}
				}
			})
			b.ReportMetric(used.Seconds()*1000/float64(b.N), "CPU-ms/op")
		})
	}
	f("fence", func() ([]metadata.Record, error) {
		return fenceEarly(img, img.Broker(1), liveness.Silent, &g.Rules), nil
	})
	f("elect", func() ([]metadata.Record, error) {
		records, _, err := electLeaders(img, ElectPreferred, candidates[:recordsMax], &g.Rules, noBestLog)
		return records, err
	})
	f("create", func() ([]metadata.Record, error) {
		records, _, err := createTopics(img, []NewTopic{{Name: "new", Partitions: recordsMax, ReplicationFactor: 3}}, g)
		return records, err
	})
}
