package producer

import "github.com/gregor-kafka/gregor/internal/storage/record"

// A Marker is the content of a control batch that ends a transaction.
type Marker struct {
	Valid            bool // false if the batch is not a transaction marker
	Abort            bool
	coordinatorEpoch int32
}

// ParseMarker reads the marker in a control batch. The result is not Valid for other batches, nor for a control batch
// that compaction has emptied.
func ParseMarker(b record.Batch) Marker {
	if !b.IsControl() {
		return Marker{}
	}
	for r, err := range b.Records() {
		if err != nil {
			break
		}
		t, err := record.ParseControl(r.Key)
		endsTxn := t == record.ControlAbort || t == record.ControlCommit
		if err != nil || !endsTxn {
			break
		}
		epoch, err := record.ParseEndTxn(r.Value)
		return Marker{Valid: err == nil, Abort: t == record.ControlAbort, coordinatorEpoch: epoch}
	}
	return Marker{}
}
