package remote

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// Listed is a segment whose objects were found in the store.
type Listed struct {
	Segment  Segment              // has only Partition, ID and Start
	Objects  []objectstore.Object // in the order of an upload; each has the time of the newest
	Missing  []string             // keys of the other objects that a finished upload has
	Complete bool                 // Missing is empty
	Size     int64                // bytes of all objects
	Modified time.Time            // of the newest object
}

// List calls each for every segment that has an object under the prefix, ordered by partition and start offset.
func (s *Storage) List(ctx context.Context, each func(Listed) error) error {
	return s.ListWithOthers(ctx, each, func(objectstore.Object) {})
}

// ListWithOthers is List that first calls other for every object under the prefix that is not part of a segment.
func (s *Storage) ListWithOthers(ctx context.Context, each func(Listed) error, other func(objectstore.Object)) error {
	return s.list(ctx, s.options.Prefix, each, other)
}

// ListPartition is List for one partition.
func (s *Storage) ListPartition(ctx context.Context, p Partition, each func(Listed) error) error {
	return s.list(ctx, s.options.Prefix+s.options.Layout.directory(p), each, func(objectstore.Object) {})
}

// A store lists in any order, so list has to keep all segments. These types do that without their keys.
type (
	listedID struct {
		start int64
		id    uuid.UUID
	}
	listedObjects struct {
		sizes    [1 + indexKinds]int64 // by suffix
		found    uint8                 // one bit for each suffix
		modified time.Time
	}
)

func (s *Storage) list(ctx context.Context, prefix string, each func(Listed) error, other func(objectstore.Object)) error {
	suffixes := s.options.Layout.suffixes()
	partitions := map[Partition]map[listedID]listedObjects{}
	err := s.store.List(ctx, prefix, func(o objectstore.Object) error {
		seg, suffix, ok := s.options.Layout.parse(strings.TrimPrefix(o.Key, s.options.Prefix))
		i := slices.Index(suffixes, suffix)
		if !ok || i < 0 {
			other(o)
			return nil
		}
		if partitions[seg.Partition] == nil {
			partitions[seg.Partition] = map[listedID]listedObjects{}
		}
		segments, id := partitions[seg.Partition], listedID{seg.Start, seg.ID}
		objects := segments[id]
		objects.sizes[i], objects.found = o.Size, objects.found|1<<i
		if o.Modified.After(objects.modified) {
			objects.modified = o.Modified
		}
		segments[id] = objects
		return nil
	})
	if err != nil {
		return err
	}
	for _, p := range slices.SortedFunc(maps.Keys(partitions), func(a, b Partition) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), uuid.Compare(a.TopicID, b.TopicID), cmp.Compare(a.Index, b.Index))
	}) {
		for _, id := range slices.SortedFunc(maps.Keys(partitions[p]), func(a, b listedID) int {
			return cmp.Or(cmp.Compare(a.start, b.start), uuid.Compare(a.id, b.id))
		}) {
			if err := each(s.listed(Segment{Partition: p, ID: id.id, Start: id.start}, partitions[p][id])); err != nil {
				return err
			}
		}
		delete(partitions, p)
	}
	return nil
}

func (s *Storage) listed(seg Segment, objects listedObjects) Listed {
	l, stem := Listed{Segment: seg, Modified: objects.modified}, s.stem(&seg)
	for i, suffix := range s.options.Layout.suffixes() {
		if objects.found&(1<<i) != 0 {
			l.Objects = append(l.Objects, objectstore.Object{Key: stem + suffix, Size: objects.sizes[i], Modified: l.Modified})
			l.Size += objects.sizes[i]
		} else if suffix != TxnIndex.localSuffix() {
			l.Missing = append(l.Missing, stem+suffix)
		}
	}
	l.Complete = len(l.Missing) == 0
	return l
}

// Committed reports whether the object exists that an upload writes last and a deletion removes first. Without it the
// objects are left over from an unfinished upload or deletion, or that object was lost.
func (l *Listed) Committed() bool {
	return slices.ContainsFunc(l.Objects, func(o objectstore.Object) bool {
		return strings.HasSuffix(o.Key, manifestSuffix) || strings.HasSuffix(o.Key, LeaderEpochs.localSuffix())
	})
}

