package commitlog

import (
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/vfs"
)

// twin writes the same log on any file system: segments at 0, 3 and 6, an ABORT marker at 4 and a COMMIT marker at 7.
func twin(t *testing.T, fsys vfs.FS) *Log {
	l := openLog(t, testOptions(fsys))
	for offset := range 9 {
		switch offset {
		case 1, 5:
			mustAppend(t, l, spec{tag: "txn", txn: true, producer: &record.Producer{ID: int64(offset)}}.build(t))
		case 4:
			mustMark(t, l, marker(1, 0, true, 0))
		case 7:
			mustMark(t, l, marker(5, 0, false, 0))
		default:
			mustAppend(t, l, spec{tag: "plain"}.build(t))
		}
		if offset == 2 || offset == 5 {
			must(t, l.Roll())
		}
	}
	l.SetHighWatermark(9)
	must(t, l.Flush())
	return l
}

func sourceOf(t *testing.T, l *Log) RepairSource {
	return func(offset int64) ([]byte, error) {
		r, err := l.Read(offset, 100, ReadUncommitted, segment.WholeFirst)
		return contents(t, r), err
	}
}

// corruptTwin returns a twin without a transaction index, in which one segment is missing or has a bit flip in its
// middle batch.
func corruptTwin(t *testing.T, base int64, gone bool) (*vfs.Mem, *Log) {
	fsys := vfs.NewMem()
	twin(t, fsys)
	fsys = fsys.CrashClone(nil)
	path := "/data/t-0/" + segment.Name(base, segment.LogFile, "")
	b, err := vfs.ReadFile(fsys, path, 1<<20)
	must(t, err)
	b[len(b)/2] ^= 1
	must(t, vfs.WriteFileAtomic(fsys, path, b))
	must(t, fsys.Remove("/data/t-0/"+segment.Name(3, segment.TxnIndexFile, "")))
	if gone {
		must(t, fsys.Remove(path))
	}
	l := scrubbed(t, fsys)
	if _, err := l.UndecidedTxns(); err != nil || len(l.Quarantine()) != 1 {
		t.Fatalf("in quarantine: %v (%v)", l.Quarantine(), err)
	}
	return fsys, l
}

func scrubbed(t *testing.T, fsys vfs.FS) *Log {
	l := openLog(t, testOptions(fsys))
	l.SetHighWatermark(9)
	must(t, l.Scrub(nil))
	return l
}

// A repair restores the records and the outcomes of transactions. After a crash at any point, it can be repeated.
func TestRepair(t *testing.T) {
	good := twin(t, vfs.NewMem())
	want, _ := readAll(t, good, 0, ReadCommitted)
	repair := func(l *Log) {
		t.Helper()
		for _, d := range l.Quarantine() {
			must(t, l.Repair(d.Segment, sourceOf(t, good)))
		}
		got, _ := readAll(t, l, 0, ReadCommitted)
		v := l.CleanerView()
		defer v.Release()
		aborted, undecided, err := v.Aborted(0, 9)
		if !slices.Equal(got, want) || len(l.Quarantine())+len(undecided) > 0 || len(aborted) != 1 || aborted[0].FirstOffset != 1 || err != nil {
			t.Fatalf("got %v, aborted %v, undecided %v, in quarantine %v (%v), want %v", got, aborted, undecided, l.Quarantine(), err, want)
		}
	}
	f := func(base int64, gone bool) {
		t.Logf("segment %d, gone: %t", base, gone)
		fsys, l := corruptTwin(t, base, gone)
		var mu sync.Mutex // the background flush after a roll also calls the hook
		var crashes []*vfs.Mem
		rng := rand.New(rand.NewPCG(1, 2))
		fsys.SetHook(func(op vfs.Op) error {
			if op.Kind.Changes() {
				mu.Lock()
				defer mu.Unlock()
				crashes = append(crashes, fsys.CrashClone(rng))
			}
			return nil
		})
		repair(l)
		fsys.SetHook(nil)
		if left := scrubbed(t, fsys.CrashClone(nil)).Quarantine(); len(left) > 0 {
			t.Errorf("quarantined after a restart: %v", left)
		}
		mu.Lock()
		defer mu.Unlock()
		for _, crashed := range crashes {
			repair(scrubbed(t, crashed))
		}
	}
	f(0, false)
	f(3, false)
	f(6, false)
	f(3, true)
}

