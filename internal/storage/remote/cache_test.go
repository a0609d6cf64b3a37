package remote

import (
	"bytes"
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

func readWithin(s *Storage, seg *Segment, position int64, wait time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), wait)
	defer cancel()
	_, err := s.ReadAt(ctx, seg, make([]byte, 10), position)
	return err
}

// Readers that wait for less time than a request takes still advance, and nothing is downloaded twice.
func TestDownloadOutlivesReaders(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		store := storetest.New()
		s := open(t, store, Options{})
		seg, _ := upload(t, s, 0, 1000)
		store.Slow(3 * time.Second)
		var readers sync.WaitGroup
		for range 10 {
			readers.Go(func() {
				for range 14 {
					if readWithin(s, seg, 0, 500*time.Millisecond) == nil {
						return
					}
				}
				t.Error("the reader did not advance")
			})
		}
		readers.Wait()
		if _, ok := s.CachedChunks(nil, seg, 0, 1000); !ok || store.Counts().Gets != 2 {
			t.Errorf("cached %v after %d requests", ok, store.Counts().Gets)
		}
		time.Sleep(2*defaultCacheRetention + time.Second)
		if got := s.Stats().CacheBytes; got != 0 {
			t.Errorf("an idle cache holds %d bytes", got)
		}
	})
}

func TestStoreFailure(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		store := storetest.New()
		s := open(t, store, Options{ChunkSize: 100})
		seg, log := upload(t, s, 0, 1000)
		must(s.Index(t.Context(), seg, OffsetIndex))

		// The error of a request that fails after its reader has given up goes to the next reader.
		store.SetFault(storetest.Fault{Delay: 700 * time.Millisecond, Err: storetest.ErrDown})
		first := readWithin(s, seg, 0, 500*time.Millisecond)
		time.Sleep(300 * time.Millisecond)
		if second := readWithin(s, seg, 0, 500*time.Millisecond); first != context.DeadlineExceeded || !errors.Is(second, storetest.ErrDown) {
			t.Errorf("got %v and %v", first, second)
		}
		for _, fault := range []storetest.Fault{{Hang: true}, {Err: storetest.ErrDown, AfterEffect: true}} {
			store.SetFault(fault)
			if _, err := readAll(t, s, seg); err == nil || errors.Is(err, record.ErrCorrupt) || errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("%+v: %v", fault, err)
			}
		}
		store.Heal()
		if got := must(readAll(t, s, seg)); !bytes.Equal(got[0], log) {
			t.Error("wrong log after the store has recovered")
		}
		other, _ := upload(t, s, 1, 1000)
		store.Hang()
		time.AfterFunc(time.Second, s.Close)
		for range 2 {
			if err := readWithin(s, other, 0, time.Hour); err != ErrClosed {
				t.Errorf("after Close: %v", err)
			}
		}
	})
}

func TestLimits(t *testing.T) {
	const block = minPooledSize
	for _, o := range []Options{{CacheSize: 6 * block, Downloads: 100}, {CacheSize: 100 * block, Downloads: 3}} {
		bubble.Test(t, func(t *testing.T) {
			store := storetest.New()
			o.ChunkSize = block
			s := open(t, store, o)
			var segments []*Segment
			var logs [][]byte
			for n := range 10 {
				seg, log := upload(t, s, n, 3*block)
				segments, logs = append(segments, seg), append(logs, log)
			}
			held := must(s.Chunks(t.Context(), nil, segments[0], 0, block))[0]
			store.SetHook(func(storetest.Request) storetest.Fault {
				if got := s.Stats(); got.Downloads > o.Downloads || got.InFlightBytes > o.CacheSize/2 || got.CacheBytes > o.CacheSize {
					t.Errorf("limits exceeded: %+v", got)
				}
				return storetest.Fault{Delay: time.Millisecond}
			})
			var readers sync.WaitGroup
			for i, seg := range segments {
				readers.Go(func() {
					if got, err := readAll(t, s, seg); err != nil || !bytes.Equal(got[0], logs[i]) {
						t.Errorf("segment %d: wrong log, error %v", i, err)
					}
				})
			}
			readers.Wait()
			if !bytes.Equal(held.Data, logs[0][:block]) {
				t.Error("the memory of an unreleased chunk was reused")
			}
		})
	}
}

// consume reads segments in fetches of the given size, as a consumer does, and calls each after every fetch.
func consume(t testing.TB, s *Storage, segments []Segment, fetch int64, each func()) {
	var chunks []Chunk
	for i := range segments {
		seg := &segments[i]
		for position := int64(0); position < seg.Size; position += fetch {
			must(s.Index(t.Context(), seg, OffsetIndex))
			chunks = must(s.Chunks(t.Context(), chunks[:0], seg, position, fetch))
			s.ReadAhead(seg, position, min(position+fetch, seg.Size), slices.Values(segments[i+1:]))
			for _, c := range chunks {
				c.Release()
			}
			each()
		}
	}
}

