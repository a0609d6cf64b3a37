package restore

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/tier/backup"
)

// A copier copies segments to the target, in the target's layout and with its keys.
type copier struct {
	o      *Options
	survey *survey
	copied sync.Map // has the IDs of the segments that are complete in the target
}

// newCopier lists the target. It rejects one that holds anything but the results of an earlier restore from this source.
func newCopier(ctx context.Context, o *Options, s *survey) (*copier, error) {
	c, target := &copier{o: o, survey: s}, o.Target
	backups, err := backup.Find(ctx, target.Storage)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", target.Config.URL, err)
	}
	for _, b := range backups {
		if b.Started {
			return nil, fmt.Errorf("the new tier %s is in use by cluster %s; choose an empty prefix", target.Config.URL, b.ClusterID)
		}
		s.replaces = append(s.replaces, backup.ID(b.Generation))
	}
	var complete []remote.Segment
	err = target.Storage.List(ctx, func(l remote.Listed) error {
		if s.topics[l.Segment.TopicID] == nil {
			return fmt.Errorf("the new tier %s already has segments of %v, which is not in the source; choose an empty prefix", target.Config.URL, l.Segment.Partition)
		}
		if l.Complete {
			complete = append(complete, l.Segment)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return c, o.each(ctx, "checking earlier copies", len(complete), concurrentReads, func(ctx context.Context, i int) error {
		key, err := target.Storage.SegmentKeyID(ctx, &complete[i])
		switch {
		case errors.As(err, new(*remote.CorruptError)):
			return nil // it is copied again
		case err == nil && key == target.Storage.ActiveKey():
			c.copied.Store(complete[i].ID, true)
		case err == nil:
			err = fmt.Errorf("the new tier %s has segments that were copied with other encryption settings; use those settings, or choose an empty prefix", target.Config.URL)
		}
		return err
	})
}

// copy copies the segments of a plan that the target lacks. It returns errUnusable if some were corrupt.
func (c *copier) copy(ctx context.Context, p *plan) error {
	var list []*upload
	for _, t := range p.sortedTopics() {
		for _, log := range t.partitions {
			for _, u := range log.segments {
				if !c.has(u.ID) {
					list = append(list, u)
				}
			}
		}
	}
	var unusable atomic.Bool
	err := c.o.each(ctx, "copying segments", len(list), concurrentCopies, func(ctx context.Context, i int) error {
		err := c.copyOne(ctx, list[i])
		if err == nil {
			c.copied.Store(list[i].ID, true)
		} else if err = c.survey.drop(ctx, list[i], err); errors.Is(err, errUnusable) {
			unusable.Store(true)
			return c.o.Target.Storage.Delete(ctx, &list[i].Segment)
		}
		return err
	})
	if err == nil && unusable.Load() {
		return errUnusable
	}
	return err
}

func (c *copier) has(id uuid.UUID) bool {
	_, ok := c.copied.Load(id)
	return ok
}

func (c *copier) copyOne(ctx context.Context, u *upload) (err error) {
	source := c.o.Source.Storage
	log := &logReader{ctx: ctx, storage: source, segment: &u.Segment}
	files := remote.Files{Log: log, Outcomes: u.outcomes}
	for kind, index := range []*[]byte{
		remote.OffsetIndex: &files.OffsetIndex, remote.TimeIndex: &files.TimeIndex, remote.ProducerSnapshot: &files.ProducerSnapshot,
		remote.LeaderEpochs: &files.LeaderEpochs, remote.TxnIndex: &files.TxnIndex,
	} {
		if *index, err = source.Index(ctx, &u.Segment, remote.IndexKind(kind)); err != nil {
			return err
		}
	}
	if err := log.verify(); err != nil {
		return err
	}
	_, err = c.o.Target.Storage.Upload(ctx, &u.Segment, files)
	if failure := log.failure.Load(); err != nil && failure != nil {
		return *failure // a store may not wrap the errors of a body
	}
	return err
}

// A logReader reads the log of a segment in the source.
type logReader struct {
	ctx     context.Context
	storage *remote.Storage
	segment *remote.Segment
	failure atomic.Pointer[error]
}

func (r *logReader) ReadAt(p []byte, position int64) (int, error) {
	n, err := r.storage.ReadAt(r.ctx, r.segment, p, position)
	if errors.As(err, new(*remote.CorruptError)) {
		r.failure.Store(&err)
	}
	return n, err
}

// verify checks the batches of a log that has no checksums in its manifest, because the copy gets checksums and is
// trusted from then on.
func (r *logReader) verify() error {
	chunks, err := r.storage.Chunks(r.ctx, nil, r.segment, 0, 1)
	verified := true
	for _, chunk := range chunks {
		verified = chunk.Verified
		chunk.Release()
	}
	if err != nil || verified {
		return err
	}
	buf := make([]byte, record.LogOverhead)
	for at := int64(0); at < r.segment.Size; at += int64(len(buf)) {
		size := int64(record.LogOverhead)
		if at+size < r.segment.Size {
			if _, err := r.ReadAt(buf[:size], at); err != nil {
				return err
			}
			size += int64(binary.BigEndian.Uint32(buf[size-4:]))
		}
		if size == record.LogOverhead || at+size > r.segment.Size {
			return r.storage.Reject(r.segment, at, record.LogOverhead, errors.New("a batch has an impossible length"))
		}
		buf = slices.Grow(buf[:0], int(size))[:size]
		if n, err := r.ReadAt(buf, at); n < len(buf) {
			return err
		}
		batch, err := record.First(buf)
		if err == nil {
			err = batch.Verify()
		}
		if err != nil {
			return r.storage.Reject(r.segment, at, size, err)
		}
	}
	return nil
}
