package sharegroup

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/coordinator/consumer"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// kafkaRecords returns the share group records that a Kafka broker wrote.
func kafkaRecords() (list []coordinator.Record) {
	for _, path := range must(filepath.Glob("../group/testdata/golden/kafka-4.4.0-kraft/*.log")) {
		for b, err := range record.Batches(must(os.ReadFile(path))) {
			for r, err := range must(b, err).Records() {
				if r := must(r, err); !b.IsControl() && IsKeyType(int16(r.Key[1])) {
					list = append(list, coordinator.Record{Key: bytes.Clone(r.Key), Value: bytes.Clone(r.Value)})
				}
			}
		}
	}
	return list
}

// snapshot returns the values of all records that describe g, by key.
func snapshot(g *Group) map[string]string {
	values := map[string]string{
		string(keyEpoch.of(g.id)):       string(g.epochValue()),
		string(keyTargetEpoch.of(g.id)): string(g.targetEpochValue()),
		string(keyTopics.of(g.id)):      string(topicsValue(g.topics)),
	}
	for id, m := range g.members {
		for _, k := range []keyType{keyMember, keyTarget, keyCurrent} {
			values[string(k.of(g.id, id))] = string(m.value(k))
		}
	}
	return values
}

// Decoding and re-encoding a record that Kafka wrote yields the same bytes.
func TestRecordsMatchKafka(t *testing.T) {
	g, types := NewGroup("g-share"), map[byte]bool{}
	for _, r := range kafkaRecords() {
		must(g.Replay(r))
		got, want := []byte(snapshot(g)[string(r.Key)]), bytes.Clone(r.Value)
		if k := keyType(r.Key[1]); k == keyTarget || k == keyCurrent { // Kafka lists the topics in the order of a hash map
			slices.Sort(got)
			slices.Sort(want)
		}
		if want != nil && !bytes.Equal(got, want) {
			t.Errorf("key %q:\n got %x\nwant %x", r.Key, got, want)
		}
		types[r.Key[1]] = types[r.Key[1]] || r.Value != nil
	}
	for k := keyMember; k <= keyTopics; k++ {
		if !types[byte(k)] {
			t.Errorf("the log has no value of type %d", k)
		}
	}
}

// A group that Kafka wrote continues with its share partitions: a new member gets them without an initialization.
func TestKafkaGroupContinues(t *testing.T) {
	g := NewGroup("g-share")
	for _, r := range kafkaRecords() {
		must(g.Replay(r))
	}
	state, epoch := g.Topics()[0], g.Epoch
	records := []metadata.Record{&metadata.TopicRecord{Name: state.Name, TopicID: state.ID}}
	for _, p := range state.Initialized {
		records = append(records, &metadata.PartitionRecord{TopicID: state.ID, PartitionID: p, Replicas: []int32{0}})
	}
	c := g.Change(imageWith(records, 1))
	c.Subscribe("m", Metadata{Topics: []string{state.Name}})
	c.Assign(1, time.Second)
	if m := c.Reconcile("m"); g.Incomplete() || m.Epoch != epoch+1 || len(m.Assigned) == 0 || !slices.Equal(m.Assigned.Indexes(), state.Initialized) {
		t.Errorf("got %+v for %+v", m, state)
	}
}

func FuzzReplay(f *testing.F) {
	for _, r := range kafkaRecords() {
		f.Add(r.Key, r.Value)
	}
	f.Fuzz(func(t *testing.T, key, value []byte) {
		g := NewGroup("g")
		if _, err := g.Replay(coordinator.Record{Key: key, Value: value}); err != nil && !maps.Equal(snapshot(g), snapshot(NewGroup("g"))) {
			t.Errorf("the group has changed despite the error %v", err)
		}
	})
}

func imageWith(records []metadata.Record, offset int64) *metadata.Image {
	img, _, err := metadata.NewImage("").Apply(records, offset, 1)
	return must(img, err)
}

// imageOf returns metadata with topics t0, t1 and so on, with the given partition counts.
func imageOf(offset int64, sizes []int) *metadata.Image {
	var records []metadata.Record
	for i, size := range sizes {
		id := uuid.UUID{1, byte(i)}
		records = append(records, &metadata.TopicRecord{Name: fmt.Sprint("t", i), TopicID: id})
		for p := range size {
			records = append(records, &metadata.PartitionRecord{TopicID: id, PartitionID: int32(p), Replicas: []int32{0}})
		}
	}
	return imageWith(records, offset)
}

