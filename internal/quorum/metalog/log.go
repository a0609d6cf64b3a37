package metalog

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/gregor-kafka/gregor/internal/config/mode"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/vfs"
)

// A Log is the segments of __cluster_metadata-0. It implements raft.LogStore, with one batch for each raft entry. All
// methods may be called concurrently.
type Log struct {
	fs            vfs.FS
	dir           string
	nodeID        int32
	static        raft.Configuration     // the voters in controller.quorum.voters
	initialVoters *metadata.VotersRecord // written in the first batch if this node creates that batch; may be nil
	initialOffset int64                  // of that batch; above 0 after a restore
	inherited     Ancestry               // of the snapshot that the log was loaded on
	ballot        ballot
	now           func() time.Time
	logger        *slog.Logger
	fail          *failure

	// mode is the mode that the store was opened with. An observer's indexes mean nothing to other nodes, so it neither
	// trusts nor writes anchors.
	mode mode.Mode

	newBytes atomic.Int64 // bytes written since the last snapshot

	// segmentBytes is the segment size at which the next batch starts a new segment.
	segmentBytes int64

	// files holds a token while segments are removed or truncated, or leader-epoch-checkpoint is written. It is taken
	// before mu, and is a channel because it is held across syncs.
	files chan struct{}

	// mu guards the fields below. It is held while a segment is read, so that the segment is not closed meanwhile.
	// After startup it is never held across a write or sync, which is safe because raft appends, truncates and installs
	// snapshots from one goroutine.
	mu struct {
		sync.Mutex
		// Invariant: until the log is closed, the entries cover the offsets [firstBase, nextOffset) without a gap, and
		// their epochs never decrease. The segments may also hold batches before firstBase, which a snapshot covers.
		//
		// Invariant: committed.Offset <= nextOffset. A truncation below the committed offset fails the log instead.
		//
		// An index counts batches and an offset counts records, so neither can be computed from the other. An entry's
		// index changes only while the log is loaded.
		segments   []*logSegment // sorted by base offset; the last one is the active segment
		entries    []entry       // entries with the indexes [firstIndex, firstIndex+len)
		firstIndex uint64
		firstBase  int64 // offset of the first entry, or the log end offset if there is none
		startEpoch int32 // epoch of the batch before the first entry, if the log starts at a received snapshot
		nextOffset int64

		// epochs holds the start offset of each epoch among all batches that were read or written, including those that
		// a snapshot has since replaced.
		epochs []snapshotID

		snapshot uint64 // index of the newest snapshot

		ancestry Ancestry

		// committed is a lower limit of the commit point; see Committed. Commit only raises it. It is replaced when the
		// log is loaded or restarts at a snapshot.
		committed OffsetAndEpoch

		// anchored is set if the newest LeaderChange record, or without one the snapshot, states its raft index.
		anchored bool

		// kraft is the quorum state from the control batches. leader is the newest LeaderChange record.
		kraft   kraftHistory
		leader  leadership
		joining []metadata.VotersRecordVoter // details for the next VotersRecord; see StageVoters

		// The following fields describe the files as load found them.
		fileEnd   int64 // end offset of the files, excluding a torn tail
		fileEpoch int32 // epoch of the last batch in the files, or noEpoch
		torn      *tornTail
		stale     []*logSegment // segments that the snapshot covers and that are followed by a gap
		replaced  bool          // a received snapshot replaces all segments
		stamps    map[int64]batchStamp

		// onlyVoter is set by a takeover and written with the next LeaderChange. Until then, raft is not shown the
		// voters that older entries name.
		onlyVoter *metadata.VotersRecord

		// replacedUpTo is the last index that raft believes to be in the log although a received snapshot has replaced
		// it, or 0.
		replacedUpTo uint64
	}
}

// noLeader is the leadership of a log without a LeaderChange record.
var noLeader = leadership{id: NoNode, offset: -1}

// A leadership is the content of a LeaderChange record.
type leadership struct {
	id     int32 // NoNode if there is no such record
	epoch  int32
	offset int64
	voters []int32
	gregor bool // Kafka did not write it
}

