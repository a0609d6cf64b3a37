package producer

import (
	"fmt"

	"github.com/gregor-kafka/gregor/internal/storage/record"
)

const (
	evictedWords = 124
	evictedBytes = 1024
)

// An evictedSet describes, in constant memory, the producers that a log had to forget although they may still retry. As
// the leader, the log rejects a batch that may be such a retry, instead of writing it twice. The nil set is empty.
type evictedSet struct {
	ids       [evictedWords]uint64 // a Bloom filter
	timestamp int64                // the highest of their batches; a retry has the timestamps of its first copy
	untilMs   int64                // when all of them are idle
}

// bitsOf returns the two bits of the filter for a producer ID.
func bitsOf(id int64) [2]uint32 {
	hash := uint64(id) * 0x9e3779b97f4a7c15
	return [2]uint32{uint32(hash>>40) % (64 * evictedWords), uint32(hash>>16&0xffffff) % (64 * evictedWords)}
}

func (e *evictedSet) add(p *entry, untilMs int64) *evictedSet {
	if e == nil {
		e = &evictedSet{timestamp: -1}
	}
	for _, bit := range bitsOf(p.id) {
		e.ids[bit/64] |= 1 << (bit % 64)
	}
	for age := range p.count {
		e.timestamp = max(e.timestamp, p.batch(age).Timestamp)
	}
	if p.has(incomplete) { // the timestamps of the earlier batches are unknown, so the last arrival stands in for them
		e.timestamp = max(e.timestamp, untilMs-idleMs)
	}
	e.untilMs = max(e.untilMs, untilMs)
	return e
}

// merge adds the producers of other, to which the result does not refer.
func (e *evictedSet) merge(other *evictedSet) *evictedSet {
	if other == nil {
		return e
	}
	if e == nil {
		return new(*other)
	}
	for i, word := range other.ids {
		e.ids[i] |= word
	}
	e.timestamp = max(e.timestamp, other.timestamp)
	e.untilMs = max(e.untilMs, other.untilMs)
	return e
}

func (e *evictedSet) isOver(nowMs int64) bool { return e == nil || nowMs >= e.untilMs }

// checkEvicted returns an error if b, whose producer has no known batch, may be a retry of a batch that s has
// forgotten.
func (s *State) checkEvicted(b record.Batch, nowMs int64) error {
	e := s.evicted
	if e.isOver(nowMs) || b.BaseTimestamp() > e.timestamp { // LogAppendTime replaces only the maximum timestamp
		return nil
	}
	for _, bit := range bitsOf(b.ProducerID()) {
		if e.ids[bit/64]&(1<<(bit%64)) == 0 {
			return nil
		}
	}
	return fmt.Errorf("%w: the broker had to forget recent producers such as %d; raise its memory limit",
		ErrUnknownRetry, b.ProducerID())
}
