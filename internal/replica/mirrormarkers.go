package replica

import (
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/logmatch"
	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// A transaction that is open at the end of a copy may have lost its marker to the source's compaction. It would then
// stay open, or the producer's next marker would decide it. Compaction removes a marker only after all records of its
// transaction, which were thus aborted or are superseded. So the copy aborts such a transaction, at an offset that the
// source no longer uses.

// probeBytes is the size of the fetches that look for a transaction's records. The first batch usually is one.
const probeBytes = 64 << 10

// replaceLostMarkers returns the batches that continue a log, with abort markers for its open transactions that need
// one.
func (f *fetcher) replaceLostMarkers(w *followedPartition, log *commitlog.Log, set []byte) ([]byte, error) {
	open := log.ProducersInTransaction()
	end := log.Offsets().End
	skipsDeleted := w.Offset > end // bridgeSkipped then aborts all open transactions
	if len(open) == 0 || skipsDeleted {
		return set, nil
	}
	set = slices.Clone(set) // further fetches may reuse its buffer
	source := Reference{Leader: f.leader, Epoch: w.LeaderEpoch, Charge: f.chargeComparison}
	var emptied []commitlog.ProducerInfo
	for _, producer := range open {
		if !mayLackMarker(set, end, producer.ProducerID) {
			continue
		}
		// While the source has a record of the transaction, it has not removed the marker, which is thus still to come.
		found := false
		at := &referencePosition{next: producer.TxnStartOffset}
		err := source.read(f.ctx, w.p, at, end, probeBytes, func(b record.Batch) (bool, error) {
			ofTransaction := b.BaseOffset() < end && b.ProducerID() == producer.ProducerID && b.IsTransactional()
			found = ofTransaction && b.Count() > 0 // compaction keeps a producer's last batch without its records
			return !found, nil
		})
		if err != nil {
			return nil, err
		}
		if !found {
			emptied = append(emptied, producer)
		}
	}
	return insertAborts(set, end, emptied)
}

// mayLackMarker reports whether the batches from the offset next on leave room for a marker that decides a producer's
// open transaction.
func mayLackMarker(set []byte, next, producer int64) (room bool) {
	for b, err := range record.Batches(set) {
		if err != nil {
			break
		}
		room = room || firstOffset(b) > next
		// A lost marker can only have been before the producer's next batch. That batch may also be the marker, which
		// compaction has emptied so that the outcome is unknown.
		if b.ProducerID() == producer {
			return room || isEmptiedMarker(b)
		}
		next = b.NextOffset()
	}
	return room
}

func isEmptiedMarker(b record.Batch) bool { return b.IsControl() && b.Count() == 0 }

// insertAborts adds a marker for each producer before its first batch, at unused offsets from next on.
func insertAborts(set []byte, next int64, producers []commitlog.ProducerInfo) (out []byte, _ error) {
	var batches []record.Batch
	for b, err := range record.Batches(set) {
		if err == nil {
			batches = append(batches, b)
		}
	}
	due := func(p commitlog.ProducerInfo) int {
		isOfProducer := func(b record.Batch) bool { return b.ProducerID() == p.ProducerID }
		if i := slices.IndexFunc(batches, isOfProducer); i >= 0 {
			return i
		}
		return len(batches)
	}
	// Unused offsets may be scarce, so the producer whose next batch comes first gets the first one.
	slices.SortStableFunc(producers, func(a, b commitlog.ProducerInfo) int { return due(a) - due(b) })
	for _, b := range batches {
		first := firstOffset(b)
		for offset := max(next, first-int64(len(producers))); offset < first; offset++ {
			out = append(out, abortMarker(producers[0], offset, b.LeaderEpoch(), b.MaxTimestamp())...)
			producers = producers[1:]
		}
		// This producer has got no unused offset before its next batch. Only an emptied marker can be replaced instead.
		if len(producers) > 0 && producers[0].ProducerID == b.ProducerID() {
			if !isEmptiedMarker(b) {
				break
			}
			producers[0].ProducerEpoch = b.ProducerEpoch()
			b = abortMarker(producers[0], first, b.LeaderEpoch(), b.MaxTimestamp())
			producers = producers[1:]
		}
		out = append(out, b...)
		next = b.NextOffset()
	}
	if len(producers) > 0 {
		return nil, incomplete(
			"the source may have removed the markers of several open transactions, and has left no offset at which to end that of producer %d",
			producers[0].ProducerID)
	}
	return out, nil
}

func abortMarker(p commitlog.ProducerInfo, offset int64, leaderEpoch int32, timestamp int64) []byte {
	return record.EndTxnMarker(record.EndTxn{
		Type:          record.ControlAbort,
		ProducerID:    p.ProducerID,
		ProducerEpoch: p.ProducerEpoch,
		// Comparisons skip a marker with this epoch, because another replica of the source may still have a batch here.
		CoordinatorEpoch: logmatch.SubstituteCoordinatorEpoch,
		Timestamp:        timestamp,
		BaseOffset:       offset,
		LeaderEpoch:      &leaderEpoch,
	})
}
