package metalog

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
)

// DeleteRange implements raft.LogStore. It removes either a prefix of the log, after a snapshot, or a suffix that
// diverges from a new leader's log. A range of all entries counts as a prefix if the snapshot covers it. Any error
// fails the log.
func (l *Log) DeleteRange(first, last uint64) error {
	defer l.lockFiles()()
	if err := l.fail.get(); err != nil {
		return err
	}
	err := l.delete(first, last)
	if err != nil {
		l.fail.set(err)
	}
	return err
}

// delete removes entries. The caller holds l.files, so that no other goroutine removes entries meanwhile.
func (l *Log) delete(first, last uint64) error {
	l.mu.Lock()
	l.mu.replacedUpTo = 0 // raft is deleting the placeholders, if there are any; see getReplacedLocked
	front := l.mu.firstIndex
	end := l.lastIndexLocked()
	snapshot := l.mu.snapshot
	l.mu.Unlock()
	// raft may name entries that a snapshot has already replaced.
	first = max(first, front)
	last = min(last, end)
	if end == 0 || first > last {
		return nil
	}
	// A range of all entries can be a prefix or a suffix. If the snapshot covers them, the log keeps its end offset.
	// Otherwise they diverge from the leader's log, and their offsets are used again.
	isPrefix := first == front && (last < end || last <= snapshot)
	isSuffix := last == end
	switch {
	case isPrefix:
		return l.deleteFront(int(last - first + 1))
	case isSuffix:
		return l.truncate(int(first - front))
	}
	return fmt.Errorf("cannot delete entries %d to %d from the middle of the log", first, last)
}

// deleteFront drops the first n entries and removes the segments that hold no later entry.
func (l *Log) deleteFront(n int) error {
	l.mu.Lock()
	if invariant.Enabled() {
		invariant.Assert(l.checkCoveredLocked(n))
	}
	l.mu.firstBase = l.mu.entries[n-1].nextOffset
	l.mu.entries = slices.Clone(l.mu.entries[n:])
	l.mu.firstIndex += uint64(n)
	var unused []*logSegment
	// A segment is unused if the next one starts at or before the first entry. The active one always stays, because its
	// name and batches tell a startup where the log ends.
	for len(l.mu.segments) > 1 && l.mu.segments[1].base <= l.mu.firstBase {
		unused = append(unused, l.mu.segments[0])
		l.mu.segments = l.mu.segments[1:]
	}
	l.mu.Unlock()
	// The removals are not synced. If a crash undoes some of them, loadSegment finds that the snapshot covers the gap.
	return l.discard(unused, func() error { return nil })
}

// checkCoveredLocked checks that the newest snapshot covers the first n entries, so that dropping them loses nothing.
func (l *Log) checkCoveredLocked(n int) error {
	if last := l.mu.firstIndex + uint64(n) - 1; last > l.mu.snapshot {
		return fmt.Errorf("%s: dropping the entries up to index %d, but the snapshot ends at index %d",
			l.dir, last, l.mu.snapshot)
	}
	return nil
}

// checkKeepsCommittedLocked checks that a log which is going to end at end still reaches the committed offset. The
// callers have compared the two before, but have released l.mu since.
func (l *Log) checkKeepsCommittedLocked(end int64) error {
	if end < l.mu.committed.Offset {
		return fmt.Errorf("%s: the log would end at offset %d, below the committed offset %d",
			l.dir, end, l.mu.committed.Offset)
	}
	return nil
}

// discard closes segments that are no longer part of the log, and removes them in order until an error occurs. It calls
// removed after each removal.
func (l *Log) discard(segments []*logSegment, removed func() error) (err error) {
	for _, s := range segments {
		// After an error, the others are only closed. Removing one of them could leave a gap in the log.
		if err = errors.Join(err, s.file.Close()); err == nil {
			err = errors.Join(l.removeSegment(s.base), removed())
		}
	}
	return err
}

