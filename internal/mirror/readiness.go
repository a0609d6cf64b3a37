package mirror

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/metadata/registrystate"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// This file decides whether a failover would work now. Each broker checks its own part of a mirror. Health shows that part, and
// describe, the console, promote and failover combine the parts of all brokers.

const (
	// stallMax is how long a partition or a task may fail before health does. Elections take less.
	stallMax = 30 * time.Second
	// behindMax is how far a copy may be behind, and how long a pause or a drill may last before health fails.
	behindMax = 5 * time.Minute

	manual = "docs/mirroring.md"
)

// A finding is a risk for a failover, unless its problem is a notice.
type finding struct {
	problem.Problem
	lasting bool // otherwise health shows it as a notice
}

func (f finding) forHealth() problem.Problem {
	if f.lasting {
		return f.Problem
	}
	return f.AsNotice()
}

// Problems returns the problems of this broker's part of all mirrors. It never waits for a disk or for another node.
func (m *Manager) Problems() (list []problem.Problem) {
	for _, l := range m.sortedLinks() {
		for _, f := range l.findings(new(l.local(l.remote.Load(), nil, false)), nil) {
			list = append(list, f.forHealth())
		}
	}
	return list
}

// readiness returns this broker's part of the status of the topics that match, with its findings.
func (l *link) readiness(ctx context.Context, pattern *regexp.Regexp, details bool) mirroring.Mirror {
	s := l.confirmedLocal(ctx, pattern, details)
	for _, f := range l.findings(&s, pattern) {
		if f.Severity != problem.Notice {
			s.Risks = append(s.Risks, mirroring.Risk{Code: string(f.Code), Text: f.String()})
		}
		if f.forHealth().Severity == problem.Notice {
			s.Notices = append(s.Notices, f.String())
		} else {
			s.Problems = append(s.Problems, f.String())
		}
	}
	return s
}

// conclude adds to the merged status of a mirror what no single broker can tell, and sets Ready.
func conclude(v *mirrorView, pattern *regexp.Regexp, s *mirroring.Mirror) {
	for _, text := range s.Problems { // a broker that is silent reports no risks
		if !s.HasRisk(text) {
			s.Risks = append(s.Risks, mirroring.Risk{Text: text})
		}
	}
	if v.Closed || v.restores() {
		return
	}
	risk := func(code problem.Code, text string) {
		text = v.named(text)
		s.Risks, s.Notices = append(s.Risks, mirroring.Risk{Code: string(code), Text: text}), append(s.Notices, text)
	}
	copies := pending(v, command{pattern: pattern})
	synced := s.Groups.Synced
	for _, t := range copies {
		if t.state.Undone.Ended > synced { // the rounds during the drill have left it out
			s.Groups.Synced = min(s.Groups.Synced, t.state.Undone.Began)
		}
	}
	isNew := func(t *topicView) bool { return max(t.state.Since, t.state.Undone.Ended) > s.Groups.Synced }
	switch {
	case len(s.Risks) > 0:
	case len(copies) == 0:
		risk(problem.MirrorStalled, "no topic is being copied")
	case s.Lag.Records == nil:
		risk(problem.MirrorStalled, "the lag of some partitions is unknown")
	case s.Groups.Error != "" || slices.ContainsFunc(copies, isNew):
		risk(problem.MirrorGroupsFailing, "the offsets of some groups have not been copied yet")
	}
	s.Ready = len(s.Risks) == 0
	s.Notices = append(s.Notices, delayedDeletions(v, copies)...)
}

func (v *mirrorView) named(text string) string { return fmt.Sprintf("mirror %s: %s", v.name, text) }

// A check collects the findings of one broker about the topics that match a pattern.
type check struct {
	l       *link
	v       *mirrorView
	pattern *regexp.Regexp
	list    []finding
}

func (c *check) add(p problem.Problem, lasting bool) {
	p.Cause = c.v.named(p.Cause)
	c.list = append(c.list, finding{p, lasting})
}

func (c *check) selects(name string) bool { return c.pattern == nil || c.pattern.MatchString(name) }

// findings examines the result of link.local.
func (l *link) findings(s *mirroring.Mirror, pattern *regexp.Regexp) []finding {
	c := check{l: l, v: l.view.Load(), pattern: pattern}
	if c.v.restores() {
		return l.restoreFindings(c.v)
	}
	c.partitions(s)
	if c.v.Closed {
		return c.list
	}
	isStall := func(f finding) bool { return f.Code == problem.MirrorStalled }
	unreachable := l.remote.Load().err != nil && slices.ContainsFunc(c.list, isStall) // all tasks fail then, and one finding is enough
	if c.v.coordinator == l.m.o.NodeID {
		c.interruptions(s.Groups.Synced)
	}
	if l.coordinates(c.v) {
		c.topics(unreachable)
		c.schemas()
		c.access()
		c.widerCopies()
	}
	if !unreachable && !c.v.Paused {
		c.groups(s.Groups)
	}
	return c.list
}

// since returns the time that has passed since some Unix milliseconds.
func (c *check) since(ms int64) time.Duration { return c.l.m.o.Now().Sub(time.UnixMilli(ms)) }

