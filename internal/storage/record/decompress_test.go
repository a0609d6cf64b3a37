package record

import (
	"bytes"
	"compress/gzip"
	"io"
	"slices"
	"testing"
)

// A batch of an ordinary size takes nothing from the budget, whose lock all partitions share. The largest size here is half
// of the free 1 MiB, because the zstd streams of encodings have blocks of 64 KiB, which count as 128 KiB.
func TestOrdinaryBatchesBypassTheBudget(t *testing.T) {
	for _, count := range []int{1, 16, 256, 512} {
		for name, b := range encodings(t, plain(BuilderOptions{}, count, 1000)) {
			l := lease{budget: newBudget(DefaultDecompressionMemory)}
			var r Reader
			r.open(b, &readOptions{lease: &l})
			var charged int64
			for r.Next() {
				charged = max(charged, l.charged)
			}
			if r.Err() != nil || charged != 0 {
				t.Errorf("%s, %d records: got %d bytes from the budget and error %v, want neither", name, count, charged, r.Err())
			}
			r.Close()
		}
	}
}

// FuzzGzip compares the gzip decoder with that of the standard library, so that it accepts nothing that consumers reject.
func FuzzGzip(f *testing.F) {
	const limit = 1 << 20
	member := plain(BuilderOptions{Codec: Gzip}, 20, 100)[HeaderSize:]
	f.Add([]byte(slices.Concat(member, member)))
	for i := range member {
		flipped := bytes.Clone(member)
		flipped[i] ^= 1 << (i % 8)
		f.Add(flipped)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		got, err := Decompress(data, Gzip, limit)
		if err != nil {
			return
		}
		r, err := gzip.NewReader(bytes.NewReader(data))
		if err != nil {
			t.Fatalf("got no error, want %v", err)
		}
		want, err := io.ReadAll(r)
		if err != nil && err != gzip.ErrHeader || !bytes.Equal(got, want) { // ErrHeader is for trailing bytes
			t.Fatalf("got %d bytes, want %d bytes and error %v", len(got), len(want), err)
		}
	})
}