func TestReadAhead(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const size, fetch, latency = 40_000, 10_000, 30 * time.Millisecond
		store := storetest.New()
		s := open(t, store, Options{ChunkSize: fetch})
		var segments []Segment
		for n := range 20 {
			seg, _ := upload(t, s, n, size)
			segments = append(segments, *seg)
		}
		stored := store.Counts().BytesPut
		store.Slow(latency)

		single := open(t, store, Options{})
		must(single.Chunks(t.Context(), nil, &segments[0], 0, fetch))
		single.ReadAhead(&segments[0], 0, fetch, slices.Values(segments[1:]))
		synctest.Wait()
		if single.Stats().Requests != 2 {
			t.Errorf("one fetch caused %d requests", single.Stats().Requests)
		}

		// Only the first segment is waited for, although each needs three requests in a row.
		store.ResetCounts()
		start, pause := time.Now(), 10*time.Millisecond
		consume(t, s, segments, fetch, func() { time.Sleep(pause) })
		if waited := time.Since(start) - 20*size/fetch*pause; waited > 4*latency || store.Counts().BytesGot > stored {
			t.Errorf("waited %v, and downloaded %d bytes of %d", waited, store.Counts().BytesGot, stored)
		}
	})
}

// blankStore has empty indexes, and logs of any size whose bytes cost no time because they are not written.
type blankStore struct{ objectstore.Store }

type blankReader struct{}

func (blankReader) Read(p []byte) (int, error) { return len(p), nil }

func (blankStore) Get(_ context.Context, key string, _, length int64) (io.ReadCloser, error) {
	if !strings.HasSuffix(key, logSuffix) {
		length = 0
	}
	return io.NopCloser(io.LimitReader(blankReader{}, length)), nil
}

// blankSegments returns a partition of count segments for a blankStore.
func blankSegments(partition int32, count int, size int64) (segments []Segment) {
	for n := range count {
		seg, _, _ := sample(n, 0)
		seg.Index, seg.Size = partition, size
		segments = append(segments, *seg)
	}
	return segments
}

// In virtual time only the latency counts. BenchmarkColdRead also includes the CPU. A consumer that has just reached the
// end of its partition does not slow down the next one.
func TestReadAheadKeepsUpWithParallelRequests(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const count, size, parallel, latency = 16, 64 << 20, 16, 30 * time.Millisecond
		s := open(t, distantStore{blankStore{}, latency}, Options{Layout: Local})
		for partition := range int32(3) {
			start, before := time.Now(), s.Stats().DownloadedBytes
			consume(t, s, blankSegments(partition, count, size), 1<<20, func() {})
			ratio := (count * size / requestSize / parallel * latency).Seconds() / time.Since(start).Seconds()
			t.Logf("%.2fx", ratio)
			if ratio < 0.8 || s.Stats().DownloadedBytes-before != count*size {
				t.Errorf("consumer %d: %.2f times the speed of %d parallel requests; %+v", partition, ratio, parallel, s.Stats())
			}
		}
	})
}

// Consumers that join one after the other share the read-ahead. Only blocks that the first ones have requested before
// their share shrank can be evicted unread.
func TestConcurrentReadersShareTheReadAhead(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const readers, count, size = 12, 4, 64 << 20
		s := open(t, distantStore{blankStore{}, 30 * time.Millisecond}, Options{Layout: Local})
		var reading sync.WaitGroup
		for partition := range int32(readers) {
			reading.Go(func() {
				consume(t, s, blankSegments(partition, count, size), 1<<20, func() { time.Sleep(20 * time.Millisecond) })
			})
			time.Sleep(300 * time.Millisecond)
		}
		reading.Wait()
		if s.Stats().DownloadedBytes > readers*count*size+DefaultCacheSize/3 {
			t.Errorf("downloaded %d bytes of %d", s.Stats().DownloadedBytes, int64(readers*count*size))
		}
	})
}

func TestReadAheadLeavesRoomForReaders(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		store := storetest.New()
		s := open(t, store, Options{Downloads: 4})
		var segments []Segment
		for n := range 10 {
			seg, _ := upload(t, s, n, 100)
			segments = append(segments, *seg)
		}
		store.Hang()
		for range 2 {
			s.ReadAhead(&segments[0], 0, 100, slices.Values(segments[1:]))
		}
		if got := s.Stats().Downloads; got != 3 {
			t.Errorf("read-ahead runs %d of 4 downloads", got)
		}
	})
}
