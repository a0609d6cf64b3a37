package repair

import (
	"fmt"
	"maps"
	"slices"

	"github.com/gregor-kafka/gregor/internal/offline/files"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/logmatch"
	"github.com/gregor-kafka/gregor/internal/storage/producer"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
	"github.com/gregor-kafka/gregor/vfs"
)

// Kafka does not read gregor-transactions. It ends a transaction whose marker is lost with the producer's next marker,
// which can commit aborted records. This file therefore replaces lost markers.

// readRecorded reads gregor-transactions, and removes the entries that an interrupted repair has made obsolete.
func (j *job) readRecorded() error {
	path := j.file(checkpoint.TransactionsFile)
	stored, readErr := checkpoint.ReadTransactions(j.fs, path)
	if readFailure(readErr) != nil {
		return readErr
	}
	j.recorded = nil
	for _, t := range stored {
		obsolete, err := j.isObsolete(t)
		if err == nil && obsolete && readErr == nil {
			err = j.log.FinishRewrite(commitlog.UndecidedTxn{
				ProducerID: t.ProducerID, FirstOffset: t.FirstOffset, EndOffset: t.EndOffset,
			})
		}
		if err != nil {
			return err
		}
		if !obsolete {
			j.recorded = append(j.recorded, t)
		}
	}
	if readErr != nil || len(j.recorded) == len(stored) { // a corrupt file must stay, because it may have lost entries
		return nil
	}
	j.out.step(Rebuild, path, "it lists transactions whose marker is no longer lost")
	return checkpoint.WriteTransactions(j.fs, path, j.recorded)
}

// isObsolete reports whether the offsets of a recorded transaction have a marker of its producer, or lack no batch.
func (j *job) isObsolete(t checkpoint.LostTransaction) (bool, error) {
	marked := false
	next := t.FirstOffset // the first offset that no batch has covered
	for _, s := range j.log.segments() {
		if s.Next <= t.FirstOffset || s.BaseOffset() >= t.EndOffset {
			continue
		}
		err := s.Headers(0, s.Size(), func(h segment.Header) bool {
			if h.First == next {
				next = h.Last + 1
			}
			isOwnMarker := h.Control && h.ProducerID == t.ProducerID
			isWithin := t.FirstOffset <= h.First && h.First < t.EndOffset
			marked = marked || isOwnMarker && isWithin
			return h.Last < t.EndOffset
		})
		if err != nil {
			return false, segment.IgnoreCorrupt(err)
		}
	}
	return marked || next >= t.EndOffset, nil
}

// replay returns the producer state at an offset.
func (j *job) replay(offset int64) (*producer.State, error) {
	list, err := listFiles(j.fs, j.Path, files.ProducerSnapshot)
	if err != nil {
		return nil, err
	}
	snapshots := (&producer.Snapshots{FS: j.fs, Dir: j.Path, Offsets: list}).Within(j.log.ReplayBudget())
	segments := j.handles()
	return producer.Replay(&snapshots, segments, j.recorded, segments[0].BaseOffset(), offset)
}

func (j *job) handles() (list []*segment.Segment) {
	for _, s := range j.log.segments() {
		list = append(list, s.Segment)
	}
	return list
}

// planTransactions adds markers to the plans of a segment, and returns producer snapshots for the segments that will
// start after its losses. The corrupt bytes often show that they held no marker. Once they are gone, only such a
// snapshot shows that a transaction continued.
func (j *job) planTransactions(s *segment.Segment, plans []rangePlan) (map[int64][]byte, error) {
	var state *producer.State
	snapshots := map[int64][]byte{}
	restoresTransactions := false // the replayed state lacks those batches, so it is then no valid snapshot
	for i := range plans {
		plan := &plans[i]
		restoresTransactions = restoresTransactions || plan.has(func(p *piece) bool { return p.transactional })
		if !plan.has((*piece).isLost) {
			// The markers return with the other batches of the range.
			j.recorded = slices.DeleteFunc(slices.Clone(j.recorded), plan.ends)
			continue
		}
		var err error
		if state == nil {
			state, err = j.replay(s.BaseOffset())
		}
		if err == nil {
			err = state.ReplayTo(j.handles(), j.recorded, plan.End)
		}
		if err != nil {
			return nil, err
		}
		state.EndRecorded(plan.End)
		state.Resume(func(int64, int64) bool { return true }) // those that have ended are recorded or indexed by now
		if err := j.placeMarkers(s, plan, state.Infos()); err != nil {
			return nil, err
		}
		if base := lastLossEnd(plan); base >= 0 && !restoresTransactions && len(state.OpenTxns()) > 0 {
			snapshots[base] = state.Encode()
		}
	}
	return snapshots, nil
}

