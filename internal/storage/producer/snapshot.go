package producer

import (
	"bytes"
	"errors"
	"io/fs"
	"iter"
	"os"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/filemode"
	"github.com/gregor-kafka/gregor/vfs"
)

// Snapshots are the snapshot files of a partition directory. The log's append lock guards them.
type Snapshots struct {
	FS       vfs.FS
	Dir      string
	Offsets  []int64 // ascending
	unsynced []int64 // written, but possibly not on disk yet

	Budget *Budget // for the states that Load and Read return; may be nil
}

func (s *Snapshots) Path(offset int64) string {
	return s.Dir + "/" + SnapshotName(offset)
}

// Latest returns the offset of the newest snapshot, or -1.
func (s *Snapshots) Latest() int64 {
	if len(s.Offsets) == 0 {
		return -1
	}
	return s.Offsets[len(s.Offsets)-1]
}

// Discard removes the file for offset if it exists, without changing the list.
func (s *Snapshots) Discard(offset int64) error {
	err := s.FS.Remove(s.Path(offset))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// Write stores a snapshot at state.End, unless the newest snapshot is already at or above it. It does not sync; the log
// does that before the recovery point passes the snapshot.
func (s *Snapshots) Write(state *State) error {
	if state.End <= s.Latest() {
		return nil
	}
	if err := s.store(state); err != nil {
		return err
	}
	return s.Add(state.End, nil)
}

// store writes the file for state in parts, so that a large one needs little memory.
func (s *Snapshots) store(state *State) error {
	return writeFile(s.FS, s.Path(state.End), state.parts())
}

// Add writes data as the snapshot at offset, which must be above all others, without syncing it. If data is nil, the
// file must already exist.
func (s *Snapshots) Add(offset int64, data []byte) error {
	if data != nil {
		if err := writeFile(s.FS, s.Path(offset), slices.Values([][]byte{data})); err != nil {
			return err
		}
	}
	s.Offsets = append(s.Offsets, offset)
	s.unsynced = append(s.unsynced, offset)
	return nil
}

// Restore writes the snapshot at state.End, which may be below others, without syncing it.
func (s *Snapshots) Restore(state *State) error {
	if err := s.store(state); err != nil {
		return err
	}
	if i, found := slices.BinarySearch(s.Offsets, state.End); !found {
		s.Offsets = slices.Insert(s.Offsets, i, state.End)
	}
	return nil
}

// Matches reports whether there is a snapshot at offset whose file has exactly the given content.
func (s *Snapshots) Matches(offset int64, data []byte) bool {
	if !slices.Contains(s.Offsets, offset) {
		return false
	}
	f, size, err := s.open(offset)
	if err != nil {
		return false
	}
	defer f.Close()
	if size != int64(len(data)) {
		return false
	}
	had := make([]byte, min(size, partSize))
	for at := 0; at < len(data); at += len(had) {
		want := data[at:min(at+len(had), len(data))]
		if n, _ := f.ReadAt(had[:len(want)], int64(at)); !bytes.Equal(had[:n], want) {
			return false
		}
	}
	return true
}

func (s *Snapshots) open(offset int64) (f vfs.File, size int64, err error) {
	if f, err = s.FS.OpenFile(s.Path(offset), os.O_RDONLY, 0); err != nil {
		return nil, 0, err
	}
	if size, err = f.Size(); err != nil {
		return nil, 0, errors.Join(err, f.Close())
	}
	return f, size, nil
}

// each calls visit for the producers in the snapshot at offset; see scanSnapshot.
func (s *Snapshots) each(offset int64, visit func(*entry) error) error {
	f, size, err := s.open(offset)
	if err != nil {
		return err
	}
	defer f.Close()
	return scanSnapshot(f, size, offset, visit)
}

// isUnusable reports whether an error of each means that the file is missing or corrupt.
func isUnusable(err error) bool {
	_, isMalformed := errors.AsType[malformedError](err)
	return isMalformed || errors.Is(err, fs.ErrNotExist)
}

// Load returns the state in the newest readable snapshot with oldest <= offset <= end, or an empty state at oldest
// if there is none. It removes the corrupt files that it finds. Kafka ignores a snapshot at the log start offset, and
// therefore forgets its producers when all records are deleted.
func (s *Snapshots) Load(oldest, end int64) (*State, error) {
	for _, offset := range slices.Backward(s.Offsets) {
		if offset > end || offset < oldest {
			continue
		}
		if state, err := s.Read(offset); state != nil || err != nil {
			return state, err
		}
		if err := s.Remove(offset); err != nil {
			return nil, err
		}
	}
	return &State{End: oldest, budget: s.Budget}, nil
}

// ResumeOpen reopens the pending transactions of state that a snapshot at or after from shows to be open. from must be
// after their corrupt ranges. Snapshots from before a crash count too, because they were taken while the corrupt bytes
// were still valid.
func (s *Snapshots) ResumeOpen(from int64, state *State) error {
	for _, offset := range s.Offsets {
		if !slices.ContainsFunc(state.unresolved, UnresolvedTxn.IsPending) {
			return nil
		}
		if offset < from {
			continue
		}
		snapshot, err := s.read(offset, OnlyTransactions())
		if err != nil {
			return err
		}
		if snapshot != nil {
			state.Resume(snapshot.IsOpenAt)
		}
	}
	return nil
}

// Read returns the state in the snapshot at offset, or nil if the file is missing or corrupt.
func (s *Snapshots) Read(offset int64) (*State, error) { return s.read(offset, s.Budget) }

func (s *Snapshots) read(offset int64, budget *Budget) (*State, error) {
	state := &State{End: offset, snapshotEnd: offset, budget: budget}
	err := s.each(offset, state.load)
	switch {
	case isUnusable(err):
		return nil, nil
	case err != nil:
		return nil, err
	}
	return state, nil
}

// Remove deletes the snapshot at offset if there is one.
func (s *Snapshots) Remove(offset int64) error {
	if !s.Forget(offset) {
		return nil
	}
	return s.Discard(offset)
}

// Forget takes a snapshot off the list and reports whether it was listed. The caller removes its file with Discard.
func (s *Snapshots) Forget(offset int64) bool {
	i, found := slices.BinarySearch(s.Offsets, offset)
	if found {
		s.Offsets = slices.Delete(s.Offsets, i, i+1)
		s.unsynced = slices.DeleteFunc(s.unsynced, func(o int64) bool { return o == offset })
	}
	return found
}

// RemoveIf deletes the snapshots for which drop returns true.
func (s *Snapshots) RemoveIf(drop func(offset int64) bool) error {
	for _, offset := range slices.Clone(s.Offsets) {
		if drop(offset) {
			if err := s.Remove(offset); err != nil {
				return err
			}
		}
	}
	return nil
}

// TakeUnsynced returns the snapshots that must be synced before the recovery point may reach offset, and makes the
// caller responsible for syncing them.
func (s *Snapshots) TakeUnsynced(offset int64) (taken []int64) {
	s.unsynced = slices.DeleteFunc(s.unsynced, func(o int64) bool {
		if o <= offset {
			taken = append(taken, o)
			return true
		}
		return false
	})
	return taken
}

// RestoreUnsynced marks snapshots from TakeUnsynced as unsynced again, after a failed sync.
func (s *Snapshots) RestoreUnsynced(offsets []int64) {
	for _, offset := range offsets {
		if slices.Contains(s.Offsets, offset) && !slices.Contains(s.unsynced, offset) {
			s.unsynced = append(s.unsynced, offset)
		}
	}
}

func writeFile(fsys vfs.FS, path string, parts iter.Seq[[]byte]) error {
	f, err := fsys.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, filemode.File)
	if err != nil {
		return err
	}
	var at int64
	for part := range parts {
		if _, err = f.WriteAt(part, at); err != nil {
			break
		}
		at += int64(len(part))
	}
	return errors.Join(err, f.Close())
}

