package journal

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/crc32c"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/vfs"
)

// A logReplay applies the entries of one log. Kafka, an earlier release or an operator may have changed the log since
// they were written, so it writes a batch only if nothing shows such a change.
type logReplay struct {
	*replayer
	partition topic.Partition
	topicID   uuid.UUID // of the entries

	// What the log's directory has.
	bases         []int64
	epochs        []checkpoint.EpochEntry
	storedTopicID uuid.UUID // zero if unknown

	file     vfs.File // nil if the segment at base is missing
	base     int64
	fileSize int64

	entry, found []byte // buffers

	restored, setAside Records
	misfits            []misfit
}

func (l *logReplay) path(name string) string { return filepath.Join(l.dir, l.partition.String(), name) }

func (l *logReplay) run() error {
	l.base = -1
	err := l.readDir()
	for _, at := range l.reader.logs[l.partition] {
		if err == nil {
			err = l.apply(at)
		}
	}
	return errors.Join(err, l.closeSegment())
}

func (l *logReplay) readDir() error {
	files, err := l.fs.ReadDir(l.path(""))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	for _, f := range files {
		if base, kind, suffix, ok := segment.ParseName(f.Name()); ok && kind == segment.LogFile && suffix == "" {
			l.bases = append(l.bases, base)
		}
	}
	// A file that is missing or corrupt shows no change. Recovery reports and replaces it.
	meta, metaErr := checkpoint.ReadPartitionMetadata(l.fs, l.path(checkpoint.PartitionMetadataFile))
	if metaErr == nil {
		l.storedTopicID = meta.TopicID
	}
	epochs, epochsErr := checkpoint.ReadEpochs(l.fs, l.path(checkpoint.LeaderEpochs))
	if epochsErr == nil {
		l.epochs = epochs
	}
	for _, err := range []error{metaErr, epochsErr} {
		if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, checkpoint.ErrCorrupt) {
			return err
		}
	}
	return nil
}

func (l *logReplay) openSegment(base int64) (err error) {
	if base == l.base {
		return nil
	}
	if err := l.closeSegment(); err != nil {
		return err
	}
	l.base, l.fileSize = base, 0
	if !slices.Contains(l.bases, base) {
		return nil
	}
	f, err := l.fs.OpenFile(l.path(segment.Name(base, segment.LogFile, "")), os.O_RDWR, 0)
	if err != nil {
		return err
	}
	l.file = f
	l.fileSize, err = f.Size()
	return err
}

// closeSegment syncs the segment even if nothing was written, because its batches may be only in the page cache.
func (l *logReplay) closeSegment() error {
	f := l.file
	if f == nil {
		return nil
	}
	l.file = nil
	return errors.Join(f.Sync(), f.Close())
}

// readSegment fills b from a position. Bytes beyond the end of the file read as zeros.
func (l *logReplay) readSegment(b []byte, position int64) error {
	clear(b)
	if position >= l.fileSize {
		return nil
	}
	if _, err := l.file.ReadAt(b, position); err != nil && err != io.EOF {
		return err
	}
	return nil
}

// apply restores or sets aside each batch of an entry that the segment lacks.
func (l *logReplay) apply(at extent) error {
	e, err := l.reader.entryAt(at, &l.entry)
	if err != nil {
		return err
	}
	l.topicID = e.topicID
	if err := l.openSegment(e.base); err != nil {
		return err
	}
	before := int(min(e.position, anchorSize))
	l.found = slices.Grow(l.found[:0], before+len(e.batches))[:before+len(e.batches)]
	if err := l.readSegment(l.found, e.position-int64(before)); err != nil {
		return err
	}
	anchored := e.position <= l.fileSize && crc32c.Checksum(l.found[:before]) == e.anchor
	batchesAt := int(at.position+at.size) - len(e.batches)
	done := 0
	for b := range record.Batches(e.batches) { // parseEntry has checked their framing
		c := candidate{
			batch:    b,
			position: e.position + int64(done),
			found:    l.found[before+done:][:len(b)],
			anchored: anchored,
			source:   extent{uint32(batchesAt + done), uint32(len(b))},
		}
		if err := l.applyBatch(&c); err != nil {
			return err
		}
		done += len(b)
	}
	return nil
}

// A candidate is a batch of the journal, and what its segment has in its place.
type candidate struct {
	batch    record.Batch
	position int64
	found    []byte
	anchored bool   // the bytes before the batch's entry are unchanged
	source   extent // where the journal has the batch
}