// interruptions finds a pause or a drill. synced is when the mirror was last known to run, or 0.
func (c *check) interruptions(synced int64) {
	if c.v.Paused {
		lasting := min(c.since(synced), time.Since(c.l.started)) > behindMax
		c.add(problem.MirrorPaused.New("it is paused", "run gregor mirror resume "+c.v.name), lasting)
	}
	drilled := func(t *topicView) bool { return t.state.InDrill() }
	if c.v.Drill != nil && (c.pattern == nil || slices.ContainsFunc(c.v.matching(c.pattern), drilled)) {
		remedy := "run gregor mirror drill " + c.v.name + " --end --execute"
		c.add(problem.MirrorDrill.New("the topics of its drill are not being copied", remedy), c.since(c.v.Drill.Since) > behindMax)
	}
}

func (c *check) topics(unreachable bool) {
	d := c.l.discovery.result()
	if d.err != nil && !unreachable {
		p := problem.MirrorTopicsFailing.New(fmt.Sprintf("cannot look for new topics: %v", d.err), "check the source and the connection to it ("+manual+")")
		c.add(p, time.Since(d.failingSince) > stallMax)
	}
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(d.skipped)), func(name string) bool { return !c.selects(name) })
	if len(names) > 0 {
		cause := fmt.Sprintf("topics that it cannot follow: %d, the first is %.249q: %s", len(names), names[0], d.skipped[names[0]])
		c.add(problem.MirrorTopicsFailing.New(cause, "remove the cause, or exclude them with gregor mirror alter "+c.v.name+" --exclude"), true)
	}
}

// schemas finds what clients of the source's registry would lack here.
func (c *check) schemas() {
	d := c.l.discovery.result()
	img, _, _ := c.l.m.current()
	if c.v.Waives(mirroring.WithoutSchemas) {
		return
	}
	switch copied := mirrorstate.TopicOf(img, img.Topic(topic.Schemas)) != nil; {
	case d.hasSchemas && !copied && !c.v.selection.Topic(topic.Schemas):
		remedy := "add _schemas to the mirror's topics; if no client needs them, run gregor mirror alter " + c.v.name + " --without schemas"
		c.add(problem.MirrorSchemasMissing.New("the source's schemas are not copied", remedy), true)
	case c.v.byName[topic.Schemas] != nil && !registrystate.Enabled(img):
		c.add(problem.MirrorSchemasMissing.New("no broker serves the copied schemas", "enable the schema registry, or start your own after a failover").AsNotice(), true)
	}
	names := c.v.namesWhere(func(t *topicView) bool {
		return d.validated[t.Name] && c.selects(t.Name) && t.state.ReadOnly() && config.SchemaValidationKey(t.configs) == ""
	})
	if len(names) > 0 {
		cause := "topics with schema validation only at the source: " + someOf(names)
		remedy := "set confluent.value.schema.validation or confluent.key.schema.validation on the copies"
		c.add(problem.MirrorSchemasMissing.New(cause, remedy).AsNotice(), true)
	}
}

func (c *check) access() {
	s := c.l.access.Status()
	for _, cause := range s.Problems {
		remedy := "the earlier copies stay in effect; check the source and the mirror's rights (" + manual + ")"
		c.add(problem.MirrorAccessFailing.New(cause, remedy), time.Since(s.FailingSince) >= stallMax)
	}
	missing := c.l.access.Missing(&c.v.Definition)
	for _, cause := range slices.Concat(s.Notices, missing.Notices) {
		code := problem.MirrorAccessSkipped
		if cause == s.Unenforced && !c.v.Waives(mirroring.WithoutACLs) {
			code = problem.MirrorAccessDiffers
		}
		c.add(code.New(cause, "see "+manual), true)
	}
	for _, cause := range missing.Problems {
		c.add(problem.MirrorAccessDiffers.New(cause, "see "+manual), true)
	}
}

func (c *check) groups(g mirroring.Groups) {
	overdue := min(c.since(g.Synced), time.Since(c.l.started)) > stallMax
	if g.Error != "" || overdue {
		cause := "cannot copy the offsets of groups: " + cmp.Or(g.Error, "the latest attempt has not ended")
		c.add(problem.MirrorGroupsFailing.New(cause, "check the source and the mirror's rights ("+manual+")"), overdue)
	}
	found := slices.DeleteFunc(slices.Clone(g.Problems), func(p mirroring.GroupProblem) bool {
		return p.Notice || len(p.Topics) > 0 && !slices.ContainsFunc(p.Topics, c.selects)
	})
	if len(found) > 0 {
		oldest := slices.MinFunc(found, func(a, b mirroring.GroupProblem) int { return cmp.Compare(a.Since, b.Since) })
		cause := fmt.Sprintf("problems of groups: %d, the first is %v", len(found), oldest)
		c.add(problem.MirrorGroupsFailing.New(cause, "run gregor mirror describe "+c.v.name+" ("+manual+"#group-offsets)"), c.since(oldest.Since) > stallMax)
	}
}

// someOf returns the start of a list.
func someOf(names []string) string {
	const namesMax = 5
	if len(names) <= namesMax {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:namesMax], ", "), len(names)-namesMax)
}
