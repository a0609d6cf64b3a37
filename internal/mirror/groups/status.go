package groups

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/gregor-kafka/gregor/internal/coordinator/group"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
)

// result returns the status after the round, without a new time.
func (r *round) result(before mirroring.Groups) mirroring.Groups {
	slices.Sort(r.unserved)
	status := mirroring.Groups{Synced: before.Synced, Unserved: slices.Compact(r.unserved)}
	if r.failure != nil {
		status.Error = r.failure.Error()
	}
	problems := r.problems
	for _, g := range r.sortedGroups() {
		if g.copied || g.has(func(u *use) bool { return u.follows && len(u.local.Offsets) > 0 }) {
			status.Copied++
		}
		if g.running && len(g.source.Offsets) > 0 {
			status.Running = append(status.Running, g.id)
		}
		// A group that exists only on this cluster was not taken over from anybody.
		_, reported := slices.BinarySearch(before.TakenOver, g.id)
		usedHere := g.takenOver || g.has(func(u *use) bool { return !u.follows })
		fromSource := g.listed || g.local.Marked || reported
		if usedHere && fromSource {
			status.TakenOver = append(status.TakenOver, g.id)
		}
		problems = append(append(problems, r.offsetProblems(g)...), g.useProblems()...)
	}
	for _, p := range r.configs.problems {
		if g := r.groups[p.Group]; g != nil {
			p.Topics = g.topics()
		}
		p.Notice = p.Notice || len(p.Topics) == 0 // the group reads no mirrored topic
		problems = append(problems, p)
	}
	r.date(problems)
	status.Problems = LimitProblems(problems)
	return status
}

func (g *groupState) has(f func(*use) bool) bool { return slices.ContainsFunc(g.uses, f) }

func (g *groupState) topics() (names []string) {
	for _, u := range g.uses {
		names = append(names, u.topic)
	}
	return names
}

func offsetsProblem(id string, topics []string, err error) mirroring.GroupProblem {
	return mirroring.GroupProblem{
		Group: id, Topics: slices.Compact(slices.Sorted(slices.Values(topics))), Kind: mirroring.GroupOffsetsFailing,
		Cause: fmt.Sprintf("cannot copy its offsets: %v", err),
	}
}

// offsetProblems returns why offsets of a group were not copied. A group that cannot be read concerns the topics that it is
// known to use, or all if none is known.
func (r *round) offsetProblems(g *groupState) (list []mirroring.GroupProblem) {
	if g.source.Err != nil {
		topics := slices.Clone(g.source.Failed)
		if topics == nil {
			topics = g.topics()
		}
		if left := slices.DeleteFunc(topics, func(name string) bool { return r.replaced[name] }); len(left) > 0 || len(topics) == 0 {
			list = append(list, offsetsProblem(g.id, left, g.source.Err))
		}
	}
	if g.conflict != nil {
		list = append(list, offsetsProblem(g.id, g.conflict, group.ErrOtherType))
	}
	for _, u := range g.uses {
		if u.err != nil {
			list = append(list, offsetsProblem(g.id, []string{u.topic}, u.err))
		}
	}
	return list
}

// useProblems reports the topics that are taken over, unless the group has simply moved to this cluster.
func (g *groupState) useProblems() (list []mirroring.GroupProblem) {
	for _, u := range g.uses {
		if u.follows || u.unsettled || len(u.source) == 0 {
			continue
		}
		d := u.distance()
		p := mirroring.GroupProblem{Group: g.id, Topics: []string{u.topic}, Kind: mirroring.GroupUsedHere, Notice: !u.now.Overtaken, Repeated: &d.repeated}
		repeats := fmt.Sprintf("would repeat %d records of topic %s", d.repeated, u.topic)
		if d.incomplete {
			p.Repeated, repeats = nil, "lacks some of the source's offsets of topic "+u.topic
		}
		switch {
		case u.local.Active && (u.now.Overtaken || g.running):
			p.Cause = "it is in use on both clusters, and " + repeats + "; stop its members on one of them"
		case d.behind:
			p.Cause = "it was used on this cluster, and " + repeats + "; delete it here to copy the source's offsets"
		case d.ahead && g.running:
			p.Notice = false // the application has not moved
			p.Cause = fmt.Sprintf("it was used on this cluster, so its consumers at the source would skip %d records of topic %s; "+
				"delete it here to copy the source's offsets", d.skipped, u.topic)
		case d.ahead && !u.local.Active: // without members on either cluster, a move and a trial look the same
			p.Notice = true
			p.Cause = fmt.Sprintf("it was last used on this cluster, and needs nothing if it has moved; "+
				"if that was only a trial, it would skip %d records of topic %s, so reset it to the source's offsets", d.skipped, u.topic)
		default:
			continue
		}
		list = append(list, p)
	}
	return list
}

type problemKey struct {
	group  string
	kind   mirroring.GroupProblemKind
	notice bool
}

// date sets since when each problem has existed without interruption.
func (r *round) date(problems []mirroring.GroupProblem) {
	since := map[problemKey]int64{}
	for i, p := range problems {
		key := problemKey{p.Group, p.Kind, p.Notice}
		since[key] = cmp.Or(r.since[key], r.began)
		problems[i].Since = since[key]
	}
	r.since = since
}

// problemsMax limits the problems of a status, and its notices.
const problemsMax = 50

// LimitProblems returns a list for mirroring.Groups.Problems. The omitted problems still concern their topics.
func LimitProblems(all []mirroring.GroupProblem) (limited []mirroring.GroupProblem) {
	compare := func(a, b mirroring.GroupProblem) int {
		return cmp.Or(cmp.Compare(a.Group, b.Group), cmp.Compare(a.Cause, b.Cause), slices.Compare(a.Topics, b.Topics))
	}
	for _, notice := range []bool{false, true} {
		var listed, omitted []mirroring.GroupProblem
		for _, p := range slices.SortedFunc(slices.Values(all), compare) {
			switch {
			case p.Notice != notice, len(listed) > 0 && compare(p, listed[len(listed)-1]) == 0:
			case p.Kind == mirroring.GroupsOmitted || len(listed) == problemsMax:
				omitted = append(omitted, p)
			default:
				listed = append(listed, p)
			}
		}
		limited = append(limited, listed...)
		if len(omitted) > 0 {
			limited = append(limited, summary(omitted))
		}
	}
	return limited
}

func summary(list []mirroring.GroupProblem) mirroring.GroupProblem {
	sum := mirroring.GroupProblem{Kind: mirroring.GroupsOmitted, Cause: "further problems of groups are not listed", Since: list[0].Since, Notice: list[0].Notice}
	var topics []string
	for _, p := range list {
		sum.Since, topics = min(sum.Since, p.Since), append(topics, p.Topics...)
	}
	if !slices.ContainsFunc(list, func(p mirroring.GroupProblem) bool { return len(p.Topics) == 0 }) {
		slices.Sort(topics)
		sum.Topics = slices.Compact(topics)
	}
	return sum
}
