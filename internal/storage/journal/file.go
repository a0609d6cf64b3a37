package journal

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
	"github.com/gregor-kafka/gregor/vfs"
)

// errNoRoom means that all chunks are needed, and that the file may not grow.
var errNoRoom = errors.New("the journal is full")

var zeros [chunkSizeMax]byte

// A file places frames in the chunks of gregor-journal. Only the committer uses it.
type file struct {
	vfs.File
	header
	o *Options

	chunks   []chunk
	current  int // the chunk that gets the next frame
	position int // of that frame, within the chunk
	highest  int // the last chunk that has been current since trim

	// Invariant: freeBelow <= oldest, and synced <= written.frame.
	oldest    uint64 // for the next frame
	freeBelow uint64 // the oldest of the last durable frame; no earlier frame is needed
	synced    uint64 // the number of that frame
	written   struct{ frame, oldest uint64 }

	broken bool // a write or a sync has failed, so the content after the synced frames is unknown
}

type chunk struct {
	last  uint64 // the number of its last frame
	dirty int    // the bytes from here on are zeros
	isNew bool   // the file does not reach the chunk's end yet
}

func pathIn(dir string) string { return filepath.Join(dir, checkpoint.Journal) }

// replacementIn returns the temporary file of vfs.WriteFileAtomic. It stays if a new journal cannot be written.
func replacementIn(dir string) string { return pathIn(dir) + ".tmp" }

// createFile creates an empty journal, whose first frame will have the given number. It is atomic, so that a header is
// never torn.
func createFile(o *Options, first uint64) (*file, error) {
	f := &file{o: o, position: headerSize, oldest: first, freeBelow: first, synced: first - 1}
	f.chunkSize = o.ChunkSize
	f.chunks = []chunk{{dirty: f.chunkSize, isNew: true}}
	if _, err := io.ReadFull(o.Random, f.salt[:]); err != nil {
		return nil, err
	}
	f.salt[0] |= 1 // a run of zeros must not look like a salt
	if err := vfs.WriteFileAtomic(o.FS, pathIn(o.Dir), f.encode()); err != nil {
		return nil, err
	}
	var err error
	if f.File, err = o.FS.OpenFile(pathIn(o.Dir), os.O_RDWR, 0); err != nil {
		return nil, err
	}
	return f, nil
}

// emptyFile durably replaces the journal of a directory by its header. The caller must have synced the records of all its
// entries. A truncation would not do, because a power loss could leave some entries without their voids.
func emptyFile(fsys vfs.FS, dir string, h *header) error {
	err := vfs.WriteFileAtomic(fsys, pathIn(dir), h.encode())
	if !vfs.IsFull(err) {
		return err
	}
	// The file has to make room for its replacement, so it becomes the temporary file that the next attempt truncates.
	if err := fsys.Rename(pathIn(dir), replacementIn(dir)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := fsys.SyncDir(dir); err != nil {
		return err
	}
	if err := vfs.WriteFileAtomic(fsys, pathIn(dir), h.encode()); !vfs.IsFull(err) {
		return err
	}
	return nil
}

// room returns the size of the largest frame that the current chunk can take.
func (f *file) room() int { return f.chunkSize - f.position }

// write writes a frame whose header is not filled in yet.
func (f *file) write(b []byte, number uint64) error {
	if invariant.Enabled() {
		invariant.Assert(f.checkWrite(b, number))
	}
	(&frame{number: number, synced: f.synced, oldest: f.oldest}).seal(b, f.salt)
	if err := f.writeAtPosition(b); err != nil {
		return err
	}
	f.position += len(b)
	c := &f.chunks[f.current]
	c.last = number
	c.dirty = max(c.dirty, f.position)
	f.written.frame, f.written.oldest = number, f.oldest
	return nil
}

func (f *file) checkWrite(b []byte, number uint64) error {
	if len(b) > f.room() || number < f.oldest {
		return fmt.Errorf("frame %d of %d bytes is written at byte %d of a chunk, and the oldest frame is %d",
			number, len(b), f.position, f.oldest)
	}
	return nil
}

func (f *file) writeAtPosition(b []byte) error {
	_, err := f.WriteAt(b, int64(f.current)*int64(f.chunkSize)+int64(f.position))
	f.broken = f.broken || err != nil
	return err
}

// eraseRest writes zeros over the older frames in the rest of the current chunk, or fills a new chunk.
func (f *file) eraseRest() error {
	c := &f.chunks[f.current]
	if c.dirty <= f.position {
		return nil
	}
	err := f.writeAtPosition(zeros[:c.dirty-f.position])
	c.dirty, c.isNew = f.position, false
	return err
}

// nextChunk makes the first free chunk the current one, and adds a chunk if none is free.
func (f *file) nextChunk() error {
	next := len(f.chunks)
	for i, c := range f.chunks {
		if i != f.current && c.last < f.freeBelow {
			next = i
			break
		}
	}
	if next == len(f.chunks) {
		if next == f.o.Chunks || !f.o.HasRoom(int64(f.chunkSize)) {
			return errNoRoom
		}
		f.chunks = append(f.chunks, chunk{dirty: f.chunkSize, isNew: true})
	}
	if err := f.eraseRest(); err != nil {
		return err
	}
	f.current, f.position = next, 0
	if next == 0 {
		f.position = headerSize
	}
	f.highest = max(f.highest, next)
	return nil
}

// sync makes the written frames durable, which frees the chunks that they call unneeded.
func (f *file) sync() error {
	if f.chunks[f.current].isNew {
		if err := f.eraseRest(); err != nil {
			return err
		}
	}
	if err := f.Sync(); err != nil {
		f.broken = true
		return err
	}
	f.synced, f.freeBelow = f.written.frame, f.written.oldest
	return nil
}

// trim cuts off the free chunks at the end of the file that have not been used since its last call.
func (f *file) trim() error {
	keep := len(f.chunks)
	for keep > f.highest+1 && f.chunks[keep-1].last < f.freeBelow {
		keep--
	}
	f.highest = f.current
	if keep == len(f.chunks) {
		return nil
	}
	f.chunks = f.chunks[:keep]
	err := f.Truncate(int64(keep) * int64(f.chunkSize))
	f.broken = err != nil
	return err
}

// crowdedBelow returns 0 while the needed frames occupy at most half of the chunks that the file may have. Otherwise it
// returns the frame below which the older half of them lies.
func (f *file) crowdedBelow() uint64 {
	if len(f.chunks) <= f.o.Chunks/2 {
		return 0
	}
	var needed []uint64
	for _, c := range f.chunks {
		if c.last >= f.oldest {
			needed = append(needed, c.last)
		}
	}
	if len(needed) <= f.o.Chunks/2 {
		return 0
	}
	slices.Sort(needed)
	return needed[(len(needed)-1)/2] + 1
}