// ends reports whether the marker of a transaction is assumed to be in the range.
func (r *rangePlan) ends(t checkpoint.LostTransaction) bool {
	return r.First < t.EndOffset && t.EndOffset <= r.End
}

func lastLossEnd(plan *rangePlan) int64 {
	for _, p := range slices.Backward(plan.pieces) {
		if p.isLost() {
			return p.end
		}
	}
	return -1
}

// writeSnapshots writes the producer snapshots that do not exist yet.
func (j *job) writeSnapshots(snapshots map[int64][]byte) error {
	for _, offset := range slices.Sorted(maps.Keys(snapshots)) {
		path := j.file(producer.SnapshotName(offset))
		if exists(j.fs, path) {
			continue
		}
		if err := vfs.WriteFileAtomic(j.fs, path, snapshots[offset]); err != nil {
			return err
		}
	}
	return nil
}

// placeMarkers replaces the lost markers of a range. Without Options.EndTransactions, it does so only where both the
// outcome and the offset of the original are known, so that no offset gets another meaning.
func (j *job) placeMarkers(s *segment.Segment, plan *rangePlan, producers []producer.Info) error {
	aborted, _, err := s.StoredAborted()
	if err != nil {
		return err
	}
	aborted = slices.DeleteFunc(slices.Clone(aborted), func(a segment.AbortedTxn) bool {
		i := plan.lostAt(a.LastOffset)
		return i < 0 || a.FirstOffset >= plan.pieces[i].first // none of its records is left
	})
	ending := slices.DeleteFunc(slices.Clone(j.recorded), func(t checkpoint.LostTransaction) bool {
		isIndexed := slices.ContainsFunc(aborted, func(a segment.AbortedTxn) bool {
			return a.ProducerID == t.ProducerID && a.FirstOffset <= t.FirstOffset
		})
		return !plan.ends(t) || isIndexed // the index entry has the offset of the marker too
	})
	// If a part is restored, the marker may be among those batches, and the next run knows more.
	whollyLost := len(plan.pieces) == 1
	for _, a := range aborted {
		t := checkpoint.LostTransaction{
			ProducerID: a.ProducerID, FirstOffset: a.FirstOffset, EndOffset: a.LastOffset + 1, Outcome: checkpoint.Abort,
		}
		guessed := a.LastStableOffset == a.FirstOffset && plan.End-plan.First > 1 // an entry of gregor topics decide
		if !guessed || j.o.EndTransactions {
			j.placeMarker(plan, t, a.LastOffset, producers)
		}
	}
	for _, t := range ending {
		offsetIsKnown := plan.End-plan.First == 1 && len(ending) == 1
		outcomeIsKnown := t.Outcome != checkpoint.Undecided
		isAllowed := offsetIsKnown && outcomeIsKnown || j.o.EndTransactions
		// The lowest offset keeps the marker out of the producer's next transaction if a source restores that later.
		i := slices.IndexFunc(plan.pieces, func(p piece) bool { return p.isLost() })
		if whollyLost && i >= 0 && isAllowed {
			j.placeMarker(plan, t, plan.pieces[i].first, producers)
		}
	}
	return nil
}

// lostAt returns the index of the lost piece that contains an offset, or -1.
func (r *rangePlan) lostAt(offset int64) int {
	return slices.IndexFunc(r.pieces, func(p piece) bool { return p.isLost() && p.first <= offset && offset < p.end })
}

