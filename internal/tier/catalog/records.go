package catalog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"math/bits"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/bytereader"
)

// A value of __remote_log_metadata starts with three unsigned varints: the frame version, the kind and the record
// version. The fields follow in Kafka's flexible encoding (Kafka class RemoteLogMetadataSerde).
const (
	frameVersion = 1

	kindSegment           = 0
	kindUpdate            = 1
	kindPartitionDeletion = 2

	partitionDeletionFinished = 2 // the last state of kindPartitionDeletion
	tagTxnIndexEmpty          = 0
)

// A change is a decoded record. An update has only the partition, ID, BrokerID, EventTimestamp, Custom and State.
type change struct {
	kind uint64
	remote.Segment
}

// AppendSegment appends the value of the record that adds s (RemoteLogSegmentMetadataRecord).
func AppendSegment(dst []byte, s *remote.Segment) []byte {
	dst = appendSegmentID(append(dst, frameVersion, kindSegment, 0), s)
	dst = appendInt64(appendInt64(dst, s.Start), s.End)
	dst = appendInt32(dst, s.BrokerID)
	dst = appendInt64(appendInt64(dst, s.MaxTimestamp), s.EventTimestamp)
	dst = binary.AppendUvarint(dst, uint64(len(s.Epochs))+1)
	for _, e := range s.Epochs {
		dst = append(appendInt64(appendInt32(dst, e.Epoch), e.StartOffset), 0)
	}
	dst = append(appendNullable(appendInt32(dst, int32(s.Size)), s.Custom), byte(s.State))
	if s.TxnIndexEmpty {
		return append(dst, 1, tagTxnIndexEmpty, 1, 1)
	}
	return append(dst, 0)
}

// AppendUpdate appends the value of the record that moves s to s.State (RemoteLogSegmentMetadataUpdateRecord).
func AppendUpdate(dst []byte, s *remote.Segment) []byte {
	dst = appendSegmentID(append(dst, frameVersion, kindUpdate, 0), s)
	dst = appendInt64(appendInt32(dst, s.BrokerID), s.EventTimestamp)
	return append(appendNullable(dst, s.Custom), byte(s.State), 0)
}

func appendSegmentID(dst []byte, s *remote.Segment) []byte {
	dst = append(binary.AppendUvarint(dst, uint64(len(s.Topic))+1), s.Topic...)
	dst = append(appendInt32(append(dst, s.TopicID[:]...), s.Index), 0)
	return append(append(dst, s.ID[:]...), 0)
}

func appendInt32(dst []byte, v int32) []byte { return binary.BigEndian.AppendUint32(dst, uint32(v)) }
func appendInt64(dst []byte, v int64) []byte { return binary.BigEndian.AppendUint64(dst, uint64(v)) }

func appendNullable(dst, b []byte) []byte {
	if b == nil {
		return append(dst, 0)
	}
	return append(binary.AppendUvarint(dst, uint64(len(b))+1), b...)
}

