package rebuild

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/tier/discarded"
)

// survey returns the partition's segments in the catalog and in the bucket, by start offset. It reads the catalog before
// and after the bucket, so that a segment that is uploaded or deleted meanwhile is not taken for a lost one.
func (p *partition) survey(ctx context.Context) ([]*candidate, error) {
	before, err := p.view(ctx)
	if err != nil {
		return nil, err
	}
	// An upload that began before the metadata was lost deletes its objects when it ends.
	settled, started := map[uuid.UUID]bool{p.Manager.Uploading(p.id): true}, map[uuid.UUID]bool{}
	for s := range before.All() {
		if s.State == remote.CopyStarted {
			started[s.ID] = true
		} else {
			settled[s.ID] = true
		}
	}
	found, err := p.readBucket(ctx, settled)
	if err != nil {
		return nil, err
	}
	after, err := p.view(ctx)
	if err != nil {
		return nil, err
	}
	var list []*candidate
	states := map[uuid.UUID]remote.State{}
	for s := range after.All() {
		states[s.ID] = s.State
		if s.State == remote.CopyFinished {
			list = append(list, &candidate{Segment: s, known: true, trusted: true})
		}
	}
	for _, c := range found {
		state, recorded := states[c.ID]
		c.unfinished = recorded && state == remote.CopyStarted
		if c.unfinished || !recorded && !started[c.ID] {
			list = append(list, c)
		}
	}
	slices.SortFunc(list, func(a, b *candidate) int { return cmp.Or(cmp.Compare(a.Start, b.Start), uuid.Compare(a.ID, b.ID)) })
	return list, nil
}

// readBucket describes the partition's segments in the bucket, except for the ignored ones.
func (p *partition) readBucket(ctx context.Context, ignored map[uuid.UUID]bool) ([]*candidate, error) {
	var listed []remote.Listed
	err := p.Storage.ListPartition(ctx, p.id, func(l remote.Listed) error {
		if l.Segment.Partition == p.id && !ignored[l.Segment.ID] {
			listed = append(listed, l)
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("cannot list the segments: %w", err)
	}
	if len(listed) == 0 {
		return nil, nil
	}
	foreign, err := discarded.Read(ctx, p.Storage, p.id.TopicID)
	if err != nil {
		return nil, err
	}
	p.listed.Add(int64(len(listed)))
	found := make([]*candidate, len(listed))
	err = p.pool.EachUntilError(ctx, len(listed), func(ctx context.Context, i int) error {
		defer p.read.Add(1)
		found[i] = &candidate{Segment: listed[i].Segment}
		if foreign.Has(found[i].ID) {
			found[i].skipped = skippedDiscarded
			return nil
		}
		return found[i].skipIfCorrupt(p.describe(ctx, found[i], listed[i]))
	})
	return found, err
}

func (p *partition) describe(ctx context.Context, c *candidate, l remote.Listed) error {
	switch {
	case slices.Contains(p.order.Exclude, c.ID.String()):
		c.skipped = skippedExcluded
		return nil
	case !l.Complete:
		c.skipped = skippedIncomplete
		return nil
	}
	described, outcomes, err := p.Storage.Describe(ctx, l)
	if err != nil {
		return err
	}
	format, err := p.Storage.Format(ctx, &described)
	if err != nil {
		return err
	}
	c.Segment, c.outcomes = described, outcomes
	if l.Objects[0].Size < format.StoredSize {
		c.skipped = skippedIncomplete
	}
	return nil
}

// skipIfCorrupt skips c if err means that it is corrupt, and returns any other error, which may be temporary.
func (c *candidate) skipIfCorrupt(err error) error {
	if errors.As(err, new(*remote.CorruptError)) {
		c.skipped = skippedCorrupt
		return nil
	}
	return err
}
