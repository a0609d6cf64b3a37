package share

import (
	"testing"

	"github.com/gregor-kafka/gregor/internal/coordinator/sharestate"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
)

func TestValidEnd(t *testing.T) {
	h := logEpochs{10, 100, []checkpoint.EpochEntry{{Epoch: 2, StartOffset: 10}, {Epoch: 5, StartOffset: 60}}}
	f := func(epoch int32, epochStart, end, want int64) {
		t.Helper()
		if got := h.validEnd(sharestate.LogEpoch{Known: epoch >= 0, Epoch: epoch, StartOffset: epochStart}, end); got != want {
			t.Errorf("got %d, want %d", got, want)
		}
	}
	f(2, 0, 60, 60)
	f(5, 60, 100, 100)
	f(1, 0, 7, 7)    // retention has deleted the epoch
	f(1, 0, 30, 10)  // and it was truncated
	f(2, 0, 80, 60)  // the log has grown again
	f(3, 20, 50, 20) // a second unclean election has brought back the first leader
	f(5, 60, 120, 100)
	f(-1, 0, 100, 100)
	f(-1, 0, 101, 60)
}

func TestTruncationKeepsEarlierAcknowledgements(t *testing.T) {
	s := truncated(sharestate.State{StartOffset: 1, Batches: []sharestate.Batch{{First: 3, Last: 8, State: acknowledged}, {First: 9, Last: 9}}}, 5)
	if s.StartOffset != 1 || s.DeliveryCompleteCount != 2 || len(s.Batches) != 1 || endOf(s) != 5 {
		t.Errorf("got %+v, want start offset 1, and offsets 3 and 4 acknowledged", s)
	}
}
