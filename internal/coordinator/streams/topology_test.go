package streams

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

func TestInvalidTopologies(t *testing.T) {
	f := func(want string, subtopologies ...Subtopology) {
		t.Helper()
		if err := NewTopology(0, subtopologies).Validate(); !errors.Is(err, ErrInvalidTopology) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	in, a, b := []string{"in"}, []string{"a"}, []string{"b"}
	f("no source topics", Subtopology{ID: "0"})
	f("several subtopologies", Subtopology{ID: "0", Sources: in}, Subtopology{ID: "0", Sources: a})
	f("longer than", Subtopology{ID: strings.Repeat("0", 256), Sources: in})
	f("undefined partition count", Subtopology{Sources: in, Changelogs: []InternalTopic{{Name: "a", Partitions: 1}}})
	f("has -1 partitions", Subtopology{RepartitionSources: []InternalTopic{{Name: "a", Partitions: -1}}})
	f("at most 100000 tasks", Subtopology{RepartitionSources: []InternalTopic{{Name: "a", Partitions: math.MaxInt32}}})
	f("copartition group", Subtopology{Sources: in, Copartitioned: []CopartitionGroup{{Sources: []int16{1}}}})
	f("copartition group", Subtopology{Sources: in, Copartitioned: []CopartitionGroup{{RepartitionSources: []int16{-1}}}})
	f("cannot be computed", Subtopology{Sources: in, RepartitionSources: internal("a")})
	f("cannot be computed",
		Subtopology{ID: "0", RepartitionSources: internal("a"), RepartitionSinks: b}, Subtopology{ID: "1", RepartitionSources: internal("b"), RepartitionSinks: a})
}

func TestTooManyTasks(t *testing.T) {
	large := func(id string) Subtopology {
		return Subtopology{ID: id, RepartitionSources: []InternalTopic{{Name: id, Partitions: MaxTasks}}}
	}
	f := newFixture(t, nil)
	if _, err := f.try(joining("a", "p", NewTopology(0, []Subtopology{large("0"), large("1")}))); !errors.Is(err, ErrInvalidTopology) {
		t.Errorf("got %v", err)
	}
	f.want("members", f.Size(), 0)
}

func TestCopartitioning(t *testing.T) {
	f := func(want string, existing sizes, fixed int32, g CopartitionGroup) {
		t.Helper()
		c, err := NewTopology(0, []Subtopology{
			{ID: "0", Sources: []string{"x"}, RepartitionSinks: []string{"rx"}},
			{ID: "1", Sources: []string{"y"}, RepartitionSinks: []string{"ry"}},
			{
				ID: "2", Sources: []string{"a", "b"}, RepartitionSources: []InternalTopic{{Name: "rx", Partitions: fixed}, {Name: "ry"}},
				Changelogs: internal("log"), Copartitioned: []CopartitionGroup{g},
			},
		}).configure(existing.count)
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(c.problem, c.missing); !strings.Contains(got, want) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	existing, both := sizes{"a": 2, "b": 3, "x": 5, "y": 7}, []int16{0, 1}
	f("{log 7 0 []} {rx 5 0 []} {ry 7 0 []}", existing, 0, CopartitionGroup{})
	f("{log 7 0 []} {rx 7 0 []} {ry 7 0 []}", existing, 0, CopartitionGroup{RepartitionSources: both})
	f("{log 4 0 []} {rx 4 0 []} {ry 4 0 []}", existing, 4, CopartitionGroup{RepartitionSources: both})
	f("{log 3 0 []} {rx 2 0 []} {ry 2 0 []}", existing, 0, CopartitionGroup{Sources: []int16{0}, RepartitionSources: both})
	f("2 Number of partitions [4] of repartition topic [rx] doesn't match", existing, 4, CopartitionGroup{Sources: []int16{0}, RepartitionSources: both})
	f("2 Following topics do not have the same number of partitions: [{a=2, b=3}]", existing, 0, CopartitionGroup{Sources: both})
}

func TestKafkaOrder(t *testing.T) {
	var subtopologies []Subtopology
	for i := range 12 {
		subtopologies = append(subtopologies, Subtopology{ID: strconv.Itoa(i)})
	}
	var got []string
	for _, s := range NewTopology(0, subtopologies).inKafkaOrder() {
		got = append(got, s.ID)
	}
	if want := "[0 11 1 2 3 4 5 6 7 8 9 10]"; fmt.Sprint(got) != want {
		t.Errorf("got %v, want %s", got, want)
	}
}

// countByPasses is the plain form of repartitionCounts: it passes over all subtopologies until nothing changes.
func countByPasses(order []*Subtopology, existing, fixed sizes) map[string]int32 {
	counts := maps.Clone(fixed)
	for range order {
		for _, s := range order {
			var n int32
			for name := range s.inputs {
				n = max(n, existing[name], counts[name])
			}
			for _, name := range s.RepartitionSinks {
				if counts[name] == 0 && n > 0 {
					counts[name] = n
				}
			}
		}
	}
	return counts
}

func TestRepartitionCounts(t *testing.T) {
	existing, names := sizes{"x": 2, "y": 3, "z": 5}, rapid.SliceOfN(rapid.SampledFrom([]string{"a", "b", "c", "d"}), 0, 2)
	rapid.Check(t, func(t *rapid.T) {
		var order []*Subtopology
		fixed := sizes{}
		for range rapid.IntRange(1, 7).Draw(t, "subtopologies") {
			s := &Subtopology{
				Sources:          rapid.SliceOfN(rapid.SampledFrom(sortedKeys(existing)), 0, 1).Draw(t, "sources"),
				RepartitionSinks: names.Draw(t, "sinks"), RepartitionSources: internal(names.Draw(t, "inputs")...),
			}
			if i := slices.IndexFunc(s.RepartitionSources, func(r InternalTopic) bool { return r.Name == "d" }); i >= 0 {
				s.RepartitionSources[i].Partitions, fixed["d"] = 4, 4
			}
			order = append(order, s)
		}
		want := countByPasses(order, existing, fixed)
		unresolved := slices.ContainsFunc(order, func(s *Subtopology) bool {
			return slices.ContainsFunc(s.RepartitionSources, func(r InternalTopic) bool { return want[r.Name] == 0 })
		})
		if got, err := repartitionCounts(order, existing.count); unresolved != (err != nil) || err == nil && !maps.Equal(got, want) {
			t.Fatalf("got %v, %v; want %v", got, err, want)
		}
	})
}

// BenchmarkConfigure configures the longest chain of subtopologies that is allowed.
func BenchmarkConfigure(b *testing.B) {
	name := func(i int) string { return "r" + strconv.Itoa(i) }
	chain := []Subtopology{{ID: "first", Sources: []string{"in"}, RepartitionSinks: []string{name(MaxSubtopologies - 1)}}}
	for i := 1; i < MaxSubtopologies; i++ {
		chain = append(chain, Subtopology{ID: strconv.Itoa(i), RepartitionSources: internal(name(i)), RepartitionSinks: []string{name(i - 1)}})
	}
	t := NewTopology(0, chain)
	for b.Loop() {
		if c, err := t.configure(sizes{"in": 2}.count); err != nil || len(c.missing) != MaxSubtopologies-1 {
			b.Fatal(err)
		}
	}
}
