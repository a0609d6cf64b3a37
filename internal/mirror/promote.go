package mirror

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/source"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// The times of a planned promotion.
const (
	quietFor      = time.Second      // the source's ends must not move
	catchUpMax    = 10 * time.Second // the copy may need to reach them
	catchUpPause  = 100 * time.Millisecond
	completionMax = 20 * time.Second // after which the command returns, and the promotion continues
	obstaclesMax  = 20
)

// promote serves the actions Promote and Failover.
func (l *link) promote(ctx context.Context, c command) (*mirroring.Promotion, error) {
	p := new(mirroring.Promotion)
	planned := c.Action == mirroring.Promote
	if v := l.view.Load(); planned && (len(pending(v, c)) > 0 || c.pattern == nil && !v.Closed) {
		l.checkPromotion(ctx, c, p)
	} else {
		s := l.describe(ctx, c, mirroring.Promote)
		p.Topics, p.Groups, p.Warnings = s.Topics, s.Groups, failoverWarnings(v, &s)
		showEarlierPromotions(p.Topics)
	}
	if more := len(p.Obstacles) - obstaclesMax; more > 0 {
		p.Obstacles = append(p.Obstacles[:obstaclesMax], fmt.Sprintf("and %d more", more))
	}
	h := l.planHandover(ctx, c)
	p.Warnings = append(p.Warnings, h.warnings...)
	switch {
	case !c.Execute:
		p.Done = isPromoted(l.view.Load(), p.Topics)
		return p, nil
	case len(p.Obstacles) > 0:
		return p, fmt.Errorf("nothing was promoted: %s", p.Obstacles[0])
	}
	if err := l.beginPromotion(ctx, c, p.Topics, h); err != nil {
		return p, err
	}
	img, _, _ := l.m.current()
	p.Warnings = append(p.Warnings, h.deviations(img)...)
	l.logger.Info("promoting mirrored topics", "topics", len(p.Topics), "planned", planned)
	p.Done = l.awaitView(ctx, func(v *mirrorView) bool { return isPromoted(v, p.Topics) })
	l.addOutcome(ctx, c, p)
	return p, nil
}

// failoverWarnings returns the findings of the readiness check. Those that outlast the failover lose the mirror's name, because
// the command hides the others once it is done.
func failoverWarnings(v *mirrorView, s *mirroring.Mirror) []string {
	list := slices.Concat(s.Problems, s.Notices)
	for _, r := range s.Risks {
		i, code := slices.Index(list, r.Text), problem.Code(r.Code)
		outlasts := code == problem.MirrorAccessDiffers || code == problem.MirrorSchemasMissing || code == problem.MirrorTombstonesLate
		if i >= 0 && outlasts {
			list[i] = strings.TrimPrefix(r.Text, v.named(""))
		}
	}
	return list
}

// showEarlierPromotions describes the partitions of an earlier failover as they were then. What they lack is no longer known.
func showEarlierPromotions(topics []mirroring.Topic) {
	for i := range topics {
		for n := range topics[i].Partitions {
			p := &topics[i].Partitions[n]
			if p.PromotedAt != nil {
				p.LogEnd = *p.PromotedAt
			}
			if p.State == mirroring.Promoting || p.State == mirroring.Promoted {
				p.Lag, topics[i].Lag = mirroring.Lag{}, mirroring.Lag{}
			}
		}
	}
}

// pending returns the selected topics that are still being mirrored.
func pending(v *mirrorView, c command) []*topicView {
	return slices.DeleteFunc(v.matching(c.pattern), func(t *topicView) bool { return t.state.State != mirroring.Mirroring })
}

