package commitlog

import (
	"fmt"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/vfs"
)

func txnName(base int64) string { return segment.Name(base, segment.TxnIndexFile, "") }

// inTransactions returns a function that appends one transactional record for a producer.
func inTransactions(t *testing.T, l *Log) func(producerID int64, tag string) {
	sequence := map[int64]int32{}
	return func(id int64, tag string) {
		t.Helper()
		mustAppend(t, l, spec{producer: &record.Producer{ID: id, BaseSequence: sequence[id]}, txn: true, tag: tag}.build(t))
		sequence[id]++
	}
}

// transactions writes committed and aborted transactions to two segments, two of them across the roll, and closes the
// log.
func transactions(t *testing.T, mem *vfs.Mem) Options {
	t.Helper()
	o := testOptions(mem)
	l := openLog(t, o)
	data := inTransactions(t, l)
	data(1, "aborted")                    // 0
	data(2, "aborted")                    // 1
	mustMark(t, l, marker(1, 0, true, 0)) // 2
	data(1, "kept")                       // 3
	data(3, "aborted")                    // 4
	mustMark(t, l, marker(3, 0, true, 0)) // 5
	must(t, l.Roll())
	mustMark(t, l, marker(1, 0, false, 0)) // 6
	data(2, "aborted")                     // 7
	mustMark(t, l, marker(2, 0, true, 0))  // 8
	data(1, "aborted")                     // 9
	mustMark(t, l, marker(1, 0, true, 0))  // 10
	data(4, "kept")                        // 11
	mustMark(t, l, marker(4, 0, false, 0)) // 12
	must(t, l.Close())
	o.Clean, o.RecoveryPoint = true, 13
	return o
}

// abortedOf reads the whole log with read_committed and returns the aborted transactions that it reports.
func abortedOf(t *testing.T, l *Log) (list []segment.AbortedTxn) {
	t.Helper()
	l.SetHighWatermark(l.Offsets().End)
	for at := int64(0); at < l.Offsets().End; {
		r, err := l.Read(at, 1<<20, ReadCommitted, segment.WholeFirst)
		must(t, err)
		for b := range record.Batches(contents(t, r)) {
			at = b.NextOffset()
		}
		for _, a := range r.Aborted {
			if !slices.Contains(list, a) {
				list = append(list, a)
			}
		}
	}
	return list
}

// After a clean shutdown, any bit of a transaction index is flipped, or the file is truncated within an entry. Readers
// still get the right aborted transactions. Only a wrong last stable offset that is not above the marker cannot be
// detected.
func TestCorruptTxnIndex(t *testing.T) {
	mem := vfs.NewMem()
	want := abortedOf(t, openLog(t, transactions(t, mem)))
	if len(want) != 4 {
		t.Fatalf("got %v, want four aborted transactions", want)
	}
	for _, base := range []int64{0, 6} {
		size := len(contentsOf(t, mem, txnName(base)))
		for cut := range size {
			if cut%34 > 0 {
				mem := vfs.NewMem()
				o := transactions(t, mem)
				must(t, putFile(mem, dir+txnName(base), contentsOf(t, mem, txnName(base))[:cut]))
				if d := cmp.Diff(want, abortedOf(t, openLog(t, o))); d != "" {
					t.Errorf("segment %d cut to %d bytes: (-want +got)\n%s", base, cut, d)
				}
			}
		}
		for bit := range 8 * size {
			t.Run(fmt.Sprintf("%d/%d", base, bit), func(t *testing.T) {
				mem := vfs.NewMem()
				o := transactions(t, mem)
				good := contentsOf(t, mem, txnName(base))
				bad := slices.Clone(good)
				bad[bit/8] ^= 1 << (bit % 8)
				must(t, putFile(mem, dir+txnName(base), bad))
				l := openLog(t, o)
				got := abortedOf(t, l)
				if bit/8%34 >= 26 { // the last stable offset
					for i := range min(len(got), len(want)) {
						if got[i].LastStableOffset <= got[i].LastOffset+1 {
							got[i].LastStableOffset = want[i].LastStableOffset
						}
					}
				}
				if d := cmp.Diff(want, got); d != "" {
					t.Errorf("(-want +got)\n%s", d)
				}
				must(t, l.Close())
			})
		}
	}
}

// An append is the first to find the corrupt index.
func TestCorruptTxnIndexFoundByAppend(t *testing.T) {
	for name, harm := range map[string]func([]byte) []byte{
		"version":     func(b []byte) []byte { b[0] = 1; return b },
		"last offset": func(b []byte) []byte { b[34+20] = 1; return b },
		"garbage":     func(b []byte) []byte { copy(b, "garbage garbage garbage"); return b },
	} {
		t.Run(name, func(t *testing.T) {
			want := abortedOf(t, openLog(t, transactions(t, vfs.NewMem())))
			mem := vfs.NewMem()
			o := transactions(t, mem)
			must(t, putFile(mem, dir+txnName(6), harm(contentsOf(t, mem, txnName(6)))))
			l := openLog(t, o)
			mustAppend(t, l, spec{producer: &record.Producer{ID: 9}, txn: true}.build(t)) // 13
			mustMark(t, l, marker(9, 0, true, 0))                                         // 14
			want = append(want, segment.AbortedTxn{ProducerID: 9, FirstOffset: 13, LastOffset: 14, LastStableOffset: 15})
			if d := cmp.Diff(want, abortedOf(t, l)); d != "" {
				t.Errorf("(-want +got)\n%s", d)
			}
			must(t, l.TruncateTo(9))
			must(t, l.Close())
			o.RecoveryPoint = 9
			if d := cmp.Diff(want[:3], abortedOf(t, openLog(t, o))); d != "" {
				t.Errorf("truncated (-want +got)\n%s", d)
			}
		})
	}
}

