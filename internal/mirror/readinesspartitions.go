package mirror

import (
	"fmt"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// missedWarnsFor is how long a range that the copy has missed is a finding.
const missedWarnsFor = time.Hour

func recoverRemedy(name string) string {
	return fmt.Sprintf("run gregor mirror describe %[1]s; gregor mirror recover %[1]s follows the source again, and gregor mirror failover %[1]s "+
		"--topics TOPIC makes the copy writable (%s)", name, manual)
}

// replacedRemedy is for a replacedError, which gregor mirror recover does not resolve.
func replacedRemedy(name string) string {
	return fmt.Sprintf("undelete the topic at the source or correct the source's address, and the mirror continues; otherwise remove the copy with "+
		"gregor topics delete, or make it writable with gregor mirror failover %s --topics TOPIC (%s#failed-partitions)", name, manual)
}

// A tally collects the partitions that have one kind of finding.
type tally struct {
	finding
	example string
	names   []string
}

func (t *tally) add(id topic.Partition, detail string, lasting bool) {
	if t.names == nil || lasting && !t.lasting {
		t.example, t.lasting = fmt.Sprintf("%v: %s", id, detail), lasting
	}
	t.names = append(t.names, id.String())
}

// tallies has a tally for each kind.
type tallies struct {
	failed, replaced, recreated, stalled, behind, unrepaired, abandoned, missed, purged, written, promoting *tally

	all []*tally
}

func newTallies(mirror string) *tallies {
	t, describe := new(tallies), "run gregor mirror describe "+mirror+" ("+manual+")"
	of := func(code problem.Code, cause, remedy string) *tally {
		t.all = append(t.all, &tally{Problem: code.New(cause, remedy)})
		return t.all[len(t.all)-1]
	}
	t.failed = of(problem.MirrorFailed, "partitions that have failed and keep their records", recoverRemedy(mirror))
	t.replaced = of(problem.MirrorFailed, t.failed.Cause, replacedRemedy(mirror))
	t.recreated = of(problem.MirrorTopicRecreated, "partitions that have the records of an earlier topic",
		"the new topic is copied afterwards, or as soon as you remove the copy with gregor topics delete")
	t.stalled = of(problem.MirrorStalled, "partitions that are not being copied", describe)
	t.behind = of(problem.MirrorBehind, "partitions that are far behind", "let the mirror catch up; check its bandwidth limit and the source's quotas")
	t.unrepaired = of(problem.MirrorTombstonesLate, "compacted partitions that need a repair", "the mirror does that by itself until a failover")
	t.abandoned = of(problem.MirrorTombstonesLate, "compacted partitions that were promoted before their repair", "delete those keys again")
	t.abandoned.Problem = t.abandoned.AsNotice()
	t.missed = of(problem.MirrorMissedRecords, "partitions that have missed records", "raise the retention at the source, or the mirror's bandwidth limit")
	t.purged = of(problem.MirrorMissedRecords, "partitions that were purged during an interruption", "this is usual with Kafka Streams")
	t.purged.Problem = t.purged.AsNotice()
	t.written = of(problem.MirrorSourceWritten, "promoted partitions that the source has written to",
		"move the remaining producers, and copy those records yourself; gregor mirror delete "+mirror+" ends this check")
	t.promoting = of(problem.MirrorPromoting, "partitions whose promotion is not complete", describe)
	return t
}

func (c *check) partitions(s *mirroring.Mirror) {
	found, now := newTallies(c.v.name), time.Now()
	for _, t := range s.Topics {
		id, added := c.l.addedAfterPromotion(c.v, t)
		if added {
			found.written.add(id, "the source has added it since the promotion", true)
		}
		for i := range t.Partitions {
			p, ok := c.v.find(topic.Partition{Topic: t.Name, Partition: t.Partitions[i].Partition})
			if ok {
				c.partition(p, &t.Partitions[i], now, found)
			}
		}
	}
	for _, t := range found.all {
		if len(t.names) > 0 {
			t.Cause = fmt.Sprintf("%s: %d, the first is %s", t.Cause, len(t.names), t.example)
			c.add(t.Affecting(t.names), t.lasting)
		}
	}
}

func (c *check) partition(p partitionView, s *mirroring.Partition, now time.Time, found *tallies) {
	id := p.id()
	trend, copying := c.l.trends.of(id), s.State == mirroring.Mirroring
	lasts := func(since time.Time) bool { return !since.IsZero() && now.Sub(since) > stallMax }
	switch {
	case s.State == mirroring.Failed && c.l.remote.Load().isReplaced(c.v, p):
		found.replaced.add(id, s.Reason, true)
	case s.State == mirroring.Failed:
		found.failed.add(id, s.Reason, true)
	case s.State == mirroring.Deleted && s.Lag.Records == nil:
		found.recreated.add(id, s.Reason, true)
	case copying && (lasts(trend.advanced) || s.Lag.Records == nil):
		found.stalled.add(id, s.Reason, lasts(trend.advanced))
	case copying && (s.Lag.Seconds == nil || *s.Lag.Seconds > behindMax.Seconds()):
		found.behind.add(id, fmt.Sprintf("a failover would lose %d records", *s.Lag.Records), lasts(trend.began))
	case s.State == mirroring.Promoting && s.Reason != "":
		found.promoting.add(id, s.Reason, true)
	case p.state.Planned && s.PromotedAt != nil && hasRecords(s.SourceEnd-*s.PromotedAt):
		found.written.add(id, fmt.Sprintf("it ends at offset %d there, and was promoted at %d", s.SourceEnd, *s.PromotedAt), true)
	}
	switch doubt := c.l.tombstoneDoubt(p); {
	case doubt == "":
	case copying || s.State == mirroring.Paused:
		found.unrepaired.add(id, doubt, true)
	case p.state.State != mirroring.Mirroring && !p.state.InDrill():
		found.abandoned.add(id, "it may have missed tombstones", true)
	}
	if m := s.Missed; m != nil && now.Sub(time.UnixMilli(m.Time)) < missedWarnsFor {
		kind := found.missed
		if m.Purged && p.policy.FollowsStart { // the copy would have deleted them too
			kind = found.purged
		}
		kind.add(id, fmt.Sprintf("the source deleted the offsets %d to %d before they were copied", m.First, m.End-1), true)
	}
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

// hasRecords reports whether a number of offsets is more than the margins that a log skips after a crash.
func hasRecords(offsets int64) bool { return offsets > 0 && offsets%topic.OffsetMargin != 0 }
