package group

import (
	"context"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/coordinator/consumer"
)

// resolvePause is between two matchings of the patterns of a group. (Kafka's is ten seconds.)
const resolvePause = time.Second

// maybeResolve has those patterns of a group matched beside the shard that are new, or may match other topics by now.
func (s *Shard) maybeResolve(t *coordinator.Turn, g *group, hidden func(string) bool) {
	c := g.consumer
	if c == nil || c.resolving || t.Now.Before(c.resolveAfter) {
		return
	}
	var due []string
	for pattern, r := range c.Patterns() {
		if r == nil || r.Offset < s.o.topicCreated.Load() || t.NowMs()-r.TimeMs > s.cfg.PatternRefresh.Milliseconds() {
			due = append(due, pattern)
		}
	}
	if len(due) > 0 {
		s.resolve(t, g, due, hidden)
	}
}

func (s *Shard) resolve(t *coordinator.Turn, g *group, patterns []string, hidden func(string) bool) {
	c, found, nowMs := g.consumer, map[string]*consumer.Resolved{}, t.NowMs()
	c.resolving = true
	t.Go(func(ctx context.Context, _ int32) {
		s.o.resolvers <- struct{}{}
		defer func() { <-s.o.resolvers }()
		img := s.o.Metadata()
		for _, p := range patterns {
			found[p] = &consumer.Resolved{Topics: consumer.Match(ctx, p, img), Offset: img.Offset, TimeMs: nowMs}
			if hidden != nil {
				found[p].Topics = slices.DeleteFunc(found[p].Topics, hidden)
			}
		}
	}, func(t *coordinator.Turn) {
		c.resolving, c.resolveAfter = false, t.Now.Add(resolvePause)
		if s.groups[g.id] == g && g.consumer == c {
			d := s.draft(t, g)
			d.Resolve(found)
			s.publish(t, d, s.warn(g, "what the patterns of a group match was not written"))
		}
	})
}
