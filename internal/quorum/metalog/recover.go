package metalog

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/gregor-kafka/gregor/internal/config/mode"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/vfs"
)

// BatchSizeMax limits the size of a batch that is read from or written to the metadata log.
const BatchSizeMax = 64 << 20

// load opens the segments and assigns raft indexes to their batches. It changes no file: a torn tail is only recorded,
// and repairFiles truncates it later.
//
// Batches that end at or before skip, the end offset of the snapshot, are validated and dropped. The others are cached,
// because raft reads them again and panics on a read error. For each offset in stamps, load records the stamp of the
// batch that ends there.
func (l *Log) load(skip int64, stamps ...int64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.leader = noLeader
	l.mu.stamps = make(map[int64]batchStamp)
	for _, offset := range stamps {
		l.mu.stamps[offset] = batchStamp{epoch: noEpoch}
	}
	bases, err := l.segmentBases()
	if err != nil {
		return err
	}
	if len(bases) > 0 {
		l.mu.nextOffset = bases[0]
	}
	l.restartLocked()
	for i, base := range bases {
		if err := l.loadSegment(base, skip, i == len(bases)-1); err != nil {
			return err
		}
	}
	// skipLocked moves the log end up to the snapshot, so the true end of the files is stored first.
	l.mu.fileEnd = l.mu.nextOffset
	l.mu.fileEpoch = noEpoch
	if n := len(l.mu.entries); n > 0 {
		l.mu.fileEpoch = l.mu.entries[n-1].epoch
	}
	l.skipLocked(skip)
	return nil
}

// replace records that a received snapshot replaces the log. repairFiles then removes the segments.
func (l *Log) replace(s snapshot) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.replaced = true
	l.beginLocked(s)
	l.mu.fileEnd = s.id.endOffset
	l.mu.fileEpoch = s.id.epoch
}

// repairFiles makes the files match what load has found. It truncates a torn tail and removes the segments that a
// snapshot has replaced. A log that ends before the snapshot is recreated empty at the end of the snapshot.
func (l *Log) repairFiles() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if t := l.mu.torn; t != nil {
		l.mu.torn = nil
		l.logger.Warn("truncating an incomplete batch at the end of the metadata log",
			"file", t.why.Path,
			"position", t.segment.size,
			"bytes", t.size-t.segment.size,
			"err", t.why.Err)
		if err := errors.Join(t.segment.file.Truncate(t.segment.size), t.segment.file.Sync()); err != nil {
			return err
		}
	}
	if l.mu.fileEnd < l.mu.nextOffset {
		// The snapshot covers all batches of these segments. Appending to them would leave a gap in the offsets.
		l.logger.Error("the metadata log ends before its newest snapshot; recreating the log at the end of the snapshot",
			"logEndOffset", l.mu.fileEnd,
			"snapshotEndOffset", l.mu.nextOffset)
		l.markSegmentsStaleLocked()
	}
	for len(l.mu.stale) > 0 {
		s := l.mu.stale[0]
		l.mu.stale = l.mu.stale[1:]
		if err := errors.Join(s.file.Close(), l.removeSegment(s.base)); err != nil {
			return err
		}
	}
	return l.finishReplacementLocked()
}

// markSegmentsStaleLocked takes all segments out of the log, so that repairFiles removes them.
func (l *Log) markSegmentsStaleLocked() {
	l.mu.stale = append(l.mu.stale, l.mu.segments...)
	l.mu.segments = nil
}

// finishReplacementLocked completes a snapshot installation that a crash interrupted (see restart).
func (l *Log) finishReplacementLocked() error {
	if !l.mu.replaced {
		return nil
	}
	l.mu.replaced = false
	bases, err := l.segmentBases()
	if err != nil {
		return err
	}
	for _, base := range bases {
		if err := l.removeSegment(base); err != nil {
			return err
		}
	}
	// The empty segment shows a later startup that no batch after the snapshot is missing.
	return l.addSegmentLocked()
}

