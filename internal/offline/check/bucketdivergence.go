package check

import (
	"context"
	"errors"

	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/tier/discarded"
	"github.com/gregor-kafka/gregor/internal/tier/divergence"
)

// checkHistories reports the intact segments of a partition that have different records at the same offset.
func (b *bucketRun) checkHistories(ctx context.Context, p *remotePartition, found *collector) error {
	if len(p.listed) == 0 {
		return nil
	}
	foreign, err := discarded.Read(ctx, b.storage, p.listed[0].Segment.TopicID)
	if e, ok := errors.AsType[*remote.CorruptError](err); ok {
		found.damage(e.Object, -1, -1, "%v", e.Err)
	} else if err != nil {
		return err
	}
	var segments []*remote.Segment
	for _, l := range p.listed {
		r := p.results[l.Segment.ID]
		wasChecked := r != nil && r.described && r.err == nil
		if foreign.Has(l.Segment.ID) {
			found.note(l.Objects[0].Key, -1, l.Segment.Start,
				"belongs to a discarded history, and is neither used nor deleted (docs/rescue.md)")
		} else if wasChecked && !r.damaged() { // a corrupt segment would differ from the others anyway
			segments = append(segments, &r.segment)
		}
	}
	result, err := divergence.Find(ctx, b.storage, segments)
	if e, ok := errors.AsType[*remote.CorruptError](err); ok {
		found.note(e.Object, -1, e.Start,
			"changed during the check (%v), so overlapping segments were not compared; repeat the check", e.Err)
		return nil
	}
	const remedy = "move the objects of the discarded history out of the tier (docs/rescue.md)"
	for _, c := range result.Conflicts {
		if c.Rollback {
			found.damage(b.storage.Object(c.Earlier), -1, c.Offset, "%v; %s", c, remedy)
			delete(result.Losers, c.Earlier.ID) // so that it is reported only once
		} else {
			found.note(b.storage.Object(c.Earlier), -1, c.Offset, "%v; the higher leader epoch counts", c)
		}
	}
	for _, s := range segments {
		if result.Losers[s.ID] {
			found.damage(b.storage.Object(s), -1, s.Start,
				"%v continues a history that conflicts with later uploads; %s", s, remedy)
		}
	}
	return err
}
