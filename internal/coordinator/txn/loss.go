package txn

import (
	"context"

	"github.com/gregor-kafka/gregor/internal/coordinator"
)

// A loss says whether a power loss has taken later records of a transactional ID. Its producer and its partitions may
// then have a higher epoch than the coordinator, or a transaction that the coordinator does not know. The next EndTxn
// or InitProducerId resets it. The values are stored (extension.LossTag).
type loss int8

const (
	noLoss       loss = iota
	possibleLoss      // the record precedes a crash
	likelyLoss        // offsets of the partition were lost after the record
	certainLoss       // a partition has a higher epoch, and its leader aborts that transaction
)

// A Tail describes where a partition of __transaction_state may have lost records that were not synced.
type Tail struct {
	RecoveredEnd int64 // the log end offset after an unclean shutdown, or 0
	GapEnd       int64 // the end of the latest range of offsets that is known to be lost, or 0
}

// lossAfter returns what may have been lost after x, the record at an offset. Before transaction version 2, a partition
// that has lost an ABORT marker looks like one whose transaction the coordinator has lost. A crash alone is no reason
// to assume the latter.
func (t Tail) lossAfter(x Transaction, offset int64) loss {
	isAbort := x.State == PrepareAbort || x.State == CompleteAbort
	isAbortBeforeVersion2 := isAbort && x.version < 2
	switch {
	case offset < t.GapEnd:
		return max(x.loss, likelyLoss)
	case offset < t.RecoveredEnd && !isAbortBeforeVersion2:
		return max(x.loss, possibleLoss)
	}
	return x.loss
}

// mayLackEpochs reports whether partitions may know a higher epoch than x has; see needsEarlySync.
func (x Transaction) mayLackEpochs() bool {
	if x.loss >= likelyLoss {
		return true
	}
	// After a mere crash, only the bumps of EndTxn can be missing, which version 2 introduces. The record that gives
	// out an ID and the first one after it are synced at once, so a state that is still Empty lacks none.
	return x.loss == possibleLoss && x.version >= 2 && x.State != Empty
}

// isBehind reports whether p has an epoch from records that were lost. After a certain loss, that includes the current
// epoch, because a timeout may have bumped it to the epoch of the aborted transaction.
func (x Transaction) isBehind(p Producer) bool {
	if !x.mayLackEpochs() || p.ID != x.Producer.ID {
		return false
	}
	if p.isExhausted() {
		return false // that epoch is reserved for markers, so no lost record has given it to a producer
	}
	isAbortedEpoch := p.Epoch == x.Producer.Epoch && x.loss == certainLoss
	return p.Epoch > x.Producer.Epoch || isAbortedEpoch
}

// needsEarlySync reports whether a change gives the transactional ID to a producer, gives that producer a new producer
// ID, or shows for the first time that it uses transaction version 2. Once these are synced, a power loss can take an
// epoch only from an ID whose stored state has that version. Before version 2, it also reports the end of a
// transaction: a coordinator that has lost this record repeats the marker, which partitions cannot tell from that of
// the producer's next transaction.
func needsEarlySync(from, to Transaction) bool {
	givesProducerID := to.completed().Producer.ID != from.completed().Producer.ID
	switch {
	case to.State == Dead:
		return false
	case to.State == Empty || givesProducerID:
		return true
	case to.version < 2:
		return to.State == CompleteCommit || to.State == CompleteAbort
	}
	return from.State == Empty || from.version < 2
}

// syncSoon syncs the shard's log in the background. Calls that arrive during a sync share the next one.
func (s *shard) syncSoon(step *coordinator.Step) {
	s.syncs++
	if s.syncs > 1 {
		return
	}
	step.Go(func(ctx context.Context, _ int32) { s.sync(ctx) }, func(step *coordinator.Step) {
		// The sync may have missed the records of calls that arrived while it ran.
		again := s.syncs > 1
		s.syncs = 0
		if again {
			s.syncSoon(step)
		}
	})
}

// sync syncs the shard's log. The callers continue after an error, which the log reports itself if its disk has failed.
func (s *shard) sync(ctx context.Context) {
	if err := s.o.Sync(ctx, s.partition); err != nil {
		s.o.Logger.Debug("cannot sync the state of transactions", "partition", s.partition, "err", err)
	}
}
