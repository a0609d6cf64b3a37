package remote

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"sort"
	"testing"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
)

// indexed returns a segment whose indexes have the given number of entries, and those of its offset and time index.
func indexed(count int, skewed bool) (*Segment, Files, [2][]IndexEntry) {
	seg, f, _ := sample(1, smallLocalSegment+1)
	f.OffsetIndex, seg.TxnIndexEmpty = nil, false
	var entries [2][]IndexEntry
	rng, be := rand.New(rand.NewPCG(1, 2)), binary.BigEndian
	for i, offset := int64(1), int64(0); i <= int64(count); i++ {
		offset += 1 + rng.Int64N(20)
		if skewed && i%9000 < 10 {
			offset += 1e6
		}
		seg.End = seg.Start + offset
		f.OffsetIndex = be.AppendUint32(be.AppendUint32(f.OffsetIndex, uint32(offset)), uint32(30*i))
		f.TimeIndex = be.AppendUint32(be.AppendUint64(f.TimeIndex, uint64(1e12+3*offset)), uint32(offset))
		entries[OffsetIndex] = append(entries[OffsetIndex], IndexEntry{seg.End, 30 * i})
		entries[TimeIndex] = append(entries[TimeIndex], IndexEntry{1e12 + 3*offset, seg.End})
		if i <= 5000 {
			f.TxnIndex = be.AppendUint64(be.AppendUint64(append(f.TxnIndex, make([]byte, 18)...), uint64(seg.End)), 0)
		}
	}
	return seg, f, entries
}

// hidePageTables makes a manifest look like one of the plugin or of an earlier release.
func hidePageTables(store *storetest.Store, key string) {
	text, _ := store.Bytes(key)
	text = bytes.Replace(text[:len(text)-trailerSize], []byte("indexPages"), []byte("unknown"), 1)
	store.Set(key, append(text, trailer(text)...))
}

// The larger indexes are those of a segment of 1 GiB.
func TestLookupDownloadsFewPages(t *testing.T) {
	f := func(layout Layout, tables, skewed bool, requestsMax int64) {
		t.Helper()
		for _, count := range []int{1 << 14, 1 << 18} {
			store := storetest.New()
			s := open(t, store, Options{Layout: layout})
			seg, files, entries := indexed(count, skewed)
			must(s.Upload(t.Context(), seg, files))
			if layout == Aiven && !tables {
				hidePageTables(store, s.stem(seg)+manifestSuffix)
			}
			for kind, list := range entries {
				x := must(s.IndexReader(t.Context(), seg, IndexKind(kind)))
				for _, i := range []int{0, 2729, 2730, 4095, 4096, count / 3, count / 2, count - 100, count - 1} {
					for _, key := range []int64{list[i].Key - 1, list[i].Key + 1} {
						s.cache.dropPages(seg)
						before := s.Stats()
						got := must(x.Floor(t.Context(), key, 1))
						n := sort.Search(count, func(i int) bool { return list[i].Key > key })
						if len(got) != min(n, 1) || n > 0 && got[0] != list[n-1] {
							t.Fatalf("%s, key %d: got %v, want entry %d", x.kind, key, got, n-1)
						}
						requests, size := s.Stats().Requests-before.Requests, s.Stats().DownloadedBytes-before.DownloadedBytes
						if requests > requestsMax || size > requests*indexPageSize {
							t.Errorf("%s, entry %d of %d: %d requests for %d bytes", x.kind, i, count, requests, size)
						}
					}
				}
			}
		}
	}
	f(Aiven, true, true, 1)
	f(Aiven, false, false, 4)
	f(Aiven, false, true, 11)
	f(Local, false, false, 12)
}

func TestEncryptedIndexIsSampled(t *testing.T) {
	_, keys := goldenFS(t)
	s := open(t, storetest.New(), variant("encrypted", keys, 0))
	seg, files, entries := indexed(1<<18, false)
	must(s.Upload(t.Context(), seg, files))
	for kind, list := range entries {
		x := must(s.IndexReader(t.Context(), seg, IndexKind(kind)))
		for i := 100; i < len(list); i += 999 {
			got := must(x.Floor(t.Context(), list[i].Key, 1))[0]
			if got.Value > list[i].Value || got.Value < list[i-100].Value {
				t.Fatalf("%s: got %v for %v", x.kind, got, list[i])
			}
		}
	}
	if got := s.Stats(); got.Requests != 3 || got.CacheBytes > 128<<10 {
		t.Errorf("got %+v, want 3 requests and at most 128 KiB", got)
	}
}

func TestCorruptIndexPage(t *testing.T) {
	store := storetest.New()
	s := open(t, store, Options{})
	seg, files, entries := indexed(5000, false)
	must(s.Upload(t.Context(), seg, files))
	x, object := must(s.IndexReader(t.Context(), seg, TxnIndex)), s.IndexObject(seg, TxnIndex)
	scan := func(from int) error {
		n := 0
		err := x.Scan(t.Context(), entries[OffsetIndex][from].Key, func([]byte) bool { n++; return true })
		if err == nil && n != 5000-from {
			t.Errorf("got %d transactions from number %d on", n, from)
		}
		return err
	}
	intact, _ := store.Bytes(object)
	intact = bytes.Clone(intact)
	store.Corrupt(object, x.manifest.indexes[TxnIndex].Position+1000*txnEntrySize+5) // a producer ID
	wantCorrupt(t, scan(0), object)
	must(0, scan(2000))
	store.Set(object, intact)
	must(0, s.Retry(t.Context(), &s.Failures()[0]))
	must(0, scan(0))
}

// The sizes are an eighth of 200 partitions in the default cache, and in that of a small container.
func TestManyPartitionsShareTheCache(t *testing.T) {
	const partitions, size, fetch = 25, 4 << 20, 1<<20 - 70_000
	store := storetest.New()
	var segments []*Segment
	seg, files, _ := sample(0, size)
	for i := range int32(partitions) {
		seg.Index = i
		must(open(t, store, Options{}).Upload(t.Context(), seg, files))
		segments = append(segments, new(*seg))
	}
	f := func(cacheSize int64, factorMax float64) {
		t.Helper()
		store.ResetCounts()
		s, buffer := open(t, store, Options{CacheSize: cacheSize}), make([]byte, fetch)
		for at := int64(0); at < size; at += fetch {
			for _, seg := range segments {
				n := must(s.ReadAt(t.Context(), seg, buffer[:min(fetch, size-at)], at))
				s.ReadAhead(seg, at, at+int64(n), nil)
				s.cache.running.Wait()
			}
		}
		factor := float64(s.Stats().DownloadedBytes) / (partitions * size)
		if manifests := store.Gets(manifestSuffix); factor > factorMax || manifests != partitions {
			t.Errorf("cache of %d bytes: downloaded the logs %.2f times, and %d manifests", cacheSize, factor, manifests)
		}
	}
	f(32<<20, 1.25)
	f(3<<20, 2.1)
}
