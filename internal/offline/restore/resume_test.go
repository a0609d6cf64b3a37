package restore

import (
	"bytes"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/quorum/lineage"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/random"
	"github.com/gregor-kafka/gregor/internal/testkit/testsize"
	"github.com/gregor-kafka/gregor/vfs"
)

// replicatedFixture has a partition on two nodes, with holes in its offsets and several segments. Its first batch opens a transaction.
func replicatedFixture(t *testing.T, batches, size int) (*storetest.Store, Options) {
	store, now := storetest.New(), time.Now()
	r, err := archive.Open(archive.Options{URL: "s3://backups", Store: store})
	must(t, err)
	var log []byte
	for i := range int64(batches) {
		offset := 5 + i + i/2*64
		b := record.NewBuilder(record.BuilderOptions{BaseOffset: offset, LeaderEpoch: new(int32(i / 4)), Producer: &record.Producer{ID: i}, Transactional: i == 0})
		must(t, b.Append(record.Record{Offset: offset, Timestamp: 1000 * i, Value: bytes.Repeat([]byte{1}, size)}))
		log = append(log, b.Build()...)
	}
	m := &archive.Manifest{
		Time: now, ClusterID: "cluster", Brokers: []int32{1, 2}, InternalPartitions: map[string]int32{"__consumer_offsets": 1},
		Topics: []*archive.Topic{{Name: "orders", Configs: map[string]string{"segment.ms": "2500"}, Partitions: []*archive.Partition{{Replicas: []int32{1, 2}, Start: 5, End: 9999}}}},
		Groups: []archive.Group{{ID: "billing", Offsets: []archive.Offset{{Topic: "orders", Offset: 6}}}},
	}
	for name := range strings.FieldsSeq("a b c d e f") {
		m.ACLs = append(m.ACLs, archive.ACL{ResourceType: 2, ResourceName: name, PatternType: 3, Principal: "User:" + name, Host: "*", Operation: 3, Permission: 3})
		m.Quotas = append(m.Quotas, archive.Quota{Entity: map[string]*string{"user": &name}, Limits: map[string]float64{"producer_byte_rate": 1, "consumer_byte_rate": 2}})
	}
	must(t, r.Write(t.Context(), m, func(string, int32) []byte { return log }))
	return store, Options{Archive: r, FS: vfs.NewMem(), Dir: "/data", KeepAll: true, Random: random.Host("restore"), Now: func() time.Time { return now }}
}

// stored returns the batches, aborted transactions, leader epochs and recorded losses of a partition.
func stored(t *testing.T, fsys vfs.FS, dir string) (all []byte) {
	list, err := fsys.ReadDir(dir)
	must(t, err)
	for _, suffix := range []string{".log", ".txnindex", "checkpoint", "losses"} {
		for _, e := range list {
			if strings.HasSuffix(e.Name(), suffix) {
				data, err := vfs.ReadFile(fsys, filepath.Join(dir, e.Name()), 1<<30)
				must(t, err)
				all = append(all, data...)
			}
		}
	}
	return all
}

func TestRestoreResumesAfterPowerLoss(t *testing.T) {
	_, o := replicatedFixture(t, 7, 400<<10)
	disk, rng := o.FS.(*vfs.Mem), rand.New(rand.NewPCG(1, 2))
	var mu sync.Mutex
	var crashes []*vfs.Mem
	oneIn := testsize.Of(12, 4)
	disk.SetHook(func(op vfs.Op) error {
		mu.Lock()
		defer mu.Unlock()
		if op.Kind.Changes() && rng.IntN(oneIn) == 0 {
			crashes = append(crashes, disk.CrashClone(rng))
		}
		return nil
	})
	_, err := Run(t.Context(), o)
	must(t, err)
	want, resumed := stored(t, disk, "/data/1/orders-0"), int64(0)
	for i, crashed := range crashes {
		if note, _ := checkpoint.ReadRestoreNote(crashed, "/data/1"); note != nil && note.Complete {
			break
		}
		o.FS, crashes[i] = crashed, nil
		report, err := Run(t.Context(), o)
		must(t, err)
		resumed += report.ResumedBytes
		for _, dir := range []string{"/data/1/orders-0", "/data/2/orders-0"} {
			if got := stored(t, crashed.CrashClone(nil), dir); !bytes.Equal(got, want) {
				t.Fatalf("crash %d: %s has %d bytes that differ from the %d of an uninterrupted restore", i, dir, len(got), len(want))
			}
		}
	}
	if resumed == 0 {
		t.Error("no restore has resumed")
	}
}

