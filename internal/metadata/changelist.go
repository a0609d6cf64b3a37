package metadata

import "iter"

// ChangesBytesMax limits the memory of an image's history of changes. It is the same on all nodes, so that they drop the
// same entries.
const ChangesBytesMax = 2 << 20

// changeOverhead is the memory of an entry without its text.
const changeOverhead = 64

// A changeList holds the latest values of NoOpRecord.Changes, which package audit defines.
//
// Invariant: entries has the keys from first up to next, and bytes is their memory.
type changeList struct {
	entries     cowMap[int64, string]
	first, next int64
	bytes       int64
}

// addChanges appends an entry, and drops the oldest ones that no longer fit.
func (e *edit) addChanges(r *NoOpRecord) {
	if len(r.Changes) == 0 {
		return
	}
	l := &e.img.changes
	text := string(r.Changes)
	e.changes.put(l.next, text)
	l.next++
	l.bytes += changeOverhead + textBytes(text)
	for l.bytes > ChangesBytesMax {
		l.bytes -= changeOverhead + textBytes(e.changes.at(l.first))
		e.changes.remove(l.first)
		l.first++
	}
}

// Changes iterates over the entries of the history of changes, oldest first.
func (i *Image) Changes() iter.Seq[string] {
	return func(yield func(string) bool) {
		for n := i.changes.first; n < i.changes.next; n++ {
			if !yield(i.changes.entries.at(n)) {
				return
			}
		}
	}
}

// ChangesBytes returns the memory of the history of changes.
func (i *Image) ChangesBytes() int64 { return i.changes.bytes }

func (i *Image) changeRecords() iter.Seq[Record] {
	return func(yield func(Record) bool) {
		for text := range i.Changes() {
			if !yield(&NoOpRecord{Changes: []byte(text)}) {
				return
			}
		}
	}
}
