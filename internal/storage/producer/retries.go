package producer

import (
	"fmt"
	"math"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// This file recognizes a retry whose first copy the state does not have. A snapshot has only the newest batch of a
// producer, trim drops the older ones, and a snapshot lacks the producers that were evicted. In each case the copy is
// still in the log.

const (
	// nearBytes is how much of the log is read first. Batches that were in flight together are usually close.
	nearBytes = 256 << 10

	// searchedSegmentsMax limits the segments whose time indexes a search for one batch opens.
	searchedSegmentsMax = 64
)

// A Search has what FindRetried needs of the log.
type Search struct {
	Segments  []*segment.Segment
	Compacted bool  // batches can be missing anywhere in the log
	StartedMs int64 // when the broker started
	Now       func() time.Time
}

// FindRetried is like Duplicate, but also looks in the log. Its error matches ErrUnknownRetry if b must be rejected.
func (s *State) FindRetried(b record.Batch, in Search) (first BatchInfo, found bool, err error) {
	if first, found = s.Duplicate(b); found {
		return first, true, nil
	}
	p := s.producers[b.ProducerID()]
	switch {
	case p == nil && in.mayRetryEarlierProcess(b):
		return findByTimestamp(b, in.Segments, s.End)
	case p == nil || !p.mayLack(b):
		return first, false, nil
	}
	if !p.has(searched) {
		first, found, err = s.searchOlder(p, b, in)
		if found || err != nil || !p.mayLack(b) {
			return first, found, err
		}
		p.flags |= searched // further retries must not read the log again
	}
	// After ErrOutOfOrderSequence, a client would send the records again in a new epoch. It gets that error in the end,
	// because some clients retry for ever.
	if isRecent := in.Now().UnixMilli()-p.lastSeen() < idleMs; isRecent {
		err = fmt.Errorf("%w: the first copy of the batch of producer %d with sequence %d was not found",
			ErrUnknownRetry, p.id, b.BaseSequence())
	}
	return first, false, err
}

// mayRetryEarlierProcess reports whether the batch of an unknown producer may have been written shortly before the
// broker started. A transactional producer is not evicted while it can retry.
func (in Search) mayRetryEarlierProcess(b record.Batch) bool {
	created := b.MaxTimestamp()
	return created < in.StartedMs && !b.IsTransactional() && in.Now().UnixMilli()-created < idleMs
}

// mayLack reports whether b may be a retry of one of the producer's last five batches that the entry does not have.
func (p *entry) mayLack(b record.Batch) bool {
	isPartial := p.has(incomplete) && p.count < batchesKept
	hasBatchOfEpoch := p.count > 0 && p.epoch == b.ProducerEpoch()
	if !isPartial || !hasBatchOfEpoch {
		return false
	}
	distance := (p.batch(p.count-1).firstSequence() - b.BaseSequence()) & math.MaxInt32 // sequences wrap around
	isEarlier := distance > 0 && distance < math.MaxInt32/2
	return isEarlier && p.checkSequence(b) != nil
}

// searchOlder looks for b before the known batches of p, and completes the entry with those that it passes.
func (s *State) searchOlder(p *entry, b record.Batch, in Search) (first BatchInfo, found bool, err error) {
	if s.snapshotEnd > 0 { // after a restart many producers retry, and this serves them all
		err = s.loadRecent(in.Segments)
	}
	for _, size := range []int64{nearBytes, recentBytes} {
		if err == nil && p.mayLack(b) {
			err = s.complete(p, in, size)
		}
	}
	first, found = s.Duplicate(b)
	if found || err != nil || !p.mayLack(b) {
		return first, found, err
	}
	return findByTimestamp(b, in.Segments, p.batch(p.count-1).FirstOffset())
}

// complete adds the batches that p has in size bytes of the log before its known ones, and notices if it never had
// others.
func (s *State) complete(p *entry, in Search, size int64) error {
	known := p.count
	end := p.batch(known - 1).FirstOffset()
	from, earlier, err := s.loadOlder(in.Segments, end, size, func(id int64) bool { return id == p.id })
	if err != nil || in.Compacted { // in a compacted log, a missing batch does not show that there was none
		return err
	}
	followsUnrelatedBatch := earlier.producers[p.id] != nil && p.count == known
	if followsUnrelatedBatch || from == 0 {
		p.flags &^= incomplete
	}
	return nil
}

// findByTimestamp looks for the first copy of b below the offset end. That copy has the timestamps of b, or a later
// append time, so it follows the first record that is as new. It is usually close to that record, however old it is.
func findByTimestamp(b record.Batch, segments []*segment.Segment, end int64) (first BatchInfo, found bool, err error) {
	segments = segments[:segment.Floor(segments, end-1)+1]
	segments = segments[max(len(segments)-searchedSegmentsMax, 0):]
	from := int64(-1)
	remaining := int64(recentBytes)
	for _, in := range segments {
		if from < 0 {
			t, ok, err := in.OffsetByTimestamp(b.MaxTimestamp(), in.BaseOffset())
			if err := segment.IgnoreCorrupt(err); err != nil {
				return first, false, err
			}
			if !ok {
				continue
			}
			from = t.Offset
		}
		position, err := positionOf(in, max(from, in.BaseOffset()))
		if err != nil {
			return first, false, err
		}
		isDone := false
		err = Walk(in, position, func(at segment.Located) bool {
			c := at.Batch
			remaining -= int64(len(c))
			if c.BaseOffset() < end && isCopy(c, b) {
				first = batchInfoOf(c)
				found = true
			}
			isDone = found || remaining <= 0 || c.NextOffset() >= end
			return !isDone
		}, func(segment.Damage) error { return nil })
		if isDone || err != nil {
			return first, found, err
		}
	}
	return first, false, nil
}

// isCopy reports whether a batch of the log is the first copy of b.
func isCopy(stored, b record.Batch) bool {
	sameProducer := stored.ProducerID() == b.ProducerID() && stored.ProducerEpoch() == b.ProducerEpoch()
	if !sameProducer || stored.IsControl() {
		return false
	}
	sameSequences := stored.BaseSequence() == b.BaseSequence() && stored.LastSequence() == b.LastSequence()
	// A producer that has expired may use its sequences again.
	return sameSequences && stored.BaseTimestamp() == b.BaseTimestamp()
}
