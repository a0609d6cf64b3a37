package metadata

import (
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/gregor-kafka/gregor/internal/support/uuid"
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
				count(&c.Reassigning, p.Leader == broker && len(p.AddingReplicas) > 0)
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
	r.Leader = rapid.SampledFrom([]int32{NoLeader, r.Replicas[0], r.ISR[0]}).Draw(t, "leader")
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
			before := img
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
			if rapid.IntRange(0, 2).Draw(rt, "list") != 0 {
				continue
			}
			if !slices.Equal(img.TopicNames(), want) {
				rt.Fatalf("names %v, want %v", img.TopicNames(), want)
			}
			checkSelections(rt, img)
			checkSelections(rt, before)
			checkFollowers(rt, img)
			checkFollowers(rt, before)
		}
	})
}

// checkSelections compares the selections of an image with a scan of all its partitions.
func checkSelections(t *rapid.T, img *Image) {
	f := func(what string, s Selection, applies func(*Partition) bool) int {
		var got, want []*Partition
		for topic, n := range s {
			got = append(got, topic.Partitions[n])
		}
		for _, name := range img.TopicNames() {
			want = append(want, img.Topic(name).Partitions...)
		}
		want = slices.DeleteFunc(want, func(p *Partition) bool { return !applies(p) })
		if !slices.Equal(got, want) {
			t.Fatalf("%s: got %v, want %v", what, got, want)
		}
		return len(want)
	}
	f("all", img.PartitionsIn(append(img.TopicNames(), "unknown")...), func(*Partition) bool { return true })
	for _, id := range []int32{1, 2, 3, 62} { // 1 and 62 have the same mask
		f(fmt.Sprint("broker ", id), img.PartitionsOf(id), func(p *Partition) bool { return slices.Contains(slices.Concat(p.Replicas, p.ISR), id) })
	}
	want := LeaderCounts{
		Leaderless: f("leaderless", img.Leaderless(), func(p *Partition) bool { return p.Leader == NoLeader }),
		Imbalanced: f("imbalanced", img.Imbalanced(), func(p *Partition) bool { return p.Leader != p.Replicas[0] }),
	}
	if got := img.LeaderCounts(); got != want {
		t.Fatalf("got %+v, want %+v", got, want)
	}
}

func checkFollowers(t *rapid.T, img *Image) {
	for pair := range int32(16) {
		follower, leader, want := pair/4, pair%4, false
		for topic := range img.Topics() {
			for _, p := range topic.Partitions {
				want = want || p.Leader == leader && follower != leader && slices.Contains(p.ISR, follower)
			}
		}
		if got := img.Follows(follower, leader); got != want {
			t.Fatalf("Follows(%d, %d) = %v, want %v", follower, leader, got, want)
		}
	}
}
