package compaction

import (
	"errors"
	"io"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
)

// A retention specifies what happens to a batch (Kafka's BatchRetention).
type retention int8

const (
	retainFiltered    retention = iota // filter its records individually
	retainBatch                        // copy it unchanged
	retainEmpty                        // drop its records, and keep its header if keepEmpty is set
	retainWithHorizon                  // keep it and set a delete horizon
)

// rewrite replaces the segments that the offset map covers, one group at a time.
func (r *run) rewrite() error {
	segments := r.view.Between(r.view.Segments[0].BaseOffset(), r.latest+1)
	sizes := make([]segmentSize, len(segments))
	for i, s := range segments {
		var err error
		if sizes[i], err = sizeOf(s); err != nil {
			return err
		}
	}
	for len(segments) > 0 {
		n := group(sizes, &r.config)
		txnsBefore := r.txns.clone()
		resultBefore := r.result
		err := r.rewriteGroup(segments[:n], sizes[0].corrupt)
		if errors.Is(err, errCorruptSegment) {
			// The corrupt range is now known. Regroup, so that the next group ends before the corrupt segment. The
			// batches before it are then read again, and must not be tracked or counted twice.
			r.txns = txnsBefore
			r.result = resultBefore
			for i := range n {
				sizes[i].corrupt = hasCorruption(segments[i])
			}
			continue
		}
		if err != nil {
			return err
		}
		segments = segments[n:]
		sizes = sizes[n:]
	}
	return nil
}

func (r *run) rewriteGroup(group []commitlog.CleanSegment, corrupt bool) error {
	if corrupt {
		return r.skipCorruptSegment(group[0])
	}
	return r.replaceGroup(group, r.rewriteSegment)
}

// replaceGroup replaces segments by what rewrite writes to r.out for each of them.
func (r *run) replaceGroup(group []commitlog.CleanSegment, rewrite func(commitlog.CleanSegment) error) error {
	r.out = output{log: r.log, used: r.wrote, bufSize: r.source.size, buf: r.out.buf[:0]}
	err := r.fillOutput(group, rewrite)
	if err == nil {
		if invariant.Enabled() {
			invariant.Assert(r.out.checkWritten())
		}
		old := make([]*segment.Segment, len(group))
		for i, s := range group {
			old[i] = s.Segment
		}
		err = r.log.ReplaceSegments(r.view, r.out.segments, old)
		if err != nil && !isUndone(err) {
			return err // the next startup completes or rolls back the swap
		}
	}
	if err != nil {
		return errors.Join(err, r.out.discard())
	}
	r.result.Groups += len(r.out.segments)
	r.result.Segments += len(group)
	return nil
}

// isUndone reports whether a failed swap has left the log unchanged.
func isUndone(err error) bool {
	_, full := errors.AsType[*commitlog.DiskFullError](err)
	return full || errors.Is(err, commitlog.ErrSegmentsChanged)
}

func (r *run) fillOutput(group []commitlog.CleanSegment, rewrite func(commitlog.CleanSegment) error) error {
	if err := r.out.begin(group[0].BaseOffset()); err != nil {
		return err
	}
	for _, s := range group {
		if err := rewrite(s); err != nil {
			return err
		}
	}
	modified, err := group[len(group)-1].ModTime()
	if err != nil {
		return err
	}
	return r.out.finish(modified)
}

// skipCorruptSegment tracks the transactions of a corrupt segment, which is not rewritten. A repair may restore the
// records in the corrupt range, so all later tombstones and transaction markers must be kept.
func (r *run) skipCorruptSegment(s commitlog.CleanSegment) error {
	r.source.open(s, 0)
	for {
		chunk, err := r.source.next()
		if err == io.EOF {
			break
		}
		if err != nil {
			return err
		}
		if err := r.use(len(chunk)); err != nil {
			return err
		}
		for b := range record.Batches(chunk) {
			if b.IsControl() {
				r.txns.marker(b)
			} else {
				r.txns.data(b)
			}
		}
	}
	r.markUnseenRecords()
	r.result.Damaged++
	r.logger.Warn("corrupt segment is not compacted; "+
		"later tombstones and transaction markers are kept until it is repaired or deleted",
		"partition", r.log.Partition(), "segment", s.BaseOffset())
	return nil
}

// markUnseenRecords records that the log may hold earlier records that this cleaning did not compact. All later
// tombstones and transaction markers are then kept.
func (r *run) markUnseenRecords() { r.txns.unseenRecords = true }

