package check

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/testkit/golden"
	"github.com/gregor-kafka/gregor/internal/testkit/offlinetest"
	"github.com/gregor-kafka/gregor/vfs"
)

func orPanic[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func checkBucket(t *testing.T, store objectstore.Store, o remote.Options, args ...string) (*BucketReport, error) {
	storage := orPanic(remote.New(store, o))
	defer storage.Close()
	return Bucket(t.Context(), storage, args, Options{Workers: 3})
}

func TestGoldenBucketsAreIntact(t *testing.T) {
	fsys := vfs.NewMem()
	golden.Unpack(t, fsys, "/g", golden.AivenSet)
	golden.UnpackIf(t, fsys, "/g", golden.TieredSet, func(name string) bool { return strings.Contains(name, "remote/") })
	pair := orPanic(remote.ParseKeyPair(nil, orPanic(vfs.ReadFile(fsys, "/g/keys/test-private.pem", 1<<20))))
	for _, name := range append(golden.AivenVariants(), "remote") {
		o := remote.Options{Keys: map[string]remote.KeyPair{"test": pair}}
		if name == "remote" {
			o.Layout = remote.Local
		}
		r, err := checkBucket(t, objectstore.NewFolder(fsys, "/g/"+name), o)
		others := slices.DeleteFunc(r.Findings, func(f Finding) bool { return f.Severity == Note && strings.Contains(f.File, "was-compact") })
		if err != nil || len(others) > 0 || r.Segments < 5 || r.Partitions > 1 && r.Segments != 72 {
			t.Errorf("%s: %d segments, error %v, findings %v", name, r.Segments, err, others)
		}
	}
	if _, err := checkBucket(t, objectstore.NewFolder(fsys, "/g/encrypted"), remote.Options{}); !errors.Is(err, remote.ErrNoKey) {
		t.Errorf("without the key: %v", err)
	}
}

// txnBucket returns the plugin's objects of the topic txn, or those that gregor writes for the same segments, and their
// keys without the suffixes.
func txnBucket(t *testing.T, rewrite bool) (store *storetest.Store, stems []string) {
	fsys := vfs.NewMem()
	golden.UnpackIf(t, fsys, "/g", golden.AivenSet, func(name string) bool { return strings.Contains(name, "plain/txn-a") })
	store = storetest.New()
	source := orPanic(remote.New(objectstore.NewFolder(fsys, "/g/plain"), remote.Options{}))
	defer source.Close()
	target := orPanic(remote.New(store, remote.Options{ChunkSize: 700}))
	orPanic(0, source.List(t.Context(), func(l remote.Listed) error {
		for _, o := range l.Objects {
			store.Set(o.Key, orPanic(vfs.ReadFile(fsys, "/g/plain/"+o.Key, 1<<20)))
		}
		stems = append(stems, strings.TrimSuffix(l.Objects[0].Key, ".log"))
		seg, _, err := source.Describe(t.Context(), l)
		if err != nil || !rewrite {
			return err
		}
		log, _ := store.Bytes(l.Objects[0].Key)
		index := func(kind remote.IndexKind) []byte { return orPanic(source.Index(t.Context(), &seg, kind)) }
		_, err = target.Upload(t.Context(), &seg, remote.Files{Log: bytes.NewReader(log), OffsetIndex: index(remote.OffsetIndex), TimeIndex: index(remote.TimeIndex),
			TxnIndex: index(remote.TxnIndex), ProducerSnapshot: index(remote.ProducerSnapshot), LeaderEpochs: index(remote.LeaderEpochs)})
		return err
	}))
	return store, stems
}

func TestBucketCorruption(t *testing.T) {
	for _, rewrite := range []bool{false, true} {
		store, stems := txnBucket(t, rewrite)
		stem := stems[1] // offsets 25 to 51, with an aborted transaction
		f := func(suffix string, change func([]byte) []byte, severity Severity, object, message string) {
			t.Helper()
			was, _ := store.Bytes(stem + suffix)
			defer store.Set(stem+suffix, was)
			store.Remove(stem + suffix)
			if change != nil {
				store.Set(stem+suffix, change(slices.Clone(was)))
			}
			r, err := checkBucket(t, store, remote.Options{})
			if err != nil || len(r.Findings) > 3 || !slices.ContainsFunc(r.Findings, func(f Finding) bool {
				return f.Severity == severity && f.File == object && strings.Contains(f.Message, message)
			}) {
				t.Errorf("rewritten %v: want %q in %s, got %v, error %v", rewrite, message, object, r.Findings, err)
			}
		}
		flip := func(position int) func([]byte) []byte { return func(b []byte) []byte { b[position] ^= 1; return b } }
		log, indexes, manifest := stem+".log", stem+".indexes", stem+".rsm-manifest"
		f(".log", flip(70), Damage, log, "corrupt batch")
		f(".log", flip(7), Damage, log, "offsets")
		f(".log", flip(15), Damage, log, "leader epoch")
		f(".log", func(b []byte) []byte { return b[:1000] }, Damage, log, "truncated")
		f(".log", func(b []byte) []byte { return append(b, 0) }, Damage, log, "2037 bytes")
		f(".log", nil, Damage, log, "does not exist; this affects offsets 25-51")
		f(".indexes", nil, Damage, indexes, "does not exist")
		for _, position := range []int{7, 39, 100, 187} { // in each index but the leader epochs
			f(".indexes", flip(position), Damage, indexes, "")
		}
		f(".rsm-manifest", flip(0), Damage, manifest, "manifest")
		f(".rsm-manifest", nil, Note, log, "incomplete segment")
		f(".rsm-manifest", nil, Damage, stems[2]+".log", "offsets 25-51 are missing")
		if !rewrite {
			f(".rsm-manifest", func(b []byte) []byte { return bytes.Replace(b, []byte(`Empty":false`), []byte(`Empty":true`), 1) }, Damage, indexes, "aborted records")
			f(".rsm-manifest", func(b []byte) []byte { return bytes.Replace(b, []byte(`"transaction":`), []byte(`"other":`), 1) }, Damage, indexes, "not in the index")
		}
		if c := store.Counts(); c.Deletes > 0 || !rewrite && c.Puts > 0 {
			t.Errorf("the check changed the store: %+v", c)
		}
	}
}

// An index entry needs no marker if it stands for one that a power loss has taken from the end of the segment.
func TestBucketAbortInGap(t *testing.T) {
	for _, c := range []struct {
		marker, end int64
		damaged     bool
	}{{3, 3, false}, {2, 3, true}, {0, 0, true}} {
		store := storetest.New()
		storage := orPanic(remote.New(store, remote.Options{}))
		builder := record.NewBuilder(record.BuilderOptions{Producer: &record.Producer{ID: 1}, Transactional: true})
		orPanic(0, builder.Append(record.Record{Timestamp: 1}))
		batch, epochs := record.Batch(builder.Build()), []checkpoint.EpochEntry{{}}
		batch.SetLeaderEpoch(0)
		seg := remote.Segment{
			Topic: "t", TopicID: uuid.UUID{1}, ID: uuid.UUID{2}, End: c.end, MaxTimestamp: 1, Size: int64(len(batch)), Epochs: epochs,
		}
		orPanic(storage.Upload(t.Context(), &seg, remote.Files{
			Log: bytes.NewReader(batch), LeaderEpochs: checkpoint.EncodeEpochs(epochs),
			TxnIndex: segment.EncodeAborted([]segment.AbortedTxn{{ProducerID: 1, LastOffset: c.marker}}),
		}))
		storage.Close()
		if r, err := checkBucket(t, store, remote.Options{}); err != nil || r.Segments != 1 || (r.Damaged() > 0) != c.damaged {
			t.Errorf("%+v: findings %v, error %v", c, r.Findings, err)
		}
	}
}

func TestBucketSelectionsAndFailures(t *testing.T) {
	store, stems := txnBucket(t, false)
	store.Set("stray", nil)
	for arg, want := range map[string]int{"txn": len(stems), "txn:0": len(stems), "txn-0": len(stems), stems[1] + ".log": 1, "4k29sd4xRNq6_f6WpS9zQA": 1, "txn:0,1": -1, "tx": -1} {
		if r, err := checkBucket(t, store, remote.Options{}, arg); (err != nil) != (want < 0) || err == nil && r.Segments != want || len(r.Findings) > 0 {
			t.Errorf("%s: %+v, error %v", arg, r, err)
		}
	}
	store.Set(remote.StatePrefix+"c/"+strings.Repeat("A", 22)+"/metadata/unknown", nil)
	if r, err := checkBucket(t, store, remote.Options{}); err != nil || len(r.Findings) != 1 || r.Findings[0].File != "stray" || r.Damaged() > 0 {
		t.Errorf("got %v, error %v", r.Findings, err)
	}

	// Retention deletes the first segment after the listing.
	var once sync.Once
	store.SetHook(func(r storetest.Request) storetest.Fault {
		if r.Op == storetest.Get {
			once.Do(func() {
				for _, key := range store.Keys(stems[0]) {
					store.Remove(key)
				}
			})
		}
		return storetest.Fault{}
	})
	if r, err := checkBucket(t, store, remote.Options{}, "txn"); err != nil || len(r.Findings) > 0 || r.Segments != len(stems)-1 {
		t.Errorf("during a deletion: %+v, error %v", r, err)
	}
	store.SetFault(storetest.Fault{Err: storetest.ErrDown}, storetest.Get)
	if r, err := checkBucket(t, store, remote.Options{}, "txn"); !errors.Is(err, storetest.ErrDown) || len(r.Findings) > 0 {
		t.Errorf("with the store down: %v, error %v", r.Findings, err)
	}
}

func TestTieredLogDirectory(t *testing.T) {
	fsys := vfs.NewMem()
	golden.UnpackIf(t, fsys, "/g", golden.TieredSet, func(name string) bool { return !strings.Contains(name, "remote/kafka") })
	corruption := func(dir string) []Finding {
		r := orPanic(Dirs(t.Context(), []string{dir}, Options{FS: fsys}))
		return slices.DeleteFunc(r.Findings, func(f Finding) bool { return f.Severity == Note && !strings.Contains(f.Message, "remote") })
	}
	if found := corruption("/g/data"); len(found) > 0 {
		t.Errorf("offsets in the tier are reported: %v", found)
	}
	for _, e := range orPanic(fsys.ReadDir("/g/data")) {
		log := "/g/data/" + e.Name() + "/00000000000000000000.log"
		if strings.HasPrefix(e.Name(), topic.RemoteLogMetadata) {
			offlinetest.MustWrite(t, fsys, log, nil)
		}
	}
	if found := corruption("/g/data/txn-0"); len(found) != 1 || found[0].Severity != Damage || !strings.Contains(found[0].Message, "offsets 0-") {
		t.Errorf("without remote log metadata: %v", found)
	}
}
