package segment

import (
	"fmt"
	"io"

	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// The functions in this file are not methods, because the methods of Slice are part of the public API.

// headerOnlyMin is the batch size from which reading each header alone costs less than reading blocks.
const headerOnlyMin = 4 << 10

// A BatchHeader describes a batch of a Slice.
type BatchHeader struct {
	BatchPosition
	First, Last int64 // First is -1 for a compressed v0 or v1 wrapper, whose header does not have it
	ProducerID  int64

	Transactional, Control bool
	Empty                  bool // compaction has removed all records
}

// SliceHeaders calls yield for each complete batch of the slice, until it returns false. It reads only the headers of
// large batches, and does not allocate.
func SliceHeaders(sl Slice, yield func(BatchHeader) bool) error {
	if sl.size == 0 {
		return nil
	}
	file := sl.file
	if file == nil {
		var err error
		if file, err = sl.scarce.acquire(); err != nil {
			return err
		}
		defer file.release()
	}
	sc := scanner{file: file, limit: sl.first.Position + int64(sl.size)}
	defer sc.release()
	for position, size := sl.first.Position, sl.first.Size; ; position += int64(size) {
		sc.large = size >= headerOnlyMin
		f, err := sc.at(position)
		switch {
		case err == io.EOF || err == errTorn:
			return nil
		case isBadFrame(err):
			return fmt.Errorf("%w: byte %d: %v", ErrCorrupt, position, err)
		case err != nil:
			return err
		}
		size = f.size
		if !yield(sc.header(f)) {
			return nil
		}
	}
}

// header describes the scanner's current batch.
func (sc *scanner) header(f frame) BatchHeader {
	b := record.Batch(sc.block[f.position-sc.start : sc.n])
	h := BatchHeader{
		BatchPosition: f.location(), First: f.base, Last: f.last, ProducerID: b.ProducerID(),
		Transactional: b.IsTransactional(), Control: b.IsControl(), Empty: b.Count() == 0,
	}
	if f.wrapper {
		h.First = -1
	}
	return h
}

// SliceContains reports whether other is a part of the slice.
func SliceContains(sl, other Slice) bool {
	sameFile := sl.file == other.file && sl.scarce == other.scarce
	startsWithin := other.Position() >= sl.Position()
	endsWithin := other.Position()+int64(other.size) <= sl.Position()+int64(sl.size)
	return sameFile && startsWithin && endsWithin
}

// SliceFrom returns the part of the slice that starts with one of its batches. The result replaces the original:
// release only one of them.
func SliceFrom(sl Slice, b BatchPosition) Slice {
	sl.size -= int(b.Position - sl.first.Position)
	sl.first = b
	return sl
}
