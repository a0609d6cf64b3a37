// Package scratch recycles the slices that a request needs while it is served.
//
// A collection of garbage visits every partition of the broker, so short-lived memory for each partition of a large request costs
// more than the request's own work. A recycled slice is at most twice as large as requested, and an unused one is freed within two
// collections. The caller reserves the memory as it would for a new slice.
package scratch

import (
	"math/bits"
	"sync"
	"unsafe"
)

// Slices of up to 1<<bitsMax bytes are recycled. Below sizeMin bytes, allocating is as cheap.
const sizeMin, bitsMax = 1 << 10, 22

// A Pool holds unused slices. Its zero value is ready for use, also by several goroutines.
type Pool[T any] struct {
	classes [bitsMax + 1]sync.Pool // by the logarithm of the capacity
}

func recycled[T any](n int) bool {
	size := uint64(n) * uint64(unsafe.Sizeof(*new(T)))
	return size >= sizeMin && size <= 1<<bitsMax
}

// Get returns a slice of n zero values. The caller must not use its capacity beyond n.
func (p *Pool[T]) Get(n int) []T {
	if !recycled[T](n) {
		return make([]T, n)
	}
	class := bits.Len(uint(n - 1))
	if s, ok := p.classes[class].Get().(*[]T); ok {
		return (*s)[:n]
	}
	return make([]T, n, 1<<class)
}

// Put recycles a slice that nothing uses anymore. Its length must cover all elements that were written. Calling Put is optional.
func (p *Pool[T]) Put(s []T) {
	if recycled[T](cap(s)) {
		clear(s)
		p.classes[bits.Len(uint(cap(s)))-1].Put(new(s))
	}
}
