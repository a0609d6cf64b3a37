package groups

import (
	"fmt"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator/group"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/source"
)

// The group has committed the offset 10 here in two partitions, and the source had 5 in both at the last observation.
func TestDecide(t *testing.T) {
	observe := func(last observation, version uint64, active bool, offsets ...int64) *use {
		u := &use{read: true, last: last, local: group.TopicCopy{TakenOver: true, Active: active, Version: version}}
		u.local.Offsets = []group.PartitionOffset{{Offset: 10}, {Partition: 1, Offset: 10}}
		for i, o := range offsets {
			u.source = append(u.source, source.GroupOffset{Partition: int32(i), Offset: o})
		}
		u.decide(1, false)
		return u
	}
	last := observe(observation{}, 1, false, 5, 5).now
	f := func(name string, u *use, resets, overtaken bool) {
		t.Helper()
		if u.resets != resets || u.now.Overtaken != overtaken {
			t.Errorf("%s: got resets=%t overtaken=%t, want %t and %t", name, u.resets, u.now.Overtaken, resets, overtaken)
		}
	}
	f("moved here", observe(last, 1, false, 5, 5), false, false)
	f("a visit", observe(last, 1, false, 6, 5), true, false)
	f("the last commit before a move", observe(last, 2, false, 6, 5), false, false)
	f("both used, the source further", observe(last, 2, false, 11, 10), true, false)
	f("both used, each further", observe(last, 2, false, 11, 5), false, true)
	f("members here", observe(last, 1, true, 11, 11), false, true)
	f("one offset expired", observe(last, 1, false, 5), false, false)
	f("hidden for a while", observe(observe(last, 1, false).now, 1, false, 5, 5), false, false)
}

func TestMissingOffsetsAreDeletedAfterDelay(t *testing.T) {
	f := func(name string, deleted bool, adjust func(*round, *groupState)) {
		t.Helper()
		r := &round{Syncer: New(Options{}), topics: map[string]Topic{"t": {Partitions: 1, Since: 1}}, began: 2, deletes: true, delay: time.Second}
		r.epochs = &leaderEpochs{}
		r.checked = map[string]*leaderEpochs{"g": r.epochs}
		g := &groupState{id: "g", asked: true}
		g.local.Topics = map[string]group.TopicCopy{"t": {Offsets: []group.PartitionOffset{{Offset: 7}}, Committed: []int64{1}}}
		r.listChanges(t.Context(), g)
		r.stored = map[useKey]mirrorstate.Use{{"g", "t"}: g.uses[0].durable(mirrorstate.Use{}, false)} // as after a restart
		r.began += 1000
		adjust(r, g)
		r.listChanges(t.Context(), g)
		if len(g.changes) > 0 != deleted || deleted && g.changes[0].Offset != -1 {
			t.Errorf("%s: got %v, want deleted=%t", name, g.changes, deleted)
		}
	}
	f("due", true, func(*round, *groupState) {})
	f("early", false, func(r *round, _ *groupState) { r.began-- })
	f("no delay", false, func(r *round, _ *groupState) { r.deletes = false })
	f("read-only source", false, func(r *round, _ *groupState) { r.rescue = true })
	f("failed listing", false, func(_ *round, g *groupState) { g.asked = false })
	f("denied", false, func(_ *round, g *groupState) { g.source.Err = source.ErrDenied })
}

func TestReadOnlySourceKeepsLocalCommits(t *testing.T) {
	for _, rescue := range []bool{false, true} {
		r := &round{Syncer: New(Options{}), topics: map[string]Topic{"t": {Partitions: 1, Since: 1}}}
		r.epochs = &leaderEpochs{}
		r.checked = map[string]*leaderEpochs{"g": r.epochs}
		g := &groupState{id: "g", asked: true}
		g.local.Topics = map[string]group.TopicCopy{"t": {TakenOver: true, Offsets: []group.PartitionOffset{{Offset: 20}}, Committed: []int64{1}}}
		g.source.Offsets = []source.GroupOffset{{Topic: "t", Offset: 10}}
		r.listChanges(t.Context(), g)
		r.seen = map[useKey]observation{{"g", "t"}: g.uses[0].now}

		r.rescue = rescue
		g.source.Offsets[0].Offset = 5
		r.listChanges(t.Context(), g)
		if rewinds := len(g.changes) > 0; rewinds == rescue {
			t.Errorf("read-only source %t: got the changes %v", rescue, g.changes)
		}
	}
}

func TestOmittedProblemsConcernTheirTopics(t *testing.T) {
	var all []mirroring.GroupProblem
	for n := range 100 {
		all = append(all, offsetsProblem(fmt.Sprint("g", n), []string{fmt.Sprint("t", n)}, source.ErrDenied))
	}
	got := LimitProblems(LimitProblems(all))
	if last := got[len(got)-1]; len(got) != problemsMax+1 || !last.Concerns("t99") || last.Concerns("other") {
		t.Errorf("got %d problems, and the last concerns %v", len(got), last.Topics)
	}
}
