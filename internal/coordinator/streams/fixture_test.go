package streams

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// testingT is the part of *testing.T that *rapid.T also has.
type testingT interface {
	Helper()
	Fatalf(format string, args ...any)
}

// A fixture is a group and its log. It checks that every change can be undone, and that replaying the log, with or
// without compaction, yields the state in memory.
type fixture struct {
	*Group
	t       testingT
	in      Inputs
	log     []coordinator.Record
	written []coordinator.Record // by the latest change
}

type sizes map[string]int32

func (s sizes) count(name string) int32 { return s[name] }

func newFixture(t testingT, topics sizes) *fixture {
	f := &fixture{Group: NewGroup("g"), t: t, in: Inputs{NowMs: 1_000_000, Image: metadata.NewImage("")}}
	f.setTopics(topics)
	return f
}

// setTopics replaces the metadata with a newer image.
func (f *fixture) setTopics(topics sizes) {
	var records []metadata.Record
	for name, size := range topics {
		var id uuid.UUID
		copy(id[:], name[max(0, len(name)-len(id)):])
		records = append(records, &metadata.TopicRecord{Name: name, TopicID: id})
		for p := range size {
			records = append(records, &metadata.PartitionRecord{TopicID: id, PartitionID: p, Replicas: []int32{0}})
		}
	}
	img, _, err := metadata.NewImage("").Apply(records, f.in.Image.Offset+1, 1)
	if err != nil {
		f.t.Fatalf("%v", err)
	}
	f.in.Image = img
}

func (f *fixture) want(what string, got, want any) {
	f.t.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		f.t.Fatalf("%s:\n got %v\nwant %v", what, got, want)
	}
}

// change applies a change, undoes it, and applies it again unless it has failed.
func (f *fixture) change(apply func(*Change) error) error {
	f.t.Helper()
	before, c := dump(f.Group), f.Change(f.in)
	err := apply(c)
	c.Undo()
	f.want("state after Undo", dump(f.Group), before)
	if err != nil {
		return err
	}
	c = f.Change(f.in)
	err = apply(c)
	f.written, f.log = c.Records, append(f.log, c.Records...)
	if len(f.written) == 0 {
		f.want("state after a change without records", dump(f.Group), before)
		return err
	}
	f.want("replayed state", dump(f.replayed(f.log)), dump(f.Group))
	f.want("replayed state after compaction", dump(f.replayed(compacted(f.log))), dump(f.Group))
	return err
}

func (f *fixture) replayed(log []coordinator.Record) *Group {
	g := NewGroup(f.id)
	for _, r := range log {
		if _, err := g.Replay(r); err != nil {
			f.t.Fatalf("%v", err)
		}
	}
	return g
}

func compacted(log []coordinator.Record) (kept []coordinator.Record) {
	seen := map[string]bool{}
	for _, r := range slices.Backward(log) {
		if !seen[string(r.Key)] && r.Value != nil {
			kept = append(kept, r)
		}
		seen[string(r.Key)] = true
	}
	slices.Reverse(kept)
	return kept
}

// dump returns all state that the log stores, and what is derived from it.
func dump(g *Group) string {
	b := fmt.Append(nil, g.epochRecord, g.TargetEpoch, g.targetMs, g.static, g.active, g.local, g.reconciled, g.endpoints)
	if g.Topology != nil {
		b = append(b, g.Topology.value()...)
	}
	for _, m := range g.Members() {
		b = fmt.Appendf(b, "\n%s %q %t %v %v", m.ID, m.value(keyMember), m.Target == nil, m.Target, m.Current)
	}
	return string(b)
}

func (f *fixture) try(h Heartbeat) (r Result, err error) {
	f.t.Helper()
	if err := h.Validate(); err != nil {
		return r, err
	}
	err = f.change(func(c *Change) (err error) {
		m := cmp.Or(f.Member(h.MemberID), NewMember(h.MemberID))
		if old := f.Static(h.InstanceID); old != nil && h.Epoch == EpochJoin {
			m = c.Replace(old, h.MemberID)
		}
		r, err = c.Heartbeat(m, &h)
		return err
	})
	return r, err
}

func (f *fixture) send(h Heartbeat) Result {
	f.t.Helper()
	r, err := f.try(h)
	if err != nil {
		f.t.Fatalf("%v", err)
	}
	return r
}

func joining(id, process string, t *Topology) Heartbeat {
	return Heartbeat{MemberID: id, ProcessID: &process, Topology: t, RebalanceTimeout: new(time.Minute), Owned: Tasks{}, EndpointEpoch: -1}
}

// beat sends the heartbeat of a client that runs exactly its assigned tasks.
func (f *fixture) beat(id string) Result {
	f.t.Helper()
	m := f.Member(id)
	return f.send(Heartbeat{MemberID: id, Epoch: m.Epoch, Owned: append(Tasks{}, m.Assigned...), EndpointEpoch: f.endpointEpoch()})
}

func (f *fixture) fence(id string) {
	f.t.Helper()
	_ = f.change(func(c *Change) error { c.Fence("test", f.Member(id)); return nil })
}

func (f *fixture) leaveStatic(id string) {
	f.t.Helper()
	_ = f.change(func(c *Change) error { c.LeaveStatic(f.Member(id)); return nil })
}

// keyTypes returns the types of the records that the latest change wrote.
func (f *fixture) keyTypes() (types []int16) {
	for _, r := range f.written {
		types = append(types, (&kbin.Reader{Src: r.Key}).Int16())
	}
	return types
}

// show formats tasks like "0_1 s0_2", where s marks a standby.
func show(tasks Tasks) string {
	var list []string
	for _, t := range tasks {
		list = append(list, fmt.Sprintf("%s%s_%d", []string{"", "s", "w"}[t.Role], t.Subtopology, t.Partition))
	}
	return strings.Join(list, " ")
}

func codes(list []Status) (codes []StatusCode) {
	for _, s := range list {
		codes = append(codes, s.Code)
	}
	return codes
}

func internal(names ...string) (list []InternalTopic) {
	for _, name := range names {
		list = append(list, InternalTopic{Name: name})
	}
	return list
}

// stateful returns a topology that reads "in" and has the changelog "log".
func stateful() *Topology {
	return NewTopology(0, []Subtopology{{ID: "0", Sources: []string{"in"}, Changelogs: internal("log")}})
}

// wordCount returns a topology that reads "in", repartitions through "words", and has the changelog "log".
func wordCount() *Topology {
	return NewTopology(0, []Subtopology{
		{ID: "0", Sources: []string{"in"}, RepartitionSinks: []string{"words"}},
		{ID: "1", RepartitionSources: internal("words"), Changelogs: internal("log")},
	})
}

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }
