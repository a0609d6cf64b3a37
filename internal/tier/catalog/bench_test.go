package catalog

import (
	"fmt"
	"runtime"
	"testing"

	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/vfs"
)

// manySegments returns consecutive segments of 100 offsets each.
func manySegments(p remote.Partition, count int) []remote.Segment {
	list := make([]remote.Segment, count)
	for i := range list {
		list[i] = segmentOf(i, int64(i)*100, int64(i)*100+99)
		list[i].Partition = p
	}
	return list
}

func heapBytes() float64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return float64(m.HeapAlloc)
}

// BenchmarkStartup measures the time until a million segments are ready, and the heap that they then need.
func BenchmarkStartup(b *testing.B) {
	const segments = 1_000_000
	for _, partitions := range []int32{1, 1000} {
		b.Run(fmt.Sprint("partitions=", partitions), func(b *testing.B) {
			l, mem := newFakeLog(50), vfs.NewMem()
			c := run(b, l, 50, mem)
			for i := range partitions {
				must(b, c.AddFinished(b.Context(), manySegments(orders(i), segments/int(partitions))...))
			}
			c.stop()
			for _, from := range []struct {
				name string
				fs   vfs.FS
			}{{"snapshot", mem}, {"topic", nil}} {
				b.Run(from.name, func(b *testing.B) {
					for range b.N {
						b.StopTimer()
						before := heapBytes()
						b.StartTimer()
						c, total := run(b, l, 50, from.fs), 0
						for i := range partitions {
							total += viewOf(b, c.Catalog, orders(i)).Len()
						}
						b.StopTimer()
						if total != segments {
							b.Fatalf("%d segments", total)
						}
						b.ReportMetric((heapBytes()-before)/segments, "B/segment")
						c.stop()
					}
				})
			}
		})
	}
}

// BenchmarkPartition shows that lookups and updates take about as long with a million segments as with a thousand.
func BenchmarkPartition(b *testing.B) {
	for _, count := range []int{1000, 1_000_000} {
		b.Run(fmt.Sprint("segments=", count), func(b *testing.B) {
			c, list := NewMemory(), manySegments(orders(0), count)
			must(b, c.AddFinished(b.Context(), list...))
			v, h := viewOf(b, c, orders(0)), LogEpochs{epochs(0, 0), int64(count) * 100}
			b.Run("lookup", func(b *testing.B) {
				for i := 0; b.Loop(); i++ {
					if _, found := v.Find(0, list[i*7919%count].End); !found || v.TieredEnd(h) != h.End-1 {
						b.Fatal("wrong result")
					}
				}
			})
			b.Run("update", func(b *testing.B) {
				for i := 0; b.Loop(); i++ {
					must(b, c.Update(b.Context(), &list[i*7919%count], remote.CopyFinished))
				}
			})
		})
	}
}
