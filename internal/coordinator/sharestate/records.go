package sharestate

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kbin"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/extension"
)

// The record types of __share_group_state. A key starts with its type, and a value with its version, which is 0.
const (
	typeSnapshot int16 = 0
	typeUpdate   int16 = 1
)

const (
	tagDeliveryCompleteCount = 0  // omitted if the count is -1
	batchSize                = 20 // of an encoded Batch without tagged fields
	valueOverheadMax         = 65 // of an encoded value, in addition to its batches
)

// A value is a ShareSnapshotValue or a ShareUpdateValue. An update has no state epoch and no timestamps.
type value struct {
	State
	snapshotEpoch        int32
	createdMs, writtenMs int64
}

var errTruncated = errors.New("the record is truncated")

func encodeKey(recordType int16, k Key) []byte {
	b := kbin.AppendInt16(make([]byte, 0, 24+len(k.Group)), recordType)
	b = kbin.AppendString(b, k.Group)
	b = append(b, k.TopicID[:]...)
	return kbin.AppendInt32(b, k.Partition)
}

func decodeKey(data []byte) (recordType int16, k Key, err error) {
	r := kbin.Reader{Src: data}
	if recordType = r.Int16(); recordType != typeSnapshot && recordType != typeUpdate {
		return 0, k, fmt.Errorf("unknown record type %d", recordType)
	}
	k = Key{Group: r.String(), TopicID: r.Uuid(), Partition: r.Int32()}
	if !r.Ok() {
		return 0, k, errTruncated
	}
	return recordType, k, nil
}

func encodeValue(recordType int16, v *value) []byte {
	b := kbin.AppendInt16(make([]byte, 0, valueOverheadMax+batchSize*len(v.Batches)), 0)
	b = kbin.AppendInt32(b, v.snapshotEpoch)
	if recordType == typeSnapshot {
		b = kbin.AppendInt32(b, v.StateEpoch)
	}
	b = kbin.AppendInt32(b, v.LeaderEpoch)
	b = kbin.AppendInt64(b, v.StartOffset)
	if recordType == typeSnapshot {
		b = kbin.AppendInt64(kbin.AppendInt64(b, v.createdMs), v.writtenMs)
	}
	b = kbin.AppendCompactArrayLen(b, len(v.Batches))
	for _, batch := range v.Batches {
		b = kbin.AppendInt64(kbin.AppendInt64(b, batch.First), batch.Last)
		b = append(kbin.AppendInt16(append(b, byte(batch.State)), batch.DeliveryCount), 0)
	}
	tagCount := len(b)
	b = append(b, 0)
	if v.DeliveryCompleteCount != -1 {
		b[tagCount]++
		b = kbin.AppendInt32(append(b, tagDeliveryCompleteCount, 4), v.DeliveryCompleteCount)
	}
	if v.LogEpoch.Known {
		b[tagCount]++
		b = v.LogEpoch.appendTo(append(kbin.AppendUvarint(b, extension.ShareLogEpochTag), logEpochSize))
	}
	return b
}

func decodeValue(recordType int16, data []byte) (v value, err error) {
	r := kbin.Reader{Src: data}
	if version := r.Int16(); version != 0 {
		return v, fmt.Errorf("unsupported value version %d", version)
	}
	v.snapshotEpoch = r.Int32()
	if recordType == typeSnapshot {
		v.StateEpoch = r.Int32()
	}
	v.LeaderEpoch, v.StartOffset = r.Int32(), r.Int64()
	if recordType == typeSnapshot {
		v.createdMs, v.writtenMs = r.Int64(), r.Int64()
	}
	for n := r.CompactArrayLen(); n > 0 && r.Ok(); n-- {
		v.Batches = append(v.Batches, Batch{First: r.Int64(), Last: r.Int64(), State: RecordState(r.Int8()), DeliveryCount: r.Int16()})
		readTag(&r, tagDeliveryCompleteCount) // skips the tagged fields of the batch, which has no known ones
	}
	tags := r
	v.LogEpoch = decodeLogEpoch(readTag(&tags, extension.ShareLogEpochTag))
	v.DeliveryCompleteCount = -1
	if count := readTag(&r, tagDeliveryCompleteCount); len(count) == 4 {
		v.DeliveryCompleteCount = int32(binary.BigEndian.Uint32(count))
	}
	if !r.Ok() {
		return v, errTruncated
	}
	return v, nil
}

// readTag reads a section of tagged fields, and returns the field with the given tag or nil.
func readTag(r *kbin.Reader, want uint32) (field []byte) {
	for n := r.Uvarint(); n > 0 && r.Ok(); n-- {
		if tag, data := r.Uvarint(), r.Span(int(r.Uvarint())); tag == want {
			field = data
		}
	}
	return field
}

// RestoredRecord returns the snapshot of a share partition in which all records from start on are available.
func RestoredRecord(k Key, stateEpoch int32, start, nowMs int64) coordinator.Record {
	v := value{StateEpoch: stateEpoch, StartOffset: start, createdMs: nowMs, writtenMs: nowMs}
	return coordinator.Record{Key: encodeKey(typeSnapshot, k), Value: encodeValue(typeSnapshot, &v)}
}
