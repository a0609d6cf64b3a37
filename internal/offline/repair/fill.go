package repair

import (
	"fmt"
	"iter"
	"math/bits"
	"path/filepath"
	"slices"

	"github.com/gregor-kafka/gregor/internal/offline/check"
	"github.com/gregor-kafka/gregor/internal/offline/files"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/logmatch"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/recovery"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
)

// A piece is what replaces the offsets [first, end) of a corrupt range. They are lost unless from or batch is set.
type piece struct {
	first, end int64
	from       *Copy
	batch      record.Batch // reconstructed from the corrupt bytes, or a new marker
	isMarker   bool

	size          int64 // of its batches
	transactional bool  // one of them is
	compacted     bool  // the copy has removed records from these offsets, or has set a delete horizon
}

func (p *piece) isLost() bool { return p.from == nil && p.batch == nil }

// A rangePlan says how a corrupt range is replaced.
type rangePlan struct {
	segment.Damage
	lowest int64 // no batch of the range begins below it; the log may start inside a batch
	pieces []piece
}

func (r *rangePlan) has(match func(*piece) bool) bool {
	return slices.ContainsFunc(r.pieces, func(p piece) bool { return match(&p) })
}

// checkPieces checks that the pieces cover the offsets of the range from the log start offset on, each exactly once.
func (r *rangePlan) checkPieces(logStart int64) error {
	next := max(r.First, logStart)
	for i, p := range r.pieces {
		follows := p.first == next || i == 0 && p.first < next // a reconstructed batch may contain the log start offset
		if !follows || p.end <= p.first {
			return fmt.Errorf("piece [%d, %d) of the range [%d, %d) does not start at %d",
				p.first, p.end, r.First, r.End, next)
		}
		next = p.end
	}
	if len(r.pieces) > 0 && next != r.End {
		return fmt.Errorf("the pieces of the range [%d, %d) end at %d", r.First, r.End, next)
	}
	return nil
}

// findLostEnds quarantines the gaps between segments that recovery has taken for the result of compaction or of a power
// loss, if an index, the check or a source shows that they had records.
func (j *job) findLostEnds() error {
	table, err := checkpoint.ReadLossTable(j.fs, j.file(checkpoint.Losses))
	if readFailure(err) != nil {
		return err
	}
	segments := j.log.segments()
	for _, s := range segments[:len(segments)-1] { // no gap follows the active segment
		next, err := s.NextOffset()
		if segment.IgnoreCorrupt(err) != nil {
			return err
		}
		covered := slices.ContainsFunc(s.CorruptRanges(), func(d segment.Damage) bool { return d.End >= s.Next })
		if err != nil || covered || max(next, j.log.Offsets().LogStart) >= s.Next {
			continue
		}
		lost, err := j.gapIsLoss(s, next, table.Unsynced)
		if err != nil {
			return err
		}
		if lost {
			s.AddLoss(next, s.Next, recovery.ErrLost)
		}
	}
	return nil
}

// gapIsLoss reports whether there were records between next, where the batches of a segment end, and the next segment.
func (j *job) gapIsLoss(s commitlog.CleanSegment, next int64, unsynced []checkpoint.Loss) (bool, error) {
	if _, lost, err := s.LostEnd(); lost || err != nil {
		return lost, err
	}
	if lost, err := j.timeIndexShowsLoss(s, next); lost || err != nil {
		return lost, err
	}
	if s.Bytes == 0 {
		if lost, err := j.offsetIndexShowsLoss(s); lost || err != nil {
			return lost, err
		}
	}
	wasUnsynced := slices.ContainsFunc(unsynced, func(l checkpoint.Loss) bool { return l.End == s.Next })
	if j.config.Compact && !wasUnsynced {
		return false, nil // a source may still have records that compaction has removed here
	}
	return j.gapHadRecords(next, s.Next)
}

// timeIndexShowsLoss reports whether a segment's time index ends in the gap after its batches. One index could be a
// stray file, so the segment must be empty or a source must have that batch.
func (j *job) timeIndexShowsLoss(s commitlog.CleanSegment, next int64) (bool, error) {
	last, ok, err := j.lastTimeEntry(s.BaseOffset())
	if !ok || last.Offset < next || last.Offset >= s.Next {
		return false, err
	}
	for _, c := range j.copies() {
		b, err := c.batchAt(last.Offset)
		if err != nil || b != nil && b.MaxTimestamp() == last.Timestamp {
			return err == nil, err
		}
	}
	if s.Bytes > 0 {
		j.out.warn(
			"%s: the time index has offset %d, which the segment lacks; either the index is corrupt, or %s may be lost",
			s.Path(segment.LogFile), last.Offset, offsets(next, s.Next))
	}
	return s.Bytes == 0, nil
}