// checkPromotion finds what would make a promotion lose or repeat records. With Execute, it first copies the configs and the offsets
// of groups once more.
func (l *link) checkPromotion(ctx context.Context, c command, p *mirroring.Promotion) {
	obstacle := func(format string, args ...any) { p.Obstacles = append(p.Obstacles, fmt.Sprintf(format, args...)) }
	if v := l.view.Load(); v.Paused {
		obstacle("the mirror is paused; run gregor mirror resume %s", l.name)
	} else if c.Execute && !v.Closed {
		l.syncForPromotion(ctx, c, p)
		if len(p.Obstacles) == 0 {
			l.syncAccessForPromotion(ctx, p)
		}
	}
	began := time.Now()
	before, err := l.sourceEnds(ctx, c)
	if err != nil {
		obstacle("%v; %s", err, sourceRemedy(err))
	}
	s := l.describe(ctx, c, mirroring.Promote)
	for len(p.Obstacles) == 0 && mayCatchUp(&s, before) && time.Since(began) < catchUpMax && backoff.Sleep(ctx, catchUpPause) == nil {
		s = l.describe(ctx, c, mirroring.Promote)
	}
	p.Topics, p.Groups = s.Topics, s.Groups
	if len(p.Obstacles) > 0 {
		return
	}
	p.Obstacles = partitionObstacles(&s, before)
	addRisks(p, &s, c.Execute)
	l.checkChain(ctx, c, p)
	p.Warnings = append(p.Warnings, hiddenWarnings(ctx, l.cluster)...)
	if c.Execute && len(p.Obstacles) == 0 {
		p.Groups = l.syncAllGroups(ctx)
	}
	checkGroups(p, pending(l.view.Load(), c))
	_ = backoff.Sleep(ctx, quietFor-time.Since(began)) // the next request fails if ctx has ended
	after, err := l.sourceEnds(ctx, c)
	if err != nil {
		obstacle("%v", err)
		return
	}
	for _, id := range slices.SortedFunc(maps.Keys(after), topic.Partition.Compare) {
		if end, known := before[id]; !known || end != after[id] {
			p.Obstacles = slices.Insert(p.Obstacles, 0, fmt.Sprintf("the source is still being written to, for example %v; stop its producers", id))
			break
		}
	}
}

func sourceRemedy(err error) string {
	if errors.Is(err, errRecreated) || errors.Is(err, errDeleted) {
		return "remove the copy with gregor topics delete, or promote the other topics with --topics"
	}
	return "if the source is lost, use gregor mirror failover"
}

// addRisks adds the findings of the readiness check to a planned promotion. synced means that the command has just copied the
// topics and ACLs itself.
func addRisks(p *mirroring.Promotion, s *mirroring.Mirror, synced bool) {
	for _, r := range s.Risks {
		switch problem.Code(r.Code) {
		case problem.MirrorFailed, problem.MirrorStalled, problem.MirrorBehind, problem.MirrorGroupsFailing: // it has stricter checks for these
		case problem.MirrorTopicsFailing, problem.MirrorAccessFailing:
			if !synced {
				p.Obstacles = append(p.Obstacles, r.Text)
			}
		case problem.MirrorTombstonesLate:
			p.Obstacles = append(p.Obstacles, r.Text)
		default:
			p.Warnings = append(p.Warnings, r.Text)
		}
	}
	for _, text := range s.Notices {
		if !s.HasRisk(text) {
			p.Warnings = append(p.Warnings, text)
		}
	}
}

// checkGroups adds the obstacles and warnings of p.Groups that concern the topics.
func checkGroups(p *mirroring.Promotion, topics []*topicView) {
	if p.Groups.Error != "" {
		p.Obstacles = append(p.Obstacles, "the offsets of groups cannot be copied: "+p.Groups.Error)
	}
	for _, found := range p.Groups.Problems {
		switch {
		case !slices.ContainsFunc(topics, func(t *topicView) bool { return found.Concerns(t.Name) }):
		case found.Notice:
			p.Warnings = append(p.Warnings, found.String())
		default:
			p.Obstacles = append(p.Obstacles, found.String())
		}
	}
	if running := p.Groups.Running; len(running) > 0 {
		p.Warnings = append(p.Warnings, fmt.Sprintf("groups that still have members at the source: %d, the first is %.255q; "+
			"what they read there after the promotion, they will read again here", len(running), running[0]))
	}
}

// checkChain examines the topics that the source itself copies from a third cluster. Its end is not their end.
func (l *link) checkChain(ctx context.Context, c command, p *mirroring.Promotion) {
	ctx, cancel := context.WithTimeout(ctx, planTimeout)
	defer cancel()
	copies, err := l.cluster.Copies(ctx)
	if err != nil {
		p.Warnings = append(p.Warnings, fmt.Sprintf("cannot check whether the source's topics are copies of another cluster's: %v", err))
	}
	for _, t := range pending(l.view.Load(), c) {
		theirs, isCopy := copies[t.Name]
		if isCopy && !theirs.Current {
			p.Obstacles = append(p.Obstacles, fmt.Sprintf("topic %s is itself a copy at the source, and its mirror %.80q there is stopped or behind", t.Name, theirs.Mirror))
		}
	}
}

