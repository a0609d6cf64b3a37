package segment

import "errors"

// A Place is an offset together with its location in a .log file. If Segment is nil, the location is unknown and
// readers must look it up.
type Place struct {
	Offset   int64
	Segment  *Segment
	Position int64 // of the first byte of the batch that contains Offset
}

// Floor returns the index of the segment with the largest base offset at or below offset, or -1 if there is none.
// The segments must be sorted by base offset.
func Floor(segments []*Segment, offset int64) int {
	below := -1
	n := len(segments)
	for below+1 < n { // every read calls this, and slices.BinarySearchFunc takes twice as long
		if i := int(uint(below+n) >> 1); segments[i].BaseOffset() <= offset {
			below = i
		} else {
			n = i
		}
	}
	return below
}

// IgnoreCorrupt returns nil if err matches ErrCorrupt, and err otherwise. It is for checks that corrupt data can
// neither confirm nor contradict.
func IgnoreCorrupt(err error) error {
	if errors.Is(err, ErrCorrupt) {
		return nil
	}
	return err
}