// offsetIndexShowsLoss reports whether the offset index of an empty segment has an offset for which a source has a
// batch. Segments of message format v0 have no time index entries.
func (j *job) offsetIndexShowsLoss(s commitlog.CleanSegment) (bool, error) {
	data, err := files.Read(j.fs, s.Path(segment.IndexFile))
	entries, _ := files.DecodeOffsets(data, s.BaseOffset())
	if err != nil || len(entries) == 0 || entries[len(entries)-1].Offset >= s.Next {
		return false, readFailure(err)
	}
	return j.sourceHasBatchAt(entries[len(entries)-1].Offset)
}

func (j *job) sourceHasBatchAt(offset int64) (bool, error) {
	for _, c := range j.copies() {
		if b, err := c.batchAt(offset); b != nil || err != nil {
			return true, err
		}
	}
	return false, nil
}

// gapHadRecords reports whether a source has the last offset of a gap, or the check has reported the gap as a loss.
func (j *job) gapHadRecords(first, end int64) (bool, error) {
	if found, err := j.sourceHasBatchAt(end - 1); found {
		return true, err
	}
	return slices.ContainsFunc(j.findings, func(f check.Finding) bool {
		return f.Severity == check.Damage && f.File == segmentPath(j.Path, end, segment.LogFile) && f.Offset == first
	}), nil
}

// fillRanges rewrites the segments that have corrupt ranges.
func (j *job) fillRanges() error {
	if len(j.log.Quarantine()) == 0 {
		return nil
	}
	known, err := checkpoint.ReadLosses(j.fs, j.file(checkpoint.Losses))
	if readFailure(err) != nil {
		return err
	}
	for _, s := range j.log.segments() {
		var plans []rangePlan
		for _, d := range s.CorruptRanges() {
			plan, err := j.planRange(s.Segment, d)
			if err != nil {
				return err
			}
			plans = append(plans, plan)
		}
		snapshots, err := j.planTransactions(s.Segment, plans)
		if err != nil {
			return err
		}
		if invariant.Enabled() {
			for _, plan := range plans {
				invariant.Assert(plan.checkPieces(j.log.Offsets().LogStart))
			}
		}
		if !j.reportPlans(s.Segment, plans, known) {
			continue
		}
		if err := j.rewrite(s.Segment, plans, snapshots); err != nil {
			return err
		}
	}
	return nil
}

// planRange takes each batch of a corrupt range from the first copy that has it.
func (j *job) planRange(s *segment.Segment, d segment.Damage) (rangePlan, error) {
	plan := rangePlan{Damage: d, lowest: d.First}
	at := max(d.First, j.log.Offsets().LogStart)
	if at >= d.End { // the range has no offsets, or they are deleted, so its bytes are only set aside
		return plan, nil
	}
	if d.Size == 0 && d.First == j.log.Offsets().LogStart { // recovery records no loss below the log start offset
		next, err := s.NextOffset()
		if err == nil {
			plan.lowest = min(next, d.First)
		} else if segment.IgnoreCorrupt(err) != nil {
			return plan, err
		}
	}
	h, err := j.holeAt(s, d)
	if err != nil {
		return plan, err
	}
	copies, err := j.copiesFor(&h)
	for at < d.End && err == nil {
		var p piece
		p, err = j.nextPiece(copies, &plan, at)
		if n := len(plan.pieces); n > 0 && p.isLost() && plan.pieces[n-1].isLost() {
			plan.pieces[n-1].end = p.end
		} else {
			plan.pieces = append(plan.pieces, p)
		}
		at = p.end
	}
	if err != nil {
		return plan, err
	}
	if j.config.Compact {
		j.checkCompaction(s, &plan)
	}
	if !plan.has((*piece).isLost) {
		return plan, nil
	}
	// No source has the whole range, so the corrupt bytes are the last chance.
	b, err := reconstruct(s, d)
	if b != nil {
		plan.pieces = []piece{{first: d.First, end: d.End, batch: b, size: d.Size, transactional: b.IsTransactional()}}
	}
	return plan, err
}

