package check

import (
	"errors"
	"path/filepath"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// knownLosses holds the losses that gregor has recorded for a partition: offsets whose records are lost, and
// transactions whose marker is lost.
type knownLosses struct {
	listed  []checkpoint.Loss // gregor-losses
	left    []checkpoint.Loss // the synced offsets among them for which no batch was found
	gaps    []checkpoint.Loss // the same for the offsets that recovery has taken for unsynced
	skipped []checkpoint.Loss // the same for the gaps after which a leader has continued
	txns    []checkpoint.LostTransaction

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
			k.listed, k.left = t.All(), t.Lost
			k.gaps, k.skipped = t.Unsynced, t.Skipped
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
	if len(k.left) > 0 {
		p.txns.lost, p.producers.lost = true, true
	}
	return nil
}

// batch removes the offsets of a valid batch from the losses.
func (k *knownLosses) batch(in batchInfo) {
	if len(k.listed) == 0 {
		return
	}
	found := checkpoint.Loss{First: in.first, End: in.last + 1}
	k.left = checkpoint.Without(k.left, found)
	k.gaps = checkpoint.Without(k.gaps, found)
	k.skipped = checkpoint.Without(k.skipped, found)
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

// unexplained returns the parts of a gap that are not recorded as lost.
func (k *knownLosses) unexplained(g gap) (parts []gap) {
	left := []checkpoint.Loss{{First: g.from, End: g.to}}
	for _, l := range k.listed {
		left = checkpoint.Without(left, l)
	}
	for _, l := range left {
		part := g
		part.from, part.to = l.First, l.End
		parts = append(parts, part)
	}
	return parts
}

// reportLosses reports the recorded losses that are at or above the log start offset.
func (p *partition) reportLosses() {
	start := p.logStart
	if len(p.logs) > 0 {
		start = max(start, p.logs[0])
	}
	path := filepath.Join(p.dir, checkpoint.Losses)
	for _, l := range slices.Concat(p.losses.left, p.losses.gaps) {
		if first := max(l.First, start); first < l.End {
			p.damage(path, -1, first, "known data loss: the records at offsets %d-%d are lost", first, l.End-1)
		}
	}
	for _, l := range p.losses.skipped {
		if first := max(l.First, start); first < l.End {
			p.note(path, -1, first, "the records at offsets %d-%d were lost in a crash, and the log has continued after them", first, l.End-1)
		}
	}
	path = filepath.Join(p.dir, checkpoint.TransactionsFile)
	for _, t := range p.losses.txns {
		switch {
		case t.EndOffset <= start:
		case t.Outcome == checkpoint.Undecided:
			p.damage(path, -1, t.FirstOffset, "known data loss: the transaction of producer %d, offsets %d-%d, is undecided because its marker is lost; commit or abort it with gregor topics decide",
				t.ProducerID, t.FirstOffset, t.EndOffset-1)
		default:
			p.note(path, -1, t.FirstOffset, "the marker for the transaction of producer %d, offsets %d-%d, is lost; it counts as %v",
				t.ProducerID, t.FirstOffset, t.EndOffset-1, t.Outcome)
		}
	}
}
