package bestlog

import (
	"encoding/binary"
	"fmt"

	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// A Position describes the records that a log holds. The log end offset alone does not, because a log keeps its end when it
// loses records, so that no offset is reused.
type Position struct {
	Epoch         int32 // the leader epoch of the last readable record, or -1
	EpochStart    int64 // the first offset of that epoch
	End           int64 // the offset after the last readable record, or 0 if the log has no trace of a record
	HighWatermark int64 // or the end of a recorded loss, if that is higher; above End if records are lost

	Corrupt      int64 // how many offsets below End are known to be corrupt or lost
	CorruptStart int64 // the first of them; if there are none, see SetStart
	CorruptEnd   int64 // the offset after the last of them

	Damaged bool // the log has corrupt or lost offsets anywhere, or its directory was missing at startup
	Durable bool // no crash has taken committed records from the log, because they were synced or stayed in the page cache
}

// SetStart adds the log start offset. The layout of a Report is fixed, so the offset uses CorruptStart, which no earlier
// release reads unless the log has corrupt offsets.
func (p *Position) SetStart(offset int64) {
	if p.Corrupt == 0 {
		p.CorruptStart = offset
	}
}

// start returns the offset from SetStart, or 0.
func (p *Position) start() int64 {
	if p.Corrupt > 0 {
		return 0
	}
	return p.CorruptStart
}

// A Report is a broker's description of its replica of a partition that has no leader.
//
// It is encoded as its fields in order, big-endian, with one byte for a bool. Another layout needs another tag.
type Report struct {
	TopicID     uuid.UUID
	Partition   int32
	LeaderEpoch int32 // the epoch in which the partition has no leader
	Offline     bool  // the log cannot be used, and Position is zero
	Position
}

// PartitionsMax limits the partitions of one message.
const PartitionsMax = 10_000

// EncodeReports encodes at most PartitionsMax reports.
func EncodeReports(list []Report) []byte {
	b, _ := binary.Append(nil, binary.BigEndian, list) // a Report has a fixed size, so this cannot fail
	return b
}

// DecodeReports is the inverse of EncodeReports.
func DecodeReports(b []byte) ([]Report, error) {
	size := binary.Size(Report{})
	if len(b)%size != 0 || len(b)/size > PartitionsMax {
		return nil, fmt.Errorf("log positions have %d bytes: want at most %d entries of %d bytes", len(b), PartitionsMax, size)
	}
	list := make([]Report, len(b)/size)
	_, err := binary.Decode(b, binary.BigEndian, list)
	return list, err
}