// restartLocked drops all entries and restarts their numbering at the log end offset. Until an anchor is found, the
// first batch gets the highest index that it can have, which is the one it has if every earlier record was a batch of
// its own.
func (l *Log) restartLocked() {
	l.mu.entries = nil
	l.mu.epochs = nil
	l.mu.ancestry = l.inherited
	l.mu.anchored = false
	l.mu.firstIndex = uint64(l.mu.nextOffset) + 1
	l.mu.firstBase = l.mu.nextOffset
	for i := range l.mu.kraft {
		// These states were set before the new first entry.
		l.mu.kraft[i].index = 0
		l.mu.kraft[i].votersIndex = 0
	}
}

func (l *Log) segmentBases() ([]int64, error) {
	list, err := l.fs.ReadDir(l.dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	var bases []int64
	for _, e := range list {
		if base, ok := parseSegment(e.Name()); ok {
			bases = append(bases, base)
		}
	}
	slices.Sort(bases)
	return bases, nil
}

// loadSegment opens a segment and adds its batches to the entries. skip is the end offset of the snapshot. The caller
// holds l.mu.
func (l *Log) loadSegment(base, skip int64, last bool) error {
	path := filepath.Join(l.dir, segmentName(base))
	file, err := l.fs.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	s := &logSegment{base: base, file: file}
	gapIsInSnapshot := base > l.mu.nextOffset && base <= skip
	if gapIsInSnapshot {
		// A crash has undone some of the segment removals after a snapshot. The earlier segments are not needed.
		l.markSegmentsStaleLocked()
		l.mu.nextOffset = base
		l.newBytes.Store(0)
		l.restartLocked()
	}
	l.mu.segments = append(l.mu.segments, s) // before any error, so that close finds the file
	if base != l.mu.nextOffset {
		err := errors.New("the base offset does not match the end offset of the previous segment")
		return &CorruptError{Path: path, Position: 0, Offset: l.mu.nextOffset, Err: err}
	}
	size, err := file.Size()
	if err != nil {
		return err
	}
	bad, err := walk(file, size, func(batch record.Batch) error { return l.loadBatchLocked(s, batch, skip) })
	if err != nil {
		return err
	}
	if bad == nil {
		return nil
	}
	corrupt := &CorruptError{Path: path, Position: s.size, Offset: l.mu.nextOffset, Err: bad}
	// A crash can tear only the last segment. A batch with an impossible index has a valid checksum, so it is not torn.
	if !last || errors.Is(bad, errNumbering) {
		return corrupt
	}
	return l.recordTornTail(s, size, corrupt)
}

// loadBatchLocked validates the next batch of a segment and adds it to the entries.
func (l *Log) loadBatchLocked(s *logSegment, batch record.Batch, skip int64) error {
	if err := checkBatch(batch, logEnd{l.mu.nextOffset, l.lastEpochLocked()}); err != nil {
		return err
	}
	if err := l.anchorLocked(anchorIn(batch), batch.BaseOffset()); err != nil {
		return err
	}
	if err := l.recordControlLocked(batch); err != nil {
		return err
	}
	l.addLocked(s, batch, s.size)
	if batch.NextOffset() > skip {
		// raft reads the batches after the snapshot again, and panics on a read error.
		l.mu.entries[len(l.mu.entries)-1].data = bytes.Clone(batch)
	}
	if _, wanted := l.mu.stamps[batch.NextOffset()]; wanted {
		l.mu.stamps[batch.NextOffset()] = batchStamp{batch.LeaderEpoch(), batch.MaxTimestamp()}
	}
	s.size += int64(batch.Size())
	return nil
}

// walk calls take for each batch in the first size bytes of a file. It ignores later bytes, which a writer may be
// appending. A batch is valid until take returns. bad is the first framing error or error from take, which ends the
// walk. err is a read error.
func walk(file vfs.File, size int64, take func(record.Batch) error) (bad, err error) {
	buf := make([]byte, min(size, 256<<10))
	var position int64
	for have := 0; ; { // buf[:have] holds the file's bytes from position on
		want := buf[have:min(int64(len(buf)), size-position)]
		n, err := file.ReadAt(want, position+int64(have))
		if n < len(want) {
			return nil, fmt.Errorf("reading %s at byte %d of %d: %w", file.Name(), position+int64(have+n), size, err)
		}
		have += n
		used, need, bad := walkBuffer(buf[:have], take)
		copy(buf, buf[used:have])
		have -= used
		position += int64(used)
		switch {
		case bad != nil:
			return bad, nil
		case position == size:
			return nil, nil
		case position+int64(have) >= size:
			return fmt.Errorf("truncated batch: %d of %d bytes", size-position, need), nil
		case need > len(buf): // the next batch is larger than the buffer
			buf = append(make([]byte, 0, need), buf[:have]...)[:need]
		}
	}
}

// walkBuffer calls take for each complete batch in b. used is the total size of those batches, and need is the number
// of bytes required for the next one.
func walkBuffer(b []byte, take func(record.Batch) error) (used, need int, bad error) {
	for {
		rest := b[used:]
		if len(rest) < record.LogOverhead {
			return used, record.LogOverhead, nil
		}
		length := binary.BigEndian.Uint32(rest[8:])
		// No checksum covers the length, and a corrupt one must not make walk allocate gigabytes.
		if length < record.HeaderSize-record.LogOverhead || length > BatchSizeMax {
			return used, 0, fmt.Errorf("invalid batch length %d", length)
		}
		need := record.LogOverhead + int(length)
		if need > len(rest) {
			return used, need, nil
		}
		if err := take(record.Batch(rest[:need])); err != nil {
			return used, 0, err
		}
		used += need
	}
}

// recordControlLocked updates the leader and the voters from a control batch, and the ancestry from any batch.
func (l *Log) recordControlLocked(batch record.Batch) error {
	// A log that starts later may start inside an epoch, whose first batch, and thus its stamp, is then unknown.
	if len(l.mu.ancestry) > 0 || batch.BaseOffset() == 0 {
		l.beginEpochLocked(batch)
	}
	if !batch.IsControl() {
		return nil
	}
	records, err := decodeControl(batch)
	if err != nil {
		return err
	}
	for _, r := range records {
		switch v := r.value.(type) {
		case *metadata.LeaderChangeMessage:
			l.mu.anchored = v.RaftIndex != 0 // Kafka may have continued a log that has anchors
			l.mu.leader = leadership{
				id:     v.LeaderID,
				epoch:  batch.LeaderEpoch(),
				offset: batch.BaseOffset(),
				gregor: v.RaftIndex != 0,
			}
			l.beginEpochLocked(batch)
			for _, voter := range v.Voters {
				l.mu.leader.voters = append(l.mu.leader.voters, voter.VoterID)
			}
		case *metadata.VotersRecord:
			l.mu.onlyVoter = nil // the log now has the voters of a takeover
		}
	}
	l.mu.kraft.add(l.nextIndexLocked(), batch.BaseOffset(), records)
	return nil
}

// errNumbering matches errors about an anchor that no voter can have written.
var errNumbering = errors.New("inconsistent raft indexes in the metadata log")

// anchorLocked applies the raft index that the next entry states for itself. An index of 0 means that it states none.
// The last anchor wins, so that restarted voters converge on one numbering. It is called only while the log is loaded.
func (l *Log) anchorLocked(index, offset int64) error {
	if l.mode == mode.Observer {
		return nil // an observer's indexes mean nothing to other nodes
	}
	next := l.nextIndexLocked()
	if index == 0 || uint64(index) == next {
		l.mu.anchored = l.mu.anchored || index != 0
		return nil
	}
	tooHigh := index > offset+1                                  // every earlier batch has at least one offset
	tooLow := index < 0 || uint64(index) <= next-l.mu.firstIndex // the loaded entries need indexes from 1 on
	if tooHigh || tooLow {
		return fmt.Errorf("%w: entry %d at offset %d states the index %d", errNumbering, next, offset, index)
	}
	l.renumberLocked(l.mu.firstIndex + uint64(index) - l.nextIndexLocked())
	l.mu.anchored = true
	return nil
}

// renumberLocked shifts all indexes so that the first entry has the given one.
func (l *Log) renumberLocked(first uint64) {
	l.mu.kraft.shift(first - l.mu.firstIndex)
	l.mu.firstIndex = first
}

// anchor aligns the numbering of a log without anchors with the snapshot's index, if the snapshot has one, and starts
// the quorum history at the snapshot. It returns the snapshot with its index and quorum state filled in.
func (l *Log) anchor(s snapshot) (snapshot, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	index, err := l.indexBeforeLocked(s.id.endOffset)
	if err != nil {
		return s, err
	}
	stated := s.index != 0
	switch {
	case !stated || s.index == index:
		s.index = index
	case l.mu.anchored: // an anchor in the log takes precedence over the snapshot's index
		s.index = index
	case s.index < index-(l.mu.firstIndex-1): // the entries before the snapshot's end would get indexes below 1
		return s, fmt.Errorf("%w: the entry that ends at offset %d has index %d, but the snapshot states %d",
			errNumbering, s.id.endOffset, index, s.index)
	default:
		l.renumberLocked(l.mu.firstIndex + s.index - index)
	}
	l.mu.snapshot = s.index
	// A LeaderChange without an index shows that Kafka has led last, whatever the snapshot states.
	anchoredBySnapshot := stated && l.mu.leader.offset < 0
	l.mu.anchored = l.mu.anchored || anchoredBySnapshot
	before := l.mu.kraft.at(s.index)
	s.kraft.index = s.index
	s.kraft.votersIndex = min(s.kraft.votersIndex, s.index)
	if s.kraft.version == nil {
		s.kraft.version = before.version
	}
	// If the log still has the entry with the voters, it knows their offset, and their index in the current numbering.
	logHasVoters := before.votersOffset >= 0 && before.voters != nil
	if s.kraft.voters == nil || logHasVoters {
		s.kraft.takeVoters(before)
	}
	l.mu.kraft.startAt(s.kraft)
	return s, nil
}

// recordTornTail records the invalid bytes at the end of the last segment, so that repairFiles truncates them. It
// returns a CorruptError instead if a valid batch follows them: that batch was written after the invalid one had been
// synced, so the cause is corruption and not a crash. An observer is exempt, because it syncs many batches at once and
// can fetch them again.
func (l *Log) recordTornTail(s *logSegment, size int64, why *CorruptError) error {
	tail := make([]byte, min(size-s.size, BatchSizeMax))
	if _, err := s.file.ReadAt(tail, s.size); err != nil && err != io.EOF {
		return err
	}
	if at, ok := findBatch(tail, l.mu.nextOffset); ok && l.mode != mode.Observer {
		err := fmt.Errorf("%w; a valid batch follows at byte %d, so the file is corrupt and was not torn by a crash",
			why.Err, s.size+int64(at))
		return &CorruptError{Path: why.Path, Position: why.Position, Offset: why.Offset, Err: err}
	}
	l.mu.torn = &tornTail{s, size, why}
	return nil
}

// findBatch searches b, from its second byte on, for a valid batch with a base offset above base.
func findBatch(b []byte, base int64) (at int, ok bool) {
	for at = 1; at+record.HeaderSize <= len(b); at++ {
		rest := b[at:]
		if rest[0] != 0 || rest[16] != 2 { // the high byte of the offset, and the magic byte
			continue
		}
		length := int64(binary.BigEndian.Uint32(rest[8:])) + record.LogOverhead
		if length < record.HeaderSize || length > int64(len(rest)) {
			continue
		}
		batch := record.Batch(rest[:length])
		if batch.BaseOffset() > base && batch.Verify() == nil {
			return at, true
		}
	}
	return 0, false
}

// skipLocked drops the entries that a snapshot with the given end offset covers. If the log ends before that offset, it
// becomes an empty log that starts there.
func (l *Log) skipLocked(end int64) {
	if l.mu.nextOffset < end {
		l.mu.nextOffset = end
		l.restartLocked()
		return
	}
	n := 0
	for n < len(l.mu.entries) && l.mu.entries[n].nextOffset <= end {
		l.newBytes.Add(-int64(l.mu.entries[n].size)) // only later batches count toward the next snapshot
		n++
	}
	if n == 0 {
		return
	}
	l.mu.firstBase = l.mu.entries[n-1].nextOffset
	l.mu.entries = slices.Clone(l.mu.entries[n:])
	l.mu.firstIndex += uint64(n)
}
