package segment

import (
	"io"
	"math"
)

// pieceSize is the number of bytes of index entries that the active segment buffers before writing them.
const pieceSize = 4 << 10

// indexes are a segment's offset index and time index.
type indexes struct {
	offsets pagedIndex[offsetEntry]
	times   pagedIndex[timeEntry]

	// built is true if this process computed the entries from the .log file. Other entries are checked against their
	// batch on every use.
	built bool

	// partial is true if the entries stop at a corrupt batch because quarantine was off when they were built.
	partial bool

	// generation changes when the indexes are replaced, but not when they are evicted and loaded again.
	generation int

	// slot is in the index cache while the tails can be reloaded from the files.
	slot slot
}

// All empty indexes share these views, which have no room to grow.
var (
	noOffsets indexView[offsetEntry]
	noTimes   indexView[timeEntry]
)

func newIndexes(built bool) *indexes {
	idx := &indexes{built: built}
	idx.offsets.Store(&noOffsets)
	idx.times.Store(&noTimes)
	idx.slot.index = -1
	return idx
}

// lastOffset returns the last entry of the offset index, or beforeOffsets if it is empty.
func (idx *indexes) lastOffset() offsetEntry { return idx.offsets.Load().last(beforeOffsets) }

// lastTime returns the last entry of the time index, or beforeTimes if it is empty.
func (idx *indexes) lastTime() timeEntry { return idx.times.Load().last(beforeTimes) }

// hasPiece reports whether enough entries are buffered to be worth a write.
func (idx *indexes) hasPiece() bool { return len(idx.offsets.unstored())*offsetEntrySize >= pieceSize }

// markStored records that the files have all entries, and frees the memory of all but the last ones.
func (idx *indexes) markStored(s *Segment) {
	markStored(&idx.offsets, s, offsetLayout, idx.built)
	markStored(&idx.times, s, timeLayout, idx.built)
}

// indexes returns the indexes. If their tails are not in memory, it loads them, or else rebuilds the indexes.
func (s *Segment) indexes() (*indexes, error) {
	for target := toNewFiles; ; target = toMemory {
		idx, generation, err := s.loadIndexes()
		if err != errBadIndex {
			return idx, err
		}
		if err := s.rebuildGeneration(generation, target, nil); err != nil {
			return nil, err
		}
	}
}

// loadIndexes is like indexes, but returns errBadIndex and the generation to replace instead of rebuilding.
func (s *Segment) loadIndexes() (idx *indexes, generation int, err error) {
	idx = s.idx.Load()
	if idx != nil {
		idx.slot.use()
		return idx, idx.generation, nil
	}
	s.index.Lock()
	defer s.index.Unlock()
	idx, err = s.loadLocked()
	return idx, s.index.generation, err
}

// withIndexes calls use, and calls it again with rebuilt indexes if it returns errBadIndex. A second rebuild stays in
// memory, so that the loop ends even if the disk corrupts every index file. For built indexes, use may return
// errBadIndex only if a page is bad.
func (s *Segment) withIndexes(use func(*indexes) error) error {
	for target := toNewFiles; ; target = toMemory {
		idx, err := s.indexes()
		if err == nil {
			err = use(idx)
		}
		if err != errBadIndex {
			return err
		}
		if err := s.rebuildGeneration(idx.generation, target, nil); err != nil {
			return err
		}
	}
}

// floorEntry returns an entry of the offset index at or shortly below offset. The caller must check it against its
// batch.
func (s *Segment) floorEntry(offset int64) (e offsetEntry, ok bool, err error) {
	err = s.withIndexes(func(idx *indexes) (err error) {
		e, ok, err = nearFloor(s, idx, idx.offsets.Load(), byOffset, offset-s.base)
		return err
	})
	return e, ok, err
}

// replaceLocked publishes idx as the next generation, and pins its tails in memory.
func (s *Segment) replaceLocked(idx *indexes) {
	s.index.generation++
	idx.generation = s.index.generation
	old := s.idx.Swap(idx)
	if old != nil {
		s.cfg.Indexes.cache.remove(&old.slot)
	}
}

// cacheLocked adds the tails of idx, which must not be cached yet, to the index cache so that they can be evicted. It
// does nothing if the segment has a writer or the index files are out of date.
func (s *Segment) cacheLocked(idx *indexes) {
	if s.index.owned || s.index.dirty {
		return
	}
	idx.slot.cost = slotBytes + offsetLayout.tailBytes(idx.offsets.Load()) + timeLayout.tailBytes(idx.times.Load())
	idx.slot.drop = func() evict {
		s.idx.CompareAndSwap(idx, nil)
		return nil
	}
	s.cfg.Indexes.cache.add(&idx.slot)
}

