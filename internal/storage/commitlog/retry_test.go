package commitlog

import (
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/vfs"
)

// restartedWith returns a log that has restarted cleanly after it got these batches.
func restartedWith(t *testing.T, segmentBytes int, batches ...[]byte) *Log {
	t.Helper()
	o := testOptions(vfs.NewMem())
	o.Config.SegmentBytes = segmentBytes
	l, err := Open(o)
	must(t, err)
	for _, b := range batches {
		_, err := l.AppendAsLeader(b, 0, AppendOptions{Origin: record.Coordinator}) // accepts any sequence
		must(t, err)
	}
	o.Clean, o.RecoveryPoint = true, l.Offsets().End
	must(t, l.Close())
	return openLog(t, o)
}

func sequenced(t *testing.T, id int64, epoch int16, sequence int32) []byte {
	return spec{tag: "a", producer: &record.Producer{ID: id, Epoch: epoch, BaseSequence: sequence & math.MaxInt32}}.build(t)
}

func wantRetryOf(t *testing.T, l *Log, set []byte, offset int64) {
	t.Helper()
	if info, err := l.AppendAsLeader(set, 0, AppendOptions{}); err != nil || !info.Duplicate || info.FirstOffset != offset {
		t.Errorf("got %+v and %v, want a duplicate of offset %d", info, err, offset)
	}
}

func wantOutOfOrder(t *testing.T, l *Log, set []byte) {
	t.Helper()
	if info, err := l.AppendAsLeader(set, 0, AppendOptions{}); !errors.Is(err, ErrOutOfOrderSequence) {
		t.Errorf("got %+v and %v, want %v", info, err, ErrOutOfOrderSequence)
	}
}

func TestFiveRetriesAreDetectedAfterRestart(t *testing.T) {
	for _, segmentBytes := range []int{200, 1 << 20} {
		for _, first := range []int32{0, math.MaxInt32 - 3} {
			t.Run(fmt.Sprint(segmentBytes, "/", first), func(t *testing.T) {
				var batches [][]byte
				for i := range int32(6) {
					batches = append(batches, sequenced(t, 7, 0, first+i), sequenced(t, 8, 0, first+i))
				}
				l := restartedWith(t, segmentBytes, batches...)
				mustAppend(t, l, sequenced(t, 8, 0, first+6))
				for i := int32(1); i < 6; i++ {
					wantRetryOf(t, l, sequenced(t, 7, 0, first+i), int64(2*i))
					wantRetryOf(t, l, sequenced(t, 8, 0, first+i+1), min(int64(2*i+3), 12))
				}
				wantOutOfOrder(t, l, sequenced(t, 7, 0, first))
				wantOutOfOrder(t, l, sequenced(t, 7, 0, first+7))
				wantOutOfOrder(t, l, sequenced(t, 8, 0, first+1))
			})
		}
	}
}

func TestUnrelatedBatchesAreNotRetriesAfterRestart(t *testing.T) {
	l := restartedWith(t, 1<<20, sequenced(t, 7, 0, 1), sequenced(t, 7, 0, 0), sequenced(t, 8, 0, 0), sequenced(t, 8, 1, 1))
	wantOutOfOrder(t, l, sequenced(t, 8, 1, 0))
	if info := mustAppend(t, l, sequenced(t, 7, 0, 1)); info.Duplicate {
		t.Errorf("a sequence that the producer used again was taken for a retry: %+v", info)
	}
}

// All batches have the same timestamp, so the search by timestamp begins at the start of the log.
func TestSearchForRetriesIsLimited(t *testing.T) {
	for _, segmentBytes := range []int{5 << 20, 1 << 30} {
		var batches [][]byte
		for sequence, megabytes := range []int{17, 17, 15} {
			for range 2 * megabytes {
				batches = append(batches, spec{tag: strings.Repeat("x", 1<<19)}.build(t))
			}
			batches = append(batches, sequenced(t, 7, 0, int32(sequence)))
		}
		l := restartedWith(t, segmentBytes, batches...)
		wantRetryOf(t, l, sequenced(t, 7, 0, 1), 69)
		if info, err := l.AppendAsLeader(sequenced(t, 7, 0, 0), 0, AppendOptions{}); !errors.Is(err, ErrUnknownRetry) {
			t.Errorf("got %+v and %v, want %v", info, err, ErrUnknownRetry)
		}
	}
}

func TestSearchForRetriesPassesCorruption(t *testing.T) {
	mem := vfs.NewMem()
	o := threeSegments(t, mem)
	o.HighWatermark, o.Clean = 6, true
	overwrite(t, mem, logName(2), 70, []byte("x"))
	l, err := Open(o)
	must(t, err)
	defer l.Abandon()
	wantRetryOf(t, l, sequenced(t, 7, 0, 3), 3)
	if info, err := l.AppendAsLeader(sequenced(t, 7, 0, 2), 0, AppendOptions{}); err == nil {
		t.Errorf("the retry of a corrupt batch was acknowledged: %+v", info)
	}
}
