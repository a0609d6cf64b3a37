package streams

import (
	"errors"
	"os"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/storage/record"
)

func TestGroupWaitsForItsTopics(t *testing.T) {
	f := newFixture(t, nil)
	r := f.send(joining("a", "p", wordCount()))
	f.want("records", f.keyTypes(), "[19 23 17 21 20 22]")
	f.want("status", r.Status, "[{1 Source topics in are missing.}]")

	f.setTopics(sizes{"in": 2})
	r = f.beat("a")
	f.want("status", r.Status, "[{3 Internal topics are missing: log, words}]")
	f.want("missing", r.Missing, "[{log 2 0 []} {words 2 0 []}]")
	f.want("ready", f.Ready(), false)

	f.setTopics(sizes{"in": 2, "log": 2, "words": 2})
	r = f.beat("a")
	f.want("result", []any{r.Status, show(r.Member.Assigned), r.SendTasks, r.Member.Epoch, f.Ready()}, "[[] 0_0 0_1 1_0 1_1 true 4 true]")
	f.want("tasks of the next heartbeat", f.beat("a").SendTasks, false)
	f.want("its records", f.keyTypes(), "[]")

	f.setTopics(sizes{"in": 3, "log": 2, "words": 2})
	r = f.beat("a")
	f.want("status", r.Status, "[{2 Existing topic words has different number of partitions: expected 3, found 2}]")
	f.want("revoking", show(r.Member.Revoking), "0_0 0_1 1_0 1_1")
}

func TestTasksOfRemovedPartitionsAreRevoked(t *testing.T) {
	f := newFixture(t, sizes{"in": 3, "log": 3})
	f.send(joining("a", "p", stateful()))
	f.setTopics(sizes{"in": 2, "log": 2})
	m := f.beat("a").Member
	f.want("assigned and revoking", []string{show(m.Assigned), show(m.Revoking)}, "[0_0 0_1 0_2]")
}

func TestDelays(t *testing.T) {
	f := newFixture(t, sizes{"in": 2, "log": 2})
	f.in.InitialDelay, f.in.AssignmentInterval = 3*time.Second, time.Second
	r := f.send(joining("a", "p", stateful()))
	f.want("first member", []any{codes(r.Status), r.Member.Epoch, f.keyTypes()}, "[[5] 1 [19 23 17 22]]")
	f.in.NowMs += 2999
	f.want("second member", codes(f.send(joining("b", "q", stateful())).Status), "[5]")
	f.in.NowMs++
	f.want("after the delay", show(f.beat("a").Member.Assigned), "0_0")
	f.fence("b")
	f.want("within the interval", codes(f.beat("a").Status), "[5]")
	f.in.NowMs -= 60_000 // a clock that is set back does not restart either delay
	f.want("after the interval", show(f.beat("a").Member.Assigned), "0_0 0_1")
}

func TestStandbyIsPromotedWithoutRevocation(t *testing.T) {
	f := newFixture(t, sizes{"in": 2, "log": 2})
	f.in.Standbys = 1
	f.send(joining("a", "p", stateful()))
	f.want("b while a has both tasks", show(f.send(joining("b", "q", stateful())).Member.Assigned), "s0_0")
	a := f.beat("a").Member
	f.want("a is demoted in place", []any{show(a.Assigned), show(a.Revoking), a.State}, "[0_0 s0_1 0_1 2]")
	f.want("b before the revocation", show(f.beat("b").Member.Assigned), "s0_0")
	f.beat("a")
	f.want("b after it", show(f.beat("b").Member.Assigned), "0_1 s0_0")
	f.fence("a")
	b := f.beat("b").Member
	f.want("b alone", []any{show(b.Assigned), show(b.Revoking), b.State}, "[0_0 0_1  1]")
	f.want("commits", []bool{f.HeldSince(b, "in", 1, 3), f.HeldSince(b, "in", 0, 3), f.HeldSince(b, "log", 1, 3)}, "[true false false]")
}

// A standby is promoted, and the task moves on within the process before the client has acted on the promotion.
func TestPromotedTaskIsHeldInItsOldRole(t *testing.T) {
	f := newFixture(t, sizes{"in": 2, "log": 2})
	f.in.Standbys = 1
	f.send(joining("a", "p", stateful()))
	f.send(joining("b", "q", stateful()))
	f.beat("a")
	running := f.beat("a").Member.Assigned
	f.fence("b")
	f.want("promotion", []string{show(running), show(f.beat("a").Member.Assigned)}, "[0_0 s0_1 0_0 0_1]")
	f.send(joining("c", "p", stateful()))
	for range 2 {
		f.send(Heartbeat{MemberID: "a", Epoch: f.Member("a").Epoch, Owned: running})
		f.want("c while a has the standby open", show(f.beat("c").Member.Assigned), "")
	}
	f.beat("a")
	f.want("c after a has closed it", show(f.beat("c").Member.Assigned), "0_1")
}

