package faultdir

import (
	"maps"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// withoutRepeatedCompletion returns a reading without the records of a transaction that the coordinator has completed
// for the second time. It must do that if __transaction_state has lost the record of the first completion. A repeated
// marker is accepted only if it ends nothing, so that no consumer gets other records. So is the ABORT of an open
// transaction, which a leader writes if the coordinator has lost it. The coordinator also stores what it learns from a
// transaction that is open in a foreign .log file.
func (c *checker) withoutRepeatedCompletion(id topic.Partition, want, have *PartitionReading) *PartitionReading {
	first := slices.IndexFunc(have.Uncommitted, func(r Record) bool { return r.Offset >= want.End })
	learns := c.scope.ForeignTxns && id.Topic == topic.TransactionState
	if first < 0 || !c.scope.losesTransactionState() && !learns {
		return have
	}
	for _, r := range have.Uncommitted[first:] {
		if id.Topic != topic.TransactionState && (r.Control < 0 || r.Control != int16(record.ControlAbort) && want.hasOpenTransaction(r.Producer)) {
			return have
		}
	}
	c.notice("%v: a transaction was completed again at offset %d", id, want.End)
	trimmed := *have
	trimmed.End, trimmed.LastStable, trimmed.Uncommitted = want.End, min(have.LastStable, want.LastStable), have.Uncommitted[:first]
	trimmed.Times, trimmed.Epochs = maps.Clone(have.Times), maps.Clone(have.Epochs)
	for query, found := range have.Times {
		if found.Offset >= want.End {
			trimmed.Times[query] = want.Times[query]
		}
	}
	for epoch, found := range have.Epochs {
		if found.End > want.End {
			trimmed.Epochs[epoch] = want.Epochs[epoch]
		}
	}
	return &trimmed
}

// abortsUndecided reports whether a record is the ABORT marker with which a leader ends a transaction whose own marker is
// lost (docs/decisions/0024). It must have an offset that no file shows to have been used.
func (c *checker) abortsUndecided(id topic.Partition, want, have *PartitionReading, r Record) bool {
	if r.Control != int16(record.ControlAbort) || r.Offset < c.minEnd(id, want) {
		return false
	}
	for _, last := range slices.Backward(have.Uncommitted) {
		if last.Offset < r.Offset && last.Producer == r.Producer {
			return last.Control < 0 && c.undecided(want, last, c.scope.Lost[id])
		}
	}
	return false
}

func (s *Scope) losesTransactionState() bool {
	for id, lost := range s.Lost {
		if id.Topic == topic.TransactionState && len(lost) > 0 {
			return true
		}
	}
	return false
}

// hasOpenTransaction reports whether a transactional producer's last record is not a marker.
func (p *PartitionReading) hasOpenTransaction(producer int64) bool {
	for _, r := range slices.Backward(p.Uncommitted) {
		if r.Producer == producer {
			return r.Control < 0
		}
	}
	return false
}
