package rebuild

import (
	"context"
	"errors"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/tier/divergence"
)

// compare reads batch headers wherever a candidate overlaps the local log or another candidate. Leader epochs are not
// enough, because a clone or a rollback uses the same epochs for other records. The last common offset decides, because
// histories that have diverged do not meet again.
func (p *partition) compare(ctx context.Context, list []*candidate, x extent) error {
	list = remaining(list)
	err := p.pool.EachUntilError(ctx, len(list), func(ctx context.Context, i int) error {
		c := list[i]
		if c.known || c.last < x.localStart {
			return nil
		}
		return c.skipIfCorrupt(p.compareWithLog(ctx, c))
	})
	if err != nil {
		return err
	}
	list = remaining(list)
	for i, a := range list {
		for _, b := range list[i+1:] {
			if b.Start > a.last {
				break
			}
			if err := p.comparePair(ctx, a, b); err != nil {
				return err
			}
		}
	}
	return nil
}

// compareWithLog also confirms the objects, because local retention will rely on them.
func (p *partition) compareWithLog(ctx context.Context, c *candidate) error {
	if _, err := p.Storage.Confirm(ctx, &c.Segment); err != nil {
		return err
	}
	local, err := p.localPrefix(c.last, record.HeaderSize)
	if err != nil {
		return err
	}
	stored, err := divergence.HeaderAt(ctx, p.Storage, &c.Segment, c.last)
	if err != nil {
		return err
	}
	contradicted, err := p.contradictsOutcomes(c)
	if err != nil {
		return err
	}
	if contradicted || divergence.Differ(local, stored) {
		c.skipped = skippedOtherHistory
	} else {
		c.trusted = local != nil && stored != nil
	}
	return nil
}

// contradictsOutcomes reports whether the log lacks a marker that the segment's manifest names. Two histories can share a
// segment and end its transactions differently. A segment with records that are no longer local is needed regardless.
func (p *partition) contradictsOutcomes(c *candidate) (bool, error) {
	const markerSizeMax = 256
	o := p.log.Offsets()
	if max(c.Start, o.LogStart) < o.LocalStart() {
		return false, nil
	}
	for _, outcome := range c.outcomes {
		if outcome.LastOffset < 0 {
			continue
		}
		if outcome.LastOffset >= o.End {
			return true, nil
		}
		prefix, err := p.localPrefix(outcome.LastOffset, markerSizeMax)
		if err != nil {
			return false, err
		}
		if prefix != nil && !isMarkerOf(outcome, prefix) {
			return true, nil
		}
	}
	return false, nil
}

// isMarkerOf reports whether data starts with the marker that an outcome describes.
func isMarkerOf(o remote.Outcome, data []byte) bool {
	batch, err := record.First(data)
	if err != nil || !batch.IsControl() || batch.ProducerID() != o.ProducerID {
		return false
	}
	kind, ok := batch.ControlType()
	return ok && (kind == record.ControlAbort) == o.Aborted
}

// localPrefix returns up to size bytes of the local batch that has an offset, or nil if that batch is deleted or corrupt.
func (p *partition) localPrefix(offset int64, size int) (record.Batch, error) {
	r, err := p.log.Read(offset, record.HeaderSize, commitlog.ReadUncommitted, segment.WholeFirst)
	if errors.Is(err, commitlog.ErrOffsetRemote) || errors.Is(err, commitlog.ErrOffsetOutOfRange) || errors.Is(err, record.ErrCorrupt) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer r.Slice.Release()
	if offset >= r.Offsets.HighWatermark {
		return nil, errors.New("a segment ends after the high watermark; repeat the command when the replicas are in sync")
	}
	if r.Slice.Size() < record.HeaderSize {
		return nil, nil
	}
	header := make(record.Batch, min(size, r.Slice.Size()))
	if _, err := r.Slice.ReadAt(header, 0); err != nil || header.BaseOffset() > offset {
		return nil, err
	}
	return header, nil
}

func (p *partition) comparePair(ctx context.Context, a, b *candidate) error {
	if a.trusted && b.trusted {
		return nil
	}
	var headers [2]record.Batch
	for i, c := range []*candidate{a, b} {
		var err error
		headers[i], err = divergence.HeaderAt(ctx, p.Storage, &c.Segment, min(a.last, b.last))
		if c.known && errors.As(err, new(*remote.CorruptError)) { // it says nothing about the other segment
			return nil
		}
		if err != nil {
			return c.skipIfCorrupt(err)
		}
	}
	if divergence.Differ(headers[0], headers[1]) {
		a.rivals, b.rivals = append(a.rivals, b), append(b.rivals, a)
	}
	return nil
}