func TestStaticMemberRestartsWithoutRebalance(t *testing.T) {
	f := newFixture(t, sizes{"in": 2, "log": 2})
	h := joining("a", "p", stateful())
	h.InstanceID = new("i")
	f.send(h)
	f.leaveStatic("a")
	h.MemberID, h.ClientHost = "a2", "other"
	r := f.send(h)
	f.want("result", []any{f.Epoch, r.Member.Epoch, show(r.Member.Assigned), f.keyTypes()}, "[2 2 0_0 0_1 [22 21 19 19 21 22 19 22]]")
}

func TestStatuses(t *testing.T) {
	f := newFixture(t, sizes{"in": 1, "log": 1})
	f.send(joining("a", "p", NewTopology(1, stateful().Subtopologies)))
	f.in.RackTags = []string{"rack", "zone"}
	h := joining("b", "q", wordCount())
	h.Shutdown, h.Tags = true, []KeyValue{{"zone", "1"}}
	f.want("b", codes(f.send(h).Status), "[0 4 6]")
	f.fence("b")
	f.in.RackTags = nil
	f.want("a", codes(f.beat("a").Status), "[4]")
	f.fence("a")
	f.want("after the group was empty", codes(f.send(joining("c", "p", NewTopology(1, stateful().Subtopologies))).Status), "[]")
}

func TestEndpoints(t *testing.T) {
	f := newFixture(t, sizes{"in": 2, "log": 2})
	for _, id := range []string{"a", "b"} {
		h := joining(id, id, stateful())
		h.Endpoint = &Endpoint{id, 80}
		f.send(h)
	}
	f.want("endpoints after a revocation", len(f.beat("a").Endpoints), 2)
	f.want("endpoints without a change", f.beat("a").Endpoints == nil, true)
	f.want("inputs", f.Topology.Inputs(f.Member("a").Assigned, f.in.Image), "map[in:[0]]")
	f.fence("b")
	f.want("endpoints after a departure", len(f.beat("a").Endpoints), 1)
}

// A client gets the endpoints whenever they differ from those that it knows, also if no member's tasks have changed.
func TestEndpointsAreNeverStale(t *testing.T) {
	f, known := newFixture(t, sizes{"small": 1}), int32(-1)
	topology := NewTopology(0, []Subtopology{{ID: "0", Sources: []string{"in", "small"}}})
	join := func(id string) {
		h := joining(id, id, topology)
		h.Endpoint = &Endpoint{id, 80}
		f.send(h)
	}
	wantSent := func(when string, endpoints int) {
		t.Helper()
		r := f.send(Heartbeat{MemberID: "a", Epoch: f.Member("a").Epoch, EndpointEpoch: known})
		f.want("endpoints "+when, len(r.Endpoints), endpoints)
		known = r.EndpointEpoch
	}
	join("a")
	wantSent("while a source topic is missing", 1) // KAFKA-21486
	f.Group = f.replayed(f.log)
	wantSent("after a failover", 0)
	f.setTopics(sizes{"in": 2, "small": 1})
	wantSent("once the topic exists", 1)
	f.setTopics(sizes{"in": 2, "small": 2})
	wantSent("after a new partition for an existing task", 1)
	f.in.AssignmentInterval = time.Hour
	join("b")
	f.Group = f.replayed(f.log)
	wantSent("after a join and a failover", 2)
	f.fence("b")
	wantSent("after a member without tasks has left", 1)
}

func TestReportedOffsets(t *testing.T) {
	f := newFixture(t, sizes{"in": 2, "log": 2})
	f.in.InitialDelay = time.Second
	for id, partition := range map[string]int32{"a": 1, "b": 0} {
		h := joining(id, id, stateful())
		h.Offsets = []TaskOffset{{Task{"0", partition}, 100}, {Task{"0", 1 - partition}, 5}, {Task{"unknown", 0}, 1}}
		f.send(h)
	}
	f.in.NowMs += 1000
	f.want("a gets the task whose state it has", show(f.beat("a").Member.Assigned), "0_1")

	h := Heartbeat{MemberID: "a", Epoch: f.Member("a").Epoch}
	for p := range int32(maxOffsets) {
		h.EndOffsets = append(h.EndOffsets, TaskOffset{Task{"0", p}, 1})
	}
	f.send(h)
	f.want("offsets in memory", f.offsets, maxOffsets)
}

