package commitlog

import (
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/storage/producer"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/vfs"
)

// restartOn closes a log cleanly, and opens it a little later on another broker.
func restartOn(b *smallBroker, fs vfs.FS, l *Log) *Log {
	must(b.t, l.Close())
	time.Sleep(time.Second)
	o := b.options(fs)
	o.Clean, o.RecoveryPoint, o.LogStartOffset = true, l.Offsets().End, l.Offsets().LogStart
	return openLog(b.t, o)
}

func TestRetryFarBeforeTheSnapshot(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		b, fs := newSmallBroker(t, 0), vfs.NewMem()
		l := openLog(t, b.options(fs))
		fill := func() {
			for range 40 {
				time.Sleep(time.Millisecond)
				mustAppend(t, l, spec{timestamp: agoMs(0), size: 500_000}.build(t))
			}
			must(t, l.Roll())
		}
		var sets [][]byte
		var offsets []int64
		for sequence := range int32(3) {
			fill()
			sets = append(sets, batchNow(t, 7, sequence))
			offsets = append(offsets, wantSent(t, l, sets[sequence], nil).FirstOffset)
		}
		l = restartOn(b, fs, l)
		for i, set := range sets {
			if info := wantSent(t, l, set, nil); !info.Duplicate || info.FirstOffset != offsets[i] {
				t.Errorf("batch %d: got %+v, want the offset %d", i, info, offsets[i])
			}
		}
	})
}

// Retention stands in for compaction here: the first copy is gone, so the broker cannot tell whether it was written.
func TestRetryWhoseCopyIsGoneAfterRestart(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		b, fs := newSmallBroker(t, 0), vfs.NewMem()
		l := openLog(t, b.options(fs))
		first := batchNow(t, 7, 0)
		wantSent(t, l, first, nil)
		must(t, l.Roll())
		wantSent(t, l, batchNow(t, 7, 1), nil)
		l.SetHighWatermark(2)
		must(t, l.IncrementLogStart(1))
		_, err := l.DeleteOldSegments(hold.Unchecked(), time.Now())
		must(t, err)

		l = restartOn(b, fs, l)
		wantSent(t, l, first, ErrUnknownRetry)
		wantSent(t, l, first, ErrUnknownRetry)
		wantSent(t, l, batchNow(t, 7, 5), ErrOutOfOrderSequence)
		time.Sleep(producer.IdleTime)
		wantSent(t, l, first, ErrOutOfOrderSequence)
	})
}

func TestRetryOfEvictedProducerAfterRestart(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		leader := newSmallBroker(t, 0).open()
		var sets [][]byte
		for id := range int64(5000) {
			time.Sleep(time.Millisecond)
			sets = append(sets, batchNow(t, id, 0))
			wantSent(t, leader, sets[id], nil)
		}
		fs := vfs.NewMem()
		l := openLog(t, newSmallBroker(t, 1000).options(fs))
		copyRest(t, leader, l, 0, func() {})

		l = restartOn(newSmallBroker(t, 0), fs, l)
		if l.NumProducers() > len(sets)/2 {
			t.Fatalf("the snapshot has %d producers, so too few were evicted", l.NumProducers())
		}
		for id := 0; id < len(sets); id += 97 {
			if info := wantSent(t, l, sets[id], nil); !info.Duplicate || info.FirstOffset != int64(id) {
				t.Fatalf("the retry of producer %d: got %+v", id, info)
			}
		}
		late := spec{timestamp: agoMs(2 * time.Second), producer: &record.Producer{ID: 9000}}.build(t)
		if wantSent(t, l, late, nil).Duplicate {
			t.Error("a new producer's batch from before the restart was taken for a retry")
		}
	})
}
