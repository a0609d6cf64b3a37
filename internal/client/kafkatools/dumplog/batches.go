package dumplog

import (
	"context"
	"encoding/binary"
	"errors"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
	"github.com/gregor-kafka/gregor/internal/offline/dump"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/record"
)

const (
	corruptRecord = tool.KafkaErrors + "CorruptRecordException"

	readAhead     = 64 << 10
	batchBytesMin = 14                     // after the length field
	upToMagic     = record.LogOverhead + 5 // the header of a batch up to and including its magic byte
)

// A segment reads the batches of a file at any position, through one buffer.
type segment struct {
	file  *os.File
	size  int64
	buf   []byte
	start int64 // position of buf[0]
}

func openSegment(path string) (*segment, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	info, err := file.Stat()
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return &segment{file: file, size: info.Size()}, nil
}

// bytes returns a range that lies within the file. It is valid until the next call.
func (s *segment) bytes(position, n int64) ([]byte, error) {
	if position < s.start || position+n > s.start+int64(len(s.buf)) {
		size := int(min(max(n, readAhead), s.size-position))
		s.buf, s.start = slices.Grow(s.buf[:0], size)[:size], position
		if _, err := s.file.ReadAt(s.buf, position); err != nil {
			return nil, err
		}
	}
	return s.buf[position-s.start:][:n], nil
}

// batchAt returns the batch at a position without verifying its checksum. It returns nil if the batch does not end
// within the file.
func (s *segment) batchAt(position int64) (record.Batch, error) {
	if position < 0 || position+upToMagic >= s.size {
		return nil, nil
	}
	head, err := s.bytes(position, upToMagic)
	if err != nil {
		return nil, err
	}
	length := int64(int32(binary.BigEndian.Uint32(head[8:])))
	if length < batchBytesMin {
		return nil, tool.Throw(corruptRecord, "Found record size %d smaller than minimum record overhead (%d) in file %s.", length, batchBytesMin, s.file.Name())
	}
	if position+record.LogOverhead+length > s.size {
		return nil, nil
	}
	data, err := s.bytes(position, record.LogOverhead+length)
	if err != nil {
		return nil, err
	}
	b, err := record.First(data)
	if err != nil {
		return nil, tool.Throw(corruptRecord, "Batch at position %d in file %s: %v", position, s.file.Name(), err)
	}
	return b, nil
}

// baseOffset returns the offset in the name of a file, and the path without its extension.
func baseOffset(path string) (offset int64, stem string, err error) {
	dir, name := filepath.Split(path)
	name, _, _ = strings.Cut(name, ".")
	offset, err = tool.ParseLong(name)
	return offset, dir + name, err
}

func (d *dumper) heading(path string) error {
	switch name := filepath.Base(path); {
	case filepath.Ext(name) == ".log":
		base, _, err := baseOffset(path)
		if err != nil {
			return err
		}
		d.printf("Log starting offset: %d\n", base)
	case name == checkpoint.BootstrapSnapshot:
		d.printf("KRaft bootstrap snapshot\n")
	default:
		end, epoch, ok := checkpoint.ParseSnapshotName(name)
		if !ok {
			return tool.IllegalArgument("%s is not the name of a KRaft snapshot", name)
		}
		d.printf("Snapshot end offset: %d, epoch: %d\n", end, epoch)
	}
	return nil
}

// batches prints a segment or a KRaft snapshot.
func (d *dumper) batches(ctx context.Context, path string) error {
	if err := d.heading(path); err != nil {
		return err
	}
	s, err := openSegment(path)
	if err != nil {
		return err
	}
	defer s.file.Close()
	if d.MaxBytes < 0 {
		return tool.IllegalArgument("Invalid size: %d in read from %s", d.MaxBytes, path)
	}
	s.size = min(s.size, d.MaxBytes)
	printer, previous := dump.NewPrinter(d.out, d.Options), int64(-1)
	printed := func(offset int64) {
		if offset != previous+1 {
			d.found(offsetGap, previous, offset)
		}
		previous = offset
	}
	var position int64
	for err == nil {
		var b record.Batch
		if b, err = s.batchAt(position); b == nil {
			break
		}
		err = errors.Join(printer.Batch(position, b, printed), ctx.Err())
		position += int64(len(b))
	}
	if err := errors.Join(err, printer.Flush()); err != nil {
		return err
	}
	if position < s.size && d.MaxBytes == math.MaxInt32 {
		d.printf("Found %d invalid bytes at the end of %s\n", s.size-position, filepath.Base(path))
	}
	return nil
}
