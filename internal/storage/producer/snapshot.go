package producer

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/crc32c"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/filemode"
	"github.com/gregor-kafka/gregor/vfs"
)

// A producer snapshot is the file OFFSET.snapshot, where OFFSET is the first offset that it does not cover
// (internal/storage/producer/doc.go). Integers are big-endian.
//
//	0         2        6       10
//	+---------+--------+-------+--------------------
//	| version | CRC32C | count | count entries of 46 bytes
//	+---------+--------+-------+--------------------
//
// The CRC covers everything after it. Only the last batch of each producer is stored.
const (
	snapshotVersion    = 1
	snapshotHeaderSize = 10
	snapshotEntrySize  = 46
	snapshotSizeMax    = 1 << 30
)

// Encode returns the content of a snapshot file. Producers are sorted by ID, so that equal states give equal files.
func (s *State) Encode() []byte {
	b := make([]byte, snapshotHeaderSize, snapshotHeaderSize+len(s.producers)*snapshotEntrySize)
	binary.BigEndian.PutUint16(b, snapshotVersion)
	binary.BigEndian.PutUint32(b[6:], uint32(len(s.producers)))
	for _, id := range slices.Sorted(maps.Keys(s.producers)) {
		b = s.producers[id].encode(b)
	}
	binary.BigEndian.PutUint32(b[2:], crc32c.Checksum(b[6:]))
	return b
}

func (p *entry) encode(b []byte) []byte {
	last := BatchInfo{LastSequence: -1, LastOffset: -1}
	timestamp := p.lastTimestamp
	if p.count > 0 {
		last = p.batches[p.newest]
	}
	b = binary.BigEndian.AppendUint64(b, uint64(p.id))
	b = binary.BigEndian.AppendUint16(b, uint16(p.epoch))
	b = binary.BigEndian.AppendUint32(b, uint32(last.LastSequence))
	b = binary.BigEndian.AppendUint64(b, uint64(last.LastOffset))
	b = binary.BigEndian.AppendUint32(b, uint32(last.OffsetDelta))
	b = binary.BigEndian.AppendUint64(b, uint64(timestamp))
	b = binary.BigEndian.AppendUint32(b, uint32(p.coordinatorEpoch))
	return binary.BigEndian.AppendUint64(b, uint64(p.txn.Offset))
}

// DecodeSnapshot is the inverse of Encode. end is the offset in the name of the file.
func DecodeSnapshot(b []byte, end int64) (*State, error) {
	if len(b) < snapshotHeaderSize {
		return nil, fmt.Errorf("producer snapshot of %d bytes is too short", len(b))
	}
	if v := binary.BigEndian.Uint16(b); v != snapshotVersion {
		return nil, fmt.Errorf("unknown snapshot version %d", v)
	}
	if got, want := crc32c.Checksum(b[6:]), binary.BigEndian.Uint32(b[2:]); got != want {
		return nil, fmt.Errorf("snapshot has the checksum %08x, expected %08x", got, want)
	}
	n := int64(int32(binary.BigEndian.Uint32(b[6:])))
	if entries := b[snapshotHeaderSize:]; n < 0 || n*snapshotEntrySize > int64(len(entries)) {
		return nil, fmt.Errorf("%d entries do not fit in %d bytes", n, len(entries))
	}
	s := &State{End: end, snapshotEnd: end}
	for i := range n {
		p := decodeProducer(b[snapshotHeaderSize+i*snapshotEntrySize:])
		if s.producers[p.id] != nil {
			return nil, fmt.Errorf("producer %d is listed twice", p.id)
		}
		if last := max(p.lastOffset(), p.txn.Offset); last >= end {
			return nil, fmt.Errorf("producer %d wrote at %d, but the snapshot ends at %d", p.id, last, end)
		}
		s.put(p)
		if p.txn.Offset >= 0 {
			s.insertOpen(p)
		}
	}
	return s, nil
}

