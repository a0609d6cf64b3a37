package group

import (
	"context"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/coordinator/consumer"
	"github.com/gregor-kafka/gregor/internal/metadata"
)

// resolveInterval is the minimum time between two resolutions of a group's regular expressions. Kafka uses ten seconds.
const resolveInterval = time.Second

// maybeResolve starts a background task that resolves the group's regular expressions that are new or whose matches may
// be stale.
func (s *Shard) maybeResolve(step *coordinator.Step, g *group, hidden func(string) bool) {
	c := g.consumer()
	if c == nil || c.resolving || step.Now.Before(c.resolveAfter) {
		return
	}
	var due map[string]*consumer.Resolved // the previous result, or nil if all topics must be matched
	for pattern, r := range c.Patterns() {
		if r != nil && step.NowMs()-r.TimeMs > s.cfg.PatternRefresh.Milliseconds() {
			r = nil
		}
		if r == nil || r.Offset < s.o.topicCreated.Load() {
			if due == nil {
				due = map[string]*consumer.Resolved{}
			}
			due[pattern] = r
		}
	}
	if len(due) > 0 {
		s.resolve(step, g, due, hidden)
	}
}

func (s *Shard) resolve(step *coordinator.Step, g *group, patterns map[string]*consumer.Resolved, hidden func(string) bool) {
	c, found, nowMs := g.consumer(), map[string]*consumer.Resolved{}, step.NowMs()
	c.resolving = true
	step.Go(func(ctx context.Context, _ int32) {
		s.o.resolvers <- struct{}{}
		defer func() { <-s.o.resolvers }()
		recent, img := s.o.recentTopics.Load(), s.o.Metadata()
		for p, previous := range patterns {
			if found[p] = matchRecent(ctx, p, previous, recent, img); found[p] == nil {
				found[p] = &consumer.Resolved{Topics: consumer.Match(ctx, p, img), Offset: img.Offset, TimeMs: nowMs}
			}
			if hidden != nil {
				found[p].Topics = slices.DeleteFunc(found[p].Topics, hidden)
			}
		}
	}, func(step *coordinator.Step) {
		c.resolving, c.resolveAfter = false, step.Now.Add(resolveInterval)
		if s.groups[g.id] == g && g.consumer() == c {
			change := s.beginChange(step, g)
			change.Resolve(found)
			s.writeChange(step, change, s.warnOnError(g, "failed to write the topics that match the group's regular expressions"))
		}
	})
}

// matchRecent updates the previous result of a pattern by matching only the topics that were created since. It returns
// nil if there is no previous result or those topics are unknown. The result keeps its time, so that all topics are
// still matched once per group.consumer.regex.refresh.interval.ms.
func matchRecent(ctx context.Context, pattern string, previous *consumer.Resolved, recent *recentTopics, img *metadata.Image) *consumer.Resolved {
	if previous == nil {
		return nil
	}
	created, ok := recent.since(previous.Offset)
	if !ok {
		return nil
	}
	names := append(consumer.MatchNames(ctx, pattern, slices.Values(created)), previous.Topics...)
	names = slices.DeleteFunc(names, func(name string) bool { return img.Topic(name) == nil })
	slices.Sort(names)
	return &consumer.Resolved{Topics: slices.Compact(names), Offset: min(recent.through, img.Offset), TimeMs: previous.TimeMs}
}
