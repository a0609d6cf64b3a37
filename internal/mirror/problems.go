package mirror

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/problem"
	"github.com/gregor-kafka/gregor/internal/topic"
)

const (
	// stallMax is how long a partition or a task may fail before that is a problem. Elections take less.
	stallMax = 30 * time.Second
	// missedWarnsFor is how long a range that the copy has missed fails the health check.
	missedWarnsFor = time.Hour

	manual = "docs/mirroring.md"
)

func recoverRemedy(name string) string {
	return fmt.Sprintf("run gregor mirror describe %[1]s; gregor mirror recover %[1]s follows the source again, and gregor mirror failover %[1]s "+
		"makes this copy writable (%s)", name, manual)
}

// replacedRemedy is for a replacedError, which gregor mirror recover does not resolve.
func replacedRemedy(name string) string {
	return fmt.Sprintf("undelete the topic at the source or correct the source's address, and the mirror continues; otherwise gregor mirror failover %s "+
		"makes this copy writable (%s#failed-partitions)", name, manual)
}

// Problems returns the problems of this broker's part of all mirrors. It never waits for a disk or for another node.
func (m *Manager) Problems() (list []problem.Problem) {
	for _, l := range m.sortedLinks() {
		list = append(list, l.problems(new(l.local(nil, false)))...)
	}
	return list
}

// A finding collects the partitions that have one kind of problem.
type finding struct {
	code           problem.Code
	cause, remedy  string
	example        string
	partitionNames []string
}

func (f *finding) add(id topic.Partition, detail string) {
	if f.partitionNames == nil {
		f.example = fmt.Sprintf("%v: %s", id, detail)
	}
	f.partitionNames = append(f.partitionNames, id.String())
}

// problems judges the result of link.local.
func (l *link) problems(s *mirroring.Mirror) (list []problem.Problem) {
	v, d := l.view.Load(), l.discovery.result()
	if v.restores() {
		return l.restoreProblems(v)
	}
	add := func(p problem.Problem) {
		p.Cause = fmt.Sprintf("mirror %s: %s", l.name, p.Cause)
		list = append(list, p)
	}
	for _, f := range l.partitionFindings(s) {
		if n := len(f.partitionNames); n > 0 {
			add(f.code.New(fmt.Sprintf("%s: %d, the first is %s", f.cause, n, f.example), f.remedy).Affecting(f.partitionNames))
		}
	}
	reported := len(list) > 0 && l.remote.Load().err != nil // all tasks fail while the source is unreachable
	if v.Paused && !v.Closed && v.coordinator == l.m.o.NodeID {
		add(problem.MirrorPaused.New("it is paused", "run gregor mirror resume "+l.name))
	}
	if !reported && l.coordinates(v) && d.err != nil && time.Since(d.failingSince) > stallMax {
		add(problem.MirrorTopicsFailing.New(fmt.Sprintf("cannot look for new topics: %v", d.err), "check the source and the connection to it ("+manual+")"))
	}
	if names := slices.Sorted(maps.Keys(d.skipped)); l.coordinates(v) && len(names) > 0 {
		cause := fmt.Sprintf("topics that it cannot follow: %d, the first is %.249q: %s", len(names), names[0], d.skipped[names[0]])
		add(problem.MirrorTopicsFailing.New(cause, "remove the cause, or exclude them with gregor mirror alter "+l.name+" --exclude"))
	}
	l.accessProblems(add)
	if !reported && !v.Paused && !v.Closed {
		l.groupProblems(s.Groups, add)
	}
	return list
}

// groupProblems passes what has been wrong with groups for stallMax to add.
func (l *link) groupProblems(g mirroring.Groups, add func(problem.Problem)) {
	lasts := func(since int64) bool { return l.m.o.Now().Sub(time.UnixMilli(since)) > stallMax }
	if g.Error != "" && lasts(g.Synced) && time.Since(l.started) > stallMax {
		add(problem.MirrorGroupsFailing.New("cannot copy the offsets of groups: "+g.Error, "check the source and the mirror's rights ("+manual+")"))
	}
	lasting := slices.DeleteFunc(slices.Clone(g.Problems), func(p mirroring.GroupProblem) bool { return p.Notice || !lasts(p.Since) })
	if len(lasting) > 0 {
		add(problem.MirrorGroupsFailing.New(fmt.Sprintf("problems of groups: %d, the first is %v", len(lasting), lasting[0]),
			"run gregor mirror describe "+l.name+" ("+manual+"#group-offsets)"))
	}
}