// rewriteSegment writes the surviving batches of a segment to the output. It returns errCorruptSegment at a corrupt
// range, whose bytes must remain available for repair.
func (r *run) rewriteSegment(s commitlog.CleanSegment) error {
	aborted, undecided, err := r.view.Aborted(s.BaseOffset(), s.Next)
	if err != nil {
		return err
	}
	r.txns.add(aborted)
	r.txns.undecided = undecided
	modified, err := s.ModTime()
	if err != nil {
		return err
	}
	r.keepLegacyTombstones = modified.UnixMilli() > r.legacyDeleteHorizon
	r.source.open(s, 0)
	for {
		chunk, err := r.source.next()
		if r.source.corrupt { // before io.EOF, because the range may be at the end of the segment
			return errCorruptSegment
		}
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		r.result.BytesRead += int64(len(chunk))
		r.progress.ReadBytes.Add(int64(len(chunk)))
		if err := r.use(len(chunk)); err != nil {
			return err
		}
		if err := r.rewriteChunk(chunk); err != nil {
			return err
		}
	}
}

func (r *run) rewriteChunk(chunk []byte) error {
	at := 0
	for b := range record.Batches(chunk) {
		r.classifyBatch(r.window.add(b, at))
		at += len(b)
		if r.window.full() {
			if err := r.writeWindow(chunk); err != nil {
				return err
			}
		}
	}
	if err := r.writeWindow(chunk); err != nil {
		return err
	}
	return r.out.endRun() // the next read overwrites the chunk
}

// classifyBatch chooses the retention of a batch from its header (internal/storage/compaction/doc.go).
func (r *run) classifyBatch(b *windowBatch) {
	r.result.BatchesRead++
	endsRange := b.NextOffset() == r.plan.FirstUncleanable
	b.keepEmpty = endsRange || r.endsProducer(b.Batch)
	switch {
	case b.IsControl():
		r.classifyMarker(b)
	case r.txns.isUndecided(b.Batch):
		// The transaction may turn out to be committed, so later tombstones must outlast its records.
		b.retention = retainBatch
		r.markUnseenRecords()
		r.countKept(b)
	case r.txns.data(b.Batch):
		b.retention = retainEmpty
		r.countRemoved(b, &r.result.Aborted)
	case b.Count() == 0:
		b.retention = retainEmpty // an earlier cleaning has kept the header, which may no longer be needed
	default:
		b.retention = retainFiltered
		if err := r.window.load(&r.reading); err != nil {
			r.logUnreadable(b.Batch, err)
			r.markUnseenRecords()
			b.retention = retainBatch
		}
	}
}

// endsProducer reports whether a replay needs the header of a batch to restore its producer's epoch and sequence.
func (r *run) endsProducer(b record.Batch) bool {
	return r.view.EndsProducer(b.ProducerID(), b.ProducerEpoch(), b.LastOffset(), b.IsControl())
}

// classifyMarker chooses the retention of a control batch. A marker is removed in two steps, like a tombstone.
func (r *run) classifyMarker(b *windowBatch) {
	isTxnEmpty, aborted := r.txns.marker(b.Batch)
	if aborted != nil {
		r.out.aborted = append(r.out.aborted, *aborted)
	}
	switch horizon, hasHorizon := b.DeleteHorizon(); {
	case b.Count() == 0:
		b.retention = retainEmpty
	case !isTxnEmpty:
		b.retention = retainBatch
		r.countKept(b)
	case !hasHorizon:
		// A consumer that has read the records before their removal needs delete.retention.ms to reach the marker.
		b.retention = retainWithHorizon
		r.countKept(b)
	case horizon <= r.now && !r.plan.KeepTombstones:
		b.retention = retainEmpty
		r.countRemoved(b, &r.result.Markers)
	default:
		b.retention = retainBatch
		r.countKept(b)
	}
}

func (r *run) countKept(b *windowBatch) {
	r.result.RecordsRead += int64(b.Count())
	r.result.RecordsWritten += int64(b.Count())
}

func (r *run) countRemoved(b *windowBatch, why *int64) {
	r.result.RecordsRead += int64(b.Count())
	*why += int64(b.Count())
}

// writeWindow looks up the window's records in the offset map and writes those that survive.
func (r *run) writeWindow(chunk []byte) error {
	defer r.window.reset()
	r.m.touch(r.window.entries)
	for i := range r.window.batches {
		b := &r.window.batches[i]
		if b.retention == retainFiltered {
			r.filter(b)
		}
		if err := r.write(b, chunk); err != nil {
			return err
		}
	}
	r.progress.Records.Add(int64(len(r.window.entries)))
	return nil
}