// noEpoch is the epoch of a missing batch.
const noEpoch = -1

// A batchStamp is the epoch and timestamp of the batch that ends at some offset.
type batchStamp struct {
	epoch     int32
	timestamp int64
}

// A tornTail is the invalid bytes after the last valid batch.
type tornTail struct {
	segment *logSegment
	size    int64 // file size
	why     *CorruptError
}

// A logSegment is one .log file.
type logSegment struct {
	base int64
	file vfs.File
	// size is the end of the last valid batch. An append raises it only after the sync. It changes under Log.mu, and
	// the goroutine that appends reads it without the lock.
	size int64
}

// An entry is the location of a batch.
type entry struct {
	segment    *logSegment
	position   int64
	size       int32
	epoch      int32
	nextOffset int64
	control    bool
	data       []byte // cached by load until ReleaseReplayed
}

// lockFiles takes the token of l.files and returns the function that releases it.
func (l *Log) lockFiles() (unlock func()) {
	l.files <- struct{}{}
	return func() { <-l.files }
}

// lastIndexLocked returns the index of the last entry. It returns 0 for an empty log, as raft requires.
func (l *Log) lastIndexLocked() uint64 {
	if len(l.mu.entries) == 0 {
		return 0
	}
	return l.mu.firstIndex + uint64(len(l.mu.entries)) - 1
}

// nextIndexLocked is the index of the next entry.
func (l *Log) nextIndexLocked() uint64 { return l.mu.firstIndex + uint64(len(l.mu.entries)) }

// FirstIndex implements raft.LogStore.
func (l *Log) FirstIndex() (uint64, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.mu.entries) == 0 {
		return 0, nil
	}
	return l.mu.firstIndex, nil
}

// LastIndex implements raft.LogStore.
func (l *Log) LastIndex() (uint64, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.lastIndexLocked(), nil
}

// IsMonotonic implements raft.MonotonicLogStore: indexes have no gaps.
func (l *Log) IsMonotonic() bool { return true }

// NextOffset returns the offset of the next record.
func (l *Log) NextOffset() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.nextOffset
}

// bytesSinceSnapshot returns how much the log has grown since the last snapshot.
func (l *Log) bytesSinceSnapshot() int64 {
	return l.newBytes.Load()
}

// entryLocked returns the entry with the given index, or nil.
func (l *Log) entryLocked(index uint64) *entry {
	if index < l.mu.firstIndex || index >= l.nextIndexLocked() {
		return nil
	}
	return &l.mu.entries[index-l.mu.firstIndex]
}

// GetLog implements raft.LogStore.
func (l *Log) GetLog(index uint64, log *raft.Log) (err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	e := l.entryLocked(index)
	if e == nil {
		return l.getReplacedLocked(index, log)
	}
	data := e.data
	if data == nil {
		data = make([]byte, e.size)
		if _, err := e.segment.file.ReadAt(data, e.position); err != nil {
			return err
		}
	}
	*log, err = entryOf(index, data)
	if log.Type == raft.LogConfiguration && l.mu.onlyVoter != nil {
		// After a takeover, raft must not learn the old voters from this entry, or it would wait for their votes.
		log.Type = raft.LogNoop
		log.Data = data
		log.Extensions = nil
	}
	return err
}

// getReplacedLocked returns a placeholder for an entry that a received snapshot has replaced. raft (1.8) keeps its old
// idea of the log end, compares the leader's entries with the local ones, and gives up if it cannot read them. A
// placeholder of term 0 differs from every real entry, so raft deletes it and continues.
func (l *Log) getReplacedLocked(index uint64, log *raft.Log) error {
	last := l.mu.firstIndex - 1 // the last index in the snapshot
	isReplaced := l.mu.replacedUpTo != 0 && last <= index && index <= l.mu.replacedUpTo
	if !isReplaced {
		return raft.ErrLogNotFound
	}
	*log = raft.Log{Index: index, Type: raft.LogNoop}
	if index == last {
		// The leader's next entry follows this one, so its term must match.
		log.Term = uint64(l.mu.startEpoch)
	}
	return nil
}

