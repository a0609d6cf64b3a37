package compaction

import (
	"io"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// buildMap records which record survives for each dirty key. It starts at the first dirty offset, stops when the map is
// full, and sets r.latest to the last offset covered (internal/storage/compaction/doc.go).
func (r *run) buildMap() error {
	r.latest = r.plan.FirstDirty - 1
	full, err := r.mapRange(r.plan.FirstDirty, r.plan.FirstUncleanable, r.mapWindow)
	if err != nil {
		return err
	}
	if !full {
		// The range may end with markers or aborted batches, which never reach the map.
		r.latest = r.plan.FirstUncleanable - 1
	}
	if r.m.versioned {
		// With a timestamp or header strategy, a record that is already clean may supersede a later one.
		_, err = r.mapRange(r.view.LogStart, r.plan.FirstDirty, r.raiseWindow)
	}
	return err
}

// mapRange loads the records in offsets [start, end), and possibly some earlier ones, into the window. It calls take
// for each window until take reports that the map is full. It skips control batches and records of aborted
// transactions.
func (r *run) mapRange(start, end int64, take func() (full bool, err error)) (full bool, err error) {
	if start >= end {
		return false, nil
	}
	txns := newTransactions()
	aborted, undecided, err := r.view.Aborted(start, end)
	if err != nil {
		return false, err
	}
	txns.add(aborted)
	txns.undecided = undecided
	for _, s := range r.view.Between(start, end) {
		from, ok, err := s.Translate(start, 0)
		if err != nil {
			return false, err
		}
		if !ok {
			continue
		}
		r.source.open(s, from.Position)
		if full, err := r.mapSegment(txns, start, take); full || err != nil {
			return full, err
		}
	}
	return false, nil
}

func (r *run) mapSegment(txns *transactions, start int64, take func() (bool, error)) (full bool, err error) {
	for {
		chunk, err := r.source.next()
		if err == io.EOF {
			return false, nil
		}
		if err != nil {
			return false, err
		}
		r.result.MapBytesRead += int64(len(chunk))
		r.progress.MapBytes.Add(int64(len(chunk)))
		if err := r.use(len(chunk)); err != nil {
			return false, err
		}
		for b := range record.Batches(chunk) {
			if b.LastOffset() >= start {
				r.mapBatch(b, txns)
			}
			if r.window.full() {
				if full, err := take(); full || err != nil {
					return full, err
				}
			}
		}
		if full, err := take(); full || err != nil {
			return full, err
		}
	}
}

// mapBatch adds a batch to the window. A batch whose records cannot be decoded adds no entries, so it is kept, and so
// are the records that it may have superseded.
func (r *run) mapBatch(b record.Batch, txns *transactions) {
	if b.IsControl() {
		txns.marker(b)
		return
	}
	// A record that is aborted, or may turn out to be, must not supersede a committed one.
	if txns.isUndecided(b) || txns.data(b) {
		return
	}
	r.window.add(b, 0)
	if err := r.window.load(&r.reading); err != nil {
		r.logUnreadable(b, err)
	}
}

// mapWindow puts the records of the window into the offset map.
func (r *run) mapWindow() (full bool, err error) {
	defer r.window.reset()
	r.m.touch(r.window.entries)
	for i := range r.window.batches {
		b := &r.window.batches[i]
		r.window.each(b, &r.reading, func(entries []entry) bool {
			full = r.mapEntries(entries)
			return !full
		})
		if full {
			return true, nil // r.latest stays inside the batch, where the next round continues
		}
		r.latest = max(r.latest, b.LastOffset())
	}
	return false, nil
}

func (r *run) mapEntries(entries []entry) (full bool) {
	for i := range entries {
		e := &entries[i]
		isClean := e.offset < r.plan.FirstDirty // the previous round may have ended inside this batch
		if e.keyless || isClean {
			continue
		}
		if !r.m.put(e) {
			return true
		}
		r.latest = e.offset
	}
	r.result.MapRecords += int64(len(entries))
	return false
}

// raiseWindow lets records that are already clean supersede dirty records with a lower version.
func (r *run) raiseWindow() (full bool, err error) {
	defer r.window.reset()
	r.m.touch(r.window.entries)
	for i := range r.window.batches {
		r.window.each(&r.window.batches[i], &r.reading, func(entries []entry) bool {
			for k := range entries {
				if e := &entries[k]; !e.keyless && e.offset < r.plan.FirstDirty {
					r.m.raise(e)
				}
			}
			return true
		})
	}
	return false, nil
}

// logUnreadable logs a batch that has a valid checksum but cannot be decoded. It logs at most once per cleaning.
func (r *run) logUnreadable(b record.Batch, err error) {
	if r.loggedUnreadable {
		return
	}
	r.loggedUnreadable = true
	r.logger.Error("batch is not compacted because its records cannot be decoded; "+
		"later tombstones and transaction markers are kept",
		"partition", r.log.Partition(), "offset", b.BaseOffset(), "err", err)
}

// legacyHorizon returns the modification time of the newest clean segment minus delete.retention.ms. Tombstones in
// format v0 or v1 are removed from segments that were not modified after that time.
func (r *run) legacyHorizon() (int64, error) {
	var horizon int64
	for _, s := range r.view.Segments {
		if s.BaseOffset() >= r.plan.FirstDirty {
			break
		}
		modified, err := s.ModTime()
		if err != nil {
			return 0, err
		}
		horizon = modified.UnixMilli() - r.config.DeleteRetentionMs
	}
	return horizon, nil
}

// hasCorruption reports whether a segment has a known corrupt range.
func hasCorruption(s commitlog.CleanSegment) bool { return len(s.CorruptRanges()) > 0 }
