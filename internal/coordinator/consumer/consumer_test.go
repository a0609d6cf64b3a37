package consumer

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"pgregory.net/rapid"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// imageOf returns metadata with topics t0, t1 and so on, with the given partition counts.
func imageOf(sizes ...int) *metadata.Image {
	var records []metadata.Record
	for i, size := range sizes {
		id := uuid.UUID{1, byte(i)}
		records = append(records, &metadata.TopicRecord{Name: fmt.Sprint("t", i), TopicID: id})
		for p := range size {
			records = append(records, &metadata.PartitionRecord{TopicID: id, PartitionID: int32(p), Replicas: []int32{0}})
		}
	}
	img, _, err := metadata.NewImage("").Apply(records, 1, 1)
	if err != nil {
		panic(err)
	}
	return img
}

func subscriber(topics ...string) *Member {
	return &Member{Metadata: &Metadata{Topics: TopicSet(topics)}}
}

// For any previous assignment, the uniform assignor gives each partition to exactly one subscriber, no other subscriber
// has at least two partitions fewer than the owner, and no partition moves unnecessarily.
func TestUniform(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		img, names := imageOf(rapid.SliceOfN(rapid.IntRange(1, 12), 4, 4).Draw(t, "sizes")...), []string{"t0", "t1", "t2", "t3", "none"}
		homogeneous, members := rapid.Bool().Draw(t, "alike"), []*Member{}
		for range 8 {
			members = append(members, subscriber(names...))
			if !homogeneous {
				members[len(members)-1] = subscriber(rapid.SliceOf(rapid.SampledFrom(names)).Draw(t, "topics")...)
			}
			if len(members) > 2 && rapid.Bool().Draw(t, "two leave") {
				members = members[2:]
			}
			for i, target := range NewGroup("").targets(Uniform, members, img) {
				if kept, _ := target.split(members[i].Target.has); homogeneous && len(kept) != min(len(target), len(members[i].Target)) {
					t.Fatalf("member %d had %v and now gets %v, want it to keep as many partitions as possible", i, members[i].Target, target)
				}
				members[i].Target = target
			}
			checkBalance(t, members, img)
		}
	})
}

func checkBalance(t *rapid.T, members []*Member, img *metadata.Image) {
	g := NewGroup("")
	for _, s := range partitionsOf(slices.Collect(img.Topics())...) {
		subscribers := slices.DeleteFunc(slices.Clone(members), func(m *Member) bool { return !g.subscribed(m, img)(s) })
		owners := slices.DeleteFunc(slices.Clone(members), func(m *Member) bool { return !m.Target.has(s) })
		if len(owners) != min(1, len(subscribers)) {
			t.Fatalf("%v has %d owners", s, len(owners))
		}
		for _, m := range subscribers {
			if !slices.Contains(subscribers, owners[0]) || len(m.Target) < len(owners[0].Target)-1 {
				t.Fatalf("%v is assigned to a subscriber of %v with %d partitions, but another subscriber has %d", s, owners[0].Topics, len(owners[0].Target), len(m.Target))
			}
		}
	}
	for i, target := range g.targets(Uniform, members, img) {
		if !target.SamePartitions(members[i].Target) {
			t.Fatalf("the target of member %d changed although the group did not", i)
		}
	}
}

