package streams

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/gregor-kafka/gregor/internal/coordinator"
)

// The instances of one application list their copartition groups, and the topics in them, in different orders.
func TestKAFKA21302(t *testing.T) {
	f := newFixture(t, sizes{"a": 1, "b": 1, "c": 1, "d": 1})
	join := func(id string, first, second []int16) error {
		groups := []CopartitionGroup{{Sources: first}, {Sources: second}}
		_, err := f.try(joining(id, id, NewTopology(0, []Subtopology{{ID: "0", Sources: []string{"a", "b", "c", "d"}, Copartitioned: groups}})))
		return err
	}
	f.want("first member", join("x", []int16{0, 1}, []int16{2, 3}), nil)
	f.want("other order", join("y", []int16{3, 2}, []int16{1, 0}), nil)
	f.want("other groups", errors.Is(join("z", []int16{0, 2}, []int16{1, 3}), ErrInvalidTopologyEpoch), true)
}

// A static member returns in a process whose other thread has the standby of the member's active task, and the reverse.
func TestKAFKA21306(t *testing.T) {
	f := newFixture(t, sizes{"in": 1, "log": 1})
	f.in.Standbys = 1
	h := joining("a", "p", stateful())
	h.InstanceID = new("i")
	f.send(h)
	f.want("standby", show(f.send(joining("b", "q", stateful())).Member.Assigned), "s0_0")
	f.leaveStatic("a")
	h.MemberID, h.ProcessID = "a2", new("q")
	f.send(h)
	for range 3 {
		f.want("at most one copy in the process", f.local[localTask{"q", Task{"0", 0}}] <= 1, true)
		f.beat("b")
		f.beat("a2")
	}
	f.want("tasks", show(f.Member("a2").Assigned)+show(f.Member("b").Assigned), "0_0")
}

// A member misses the response that revokes a task, which leaves its epoch unchanged. Its retry reports the old tasks.
func TestKAFKA21255(t *testing.T) {
	f := newFixture(t, sizes{"in": 2, "log": 2})
	a := f.send(joining("a", "p", stateful())).Member
	f.send(joining("b", "q", stateful()))
	for range 2 {
		r := f.send(Heartbeat{MemberID: "a", Epoch: a.Epoch, Owned: a.Assigned})
		f.want("response", []any{r.Member.Epoch == a.Epoch, r.SendTasks, len(r.Member.Assigned)}, "[true true 1]")
	}
	f.want("tasks after the member has them", f.beat("a").SendTasks, false)
}

// A static member restarts without any of the optional settings of its predecessor.
func TestKAFKA21212(t *testing.T) {
	f := newFixture(t, sizes{"in": 1, "log": 1})
	bare := joining("a2", "p", stateful())
	bare.InstanceID = new("i")
	full := bare
	full.MemberID, full.Rack, full.Endpoint, full.Tags = "a", new("east"), &Endpoint{"host", 80}, []KeyValue{{"zone", "1"}}
	full.Offsets, full.EndOffsets = []TaskOffset{{Task{"0", 0}, 1}}, []TaskOffset{{Task{"0", 0}, 2}}
	f.send(full)
	f.want("rack after a heartbeat without one", *f.beat("a").Member.Rack, "east")
	f.leaveStatic("a")
	m := f.send(bare).Member
	f.want("settings", []any{m.Rack, m.Endpoint, m.Tags, m.Offsets, m.EndOffsets}, "[<nil> <nil> [] [] []]")
}

// A static member restarts with another topology at the same epoch. The rejection leaves its tasks reserved (KAFKA-21515).
func TestKAFKA21370(t *testing.T) {
	f := newFixture(t, sizes{"in": 2, "log": 2})
	h := joining("a", "p", stateful())
	h.InstanceID = new("i")
	f.send(h)
	f.leaveStatic("a")
	h.MemberID, h.Topology = "a2", wordCount()
	_, err := f.try(h)
	f.want("rejected", errors.Is(err, ErrInvalidTopologyEpoch), true)
	h.MemberID, h.Topology = "a3", stateful()
	f.want("tasks with the group's topology", show(f.send(h).Member.Assigned), "0_0 0_1")
}

// Repartition topics with a fixed partition count affect only their own copartition group.
func TestCopartitioningIgnoresOtherFixedTopics(t *testing.T) {
	f := func(want string, existing sizes, joined, unrelated []InternalTopic) {
		t.Helper()
		c, err := NewTopology(0, []Subtopology{
			{ID: "0", Sources: []string{"in"}, RepartitionSinks: []string{"a", "b", "x", "y"}},
			{ID: "1", RepartitionSources: joined, Copartitioned: []CopartitionGroup{{RepartitionSources: []int16{0, 1}}}},
			{ID: "2", RepartitionSources: unrelated},
		}).configure(existing.count)
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(c.tasks["1"], " tasks, status ", c.problem.Code); got != want {
			t.Errorf("got %s, want %s: %s", got, want, c.problem.Detail)
		}
	}
	fixed := func(name string, partitions int32) InternalTopic {
		return InternalTopic{Name: name, Partitions: partitions}
	}
	in, one, two := sizes{"in": 8}, []InternalTopic{fixed("x", 2)}, []InternalTopic{fixed("x", 2), fixed("y", 3)}
	f("8 tasks, status 3", in, internal("a", "b"), one)
	f("8 tasks, status 3", in, internal("a", "b"), two)
	f("5 tasks, status 3", in, []InternalTopic{fixed("a", 5), {Name: "b"}}, two)
	f("0 tasks, status 2", in, []InternalTopic{fixed("a", 5), fixed("b", 6)}, one)
	f("2 tasks, status 3", sizes{"in": 8, "a": 2, "b": 2}, internal("a", "b"), one) // as Kafka 4.4.0 creates them
}

// The first member with a task's state has reached its share. The task goes to the second, although its process is as busy.
func TestKAFKA21167(t *testing.T) {
	topology, tasks := application(0, 4)
	full, sibling, free, other := thread(0), thread(0), thread(1), thread(1)
	full.Assigned = Tasks{}.With(Active, "1", []int32{0}).With(Standby, "1", []int32{2})
	other.Assigned = Tasks{}.With(Active, "1", []int32{1})
	free.Assigned = Tasks{}.With(Standby, "1", []int32{2})
	if got := show(assign(topology, tasks, []*Member{full, sibling, free, other}, 0)[2]); got != "1_2" {
		t.Errorf("the member that has the state of task 1_2 gets %s", got)
	}
}

func TestNegativeTopologyEpoch(t *testing.T) {
	f := newFixture(t, sizes{"in": 1, "log": 1})
	_, err := f.try(joining("a", "p", NewTopology(-1, stateful().Subtopologies)))
	f.want("rejected", errors.Is(err, ErrInvalidTopology), true)
}

// Compaction has removed the first tombstones of a deleted group, but not the others.
func TestKAFKA21102(t *testing.T) {
	f := newFixture(t, sizes{"in": 2, "log": 2})
	f.send(joining("a", "p", stateful()))
	tombstones := f.Tombstones()
	for first := 0; tombstones[first].Key[1] != byte(keyEpoch); first++ {
		f.want("members", f.replayed(slices.Concat(f.log, tombstones[first:])).Size(), 0)
	}
	withoutOwn := slices.DeleteFunc(tombstones, func(r coordinator.Record) bool { return r.Key[1] == byte(keyEpoch) })
	f.want("target epoch before the deletion", f.TargetEpoch, int32(2))
	f.want("target epoch for a new group of the name", f.replayed(slices.Concat(f.log, withoutOwn)).TargetEpoch, int32(1))
}
