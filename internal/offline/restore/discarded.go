package restore

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/tier/discarded"
)

// withoutDiscarded removes the uploads that the source records as discarded, unless the operator chooses the history by time.
func (s *survey) withoutDiscarded(ctx context.Context, o *Options, list []remote.Listed) ([]remote.Listed, error) {
	if !o.UploadedBefore.IsZero() {
		return list, nil
	}
	topics := slices.Collect(maps.Values(s.topics))
	err := o.each(ctx, "looking for discarded uploads", len(topics), concurrentReads, func(ctx context.Context, i int) (err error) {
		topics[i].discarded, err = discarded.Read(ctx, s.storage, topics[i].id)
		return err
	})
	counts := map[*foundTopic]int{}
	list = slices.DeleteFunc(list, func(l remote.Listed) bool {
		t := s.topics[l.Segment.TopicID]
		if !t.discarded.Has(l.Segment.ID) {
			return false
		}
		counts[t]++
		return true
	})
	for t, count := range counts {
		s.warnings = append(s.warnings, fmt.Sprintf("topic %s is restored without %s of a discarded history, listed in %s; --uploaded-before ignores that list",
			t.name, human.Count(count, "segment"), discarded.Key(s.storage, t.id)))
	}
	return list, err
}

// recordDiscarded records the intact uploads that a takeover leaves out, so that the new cluster never adopts them.
func (p *plan) recordDiscarded(ctx context.Context) error {
	for _, t := range p.sortedTopics() {
		found := p.survey.topics[t.id]
		if !p.o.takesOver() || found == nil || !t.tiered() {
			continue
		}
		c := discarded.Change{}
		for _, id := range found.tooLate {
			c[id] = true
		}
		for _, log := range t.partitions {
			for _, u := range p.survey.uploads(log.id) {
				c[u.ID] = true
			}
			for _, u := range slices.Concat(log.segments, log.spare) {
				c[u.ID] = false
			}
			for _, f := range log.fillers {
				c[f.ID] = false
			}
		}
		store, _ := p.survey.storage.Place()
		err := discarded.Update(ctx, p.survey.storage, store, t.id, c, 0)
		if err != nil {
			return fmt.Errorf("cannot record the discarded uploads of topic %s: %w", t.name, err)
		}
	}
	return nil
}
