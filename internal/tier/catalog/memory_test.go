package catalog

import (
	"runtime"
	"testing"

	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/statebudget"
	"github.com/gregor-kafka/gregor/vfs"
)

func memStats() (m runtime.MemStats) {
	runtime.GC()
	runtime.GC() // empties the pools
	runtime.ReadMemStats(&m)
	return m
}

// countedCatalog returns a catalog in memory with finished segments.
func countedCatalog(t *testing.T, partitions, segments int, custom []byte) (*Catalog, *statebudget.Account) {
	c, account := NewMemory(), statebudget.New(0).Account(statebudget.RemoteSegments)
	c.replay.Load().countIn(account)
	for i := range partitions {
		list := manySegments(orders(int32(i)), segments)
		for i := range list {
			list[i].Custom = custom
		}
		must(t, c.AddFinished(t.Context(), list...))
	}
	return c, account
}

func TestMemoryEstimate(t *testing.T) {
	f := func(partitions, segments int, custom []byte) {
		t.Helper()
		before := memStats()
		c, account := countedCatalog(t, partitions, segments, custom)
		got, want := account.Used(), int64(memStats().HeapAlloc-before.HeapAlloc)
		if got < want*85/100 || got > want*5/4 {
			t.Errorf("%d partitions with %d segments: counted %d bytes, but the heap has grown by %d", partitions, segments, got, want)
		}
		c.replay.Load().shards[0].reset(position{})
		if account.Used() != 0 {
			t.Errorf("%d bytes are counted after a reset", account.Used())
		}
	}
	f(1, 40_000, nil)
	f(100, 300, make([]byte, 100))
	f(5000, 1, nil)
}

func TestDeletedSegmentsGiveBackMemory(t *testing.T) {
	c, account := countedCatalog(t, 1, 1000, []byte("custom"))
	for s := range viewOf(t, c, orders(0)).All() {
		must(t, c.Update(t.Context(), &s, remote.DeleteStarted))
		must(t, c.Update(t.Context(), &s, remote.DeleteFinished))
	}
	if got, want := account.Used(), int64(partitionBytes+highestBytes+len(orders(0).Topic)); got != want {
		t.Errorf("got %d bytes, want %d", got, want)
	}
}

func TestSnapshotLoadsInTheMemoryOfItsSegments(t *testing.T) {
	const count = 100_000
	c, account := countedCatalog(t, 1, count, nil)
	c.o.FS, c.o.Snapshot, c.o.Partitions = vfs.NewMem(), "/"+SnapshotFile, 1
	must(t, c.writeSnapshot(c.replay.Load()))

	before := memStats()
	r := c.load(Topic{Leaders: make([]Leader, 1)})
	allocated := int64(memStats().TotalAlloc - before.TotalAlloc)
	if v, _ := r.shards[0].view(orders(0)); v.Len() != count || r.shards[0].counted != account.Used() {
		t.Fatalf("loaded %d segments in %d bytes, want %d in %d", v.Len(), r.shards[0].counted, count, account.Used())
	}
	if allocated > account.Used()*5/4 {
		t.Errorf("loading has allocated %d bytes for a catalog of %d", allocated, account.Used())
	}
}
