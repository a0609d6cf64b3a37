package epoch

import (
	"math"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// A Range is the part of a log that the cache describes: the offsets [LogStart, End) of Segments.
type Range struct {
	Segments      []*segment.Segment
	LogStart, End int64
}

// Verified reports whether the entries are known to match the batches.
func (c *Cache) Verified() bool { return c.verified.Load() }

// RecallVerified records that the entries were verified before a clean shutdown, and that neither they nor the batches
// have changed since.
func (c *Cache) RecallVerified() { c.verified.Store(true) }

// Verify reports whether the entries match the first and last batch of the log and the batches on both sides of each
// epoch boundary. If they do, the cache counts as verified.
func (c *Cache) Verify(o Range) (bool, error) {
	offsets := []int64{o.LogStart, o.End - 1}
	if i := slices.IndexFunc(o.Segments, func(s *segment.Segment) bool { return s.Size() > 0 }); i > 0 { // compaction leaves empty segments
		offsets = append(offsets, o.Segments[i].BaseOffset())
	}
	for _, e := range c.Entries() {
		offsets = append(offsets, e.StartOffset-1, e.StartOffset)
	}
	slices.Sort(offsets)
	for _, offset := range slices.Compact(offsets) {
		if offset < o.LogStart || offset >= o.End {
			continue
		}
		base, epoch, err := epochOfBatchAt(o, offset)
		if err != nil {
			return false, err
		}
		known, _ := c.EpochFor(max(base, o.LogStart), o.End)
		if epoch >= 0 && epoch != known {
			return false, nil
		}
	}
	c.verified.Store(true)
	return true, nil
}

// epochOfBatchAt returns the base offset and leader epoch of the batch that contains offset, or else of the next batch
// in the same segment. The epoch is -1 if there is no such batch or it has no epoch.
func epochOfBatchAt(o Range, offset int64) (base int64, epoch int32, err error) {
	i := segment.Floor(o.Segments, offset)
	if i < 0 {
		return offset, -1, nil
	}
	s := o.Segments[i]
	p, ok, err := s.Translate(offset, 0)
	if !ok || err != nil {
		return offset, -1, segment.IgnoreCorrupt(err)
	}
	for found, err := range s.Batches(p.Position, p.Position+int64(p.Size)) {
		if err != nil {
			return offset, -1, segment.IgnoreCorrupt(err)
		}
		return found.Batch.BaseOffset(), epochOf(found.Batch), nil
	}
	return offset, -1, nil
}

// epochOf returns a batch's leader epoch, -1 for an old format.
func epochOf(b record.Batch) int32 {
	if b.Magic() < 2 {
		return -1
	}
	return b.LeaderEpoch()
}

// Scan derives the entries from all batches at or after the log start offset. It does not change the cache. repaired
// are the epochs of batches that a repair has just put back, of which the file may know nothing.
func (c *Cache) Scan(o Range, repaired []int32) ([]checkpoint.EpochEntry, error) {
	var w epochWalk
	for _, s := range o.Segments[max(0, segment.Floor(o.Segments, o.LogStart)):] {
		if err := w.segment(s, o.LogStart, o.End); err != nil {
			return nil, err
		}
	}
	c.file.Lock()
	file, err := checkpoint.ReadEpochs(c.fs, c.path())
	c.file.Unlock()
	if !checkpoint.HasAllEntries(err) {
		file = nil
	}
	return epochsOfRuns(w.runs, file, repaired, c.entered.Load()), nil
}

// An epochRun is a sequence of count consecutive batches with the same leader epoch.
type epochRun struct {
	checkpoint.EpochEntry
	count int
}

// An epochWalk collects where leader epochs begin.
type epochWalk struct{ runs []epochRun }

func (w *epochWalk) segment(s *segment.Segment, start, end int64) error {
	for found, err := range s.Batches(0, s.Size()) {
		if err != nil {
			return segment.IgnoreCorrupt(err)
		}
		b := found.Batch
		n := len(w.runs)
		switch {
		case b.NextOffset() <= start:
		case b.BaseOffset() >= end:
			return nil
		case b.Magic() < 2:
			w.runs = nil // Kafka clears its cache at a message of format v0 or v1
		case n > 0 && w.runs[n-1].Epoch == b.LeaderEpoch():
			w.runs[n-1].count++
		case b.LeaderEpoch() >= 0:
			w.runs = append(w.runs, epochRun{checkpoint.EpochEntry{Epoch: b.LeaderEpoch(), StartOffset: max(b.BaseOffset(), start)}, 1})
		}
	}
	return nil
}

// epochsOfRuns returns the start of each epoch. No checksum covers the epoch of a batch, so a run of a single batch is
// suspect. It gets the epoch from the file instead, provided that this fits its neighbors, if its own epoch contradicts
// the neighbors or the leader's epoch, or is below the file's last epoch and does not come from a repair.
func epochsOfRuns(runs []epochRun, file []checkpoint.EpochEntry, repaired []int32, leader int32) (entries []checkpoint.EpochEntry) {
	if leader < 0 {
		leader = math.MaxInt32
	}
	before := int32(0)
	for i, r := range runs {
		next := leader
		if i+1 < len(runs) && runs[i+1].Epoch >= before {
			next = min(next, runs[i+1].Epoch)
		}
		fits := func(epoch int32) bool { return before <= epoch && epoch <= next }
		known := int32(-1)
		if n, found := searchStart(file, r.StartOffset); found {
			known = file[n].Epoch
		} else if n > 0 {
			known = file[n-1].Epoch
		}
		fileKnows := len(file) > 0 && r.Epoch < file[len(file)-1].Epoch && !slices.Contains(repaired, r.Epoch)
		switch {
		case r.count == 1 && fits(known) && (!fits(r.Epoch) || fileKnows):
			r.Epoch = known
		case r.Epoch < before || r.Epoch > leader || r.count == 1 && r.Epoch != known && !fits(r.Epoch):
			continue
		}
		if n := len(entries); n == 0 || entries[n-1].Epoch != r.Epoch {
			entries = append(entries, r.EpochEntry)
		}
		before = r.Epoch
	}
	return entries
}

// Rebuild replaces the entries below end with the result of Scan, keeps those that were added since the scan, and
// reports whether anything changed. The caller must hold the log's append lock.
func (c *Cache) Rebuild(entries []checkpoint.EpochEntry, logStart, end int64) bool {
	old := c.Entries()
	i, _ := searchStart(old, end)
	for _, e := range old[i:] {
		if n := len(entries); n == 0 || entries[n-1].Epoch < e.Epoch {
			entries = append(entries, e)
		}
	}
	c.verified.Store(true)
	if slices.Equal(entries, old) { // for example after batches of message format v0 or v1
		return false
	}
	c.store(entries)
	c.TruncateFromStart(logStart)
	return true
}
