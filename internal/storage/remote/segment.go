package remote

import (
	"fmt"
	"io"
	"strconv"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// A Partition identifies a partition of one incarnation of a topic (Kafka class TopicIdPartition).
type Partition struct {
	Topic   string
	TopicID uuid.UUID
	Index   int32
}

// String returns TOPIC-INDEX.
func (p Partition) String() string { return p.Topic + "-" + strconv.Itoa(int(p.Index)) }

// A State is a step in the life of a remote segment. The values are those of __remote_log_metadata.
type State int8

// Only a segment in state CopyFinished is readable.
const (
	CopyStarted State = iota
	CopyFinished
	DeleteStarted
	DeleteFinished
)

// String returns Kafka's name of the state.
func (s State) String() string {
	switch s {
	case CopyStarted:
		return "COPY_SEGMENT_STARTED"
	case CopyFinished:
		return "COPY_SEGMENT_FINISHED"
	case DeleteStarted:
		return "DELETE_SEGMENT_STARTED"
	case DeleteFinished:
		return "DELETE_SEGMENT_FINISHED"
	}
	return fmt.Sprintf("state %d", int8(s))
}

// A Segment describes one upload of a log segment (Kafka class RemoteLogSegmentMetadata).
type Segment struct {
	Partition
	ID             uuid.UUID // random; every attempt to upload has its own
	Start, End     int64     // first and last offset; End is the next segment's base offset minus 1
	MaxTimestamp   int64
	EventTimestamp int64
	Size           int64 // bytes of the log, before compression and encryption
	BrokerID       int32
	Epochs         []checkpoint.EpochEntry // ascending; the first one starts at Start
	TxnIndexEmpty  bool                    // true if the segment is known to have no aborted transactions
	Custom         []byte                  // CustomMetadata, or nil
	State          State
}

// String names the segment in messages.
func (s Segment) String() string {
	return fmt.Sprintf("%s segment %s (offsets %d to %d)", s.Partition, s.ID, s.Start, s.End)
}

// Files are the contents of a segment that Upload stores.
type Files struct {
	Log io.ReaderAt // has Segment.Size bytes

	OffsetIndex, TimeIndex []byte
	TxnIndex               []byte // empty if the segment has no aborted transactions
	ProducerSnapshot       []byte // the snapshot at Segment.End + 1
	LeaderEpochs           []byte // all epochs from the log start to Segment.End; see checkpoint.EncodeEpochs

	Outcomes []Outcome // one for each transaction that is open at the end of the segment
}

// An Outcome records how a transaction ended whose marker is in a later segment. That segment may never be uploaded,
// so a restore from the bucket needs the Outcome to serve or hide the transaction.
type Outcome struct {
	ProducerID  int64 `json:"producerId"`
	FirstOffset int64 `json:"firstOffset"`
	LastOffset  int64 `json:"lastOffset"` // offset of the marker, or -1 if it is not known
	Aborted     bool  `json:"aborted"`
	// Whole is set for a committed transaction that is known to have no records after the segment.
	Whole bool `json:"whole,omitempty"`
}

// An IndexKind selects one of the files that are stored with a segment's log.
type IndexKind int8

// The kinds are in the order in which Aiven's layout stores them.
const (
	OffsetIndex IndexKind = iota
	TimeIndex
	ProducerSnapshot
	LeaderEpochs
	TxnIndex

	indexKinds = 5
)

func (k IndexKind) String() string {
	return [indexKinds]string{"offset index", "time index", "producer snapshot", "leader epochs", "transaction index"}[k]
}
