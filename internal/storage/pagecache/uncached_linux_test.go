package pagecache

import (
	"bytes"
	"crypto/rand"
	"io"
	"os"
	"path/filepath"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"
)

type descriptorFile struct{ *os.File }

func (f descriptorFile) Fd() (uintptr, bool) { return f.File.Fd(), true }

// cachedPages returns the number of pages of f that are in the page cache.
func cachedPages(t *testing.T, f *os.File, size int) int {
	t.Helper()
	mapped, err := unix.Mmap(int(f.Fd()), 0, size, unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Munmap(mapped)
	pages := make([]byte, size/os.Getpagesize()+1)
	_, _, errno := unix.Syscall(unix.SYS_MINCORE, uintptr(unsafe.Pointer(&mapped[0])), uintptr(size), uintptr(unsafe.Pointer(&pages[0])))
	if errno != 0 {
		t.Fatal(errno)
	}
	return bytes.Count(pages, []byte{1})
}

func TestUncachedLeavesTheCacheUnchanged(t *testing.T) {
	want := make([]byte, 6<<20+123)
	rand.Read(want)
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, want, 0o644); err != nil {
		t.Fatal(err)
	}
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if err := f.Sync(); err != nil {
		t.Fatal(err)
	}
	Evict(descriptorFile{f}, 2<<20, 0)
	before := cachedPages(t, f, len(want))
	r := Uncached(descriptorFile{f}, int64(len(want)))
	got, err := io.ReadAll(io.NewSectionReader(r, 7, 1<<30))
	if err != nil || !bytes.Equal(got, want[7:]) {
		t.Fatalf("read %d bytes, %v; want the last %d bytes of the file", len(got), err, len(want)-7)
	}
	if _, direct := r.(*directReader); !direct {
		t.Skip("the file system has no direct I/O")
	}
	after := cachedPages(t, f, len(want))
	t.Logf("cached pages: %d before, %d after", before, after)
	if after > before || after < before/2 { // memory pressure may take some
		t.Error("the reads have changed the page cache")
	}
}
