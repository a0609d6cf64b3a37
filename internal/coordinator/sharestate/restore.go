package sharestate

import "github.com/gregor-kafka/gregor/internal/coordinator"

// RestoredRecord returns the snapshot of a share partition in which all records from start on are available.
func RestoredRecord(k Key, stateEpoch int32, start, nowMs int64) coordinator.Record {
	v := value{State: State{StateEpoch: stateEpoch, StartOffset: start}, createdMs: nowMs, writtenMs: nowMs}
	return coordinator.Record{Key: encodeKey(typeSnapshot, k), Value: encodeValue(typeSnapshot, &v)}
}
