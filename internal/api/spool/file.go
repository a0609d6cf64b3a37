package spool

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/support/memlimit"
	"github.com/gregor-kafka/gregor/internal/support/scratch"
	"github.com/gregor-kafka/gregor/vfs"
)

// A Spool creates the files of a broker. Its methods may be called concurrently.
type Spool struct {
	FS     vfs.FS
	Dirs   func() []string // the log directories that can take new records now
	SetMax func() int64    // returns the size of the largest record set that may be loaded

	created atomic.Uint64
	buffers scratch.Pool[byte]
}

// ErrTooLarge is the error of Load for a record set that is larger than Spool.SetMax.
var ErrTooLarge = errors.New("the record set does not fit into memory")

var errNoDir = errors.New("no log directory can take new records")

const (
	writeSize = 256 << 10
	// loadsMin lets appends that wait for a sync overlap, even if their record sets are small.
	loadsMin = 1 << 20
)

// A File has the record sets of one request.
type File struct {
	spool *Spool
	file  vfs.File // nil if it could not be created
	named bool     // Close must remove it
	err   error    // the first failure to create or write it

	writer  *bufio.Writer // nil after finish
	size    int64         // including what writer holds
	written int64
	largest int64

	loads memlimit.Budget
}

// newFile takes the directories in turn. The file loses its name at once, so that a crash leaves nothing behind.
func (s *Spool) newFile() *File {
	f := &File{spool: s}
	f.writer = bufio.NewWriterSize(sink{f}, writeSize)
	dirs := s.Dirs()
	if len(dirs) == 0 {
		f.err = errNoDir
		return f
	}
	number := s.created.Add(1)
	name := strings.Replace(checkpoint.SpoolFiles, "*", fmt.Sprint("gregor-", number), 1)
	path := filepath.Join(dirs[number%uint64(len(dirs))], name)
	f.file, f.err = s.FS.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o600)
	if f.err != nil {
		f.file = nil
		return f
	}
	f.named = s.FS.Remove(path) != nil // Windows may refuse
	return f
}

// A sink writes to a File. It never fails, because the rest of the request must be read in any case.
type sink struct{ *File }

func (s sink) Write(p []byte) (int, error) {
	if s.err == nil {
		_, s.err = s.file.WriteAt(p, s.written)
	}
	s.written += int64(len(p))
	return len(p), nil
}

// add stores a record set of size bytes, of which head has been read, and returns its offset. An error comes from rest.
func (f *File) add(head []byte, rest io.Reader, size int) (offset int64, err error) {
	to := io.Discard
	offset = f.size
	if int64(size) <= f.spool.SetMax() {
		to = f.writer
		f.size += int64(size)
		f.largest = max(f.largest, int64(size))
	}
	_, _ = to.Write(head) // neither can fail
	_, err = io.CopyN(to, rest, int64(size-len(head)))
	return offset, err
}

func (f *File) finish() {
	_ = f.writer.Flush() // the sink keeps the error
	f.writer = nil
	f.loads.SetSize(max(f.largest, loadsMin))
}

// Memory returns how much the loaded record sets can take together. A recycled buffer is up to twice as large as needed.
func (f *File) Memory() int64 { return 2 * f.loads.Size() }

// Load returns a record set, which the caller must pass to Unload. Concurrent calls wait for each other to stay within Memory.
func (f *File) Load(ctx context.Context, s Stub) ([]byte, error) {
	size := int64(s.Size())
	if size > f.spool.SetMax() {
		return nil, ErrTooLarge
	}
	if f.err != nil {
		return nil, f.err
	}
	if err := f.loads.Acquire(ctx, size); err != nil {
		return nil, err
	}
	set := f.spool.buffers.Get(int(size))
	if n, err := f.file.ReadAt(set, s.offset()); n < len(set) {
		f.Unload(set)
		return nil, err
	}
	return set, nil
}

// Unload releases a result of Load.
func (f *File) Unload(set []byte) {
	size := int64(len(set))
	f.spool.buffers.Put(set)
	f.loads.Release(size)
}

// Close deletes the file.
func (f *File) Close() error {
	if f.file == nil {
		return nil
	}
	err := f.file.Close()
	if f.named {
		err = errors.Join(err, f.spool.FS.Remove(f.file.Name()))
	}
	return err
}

// A Stub stands for a record set in the outline. It has the header of the first batch, and then the set's offset and size.
type Stub []byte

const locationSize = 4 + 4

func appendLocation(b []byte, offset int64, size int) []byte {
	b = binary.BigEndian.AppendUint32(b, uint32(offset)) // a frame has less than 2 GiB
	return binary.BigEndian.AppendUint32(b, uint32(size))
}

// Head returns the beginning of the record set, up to the size of a batch header.
func (s Stub) Head() []byte { return s[:len(s)-locationSize] }

// Size returns the size of the record set.
func (s Stub) Size() int { return int(binary.BigEndian.Uint32(s[len(s)-4:])) }

func (s Stub) offset() int64 { return int64(binary.BigEndian.Uint32(s[len(s)-locationSize:])) }
