//go:build linux

package slowdisk

import (
	"bytes"
	"math/rand/v2"
	"testing"
	"time"
)

// TestFileAgainstSlice applies the same writes and truncations to a file with initial contents and to a slice.
func TestFileAgainstSlice(t *testing.T) {
	for seed := range byte(200) {
		source := rand.NewChaCha8([32]byte{seed})
		r := rand.New(source)
		random := func(limit int) []byte {
			b := make([]byte, 1+r.IntN(limit))
			source.Read(b)
			return b
		}
		d, model := New(""), random(6*pageSize)
		if err := d.Put("f", bytes.NewReader(bytes.Clone(model)), time.Now()); err != nil {
			t.Fatal(err)
		}
		f := d.root.children["f"]
		resize := func(size int) { model = append(model, make([]byte, size)...)[:size] }
		for step := range 10 {
			position, b := r.IntN(6*pageSize), random(2*pageSize)
			if r.IntN(3) == 0 {
				f.truncate(int64(position))
				resize(position)
			} else {
				if err := f.write(b, int64(position)); err != nil {
					t.Fatal(err)
				}
				resize(max(len(model), position+len(b)))
				copy(model[position:], b)
			}
			position, b = r.IntN(len(model)+100), random(8*pageSize)
			got, err := f.read(b, int64(position))
			want := model[min(position, len(model)):min(position+len(b), len(model))]
			if err != nil || !bytes.Equal(got, want) || d.Size("f") != int64(len(model)) {
				t.Fatalf("seed %d, step %d: the file differs from the slice after position %d (error %v)", seed, step, position, err)
			}
		}
	}
}
