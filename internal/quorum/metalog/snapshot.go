package metalog

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/vfs"
)

// A snapshot describes a checkpoint file and its position among raft's entries.
type snapshot struct {
	id       snapshotID
	index    uint64
	size     int64
	kraft    kraftState // the quorum state at its end
	ancestry Ancestry

	// received is set for a snapshot from the leader that has yet to replace the log.
	received bool
}

// position returns the position that the snapshot's header must state.
func (s snapshot) position() snapshotPosition {
	return snapshotPosition{s.id.endOffset, s.index, s.kraft.votersIndex}
}

// Snapshots is the .checkpoint files of the metadata log. It implements raft.SnapshotStore. There is always a newest
// snapshot: before the first one is taken, it is the empty state at index 0, from which raft learns the voters. All
// methods may be called concurrently.
type Snapshots struct {
	fs        vfs.FS
	dir       string
	clusterID string
	log       *Log
	fail      *failure

	// mu guards newest. It is taken before Log.mu.
	//
	// After startup, a snapshot becomes the newest only when its file is durable. snapshotSink.Close rejects one that
	// ends before the newest, but does not hold mu until it replaces it, so sinks must be closed one at a time.
	mu struct {
		sync.Mutex
		newest snapshot
	}
}

// A SnapshotInfo describes a snapshot. The zero value is the empty state before the first snapshot.
type SnapshotInfo struct {
	End   OffsetAndEpoch
	Index uint64 // raft index of the last entry that it covers
	Size  int64  // of the file
}

// Newest describes the newest snapshot.
func (s *Snapshots) Newest() SnapshotInfo {
	snap := s.current()
	return SnapshotInfo{End: snap.id.end(), Index: snap.index, Size: snap.size}
}

// Due reports whether the log has grown enough for a new snapshot.
func (s *Snapshots) Due() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	// The threshold grows with the snapshot, so that large metadata is not rewritten after every few changes.
	return s.log.bytesSinceSnapshot() > max(s.log.segmentBytes, s.mu.newest.size)
}

// OpenFile opens the file of the snapshot with the given end. The error matches fs.ErrNotExist if there is none.
func (s *Snapshots) OpenFile(end OffsetAndEpoch) (vfs.File, error) {
	if end.snapshotID() == bootstrapID {
		// A file with that name may exist, but it is no snapshot of the log.
		return nil, fmt.Errorf("snapshot %v: %w", end, fs.ErrNotExist)
	}
	return s.fs.OpenFile(s.path(end.snapshotID()), os.O_RDONLY, 0)
}

func (s *Snapshots) current() snapshot {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.newest
}

// setNewest sets the newest snapshot during startup.
func (s *Snapshots) setNewest(snap snapshot) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.newest = snap
}

// makeNewest sets the newest snapshot after its file has become durable, and tells the log.
func (s *Snapshots) makeNewest(snap snapshot) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.newest = snap
	s.log.snapshotTaken(snap.index)
}

func (s *Snapshots) path(id snapshotID) string {
	return filepath.Join(s.dir, id.String()+checkpoint.SnapshotSuffix)
}

// metaOf describes a snapshot to raft.
func (s *Snapshots) metaOf(snap snapshot) *raft.SnapshotMeta {
	return &raft.SnapshotMeta{
		Version:            raft.SnapshotVersionMax,
		ID:                 snap.id.String(),
		Index:              snap.index,
		Term:               uint64(snap.id.epoch),
		Size:               snap.size,
		Configuration:      snap.kraft.configuration(s.log.static),
		ConfigurationIndex: max(1, snap.kraft.votersIndex),
	}
}

// List implements raft.SnapshotStore.
func (s *Snapshots) List() ([]*raft.SnapshotMeta, error) {
	return []*raft.SnapshotMeta{s.metaOf(s.current())}, nil
}

// Open implements raft.SnapshotStore. The returned bytes state the snapshot's position in the log even if the file does
// not, as is the case when Kafka wrote it.
func (s *Snapshots) Open(name string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	snap := s.current()
	if name != snap.id.String() {
		return nil, nil, fmt.Errorf("snapshot %s: %w", name, fs.ErrNotExist)
	}
	file, err := s.OpenFile(snap.id.end())
	if err != nil {
		return nil, nil, err
	}
	meta := s.metaOf(snap)
	r, size, err := withPosition(file, snap)
	if err != nil {
		return nil, nil, errors.Join(err, file.Close())
	}
	meta.Size = size
	return meta, snapshotReader{r, file}, nil
}