// nextPiece returns the longest piece from an offset on that one copy has, or else the offsets that all of them lack.
func (j *job) nextPiece(copies []*Copy, plan *rangePlan, at int64) (piece, error) {
	lowest := at
	if len(plan.pieces) == 0 {
		lowest = plan.lowest
	}
	lost := piece{first: at, end: plan.End}
	for _, c := range copies {
		p := piece{first: at, end: at, from: c}
		for f, err := range c.walk(at, plan.End, j.config.Compact) {
			if err != nil {
				return p, err
			}
			overlapsNeighbor := f.First < lowest || f.End > plan.End // an offset would be used twice
			if f.Lost || overlapsNeighbor {
				lost.end = min(lost.end, f.End)
				break
			}
			p.end = f.End
			p.size += int64(len(f.Batch))
			p.transactional = p.transactional || f.Batch != nil && f.Batch.IsTransactional()
			p.compacted = p.compacted || f.Batch == nil || logmatch.Rewritten(f.Batch)
		}
		if p.end > at {
			return p, j.fs.failed()
		}
	}
	return lost, nil
}

// checkCompaction handles copies that were compacted at other times than this log. Records that this log has already
// removed must not return, because their tombstones may be gone too. That shows only if the size of the range is known.
func (j *job) checkCompaction(s *segment.Segment, plan *rangePlan) {
	i := slices.IndexFunc(plan.pieces, func(p piece) bool { return p.from != nil })
	if i < 0 {
		return
	}
	name := plan.pieces[i].from.Name
	var size int64
	for _, p := range plan.pieces {
		size += p.size
	}
	sizeKnown := plan.Size > 0 && plan.Position+plan.Size < s.Size() // the end of the file may have been truncated
	copyCompacted := plan.has(func(p *piece) bool { return p.compacted })
	const horizonGrowth = 2 // a delete horizon makes the timestamps of a batch longer
	horizonExplainsSize := copyCompacted && size <= horizonGrowth*plan.Size
	switch {
	case size == plan.Size:
	case sizeKnown && size > plan.Size && !horizonExplainsSize:
		j.out.warn("%s: %s is not used for %s, because it has records that compaction has removed from this log",
			j.Path, name, offsets(plan.First, plan.End))
		plan.pieces = []piece{{first: plan.pieces[0].first, end: plan.End}}
	case copyCompacted || j.dir.Offset(checkpoint.CleanerOffsets, j.Partition) > plan.First:
		j.out.warn("%s: %s may have compacted %s at another time than this log; "+
			"a key reappears if its tombstone has expired in only one of them",
			j.Path, name, offsets(plan.First, plan.End))
	}
}

// reconstruct returns the original of a batch in which one bit has flipped, if its checksum confirms the result.
func reconstruct(s *segment.Segment, d segment.Damage) (record.Batch, error) {
	remains, err := s.InspectCorruptRange(d)
	if err != nil || remains.Batch == nil {
		return nil, err
	}
	found := make(record.Batch, d.Size)
	if err := s.ReadBytes(found, d.Position); err != nil {
		return nil, err
	}
	flips := 0
	for i, b := range found {
		flips += bits.OnesCount8(b ^ remains.Batch[i])
	}
	misnamed := d.Size == s.Size() && found.BaseOffset() != d.First // the file may be another segment
	if flips != 1 || misnamed {
		return nil, nil
	}
	return remains.Batch, nil
}

// reportPlans reports the plans of a segment, and whether they change it. known are the recorded losses.
func (j *job) reportPlans(s *segment.Segment, plans []rangePlan, known []checkpoint.Loss) (changes bool) {
	path := s.Path(segment.LogFile)
	for _, plan := range plans {
		// A recorded loss without bytes is already repaired, unless a source or a marker now fills a part of it.
		isKnown := plan.Size == 0 && slices.ContainsFunc(known, func(l checkpoint.Loss) bool {
			return l.First <= plan.First && plan.End <= l.End
		})
		isEmpty := plan.Size <= 0 && len(plan.pieces) == 0
		isNew := !isKnown && !isEmpty
		isFilled := plan.has(func(p *piece) bool { return !p.isLost() })
		changes = changes || isNew || isFilled
		j.result.bytesAdded += plan.Size // for the .aside file
		for _, p := range plan.pieces {
			j.result.bytesAdded += p.size
			j.reportPiece(path, p)
			if p.isLost() && !isKnown {
				j.out.step(RecordLoss, path, "%s: %v", offsets(p.first, p.end), plan.Err)
			}
		}
	}
	return changes
}