// eachValid calls visit for each batch from position onward and skips quarantined ranges. last is the last offset
// before position. It stops at the end of the file, where ended is true, or at the first invalid or out-of-order batch.
// stop is the position that it reached.
func (s *Segment) eachValid(f *openFile, position, last int64, visit func(frame)) (ended bool, stop int64, err error) {
	sc := s.scanner(f)
	defer sc.release()
	for {
		fr, err := sc.at(position)
		outOfOrder := err == nil && !fr.corrupt && fr.last <= last
		if err == io.EOF || isBadFrame(err) || outOfOrder {
			return err == io.EOF, position, nil
		}
		if err != nil {
			return false, position, err
		}
		if !fr.corrupt {
			visit(fr)
			last = fr.last
		}
		position = fr.end()
	}
}

// forgetPartial drops indexes that stop at a corrupt batch because they were built with quarantine off.
func (s *Segment) forgetPartial() {
	s.index.Lock()
	defer s.index.Unlock()
	idx := s.idx.Load()
	if idx == nil || !idx.partial || s.index.owned {
		return
	}
	s.idx.Store(nil)
	s.index.dirty = false
	s.stamps.forgetMax()
}

// An indexBuilder decides which batches get index entries: the first batch after more than IndexIntervalBytes bytes
// since the last entry.
type indexBuilder struct {
	base  int64
	cfg   *Config
	idx   *indexes
	max   maxTimestamp // of all batches added
	bytes int64        // since the last entry
}

// add processes the next batch and reports whether it got an offset index entry. A batch gets none if its offset or
// position does not fit, or if the index is full; the log normally rolls before either happens.
func (b *indexBuilder) add(f frame) (added bool) {
	if f.maxTimestamp > b.max.timestamp {
		b.max = maxTimestamp{timestamp: f.maxTimestamp, offset: f.last}
	}
	if b.bytes > int64(b.cfg.IndexIntervalBytes) && f.position <= math.MaxInt32 && inRange(f.last, b.base) {
		e := offsetEntry{int32(f.last - b.base), int32(f.position)}
		if e.follows(b.idx.lastOffset()) && b.idx.offsets.Load().count() < b.cfg.maxOffsetEntries() {
			b.idx.offsets.add(e)
			added = true
		}
		b.addTime(regularEntry)
		b.bytes = 0
	}
	b.bytes += int64(f.size)
	return added
}

// A timeEntryKind says whether an entry may take the last slot of the time index.
type timeEntryKind bool

const (
	regularEntry timeEntryKind = false
	finalEntry   timeEntryKind = true
)

// addTime adds an entry for the largest timestamp so far if it exceeds that of the last entry. The last slot of the
// index is reserved for the segment's final entry.
func (b *indexBuilder) addTime(kind timeEntryKind) {
	if !inRange(b.max.offset, b.base) {
		return
	}
	room := b.cfg.maxTimeEntries()
	if kind == regularEntry {
		room--
	}
	e := timeEntry{b.max.timestamp, int32(b.max.offset - b.base)}
	if e.follows(b.idx.lastTime()) && b.idx.times.Load().count() < room {
		b.idx.times.add(e)
	}
}

func inRange(offset, base int64) bool {
	return offset >= base && offset-base <= math.MaxInt32
}

// A trimming says whether storeLocked truncates the index files after their last entries.
type trimming bool

const (
	keepFileSizes trimming = false
	trimFiles     trimming = true
)

// storeLocked writes the entries that are not in the index files yet.
func (s *Segment) storeLocked(mode trimming) error {
	trim := mode == trimFiles
	if err := s.storeTxnsLocked(); err != nil {
		return err
	}
	if err := s.makeIndexFilesLocked(); err != nil {
		return err
	}
	idx := s.idx.Load()
	changed, err := storeIndex(offsetLayout, s, &idx.offsets, trim)
	s.index.unsynced = s.index.unsynced || changed
	if err != nil {
		return err
	}
	changed, err = storeIndex(timeLayout, s, &idx.times, trim)
	s.index.unsynced = s.index.unsynced || changed
	if err != nil {
		return err
	}
	idx.markStored(s)
	s.index.dirty = s.index.dirty && !trim // an untrimmed file may still end in stale entries
	return nil
}

// maybeStorePieceLocked writes the buffered entries once there are pieceSize bytes of them. It can ignore an error
// because the entries stay buffered, and Seal or Close retries the write.
func (s *Segment) maybeStorePieceLocked(idx *indexes) {
	if idx.hasPiece() {
		_ = s.storeLocked(keepFileSizes)
	}
}

// maybeReusePieceLocked is the counterpart of maybeStorePieceLocked for a recovery, which must not write yet. It frees
// the buffered entries if the files already have them. From the first difference on, all entries stay in memory.
func (s *Segment) maybeReusePieceLocked(idx *indexes) {
	if len(idx.offsets.unstored()) != streamEntries {
		return
	}
	if fileHas(offsetLayout, s, &idx.offsets) && fileHas(timeLayout, s, &idx.times) {
		idx.markStored(s)
	}
}

// syncIndexFiles makes the index files durable.
func (s *Segment) syncIndexFiles() error {
	for _, kind := range indexKinds {
		if err := s.files.sync(kind); err != nil {
			return err
		}
	}
	return nil
}
