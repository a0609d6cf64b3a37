package replica

import (
	"testing"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
)

func TestEndBeforeEpoch(t *testing.T) {
	f := func(epochs []checkpoint.EpochEntry, epoch int32, want int64) {
		t.Helper()
		if got := endBefore(epochs, epoch, 30); got != want {
			t.Errorf("%v before epoch %d: got %d, want %d", epochs, epoch, got, want)
		}
	}
	epochs := []checkpoint.EpochEntry{{Epoch: 2, StartOffset: 10}, {Epoch: 4, StartOffset: 20}}
	f(nil, 2, -1)
	f(epochs, 1, -1)
	f(epochs, 2, -1)
	f(epochs, 3, 20)
	f(epochs, 4, 20)
	f(epochs, 5, 30)
}