// placeMarker splits the lost piece that has an offset, and puts the marker of a transaction there. It does nothing if
// the offset is not lost, for example because another marker has taken it.
func (j *job) placeMarker(plan *rangePlan, t checkpoint.LostTransaction, offset int64, producers []producer.Info) {
	i := plan.lostAt(offset)
	if i < 0 {
		return
	}
	m := record.EndTxn{
		Type: record.ControlAbort, ProducerID: t.ProducerID, CoordinatorEpoch: logmatch.SubstituteCoordinatorEpoch,
		BaseOffset: offset, LeaderEpoch: new(j.log.EpochForOffset(offset)),
	}
	if t.Outcome == checkpoint.Commit {
		m.Type = record.ControlCommit
	}
	if k := slices.IndexFunc(producers, func(p producer.Info) bool { return p.ProducerID == t.ProducerID }); k >= 0 {
		m.ProducerEpoch = producers[k].ProducerEpoch
		m.Timestamp = producers[k].LastTimestamp
	}
	if t.Outcome == checkpoint.Undecided {
		if invariant.Enabled() {
			invariant.Assert(j.checkMayAbortUndecided(t))
		}
		j.out.warn("%s: the undecided transaction of producer %d, from offset %d, "+
			"is aborted although it may have been committed", j.Path, t.ProducerID, t.FirstOffset)
	}
	lost := plan.pieces[i]
	parts := []piece{
		{first: lost.first, end: offset},
		{first: offset, end: offset + 1, batch: record.EndTxnMarker(m), isMarker: true},
		{first: offset + 1, end: lost.end},
	}
	parts = slices.DeleteFunc(parts, func(p piece) bool { return p.first >= p.end })
	plan.pieces = slices.Replace(plan.pieces, i, i+1, parts...)
	j.recorded = slices.DeleteFunc(slices.Clone(j.recorded), func(other checkpoint.LostTransaction) bool {
		return other.ProducerID == t.ProducerID && other.FirstOffset >= t.FirstOffset && plan.ends(other)
	})
}

// checkMayAbortUndecided checks that the operator has asked for an abort that may hide committed records.
func (j *job) checkMayAbortUndecided(t checkpoint.LostTransaction) error {
	if !j.o.EndTransactions {
		return fmt.Errorf("%s: the undecided transaction %+v is aborted without EndTransactions", j.Path, t)
	}
	return nil
}

// reportTransactions lists the transactions that still lack their marker.
func (j *job) reportTransactions() {
	const remedy = "Repeat the command with --from. Otherwise, before you start Kafka, " +
		"repeat it with --end-transactions"
	for _, t := range j.recorded {
		if t.EndOffset <= j.result.start.Offset { // its records are deleted
			continue
		}
		what := fmt.Sprintf("the transaction of producer %d, %s, has lost its marker",
			t.ProducerID, offsets(t.FirstOffset, t.EndOffset))
		p := Problem{
			File:    j.Path,
			Message: fmt.Sprintf("%s; gregor knows the outcome (%v), but Kafka does not", what, t.Outcome),
			Remedy:  remedy + ".",
		}
		if t.Outcome == checkpoint.Undecided {
			p.Message = what + " and is undecided; Kafka would serve its records as committed even if it was aborted"
			p.Remedy = remedy + ", which aborts it unless you have run gregor topics decide."
		}
		j.out.Unresolved = append(j.out.Unresolved, p)
	}
	n := len(j.out.Lost)
	endIsLost := n > 0 && j.out.Lost[n-1].Last+1 >= j.result.end
	if !endIsLost {
		return
	}
	for _, p := range j.log.ProducersInTransaction() {
		j.out.warn("%s: the transaction of producer %d, from offset %d, counts as open, "+
			"but its marker may be lost with the end of the log; "+
			"see gregor transactions hanging before that producer resumes", j.Path, p.ProducerID, p.TxnStartOffset)
	}
}
