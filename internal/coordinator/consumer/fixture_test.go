package consumer

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"

	"github.com/gregor-kafka/gregor/internal/coordinator"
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

// newFixture returns an empty group, with topics t0, t1 and so on of the given partition counts.
func newFixture(t testingT, sizes ...int) *fixture {
	return &fixture{Group: NewGroup("g"), t: t, in: Inputs{NowMs: 1_000_000, Image: imageOf(sizes...), Assignors: []string{Uniform, Range}}}
}

// setTopics replaces the metadata with a newer image.
func (f *fixture) setTopics(sizes ...int) {
	img := imageOf(sizes...)
	img.Offset = f.in.Image.Offset + 1
	f.in.Image = img
}

// change applies a change, undoes it, and applies it again.
func (f *fixture) change(apply func(*Change)) {
	f.t.Helper()
	before, c := dump(f.Group), f.Change(f.in)
	apply(c)
	c.Undo()
	f.want("state after Undo", dump(f.Group), before)

	c = f.Change(f.in)
	apply(c)
	f.written, f.log = c.Records, append(f.log, c.Records...)
	if len(f.written) == 0 {
		f.want("state after a change without records", dump(f.Group), before)
		return
	}
	f.want("state after replay", dump(replay(f.t, f.log)), dump(f.Group))
	f.want("state after compaction and replay", dump(replay(f.t, compact(f.log))), dump(f.Group))
}

// send processes a heartbeat of a member, which may be new. update, if not nil, edits the member's metadata.
func (f *fixture) send(id string, owned Assignment, update func(*Metadata)) {
	f.t.Helper()
	f.change(func(c *Change) {
		m := f.Member(id)
		if m == nil {
			m = NewMember(id)
		}
		updated := *m.Metadata
		if update != nil {
			update(&updated)
		}
		c.Heartbeat(m, updated, owned)
	})
}

func withTopics(names ...string) func(*Metadata) {
	return func(m *Metadata) { m.Topics = TopicSet(names) }
}

func withPattern(pattern string) func(*Metadata) { return func(m *Metadata) { m.Pattern = pattern } }

func (f *fixture) join(id string, topics ...string) {
	f.t.Helper()
	f.send(id, Assignment{}, withTopics(topics...))
}

func (f *fixture) joinStatic(id, instanceID string, topics ...string) {
	f.t.Helper()
	f.send(id, Assignment{}, func(m *Metadata) { m.InstanceID, m.Topics = &instanceID, TopicSet(topics) })
}

// rejoinStatic replaces the member of an instance, in one change with the first heartbeat of the new member.
func (f *fixture) rejoinStatic(id, instanceID string) {
	f.t.Helper()
	f.change(func(c *Change) {
		m := c.Replace(f.Static(instanceID), id)
		c.Heartbeat(m, *m.Metadata, Assignment{})
	})
}

func (f *fixture) leave(id string) {
	f.t.Helper()
	f.change(func(c *Change) { c.Fence("left", f.Member(id)) })
}

// acknowledge sends a heartbeat in which a member reports exactly its assigned partitions.
func (f *fixture) acknowledge(id string) {
	f.t.Helper()
	f.send(id, append(Assignment{}, f.Member(id).Assigned...), nil)
}

// converge lets all members acknowledge their assignments, which must reconcile the group within three rounds.
func (f *fixture) converge() {
	f.t.Helper()
	for range 3 {
		for _, m := range f.Members() {
			f.acknowledge(m.ID)
		}
	}
	if !f.Reconciled() || f.Epoch != f.TargetEpoch {
		f.t.Fatalf("the group did not converge:\n%s", dump(f.Group))
	}
}

// resolvePatterns matches all patterns of the group against the current metadata.
func (f *fixture) resolvePatterns() {
	f.t.Helper()
	found := map[string]*Resolved{}
	for pattern := range f.Patterns() {
		found[pattern] = &Resolved{Match(context.Background(), pattern, f.in.Image), f.in.Image.Offset, f.in.NowMs}
	}
	f.change(func(c *Change) { c.Resolve(found) })
}

func (f *fixture) want(what string, got, want any) {
	f.t.Helper()
	if got != want {
		f.t.Fatalf("%s:\ngot  %v\nwant %v", what, got, want)
	}
}

