package repair

import (
	"context"
	"errors"
	"fmt"
	"iter"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/undeletestate"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// A Source has other copies of partitions. It is never changed.
type Source struct {
	Name      string
	ClusterID string // "" if unknown

	// Open returns the source's copy of a partition, or nil if it has none.
	Open func(context.Context, topic.Partition) (*Copy, error)

	dir string // the log directory, if the source is one

	// withID lists the source's partitions that have a topic ID, under any name.
	withID func(uuid.UUID) []holding
	// metadata returns the cluster metadata of a source that is a directory, or nil.
	metadata func() *metadata.Image
}

// A holding is a partition as a source names it.
type holding struct {
	topic.Partition
	where    string
	inactive bool // it is in a directory such as -delete, which Open does not find
	verified bool // a cluster has reported this name for the topic ID
}

// A Copy is a partition of a Source.
type Copy struct {
	Name       string
	TopicID    uuid.UUID // zero if unknown
	Start, End int64
	Epoch      int32  // the newest leader epoch that it records, even without a batch; -1 if unknown
	HistoryID  string // of a backup's cluster, if that is known; a directory has it in its metadata
	// Unread means that the backup could not read the partition, so it may have objects of an earlier backup from
	// another history.
	Unread bool

	// Read returns batches from the one that contains offset, or else from the next one. The first must be complete.
	// The bytes are valid until the next call. A *segment.CorruptError means that the copy lacks the offsets up to its
	// End.
	Read  func(offset int64) ([]byte, error)
	Close func()

	source *Source
}

// usableSources rejects a source of another cluster, and drops those that are being repaired themselves.
func (r *Repair) usableSources() (usable []Source, _ error) {
	var own string
	for _, s := range r.o.Sources {
		isOwn := false
		for _, d := range r.dirs {
			if differ(s.ClusterID, d.meta.ClusterID) {
				return nil, fmt.Errorf("%s belongs to cluster %s, but %s belongs to cluster %s; "+
					"use a replica or a backup of the same cluster",
					s.Name, s.ClusterID, d.Path, d.meta.ClusterID)
			}
			isOwn = isOwn || s.dir != "" && sameDir(r.o.FS, s.dir, d.Path)
		}
		if isOwn {
			own = s.Name
			continue
		}
		usable = append(usable, s)
	}
	if own != "" && len(usable) == 0 {
		return nil, fmt.Errorf("the source %s is a directory that is being repaired; name another replica or a backup",
			own)
	}
	return usable, nil
}

// walk yields what the copy has for the offsets [at, end), in order and without holes. The first batch may start below
// at, and the last may end after end. compacted says whether a gap between two batches is normal.
func (c *Copy) walk(at, end int64, compacted bool) iter.Seq2[commitlog.Filling, error] {
	return func(yield func(commitlog.Filling, error) bool) {
		var set []byte
		for at < end {
			f, rest, err := c.next(set, at, end, compacted)
			if err == nil && invariant.Enabled() {
				invariant.Assert(c.checkCovers(f, at))
			}
			if !yield(f, err) || err != nil {
				return
			}
			at = f.End
			set = rest
		}
	}
}

// checkCovers checks that a result of next contains the requested offset, so that a walk skips none and ends.
func (c *Copy) checkCovers(f commitlog.Filling, at int64) error {
	if at < f.First || f.End <= at {
		return fmt.Errorf("%s yields [%d, %d) for offset %d", c.Name, f.First, f.End, at)
	}
	return nil
}

// next returns the batch or the gap at an offset. set is the rest of the previous read.
func (c *Copy) next(set []byte, at, end int64, compacted bool) (_ commitlog.Filling, rest []byte, _ error) {
	const lost = true
	gap := func(to int64, isLost bool) commitlog.Filling {
		return commitlog.Filling{First: at, End: min(end, max(to, at+1)), Lost: isLost}
	}
	if at < c.Start {
		return gap(c.Start, lost), nil, nil
	}
	if at >= c.End {
		return gap(end, lost), nil, nil
	}
	b, err := record.First(set)
	if err != nil {
		set, err = c.Read(at) // the previous read has no further complete batch
		if corrupt, ok := errors.AsType[*segment.CorruptError](err); ok && corrupt.End > at {
			return gap(corrupt.End, lost), nil, nil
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
		return gap(end, lost), nil, nil
	}
	first, err := b.FirstOffset()
	if err != nil {
		return gap(b.NextOffset(), lost), nil, nil
	}
	if first > at {
		return gap(first, !compacted), set, nil // the batch stays in the set for the next call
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
	for i := range j.o.Sources {
		s := &j.o.Sources[i]
		warnings := len(j.out.Warnings)
		c, err := j.openCopy(s)
		switch {
		case err != nil:
			j.out.warn("%s: cannot use %s: %v", j.Path, s.Name, err)
		case c != nil:
			c.source = s
			j.opened = append(j.opened, c)
		case len(j.out.Warnings) == warnings: // otherwise openCopy has said why it rejects the source
			j.lacking = append(j.lacking, s.Name)
		}
	}
	return j.opened
}

// openCopy returns a source's copy of the partition, also if an undelete has renamed the topic. Without one, it warns
// about everything in the source that has the partition's name or its topic ID.
func (j *job) openCopy(s *Source) (*Copy, error) {
	named, err := s.Open(j.fs.ctx, j.Partition)
	if err != nil || named != nil && !differ(named.TopicID, j.TopicID) {
		return named, err
	}
	var rejected []string
	if named != nil {
		rejected = append(rejected, fmt.Sprintf("%s is not used, because it has the topic ID %v instead of %v",
			named.Name, named.TopicID, j.TopicID))
		named.Close()
	}
	// A directory that was copied by hand has the ID too, but may hold any partition of the topic.
	isName := func(name string) bool {
		return hasHadName(j.dir.image, j.TopicID, name) || hasHadName(s.metadata(), j.TopicID, name)
	}
	for _, h := range s.withID(j.TopicID) {
		switch {
		case h.Partition.Partition != j.Partition.Partition || j.TopicID.IsZero():
		case h.inactive:
			rejected = append(rejected, h.where+" has the same topic ID, but no broker serves it; "+
				"to use it, name that directory with --from")
		case isName(j.Partition.Topic) && (h.verified || isName(h.Topic)):
			return s.Open(j.fs.ctx, h.Partition)
		default:
			rejected = append(rejected, fmt.Sprintf("%s has the same topic ID, but is not used, "+
				"because no metadata log shows that %s and %s are names of one topic; "+
				"add the broker's metadata.log.dir, or name a copy of that partition's directory %v",
				h.where, h.Topic, j.Partition.Topic, j.Partition))
		}
	}
	for _, text := range rejected {
		j.out.warn("%s: %s", j.Path, text)
	}
	return nil, nil
}

// hasHadName reports whether the metadata, which may be nil, has a name as the current or a former one of a topic.
func hasHadName(image *metadata.Image, id uuid.UUID, name string) bool {
	if image == nil {
		return false
	}
	t := image.TopicByID(id)
	return t != nil && t.Name == name || undeletestate.MissedDeletion(image, id, name)
}
