package compaction

import (
	"testing"

	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// A copy of a compacted log has no index entry for an aborted transaction whose batches are all empty.
func TestAbortMarkerOfUnindexedEmptiedBatchStays(t *testing.T) {
	txns := newTransactions()
	txns.data(record.EmptyBatch(txnBatch(t, 1, 0)))
	for i, want := range []bool{false, true} {
		removable, _ := txns.marker(record.EndTxnMarker(record.EndTxn{Type: record.ControlAbort, ProducerID: 1, BaseOffset: int64(1 + i)}))
		if removable != want {
			t.Errorf("marker %d: got removable=%v, want %v", i, removable, want)
		}
	}
}