// syncForPromotion copies new topics, partitions and configs.
func (l *link) syncForPromotion(ctx context.Context, c command, p *mirroring.Promotion) {
	ctx, cancel := context.WithTimeout(ctx, planTimeout)
	defer cancel()
	d := l.discover(ctx, discoverOptions{allConfigs: true})
	if d.err != nil {
		p.Obstacles = append(p.Obstacles, fmt.Sprintf("cannot read the source's topics: %v; if the source is lost, use gregor mirror failover", d.err))
	}
	for _, name := range slices.Sorted(maps.Keys(d.skipped)) {
		if d.err == nil && (c.pattern == nil || c.pattern.MatchString(name)) {
			p.Obstacles = append(p.Obstacles, fmt.Sprintf("topic %.249q is selected, but not copied: %s", name, d.skipped[name]))
		}
	}
}

// sourceEnds returns the high watermarks of all partitions that the source has of the pending topics.
func (l *link) sourceEnds(ctx context.Context, c command) (map[topic.Partition]int64, error) {
	ctx, cancel := context.WithTimeout(ctx, planTimeout)
	defer cancel()
	v := l.view.Load()
	topics, names := pending(v, c), []string{}
	for _, t := range topics {
		names = append(names, t.Name)
	}
	md, err := l.cluster.Metadata(ctx, names)
	if err != nil {
		return nil, fmt.Errorf("cannot reach the source: %w", err)
	}
	var partitions []topic.Partition
	for _, t := range topics {
		for n := range max(len(t.Partitions), len(md.Topics[t.Name].Partitions)) {
			p := partitionView{t, int32(n)}
			_, err := (&remote{md: md}).locate(v, p)
			if t.state.Gone > 0 && err == errDeleted {
				break
			}
			if err != nil {
				return nil, fmt.Errorf("%v: %w", p.id(), err)
			}
			partitions = append(partitions, p.id())
		}
	}
	ends := map[topic.Partition]int64{}
	for id, o := range l.cluster.Offsets(ctx, md, partitions, source.HighWatermark) {
		if o.Err != nil {
			return nil, fmt.Errorf("cannot read the end of %v at the source: %w", id, o.Err)
		}
		ends[id] = o.Offset
	}
	return ends, l.checkAgreement(ctx, md, ends)
}

// mayCatchUp reports whether waiting may remove the obstacles of the partitions.
func mayCatchUp(s *mirroring.Mirror, ends map[topic.Partition]int64) (behind bool) {
	for _, t := range s.Topics {
		for _, p := range t.Partitions {
			end, pending := ends[topic.Partition{Topic: t.Name, Partition: p.Partition}]
			if p.State == mirroring.Failed {
				return false
			}
			behind = behind || !pending && p.State == mirroring.Mirroring // its leader has not noticed a deletion yet
			incomplete := !p.Verified || p.HighWatermark < end
			behind = behind || pending && incomplete
		}
	}
	return behind || slices.ContainsFunc(s.Risks, func(r mirroring.Risk) bool { return r.Code == string(problem.MirrorTombstonesLate) })
}

// partitionObstacles lists the partitions that are not complete copies of the source's, which had the given ends.
func partitionObstacles(s *mirroring.Mirror, ends map[topic.Partition]int64) (list []string) {
	missing := maps.Clone(ends)
	for _, t := range s.Topics {
		for _, p := range t.Partitions {
			id := topic.Partition{Topic: t.Name, Partition: p.Partition}
			_, atSource := ends[id]
			delete(missing, id)
			switch {
			case p.State == mirroring.Promoting || p.State == mirroring.Promoted:
			case p.State == mirroring.Deleted && !atSource:
			case !p.Verified:
				list = append(list, fmt.Sprintf("%v is not being copied: %s", id, p.Reason))
			case p.HighWatermark < ends[id]:
				list = append(list, fmt.Sprintf("%v lacks %d records", id, ends[id]-p.HighWatermark))
			case len(p.Transactions) > 0:
				list = append(list, fmt.Sprintf("%v has an open transaction of producer %d since offset %d; let it end, or time out at the source",
					id, p.Transactions[0].ProducerID, p.Transactions[0].FirstOffset))
			}
		}
	}
	for _, id := range slices.SortedFunc(maps.Keys(missing), topic.Partition.Compare) {
		list = append(list, fmt.Sprintf("%v has no copy yet", id))
	}
	return list
}