// Describe reads a segment's metadata from its objects. The state is CopyFinished. The layout Local does not record the
// end offset, so End is the last one that the objects show, and it has neither the broker nor the outcomes.
func (s *Storage) Describe(ctx context.Context, l Listed) (Segment, []Outcome, error) {
	seg := l.Segment
	seg.End = -1
	if s.options.Layout == Local {
		err := s.describeLocal(ctx, &seg, &l)
		if e, ok := errors.AsType[*CorruptError](err); ok {
			err = &CorruptError{Object: e.Object, Position: e.Position, Start: e.Start, End: -1, Err: e.Err}
		}
		return seg, nil, err
	}
	m, err := s.awaitManifest(ctx, &seg)
	if err != nil {
		return seg, nil, err
	}
	if m.segment == nil {
		return seg, nil, corrupt(&seg, s.readStem(&seg)+manifestSuffix, -1, errors.New("manifest has no valid remoteLogSegmentMetadata"))
	}
	seg = *m.segment
	seg.Epochs = slices.Clone(seg.Epochs)
	if m.extension == nil {
		return seg, nil, nil
	}
	return seg, slices.Clone(m.extension.Outcomes), nil
}

// describeLocal derives the metadata from the indexes and from the batches after the last entry of the offset index.
func (s *Storage) describeLocal(ctx context.Context, seg *Segment, l *Listed) error {
	if !l.Complete {
		return corrupt(seg, cmp.Or(append(l.Missing, s.Object(seg))...), -1, ErrMissing)
	}
	seg.Size, seg.State, seg.BrokerID, seg.EventTimestamp = l.Objects[0].Size, CopyFinished, -1, l.Modified.UnixMilli()
	seg.TxnIndexEmpty = !slices.ContainsFunc(l.Objects, func(o objectstore.Object) bool {
		return o.Size > 0 && strings.HasSuffix(o.Key, TxnIndex.localSuffix())
	})
	if seg.Size > math.MaxInt32 {
		return corrupt(seg, s.Object(seg), -1, fmt.Errorf("%d bytes exceed the size limit of a segment", seg.Size))
	}
	seg.End = seg.Start + min(math.MaxInt32, math.MaxInt64-1-seg.Start)
	var indexes [indexKinds][]byte
	for _, kind := range []IndexKind{OffsetIndex, TimeIndex, ProducerSnapshot, LeaderEpochs} {
		var err error
		if indexes[kind], err = s.Index(ctx, seg, kind); err != nil {
			return err
		}
	}
	position, end := int64(0), seg.Start
	if index := indexes[OffsetIndex]; len(index) > 0 {
		position = int32At(index, len(index)-4)
	}
	seg.MaxTimestamp = -1
	if index := indexes[TimeIndex]; len(index) > 0 {
		seg.MaxTimestamp = int64At(index, len(index)-timeEntrySize)
	}
	for header := make(record.Batch, record.HeaderSize); position < seg.Size; {
		n, err := s.ReadAt(ctx, seg, header, position)
		if err != nil && err != io.EOF {
			return err
		}
		size := record.LogOverhead + int32At(header, 8)
		_, err = record.First(header[:n])
		if err != nil && err != record.ErrShort || n < record.LogOverhead || size > seg.Size-position ||
			header.LastOffset() < end || header.LastOffset() > seg.End {
			return s.Reject(seg, position, int64(n), errors.New("invalid batch header, or truncated object"))
		}
		position, end, seg.MaxTimestamp = position+size, header.LastOffset(), max(seg.MaxTimestamp, header.MaxTimestamp())
	}
	// Compaction may have removed the last batches, whose offsets the producer snapshot still has.
	for snapshot, i := indexes[ProducerSnapshot], snapshotHeaderSize; i+snapshotEntrySize <= len(snapshot); i += snapshotEntrySize {
		if last := int64At(snapshot, i+14); last <= seg.End {
			end = max(end, last)
		}
	}
	seg.End = end
	epochs, _ := checkpoint.ParseEpochs(indexes[LeaderEpochs]) // Index has checked them
	for _, e := range epochs {
		if e.StartOffset <= seg.Start {
			seg.Epochs = append(seg.Epochs[:0], checkpoint.EpochEntry{Epoch: e.Epoch, StartOffset: seg.Start})
		} else if e.StartOffset <= seg.End {
			seg.Epochs = append(seg.Epochs, e)
		}
	}
	return nil
}

// A Format says how a segment is stored.
type Format struct {
	Compressed, Encrypted bool
	Checksums             bool  // gregor wrote it
	StoredSize            int64 // of the object with the log
}

// Format reads the segment's manifest.
func (s *Storage) Format(ctx context.Context, seg *Segment) (Format, error) {
	m, err := s.manifest(ctx, seg)
	if err != nil {
		return Format{}, err
	}
	return Format{m.compressed, m.cipher != nil, m.extension != nil, m.storedSize}, nil
}