// removeSegment removes the files of a segment, including the indexes that Kafka has written.
func (l *Log) removeSegment(base int64) error {
	kinds := []segment.Kind{
		segment.LogFile, segment.IndexFile, segment.TimeIndexFile, segment.TxnIndexFile, checkpoint.ProducersSuffix,
	}
	for _, kind := range kinds {
		err := l.fs.Remove(filepath.Join(l.dir, segment.Name(base, kind, "")))
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	return nil
}

// truncate keeps the first n entries. It drops only uncommitted ones, and first updates the files that record a higher
// end offset.
func (l *Log) truncate(n int) error {
	l.mu.Lock()
	e := l.mu.entries[n] // the first to be dropped
	end := l.mu.firstBase
	if n > 0 {
		end = l.mu.entries[n-1].nextOffset
	}
	l.mu.Unlock()
	if end < l.Committed().Offset {
		// A leader has all committed batches, unless the voters have lost data. This log may then be the last copy.
		return l.Diverge(fmt.Sprintf("the leader's log diverges from it at offset %d", end))
	}
	// This comes first, because after a crash these files would show a longer log, and startup would report a loss.
	if err := l.dropRecordedEnds(end); err != nil {
		return err
	}
	// Each removal is synced, because a later segment that reappears after a crash would leave a gap in the log.
	if err := l.discard(l.dropTail(n, end), func() error { return l.fs.SyncDir(l.dir) }); err != nil {
		return err
	}
	// The file is synced, so that a crash cannot bring the old batches back after new ones.
	return errors.Join(e.segment.file.Truncate(e.position), e.segment.file.Sync())
}

// dropTail drops all but the first n entries from memory; end is the new log end offset. It returns the segments to
// remove, last first.
func (l *Log) dropTail(n int, end int64) []*logSegment {
	l.mu.Lock()
	defer l.mu.Unlock()
	if invariant.Enabled() {
		invariant.Assert(l.checkKeepsCommittedLocked(end))
	}
	e := l.mu.entries[n]
	later := l.detachLocked(slices.Index(l.mu.segments, e.segment) + 1)
	e.segment.size = e.position
	for _, gone := range l.mu.entries[n:] {
		l.newBytes.Add(-int64(gone.size))
	}
	l.mu.entries = l.mu.entries[:n]
	l.mu.nextOffset = end
	l.mu.ancestry = l.mu.ancestry.before(end)
	l.mu.kraft.truncate(l.nextIndexLocked())
	if l.mu.leader.offset >= end {
		l.mu.leader = noLeader
	}
	l.mu.epochs = slices.DeleteFunc(l.mu.epochs, func(start snapshotID) bool { return start.endOffset >= end })
	return later
}

// detachLocked keeps the first n segments and returns the others, last first.
func (l *Log) detachLocked(n int) []*logSegment {
	later := slices.Clone(l.mu.segments[n:])
	slices.Reverse(later)
	l.mu.segments = l.mu.segments[:n]
	return later
}

// dropRecordedEnds removes the producer snapshots and leader epochs that show a log longer than end. Uncommitted
// entries may be truncated, and a later startup must not mistake that for lost metadata.
func (l *Log) dropRecordedEnds(end int64) error {
	list, err := l.fs.ReadDir(l.dir)
	if err != nil {
		return err
	}
	for _, e := range list {
		if at, ok := checkpoint.ParseProducersName(e.Name()); ok && at > end {
			if err := l.fs.Remove(filepath.Join(l.dir, e.Name())); err != nil {
				return err
			}
		}
	}
	path := filepath.Join(l.dir, checkpoint.LeaderEpochs)
	epochs, err := checkpoint.ReadEpochs(l.fs, path)
	if err != nil { // a missing or corrupt file records no end offset
		return nil
	}
	startsAfterEnd := func(e checkpoint.EpochEntry) bool { return e.StartOffset >= end }
	kept := slices.DeleteFunc(slices.Clone(epochs), startsAfterEnd)
	if len(kept) < len(epochs) {
		return checkpoint.WriteEpochs(l.fs, path, kept) // also syncs the directory
	}
	return l.fs.SyncDir(l.dir)
}

// restart replaces the log with an empty one that starts at the end of a received snapshot. The snapshot must already
// have its .received name. The new empty segment shows a later startup that no batch after the snapshot is missing.
func (l *Log) restart(s snapshot) error {
	defer l.lockFiles()()
	l.mu.Lock()
	if invariant.Enabled() {
		invariant.Assert(l.checkKeepsCommittedLocked(s.id.endOffset))
	}
	// raft keeps its old idea of the log end; see getReplacedLocked.
	l.mu.replacedUpTo = max(l.mu.replacedUpTo, l.lastIndexLocked())
	replaced := l.detachLocked(0)
	l.newBytes.Store(0)
	l.beginLocked(s)
	l.mu.Unlock()
	// The removals are not synced one by one, because the .received name makes a startup remove all segments.
	if err := l.discard(replaced, func() error { return nil }); err != nil {
		return err
	}
	_, err := l.writable(s.id.endOffset)
	return err
}

// beginLocked empties the log in memory and positions it at the end of a snapshot.
func (l *Log) beginLocked(s snapshot) {
	l.mu.nextOffset = s.id.endOffset
	l.restartLocked()
	l.mu.startEpoch = s.id.epoch
	if s.index > 0 { // an observer's snapshot states no index, and keeps the numbering of restartLocked
		l.mu.firstIndex = s.index + 1
		l.mu.anchored = true
	}
	l.mu.snapshot = s.index
	l.mu.ancestry = s.ancestry
	l.mu.committed = s.id.end()
	l.mu.kraft = kraftHistory{s.kraft}
	l.mu.leader = noLeader
}