// filter decides which records of a batch survive, and sets the retention of the batch accordingly.
func (r *run) filter(b *windowBatch) {
	r.keep = r.keep[:0]
	kept := 0
	keepsTombstone := false
	tombstonesLive := r.tombstonesLive(b.Batch)
	r.window.each(b, &r.reading, func(entries []entry) bool {
		for k := range entries {
			e := &entries[k]
			keep := r.retains(e, tombstonesLive)
			r.keep = append(r.keep, keep)
			if keep {
				kept++
				keepsTombstone = keepsTombstone || e.tombstone
			}
		}
		return true
	})
	if b.unlisted {
		r.progress.Records.Add(int64(len(r.keep))) // writeWindow counts only the listed entries
	}
	r.result.RecordsRead += int64(len(r.keep))
	r.result.RecordsWritten += int64(kept)
	_, hasHorizon := b.DeleteHorizon()
	canGetHorizon := b.Magic() >= 2 && !hasHorizon // older formats have no field for it
	switch {
	case kept == 0:
		b.retention = retainEmpty
	case keepsTombstone && canGetHorizon && !r.deletedRecordsMayRemain():
		b.retention = retainWithHorizon
	case kept == len(r.keep):
		b.retention = retainBatch
	}
}

// deletedRecordsMayRemain reports whether this log or another replica may still have records that a tombstone at the
// current position deletes. The tombstone then gets no delete horizon, because a consumer that reads those records
// needs delete.retention.ms to reach it.
func (r *run) deletedRecordsMayRemain() bool { return r.txns.unseenRecords || r.plan.KeepTombstones }

// tombstonesLive reports whether readers may still need the tombstones of a batch.
func (r *run) tombstonesLive(b record.Batch) bool {
	switch {
	case r.deletedRecordsMayRemain():
		return true
	case b.Magic() < 2:
		return r.keepLegacyTombstones
	}
	horizon, ok := b.DeleteHorizon()
	return !ok || r.now < horizon
}

// retains reports whether a record survives, and counts the reason if it does not.
func (r *run) retains(e *entry, tombstonesLive bool) bool {
	switch {
	case e.offset > r.latest:
		return true // the map does not cover it, so a tombstone here has not removed the earlier values yet
	case e.keyless:
		r.result.Keyless++
		return false
	case r.m.superseded(e):
		r.result.Superseded++
		return false
	case e.tombstone && !tombstonesLive:
		r.result.Tombstones++
		return false
	}
	return true
}

// write writes or drops a batch according to its retention.
func (r *run) write(b *windowBatch, chunk []byte) error {
	last := b.LastOffset()
	switch b.retention {
	case retainBatch:
		r.result.BatchesCopied++
		return r.out.keep(chunk, b.at, len(b.Batch), last)
	case retainEmpty:
		canBeEmpty := b.Magic() >= 2
		if !b.keepEmpty || !canBeEmpty {
			return nil
		}
		return r.out.rebuild(last, func(dst []byte) ([]byte, error) {
			return append(dst, record.EmptyBatch(b.Batch)...), nil
		})
	}
	err := r.out.rebuild(last, func(dst []byte) ([]byte, error) { return r.appendRetained(dst, b) })
	if _, grows := errors.AsType[*record.TooLargeError](err); grows {
		r.logger.Warn("batch is not compacted, because it would grow too much when compressed again",
			"partition", r.log.Partition(), "offset", b.BaseOffset(), "size", len(b.Batch))
		r.markUnseenRecords() // later tombstones may refer to the records of this batch
		b.retention = retainBatch
		return r.write(b, chunk)
	}
	return err
}

// appendRetained appends a batch with only its surviving records to dst.
func (r *run) appendRetained(dst []byte, b *windowBatch) ([]byte, error) {
	o := record.RetainOptions{Level: r.config.Level(b.Codec())}
	if b.retention == retainWithHorizon {
		o.DeleteHorizon = r.now + r.config.DeleteRetentionMs
	}
	keep := r.keep
	records := b.records
	if b.IsControl() {
		// A marker is never loaded or filtered, so r.keep describes another batch.
		keep = make([]bool, b.Count())
		for i := range keep {
			keep[i] = true
		}
		var err error
		if records, err = record.AppendRecords(nil, b.Batch, 0); err != nil {
			return dst, err
		}
	}
	if records == nil {
		return record.AppendFiltered(dst, b.Batch, keep, o)
	}
	return record.AppendRetained(dst, b.Batch, records, keep, o)
}
