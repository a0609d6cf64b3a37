package repair

import (
	"errors"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// verifyTxnIndexes has the log compare all transaction indexes with the batches, because Kafka trusts them.
func (j *job) verifyTxnIndexes() error {
	v := j.log.CleanerView()
	defer v.Release()
	for _, s := range v.Segments {
		if err := j.verifyTxnIndex(v, s); err != nil {
			return err
		}
	}
	return nil
}

// verifyTxnIndex corrects the transaction index of one segment. It drops an entry if the log has no batch of its
// transaction. Such an entry has no marker, so Kafka's cleaner would treat the producer's later records as aborted.
func (j *job) verifyTxnIndex(v *commitlog.CleanerView, s commitlog.CleanSegment) error {
	verify := func() error {
		_, _, err := v.Aborted(s.BaseOffset(), max(s.Next, s.BaseOffset()+1))
		return errors.Join(err, j.fs.failed())
	}
	if err := verify(); err != nil {
		return err
	}
	underivable, err := j.underivableEntries(s.Segment)
	if err != nil {
		return err
	}
	var kept []segment.AbortedTxn
	for _, a := range underivable {
		found, err := j.hasBatchOf(a)
		if err != nil {
			return err
		}
		if found {
			kept = append(kept, a)
		}
	}
	// The verification corrects only entries that mislead a reader, but gregor check reports every wrong field. So
	// remove all entries that the batches can reproduce, and let a second verification rebuild them.
	if len(kept) == len(underivable) && !j.findings.isCorrupt(s.Path(segment.TxnIndexFile)) {
		return nil
	}
	if err := s.ReplaceAborted(kept); err != nil {
		return err
	}
	s.InvalidateTxnIndex()
	return verify()
}

// underivableEntries returns the entries of a segment's transaction index that begin before the local log, or lack
// their marker.
func (j *job) underivableEntries(s *segment.Segment) ([]segment.AbortedTxn, error) {
	stored, _, err := s.StoredAborted()
	if err != nil || len(stored) == 0 {
		return nil, err
	}
	unmarked := map[int64]bool{}
	for _, a := range stored {
		unmarked[a.LastOffset] = true
	}
	err = s.Headers(0, s.Size(), func(h segment.Header) bool {
		delete(unmarked, h.Last)
		return true
	})
	start := j.log.Offsets().LocalStart()
	return slices.DeleteFunc(slices.Clone(stored), func(a segment.AbortedTxn) bool {
		return a.FirstOffset >= start && !unmarked[a.LastOffset]
	}), err
}

// hasBatchOf reports whether the log has a batch of a transaction, or the tier may have one.
func (j *job) hasBatchOf(a segment.AbortedTxn) (found bool, _ error) {
	if at := j.log.Offsets(); max(a.FirstOffset, at.LogStart) < at.LocalStart() {
		return true, nil
	}
	segments := j.handles()
	first := max(0, segment.Floor(segments, a.FirstOffset))
	last := segment.Floor(segments, a.LastOffset)
	for _, s := range segments[first : last+1] {
		err := s.Headers(0, s.Size(), func(h segment.Header) bool {
			found = h.ProducerID == a.ProducerID && a.FirstOffset <= h.Last && h.Last <= a.LastOffset
			return !found && h.Last < a.LastOffset
		})
		if found || err != nil {
			return found, err
		}
	}
	return false, nil
}