func TestTargets(t *testing.T) {
	f := func(assignor, want string, members ...*Member) {
		t.Helper()
		var got string
		for _, target := range NewGroup("").targets(assignor, members, imageOf(5, 2)) {
			got += fmt.Sprint(target.Indexes())
		}
		if got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	both, static, odd := subscriber("t0", "t1"), subscriber("t0", "t1"), subscriber("t1")
	static.InstanceID, odd.Target = new("i"), Assignment{}.With(uuid.UUID{1, 1}, []int32{-1, 1, 2})
	f(Range, "[0 1 0][2 3 1][4]", both, both, both)
	f(Range, "[3 4 1][0 1 2 0]", both, static)
	f(Range, "[0 1 2 3 4 0][1][]", both, odd, subscriber())
	f(Uniform, "[1][0]", odd, odd) // duplicate and out-of-range partitions, as a classic leader may assign them
}

func BenchmarkUniform(b *testing.B) {
	members, img := slices.Repeat([]*Member{subscriber("t0")}, 1000), imageOf(1000)
	for b.Loop() {
		NewGroup("").targets(Uniform, members, img)
	}
}

func TestPatterns(t *testing.T) {
	f := func(pattern, want string) {
		t.Helper()
		got := "rejected"
		if CheckPattern(pattern) == nil {
			got = strings.Join(Match(t.Context(), pattern, imageOf(1, 1)), " ")
		}
		if got != want {
			t.Errorf("%.40s: got %q, want %q", pattern, got, want)
		}
	}
	f("t.", "t0 t1")
	f("t", "")
	f("t|t1", "t1")
	f("(?i)^T.*?", "t0 t1")
	f(`\Qt0`, "t0")
	f("((t*)*)*x", "")
	f("t0)|(t1", "rejected")
	f("(?!t)", "rejected")
	f("(t{1000}){1000}", "rejected")
	f(strings.Repeat("(.?){1000}", 100), "rejected")
}

// kafkaRecords returns the consumer group records that Kafka 4.4 wrote.
func kafkaRecords(t testing.TB) (list []coordinator.Record) {
	files, _ := filepath.Glob("../group/testdata/golden/kafka-4.4.0-kraft/*.log")
	for _, name := range files {
		data, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for b := range record.Batches(data) {
			for r := range b.Records() {
				if IsKeyType(int16(r.Key[1])) && r.Value != nil {
					list = append(list, coordinator.Record{Key: r.Key, Value: r.Value})
				}
			}
		}
	}
	if len(list) < 10 {
		t.Fatalf("got %d golden records, want at least 10", len(list))
	}
	return list
}

// reencode replays a record and returns the value that gregor writes for the resulting state.
func reencode(r coordinator.Record) ([]byte, error) {
	g, key := NewGroup(""), kbin.Reader{Src: r.Key}
	if _, err := g.Replay(r); err != nil || r.Value == nil {
		return nil, err
	}
	switch k, _, name := keyType(key.Int16()), key.String(), key.String(); k {
	case keyEpoch:
		return epochValue(g.Epoch, g.hash), nil
	case keyTargetEpoch:
		return epochValue(g.TargetEpoch, g.targetMs), nil
	case keyMember:
		return g.members[name].Metadata.value(), nil
	case keyTarget:
		return targetValue(g.members[name].Target), nil
	case keyCurrent:
		return g.members[name].Current.value(), nil
	default:
		return g.resolved[name].value(), nil
	}
}

func TestGoldenRecords(t *testing.T) {
	for _, r := range kafkaRecords(t) {
		if got, err := reencode(r); err != nil || !bytes.Equal(got, r.Value) {
			t.Errorf("%q: got %v\n%x, want\n%x", r.Key, err, got, r.Value)
		}
	}
}

func FuzzReplay(f *testing.F) {
	for _, r := range kafkaRecords(f) {
		f.Add(r.Key, r.Value)
	}
	f.Add(keyMember.of("g", "m"), (&Metadata{Classic: &Classic{time.Second, []Protocol{{"range", []byte{1}}}}}).value())
	f.Add(keyPattern.of("g", "t.*"), (&Resolved{[]string{"t"}, 1, 2}).value())
	f.Fuzz(func(t *testing.T, key, value []byte) {
		once, err := reencode(coordinator.Record{Key: key, Value: value})
		if twice, again := reencode(coordinator.Record{Key: key, Value: once}); err == nil && (again != nil || !bytes.Equal(once, twice)) {
			t.Errorf("re-encoding %x yields %x, %v", once, twice, again)
		}
	})
}
