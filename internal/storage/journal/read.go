package journal

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"slices"

	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/vfs"
)

// A reader finds the entries of a journal file that still apply. It keeps only their places in memory.
type reader struct {
	vfs.File
	header
	size int64

	// The highest values of all valid frames.
	newest, synced, oldest uint64

	logs       map[topic.Partition][]extent // the entries after each log's last void, in order
	corruption error                        // the first that was found; it matches errCorrupt
}

// An extent is a range of the journal file.
type extent struct{ position, size uint32 }

// openReader reads a journal. It returns nil if the directory has none. The caller must close the result.
func openReader(fsys vfs.FS, dir string) (*reader, error) {
	f, err := fsys.OpenFile(pathIn(dir), os.O_RDONLY, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	r := &reader{File: f, logs: map[topic.Partition][]extent{}}
	if err := r.read(); err != nil {
		return nil, errors.Join(fmt.Errorf("cannot read %s: %w", f.Name(), err), f.Close())
	}
	return r, nil
}

func (r *reader) read() (err error) {
	if r.size, err = r.Size(); err != nil {
		return err
	}
	r.size = min(r.size, math.MaxInt32)
	b := make([]byte, headerSize+len(r.salt))
	if _, err := r.ReadAt(b, 0); err != nil && err != io.EOF {
		return err
	}
	r.header, err = parseHeader(b)
	if errors.Is(err, errCorrupt) {
		// The first frame repeats the salt, and each frame has its own checksum. A wrong guess therefore only finds fewer.
		r.corruption, err = err, nil
		r.chunkSize = int(min(max(be.Uint32(b[20:]), chunkSizeMin), chunkSizeMax))
		r.salt = [8]byte(b[headerSize:])
		r.salt[0] |= 1
	}
	if err != nil {
		return err
	}
	buffer := make([]byte, r.chunkSize)
	chunks, err := r.neededChunks(buffer)
	if err != nil {
		return err
	}
	return r.collect(chunks, buffer)
}

// readChunk returns the bytes of the chunk that starts at a position.
func (r *reader) readChunk(start int64, buffer []byte) ([]byte, error) {
	n, err := r.ReadAt(buffer, start)
	if err != nil && err != io.EOF {
		return nil, err
	}
	return buffer[:n], nil
}

// A usedChunk is a chunk, and the highest number of its frames.
type usedChunk struct {
	start int64
	last  uint64
}

// neededChunks reads all chunks, and returns those with a frame from the oldest needed one on, in the order of writing.
func (r *reader) neededChunks(buffer []byte) (chunks []usedChunk, _ error) {
	var firstOfPartial uint64 // the first frame of a chunk that the file has only in part
	for start := int64(0); start < r.size; start += int64(r.chunkSize) {
		b, err := r.readChunk(start, buffer)
		if err != nil {
			return nil, err
		}
		c := usedChunk{start: start}
		for f := range frames(b, r.salt) {
			if len(b) < r.chunkSize && c.last == 0 {
				firstOfPartial = f.number
			}
			c.last = max(c.last, f.number)
			r.synced = max(r.synced, f.synced)
			r.oldest = max(r.oldest, f.oldest)
		}
		r.newest = max(r.newest, c.last)
		chunks = append(chunks, c)
	}
	// The sync of a frame covers its whole chunk. An older frame may be left from before the file was trimmed.
	if max(r.oldest, 1) <= firstOfPartial && firstOfPartial <= r.synced {
		r.foundCorrupt(fmt.Errorf("it is truncated at byte %d, and therefore %w", r.size, errCorrupt))
	}
	chunks = slices.DeleteFunc(chunks, func(c usedChunk) bool { return c.last < max(r.oldest, 1) })
	slices.SortFunc(chunks, func(a, b usedChunk) int { return cmp.Compare(a.last, b.last) })
	return chunks, nil
}

// collect lists the entries of the needed frames, up to the first torn one.
func (r *reader) collect(chunks []usedChunk, buffer []byte) error {
	expected := r.oldest
	for _, c := range chunks {
		b, err := r.readChunk(c.start, buffer)
		if err != nil {
			return err
		}
		for f := range frames(b, r.salt) {
			if f.number < expected {
				continue // it is left from an earlier use of the chunk
			}
			position := c.start + int64(f.position)
			followsGap := f.number > expected
			if followsGap && expected <= r.synced {
				r.foundCorrupt(fmt.Errorf("frames %d to %d, which precede byte %d, are missing or %w",
					expected, min(f.number-1, r.synced), position-frameHeaderSize, errCorrupt))
			}
			if followsGap && f.number-1 > r.synced {
				return nil // the frame before this one is torn, so their group was not acknowledged
			}
			r.add(f.entries, position)
			expected = f.number + 1
		}
	}
	return nil
}

// add lists the entries of a frame, which start at a position of the file.
func (r *reader) add(entries []byte, position int64) {
	for len(entries) > 0 {
		e, size, err := parseEntry(entries)
		switch {
		case err != nil:
			r.foundCorrupt(fmt.Errorf("byte %d: %w", position, err))
			return
		case e.kind == kindVoid:
			delete(r.logs, e.partition)
		default:
			r.logs[e.partition] = append(r.logs[e.partition], extent{uint32(position), uint32(size)})
		}
		entries = entries[size:]
		position += int64(size)
	}
}

func (r *reader) foundCorrupt(err error) { r.corruption = cmp.Or(r.corruption, err) }

// entryAt reads an entry that collect has listed. Its batches are in the buffer.
func (r *reader) entryAt(at extent, buffer *[]byte) (entry, error) {
	*buffer = slices.Grow((*buffer)[:0], int(at.size))[:at.size]
	if _, err := r.ReadAt(*buffer, int64(at.position)); err != nil {
		return entry{}, err
	}
	e, _, err := parseEntry(*buffer)
	if err != nil {
		return entry{}, fmt.Errorf("%s has changed while it was read: byte %d: %w", r.Name(), at.position, err)
	}
	return e, nil
}

// A Version identifies the content of a journal. It changes with each frame.
type Version struct {
	salt   [8]byte
	newest uint64
}

// ReadVersion lets a program that takes no lock find out whether a broker has written to the journal in the meantime.
func ReadVersion(fsys vfs.FS, dir string) (Version, error) {
	r, err := openReader(fsys, dir)
	if r == nil {
		return Version{}, err
	}
	return Version{r.salt, r.newest}, r.Close()
}
