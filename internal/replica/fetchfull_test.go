package replica

import (
	"fmt"
	"testing"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/vfs"
)

// Partitions that no longer fit in a response cost no read, even if a few bytes of it are left.
func TestFullResponseReadsNoMore(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		fsys, one := vfs.NewMem(), []int32{testNode}
		b := openTestManager(t, fsys, nil)
		var parts []*FetchPartition
		for i := range byte(20) {
			name := fmt.Sprint("t", i)
			b.create(name, i+1, testNode, one, one)
			mustAppend(t, b.partition(name), "a")
			parts = append(parts, &FetchPartition{Name: []byte(name), LeaderEpoch: NoEpoch, LastFetchedEpoch: -1, MaxBytes: 1000})
		}
		size := int(b.partition("t0").log.Load().Size())
		f := func(maxBytes, want int) {
			t.Helper()
			reads := 0
			fsys.SetHook(func(op vfs.Op) error {
				if op.Kind == vfs.OpRead {
					reads++
				}
				return nil
			})
			defer fsys.SetHook(nil)
			err := b.Fetch(t.Context(), &FetchRequest{MinBytes: 1, MaxBytes: maxBytes, Output: new(flushes)}, parts)
			defer Release(parts)
			if err != nil || reads != want || parts[1].Result.Read.Slice.Size() != size || parts[19].Result.Read.Offsets.End != 1 {
				t.Errorf("%d bytes: got %d reads, %v, want %d, two batches and all offsets", maxBytes, reads, err, want)
			}
		}
		f(2*size, 2)
		f(3*size-1, 2+misfitsMax)
	})
}