// wantMember checks the epoch, the state and the partitions of a member, such as "2 Unrevoked t0[0] revoking t0[1]".
func (f *fixture) wantMember(id, want string) {
	f.t.Helper()
	m := f.Member(id)
	got := fmt.Sprint(m.Epoch, " ", [...]string{"Stable", "Unrevoked", "Unreleased"}[m.State], " ", format(m.Assigned))
	if len(m.Revoking) > 0 {
		got += " revoking " + format(m.Revoking)
	}
	f.want("member "+id, got, want)
}

func (f *fixture) wantEpochs(group, target int32) {
	f.t.Helper()
	f.want("group epoch and target epoch", [2]int32{f.Epoch, f.TargetEpoch}, [2]int32{group, target})
}

// wantRecords checks the records of the latest change.
func (f *fixture) wantRecords(want string) {
	f.t.Helper()
	f.want("records", formatKeys(f.written), want)
}

// formatKeys lists records by key type and member ID or pattern, such as "5:a 3". A minus sign marks a tombstone.
func formatKeys(records []coordinator.Record) string {
	var list []string
	for _, r := range records {
		key := kbin.Reader{Src: r.Key}
		text, _ := strconv.Itoa(int(key.Int16())), key.String()
		if len(key.Src) > 0 {
			text += ":" + key.String()
		}
		if r.Value == nil {
			text = "-" + text
		}
		list = append(list, text)
	}
	return strings.Join(list, " ")
}

// format returns the partitions of an assignment, such as "t0[0 1]t1[0]", or "none".
func format(a Assignment) (text string) {
	if len(a) == 0 {
		return "none"
	}
	for id, part := range a.Topics() {
		text += fmt.Sprintf("t%d%v", id[1], part.Indexes())
	}
	return text
}

// ofT0 returns partitions of topic t0. The result is never nil.
func ofT0(indexes ...int32) Assignment { return Assignment{}.With(uuid.UUID{1, 0}, indexes) }

// dump returns the state of a group, including the derived fields, in a form that can be compared.
func dump(g *Group) string {
	var b strings.Builder
	fmt.Fprintln(&b, "epochs", g.Epoch, g.TargetEpoch, g.targetMs, g.hash, g.legacy)
	optional := func(s *string) string {
		if s == nil {
			return "nil"
		}
		return strconv.Quote(*s)
	}
	for _, m := range g.Members() {
		fmt.Fprintln(&b, m.ID, optional(m.InstanceID), optional(m.Rack), optional(m.Assignor), m.ClientID, m.ClientHost, m.Topics, m.Pattern,
			m.RebalanceTimeout/time.Millisecond, m.Classic, format(m.Target), m.Epoch, m.PreviousEpoch, m.State)
		for _, a := range []Assignment{m.Assigned, m.Revoking} {
			fmt.Fprintln(&b, " ", format(a), epochsOf(a))
		}
	}
	for _, pattern := range slices.Sorted(maps.Keys(g.resolved)) {
		fmt.Fprintln(&b, "pattern", pattern, *g.resolved[pattern])
	}
	holders := map[int]int{}
	for p := range g.holders.keys {
		holders[100*int(p.Topic[1])+int(p.Index)] = g.holders.of(p)
	}
	fmt.Fprintln(&b, g.static, g.classic, holders, asMap(&g.topics), asMap(&g.patterns), asMap(&g.assignors), asMap(&g.reconciled), asMap(&g.protocols))
	return b.String()
}

func epochsOf(a Assignment) (epochs []int32) {
	for _, p := range a {
		epochs = append(epochs, p.Epoch)
	}
	return epochs
}

func asMap[K comparable](c *counts[K]) map[K]int {
	m := map[K]int{}
	for key := range c.keys {
		m[key] = c.of(key)
	}
	return m
}

func replay(t testingT, log []coordinator.Record) *Group {
	t.Helper()
	g := NewGroup("g")
	for _, r := range log {
		if _, err := g.Replay(r); err != nil {
			t.Fatalf("replay %q: %v", r.Key, err)
		}
	}
	return g
}

// compact keeps only the last record of each key, including tombstones.
func compact(log []coordinator.Record) (kept []coordinator.Record) {
	seen := map[string]bool{}
	for _, r := range slices.Backward(log) {
		if !seen[string(r.Key)] {
			kept, seen[string(r.Key)] = append(kept, r), true
		}
	}
	slices.Reverse(kept)
	return kept
}
