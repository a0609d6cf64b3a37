package wire

import "sync"

// readBufferSize is the size of a connection's read buffer, and so also of the largest frame that is handled in place.
const readBufferSize = 64 << 10

// bufferClasses are the capacities of pooled buffers. ordinaryMax fits a request with a 1 MB batch, which is the
// default limit of most clients.
var bufferClasses = [...]int{4 << 10, 16 << 10, readBufferSize, smallMax, ordinaryMax, 4 << 20}

var bufferPools [len(bufferClasses)]sync.Pool

// A buffer has one owner at a time.
type buffer struct{ b []byte }

// getBuffer returns a buffer whose capacity is at least n and whose length is 0.
func getBuffer(n int) *buffer {
	for i, size := range bufferClasses {
		if n <= size {
			if b, ok := bufferPools[i].Get().(*buffer); ok {
				return b
			}
			return &buffer{make([]byte, 0, size)}
		}
	}
	return &buffer{make([]byte, 0, n)}
}

// classOf returns the capacity that getBuffer allocates for n bytes.
func classOf(n int) int {
	for _, size := range bufferClasses {
		if n <= size {
			return size
		}
	}
	return n
}

// putBuffer returns b to the pool of the largest class that its capacity covers. A buffer larger than every class is
// left to the garbage collector.
func putBuffer(b *buffer) {
	size := cap(b.b)
	if size > bufferClasses[len(bufferClasses)-1] {
		return
	}
	for i := len(bufferClasses) - 1; i >= 0; i-- {
		if size >= bufferClasses[i] {
			b.b = b.b[:0]
			bufferPools[i].Put(b)
			return
		}
	}
}
