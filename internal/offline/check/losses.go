package check

import (
	"errors"
	"path/filepath"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// knownLosses holds the transactions of a partition whose marker gregor has recorded as lost.
type knownLosses struct {
	txns []checkpoint.LostTransaction

	remoteEnd int64 // the offset after a remote segment, or 0 for a local log
}

// loadLosses reads gregor-losses and gregor-transactions. If records are lost, producer and transaction state cannot be
// reconstructed, so those checks are relaxed.
func (p *partition) loadLosses() error {
	k := &p.losses
	for _, f := range []struct {
		name string
		read func(path string) error
	}{
		{checkpoint.Losses, func(path string) error {
			t, err := checkpoint.ReadLossTable(p.fs, path)
			if len(t.Lost) > 0 {
				p.txns.lost = true
				p.producers.lost = true
			}
			return err
		}},
		{checkpoint.TransactionsFile, func(path string) (err error) {
			k.txns, err = checkpoint.ReadTransactions(p.fs, path)
			return err
		}},
	} {
		path := filepath.Join(p.dir, f.name)
		err := f.read(path)
		if errors.Is(err, checkpoint.ErrCorrupt) {
			p.damage(path, -1, -1, "%s", reason(err))
		} else if err != nil {
			return err
		}
	}
	return nil
}

// marker removes a transaction from the lost ones because its marker exists.
func (k *knownLosses) marker(producerID, offset int64) {
	if len(k.txns) > 0 {
		k.txns = slices.DeleteFunc(k.txns, func(t checkpoint.LostTransaction) bool {
			return t.ProducerID == producerID && t.FirstOffset <= offset && offset < t.EndOffset
		})
	}
}

// isRecordedAbort reports whether an index entry stands for an aborted transaction whose marker is lost.
func (k *knownLosses) isRecordedAbort(a segment.AbortedTxn) bool {
	return slices.Contains(k.txns, checkpoint.LostTransaction{
		ProducerID: a.ProducerID, FirstOffset: a.FirstOffset, EndOffset: a.LastOffset + 1, Outcome: checkpoint.Abort,
	})
}

// reportLostMarkers reports the recorded transactions whose marker is lost, unless they have been deleted.
func (p *partition) reportLostMarkers() {
	start := p.logStart
	if len(p.logs) > 0 {
		start = max(start, p.logs[0])
	}
	path := filepath.Join(p.dir, checkpoint.TransactionsFile)
	for _, t := range p.losses.txns {
		switch {
		case t.EndOffset <= start:
		case t.Outcome == checkpoint.Undecided:
			p.damage(path, -1, t.FirstOffset, "known data loss: the transaction of producer %d, offsets %d-%d, "+
				"is undecided because its marker is lost; commit or abort it with gregor topics decide",
				t.ProducerID, t.FirstOffset, t.EndOffset-1)
		default:
			p.note(path, -1, t.FirstOffset,
				"the marker for the transaction of producer %d, offsets %d-%d, is lost; it counts as %v",
				t.ProducerID, t.FirstOffset, t.EndOffset-1, t.Outcome)
		}
	}
}
