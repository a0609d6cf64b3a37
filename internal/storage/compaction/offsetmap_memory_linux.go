package compaction

import (
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/gregor-kafka/gregor/internal/support/memlimit"
)

// A memory is a buffer outside the Go heap. It costs the garbage collector nothing, its pages are allocated on first
// use, and free returns them to the operating system immediately.
type memory []byte

// allocate returns size zeroed bytes, in huge pages if the kernel supports them.
func allocate(size int) (memory, error) {
	m, err := unix.Mmap(-1, 0, size, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE)
	if err != nil {
		return nil, err
	}
	_ = unix.Madvise(m, unix.MADV_HUGEPAGE) // only an optimization
	memlimit.AddOffHeap(int64(size))
	return m, nil
}

func (m memory) free() {
	if m != nil {
		_ = unix.Munmap(m) // fails only for memory that is not mapped
		memlimit.AddOffHeap(-int64(len(m)))
	}
}

// slotsOf reinterprets m as n slots.
func slotsOf(m memory, n int) []slot { return unsafe.Slice((*slot)(unsafe.Pointer(&m[0])), n) }

func versionsOf(m memory, n int) []int64 { return unsafe.Slice((*int64)(unsafe.Pointer(&m[0])), n) }
