package journal

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"iter"

	"github.com/gregor-kafka/gregor/internal/storage/crc32c"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

const (
	magic   = "gregor-journal\x00\x00"
	version = 1

	headerSize      = 36
	frameHeaderSize = 40
	anchorSize      = 128

	// A reader accepts these chunk sizes. The smallest one holds the largest entry header together with some batches.
	chunkSizeMin = 1 << 10
	chunkSizeMax = 1 << 20
)

var be = binary.BigEndian

// errCorrupt means that bytes are not what the journal has written.
var errCorrupt = errors.New("corrupt")

// A header is the start of the file.
type header struct {
	chunkSize int
	salt      [8]byte
}

func (h *header) encode() []byte {
	b := be.AppendUint32([]byte(magic), version)
	b = be.AppendUint32(b, uint32(h.chunkSize))
	b = append(b, h.salt[:]...)
	return be.AppendUint32(b, crc32c.Checksum(b))
}

// parseHeader decodes the first headerSize bytes. The error matches errCorrupt unless a later release has written them.
func parseHeader(b []byte) (header, error) {
	intact := string(b[:len(magic)]) == magic && be.Uint32(b[32:]) == crc32c.Checksum(b[:32])
	if !intact {
		return header{}, fmt.Errorf("its header is %w", errCorrupt)
	}
	if v := be.Uint32(b[16:]); v != version {
		return header{}, fmt.Errorf("it has version %d, but this release reads only version %d; "+
			"start the release that has written it, and shut that down cleanly", v, version)
	}
	size := be.Uint32(b[20:])
	if size < chunkSizeMin || size > chunkSizeMax {
		return header{}, fmt.Errorf("its chunk size %d is %w", size, errCorrupt)
	}
	return header{chunkSize: int(size), salt: [8]byte(b[24:])}, nil
}

// A frame is the unit that is written and checksummed.
type frame struct {
	number, synced, oldest uint64
	entries                []byte
	position               int // of the entries, within the chunk
}

// seal fills in the first frameHeaderSize bytes of b, which the entries follow.
func (f *frame) seal(b []byte, salt [8]byte) {
	copy(b, salt[:])
	be.PutUint32(b[12:], uint32(len(b)-frameHeaderSize))
	be.PutUint64(b[16:], f.number)
	be.PutUint64(b[24:], f.synced)
	be.PutUint64(b[32:], f.oldest)
	be.PutUint32(b[8:], crc32c.Checksum(b[12:]))
}

// frames yields the valid frames of a chunk. It searches for the salt, so that it finds those after corrupt bytes too.
func frames(chunk []byte, salt [8]byte) iter.Seq[frame] {
	return func(yield func(frame) bool) {
		for at := 0; ; {
			skip := bytes.Index(chunk[at:], salt[:])
			if skip < 0 {
				return
			}
			at += skip
			f, ok := parseFrame(chunk[at:])
			if !ok {
				at++
				continue
			}
			f.position = at + frameHeaderSize
			if !yield(f) {
				return
			}
			at = f.position + len(f.entries)
		}
	}
}

func parseFrame(b []byte) (_ frame, ok bool) {
	if len(b) < frameHeaderSize {
		return frame{}, false
	}
	end := frameHeaderSize + int64(be.Uint32(b[12:]))
	if end > int64(len(b)) || be.Uint32(b[8:]) != crc32c.Checksum(b[12:end]) {
		return frame{}, false
	}
	return frame{
		number:  be.Uint64(b[16:]),
		synced:  be.Uint64(b[24:]),
		oldest:  be.Uint64(b[32:]),
		entries: b[frameHeaderSize:end],
	}, true
}

// The kinds of entries.
const (
	kindVoid    = 0
	kindBatches = 1
)

// An entry is a void, or a copy of some batches of a segment.
type entry struct {
	kind      byte
	partition topic.Partition

	// A void has none of these.
	topicID  uuid.UUID
	base     int64
	position int64
	anchor   uint32
	batches  []byte
}

// batchesHeaderSize is the size of the fields between an entry's partition and its batches.
const batchesHeaderSize = 36

func voidSize(p topic.Partition) int { return 2 + len(p.Topic) + 4 }

// appendHeader appends all of the entry but its batches.
func (e *entry) appendHeader(b []byte) []byte {
	b = append(b, e.kind, byte(len(e.partition.Topic)))
	b = append(b, e.partition.Topic...)
	b = be.AppendUint32(b, uint32(e.partition.Partition))
	if e.kind == kindVoid {
		return b
	}
	b = append(b, e.topicID[:]...)
	b = be.AppendUint64(b, uint64(e.base))
	b = be.AppendUint32(b, uint32(e.position))
	b = be.AppendUint32(b, e.anchor)
	return be.AppendUint32(b, uint32(len(e.batches)))
}

var errCorruptEntry = fmt.Errorf("an entry is %w", errCorrupt)

// parseEntry decodes the first entry of b, and returns its size. The batches point into b.
func parseEntry(b []byte) (e entry, size int, _ error) {
	if len(b) < 2 || b[0] > kindBatches {
		return e, 0, errCorruptEntry
	}
	nameEnd := 2 + int(b[1])
	size = nameEnd + 4
	if len(b) < size {
		return e, 0, errCorruptEntry
	}
	e.kind = b[0]
	e.partition = topic.Partition{Topic: string(b[2:nameEnd]), Partition: int32(be.Uint32(b[nameEnd:]))}
	// The partition becomes a path, which must not leave the log directory.
	if topic.ValidateName(e.partition.Topic) != nil || e.partition.Partition < 0 {
		return e, 0, errCorruptEntry
	}
	if e.kind == kindVoid {
		return e, size, nil
	}
	b = b[size:]
	if len(b) < batchesHeaderSize {
		return e, 0, errCorruptEntry
	}
	e.topicID = uuid.UUID(b)
	e.base = int64(be.Uint64(b[16:]))
	e.position = int64(be.Uint32(b[24:]))
	e.anchor = be.Uint32(b[28:])
	end := batchesHeaderSize + int64(be.Uint32(b[32:]))
	if e.base < 0 || end > int64(len(b)) {
		return e, 0, errCorruptEntry
	}
	e.batches = b[batchesHeaderSize:end]
	for _, err := range record.Batches(e.batches) {
		if err != nil {
			return e, 0, errCorruptEntry
		}
	}
	return e, size + int(end), nil
}