// A snapshotReader reads a checkpoint.
type snapshotReader struct {
	io.Reader
	io.Closer
}

// withPosition returns the content of a checkpoint file, with the header rewritten if it does not state the snapshot's
// position.
func withPosition(file vfs.File, snap snapshot) (r io.Reader, size int64, err error) {
	if size, err = file.Size(); err != nil {
		return nil, 0, err
	}
	old, err := firstBatch(file, size)
	if err != nil {
		return nil, 0, err
	}
	var c checkpointData
	if _, err := c.add(old); err != nil {
		return nil, 0, err
	}
	if c.position == snap.position() {
		return io.NewSectionReader(file, 0, size), size, nil
	}
	c.position = snap.position()
	c.kraftVersion = snap.kraft.version
	c.voters = snap.kraft.voters
	header, err := controlBatch(old.LeaderEpoch(), old.MaxTimestamp(), c.header()...)
	if err != nil {
		return nil, 0, err
	}
	// The later batches are sent unchanged, so the new header must have as many offsets as the old one.
	if record.Batch(header).NextOffset() != old.NextOffset() {
		return nil, 0, errors.New(
			"cannot send the snapshot: its header lacks the voter records that the metadata log has")
	}
	restSize := size - int64(old.Size())
	rest := io.NewSectionReader(file, int64(old.Size()), restSize)
	return io.MultiReader(bytes.NewReader(header), rest), int64(len(header)) + restSize, nil
}

// firstBatch reads the first batch of a file. It verifies the batch, because a rewritten header gets a new checksum,
// and the receiver could then not detect the corruption.
func firstBatch(file vfs.File, size int64) (first record.Batch, err error) {
	stop := errors.New("stop after the first batch")
	bad, err := walk(file, size, func(b record.Batch) error {
		first = bytes.Clone(b)
		return cmp.Or(b.Verify(), stop)
	})
	if err != nil {
		return nil, err
	}
	if !errors.Is(bad, stop) {
		return nil, corruptFile(file.Name(), cmp.Or(bad, errors.New("the file is empty")))
	}
	return first, nil
}

// checkpoints lists the snapshots in the directory, newest first. The bootstrap checkpoint is not included.
func (s *Snapshots) checkpoints() ([]snapshotID, error) {
	list, err := s.fs.ReadDir(s.dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	var ids []snapshotID
	for _, e := range list {
		if id, ok := parseCheckpoint(e.Name()); ok && id != bootstrapID {
			ids = append(ids, id)
		}
	}
	slices.SortFunc(ids, func(a, b snapshotID) int { return cmp.Compare(b.endOffset, a.endOffset) })
	return ids, nil
}

// received returns the snapshot that was about to replace the log when the node stopped, or nil.
func (s *Snapshots) received() (*snapshotID, error) {
	list, err := s.fs.ReadDir(s.dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, e := range list {
		name, ok := strings.CutSuffix(e.Name(), checkpoint.ReceivedSuffix)
		if id, isCheckpoint := parseCheckpoint(name); ok && isCheckpoint {
			return &id, err
		}
	}
	return nil, err
}

// nameReceived removes the .received suffix from a snapshot once it has replaced the log.
func (s *Snapshots) nameReceived() error {
	snap := s.current()
	if !snap.received {
		return nil
	}
	snap.received = false
	if err := s.rename(s.path(snap.id)+checkpoint.ReceivedSuffix, s.path(snap.id)); err != nil {
		return err
	}
	s.makeNewest(snap)
	return nil
}

// removeParts removes the partial snapshots that a crash has left.
func (s *Snapshots) removeParts() error {
	list, err := s.fs.ReadDir(s.dir)
	if err != nil {
		return err
	}
	for _, e := range list {
		if strings.HasSuffix(e.Name(), checkpoint.PartSuffix) {
			if err := s.fs.Remove(filepath.Join(s.dir, e.Name())); err != nil {
				return err
			}
		}
	}
	return nil
}

// prune removes the checkpoints that end before the log start offset, including the bootstrap checkpoint, because the
// log cannot be replayed on top of them. It always keeps the newest one.
func (s *Snapshots) prune() error {
	start := s.log.StartOffset()
	newest := s.current().id
	ids, err := s.checkpoints()
	if err != nil {
		return err
	}
	for _, id := range append(ids, bootstrapID) {
		// An older snapshot that the log continues stays, because startup falls back on it if the newest is corrupt.
		if id == newest || id.endOffset >= start {
			continue
		}
		if err := s.fs.Remove(s.path(id)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}
