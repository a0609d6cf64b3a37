package repair

import (
	"context"
	"errors"
	"fmt"
	"iter"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/topic"
	"github.com/gregor-kafka/gregor/internal/uuid"
)

// A Source has other copies of partitions. It is never changed.
type Source struct {
	Name      string
	ClusterID string // "" if unknown

	// Open returns the source's copy of a partition, or nil if it has none.
	Open func(context.Context, topic.Partition) (*Copy, error)

	dir string // the log directory, if the source is one
}

// A Copy is a partition of a Source.
type Copy struct {
	Name       string
	TopicID    uuid.UUID // zero if unknown
	Start, End int64

	// Read returns batches from the one that contains offset, or else from the next one. The first must be complete. The
	// bytes are valid until the next call. A *segment.CorruptError means that the copy lacks the offsets up to its End.
	Read  func(offset int64) ([]byte, error)
	Close func()
}

// usableSources rejects a source of another cluster, and drops those that are being repaired themselves.
func (r *Repair) usableSources() (usable []Source, _ error) {
	var own string
	for _, s := range r.o.Sources {
		isOwn := false
		for _, d := range r.dirs {
			if s.ClusterID != "" && d.meta.ClusterID != "" && s.ClusterID != d.meta.ClusterID {
				return nil, fmt.Errorf("%s belongs to cluster %s, but %s belongs to cluster %s; use a replica or a backup of the same cluster",
					s.Name, s.ClusterID, d.path, d.meta.ClusterID)
			}
			isOwn = isOwn || s.dir != "" && sameDir(r.o.FS, s.dir, d.path)
		}
		if isOwn {
			own = s.Name
			continue
		}
		usable = append(usable, s)
	}
	if own != "" && len(usable) == 0 {
		return nil, fmt.Errorf("the source %s is a directory that is being repaired; name another replica or a backup", own)
	}
	return usable, nil
}

// walk yields what the copy has for the offsets [at, end), in order and without holes. The first batch may start below at,
// and the last may end after end. compacted says whether a gap between two batches is normal.
func (c *Copy) walk(at, end int64, compacted bool) iter.Seq2[commitlog.Filling, error] {
	return func(yield func(commitlog.Filling, error) bool) {
		var set []byte
		for at < end {
			f, rest, err := c.next(set, at, end, compacted)
			if !yield(f, err) || err != nil {
				return
			}
			at, set = f.End, rest
		}
	}
}

// next returns the batch or the gap at an offset. set is the rest of the previous read.
func (c *Copy) next(set []byte, at, end int64, compacted bool) (_ commitlog.Filling, rest []byte, _ error) {
	gap := func(to int64, lost bool) commitlog.Filling {
		return commitlog.Filling{First: at, End: min(end, max(to, at+1)), Lost: lost}
	}
	if at < c.Start {
		return gap(c.Start, true), nil, nil
	}
	if at >= c.End {
		return gap(end, true), nil, nil
	}
	b, err := record.First(set)
	if err != nil {
		set, err = c.Read(at)
		if corrupt, ok := errors.AsType[*segment.CorruptError](err); ok && corrupt.End > at {
			return gap(corrupt.End, true), nil, nil
		}
		if segment.IgnoreCorrupt(err) != nil {
			return commitlog.Filling{}, nil, fmt.Errorf("read %s: %w", c.Name, err)
		}
		if err == nil && len(set) == 0 {
			return gap(c.End, !compacted), nil, nil
		}
		b, err = record.First(set)
	}
	if err != nil || b.Verify() != nil || b.NextOffset() <= at {
		return gap(end, true), nil, nil
	}
	first, err := b.FirstOffset()
	if err != nil {
		return gap(b.NextOffset(), true), nil, nil
	}
	if first > at {
		return gap(first, !compacted), set, nil
	}
	return commitlog.Filling{First: first, End: b.NextOffset(), Batch: b}, set[len(b):], nil
}

// batchAt returns the batch that contains an offset, or nil. It is valid until the next read.
func (c *Copy) batchAt(offset int64) (record.Batch, error) {
	f, _, err := c.next(nil, offset, offset+1, false)
	return f.Batch, err
}

// copies returns the sources' copies of the partition, and opens them at the first call.
func (j *job) copies() []*Copy {
	if j.sourcesOpened {
		return j.opened
	}
	j.sourcesOpened = true
	for _, s := range j.o.Sources {
		c, err := s.Open(j.fs.ctx, j.Partition)
		switch {
		case err != nil:
			j.out.warn("%s: cannot use %s: %v", j.Path, s.Name, err)
		case c == nil:
		case c.TopicID != j.TopicID && !c.TopicID.IsZero() && !j.TopicID.IsZero():
			j.out.warn("%s: %s is not used, because it has the topic ID %v instead of %v", j.Path, c.Name, c.TopicID, j.TopicID)
			c.Close()
		default:
			j.opened = append(j.opened, c)
		}
	}
	return j.opened
}