// TestSpread changes the number of members and partitions at random, and checks the balance after each change.
func TestSpread(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	var targets []consumer.Assignment
	for range 2000 {
		members, count := 1+rng.IntN(25), 1+rng.IntN(12)
		partitions := consumer.Assignment{}.With(uuid.UUID{1}, AllOf(&metadata.Topic{Partitions: make([]*metadata.Partition, count)}).Indexes)
		rng.Shuffle(len(targets), func(i, j int) { targets[i], targets[j] = targets[j], targets[i] })
		targets = spread(partitions, append(targets, make([]consumer.Assignment, members)...)[:members])
		holders, sizes := make([]int, count), []int(nil)
		for _, target := range targets {
			sizes = append(sizes, len(target))
			for _, p := range target {
				holders[p.Index]++
			}
		}
		if sharing := (members + count - 1) / count; slices.Min(holders) != sharing || slices.Max(holders) != sharing || slices.Min(sizes) < max(1, slices.Max(sizes)-1) {
			t.Fatalf("partitions have %v members, and members have %v partitions", holders, sizes)
		}
		if again := spread(partitions, targets); !slices.EqualFunc(again, targets, consumer.Assignment.SamePartitions) {
			t.Fatalf("a balanced assignment has changed from %v to %v", targets, again)
		}
	}
}

// TestModel applies random changes, some of which are undone. The group must always equal the one that its log gives,
// and a few heartbeats must give every subscribed partition to a subscriber.
func TestModel(t *testing.T) {
	rng, sizes := rand.New(rand.NewPCG(2, 2)), []int{1, 2, 3}
	g, loaded, img := NewGroup("g"), NewGroup("g"), imageOf(0, sizes)
	change := func(mayFail bool, f func(*Change)) {
		c := g.Change(img)
		f(c)
		if mayFail && rng.IntN(4) == 0 {
			c.Undo()
			c.Records = nil
		}
		for _, r := range c.Records {
			must(loaded.Replay(r))
		}
		if !maps.Equal(snapshot(g), snapshot(loaded)) || !maps.Equal(g.subscribed, loaded.subscribed) {
			t.Fatalf("the group is %+v, but its log gives %+v", g, loaded)
		}
	}
	beat := func(mayFail bool, id string, topics []string) {
		var begun []Partitions
		change(mayFail, func(c *Change) {
			c.Subscribe(id, Metadata{Topics: topics})
			begun = c.InitializeSubscribed()
			c.Assign(1, 0)
			c.Reconcile(id)
		})
		change(mayFail, func(c *Change) { c.EndInitialize(begun) })
	}
	for round := range 400 {
		switch id, n := fmt.Sprint("m", rng.IntN(6)), rng.IntN(20); {
		case n == 0:
			sizes[rng.IntN(3)]++
			img = imageOf(int64(round)+1, sizes)
		case n < 7 && g.Member(id) != nil:
			change(true, func(c *Change) { c.Fence("left", id) })
		default:
			beat(true, id, [][]string{{"t0"}, {"t0", "t1"}, {"t0", "t1"}, {"absent", "t2"}, nil}[rng.IntN(5)])
		}
		if round%10 != 0 {
			continue
		}
		for _, m := range slices.Repeat(g.Members(), 3) {
			beat(false, m.ID, m.Topics)
		}
		var got, want consumer.Assignment
		for _, m := range g.Members() {
			got = append(got, m.Assigned...)
			for _, name := range m.Topics {
				if topic := img.Topic(name); topic != nil {
					want = want.With(topic.ID, AllOf(topic).Indexes)
				}
			}
			if m.Epoch != g.Epoch || len(m.Topics) > 0 && len(m.Assigned) == 0 || !m.due(img).SamePartitions(m.Target) {
				t.Fatalf("round %d: member %+v in epoch %d", round, m, g.Epoch)
			}
		}
		if !got.Sorted().SamePartitions(want.Sorted()) {
			t.Fatalf("round %d: got %v, want %v", round, got, want)
		}
	}
	exists := true
	for _, r := range g.Tombstones() {
		exists = must(loaded.Replay(r))
	}
	if exists || loaded.Size() > 0 || loaded.topics != nil {
		t.Errorf("after its tombstones, the group is %+v", loaded)
	}
}

// A group that is created again must not inherit the target epoch if compaction has removed the old one's own tombstone.
func TestTombstoneResetsTargetEpoch(t *testing.T) {
	g := NewGroup("g")
	g.TargetEpoch = 8
	if _, err := g.Replay(coordinator.Record{Key: keyTargetEpoch.of("g")}); err != nil || g.TargetEpoch != 1 {
		t.Errorf("got target epoch %d and %v, want 1", g.TargetEpoch, err)
	}
}
