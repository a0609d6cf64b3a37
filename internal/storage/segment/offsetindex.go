package segment

import "encoding/binary"

// offsetEntrySize is the size of an entry of an .index file, in bytes.
const offsetEntrySize = 8

// An offsetEntry maps the last offset of a batch, relative to the segment's base offset, to the position where the
// batch starts. Kafka up to 4.0 wrote the start position and last offset of a whole append call, and Kafka up to 1.1
// wrote the first offset of the batch. Readers rely only on what all variants share: the batch at the position starts
// at or below the entry's offset.
type offsetEntry struct{ offset, position int32 }

func (e offsetEntry) append(b []byte) []byte {
	b = binary.BigEndian.AppendUint32(b, uint32(e.offset))
	return binary.BigEndian.AppendUint32(b, uint32(e.position))
}

func parseOffsetEntry(b []byte) offsetEntry {
	return offsetEntry{int32(binary.BigEndian.Uint32(b)), int32(binary.BigEndian.Uint32(b[4:]))}
}

// follows reports whether e may come after last in an index.
func (e offsetEntry) follows(last offsetEntry) bool {
	return e.offset > last.offset && e.position > last.position
}

// beforeOffsets is the sentinel that the first entry must follow.
var beforeOffsets = offsetEntry{-1, -1}
