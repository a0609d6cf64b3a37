package replica

import (
	"testing"

	"github.com/gregor-kafka/gregor/internal/extension/bestlog"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
)

func TestLogPosition(t *testing.T) {
	f := func(name string, start int64, epochs []checkpoint.EpochEntry, want bestlog.Position, corrupt ...[2]int64) {
		t.Helper()
		var ranges []commitlog.Quarantined
		for _, r := range corrupt {
			ranges = append(ranges, commitlog.Quarantined{First: r[0], End: r[1]})
		}
		if got := logPosition(&commitlog.Offsets{LogStart: start, End: 100}, epochs, ranges, false); got != want {
			t.Errorf("%s: got %+v, want %+v", name, got, want)
		}
	}
	epochs := []checkpoint.EpochEntry{{Epoch: 1}, {Epoch: 2, StartOffset: 50}, {Epoch: 3, StartOffset: 100}}
	f("last epoch has no record", 0, epochs, bestlog.Position{Epoch: 2, EpochStart: 50, End: 100})
	f("format without epochs", 0, nil, bestlog.Position{Epoch: -1, End: 100})
	f("emptied by retention", 100, epochs[2:], bestlog.Position{Epoch: 3, EpochStart: 100, End: 100})
	f("recreated", 100, nil, bestlog.Position{Epoch: -1})
	f("all records lost", 0, epochs, bestlog.Position{Epoch: -1, HighWatermark: 100, Damaged: true}, [2]int64{0, 100})
	f("hole and lost tail", 0, epochs, bestlog.Position{Epoch: 1, End: 40, HighWatermark: 100, Corrupt: 10, CorruptStart: 10, CorruptEnd: 20, Damaged: true},
		[2]int64{10, 20}, [2]int64{40, 60}, [2]int64{60, 100})
}
