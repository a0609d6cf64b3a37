package segment

import (
	"io"

	"github.com/gregor-kafka/gregor/internal/storage/diskqueue"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/vfs"
)

// blockSize is the size of the read at an index entry. With an entry every 4 KiB, that read nearly always contains the
// wanted batch.
const blockSize = 16 << 10

// A scanner reads batch headers in file order. It reads whole blocks, but only a single header after a batch that is
// larger than a block. It does not allocate. The caller must call release when done.
type scanner struct {
	file  vfs.File
	limit int64 // position that is treated as the end of the file
	block *[blockSize]byte
	start int64 // position of the first byte in block
	n     int   // bytes in block
	large bool  // the last batch was larger than a block

	recent     *openFile      // file again, if its recent bytes may stand in for it; otherwise nil
	quarantine *corruptRanges // ranges to step over, or nil
}

func (s *Segment) scanner(f vfs.File) scanner {
	return scanner{file: f, limit: s.size.Load(), quarantine: s.health.quarantine.Load()}
}

// lookupScanner returns a scanner for the reads of clients, as opposed to checks of the file.
func (s *Segment) lookupScanner(f *openFile) scanner {
	sc := s.scanner(f)
	sc.recent = f
	return sc
}

func (sc *scanner) buffer() []byte {
	if sc.block == nil {
		sc.block = blocks.Get().(*[blockSize]byte)
	}
	return sc.block[:]
}

func (sc *scanner) release() {
	if sc.block != nil {
		blocks.Put(sc.block)
		sc.block = nil
	}
}

// at returns the frame at position. The error is io.EOF at the limit, errTorn if the batch extends past the limit, a
// frameError if the header is invalid, or an I/O error.
func (sc *scanner) at(position int64) (frame, error) {
	left := sc.limit - position
	if left <= 0 {
		return frame{}, io.EOF
	}
	if sc.quarantine != nil {
		if d, ok := sc.quarantine.at(position); ok {
			return d.frame(), nil
		}
	}
	head := min(left, record.HeaderSize)
	if position < sc.start || position+head > sc.start+int64(sc.n) {
		if err := sc.fill(position, left); err != nil {
			return frame{}, err
		}
	}
	f, err := parseFrame(sc.block[position-sc.start:sc.n], position, left)
	sc.large = f.size > blockSize
	return f, err
}

func (sc *scanner) fill(position, left int64) error {
	want := min(left, blockSize)
	if sc.large {
		want = min(left, record.HeaderSize)
	}
	if sc.recent != nil && sc.recent.readRecent(position, int(want), sc.buffer) {
		sc.start = position
		sc.n = int(want)
		return nil
	}
	read := diskqueue.BeginRead(sc.file, position, want, sc.release)
	n, err := read.Finish(sc.buffer()[:want], position)
	sc.start = position
	sc.n = n
	if int64(n) < want {
		if err == io.EOF { // the file was truncated after limit was set
			return errTorn
		}
		return err
	}
	return nil
}
