package commitlog

import (
	"bytes"
	"os"
	"runtime"
	"slices"
	"testing"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/recovery"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/vfs"
)

func TestCrashRecoveryOfManyAborts(t *testing.T) {
	const aborts, entrySize = 80*segment.TxnPageEntries + 7, 34
	options := func(fs vfs.FS) Options {
		o := testOptions(fs)
		o.Config.SegmentBytes, o.Config.SegmentIndexBytes, o.Config.SegmentMs = 1<<30, 1<<20, 1<<40
		return o
	}
	fs := vfs.NewMem()
	l := openLog(t, options(fs))
	for i := range int32(aborts) {
		mustAppend(t, l, spec{producer: &record.Producer{ID: 1, BaseSequence: i}, txn: true}.build(t))
		mustMark(t, l, marker(1, 0, true, 0))
	}
	active := l.offsets.Load().active()
	path := active.Path(segment.TxnIndexFile)
	entries, _, err := active.StoredAborted()
	must(t, err)
	index := segment.EncodeAborted(entries)
	must(t, l.Close())

	liveHeap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	f := func(name string, stored []byte, isSmall bool) {
		t.Helper()
		o := options(fs.CrashClone(nil))
		must(t, vfs.WriteFileAtomic(o.FS, path, stored))
		before, held := liveHeap(), int64(-1<<62)
		o.OnRecovery = func(recovery.Action) { held = max(held, liveHeap()-before) }
		recovered := openLog(t, o)
		if held == -1<<62 || isSmall && held > int64(len(index))*3/2 { // a rewritten file is in the heap too
			t.Errorf("%s: recovery held %d bytes for an index of %d", name, held, len(index))
		}
		mustAppend(t, recovered, spec{producer: &record.Producer{ID: 1, BaseSequence: aborts}, txn: true}.build(t))
		mustMark(t, recovered, marker(1, 0, true, 0))
		must(t, recovered.offsets.Load().active().CheckTxnPages())
		must(t, recovered.Close())
		file, err := o.FS.OpenFile(path, os.O_RDONLY, 0)
		must(t, err)
		defer file.Close()
		got := make([]byte, len(index)+2*entrySize)
		if n, _ := file.ReadAt(got, 0); n != len(index)+entrySize || !bytes.HasPrefix(got, index) {
			t.Errorf("%s: the index has %d bytes, or other entries than before", name, n)
		}
	}
	changed := func(i int, change func(*segment.AbortedTxn)) []byte {
		list := slices.Clone(entries)
		change(&list[i])
		return segment.EncodeAborted(list)
	}
	lost := segment.AbortedTxn{ProducerID: 1, FirstOffset: 2 * aborts, LastOffset: 2*aborts + 1, LastStableOffset: 2*aborts + 2}
	f("complete", index, true)
	f("a torn end", index[:len(index)-300*entrySize-5], true)
	f("only full pages", index[:len(index)-7*entrySize], true)
	f("an entry for a lost marker", slices.Concat(index, segment.EncodeAborted([]segment.AbortedTxn{lost, lost})), true)
	f("a wrong producer", changed(aborts/2, func(a *segment.AbortedTxn) { a.ProducerID++ }), false)
	f("too early a start", changed(aborts/2, func(a *segment.AbortedTxn) { a.FirstOffset -= 2 }), false)
	f("empty", nil, false)
}