// syncAllGroups has each broker copy the offsets of its groups.
func (l *link) syncAllGroups(ctx context.Context) mirroring.Groups {
	ctx, cancel := context.WithTimeout(ctx, planTimeout)
	defer cancel()
	var parts []mirroring.Groups
	for _, a := range l.m.askAll(ctx, mirroring.Request{Name: l.name}, mirroring.Query{SyncGroups: true}) {
		if a.err != nil || len(a.Mirrors) != 1 {
			parts = append(parts, mirroring.Groups{Error: fmt.Sprintf("broker %d: %v", a.broker, a.err)})
		} else {
			parts = append(parts, a.Mirrors[0].Groups)
		}
	}
	return mergeGroups(parts)
}

// beginPromotion stores the promotion of the topics that were examined. Without a pattern, it also closes the mirror.
func (l *link) beginPromotion(ctx context.Context, c command, examined []mirroring.Topic, h handover) error {
	v, planned := l.view.Load(), c.Action == mirroring.Promote
	topics := slices.DeleteFunc(pending(v, c), func(t *topicView) bool {
		_, found := slices.BinarySearchFunc(examined, t.Name, func(t mirroring.Topic, name string) int { return strings.Compare(t.Name, name) })
		return !found
	})
	if len(topics) < len(pending(v, c)) {
		return errors.New("nothing was promoted, because the mirror has just found new topics; run the command again")
	}
	for _, t := range v.topics {
		if t.state.State != mirroring.Mirroring && h.configs[t.ID] != nil {
			topics = append(topics, t)
		}
	}
	for done := false; !done; {
		var ids []uuid.UUID
		for records := 0; len(topics) > 0 && records < changesMax; topics = topics[1:] {
			t := topics[0]
			ids = append(ids, t.ID)
			records += len(t.Partitions) + len(t.state.Handover.Inherited) + len(t.state.Handover.Deferred)
		}
		done = len(topics) == 0
		promotion := &mirrorstate.Promotion{Topics: ids, Planned: planned, Close: done && c.pattern == nil, Defaults: h.defaults}
		_, err := l.commit(ctx, mirrorstate.Change{Promote: promotion})
		if err != nil {
			return fmt.Errorf("the promotion may have begun; run the command again: %w", err)
		}
	}
	return nil
}

func isPromoted(v *mirrorView, topics []mirroring.Topic) bool {
	return !slices.ContainsFunc(topics, func(t mirroring.Topic) bool { return v.byName[t.Name] != nil && v.byName[t.Name].state.ReadOnly() })
}

// awaitView reports whether the mirror reaches a condition within completionMax.
func (l *link) awaitView(ctx context.Context, reached func(*mirrorView) bool) bool {
	timeout := time.After(completionMax)
	for {
		_, _, viewed := l.m.current()
		if reached(l.view.Load()) {
			return true
		}
		select {
		case <-viewed:
		case <-timeout:
			return false
		case <-ctx.Done():
			return false
		}
	}
}

// addOutcome updates the topics of a promotion that was executed. It keeps what was known about the source.
func (l *link) addOutcome(ctx context.Context, c command, p *mirroring.Promotion) {
	after := map[string]mirroring.Topic{}
	for _, t := range l.describe(ctx, c, mirroring.Describe).Topics {
		after[t.Name] = t
	}
	p.Topics = slices.DeleteFunc(p.Topics, func(t mirroring.Topic) bool {
		_, exists := after[t.Name]
		if !exists {
			p.Warnings = append(p.Warnings, fmt.Sprintf("the copy of topic %s was deleted while this command ran, so it is not promoted", t.Name))
		}
		return !exists
	})
	for i := range p.Topics {
		t, now := &p.Topics[i], after[p.Topics[i].Name]
		t.State = now.State
		for n := range min(len(t.Partitions), len(now.Partitions)) {
			before, done := &t.Partitions[n], now.Partitions[n]
			before.State, before.Reason, before.Transactions, before.PromotedAt = done.State, done.Reason, done.Transactions, done.PromotedAt
			if done.PromotedAt != nil {
				before.LogEnd, before.Markers = *done.PromotedAt, done.Markers
			}
		}
	}
}
