package dumplog

import (
	"context"
	"errors"
	"io/fs"
	"sort"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
	"github.com/gregor-kafka/gregor/internal/offline/check"
	"github.com/gregor-kafka/gregor/internal/offline/files"
	"github.com/gregor-kafka/gregor/vfs"
)

const corruptIndex = "org.apache.kafka.storage.internals.log.CorruptIndexException"

// An index is an offset index or a time index, with the segment that it belongs to.
type index struct {
	*segment
	base int64
	stem string // the path without its extension
	data []byte
}

func openIndex(path string) (x index, err error) {
	if x.base, x.stem, err = baseOffset(path); err != nil {
		return x, err
	}
	if x.segment, err = openSegment(x.stem + ".log"); err != nil {
		return x, err
	}
	if x.data, err = files.Read(vfs.OS, path); err != nil {
		return x, errors.Join(err, x.file.Close())
	}
	return x, nil
}

func (d *dumper) checkSanity(path string) error {
	if found := check.IndexByItself(vfs.OS, path); len(found) > 0 {
		return tool.Throw(corruptIndex, "Corrupt index found, index file (%s): %s", path, found[0].Message)
	}
	d.printf("%s passed sanity check.\n", path)
	return nil
}

// onlyZeros prints a preallocated index without entries. Kafka prints one entry of zeros. It also reports that entry as
// a mismatch, which this tool does not, because the index is intact.
func (d *dumper) onlyZeros(path, format string, base int64) error {
	if d.IndexSanityCheck {
		return d.checkSanity(path)
	}
	if !d.VerifyIndexOnly {
		d.printf(format, base)
	}
	return nil
}

// offsetIndex prints the entries of an .index file, and compares them with the segment. The zeros at the end of a
// preallocated index are not entries.
func (d *dumper) offsetIndex(ctx context.Context, path string) error {
	x, err := openIndex(path)
	if err != nil {
		return err
	}
	defer x.file.Close()
	entries, padding := files.DecodeOffsets(x.data, x.base)
	if len(entries) == 0 && padding > 0 {
		return d.onlyZeros(path, "offset: %d position: 0\n", x.base)
	}
	if len(entries) == 0 {
		d.printf("%s is empty.\n", path)
		return nil
	}
	if d.IndexSanityCheck {
		return d.checkSanity(path)
	}
	for _, e := range entries {
		b, err := x.batchAt(e.Position)
		switch {
		case err != nil || ctx.Err() != nil:
			return errors.Join(err, ctx.Err())
		case b == nil || len(b) > d.MaxMessageSize:
			return tool.Throw("java.util.NoSuchElementException", "%s.log has no batch of at most %d bytes (--max-message-size) at position %d",
				x.stem, d.MaxMessageSize, e.Position)
		case b.LastOffset() != e.Offset:
			d.found(wrongOffset, e.Offset, b.LastOffset())
		}
		if !d.VerifyIndexOnly {
			d.printf("offset: %d position: %d\n", e.Offset, e.Position)
		}
	}
	return nil
}

// timeIndex prints the entries of a .timeindex file, and compares them with the segment.
func (d *dumper) timeIndex(ctx context.Context, path string) error {
	x, err := openIndex(path)
	if err != nil {
		return err
	}
	defer x.file.Close()
	if d.IndexSanityCheck {
		return d.checkSanity(path)
	}
	data, err := files.Read(vfs.OS, x.stem+".index")
	if err != nil {
		return err
	}
	offsets, _ := files.DecodeOffsets(data, x.base)
	entries, padding := files.DecodeTimes(x.data, x.base)
	if len(entries) == 0 && padding > 0 {
		return d.onlyZeros(path, "timestamp: 0 offset: %d\n", x.base)
	}
	previous := int64(-1)
	for _, e := range entries {
		var position int64
		if i := sort.Search(len(offsets), func(i int) bool { return offsets[i].Offset > e.Offset }); i > 0 {
			position = offsets[i-1].Position
		}
		switch last, timestamp, err := x.find(position, e.Offset); {
		case err != nil || ctx.Err() != nil:
			return errors.Join(err, ctx.Err())
		case last != e.Offset:
			d.found(missingOffset, e.Offset, last)
		default:
			if timestamp != e.Timestamp {
				d.found(wrongTimestamp, e.Timestamp, timestamp)
			}
			if previous >= e.Timestamp {
				d.found(timestampOrder, e.Timestamp, previous)
			}
		}
		previous = e.Timestamp
		if !d.VerifyIndexOnly {
			d.printf("timestamp: %d offset: %d\n", e.Timestamp, e.Offset)
		}
	}
	return nil
}

// find returns the last offset and the largest record timestamp of the first batch from a position on that reaches an
// offset. Both are -1 if there is no such batch.
func (s *segment) find(position, offset int64) (last, timestamp int64, _ error) {
	for {
		b, err := s.batchAt(position)
		if b == nil {
			return -1, -1, err
		}
		position += int64(len(b))
		if b.LastOffset() < offset {
			continue
		}
		timestamp = -1
		for r, err := range b.AllRecords() {
			if err != nil {
				return -1, -1, err
			}
			timestamp = max(timestamp, r.Timestamp)
		}
		return b.LastOffset(), timestamp, nil
	}
}

func (d *dumper) txnIndex(path string) error {
	data, err := files.Read(vfs.OS, path)
	if errors.Is(err, fs.ErrNotExist) { // a segment without aborted transactions has no such file
		return nil
	}
	if err != nil {
		return err
	}
	list, err := files.DecodeTxns(data)
	if err != nil {
		return tool.Throw(tool.KafkaException, "%s: %v", path, err)
	}
	for _, a := range list {
		d.printf("version: 0 producerId: %d firstOffset: %d lastOffset: %d lastStableOffset: %d\n", a.ProducerID, a.FirstOffset, a.LastOffset, a.LastStableOffset)
	}
	return nil
}
