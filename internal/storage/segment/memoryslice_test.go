package segment

import (
	"bytes"
	"io"
	"slices"
	"testing"
)

func TestMemorySlice(t *testing.T) {
	const all = "abcdefghi"
	for from := range len(all) {
		for size := range len(all) - from + 1 {
			released := 0
			sl := MemorySlice(BatchPosition{Position: 100}, [][]byte{[]byte("ab"), []byte("c"), []byte("defghi")}, func() { released++ })
			sl = SliceFrom(sl, BatchPosition{Position: int64(100 + from)}).Cut(size)
			want, buf := all[from:from+size], make([]byte, 20)
			if n, err := sl.ReadAt(buf, 0); string(buf[:n]) != want || err != io.EOF {
				t.Errorf("ReadAt returned %q, %v; want %q", buf[:n], err, want)
			}
			if got := bytes.Join(slices.Collect(SlicePieces(sl)), nil); string(got) != want {
				t.Errorf("got pieces %q, want %q", got, want)
			}
			if _, ok := sl.Fd(); ok || !SliceInMemory(sl) {
				t.Error("the slice claims to have a file")
			}
			sl.Release()
			if released != 1 {
				t.Errorf("released %d times", released)
			}
		}
	}
}
