package diskqueue

import (
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/pagecache"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

func TestWriteBackOfBursts(t *testing.T) {
	// f completes two steps at a time, and compares how many are waiting afterwards.
	f := func(heap int64, want ...int64) {
		bubble.Test(t, func(t *testing.T) {
			q, first := hostFile(t)
			defer first.Close()
			second := create(t, q.FS(), first.Name()+"2").(*file)
			defer second.Close()
			q.limits = limitsFor(Resources{Heap: heap}, 1)
			q.writing = func(pagecache.File, int64, int64) bool { return false }
			var got []int64
			var end int64
			write := func(segment *file) {
				segment.scheduleWriteBack(end, end+2*writeBackStep)
				end += 2 * writeBackStep
				synctest.Wait()
				got = append(got, (end-q.Stats().WrittenBack)/writeBackStep)
			}
			for range 5 {
				write(first)
				time.Sleep(burstTime / 2)
			}
			write(second) // a roll starts no burst
			time.Sleep(burstTime)
			write(second) // a pause does
			if !slices.Equal(got, want) {
				t.Errorf("heap limit %d: got %v waiting steps, want %v", heap, got, want)
			}
			began := time.Now()
			q.Wait()
			if time.Since(began) > 0 {
				t.Error("shutdown waited until a step was due")
			}
		})
	}
	f(0, 2, 4, 4, 2, 0, 0, 2)
	f(100<<20, 1, 1, 1, 1, 0, 0, 1)
}

func TestWriteBackWaitsForTheDisk(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		q, f := hostFile(t)
		defer f.Close()
		defer q.Wait() // it returns although the disk hangs
		var started, onDisk atomic.Int64
		q.writeBack = func(pagecache.File, int64, int64) { started.Add(1) }
		q.writing = func(_ pagecache.File, position, _ int64) bool { return position >= onDisk.Load() }
		f.scheduleWriteBack(0, 10*writeBackStep)
		time.Sleep(burstTime)
		for done := range int64(3) {
			onDisk.Store(done * writeBackStep)
			time.Sleep(10 * stepPollInterval)
			if got := started.Load(); got != done+1 {
				t.Errorf("with %d steps on the disk, %d have started, want %d", done, got, done+1)
			}
		}
	})
}
