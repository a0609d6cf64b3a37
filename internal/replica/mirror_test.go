package replica

import (
	"slices"
	"testing"

	"github.com/gregor-kafka/gregor/internal/storage/record"
)

func TestStampEpochs(t *testing.T) {
	f := func(previous int32, source, want []int32) {
		t.Helper()
		var set []byte
		for i := range source {
			set = append(set, record.EndTxnMarker(record.EndTxn{BaseOffset: int64(i), LeaderEpoch: &source[i]})...)
		}
		stampEpochs(set, previous)
		var got []int32
		for b := range record.Batches(set) {
			if err := b.Verify(); err != nil {
				t.Error(err)
			}
			got = append(got, b.LeaderEpoch())
		}
		if !slices.Equal(got, want) {
			t.Errorf("epochs %v after %d: got %v, want %v", source, previous, got, want)
		}
	}
	f(2, []int32{2, 3, 7}, []int32{2, 3, 7})
	f(-1, []int32{-1, -1}, []int32{0, 0})
	f(4, []int32{0, 5, 1}, []int32{4, 5, 5})
}