func decodeProducer(b []byte) *entry {
	p := &entry{
		id:               int64(binary.BigEndian.Uint64(b)),
		epoch:            int16(binary.BigEndian.Uint16(b[8:])),
		lastTimestamp:    int64(binary.BigEndian.Uint64(b[26:])),
		coordinatorEpoch: int32(binary.BigEndian.Uint32(b[34:])),
		txn:              segment.Place{Offset: max(-1, int64(binary.BigEndian.Uint64(b[38:])))},
	}
	last := BatchInfo{
		LastSequence: int32(binary.BigEndian.Uint32(b[10:])),
		LastOffset:   int64(binary.BigEndian.Uint64(b[14:])),
		OffsetDelta:  int32(binary.BigEndian.Uint32(b[22:])),
		Timestamp:    p.lastTimestamp,
	}
	if last.LastOffset >= 0 {
		p.add(last)
	}
	return p
}

// Snapshots are the snapshot files of a partition directory. The log's append lock guards them.
type Snapshots struct {
	FS       vfs.FS
	Dir      string
	Offsets  []int64 // ascending
	unsynced []int64 // written, but possibly not on disk yet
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
	return s.Add(state.End, state.Encode())
}

// Add writes data as the snapshot at offset, which must be above all others, without syncing it. If data is nil, the
// file must already exist.
func (s *Snapshots) Add(offset int64, data []byte) error {
	if data != nil {
		if err := writeFile(s.FS, s.Path(offset), data); err != nil {
			return err
		}
	}
	s.Offsets = append(s.Offsets, offset)
	s.unsynced = append(s.unsynced, offset)
	return nil
}

// Restore writes the snapshot at state.End, which may be below others, without syncing it.
func (s *Snapshots) Restore(state *State) error {
	if err := writeFile(s.FS, s.Path(state.End), state.Encode()); err != nil {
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
	had, err := vfs.ReadFile(s.FS, s.Path(offset), int64(len(data)))
	return err == nil && bytes.Equal(had, data)
}

// Load returns the state in the newest readable snapshot with oldest <= offset <= end, or an empty state at oldest
// if there is none. It removes the corrupt files that it finds. Kafka ignores a snapshot at the log start offset, and
// therefore forgets its producers when all records are deleted.
func (s *Snapshots) Load(oldest, end int64) (*State, error) {
	for i := len(s.Offsets) - 1; i >= 0; i-- {
		offset := s.Offsets[i]
		if offset > end || offset < oldest {
			continue
		}
		data, err := vfs.ReadFile(s.FS, s.Path(offset), snapshotSizeMax)
		if err == nil {
			if state, err := DecodeSnapshot(data, offset); err == nil {
				return state, nil
			}
		} else if !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		if err := s.Remove(offset); err != nil {
			return nil, err
		}
	}
	return NewState(oldest), nil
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
		snapshot, err := s.Read(offset)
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
func (s *Snapshots) Read(offset int64) (*State, error) {
	data, err := vfs.ReadFile(s.FS, s.Path(offset), snapshotSizeMax)
	if err != nil {
		if errors.Is(err, fs.ErrNotExist) {
			return nil, nil
		}
		return nil, err
	}
	state, _ := DecodeSnapshot(data, offset)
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

func writeFile(fsys vfs.FS, path string, data []byte) error {
	f, err := fsys.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, filemode.File)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(data, 0)
	return errors.Join(err, f.Close())
}

// ReadOnly returns a copy for reading snapshots without the log's append lock. The copy never deletes a file: Load and
// Remove only drop offsets from its list. A file that the log deletes in the meantime counts as missing.
func (s *Snapshots) ReadOnly() Snapshots {
	return Snapshots{FS: keepFiles{s.FS}, Dir: s.Dir, Offsets: slices.Clone(s.Offsets)}
}

// keepFiles is a file system whose Remove does nothing.
type keepFiles struct{ vfs.FS }

func (keepFiles) Remove(string) error {
	return nil
}

// Newest returns the offset of the first snapshot that Load would try, or -1.
func (s *Snapshots) Newest(oldest, end int64) int64 {
	for i := len(s.Offsets) - 1; i >= 0; i-- {
		if offset := s.Offsets[i]; offset >= oldest && offset <= end {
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