func (l *logReplay) applyBatch(c *candidate) error {
	end := c.position + int64(len(c.batch))
	isPresent := end <= l.fileSize && bytes.Equal(c.found, c.batch)
	if isPresent || l.isDeleted(c.batch) {
		return nil
	}
	// The batches after one that does not fit would follow other records than they did.
	if l.setAside.Reason == "" {
		var err error
		if l.setAside.Reason, err = l.obstacle(c); err != nil {
			return err
		}
	}
	if l.setAside.Reason != "" {
		l.addMisfit(c)
		return nil
	}
	if _, err := l.file.WriteAt(c.batch, c.position); err != nil {
		return err
	}
	l.fileSize = max(l.fileSize, end)
	l.restored.add(l.partition, c.batch)
	return nil
}

func (l *logReplay) isOtherTopic() bool {
	return !l.storedTopicID.IsZero() && !l.topicID.IsZero() && l.storedTopicID != l.topicID
}

// isDeleted reports whether another broker has deleted the segment of a batch, and raised the log start offset past it.
func (l *logReplay) isDeleted(b record.Batch) bool {
	startsLater := len(l.epochs) > 0 && l.epochs[0].StartOffset > b.LastOffset()
	return l.file == nil && startsLater && !l.isOtherTopic()
}

// obstacle returns why a batch that the segment lacks must not be written, or "".
func (l *logReplay) obstacle(c *candidate) (string, error) {
	last := c.batch.LastOffset()
	takesOffsets := func(base int64) bool { return l.base < base && base <= last }
	supersedes := func(e checkpoint.EpochEntry) bool { return e.Epoch > c.batch.LeaderEpoch() && e.StartOffset <= last }
	switch {
	case l.otherBrokerRan:
		return "another broker has used the log directory since", nil
	case l.isOtherTopic():
		return "its directory belongs to another topic", nil
	case l.file == nil:
		return fmt.Sprintf("its segment %d is missing", l.base), nil
	case !c.anchored:
		return "the batches before them have changed", nil
	case slices.ContainsFunc(l.bases, takesOffsets):
		return "another segment has their offsets", nil
	case c.batch.Magic() >= 2 && slices.ContainsFunc(l.epochs, supersedes):
		return "a later leader epoch has their offsets", nil
	}
	occupied, err := l.hasOtherBatch(c)
	if occupied {
		return "other batches are in their place", nil
	}
	return "", err
}

// hasOtherBatch reports whether a valid batch starts in the place of a candidate.
func (l *logReplay) hasOtherBatch(c *candidate) (bool, error) {
	// A power loss leaves zeros for what it takes. No checksum covers the first bytes of a batch, so what remains of the
	// candidate can look valid, and so can a batch within one of its records.
	if onlyLacksBytes(c.found, c.batch) {
		return false, nil
	}
	// Some file systems leave stale blocks instead of zeros.
	window := make([]byte, len(c.batch)+record.HeaderSize)
	if err := l.readSegment(window, c.position); err != nil {
		return false, err
	}
	for i := range len(c.batch) {
		if valid, err := l.startsBatch(window[i:], c.position+int64(i)); valid || err != nil {
			return valid, err
		}
	}
	return false, nil
}

// onlyLacksBytes reports whether each byte of found is that of batch, or zero.
func onlyLacksBytes(found, batch []byte) bool {
	for i, b := range found {
		if b != 0 && b != batch[i] {
			return false
		}
	}
	return true
}

// verifiedSizeMax limits the memory for verifying another batch. A larger one is not read, and counts as valid.
const verifiedSizeMax = 1 << 20

// startsBatch reports whether the segment has a valid batch at a position. head has at least a header's worth of the
// bytes there.
func (l *logReplay) startsBatch(head []byte, position int64) (bool, error) {
	size := record.LogOverhead + int64(be.Uint32(head[record.LogOverhead-4:]))
	_, err := record.First(head[:record.HeaderSize])
	hasValidHeader := err == nil || errors.Is(err, record.ErrShort)
	if !hasValidHeader || position+size > l.fileSize {
		return false, nil
	}
	if size > verifiedSizeMax {
		return true, nil
	}
	b := make([]byte, size)
	if err := l.readSegment(b, position); err != nil {
		return false, err
	}
	return record.Batch(b).Verify() == nil, nil
}

func (l *logReplay) addMisfit(c *candidate) {
	if len(l.misfits) == 0 || l.misfits[len(l.misfits)-1].base != l.base {
		l.misfits = append(l.misfits, misfit{base: l.base, first: firstOffset(c.batch)})
	}
	m := &l.misfits[len(l.misfits)-1]
	m.batches = append(m.batches, c.source)
	l.setAside.add(l.partition, c.batch)
}

func (r *Records) add(p topic.Partition, b record.Batch) {
	if r.Size == 0 {
		r.Partition, r.First = p, firstOffset(b)
	}
	r.End = b.NextOffset()
	r.Size += int64(len(b))
}

// firstOffset returns the first offset of a batch, also for a compressed message set, which stores only its last one.
func firstOffset(b record.Batch) int64 {
	first, err := b.FirstOffset()
	if err != nil {
		first = b.BaseOffset()
	}
	return max(first, 0)
}