// decode parses a value into c. It reuses c.Epochs and c.Topic, and c.Custom refers to value.
func (c *change) decode(value []byte) error {
	if value == nil {
		return errors.New("the value is null")
	}
	r := &reader{bytereader.New(value)}
	frame, kind, version := r.Uvarint(), r.Uvarint(), r.Uvarint()
	isKnown := frame == frameVersion && kind <= kindPartitionDeletion && version == 0
	if !isKnown && !r.Failed() { // a truncated record is reported as that below
		return fmt.Errorf("unknown record: frame version %d, type %d, version %d", frame, kind, version)
	}
	name := c.Topic
	if b := r.bytes(); string(b) != name {
		name = string(b)
	}
	*c = change{kind: kind, Epochs: c.Epochs[:0]}
	c.Partition = remote.Partition{Topic: name, TopicID: r.UUID(), Index: r.Int32()}
	r.tags()
	if kind != kindPartitionDeletion {
		c.ID = r.UUID()
		r.tags()
	}
	last := remote.DeleteFinished
	switch kind {
	case kindSegment:
		c.Start, c.End, c.BrokerID, c.MaxTimestamp, c.EventTimestamp = r.Int64(), r.Int64(), r.Int32(), r.Int64(), r.Int64()
		for n := r.Uvarint(); n > 1 && !r.Failed(); n-- {
			c.Epochs = append(c.Epochs, checkpoint.EpochEntry{Epoch: r.Int32(), StartOffset: r.Int64()})
			r.tags()
		}
		c.Size, c.Custom = int64(r.Int32()), r.bytes()
	case kindUpdate:
		c.BrokerID, c.EventTimestamp, c.Custom = r.Int32(), r.Int64(), r.bytes()
	case kindPartitionDeletion:
		c.BrokerID, c.EventTimestamp, last = r.Int32(), r.Int64(), partitionDeletionFinished
	}
	state := r.Byte()
	c.State = remote.State(state)
	flag := r.tags()
	c.TxnIndexEmpty = kind == kindSegment && len(flag) > 0 && flag[0] != 0
	switch {
	case r.Failed():
		return r.err()
	case len(r.Rest()) > 0:
		return fmt.Errorf("%d bytes follow the record", len(r.Rest()))
	case state > byte(last):
		return fmt.Errorf("unknown state %d", state)
	case kind == kindSegment:
		return validate(&c.Segment)
	}
	return nil
}

// validate rejects a segment that lookups cannot handle, or whose record would stop the metadata consumer of Kafka.
func validate(s *remote.Segment) error {
	switch {
	case s.Start < 0 || s.End < s.Start || s.End == math.MaxInt64:
		return fmt.Errorf("segment %s has the invalid offsets %d to %d", s.ID, s.Start, s.End)
	case s.Size < 0 || s.Size > math.MaxInt32:
		return fmt.Errorf("segment %s has the invalid size %d", s.ID, s.Size)
	case len(s.Epochs) == 0:
		return fmt.Errorf("segment %s has no leader epoch", s.ID)
	}
	for i, e := range s.Epochs[1:] {
		if before := s.Epochs[i]; e.Epoch <= before.Epoch || e.StartOffset < before.StartOffset {
			return fmt.Errorf("segment %s has leader epoch %d at offset %d after epoch %d at offset %d", s.ID, e.Epoch, e.StartOffset, before.Epoch, before.StartOffset)
		}
	}
	return nil
}

var errTruncated = errors.New("the record is truncated")

// A reader parses the fields of Kafka's flexible encoding.
type reader struct{ bytereader.Reader }

func (r *reader) err() error {
	if r.Failed() {
		return errTruncated
	}
	return nil
}

// bytes reads compact nullable bytes.
func (r *reader) bytes() []byte {
	if n := r.Uvarint(); n > 0 {
		return r.Take(n - 1)
	}
	return nil
}

// tags skips a section of tagged fields, and returns the value of tag 0.
func (r *reader) tags() (first []byte) {
	for n := r.Uvarint(); n > 0 && !r.Failed(); n-- {
		if tag, value := r.Uvarint(), r.Take(r.Uvarint()); tag == 0 {
			first = value
		}
	}
	return first
}

// PartitionFor returns the partition of __remote_log_metadata that has the records of p, if that topic has count
// partitions (Kafka class RemoteLogMetadataTopicPartitioner).
func PartitionFor(p remote.Partition, count int) int32 {
	fold := func(b []byte) uint32 { return binary.BigEndian.Uint32(b) ^ binary.BigEndian.Uint32(b[4:]) }
	hash := ((31+fold(p.TopicID[8:]))*31+fold(p.TopicID[:8]))*31 + uint32(p.Index)

	// This is murmur2 of the four big-endian bytes of hash.
	const seed, m = 0x9747b28c, 0x5bd1e995
	k := bits.ReverseBytes32(hash) * m
	k = (k ^ k>>24) * m
	h := uint32(seed ^ 4)
	h = h*m ^ k
	h = (h ^ h>>13) * m
	return int32((h ^ h>>15) & math.MaxInt32 % uint32(count))
}