// Replay calls apply for each batch of metadata records that Open found after the snapshot. It reports an error from
// apply as a *CorruptError with the position of the batch. Call it before Prepare. apply must not use the log.
func (l *Log) Replay(apply func(index uint64, batch record.Batch) error) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i, e := range l.mu.entries {
		if e.control {
			continue
		}
		batch := record.Batch(e.data)
		if err := apply(l.mu.firstIndex+uint64(i), batch); err != nil {
			return &CorruptError{
				Path:     filepath.Join(l.dir, segmentName(e.segment.base)),
				Position: e.position,
				Offset:   batch.BaseOffset(),
				Err:      err,
			}
		}
	}
	return nil
}

// leadership returns the newest LeaderChange record, or noLeader.
func (l *Log) leadership() leadership {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.leader
}

// stampBefore returns the stamp of the batch that ends at offset, which must have been passed to load.
func (l *Log) stampBefore(offset int64) batchStamp {
	l.mu.Lock()
	defer l.mu.Unlock()
	if m, ok := l.mu.stamps[offset]; ok {
		return m
	}
	return batchStamp{epoch: noEpoch}
}

// describeSnapshot returns the id, index and quorum state of a snapshot that ends with the entry at index, and the
// timestamp of that entry.
func (l *Log) describeSnapshot(index uint64) (s snapshot, timestamp int64, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	e := l.entryLocked(index)
	if e == nil {
		return s, 0, fmt.Errorf("index %d: %w", index, raft.ErrLogNotFound)
	}
	header := make(record.Batch, record.HeaderSize)
	if _, err := e.segment.file.ReadAt(header, e.position); err != nil {
		return s, 0, err
	}
	s = snapshot{
		id:       snapshotID{e.nextOffset, e.epoch},
		index:    index,
		kraft:    l.mu.kraft.at(index), // not the newest state, which may be uncommitted
		ancestry: l.mu.ancestry.before(e.nextOffset),
	}
	return s, header.MaxTimestamp(), nil
}

// Has reports whether the log has an entry with the given index and term.
func (l *Log) Has(index, term uint64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	e := l.entryLocked(index)
	return e != nil && uint64(e.epoch) == term
}

// indexBeforeLocked returns the index of the entry that ends at offset.
func (l *Log) indexBeforeLocked(offset int64) (uint64, error) {
	if offset == l.mu.firstBase {
		return l.mu.firstIndex - 1, nil
	}
	compare := func(e entry, offset int64) int { return cmp.Compare(e.nextOffset, offset) }
	i, ok := slices.BinarySearchFunc(l.mu.entries, offset, compare)
	if !ok {
		return 0, fmt.Errorf("no batch ends at offset %d", offset)
	}
	return l.mu.firstIndex + uint64(i), nil
}

// epochStarts returns the first offset of each epoch in the files.
func (l *Log) epochStarts() []snapshotID {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.mu.epochs)
}

// lastEpoch returns the epoch of the last batch, 0 when there is none.
func (l *Log) lastEpoch() int32 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return max(l.lastEpochLocked(), 0)
}

// lastEpochLocked returns the epoch of the last entry, or noEpoch.
func (l *Log) lastEpochLocked() int32 {
	if len(l.mu.entries) == 0 {
		return noEpoch
	}
	return l.mu.entries[len(l.mu.entries)-1].epoch
}

// StartOffset returns the offset of the first batch in the segments.
func (l *Log) StartOffset() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.mu.segments) == 0 {
		return l.mu.nextOffset
	}
	return l.mu.segments[0].base
}

// snapshotTaken records that a snapshot covers the entries up to index, and resets the count of bytes since the last
// snapshot.
func (l *Log) snapshotTaken(index uint64) {
	l.newBytes.Store(0)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.snapshot = index
}

// close closes the segments. They need no sync, because every write is synced.
func (l *Log) close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	var errs []error
	for _, s := range slices.Concat(l.mu.stale, l.mu.segments) {
		errs = append(errs, s.file.Close())
	}
	l.mu.stale = nil
	l.mu.segments = nil
	l.mu.entries = nil
	return errors.Join(errs...)
}
