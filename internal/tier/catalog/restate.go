package catalog

import (
	"encoding/binary"
	"fmt"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// restatedBytes is the size at which a batch of restated segments is full.
const restatedBytes = 64 << 10

// A restatement is a batch of records that describe existing state again. A reader that lacks the state gains it, and a
// reader that has it stays unchanged, because it drops the addition of a known segment. That holds for Kafka too.
type restatement struct {
	records []record.Record
	size    int
}

func (b *restatement) full() bool { return b.size >= restatedBytes }

func (b *restatement) add(value []byte, headers ...record.Header) {
	b.records = append(b.records, record.Record{Value: value, Headers: headers})
	b.size += len(value)
	for _, h := range headers {
		b.size += len(h.Key) + len(h.Value)
	}
}

// addSegment adds the records that lead to the state of e, which is a segment of v.
func (b *restatement) addSegment(v *View, e *entry) {
	s := v.segment(e)
	s.State = remote.CopyStarted
	if e.state == remote.CopyFinished && v.covers(e) {
		// Kafka looks up an offset only in the finished segment that starts closest before it. An update would put e
		// back into that index, where it would hide the end of the longer segment.
		b.add(AppendSegment(nil, &s), record.Header{Key: extension.CoveredHeader})
		return
	}
	b.add(AppendSegment(nil, &s))
	if e.state != remote.CopyStarted {
		s.State = e.state
		b.add(AppendUpdate(nil, &s))
	}
}

// covers reports whether a finished segment has all records of e, and ends later.
func (v *View) covers(e *entry) (covered bool) {
	h := LogEpochs{Epochs: e.epochs(new([1]checkpoint.EpochEntry)), End: e.end + 1}
	v.segments.ascend(func(n *node) bool { return n.end > e.end }, func(other *entry) bool {
		covered = other.start <= e.start && other.end > e.end && h.sharedEnd(other) == e.end
		return !covered && other.start <= e.start
	})
	return covered
}

// neutralValue returns a valid value for a shard that changes no reader's state, to carry a header. It updates a segment
// of the metadata topic itself, which is never tiered.
func (r *replay) neutralValue(s *shard) []byte {
	none := remote.Segment{Topic: topic.RemoteLogMetadata, TopicID: r.topicID, ID: r.topicID, State: remote.DeleteFinished}
	for r.shardOf(none.Partition) != s {
		none.Index++
	}
	return AppendUpdate(nil, &none)
}

// applyHeaders applies the headers of a record whose value, s.decoded, has just been applied.
func (s *shard) applyHeaders(r *record.Record) error {
	for _, h := range r.Headers {
		var err error
		switch h.Key {
		case extension.CoveredHeader:
			s.decoded.kind, s.decoded.State = kindUpdate, remote.CopyFinished
			err = s.apply(&s.decoded)
		case extension.LastDeletedHeader:
			err = s.applyLastDeleted(h.Value)
		case extension.CheckpointHeader:
			err = s.applyCheckpoint(h.Value, r.Offset)
		}
		if err != nil {
			return fmt.Errorf("header %s: %w", h.Key, err)
		}
	}
	return nil
}

func (s *shard) applyLastDeleted(value []byte) error {
	var c change
	if err := c.decode(value); err != nil {
		return err
	}
	if c.kind != kindSegment {
		return fmt.Errorf("record type %d is not a segment", c.kind)
	}
	p := s.partitions[keyOf(c.Partition)]
	if p == nil {
		p = s.newPartition(c.Partition, 0)
	}
	p.recordDeleted(newEntry(&c.Segment))
	s.touch(p)
	return nil
}

// applyCheckpoint applies the last record of a checkpoint, which has the given offset.
func (s *shard) applyCheckpoint(value []byte, offset int64) error {
	if len(value) != 8 || binary.BigEndian.Uint64(value) > uint64(offset) {
		return fmt.Errorf("%x is not an earlier offset", value)
	}
	from := int64(binary.BigEndian.Uint64(value))
	if from >= s.at.missedBefore {
		s.at.checkpoint, s.at.missedBefore, s.at.skipped = from, 0, 0
	}
	return nil
}
