package segment

import "encoding/binary"

// timeEntrySize is the size of an entry of a .timeindex file, in bytes.
const timeEntrySize = 12

// A timeEntry holds the largest timestamp in the segment so far and the last offset of the batch that has it, relative
// to the base offset. All records with a larger timestamp come after that offset.
type timeEntry struct {
	timestamp int64 // ms
	offset    int32
}

func (e timeEntry) append(b []byte) []byte {
	b = binary.BigEndian.AppendUint64(b, uint64(e.timestamp))
	return binary.BigEndian.AppendUint32(b, uint32(e.offset))
}

func parseTimeEntry(b []byte) timeEntry {
	return timeEntry{int64(binary.BigEndian.Uint64(b)), int32(binary.BigEndian.Uint32(b[8:]))}
}

// follows reports whether e may come after last in an index.
func (e timeEntry) follows(last timeEntry) bool {
	return e.timestamp > last.timestamp && e.offset >= last.offset
}

// beforeTimes is the sentinel that the first entry must follow. It keeps the unknown timestamp -1 out of the index.
var beforeTimes = timeEntry{-1, 0}
