package commitlog

import (
	"errors"
	"fmt"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/storage/txnindex"
)

// A ReadResult is a range of the log. Its Slice is a view of a file, which the caller must release after sending it.
// The first batch may start below the requested offset, and clients skip the extra records. The Slice also reports
// whether the byte limit cut that batch short.
type ReadResult struct {
	Slice   segment.Slice // may be empty
	Offsets *Offsets      // the snapshot of the log that the read used

	// Aborted lists, for ReadCommitted, the aborted transactions that have records in the slice. It may include others.
	Aborted []segment.AbortedTxn

	// Full means that the slice has records, and that no append would make it longer: it ends at the byte limit, at the
	// end of a sealed segment, or before a corrupt range.
	Full bool
}

// Read returns at most maxBytes, starting with the batch that contains start, or with the next batch after a gap, and
// ending before the isolation's limit. WholeFirst lets the first batch exceed maxBytes. At or above the limit the slice
// is empty. Outside the log the error matches ErrOffsetOutOfRange. Below the local start it is ErrOffsetRemote. In both
// cases the result still has Offsets. Read takes no lock, except briefly to verify a transaction index.
func (l *Log) Read(start int64, maxBytes int, upTo Isolation, first segment.FirstBatch) (ReadResult, error) {
	return l.readWith(start, maxBytes, upTo, first, txnindex.ScanPolicy{})
}

// ErrNotReady means that a read must first scan a large part of the log. PrepareRead does that.
var ErrNotReady = txnindex.ErrNotReady

// TryRead is like Read, but returns an error that matches ErrNotReady instead of starting or waiting for a long scan.
func (l *Log) TryRead(start int64, maxBytes int, upTo Isolation, first segment.FirstBatch) (ReadResult, error) {
	return l.readWith(start, maxBytes, upTo, first, txnindex.ScanPolicy{Short: true})
}

// PrepareRead runs the scans that a read needs, and returns the read's error. ready is false if TryRead still returns
// ErrNotReady. pace is called with the number of bytes that a scan has read. It must not sleep, and once it has
// returned an error to stop the scan, it must keep doing so.
func (l *Log) PrepareRead(
	start int64,
	maxBytes int,
	upTo Isolation,
	first segment.FirstBatch,
	pace func(bytes int) error,
) (ready bool, err error) {
	r, err := l.readWith(start, maxBytes, upTo, first, txnindex.ScanPolicy{Pace: pace})
	r.Slice.Release()
	r, again := l.TryRead(start, maxBytes, upTo, first)
	r.Slice.Release()
	return !errors.Is(again, ErrNotReady), err
}

func (l *Log) readWith(
	start int64,
	maxBytes int,
	upTo Isolation,
	first segment.FirstBatch,
	scan txnindex.ScanPolicy,
) (r ReadResult, err error) {
	for {
		o := l.offsets.Load()
		r.Offsets = o
		if err = l.read(&r, start, maxBytes, upTo, first, scan); err != nil {
			l.readFailed(err)
		}
		switch {
		case err == nil:
			return r, nil
		case l.offsets.Load() == o: // the log is unchanged, so another attempt would fail in the same way
			return r, err
		case errors.Is(err, ErrNotReady): // only PrepareRead helps
			return r, err
		case scan.Pace != nil && scan.Pace(0) != nil: // the caller has stopped the scan
			return r, err
		}
		r = ReadResult{} // a truncation or a deletion may have removed the file, so try again
	}
}

// read fills in r, in which only Offsets is set.
func (l *Log) read(
	r *ReadResult,
	start int64,
	maxBytes int,
	upTo Isolation,
	first segment.FirstBatch,
	scan txnindex.ScanPolicy,
) error {
	o := r.Offsets
	if start < o.LogStart || start > o.End {
		return ErrOffsetOutOfRange
	}
	limit := o.limit(upTo)
	if start >= limit.Offset {
		return nil
	}
	if start < o.segments[0].BaseOffset() {
		return ErrOffsetRemote
	}
	if maxBytes == 0 && first == segment.CutFirst { // the response is full, so a lookup would be wasted
		return nil
	}
	limit, err := l.locate(o, limit, scan)
	if err != nil {
		return err
	}
	for i := max(0, o.floor(start)); i < len(o.segments); i++ {
		s := o.segments[i]
		end := limit.Position
		if s != limit.Segment {
			if s.BaseOffset() > limit.Segment.BaseOffset() { // the whole segment is beyond the limit
				break
			}
			end = s.Size() // a sealed segment does not grow
		}
		if err := prepareIndexes(s, start, scan); err != nil {
			return fmt.Errorf("%v: %w", l.partition, err)
		}
		r.Slice, err = s.Read(start, maxBytes, end, first)
		if err == segment.ErrNotFound { // start is in a gap at the end of the segment
			continue
		}
		if err != nil {
			return fmt.Errorf("%v: %w", l.partition, err)
		}
		if r.Slice.Size() == 0 { // even an empty slice holds a reference to its file
			r.Slice.Release()
			r.Slice = segment.Slice{}
			return nil
		}
		if upTo == ReadCommitted {
			err = l.addTransactions(i, start, r, scan)
		}
		endsEarly := r.Slice.Position()+int64(r.Slice.Size()) < end
		r.Full = s != limit.Segment || endsEarly
		return err
	}
	return nil
}

