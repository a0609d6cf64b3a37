package metadata

import (
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/gregor-kafka/gregor/internal/uuid"
)

// countReplicas computes what Image.ReplicaCounts maintains.
func countReplicas(img *Image, broker int32) (c ReplicaCounts) {
	count := func(n *int, applies bool) {
		if applies {
			*n++
		}
	}
	for t := range img.Topics() {
		for _, p := range t.Partitions {
			if dir, hosted := p.Directory(broker); hosted {
				c.Replicas++
				count(&c.Leaders, p.Leader == broker)
				count(&c.Leaderless, p.Leader == NoLeader)
				count(&c.OutOfSync, !slices.Contains(p.ISR, broker) && !slices.Contains(p.AddingReplicas, broker))
				count(&c.Lost, dir == uuid.Lost)
			}
		}
	}
	return c
}

func randomChange(t *rapid.T, topic *Topic) Record {
	brokers := func(label string) []int32 {
		return rapid.SliceOfNDistinct(rapid.Int32Range(1, 3), 1, 3, rapid.ID).Draw(t, label)
	}
	r := NewPartitionChangeRecord()
	r.TopicID, r.PartitionID = topic.ID, int32(rapid.IntRange(0, len(topic.Partitions)-1).Draw(t, "partition"))
	r.Replicas, r.ISR, r.AddingReplicas = brokers("replicas"), brokers("isr"), brokers("adding")[1:]
	r.Leader = rapid.SampledFrom([]int32{NoLeader, r.Replicas[0]}).Draw(t, "leader")
	for range r.Replicas {
		r.Directories = append(r.Directories, rapid.SampledFrom([]uuid.UUID{uuid.Lost, id(1)}).Draw(t, "directory"))
	}
	return r
}

// The counts and the order of the names are derived from those of the previous image. Names are requested only now
// and then, so that several changes accumulate.
func TestDerivedStateMatchesTopics(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		img := NewImage("c")
		for n := range byte(40) {
			name := fmt.Sprint("t", rapid.IntRange(0, 15).Draw(rt, "name"))
			var records []Record
			switch old, action := img.Topic(name), rapid.IntRange(0, 3).Draw(rt, "action"); {
			case old == nil:
				records = newTopic(name, n, 2)
			case action == 0:
				records = []Record{&RemoveTopicRecord{TopicID: old.ID}}
			case action == 1:
				records = append([]Record{&RemoveTopicRecord{TopicID: old.ID}}, newTopic(name, n, 1)...)
			default:
				records = []Record{randomChange(rt, old), randomChange(rt, old)}
			}
			img, _ = mustApply(t, img, records...)
			for broker := range int32(4) {
				if got, want := img.ReplicaCounts(broker), countReplicas(img, broker); got != want {
					rt.Fatalf("broker %d has the counts %+v, want %+v", broker, got, want)
				}
			}
			var want []string
			for topic := range img.Topics() {
				want = append(want, topic.Name)
			}
			slices.Sort(want)
			if rapid.IntRange(0, 2).Draw(rt, "list") == 0 && !slices.Equal(img.TopicNames(), want) {
				rt.Fatalf("names %v, want %v", img.TopicNames(), want)
			}
		}
	})
}
