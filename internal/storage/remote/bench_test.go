package remote

import (
	"context"
	"io"
	"sync"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	"github.com/gregor-kafka/gregor/vfs"
)

// distantStore delays each Get.
type distantStore struct {
	objectstore.Store
	delay time.Duration
}

func (d distantStore) Get(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error) {
	time.Sleep(d.delay)
	return d.Store.Get(ctx, key, offset, length)
}

// BenchmarkColdRead compares one sequential reader with 16 parallel ranged GETs of the same objects.
func BenchmarkColdRead(b *testing.B) {
	const count, size, parallel = 16, 64 << 20, 16
	folder := objectstore.NewFolder(vfs.OS, b.TempDir())
	writer := open(b, folder, Options{})
	var segments []Segment
	for n := range count {
		seg, _ := upload(b, writer, n, size)
		segments = append(segments, *seg)
	}
	for _, delay := range []time.Duration{0, 30 * time.Millisecond} {
		b.Run("delay="+delay.String(), func(b *testing.B) {
			store := distantStore{folder, delay}
			var reader, gets time.Duration
			for b.Loop() {
				start := time.Now()
				s := must(New(store, Options{}))
				consume(b, s, segments, 1<<20, func() {})
				s.Close()
				reader += time.Since(start)

				start = time.Now()
				var workers sync.WaitGroup
				for first := range int64(parallel) {
					workers.Go(func() {
						buffer := make([]byte, requestSize)
						for at := first * requestSize; at < count*size; at += parallel * requestSize {
							body := must(store.Get(b.Context(), s.Object(&segments[at/size]), at%size, requestSize))
							must(io.ReadFull(body, buffer))
							body.Close()
						}
					})
				}
				workers.Wait()
				gets += time.Since(start)
			}
			b.ReportMetric(float64(b.N)*count*size/1e6/reader.Seconds(), "MB/s")
			b.ReportMetric(gets.Seconds()/reader.Seconds(), "x-parallel-GETs")
		})
	}
}
