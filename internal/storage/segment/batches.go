package segment

import (
	"io"
	"iter"

	"github.com/gregor-kafka/gregor/internal/storage/diskqueue"
	"github.com/gregor-kafka/gregor/internal/storage/record"
)

const (
	// chunkSize is the size of each read in a sequential scan.
	chunkSize = 128 << 10

	// hugeBatch is the batch size from which the checksum is verified in chunks before a buffer is allocated, because
	// such a large length field is usually corrupt.
	hugeBatch = 8 << 20
)

// A Located is a batch and its byte position in the .log file. The batch is valid until the next step of the iteration.
type Located struct {
	Batch    record.Batch
	Position int64
}

// Batches yields the batches that start in the byte range [from, to). Both positions must be batch boundaries.
// Quarantined ranges are skipped. Only framing is checked; use record.Batch.Verify for checksums.
//
// An error ends the iteration. It is an I/O error, or a *CorruptError whose position is the end of the last valid
// batch. All batches share one buffer, which grows for large batches.
func (s *Segment) Batches(from, to int64) iter.Seq2[Located, error] {
	return func(yield func(Located, error) bool) {
		f, err := s.log.acquire()
		if err != nil {
			yield(Located{}, err)
			return
		}
		defer f.release()
		r := newBatchReader(&s.files, s.health.quarantine.Load(), f, from, min(to, s.size.Load()))
		defer r.release()
		for checked := int64(-1); ; {
			b, err := r.next()
			if err == io.EOF {
				return
			}
			if err != nil && isCorruption(err) && r.position > checked {
				checked = r.position
				s.quarantineNear(f, r.last+1, r.quarantine)
			}
			if err != nil && s.health.handleCorruption(&s.files, f, err, r.quarantine) {
				r.quarantine = s.health.quarantine.Load()
				continue
			}
			if !yield(b, err) || err != nil {
				return
			}
		}
	}
}

// A batchReader reads batches sequentially.
type batchReader struct {
	files      *fileSet
	file       *openFile
	position   int64 // of the next batch
	frame      frame // of the batch that next returned last
	limit      int64
	last       int64 // last offset of the previous batch, or base - 1
	quarantine *corruptRanges
	pace       func(bytes int) error // nil, or called before each read

	chunk []byte // from getChunk; nil before the first read, and while fill waits for a thread
	start int64  // position of the first byte in chunk
	n     int    // bytes in chunk
}

// newBatchReader returns a reader for the byte range [from, to) that skips the ranges in quarantine, which may be nil.
func newBatchReader(files *fileSet, quarantine *corruptRanges, f *openFile, from, to int64) *batchReader {
	return &batchReader{files: files, file: f, position: from, limit: to, last: files.base - 1, quarantine: quarantine}
}

// release frees the buffer. A later read takes a new one.
func (r *batchReader) release() {
	putChunk(r.chunk)
	r.chunk = nil
	r.n = 0
}

// next returns the next batch, or io.EOF at the limit. It skips quarantined ranges. After an invalid batch the reader's
// position is still the start of that batch.
func (r *batchReader) next() (Located, error) {
	if r.quarantine != nil {
		for d, ok := r.quarantine.at(r.position); ok; d, ok = r.quarantine.at(r.position) {
			r.position = d.end()
			r.last = d.End - 1
		}
	}
	left := r.limit - r.position
	if left <= 0 {
		return Located{}, io.EOF
	}
	head, err := r.bytes(min(left, record.HeaderSize))
	if err != nil {
		return Located{}, err
	}
	f, err := parseFrame(head, r.position, left)
	if err != nil {
		return Located{}, r.corrupt(err)
	}
	if f.size >= hugeBatch {
		if err := r.verifyHuge(f); err != nil {
			return Located{}, err
		}
	}
	b, err := r.bytes(int64(f.size))
	if err != nil {
		return Located{}, err
	}
	l := Located{Batch: record.Batch(b[:f.size:f.size]), Position: r.position}
	r.frame = f
	r.position = f.end()
	r.last = f.last
	return l, nil
}

func (r *batchReader) corrupt(err error) error {
	return r.files.corrupt(r.position, r.last+1, err)
}

// bytes returns at least n bytes from the reader's position. The caller ensures that n bytes remain before the limit.
func (r *batchReader) bytes(n int64) ([]byte, error) {
	have := r.buffered()
	if n <= int64(len(have)) {
		return have, nil
	}
	err := r.fill(max(n, min(r.limit-r.position, chunkSize)))
	return r.chunk[:r.n], err
}

// fill makes the chunk hold size bytes from the reader's position. It keeps those that are buffered, unless it has to
// wait for a thread.
func (r *batchReader) fill(size int64) error {
	if r.pace != nil {
		if err := r.pace(int(size) - len(r.buffered())); err != nil {
			return err
		}
	}
	read := diskqueue.BeginRead(r.file, r.position, size, r.release)
	kept := r.rebase(size)
	n, err := read.Finish(r.chunk[kept:size], r.position+int64(kept))
	if kept+n == int(size) {
		r.n = int(size)
		return nil
	}
	if err == io.EOF { // the file was truncated concurrently
		return r.corrupt(errTorn)
	}
	return err
}

// rebase moves the buffered bytes to the start of a chunk of at least size bytes, and returns their number. The chunk
// then counts as empty.
func (r *batchReader) rebase(size int64) (kept int) {
	have := r.buffered()
	if size > int64(len(r.chunk)) {
		defer putChunk(r.chunk)
		r.chunk = getChunk(size)
	}
	r.start = r.position
	r.n = 0
	return copy(r.chunk, have)
}

// buffered returns the bytes of the chunk from the reader's position onward.
func (r *batchReader) buffered() []byte {
	skip := r.position - r.start
	if skip < 0 || skip >= int64(r.n) {
		return nil
	}
	return r.chunk[skip:r.n]
}

// readFull fills b from a position before the limit. A short read means that the file was truncated concurrently, and
// is reported as an incomplete batch.
func (r *batchReader) readFull(b []byte, position int64) error {
	if r.pace != nil {
		if err := r.pace(len(b)); err != nil {
			return err
		}
	}
	n, err := r.file.ReadAt(b, position)
	if n == len(b) {
		return nil
	}
	if err == io.EOF {
		return r.corrupt(errTorn)
	}
	return err
}

// onlyWriter hides other methods from io.CopyBuffer, so that it uses its buffer.
type onlyWriter struct{ io.Writer }

// firstRecord returns the first record from the reader's position onward whose timestamp and offset are at least
// timestamp and start. Batches that cannot contain such a record are not decompressed.
func (r *batchReader) firstRecord(timestamp, start int64) (t TimestampOffset, ok bool, err error) {
	for {
		l, err := r.next()
		if err == io.EOF {
			return t, false, nil
		}
		if err != nil {
			return t, false, err
		}
		if l.Batch.MaxTimestamp() < timestamp || l.Batch.LastOffset() < start {
			continue
		}
		t, ok, err = firstInBatch(l.Batch, timestamp, start)
		if err != nil {
			return t, false, r.files.corrupt(l.Position, l.Batch.BaseOffset(), err)
		}
		if ok {
			return t, true, nil
		}
	}
}

func firstInBatch(b record.Batch, timestamp, start int64) (TimestampOffset, bool, error) {
	var r record.Reader
	r.Open(b)
	defer r.Close()
	for r.Next() {
		if r.Timestamp >= timestamp && r.Offset >= start {
			return TimestampOffset{r.Timestamp, r.Offset, b.LeaderEpoch()}, true, nil
		}
	}
	return TimestampOffset{}, false, r.Err()
}