// reportPiece reports the offsets of a piece of the .log file at path as restored or lost.
func (j *job) reportPiece(path string, p piece) {
	switch {
	case p.isMarker: // the original batch stays lost
		kind, _ := p.batch.ControlType()
		j.out.step(WriteMarker, path, "%v for producer %d at offset %d", kind, p.batch.ProducerID(), p.first)
		j.out.Lost = appendRange(j.out.Lost, j.rangeOf(p.first, p.end, ""))
	case p.batch != nil:
		j.out.step(Correct, path, "one flipped bit in the batch with %s", offsets(p.first, p.end))
		j.out.Restored = appendRange(j.out.Restored, j.rangeOf(p.first, p.end, path))
	case p.from != nil:
		j.out.step(Restore, path, "%s from %s", offsets(p.first, p.end), p.from.Name)
		j.out.Restored = appendRange(j.out.Restored, j.rangeOf(p.first, p.end, p.from.Name))
	default:
		j.out.Lost = appendRange(j.out.Lost, j.rangeOf(p.first, p.end, ""))
	}
}

// rewrite sets the corrupt bytes of a segment aside, and replaces the segment.
func (j *job) rewrite(s *segment.Segment, plans []rangePlan, snapshots map[int64][]byte) error {
	path := s.Path(segment.LogFile)
	j.result.largestSegment = max(j.result.largestSegment, s.Size())
	for _, plan := range plans {
		if plan.Size == 0 {
			continue
		}
		stem := j.corruptStem(plan.Damage)
		if plan.First >= plan.End {
			stem = positionStem(path, plan.Position)
		}
		aside, err := j.fs.copyAside(path, plan.Position, plan.Size, stem)
		if err != nil {
			return err
		}
		if invariant.Enabled() {
			invariant.Assert(j.fs.checkSetAside(aside, plan.Size))
		}
		j.out.step(SetAside, path, "%s at byte %d to %s", human.Bytes(plan.Size), plan.Position, filepath.Base(aside))
	}
	if j.fs.dryRun {
		return nil
	}
	// The snapshots come first, because after the rewrite nothing else shows that a transaction continued.
	if err := j.writeSnapshots(snapshots); err != nil {
		return err
	}
	err := j.log.Rewrite(s.BaseOffset(), func(first, end int64) iter.Seq2[commitlog.Filling, error] {
		return j.fillings(plans, first, end)
	})
	j.log.runTasks()
	return err
}

// corruptStem names the bytes of a corrupt range as a running broker does.
func (j *job) corruptStem(d segment.Damage) string {
	return j.file(fmt.Sprintf("%020d-%d.corrupt", d.First, d.End-1))
}

// fillings yields the planned pieces for the offsets [first, end).
func (j *job) fillings(plans []rangePlan, first, end int64) iter.Seq2[commitlog.Filling, error] {
	return func(yield func(commitlog.Filling, error) bool) {
		if first >= end {
			return
		}
		i := slices.IndexFunc(plans, func(p rangePlan) bool { return p.First <= first && p.End == end })
		if i < 0 {
			yield(commitlog.Filling{}, fmt.Errorf("%s have become corrupt during the repair; check the disk",
				offsets(first, end)))
			return
		}
		for _, p := range plans[i].pieces {
			if p.from == nil {
				f := commitlog.Filling{First: p.first, End: p.end, Batch: p.batch, Lost: p.isLost(), Replayed: p.isMarker}
				if !yield(f, nil) {
					return
				}
				continue
			}
			// A plan keeps no batches of a source, and the source is not locked, so this second read may differ.
			for f, err := range p.from.walk(p.first, p.end, j.config.Compact) {
				if err == nil && (f.Lost || f.End > p.end) {
					err = fmt.Errorf("%s has changed during the repair", p.from.Name)
				}
				if !yield(f, err) {
					return
				}
			}
		}
	}
}