// ReadOnly returns a copy for reading snapshots without the log's append lock. The copy never deletes a file: Load and
// Remove only drop offsets from its list. A file that the log deletes in the meantime counts as missing.
func (s *Snapshots) ReadOnly() Snapshots {
	return Snapshots{FS: keepFiles{s.FS}, Dir: s.Dir, Offsets: slices.Clone(s.Offsets), Budget: s.Budget}
}

// Within returns a ReadOnly copy with another Budget.
func (s *Snapshots) Within(b *Budget) Snapshots {
	within := s.ReadOnly()
	within.Budget = b
	return within
}

// keepFiles is a file system whose Remove does nothing.
type keepFiles struct{ vfs.FS }

func (keepFiles) Remove(string) error {
	return nil
}

// Newest returns the offset of the first snapshot that Load would try, or -1.
func (s *Snapshots) Newest(oldest, end int64) int64 {
	for _, offset := range slices.Backward(s.Offsets) {
		if offset >= oldest && offset <= end {
			return offset
		}
	}
	return -1
}

func SnapshotName(offset int64) string {
	return segment.Name(offset, "", checkpoint.ProducersSuffix)
}

// SyncSnapshot makes a snapshot file durable. It is not an error if the file has been removed.
func SyncSnapshot(fsys vfs.FS, path string) error {
	f, err := fsys.OpenFile(path, os.O_RDWR, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}