func TestRejectedHeartbeats(t *testing.T) {
	f := newFixture(t, sizes{"in": 2, "log": 2})
	f.send(joining("a", "p", stateful()))
	for i, edit := range []func(*Heartbeat){
		func(h *Heartbeat) { h.MemberID = " " },
		func(h *Heartbeat) { h.Topology = nil },
		func(h *Heartbeat) { h.Topology = NewTopology(1, stateful().Subtopologies) },
		func(h *Heartbeat) { h.Owned = nil },
		func(h *Heartbeat) { h.Epoch = 2 },
		func(h *Heartbeat) { h.Epoch, h.Topology = EpochStaticLeave, nil },
		func(h *Heartbeat) { h.Epoch, h.Topology = -3, nil },
		func(h *Heartbeat) { h.Tags = []KeyValue{{"k", "1"}, {"k", "2"}} },
		func(h *Heartbeat) { h.Offsets = make([]TaskOffset, 2) },
		func(h *Heartbeat) { h.Epoch, h.Topology, h.Owned = 2, nil, Tasks{}.With(Standby, "0", []int32{-1}) },
		func(h *Heartbeat) { h.Epoch, h.Topology, h.Owned = 2, nil, Tasks{}.With(Active, "1", []int32{0}) },
	} {
		h := joining("a", "other", stateful())
		edit(&h)
		if _, err := f.try(h); !errors.Is(err, ErrInvalidRequest) {
			t.Errorf("case %d: got %v", i, err)
		}
	}
}

// kafkaRecords returns the records of the streams group in the golden data of package group.
func kafkaRecords(t *testing.T) (list []coordinator.Record) {
	for p := range 4 {
		data, err := os.ReadFile("../group/testdata/golden/kafka-4.4.0-kraft/" + strconv.Itoa(p) + ".log")
		if err != nil {
			t.Fatal(err)
		}
		for b, err := range record.Batches(data) {
			if err != nil {
				t.Fatal(err)
			}
			for r, err := range b.Records() {
				if err != nil {
					t.Fatal(err)
				}
				if IsKeyType((&kbin.Reader{Src: r.Key}).Int16()) {
					list = append(list, coordinator.Record{Key: slices.Clone(r.Key), Value: slices.Clone(r.Value)})
				}
			}
		}
	}
	return list
}

// Each record that Kafka wrote is encoded to the same bytes after it has been replayed, and each truncation of it is
// either rejected or harmless.
func TestKafkaRecords(t *testing.T) {
	g, seen := NewGroup("g-streams"), map[keyType]bool{}
	for _, r := range kafkaRecords(t) {
		for n := 1; n < len(r.Value); n++ {
			_, _ = NewGroup(g.id).Replay(coordinator.Record{Key: r.Key, Value: r.Value[:n]})
		}
		if _, err := g.Replay(r); err != nil {
			t.Fatal(err)
		}
		key := kbin.Reader{Src: r.Key}
		k, _, member := keyType(key.Int16()), key.String(), key.String()
		var got []byte
		switch {
		case r.Value == nil:
			continue
		case k == keyEpoch:
			got = g.epochRecord.value()
		case k == keyTargetEpoch:
			got = targetEpochValue(g.TargetEpoch, g.targetMs)
		case k == keyTopology:
			got = g.Topology.value()
		default:
			got = g.Member(member).value(k)
		}
		seen[k] = true
		if !slices.Equal(got, r.Value) {
			t.Errorf("type %d:\n got %x\nwant %x", k, got, r.Value)
		}
	}
	if len(seen) != 6 {
		t.Errorf("the golden data has only the types %v", seen)
	}
}

// A member of a group that Kafka wrote keeps its tasks.
func TestKafkaGroupContinues(t *testing.T) {
	f := newFixture(t, nil)
	f.Group = NewGroup("g-streams")
	for _, r := range kafkaRecords(t) {
		if f.log = append(f.log, r); len(f.replayed(f.log).active) > 0 {
			break
		}
	}
	f.Group = f.replayed(f.log)
	before, topics := f.Members()[0], sizes{}
	for _, name := range f.Topology.Topics() {
		topics[name] = int32(len(before.Assigned) / len(f.Topology.Subtopologies))
	}
	f.setTopics(topics)
	r := f.beat(before.ID)
	f.want("result", []any{r.Status, r.Member.Assigned, r.Member.State}, []any{"[]", before.Assigned, Stable})
	f.want("tasks", len(r.Member.Assigned) > 0, true)
}
