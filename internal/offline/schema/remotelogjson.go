package schema

import (
	"fmt"
	"strconv"
	"strings"
	"sync"

	"github.com/gregor-kafka/gregor/internal/metadata/fieldtable"
)

// remoteLogTables has the field tables of __remote_log_metadata (KIP-405), in the order of their record types.
const remoteLogTables = `
data RemoteLogSegmentMetadataRecord versions=0 flexible=0+
  0+ RemoteLogSegmentId RemoteLogSegmentIdEntry
    0+ TopicIdPartition TopicIdPartitionEntry
      0+ Name string
      0+ Id uuid
      0+ Partition int32
    0+ Id uuid
  0+ StartOffset int64
  0+ EndOffset int64
  0+ BrokerId int32
  0+ MaxTimestampMs int64
  0+ EventTimestampMs int64
  0+ SegmentLeaderEpochs []SegmentLeaderEpochEntry
    0+ LeaderEpoch int32
    0+ Offset int64
  0+ SegmentSizeInBytes int32
  0+ CustomMetadata bytes nullable=0+
  0+ RemoteLogSegmentState int8
  0+ TxnIndexEmpty bool tag=0

data RemoteLogSegmentMetadataUpdateRecord versions=0 flexible=0+
  0+ RemoteLogSegmentId RemoteLogSegmentIdEntry
    0+ TopicIdPartition TopicIdPartitionEntry
      0+ Name string
      0+ Id uuid
      0+ Partition int32
    0+ Id uuid
  0+ BrokerId int32
  0+ EventTimestampMs int64
  0+ CustomMetadata bytes nullable=0+
  0+ RemoteLogSegmentState int8

data RemotePartitionDeleteMetadataRecord versions=0 flexible=0+
  0+ TopicIdPartition TopicIdPartitionEntry
    0+ Name string
    0+ Id uuid
    0+ Partition int32
  0+ BrokerId int32
  0+ EventTimestampMs int64
  0+ RemotePartitionDeleteState int8
`

var remoteLogRecords = sync.OnceValue(func() []*fieldtable.Record {
	list, err := parseTables(remoteLogTables)
	if err != nil {
		panic(fmt.Sprintf("BUG: field tables of __remote_log_metadata: %v", err))
	}
	return list
})

// RemoteLogJSON returns the name of the schema of a value of __remote_log_metadata, and the value as JSON.
func RemoteLogJSON(value []byte) (name string, json []byte, err error) {
	r := &reader{b: value}
	frame, kind, version := r.uvarint(), r.uvarint(), r.uvarint()
	switch {
	case r.err != nil:
		return "", nil, r.err
	case frame != 1 || version != 0:
		return "", nil, fmt.Errorf("frame version %d, version %d; want 1 and 0", frame, version)
	case kind >= uint32(len(remoteLogRecords())):
		return "", nil, fmt.Errorf("unknown record type %d", kind)
	}
	s := remoteLogRecords()[kind]
	data, err := appendRecord(nil, s, r.b, 0)
	if err != nil {
		return "", nil, err
	}
	text := nameState(string(data), "remoteLogSegmentState", remoteSegmentStates)
	text = nameState(text, "remotePartitionDeleteState", remotePartitionStates)
	return s.Name, fmt.Appendf(nil, `{"type":"%s","version":0,"data":%s}`, upperSnake(s.Name), text), nil
}

// nameState replaces the number in a field by its name, if it has one. Text inside a JSON string cannot match, because
// quotes are escaped there.
func nameState(text, field string, names []string) string {
	field = `"` + field + `":`
	before, after, found := strings.Cut(text, field)
	if !found {
		return text
	}
	end := strings.IndexAny(after, ",}")
	state, err := strconv.Atoi(after[:end])
	if err != nil || state < 0 || state >= len(names) {
		return text
	}
	return before + field + `"` + names[state] + `"` + after[end:]
}