// A truncation is the first to find the corrupt index.
func TestCorruptTxnIndexFoundByTruncation(t *testing.T) {
	want := abortedOf(t, openLog(t, transactions(t, vfs.NewMem())))
	mem := vfs.NewMem()
	o := transactions(t, mem)
	bad := contentsOf(t, mem, txnName(6))
	bad[0] = 1
	must(t, putFile(mem, dir+txnName(6), bad))
	l := openLog(t, o)
	must(t, l.TruncateTo(9))
	if d := cmp.Diff(want[:3], abortedOf(t, l)); d != "" {
		t.Errorf("(-want +got)\n%s", d)
	}
}

// The disk is full when an abort is to be indexed. The marker is in the log, readers get the abort, and the file gets
// the entry when there is space again. A crash before that loses nothing.
func TestTxnIndexOnAFullDisk(t *testing.T) {
	mem := vfs.NewMem()
	o := testOptions(mem)
	o.OnFailure = func(err error) { t.Errorf("log failed: %v", err) }
	l := openLog(t, o)
	for i := range int32(3) {
		mustAppend(t, l, spec{producer: &record.Producer{ID: 1, BaseSequence: i}, txn: true}.build(t))
		if i == 1 { // the disk is full for the second abort
			mem.SetHook(func(op vfs.Op) error {
				if needsRoom(op) && op.Name == dir+txnName(0) {
					return &vfs.ShortWrite{N: 5, Err: syscall.ENOSPC}
				}
				return nil
			})
		}
		mustMark(t, l, marker(1, 0, true, 0))
		if got := abortedOf(t, l); len(got) != int(i)+1 {
			t.Fatalf("after %d: got the aborted transactions %v", i, got)
		}
		if i == 1 {
			must(t, l.Flush())
			c := o
			c.FS, c.OnFailure = mem.CrashClone(nil), nil
			if got := abortedOf(t, openLog(t, c)); len(got) != 2 {
				t.Errorf("after a crash: got the aborted transactions %v", got)
			}
			mem.SetHook(nil)
		}
	}
	want := abortedOf(t, l)
	must(t, l.Close())
	o.Clean, o.RecoveryPoint = true, 6
	if d := cmp.Diff(want, abortedOf(t, openLog(t, o))); d != "" || len(want) != 3 {
		t.Errorf("(-want +got)\n%s", d)
	}
}

// An append is the first to notice that an ABORT marker of the active segment has a corrupt base offset. The rebuilt
// transaction index must still accept later aborts.
func TestAppendAfterMarkerWithCorruptOffset(t *testing.T) {
	for bit := range 16 {
		mem := vfs.NewMem()
		o := transactions(t, mem)
		file := contentsOf(t, mem, logName(6))
		for b := range record.Batches(file) {
			if b.BaseOffset() == 8 {
				b.SetBaseOffset(8 ^ 1<<bit)
				break
			}
		}
		must(t, putFile(mem, dir+logName(6), file))
		l := openLog(t, o)
		inTransactions(t, l)(9, "aborted")
		mustMark(t, l, marker(9, 0, true, 0))
		if got, corrupt := committedReader(t, l); !slices.Equal(got, []string{"3:kept0", "11:kept0"}) {
			t.Errorf("bit %d: read %v, corrupt %v", bit, got, corrupt)
		}
	}
}

// The log no longer knows any producer when a truncation removes a COMMIT marker. The leader's marker is an ABORT.
func TestTruncationReopensTxnOfForgottenProducer(t *testing.T) {
	for name, forget := range map[string]func(*Log){
		"expired":  func(l *Log) { l.SetProducerIDExpiration(time.Hour); l.ExpireProducers(testTime.AddDate(100, 0, 0)) },
		"promoted": func(l *Log) { must(t, l.ForgetProducers(1000, func(int64) bool { return true })) },
	} {
		l := openTxn(t)
		mustMark(t, l, marker(1, 0, false, 0))
		l.SetHighWatermark(4)
		forget(l)
		if l.NumProducers() != 0 {
			t.Fatalf("%s: the producer is still known", name)
		}
		must(t, l.TruncateTo(3))
		mustMark(t, l, marker(1, 0, true, 0))
		l.SetHighWatermark(4)
		if got, corrupt := committedReader(t, l); fmt.Sprint(got, corrupt) != "[0:before0 2:behind0] []" {
			t.Errorf("%s: read %v, corrupt %v", name, got, corrupt)
		}
	}
}