func (l *link) partitionFindings(s *mirroring.Mirror) []*finding {
	describe := "run gregor mirror describe " + l.name + " (" + manual + ")"
	failed := &finding{code: problem.MirrorFailed, cause: "partitions that have failed and keep their records", remedy: recoverRemedy(l.name)}
	gone := &finding{code: problem.MirrorFailed, cause: failed.cause, remedy: replacedRemedy(l.name)}
	stalled := &finding{code: problem.MirrorStalled, cause: "partitions that are not being copied", remedy: describe}
	late := &finding{code: problem.MirrorTombstonesLate, cause: "compacted partitions that may miss tombstones",
		remedy: "let the mirror catch up, or raise delete.retention.ms at the source; otherwise they must be copied again"}
	missed := &finding{code: problem.MirrorMissedRecords, cause: "partitions that have missed records", remedy: "raise the retention at the source, or the mirror's bandwidth limit"}
	written := &finding{code: problem.MirrorSourceWritten, cause: "promoted partitions that the source has written to",
		remedy: "move the remaining producers, and copy those records yourself; gregor mirror delete " + l.name + " ends this check"}
	promoting := &finding{code: problem.MirrorPromoting, cause: "partitions whose promotion is not complete", remedy: describe}
	v, now := l.view.Load(), time.Now()
	for _, t := range s.Topics {
		id, added := l.addedAfterPromotion(v, t)
		if added {
			written.add(id, "the source has added it since the promotion")
		}
		for _, status := range t.Partitions {
			id := topic.Partition{Topic: t.Name, Partition: status.Partition}
			p, ok := v.find(id)
			switch advanced := l.trends.of(id).advanced; {
			case !ok:
				continue
			case status.State == mirroring.Failed && l.remote.Load().isReplaced(v, p):
				gone.add(id, status.Reason)
			case status.State == mirroring.Failed:
				failed.add(id, status.Reason)
			case status.State == mirroring.Mirroring && !advanced.IsZero() && now.Sub(advanced) > stallMax:
				stalled.add(id, status.Reason)
			case status.State == mirroring.Promoting && status.Reason != "":
				promoting.add(id, status.Reason)
			case p.state.Planned && status.PromotedAt != nil && status.SourceEnd > *status.PromotedAt:
				written.add(id, fmt.Sprintf("it ends at offset %d there, and was promoted at %d", status.SourceEnd, *status.PromotedAt))
			}
			if behind := l.behindFor(p, now); status.State != mirroring.Failed && behind > p.tombstonesKept()/2 {
				late.add(id, fmt.Sprintf("it last had all records %v ago, and the source keeps tombstones for %v", behind.Round(time.Second), p.tombstonesKept()))
			}
			if m := status.Missed; m != nil && now.Sub(time.UnixMilli(m.Time)) < missedWarnsFor {
				missed.add(id, fmt.Sprintf("the source deleted the offsets %d to %d before they were copied", m.First, m.End-1))
			}
		}
	}
	return []*finding{failed, gone, stalled, late, missed, written, promoting}
}

// addedAfterPromotion returns a partition that the source has and that a planned promotion did not include. Only the leader of
// the first partition reports it.
func (l *link) addedAfterPromotion(v *mirrorView, status mirroring.Topic) (_ topic.Partition, found bool) {
	t, r := v.byName[status.Name], l.remote.Load()
	if t == nil || !t.state.Planned || t.state.ReadOnly() || status.Partitions[0].Partition != 0 {
		return topic.Partition{}, false
	}
	next := partitionView{t, 0}
	for int(next.index) < len(t.Partitions) && next.own().PromotedAt != nil {
		next.index++
	}
	_, err := r.locate(v, next)
	return next.id(), err == nil
}

// behindFor returns how long a compacted partition has not had all of the source's records. It is 0 for other partitions, and for
// times in which a partition merely waits for its next fetch.
func (l *link) behindFor(p partitionView, now time.Time) time.Duration {
	hosted := l.hosted(p)
	if hosted == nil || p.state.State != mirroring.Mirroring || !strings.Contains(p.state.Configs["cleanup.policy"], "compact") {
		return 0
	}
	s := hosted.MirrorStatus()
	caughtUp := cmp.Or(max(s.CaughtUp, p.caughtUp(offsetsOf(hosted).End)), p.state.Since)
	if now.Sub(time.UnixMilli(max(caughtUp, s.Current))) <= pollInterval {
		return 0
	}
	return now.Sub(time.UnixMilli(caughtUp))
}