// locate looks up the file position of a limit if it is unknown or refers to a replaced segment. A limit inside a batch
// gets the position of that batch.
func (l *Log) locate(o *Offsets, limit segment.Place, scan txnindex.ScanPolicy) (segment.Place, error) {
	// This is the usual case, and needs no search.
	if s := limit.Segment; s == o.active() && s.BaseOffset() <= limit.Offset {
		return limit, nil
	}
	floor := max(0, o.floor(limit.Offset))
	if s := limit.Segment; s != nil {
		// The position is valid while its segment is in the log. A limit at a base offset may have been stored as the
		// end of the previous segment.
		inPrevious := floor > 0 && s == o.segments[floor-1]
		if s == o.segments[floor] || inPrevious {
			return limit, nil
		}
	}
	for i := floor; i < len(o.segments); i++ {
		if err := prepareIndexes(o.segments[i], limit.Offset, scan); err != nil {
			return limit, fmt.Errorf("%v: %w", l.partition, err)
		}
		p, ok, err := o.segments[i].Translate(limit.Offset, 0)
		if err != nil {
			return limit, fmt.Errorf("%v: %w", l.partition, err)
		}
		// The active segment may have grown since o was published, and a reader must stay within o.
		inSnapshot := i < len(o.segments)-1 || p.Position < o.end.Position
		if ok && inSnapshot {
			return segment.Place{Offset: limit.Offset, Segment: o.segments[i], Position: p.Position}, nil
		}
	}
	return o.end, nil // all batches are below the limit
}

// errUndecided is the cause of the error for records whose transaction has an unknown outcome.
var errUndecided = errors.New("transaction is undecided: its marker is corrupt or lost")

// addTransactions sets r.Aborted for a slice that was read from offset start of segment i, and ends the slice before
// the first record of an undecided transaction. If the slice starts with such a record, the read fails as if the record
// were corrupt.
//
// A consumer is not told where an aborted transaction ends, and skips the producer's records until it reads the marker.
// So the list omits transactions that end before the slice, and the slice ends where a marker is lost.
func (l *Log) addTransactions(i int, start int64, r *ReadResult, scan txnindex.ScanPolicy) error {
	o := r.Offsets
	aborted, ok := l.txns.LookAhead(o.segments, i, r.Slice)
	if l.txns.WantsVerification() {
		l.MarkChanged() // so that the periodic task calls VerifyTxnIndexes
	}
	if ok {
		r.Aborted = aborted
		return nil
	}
	s := o.segments[i]
	upper, ok := s.UpperBound(r.Slice.Position(), r.Slice.Size())
	switch {
	case ok:
	case i+1 < len(o.segments):
		upper = o.segments[i+1].BaseOffset()
	default:
		upper = o.End
	}
	first := max(start, r.Slice.First().BaseOffset)
	q := txnindex.Query{
		Segments:   o.segments,
		LastStable: o.LastStable,
		First:      i,
		Last:       i,
		Start:      first,
		End:        upper,
		Scan:       scan,
	}
	aborted, undecided, err := l.txns.Lookup((*txnLog)(l), &q)
	if err == nil && len(undecided) > 0 {
		r.Slice, err = endBeforeUndecided(s, r.Slice, start, undecided)
	}
	// Without the abort marker, a consumer would also skip the producer's later records in the same response.
	if lost := l.txns.Recorded().AbortsEndingIn(first, upper); err == nil && len(lost) > 0 {
		r.Slice, err = endAfterOffset(s, r.Slice, lost[0].LastOffset)
	}
	if err != nil {
		r.Slice.Release()
		r.Slice = segment.Slice{}
		return fmt.Errorf("%v: %w", l.partition, err)
	}
	r.Aborted = aborted
	return nil
}

// endBeforeUndecided ends a slice that was read from offset start before the first batch of an undecided transaction.
// If that is the first batch of the slice, it returns a *segment.CorruptError.
func endBeforeUndecided(
	s *segment.Segment,
	slice segment.Slice,
	start int64,
	undecided []UndecidedTxn,
) (segment.Slice, error) {
	first := segment.Header{Position: -1}
	err := s.Headers(slice.Position(), slice.Position()+int64(slice.Size()), func(h segment.Header) bool {
		hasTxnRecords := h.Transactional && !h.Control
		containsBatch := func(u UndecidedTxn) bool {
			return u.ProducerID == h.ProducerID && h.First >= u.FirstOffset && h.First < u.EndOffset
		}
		if hasTxnRecords && h.Last >= start && slices.ContainsFunc(undecided, containsBatch) {
			first = h
		}
		return first.Position < 0
	})
	switch {
	case err != nil || first.Position < 0:
		return slice, err
	case first.Position == slice.Position(): // with an empty slice, the consumer would wait forever without an error
		return slice, &segment.CorruptError{
			Path:     s.Path(segment.LogFile),
			Position: first.Position,
			Offset:   first.First,
			Err:      errUndecided,
			End:      first.Last + 1,
		}
	}
	return slice.Cut(int(first.Position - slice.Position())), nil
}

// endAfterOffset removes the batches that start above an offset from the slice.
func endAfterOffset(s *segment.Segment, slice segment.Slice, offset int64) (segment.Slice, error) {
	size := slice.Size()
	err := s.Headers(slice.Position(), slice.Position()+int64(size), func(h segment.Header) bool {
		if h.First > offset {
			size = int(h.Position - slice.Position())
		}
		return h.First <= offset
	})
	return slice.Cut(size), err
}

// prepareIndexes runs before a read looks up offset in s. It returns ErrNotReady if the lookup would wait for a rebuild
// of the indexes, and scan does not allow that.
func prepareIndexes(s *segment.Segment, offset int64, scan txnindex.ScanPolicy) error {
	switch {
	case scan.Short && s.NeedsRebuild(offset):
		return ErrNotReady
	case scan.Pace != nil:
		return s.RebuildMissingIndexes(scan.Pace)
	}
	return nil
}
