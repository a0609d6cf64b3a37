package metalog

import (
	"github.com/hashicorp/raft"

	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// IndexUpTo returns the index and the end of the last entry that ends at or before offset. If that entry directly
// precedes the log, the epoch is -1. If offset is before the log, the index is 0 too.
func (l *Log) IndexUpTo(offset int64) (index uint64, end OffsetAndEpoch) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if offset < l.mu.firstBase {
		return 0, OffsetAndEpoch{Epoch: noEpoch}
	}
	index = l.nextIndexLocked() - 1 - uint64(len(l.fromLocked(offset)))
	if e := l.entryLocked(index); e != nil {
		return index, e.end()
	}
	return index, OffsetAndEpoch{l.mu.firstBase, noEpoch}
}

// EndOfEntry returns the end of the batch in an entry from the leader. The offset is 0 if the entry has no batch.
func EndOfEntry(log *raft.Log) OffsetAndEpoch {
	end := OffsetAndEpoch{Epoch: int32(log.Term)}
	if batch, err := record.First(bytesOf(log)); err == nil {
		end.Offset = batch.NextOffset()
	}
	return end
}
