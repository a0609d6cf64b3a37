package segment

import (
	"fmt"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/gregor-kafka/gregor/internal/storage/diskqueue"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/vfs"
)

// reachableBytes returns the size of the heap without garbage and pooled buffers.
func reachableBytes() int64 {
	runtime.GC()
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// Readers hold no buffer while they wait for their first read, or for a later one.
func TestWaitingReadersHoldNoBuffer(t *testing.T) {
	const readers, threads = 400, 8
	f := func(hanging string, verify bool, batches int64, batchSize int) {
		t.Run(fmt.Sprint(hanging, verify, batches, batchSize), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				mem := newFS(t)
				s := create(t, mem, 0, smallConfig())
				for o := range batches {
					must(t, s.Append(batch(t, o, 1, t0+o, batchSize)))
				}
				must(t, s.Close())
				s = open(t, diskqueue.New(mem, []string{"/log"}, diskqueue.Resources{}).FS(), 0, smallConfig())
				_, err := s.NextOffset() // loads the indexes, because a wait for their mutex would block synctest.Wait
				must(t, err)
				if verify {
					s.EnableQuarantine(batches)
				}
				proceed := make(chan struct{})
				mem.SetHook(func(op vfs.Op) error {
					if op.Kind == vfs.OpRead && strings.HasSuffix(op.Name, hanging) {
						<-proceed
					}
					return nil
				})
				before, scansBefore := reachableBytes(), ScanMemory()
				var all sync.WaitGroup
				for range readers {
					all.Go(func() {
						sl, err := s.Read(1, 2*chunkSize, s.Size(), WholeFirst)
						if err != nil || sl.First().BaseOffset != 1 {
							t.Errorf("got %+v, %v, want the batch at offset 1", sl.First(), err)
						}
						sl.Release()
					})
				}
				limit := int64(readers*4<<10 + threads*max(batchSize, chunkSize))
				for round := range 3 {
					synctest.Wait()
					held := reachableBytes() - before
					if held > limit {
						t.Errorf("round %d: the readers hold %d bytes, want at most %d", round, held, limit)
					}
					for range readers / 3 {
						proceed <- struct{}{}
					}
				}
				close(proceed)
				all.Wait()
				if ScanMemory() != scansBefore || len(s.CorruptRanges()) > 0 {
					t.Errorf("%d bytes were not freed; corrupt ranges: %v", ScanMemory()-scansBefore, s.CorruptRanges())
				}
			})
		})
	}
	f(".log", true, 50, 10_000)
	f(".log", true, 10, 300_000)
	f(".log", false, 50, 10_000)
	f(".index", false, 1000, 100)
}
