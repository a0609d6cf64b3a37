package compaction

import (
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// An output writes the surviving batches of a group of segments to a .cleaned segment, or to several if they do not fit
// into one. It buffers batches so that writes are large.
type output struct {
	log      *commitlog.Log
	segments []*segment.Segment
	aborted  []segment.AbortedTxn  // entries for the transaction indexes, ordered by marker offset
	used     func(bytes int) error // called with the size of each write

	buf     []byte // batches that are not written yet
	bufSize int    // size at which buf is flushed
	last    int64  // last offset in buf

	// The pending run is chunk[start:end]: consecutive unchanged batches that have not been copied or written yet.
	chunk      []byte
	start, end int
	runLast    int64
}

// directRun is the minimum size of a run that is written directly instead of being copied to the buffer.
const directRun = 64 << 10

// begin starts a new output segment.
func (o *output) begin(base int64) error {
	s, err := o.log.CreateCleaned(base)
	if err == nil {
		o.segments = append(o.segments, s)
	}
	return err
}

// keep appends the unchanged batch chunk[at:at+size]. The caller must not modify chunk until it has called endRun.
func (o *output) keep(chunk []byte, at, size int, last int64) error {
	continuesRun := o.start < o.end && o.end == at
	if !continuesRun {
		if err := o.endRun(); err != nil {
			return err
		}
		o.chunk = chunk
		o.start = at
	}
	o.end = at + size
	o.runLast = last
	return nil
}

// endRun writes or buffers the pending run and releases its chunk.
func (o *output) endRun() error {
	run := o.chunk[o.start:o.end]
	o.chunk = nil
	o.start = 0
	o.end = 0
	if len(run) < directRun {
		o.buf = append(o.buf, run...)
		return o.wrote(o.runLast, len(run))
	}
	// The buffered batches have lower offsets than the run.
	if err := o.flush(); err != nil {
		return err
	}
	return o.write(run, o.runLast)
}

// rebuild appends a new batch, which make encodes directly into the buffer.
func (o *output) rebuild(last int64, make func(dst []byte) ([]byte, error)) error {
	if err := o.endRun(); err != nil {
		return err
	}
	before := len(o.buf)
	buf, err := make(o.buf)
	if err != nil {
		return err
	}
	o.buf = buf
	return o.wrote(last, len(buf)-before)
}

// wrote accounts for size bytes that were appended to the buffer, and flushes the buffer if it is full.
func (o *output) wrote(last int64, size int) error {
	if size > 0 {
		o.last = last
	}
	if len(o.buf) < o.bufSize {
		return nil
	}
	return o.flush()
}

// flush writes the buffered batches.
func (o *output) flush() error {
	err := o.write(o.buf, o.last)
	o.buf = o.buf[:0]
	if cap(o.buf) > 4*o.bufSize {
		o.buf = nil // one large batch must not hold its memory for the rest of the cleaning
	}
	return err
}

// write appends whole batches to the last output segment, and starts another segment if they do not fit. That can
// happen to a segment of the maximum size, because batches with tombstones grow slightly when they get a delete
// horizon.
func (o *output) write(set []byte, last int64) error {
	if o.fits(len(set), last) {
		return o.append(set)
	}
	for b, err := range record.Batches(set) {
		if err != nil {
			return err
		}
		if !o.fits(len(b), b.LastOffset()) {
			base, err := b.FirstOffset()
			if err == nil {
				err = o.begin(base)
			}
			if err != nil {
				return err
			}
		}
		if err := o.append(b); err != nil {
			return err
		}
	}
	return nil
}

// fits reports whether the index of the last output segment can address size more bytes that end at the offset last.
// The limit is not segment.bytes, which only decides how segments are grouped.
func (o *output) fits(size int, last int64) bool {
	s := o.segments[len(o.segments)-1]
	return s.Size()+int64(size) <= math.MaxInt32 && last-s.BaseOffset() <= math.MaxInt32
}

func (o *output) append(set []byte) error {
	if len(set) == 0 {
		return nil
	}
	if err := o.segments[len(o.segments)-1].Append(set); err != nil {
		return err
	}
	return o.used(len(set))
}

// finish writes the remaining data and syncs the output. It gives the files the modification time of the newest source
// segment, because retention uses that time for records without timestamps.
func (o *output) finish(modified time.Time) error {
	err := o.endRun()
	if err == nil {
		err = o.flush()
	}
	if err != nil {
		return err
	}
	if err := o.indexAborted(); err != nil {
		return err
	}
	for _, s := range o.segments {
		if err := s.Seal(); err != nil {
			return err
		}
		if err := s.Flush(); err != nil {
			return err
		}
		if err := s.SetModTime(modified); err != nil {
			return err
		}
	}
	return nil
}

// checkWritten checks that no surviving batch is only in memory.
func (o *output) checkWritten() error {
	if pending := len(o.buf) + o.end - o.start; pending > 0 {
		return fmt.Errorf("%d bytes of surviving batches are not in the cleaned segments", pending)
	}
	return nil
}

// indexAborted writes the transaction indexes. Each entry goes to the segment that holds its abort marker.
func (o *output) indexAborted() error {
	i := 0
	for _, a := range o.aborted {
		for i+1 < len(o.segments) && o.segments[i+1].BaseOffset() <= a.LastOffset {
			i++
		}
		if err := o.segments[i].AppendAborted(a); err != nil {
			return err
		}
	}
	return nil
}

// discard removes the output segments.
func (o *output) discard() error {
	var err error
	for _, s := range o.segments {
		err = errors.Join(err, s.Remove())
	}
	o.segments = nil
	return err
}