func TestRepairRejectsWrongBatches(t *testing.T) {
	fsys, l := corruptTwin(t, 0, false)
	c := l.Config()
	c.Compact = true
	l.SetConfig(c)
	before := namesIn(t, fsys, l)
	f := func(set []byte, offset int64, want error) {
		t.Helper()
		if set != nil {
			record.Batch(set).SetBaseOffset(offset)
		}
		err := l.Repair(0, func(int64) ([]byte, error) { return set, nil })
		if !errors.Is(err, want) || len(l.Quarantine()) != 1 || namesIn(t, fsys, l) != before {
			t.Errorf("got %v and %s, want %v and %s", err, namesIn(t, fsys, l), want, before)
		}
	}
	f(nil, 0, ErrNotRepaired)
	f(spec{}.build(t), 0, ErrNotRepaired)
	f(spec{records: 2}.build(t), 1, ErrNotRepaired)
	f(spec{size: 100}.build(t), 1, ErrNotRepaired)
	flipped := spec{}.build(t)
	flipped[len(flipped)-2] ^= 1
	f(flipped, 1, record.ErrCorrupt)
}

// After a power failure, recovery may assume a marker in a corrupt range that had none, because the real marker was in
// the torn tail. The repair removes that entry from gregor-transactions.
func TestRepairRemovesObsoleteOutcomes(t *testing.T) {
	good, fsys := twin(t, vfs.NewMem()), vfs.NewMem()
	twin(t, fsys)
	fsys = fsys.CrashClone(nil)
	path := "/data/t-0/" + segment.Name(0, segment.LogFile, "")
	b, err := vfs.ReadFile(fsys, path, 1<<20)
	must(t, err)
	b[len(b)-2] ^= 1 // of offset 2
	must(t, vfs.WriteFileAtomic(fsys, path, b))
	must(t, checkpoint.WriteTransactions(fsys, dir+checkpoint.TransactionsFile, []checkpoint.LostTransaction{{ProducerID: 1, FirstOffset: 1, EndOffset: 3}}))
	l := scrubbed(t, fsys)
	if n := l.UndecidedKnown(); n != 1 {
		t.Fatalf("%d undecided transactions before the repair, want 1", n)
	}
	must(t, l.Repair(0, sourceOf(t, good)))
	want, _ := readAll(t, good, 0, ReadCommitted)
	for _, l := range []*Log{l, scrubbed(t, fsys.CrashClone(nil))} {
		if undecided, err := l.UndecidedTxns(); len(undecided) > 0 || err != nil {
			t.Fatalf("undecided are %v (%v)", undecided, err)
		}
		if got, _ := readAll(t, l, 0, ReadCommitted); !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	}
}

// A source of a compacted log may have removed a marker, but only where it has no batch.
func TestRepairOfCompactedLogReopensTransaction(t *testing.T) {
	f := func(sourceHasBatch bool, wantUndecided int, wantTxnStart int64) {
		t.Helper()
		write := func(fsys vfs.FS) *Log {
			l := openLog(t, testOptions(fsys))
			mustAppend(t, l, spec{tag: "txn", txn: true, producer: &record.Producer{ID: 1}}.build(t))
			mustAppend(t, l, spec{tag: "plain"}.build(t))
			mustAppend(t, l, spec{tag: "plain"}.build(t))
			must(t, l.Flush())
			l.SetHighWatermark(3)
			return l
		}
		fsys := vfs.NewMem()
		good := sourceOf(t, write(vfs.NewMem()))
		write(fsys)
		fsys = fsys.CrashClone(nil)
		path := dir + segment.Name(0, segment.LogFile, "")
		b, err := vfs.ReadFile(fsys, path, 1<<20)
		must(t, err)
		b[len(b)*2/3-10] ^= 1 // of offset 1
		must(t, vfs.WriteFileAtomic(fsys, path, b))
		must(t, checkpoint.WriteTransactions(fsys, dir+checkpoint.TransactionsFile, []checkpoint.LostTransaction{{ProducerID: 1, EndOffset: 2}}))
		o := testOptions(fsys)
		o.Config.Compact = true
		l := openLog(t, o)
		must(t, l.Scrub(nil))
		must(t, l.Repair(0, func(offset int64) ([]byte, error) {
			if !sourceHasBatch {
				offset = 2
			}
			return good(offset)
		}))
		if undecided, start := l.UndecidedKnown(), l.Producers()[0].TxnStartOffset; undecided != wantUndecided || start != wantTxnStart {
			t.Errorf("got %d undecided transactions and an open one at %d, want %d and %d", undecided, start, wantUndecided, wantTxnStart)
		}
	}
	f(true, 0, 0)
	f(false, 1, -1)
}
