package sharestate

import (
	"encoding/binary"
	"math"

	"github.com/gregor-kafka/gregor/internal/extension"
)

// A LogEpoch ties the state of a share partition to one history of the log: no record that the state covers has a later
// leader epoch. State.LeaderEpoch cannot do that, because a read overwrites it and a reset sets it to 0.
//
// Apache Kafka and earlier releases drop the field with each change, so it is either current or not Known.
type LogEpoch struct {
	Known       bool
	Epoch       int32
	StartOffset int64 // at which the epoch began, or an upper limit of that
}

// unknownEpochStart is the StartOffset that an initialization sets, because the coordinator does not have the log.
const unknownEpochStart = math.MaxInt64

// isFromLeader reports whether the partition's leader has written the state since its initialization.
func (e LogEpoch) isFromLeader() bool { return e.Known && e.StartOffset != unknownEpochStart }

// after returns the LogEpoch of a state after a change. A delayed change does not lower it, because the state still covers
// the later records.
func (e LogEpoch) after(change LogEpoch) LogEpoch {
	if e.Known && change.Known && change.Epoch < e.Epoch {
		return e
	}
	return change
}

const logEpochSize = 12

func (e LogEpoch) appendTo(b []byte) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint32(b, uint32(e.Epoch)), uint64(e.StartOffset))
}

func decodeLogEpoch(b []byte) LogEpoch {
	if len(b) < logEpochSize {
		return LogEpoch{}
	}
	return LogEpoch{true, int32(binary.BigEndian.Uint32(b)), int64(binary.BigEndian.Uint64(b[4:]))}
}

// AddTo adds e to the tagged fields of a message, if it is known.
func (e LogEpoch) AddTo(tags interface{ Set(uint32, []byte) }) {
	if e.Known {
		tags.Set(extension.ShareLogEpochTag, e.appendTo(make([]byte, 0, logEpochSize)))
	}
}

// LogEpochIn is the inverse of LogEpoch.AddTo.
func LogEpochIn(tags interface{ Each(func(uint32, []byte)) }) LogEpoch {
	value, _ := extension.Find(tags, extension.ShareLogEpochTag)
	return decodeLogEpoch(value)
}
