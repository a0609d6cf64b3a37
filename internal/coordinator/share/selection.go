package share

import (
	"fmt"
	"math"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// A selection matches the ranges that a window offers against the batches of the log.
type selection struct {
	offers    []Range // what remains of the offer
	end       int64   // of the window; records from here on are new
	records   int64   // how many more records the fetch wants
	room      int64   // how many more new records the window can hold
	exact     bool    // records and room also apply within a batch
	batchSize int64   // the length from which a range ends with its batch; 0 for none

	acquired []Range // with their new delivery counts
	skipped  []Range // offsets without a record for the group
}

// isFull reports whether no further batch is wanted.
func (s *selection) isFull() bool {
	return len(s.offers) == 0 || s.records <= 0 || s.offers[0].First >= s.end && s.room <= 0
}

// cut removes the offsets up to last from the first offer, and returns them.
func (s *selection) cut(last int64) Range {
	r := s.offers[0]
	if last >= r.Last {
		s.offers = s.offers[1:]
		return r
	}
	s.offers[0].First, r.Last = last+1, last
	return r
}

// skip selects the offered offsets up to last for archiving.
func (s *selection) skip(last int64) {
	for len(s.offers) > 0 && s.offers[0].First <= last {
		r := s.cut(last)
		if n := len(s.skipped) - 1; n >= 0 && s.skipped[n].Last+1 == r.First {
			s.skipped[n].Last = r.Last
		} else {
			s.skipped = append(s.skipped, r)
		}
	}
}

// take selects the offered offsets up to last, which is the end of a batch, and reports whether there were any.
func (s *selection) take(last int64) (taken bool) {
	for len(s.offers) > 0 && s.offers[0].First <= last && !(s.exact && s.isFull()) {
		first, upTo := s.offers[0].First, last
		isNew := first >= s.end
		if s.exact {
			upTo = first + min(last-first, s.records-1)
			if isNew {
				upTo = first + min(upTo-first, s.room-1)
			}
		}
		r := s.cut(upTo)
		r.DeliveryCount = min(r.DeliveryCount, math.MaxInt16-1) + 1
		s.records -= r.len()
		if isNew {
			s.room -= r.len()
		}
		n := len(s.acquired) - 1
		if n >= 0 && s.acquired[n].Last+1 == r.First && s.acquired[n].DeliveryCount == r.DeliveryCount &&
			(taken || s.batchSize <= 0 || s.acquired[n].len() < s.batchSize) {
			s.acquired[n].Last = r.Last
		} else {
			s.acquired = append(s.acquired, r)
		}
		taken = true
	}
	return taken
}

// scan selects from the batches of a read whose offsets end at limit. It takes over the read's slice, and returns the
// part from the first to the last batch that has selected records.
//
// Offsets that compaction has left without a batch are skipped, and so are aborted transactions. As in Kafka,
// transaction markers and the holes inside a batch are acquired, and clients acknowledge them as gaps.
func (s *selection) scan(read commitlog.ReadResult, limit int64) (segment.Slice, error) {
	var from segment.BatchPosition
	to, previous, misplaced := int64(0), int64(-1), false
	err := segment.SliceHeaders(read.Slice, func(h segment.BatchHeader) bool {
		if misplaced = h.Last <= previous || h.Last >= limit; misplaced {
			return false
		}
		previous = h.Last
		s.skip(h.First - 1)
		if h.Empty || isAborted(&h, read.Aborted) {
			s.skip(h.Last)
		} else if s.take(h.Last) {
			if to == 0 {
				from = h.BatchPosition
			}
			to = h.Position + int64(h.Size)
		}
		return !s.isFull()
	})
	if misplaced { // the checksum does not cover offsets, so no gap in this read can be trusted
		s.acquired, s.skipped = s.acquired[:0], s.skipped[:0]
		to, err = 0, fmt.Errorf("%w: the batch after offset %d has offsets that are out of order", record.ErrCorrupt, previous)
	}
	if to == 0 {
		read.Slice.Release()
		return segment.Slice{}, err
	}
	return segment.SliceFrom(read.Slice, from).Cut(int(to - from.Position)), nil // the next fetch meets the error, if there was one
}

// seekBatchesMin is the number of batches from which seek costs less than scan.
const seekBatchesMin = 6

// seek is like scan, but finds the last batch in the log's index instead of reading all headers before it. That is
// possible for new records of a log without compaction, if no transaction has to be skipped. Otherwise it changes
// nothing and reports false.
func (s *selection) seek(log *commitlog.Log, read commitlog.ReadResult, limit int64) (segment.Slice, bool) {
	first, wanted, all := s.offers[0].First, min(s.records, s.room), read.Slice
	if first < s.end || all.First().BaseOffset > first || all.Size() < seekBatchesMin*all.First().Size ||
		s.batchSize > 0 && s.batchSize < wanted || len(read.Aborted) > 0 || log.Config().Compact {
		return segment.Slice{}, false
	}
	target := first + min(wanted, limit-first) - 1
	tail, err := log.Read(target, 0, commitlog.ReadUncommitted, segment.WholeFirst)
	defer tail.Slice.Release()
	if err != nil || !segment.SliceContains(all, tail.Slice) {
		return segment.Slice{}, false
	}
	last := segment.BatchHeader{Last: -1}
	err = segment.SliceHeaders(tail.Slice, func(h segment.BatchHeader) bool { last = h; return false })
	if err != nil || last.First > target || last.Last < target || last.Last >= limit {
		return segment.Slice{}, false
	}
	if last.Empty {
		return segment.Slice{}, false // it can span a billion offsets, which a client would acknowledge one by one
	}
	s.take(last.Last)
	return all.Cut(int(last.Position-all.Position()) + last.Size), true
}

func isAborted(h *segment.BatchHeader, aborted []segment.AbortedTxn) bool {
	return h.Transactional && !h.Control && slices.ContainsFunc(aborted, func(t segment.AbortedTxn) bool {
		return t.ProducerID == h.ProducerID && t.FirstOffset <= h.Last && h.Last <= t.LastOffset
	})
}
