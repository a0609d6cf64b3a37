package check

import (
	"errors"
	"io/fs"

	"github.com/gregor-kafka/gregor/internal/offline/files"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// An indexWalk holds the index entries of a segment that the walk has not reached yet.
type indexWalk struct {
	offsets []files.OffsetEntry
	times   []files.TimeEntry
	txns    []segment.AbortedTxn

	// pending is an offset index entry that points at a batch but whose offset has not been matched yet. Normally the
	// offset is the last one of that batch. Kafka up to 4.1 may use that of a later batch from the same request, Kafka
	// 1 uses the first offset, and the cleaner of Kafka 2 uses that of the last record that it kept.
	pending *files.OffsetEntry

	indexed   int64 // position of the last entry
	sparse    bool  // a gap in the index was already reported
	timestamp int64 // timestamp of the last time index entry, or -1

	maxTimestamp int64
	missing      map[segment.Kind]bool
	txnsReported bool // the missing .txnindex file was already reported
}

// loadIndexes reads the index files of a segment and runs the checks that do not need its batches.
func (p *partition) loadIndexes(s *segmentCheck) {
	s.partition = p
	s.indexes = indexWalk{maxTimestamp: -1, timestamp: -1, missing: map[segment.Kind]bool{}}
	if b := s.readIndex(segment.IndexFile, files.OffsetEntrySize); b != nil {
		list, padding := files.DecodeOffsets(b, s.base)
		s.pad(padding)
		s.indexes.offsets = list[:s.validOffsetEntries(list)]
	}
	if b := s.readIndex(segment.TimeIndexFile, files.TimeEntrySize); b != nil {
		list, padding := files.DecodeTimes(b, s.base)
		s.pad(padding)
		if n := len(list); n > 0 {
			s.indexes.timestamp = list[n-1].Timestamp
		}
		s.indexes.times = list[:s.validTimeEntries(list)]
	}
	if b := s.readIndex(segment.TxnIndexFile, files.TxnEntrySize); b != nil {
		list, err := files.DecodeTxns(b)
		if err != nil {
			s.damage(s.partition.path(s.base, segment.TxnIndexFile), 0, -1, "%v", err)
		}
		s.indexes.txns = list
	}
}

// readIndex returns the contents of an index file, or nil if it is missing or unreadable.
func (s *segmentCheck) readIndex(kind segment.Kind, entrySize int) []byte {
	path := s.partition.path(s.base, kind)
	b, err := files.Read(s.fs, path)
	if errors.Is(err, fs.ErrNotExist) {
		s.indexes.missing[kind] = true
		return nil
	}
	if err != nil {
		s.damage(path, -1, -1, "%v", err)
		return nil
	}
	if rest := len(b) % entrySize; rest != 0 {
		s.damage(path, int64(len(b)-rest), -1, "corrupt index: %d bytes at the end are not a complete entry", rest)
	}
	return b
}

func (p *partition) pad(size int) {
	if size > 0 {
		p.padded++
	}
}

// validOffsetEntries returns how many leading entries are in increasing order and point into the .log file. It reports
// the first one that is not.
func (s *segmentCheck) validOffsetEntries(list []files.OffsetEntry) int {
	before := files.OffsetEntry{Offset: s.base - 1, Position: -1}
	for i, e := range list {
		if e.Position >= s.size && s.grown() {
			return i // the entry is for a batch that was appended during the check
		}
		if e.Offset <= before.Offset || e.Position <= before.Position || e.Position >= s.size {
			s.damage(s.partition.path(s.base, segment.IndexFile), int64(i*files.OffsetEntrySize), e.Offset,
				"corrupt index entry is out of order or past the end of the segment: "+
					"it points at byte %d of %d, and the previous entry has offset %d at byte %d",
				e.Position, s.size, before.Offset, before.Position)
			return i
		}
		before = e
	}
	return len(list)
}

func (s *segmentCheck) validTimeEntries(list []files.TimeEntry) int {
	before := files.TimeEntry{Timestamp: -1, Offset: s.base}
	for i, e := range list {
		if e.Timestamp <= before.Timestamp || e.Offset < before.Offset {
			s.damage(s.partition.path(s.base, segment.TimeIndexFile), int64(i*files.TimeEntrySize), e.Offset,
				"corrupt index entry is out of order: "+
					"it has timestamp %d, and the previous entry has timestamp %d at offset %d",
				e.Timestamp, before.Timestamp, before.Offset)
			return i
		}
		before = e
	}
	return len(list)
}

// checkOffsetEntries checks the offset index entries that point at or before a batch.
func (s *segmentCheck) checkOffsetEntries(position int64, b record.Batch, in batchInfo) {
	w := &s.indexes
	for len(w.offsets) > 0 && w.offsets[0].Position <= position {
		s.reportPending(in.first)
		e := w.offsets[0]
		w.offsets = w.offsets[1:]
		w.indexed = e.Position
		isTooLarge := s.batchMax > 0 && b.Size() > s.batchMax
		switch {
		case e.Position == position && !isTooLarge:
			w.pending = &e
		case e.Position == position:
			s.badEntry(segment.IndexFile, e.Offset, "the batch has %d bytes, more than the maximum message size",
				b.Size())
		case !s.inHole(e.Position): // the corrupt range is reported, and the entry may be right
			s.badEntry(segment.IndexFile, e.Offset, "no batch begins at byte %d", e.Position)
		}
	}
	if position-w.indexed > unindexedMax && !w.sparse && s.indexed() {
		w.sparse = true
		s.note(s.partition.path(s.base, segment.IndexFile), -1, in.first,
			"no index entry for bytes %d to %d, which is more than a typical index.interval.bytes explains; "+
				"lookups in this range are slow", w.indexed, position)
	}
	if w.pending != nil && mayIndex(w.pending.Offset, b, in) {
		w.pending = nil
	}
}

// mayIndex reports whether some release of Kafka may have indexed a batch under an offset; see indexWalk.pending.
func mayIndex(offset int64, b record.Batch, in batchInfo) bool {
	if offset == in.last || offset == in.first {
		return true
	}
	isWithin := in.first <= offset && offset <= in.last
	return isWithin && (b.Magic() < 2 || in.holed())
}

// unindexedMax is the largest gap between index entries that a typical index.interval.bytes allows. Kafka up to 4.1
// writes at most one entry per append, and a follower appends a whole fetch response at once.
const unindexedMax = 11 << 20

// indexed reports whether the segment's indexes should be complete, because no broker is writing to it.
func (s *segmentCheck) indexed() bool { return !s.active || s.clean }

// reportPending reports the pending entry, whose offset matched no batch below the given offset.
func (s *segmentCheck) reportPending(before int64) {
	e := s.indexes.pending
	s.indexes.pending = nil
	if e == nil {
		return
	}
	for _, h := range s.holes {
		if h.from > e.Position { // the matching batch may be in the corrupt range
			return
		}
	}
	s.badEntry(segment.IndexFile, e.Offset,
		"no batch at or after byte %d ends with offset %d (searched up to offset %d)", e.Position, e.Offset, before-1)
}

// checkTimeEntries checks the time index entries up to the end of a batch. An entry must have the batch's largest
// timestamp, which must also be the largest so far. Entries for messages in format v0 cannot be checked, because those
// messages lost their timestamps when they were stored.
func (s *segmentCheck) checkTimeEntries(b record.Batch, in batchInfo) {
	w := &s.indexes
	w.maxTimestamp = max(w.maxTimestamp, b.MaxTimestamp())
	for len(w.times) > 0 && w.times[0].Offset <= in.last {
		e := w.times[0]
		w.times = w.times[1:]
		mayBeOfCorruptBatch := len(s.holes) > 0 && e.Timestamp != b.MaxTimestamp()
		if b.Magic() == 0 || mayBeOfCorruptBatch {
			continue
		}
		if b.Magic() == 2 && e.Offset < in.first && len(s.holes) == 0 {
			report := s.damage
			if e.Offset < s.recoveryPoint { // the batch was synced, so its base offset may be what is corrupt
				report = s.collector.damage
			}
			report(s.partition.path(s.base, segment.TimeIndexFile), -1, e.Offset,
				"corrupt index entry for offset %d: no batch has that offset; the next batch begins at %d",
				e.Offset, in.first)
		} else if e.Timestamp != b.MaxTimestamp() || e.Timestamp != w.maxTimestamp {
			s.badEntry(segment.TimeIndexFile, e.Offset,
				"it has timestamp %d, but the batch has %d and the largest up to that batch is %d",
				e.Timestamp, b.MaxTimestamp(), w.maxTimestamp)
		}
	}
}

func (s *segmentCheck) badEntry(kind segment.Kind, offset int64, format string, args ...any) {
	s.damage(s.partition.path(s.base, kind), -1, offset,
		"corrupt index entry for offset "+itoa(offset)+": "+format, args...)
}

// finishIndexes reports index entries that matched no batch, and missing index files.
func (s *segmentCheck) finishIndexes() {
	w := &s.indexes
	if s.grown() {
		return // the remaining entries may refer to newly appended batches
	}
	s.reportPending(s.offsets.expected)
	for _, e := range w.offsets {
		if !s.inHole(e.Position) {
			s.badEntry(segment.IndexFile, e.Offset, "no batch begins at byte %d", e.Position)
			break
		}
	}
	if len(w.times) > 0 && len(s.holes) == 0 {
		s.badEntry(segment.TimeIndexFile, w.times[0].Offset, "the segment ends at offset %d", s.offsets.expected-1)
	}
	s.txns.finish(s)
	s.checkLargestTimestamp()
	s.reportMissingIndexes()
}

// checkLargestTimestamp checks that the time index of a closed segment ends with its largest timestamp.
func (s *segmentCheck) checkLargestTimestamp() {
	w := &s.indexes
	// The marker of a clean shutdown does not cover the metadata log.
	isActiveMetadata := s.active && s.name.Topic == topic.ClusterMetadata
	isClosed := s.indexed() && !isActiveMetadata
	isComparable := !w.missing[segment.TimeIndexFile] && len(s.holes) == 0
	if isClosed && isComparable && w.timestamp < w.maxTimestamp {
		s.note(s.partition.path(s.base, segment.TimeIndexFile), -1, -1,
			"the largest timestamp of the segment, %d, is not in the index; "+
				"Kafka would use %d for retention and lookups by time", w.maxTimestamp, w.timestamp)
	}
}

func (s *segmentCheck) reportMissingIndexes() {
	w := &s.indexes
	if s.name.Topic == topic.ClusterMetadata || s.setAside() { // gregor writes no indexes for these
		return
	}
	if s.size == 0 {
		hasNoIndex := w.missing[segment.IndexFile] && w.missing[segment.TimeIndexFile]
		mayBeJustRolled := s.active && !s.afterGap
		if hasNoIndex && !mayBeJustRolled {
			s.note(s.path, -1, s.base,
				"empty segment without index files, at an offset where no broker would create one")
		}
		return
	}
	if w.missing[segment.IndexFile] {
		s.damage(s.partition.path(s.base, segment.IndexFile), -1, -1, "missing; the next startup rebuilds it")
	}
	report := s.damage
	if s.sawMessages && s.active && !s.clean {
		report = s.note // Kafka 0.8 wrote no time index; a later broker creates it at its next flush
	}
	if w.missing[segment.TimeIndexFile] && s.sawTimes {
		report(s.partition.path(s.base, segment.TimeIndexFile), -1, -1,
			"missing; lookups by time read the segment instead")
	}
}