func TestResumedRestoreDownloadsOnlyTheRest(t *testing.T) {
	const batchSize = archive.ObjectSize * 5 / 8 // each batch is an object
	store, o := replicatedFixture(t, 4, batchSize)
	disk := o.FS.(*vfs.Mem)
	hasThreeBatches := func(m *vfs.Mem) bool {
		return min(len(stored(t, m, "/data/1/orders-0")), len(stored(t, m, "/data/2/orders-0"))) > 3*batchSize
	}
	var downloads atomic.Int64
	var crashed, crashedAfterSync *vfs.Mem
	store.SetHook(func(r storetest.Request) (f storetest.Fault) {
		if strings.HasSuffix(r.Key, ".log") && downloads.Add(1) == 4 && crashed == nil {
			crashed = disk.CrashClone(nil)
			for crashedAfterSync = crashed; !hasThreeBatches(crashedAfterSync); crashedAfterSync = disk.CrashClone(nil) {
				time.Sleep(time.Millisecond)
			}
		}
		return f
	})
	_, err := Run(t.Context(), o)
	must(t, err)
	f := func(o Options, from *vfs.Mem, least, most int64) {
		t.Helper()
		downloads.Store(0)
		o.FS = from.CrashClone(nil)
		_, err := Run(t.Context(), o)
		must(t, err)
		if got := downloads.Load(); got < least || got > most || !bytes.Equal(stored(t, o.FS, "/data/2/orders-0"), stored(t, disk, "/data/2/orders-0")) {
			t.Errorf("got %d downloads, want %d to %d and the same log", got, least, most)
		}
	}
	f(o, crashed, 1, 2)          // the sync of the third batch races with the crash
	f(o, crashedAfterSync, 1, 1) // the log ends with the third batch, which follows a hole
	o.Brokers = []int32{2, 3}
	f(o, crashed, 4, 4)
	o.Brokers, o.Time = nil, o.Now().Add(time.Millisecond)
	f(o, crashed, 4, 4)
}

func TestSharesAgree(t *testing.T) {
	_, o := replicatedFixture(t, 3, 10)
	for i, dir := range []string{"/a", "/b"} {
		o.Dir, o.OnlyNode, o.Now = dir, new(int32(i+1)), func() time.Time { return time.Now().Add(time.Duration(i) * time.Hour) }
		_, err := Run(t.Context(), o)
		must(t, err)
	}
	for _, name := range []string{"orders-0", "__consumer_offsets-0", "__cluster_metadata-0"} {
		if !bytes.Equal(stored(t, o.FS, "/a/"+name), stored(t, o.FS, "/b/"+name)) {
			t.Errorf("the nodes differ in %s", name)
		}
	}
	histories := map[string]bool{}
	for i, change := range []func(){
		func() {},
		func() { o.Time = time.Now().Add(time.Millisecond) },
		func() { o.Brokers = []int32{1, 2, 3} },
		func() { o.Exclude = []string{"orders"} },
	} {
		change()
		p, err := newArchivePlan(t.Context(), &o)
		must(t, err)
		histories[lineage.Of(p.image).ID] = true
		if len(histories) != i+1 {
			t.Errorf("change %d keeps the history ID", i)
		}
	}
	o.Dir, o.OnlyNode = "/c", new(int32(9))
	_, err := Run(t.Context(), o)
	wantError(t, err, "--only-node 9")
}
