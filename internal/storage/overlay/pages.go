package overlay

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/vfs"
)

const pageSize = 16 << 10

// A page holds pageSize bytes of a file. The lock of the file guards it.
type page struct {
	data     []byte   // in memory; the bytes after it are zero
	file     vfs.File // if not nil, the page is there instead
	position int64    // in file
}

// A pageStore holds the pages of all files.
type pageStore struct {
	memoryMax int64
	fs        vfs.FS
	dir       string

	mu struct {
		sync.Mutex
		memory int64    // the sum of the capacities of page.data; Invariant: memory <= memoryMax
		file   vfs.File // nil until a page does not fit into memory
		size   int64    // of file
		unused []int64  // positions in file
	}
}

func (s *pageStore) read(p *page, b []byte, at int) error {
	if p.file != nil {
		_, err := p.file.ReadAt(b, p.position+int64(at))
		return err
	}
	clear(b[copy(b, p.data[min(at, len(p.data)):]):])
	return nil
}

func (s *pageStore) write(p *page, b []byte, at int) error {
	end := at + len(b)
	if p.file == nil && end > cap(p.data) {
		if err := s.grow(p, min(pageSize, max(end, 2*cap(p.data)))); err != nil {
			return fmt.Errorf("the changes exceed %d bytes of memory, and a temporary file in %s failed: %w", s.memoryMax, s.dir, err)
		}
	}
	if p.file != nil {
		_, err := p.file.WriteAt(b, p.position+int64(at))
		return err
	}
	p.data = p.data[:max(end, len(p.data))]
	copy(p.data[at:], b)
	return nil
}

// clearFrom sets the bytes of a page from at on to zero.
func (s *pageStore) clearFrom(p *page, at int) error {
	if p.file != nil {
		return s.write(p, make([]byte, pageSize-at), at)
	}
	clear(p.data[min(at, len(p.data)):])
	return nil
}

// grow gives a page in memory a larger capacity, or moves it to the file.
func (s *pageStore) grow(p *page, capacity int) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if more := int64(capacity - cap(p.data)); s.mu.memory+more <= s.memoryMax {
		s.mu.memory += more
		p.data = append(make([]byte, 0, capacity), p.data...)
		return nil
	}
	if err := s.openLocked(); err != nil {
		return err
	}
	if len(s.mu.unused) == 0 {
		s.mu.unused = append(s.mu.unused, s.mu.size)
		s.mu.size += pageSize
	}
	last, whole := len(s.mu.unused)-1, make([]byte, pageSize)
	copy(whole, p.data)
	if _, err := s.mu.file.WriteAt(whole, s.mu.unused[last]); err != nil {
		return err
	}
	s.mu.memory -= int64(cap(p.data))
	*p, s.mu.unused = page{file: s.mu.file, position: s.mu.unused[last]}, s.mu.unused[:last]
	return nil
}

// openLocked creates the temporary file if there is none. It has no name afterwards, so not even a crash leaves it behind.
func (s *pageStore) openLocked() error {
	if s.mu.file != nil {
		return nil
	}
	path := filepath.Join(s.dir, fmt.Sprintf("gregor-overlay-%x", time.Now().UnixNano()))
	f, err := s.fs.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	if err := s.fs.Remove(path); err != nil {
		return errors.Join(err, f.Close())
	}
	s.mu.file = f
	return nil
}

func (s *pageStore) free(p *page) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.memory -= int64(cap(p.data))
	if p.file != nil {
		s.mu.unused = append(s.mu.unused, p.position)
	}
}

// space returns the room for pages, in memory and in the temporary directory together.
func (s *pageStore) space() (total, free int64) {
	total, free, _ = s.fs.Space(s.dir) // without that directory there is only the memory
	s.mu.Lock()
	defer s.mu.Unlock()
	return total + s.memoryMax, free + s.memoryMax - s.mu.memory
}

func (s *pageStore) close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.file == nil {
		return nil
	}
	return s.mu.file.Close()
}
