package check

import (
	"slices"
	"testing"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/testkit/offlinetest"
)

// A copy of a compacted log has an emptied batch of producer 7 at offset 40, another batch at 42 and an ABORT marker at 44.
func TestCheckTxnIndexWithEmptiedBatch(t *testing.T) {
	batch := func(producer, offset int64) record.Batch {
		return offlinetest.Batch(offset, 3, record.BuilderOptions{Producer: &record.Producer{ID: producer}, Transactional: true})
	}
	f := func(second record.Batch, first, stable int64, want string) {
		t.Helper()
		x, id := newFixture(t), second.ProducerID()
		end := record.EndTxn{Type: record.ControlAbort, BaseOffset: 44, ProducerID: id, LeaderEpoch: new(int32(3)), Timestamp: 2000}
		x.Put(log40, slices.Concat[[]byte](record.EmptyBatch(batch(7, 40)), second, record.EndTxnMarker(end)))
		x.Put("00000000000000000040.index", nil)
		x.Put("00000000000000000040.timeindex", timeEntryOf(2000, 4))
		var entries []segment.AbortedTxn
		if first >= 0 {
			entries = append(entries, segment.AbortedTxn{ProducerID: id, FirstOffset: first, LastOffset: 44, LastStableOffset: stable})
		}
		x.Put("00000000000000000040.txnindex", append([]byte{}, segment.EncodeAborted(entries)...))
		x.Offsets(checkpoint.RecoveryPoints, 45)
		x.Offsets(checkpoint.CleanerOffsets, 20)
		if want != "" {
			x.wantFinding("00000000000000000040.txnindex", want)
			return
		}
		for _, finding := range x.findings().Findings {
			t.Error(finding)
		}
	}
	emptied := record.EmptyBatch(batch(7, 42))
	// Kafka's copy
	f(batch(7, 42), 40, 45, "")
	f(batch(8, 42), 42, 40, "")
	f(emptied, 40, 45, "")
	// gregor's copy
	f(batch(7, 42), 42, 45, "")
	f(batch(8, 42), 42, 45, "")
	f(emptied, -1, -1, "")
	// Consumers would receive aborted records.
	f(batch(7, 42), 43, 45, "the log says")
	f(batch(7, 42), -1, -1, "aborted")
}
