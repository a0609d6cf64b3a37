package commitlog

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/producer"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/vfs"
)

// committedReader reads the log like a read_committed consumer that skips corrupt offsets.
func committedReader(t *testing.T, l *Log) (values []string, corrupt []int64) {
	t.Helper()
	return committedFrom(t, l, l.Offsets().LogStart)
}

// committedFrom is committedReader from a given offset.
func committedFrom(t *testing.T, l *Log, at int64) (values []string, corrupt []int64) {
	t.Helper()
	for {
		r, err := l.Read(at, 1<<20, ReadCommitted, segment.WholeFirst)
		if c, ok := errors.AsType[*segment.CorruptError](err); ok && c.End > at {
			for ; at < c.End; at++ {
				corrupt = append(corrupt, at)
			}
			continue
		}
		must(t, err)
		b := contents(t, r)
		if len(b) == 0 {
			return values, corrupt
		}
		for batch := range record.Batches(b) {
			at = batch.NextOffset()
			// A consumer gets no last offsets: for it, an aborted transaction lasts until a marker in the same response.
			aborted := func(a segment.AbortedTxn) bool {
				return a.ProducerID == batch.ProducerID() && a.FirstOffset <= batch.LastOffset()
			}
			if kind, _ := batch.ControlType(); batch.IsControl() && kind == record.ControlAbort {
				r.Aborted = slices.DeleteFunc(r.Aborted, aborted)
			}
			if batch.IsControl() || batch.IsTransactional() && slices.ContainsFunc(r.Aborted, aborted) {
				continue
			}
			for rec, err := range batch.Records() {
				must(t, err)
				values = append(values, fmt.Sprintf("%d:%s", rec.Offset, rec.Value))
			}
		}
	}
}

// garble overwrites a batch in a way that no power loss explains, so that it counts as corrupt above the recovery point too.
func garble(batch []byte) {
	for i := record.LogOverhead + 5; i < len(batch); i++ { // after the magic byte
		batch[i] = 0xa5
	}
}

// wipe garbles the batch at an offset.
func wipe(t *testing.T, mem *vfs.Mem, offset int64) {
	t.Helper()
	for _, base := range []int64{0, 6} {
		path := dir + segment.Name(base, segment.LogFile, "")
		b := contentsOf(t, mem, segment.Name(base, segment.LogFile, ""))
		for batch := range record.Batches(b) {
			if batch.BaseOffset() == offset {
				garble(batch)
				must(t, putFile(mem, path, b))
				return
			}
		}
	}
	t.Fatalf("no batch at %d", offset)
}

// A marker is overwritten completely. After a clean shutdown the transaction index shows the outcome; after a crash it
// can only show an abort. Records with an unknown outcome are withheld from read_committed consumers until an operator
// decides, and the decision survives restarts. All other records are served.
func TestUndecidedTransaction(t *testing.T) {
	for _, clean := range []bool{true, false} {
		for marker, o := range map[int64]struct {
			first, end int64 // of the records of its producer
			abort      bool
		}{2: {0, 1, true}, 5: {4, 5, true}, 6: {3, 4, false}, 8: {1, 8, true}, 10: {9, 10, true}, 12: {11, 12, false}} {
			t.Run(fmt.Sprintf("clean %v/marker %d", clean, marker), func(t *testing.T) {
				mem := vfs.NewMem()
				options := transactions(t, mem)
				wipe(t, mem, marker)
				options.Clean = clean
				if !clean {
					options.RecoveryPoint = 0
				}
				l := openLog(t, options)
				l.SetHighWatermark(l.Offsets().End)
				got, corrupt := committedReader(t, l)
				if stable := l.Offsets().LastStable; stable != 13 {
					t.Errorf("last stable offset is %d", stable)
				}
				lost := !clean && !o.abort
				want := []string{"3:kept0", "11:kept0"}
				if lost {
					want = slices.DeleteFunc(want, func(s string) bool { return s == fmt.Sprintf("%d:kept0", o.first) })
				}
				if !slices.Equal(got, want) || !slices.Contains(corrupt, marker) || slices.Contains(corrupt, o.first) != lost {
					t.Fatalf("read %v, corrupt %v, want %v", got, corrupt, want)
				}
				list, err := l.UndecidedTxns()
				must(t, err)
				if (len(list) > 0) != lost {
					t.Fatalf("undecided: %v", list)
				}
				must(t, l.Close())
				options.Clean, options.RecoveryPoint = true, 13
				for range 2 { // the index now looks complete
					l = openLog(t, options)
					l.SetHighWatermark(l.Offsets().End)
					again, _ := committedReader(t, l)
					if !slices.Equal(again, got) {
						t.Fatalf("after a restart: read %v, before %v", again, got)
					}
					if lost {
						checkDecision(t, mem, options, list[0], o.first)
					}
					must(t, l.Close())
				}
			})
		}
	}
}

// checkDecision commits a transaction in one copy of a log and aborts it in another.
func checkDecision(t *testing.T, mem *vfs.Mem, options Options, u UndecidedTxn, first int64) {
	t.Helper()
	for _, commit := range []bool{true, false} {
		options.FS = mem.CrashClone(nil)
		options.Clean = false
		options.RecoveryPoint = 0
		l := openLog(t, options)
		if err := l.DecideTxn(u.ProducerID, u.FirstOffset+1, commit); !errors.Is(err, ErrNotUndecided) {
			t.Errorf("decided about nothing: %v", err)
		}
		must(t, l.DecideTxn(u.ProducerID, u.FirstOffset, commit))
		for _, o := range []Options{options, options} {
			l.SetHighWatermark(l.Offsets().End)
			got, corrupt := committedReader(t, l)
			served := slices.Contains(got, fmt.Sprintf("%d:kept0", first))
			if served != commit || slices.Contains(corrupt, first) {
				t.Errorf("commit %v: read %v, corrupt %v", commit, got, corrupt)
			}
			o.FS = options.FS.(*vfs.Mem).CrashClone(nil)
			l = openLog(t, o)
		}
	}
}

// After a bit flip in any marker and either kind of shutdown, read_committed consumers get the same records as before.
func TestMarkerFlip(t *testing.T) {
	for _, clean := range []bool{true, false} {
		for _, base := range []int64{0, 6} {
			name := segment.Name(base, segment.LogFile, "")
			mem := vfs.NewMem()
			transactions(t, mem)
			good := contentsOf(t, mem, name)
			position := 0
			for batch := range record.Batches(good) {
				start := position
				position += batch.Size()
				if !batch.IsControl() {
					continue
				}
				for bit := 8 * start; bit < 8*position; bit += 7 {
					mem := vfs.NewMem()
					o := transactions(t, mem)
					bad := slices.Clone(good)
					bad[bit/8] ^= 1 << (bit % 8)
					must(t, putFile(mem, dir+name, bad))
					o.Clean = clean
					if !clean {
						o.RecoveryPoint = 0
					}
					l := openLog(t, o)
					l.SetHighWatermark(l.Offsets().End)
					got, corrupt := committedReader(t, l)
					if want := []string{"3:kept0", "11:kept0"}; !slices.Equal(got, want) {
						t.Errorf("clean %v, segment %d, bit %d (byte %d of the marker at %d): read %v, corrupt %v", clean, base, bit, bit/8-start, batch.BaseOffset(), got, corrupt)
					}
				}
			}
		}
	}
}

// The transaction index of either segment is missing or empty, after either kind of shutdown.
func TestTxnIndexMissing(t *testing.T) {
	for _, clean := range []bool{true, false} {
		for _, empty := range []bool{true, false} {
			for _, base := range []int64{0, 6} {
				mem := vfs.NewMem()
				want := abortedOf(t, openLog(t, transactions(t, mem)))
				mem = vfs.NewMem()
				o := transactions(t, mem)
				must(t, mem.Remove(dir+txnName(base)))
				if empty {
					must(t, putFile(mem, dir+txnName(base), nil))
				}
				o.Clean = clean
				l := openLog(t, o)
				if got := abortedOf(t, l); !slices.Equal(got, want) {
					t.Errorf("clean %v, empty %v, segment %d: got %v, want %v", clean, empty, base, got, want)
				}
				must(t, l.Close())
				if len(contentsOf(t, mem, txnName(base))) == 0 {
					t.Error("the file was not rebuilt")
				}
			}
		}
	}
}

// With transaction version 2 (KIP-890), a marker has the next epoch, which the next transaction then uses. After a
// crash, a lost marker affects at most its own transaction, and lost records affect no others.
func TestTransactionsOfVersion2(t *testing.T) {
	for wiped, want := range map[int64][]string{
		1: {"0:a0", "3:b0", "4:b0", "5:b0"}, // the ABORT of another producer, which had no records
		2: {"3:b0", "4:b0", "5:b0"},         // the COMMIT of a; nothing shows the outcome
		4: {"0:a0", "3:b0", "5:b0"},         // a record
		6: {"0:a0"},                         // the COMMIT of b; the next batch has a higher epoch
		8: {"0:a0", "3:b0", "4:b0", "5:b0"}, // the ABORT of c; the index lists it
	} {
		mem := vfs.NewMem()
		o := testOptions(mem)
		l := openLog(t, o)
		data := func(epoch int16, sequence int32, tag string) {
			mustAppend(t, l, spec{producer: &record.Producer{ID: 1, Epoch: epoch, BaseSequence: sequence}, txn: true, tag: tag}.build(t))
		}
		data(0, 0, "a")                        // 0
		mustMark(t, l, marker(2, 1, true, 0))  // 1
		mustMark(t, l, marker(1, 1, false, 0)) // 2
		data(1, 0, "b")                        // 3
		data(1, 1, "b")                        // 4
		data(1, 2, "b")                        // 5
		mustMark(t, l, marker(1, 2, false, 0)) // 6
		data(2, 0, "c")                        // 7
		mustMark(t, l, marker(1, 3, true, 0))  // 8
		must(t, l.Close())
		wipe(t, mem, wiped)
		l = openLog(t, o)
		l.SetHighWatermark(l.Offsets().End)
		got, corrupt := committedReader(t, l)
		if !slices.Equal(got, want) || l.Offsets().LastStable != 9 {
			t.Errorf("wiped %d: read %v, corrupt %v, last stable offset %d, want %v", wiped, got, corrupt, l.Offsets().LastStable, want)
		}
	}
}

// txnBeforeCorruption writes a record of producer 1 at offset 0, two markers of another producer, and plain records
// from offset 3 on, rolling at the given offsets. It closes the log and overwrites the markers.
func txnBeforeCorruption(t *testing.T, mem *vfs.Mem, rolls ...int64) Options {
	t.Helper()
	o := testOptions(mem)
	l := openLog(t, o)
	mustAppend(t, l, spec{producer: &record.Producer{ID: 1}, txn: true, tag: "a"}.build(t)) // 0
	mustMark(t, l, marker(2, 0, true, 0))                                                   // 1
	mustMark(t, l, marker(2, 0, true, 0))                                                   // 2
	for i, tag := range []string{"b", "c", "d"} {
		if slices.Contains(rolls, int64(i+3)) {
			must(t, l.Roll())
		}
		mustAppend(t, l, spec{tag: tag}.build(t))
	}
	must(t, l.Close())
	wipe(t, mem, 2)
	wipe(t, mem, 1)
	o.Clean, o.RecoveryPoint = true, 6
	return o
}

// A transaction that is open in a snapshot after the corrupt range continues. It is therefore not undecided when its
// marker arrives and the log is reopened.
func TestSnapshotShowsOpenTxn(t *testing.T) {
	for _, clean := range []bool{true, false} {
		for _, abort := range []bool{true, false} {
			mem := vfs.NewMem()
			o := txnBeforeCorruption(t, mem, 4)
			l := openLog(t, o)
			mustMark(t, l, marker(1, 0, abort, 0)) // 6
			must(t, l.Close())
			o.Clean, o.RecoveryPoint = clean, 7
			if !clean {
				o.RecoveryPoint = 0
			}
			for range 2 {
				l = openLog(t, o)
				l.SetHighWatermark(l.Offsets().End)
				got, corrupt := committedReader(t, l)
				want := []string{"0:a0", "3:b0", "4:c0", "5:d0"}
				if abort {
					want = want[1:]
				}
				if !slices.Equal(got, want) || !slices.Equal(corrupt, []int64{1, 2}) {
					t.Errorf("clean %v, abort %v: read %v, corrupt %v", clean, abort, got, corrupt)
				}
				must(t, l.Close())
				o.Clean, o.RecoveryPoint = true, 7
			}
		}
	}
}

// A transaction stays open across a corrupt range when the log is truncated after that range, and the producer's next
// record belongs to it.
func TestTruncationKeepsOpenTxn(t *testing.T) {
	for _, rolls := range [][]int64{nil, {4}, {5}} {
		mem := vfs.NewMem()
		l := openLog(t, txnBeforeCorruption(t, mem, rolls...))
		must(t, l.TruncateTo(5))
		mustAppend(t, l, spec{producer: &record.Producer{ID: 1, BaseSequence: 1}, txn: true, tag: "e"}.build(t)) // 5
		l.SetHighWatermark(6)
		if stable := l.Offsets().LastStable; stable != 0 {
			t.Errorf("rolls %v: last stable offset %d", rolls, stable)
		}
		mustMark(t, l, marker(1, 0, true, 0)) // 6
		l.SetHighWatermark(7)
		if got, corrupt := committedReader(t, l); !slices.Equal(got, []string{"3:b0", "4:c0"}) {
			t.Errorf("rolls %v: read %v, corrupt %v", rolls, got, corrupt)
		}
	}
}

// A truncated marker no longer shows anything. The transaction may have ended in the earlier corrupt range, unless a
// snapshot has it open.
func TestTruncationOfMarkerAfterCorruption(t *testing.T) {
	for _, snapshot := range []bool{true, false} {
		mem := vfs.NewMem()
		o := txnBeforeCorruption(t, mem, 4)
		l := openLog(t, o)
		mustMark(t, l, marker(1, 0, true, 0)) // 6
		if !snapshot {
			must(t, mem.Remove(dir+producer.SnapshotName(4)))
			must(t, mem.Remove(dir+producer.SnapshotName(6)))
		}
		must(t, l.TruncateTo(3))
		l.SetHighWatermark(3)
		got, corrupt := committedReader(t, l)
		list, err := l.UndecidedTxns()
		must(t, err)
		stable := l.Offsets().LastStable
		if snapshot && (stable != 0 || len(list) > 0) || !snapshot && (stable != 3 || len(list) != 1 || !slices.Contains(corrupt, 0)) || len(got) > 0 {
			t.Errorf("snapshot %v: read %v, corrupt %v, stable %d, undecided %v", snapshot, got, corrupt, stable, list)
		}
	}
}

// A snapshot also shows this for earlier segments: their snapshots, which recovery rebuilds, have the transaction open.
func TestLaterSnapshotShowsOpenTxn(t *testing.T) {
	mem := vfs.NewMem()
	o := txnBeforeCorruption(t, mem, 4, 5)
	must(t, mem.Remove(dir+producer.SnapshotName(4)))
	o.Clean, o.RecoveryPoint = false, 0
	l := openLog(t, o)
	mustMark(t, l, marker(1, 0, true, 0)) // 6
	must(t, l.TruncateTo(5))
	l.SetHighWatermark(5)
	if got, corrupt := committedReader(t, l); l.Offsets().LastStable != 0 || len(got) > 0 {
		t.Errorf("read %v, corrupt %v, last stable offset %d", got, corrupt, l.Offsets().LastStable)
	}
}

// Without snapshots after the corrupt range, recovery cannot tell whether a transaction is open, and does not treat it
// as committed.
func TestCorruptionWithoutSnapshots(t *testing.T) {
	mem := vfs.NewMem()
	o := txnBeforeCorruption(t, mem, 4, 5)
	for _, offset := range []int64{4, 5, 6} {
		must(t, mem.Remove(dir+producer.SnapshotName(offset)))
	}
	o.Clean, o.RecoveryPoint = false, 5
	l := openLog(t, o)
	l.SetHighWatermark(6)
	got, corrupt := committedReader(t, l)
	if !slices.Equal(got, []string{"3:b0", "4:c0", "5:d0"}) || !slices.Contains(corrupt, 0) {
		t.Errorf("read %v, corrupt %v", got, corrupt)
	}
}

// Sequence numbers show that a transaction continues after a corrupt range, and it ends in the same segment. Its marker
// is not searched for in later segments.
func TestTxnEndsAfterCorruption(t *testing.T) {
	for _, clean := range []bool{true, false} {
		mem := vfs.NewMem()
		o := testOptions(mem)
		l := openLog(t, o)
		for i := range int32(3) {
			mustAppend(t, l, spec{producer: &record.Producer{ID: 1, BaseSequence: i}, txn: true, tag: "as-large-as-marker"}.build(t))
		}
		mustMark(t, l, marker(1, 0, false, 0)) // 3
		must(t, l.Roll())
		mustAppend(t, l, spec{tag: "b"}.build(t)) // 4
		must(t, l.Close())
		wipe(t, mem, 1)
		o.Clean = clean
		if clean {
			o.RecoveryPoint = 5
		}
		for range 2 {
			l = openLog(t, o)
			l.SetHighWatermark(5)
			got, corrupt := committedReader(t, l)
			if !slices.Equal(got, []string{"0:as-large-as-marker0", "2:as-large-as-marker0", "4:b0"}) || !slices.Equal(corrupt, []int64{1}) {
				t.Errorf("clean %v: read %v, corrupt %v", clean, got, corrupt)
			}
			must(t, l.Close())
			o.Clean, o.RecoveryPoint = true, 5
		}
	}
}

// A transaction continued after the first of two corrupt ranges, but may have ended in the second. It does not count as
// open after the segment.
func TestTxnBeforeTwoCorruptRanges(t *testing.T) {
	mem := vfs.NewMem()
	o := testOptions(mem)
	l := openLog(t, o)
	data := func(sequence int32) {
		mustAppend(t, l, spec{producer: &record.Producer{ID: 1, BaseSequence: sequence}, txn: true, tag: "as-large-as-marker"}.build(t))
	}
	data(0)                                // 0
	data(1)                                // 1
	data(2)                                // 2
	mustMark(t, l, marker(2, 0, true, 0))  // 3
	mustMark(t, l, marker(2, 0, true, 0))  // 4
	mustMark(t, l, marker(1, 0, false, 0)) // 5
	must(t, l.Roll())
	mustAppend(t, l, spec{tag: "b"}.build(t)) // 6
	must(t, l.Close())
	for _, offset := range []int64{4, 3, 1} {
		wipe(t, mem, offset)
	}
	for range 3 {
		l = openLog(t, o)
		l.SetHighWatermark(7)
		got, corrupt := committedReader(t, l)
		list, err := l.UndecidedTxns()
		must(t, err)
		beyond := slices.ContainsFunc(list, func(u UndecidedTxn) bool { return u.EndOffset > 5 })
		if !slices.Equal(got, []string{"6:b0"}) || len(list) == 0 || beyond {
			t.Errorf("read %v, corrupt %v, undecided %v", got, corrupt, list)
		}
		l.Abandon()
	}
}

// An ABORT marker after a corrupt range may end the transaction from before that range, or a later one. The index of
// the marker's segment shows which. If it is missing or names another producer, the outcome is unknown.
func TestMarkerWithoutItsIndex(t *testing.T) {
	f := func(harm func(mem *vfs.Mem, name string)) {
		t.Helper()
		mem := vfs.NewMem()
		o := testOptions(mem)
		l := openLog(t, o)
		data := func(sequence int32, tag string) {
			mustAppend(t, l, spec{producer: &record.Producer{ID: 1, BaseSequence: sequence}, txn: true, tag: tag}.build(t))
		}
		data(0, "a")
		mustAppend(t, l, spec{records: 4, size: 100}.build(t)) // 1 to 4
		data(1, "b")                                           // 5
		must(t, l.Roll())
		mustMark(t, l, marker(1, 0, true, 0)) // 6, the end of a and b
		must(t, l.Close())
		b := contentsOf(t, mem, segment.Name(0, segment.LogFile, ""))
		for batch := range record.Batches(b) {
			if batch.BaseOffset() == 1 {
				garble(batch)
			}
		}
		must(t, putFile(mem, dir+segment.Name(0, segment.LogFile, ""), b))
		harm(mem, txnName(6))
		// Old brokers took no snapshots at rolls, so nothing else shows the outcome.
		must(t, mem.Remove(dir+producer.SnapshotName(6)))
		o.Clean = true
		l = openLog(t, o)
		l.SetHighWatermark(l.Offsets().End)
		if got, corrupt := committedReader(t, l); len(got) > 0 {
			t.Errorf("aborted records are read: %v, corrupt %v", got, corrupt)
		}
		must(t, l.Close())
	}
	f(func(*vfs.Mem, string) {})
	f(func(mem *vfs.Mem, name string) { must(t, mem.Remove(dir+name)) })
	f(func(mem *vfs.Mem, name string) {
		b := contentsOf(t, mem, name)
		b[3] ^= 1
		must(t, putFile(mem, dir+name, b))
	})
}

// An open transaction that started below the log start offset is not undecided.
func TestOpenTxnBelowLogStart(t *testing.T) {
	mem := vfs.NewMem()
	o := testOptions(mem)
	l := openLog(t, o)
	data := func(sequence int32) {
		t.Helper()
		mustAppend(t, l, spec{producer: &record.Producer{ID: 1, BaseSequence: sequence}, txn: true, tag: "a"}.build(t))
	}
	data(0)                                   // 0
	mustAppend(t, l, spec{tag: "b"}.build(t)) // 1
	mustAppend(t, l, spec{tag: "b"}.build(t)) // 2
	data(1)                                   // 3
	must(t, l.Roll())
	mustAppend(t, l, spec{tag: "c"}.build(t)) // 4
	must(t, l.Flush())
	l.Abandon()
	wipe(t, mem, 1) // makes the scan start at the base offset
	o.LogStartOffset, o.RecoveryPoint = 1, 0
	l = openLog(t, o)
	l.SetHighWatermark(5)
	committedReader(t, l)
	if list, err := l.UndecidedTxns(); err != nil || len(list) > 0 {
		t.Fatalf("undecided %v, %v", list, err)
	}
	data(2)                               // 5
	mustMark(t, l, marker(1, 0, true, 0)) // 6
	l.SetHighWatermark(7)
	if got, corrupt := committedReader(t, l); !slices.Equal(got, []string{"2:b0", "4:c0"}) || !slices.Equal(corrupt, []int64{1}) {
		t.Errorf("read %v, corrupt %v", got, corrupt)
	}
}

// If all segments are gone, as after a crash during a truncation, gregor-transactions does not apply to new records.
func TestRecordedOutcomesOfRemovedSegments(t *testing.T) {
	mem := vfs.NewMem()
	o := transactions(t, mem)
	wipe(t, mem, 12)
	o.Clean, o.RecoveryPoint = false, 0
	l := openLog(t, o)
	l.SetHighWatermark(13)
	if list, err := l.UndecidedTxns(); err != nil || len(list) != 1 {
		t.Fatalf("undecided %v, %v", list, err)
	}
	l.Abandon()
	names, err := listNames(mem, dir)
	must(t, err)
	for _, name := range names {
		if _, _, _, ok := segment.ParseName(name); ok || strings.HasSuffix(name, ".snapshot") || name == checkpoint.Losses {
			must(t, mem.Remove(dir+name))
		}
	}
	l = openLog(t, o)
	if l.Offsets().End > 0 {
		t.Fatalf("log [%d,%d)", l.Offsets().LogStart, l.Offsets().End)
	}
	for l.Offsets().End < 11 {
		mustAppend(t, l, spec{}.build(t))
	}
	mustAppend(t, l, spec{producer: &record.Producer{ID: 4}, txn: true}.build(t)) // 11
	mustAppend(t, l, spec{tag: "b"}.build(t))                                     // 12
	mustMark(t, l, marker(4, 0, true, 0))                                         // 13
	must(t, l.Flush())
	l.Abandon()
	l = openLog(t, o)
	l.SetHighWatermark(14)
	got, corrupt := committedReader(t, l)
	if len(corrupt) > 0 || slices.ContainsFunc(got, func(s string) bool { return strings.HasPrefix(s, "11:") }) {
		t.Errorf("log [%d,%d): read %v, corrupt %v", l.Offsets().LogStart, l.Offsets().End, got, corrupt)
	}
}

// After a clean shutdown, a missing index entry shows a commit. Readers get the same result after a later crash, when a
// missing entry shows nothing.
func TestInferredCommitSurvivesCrash(t *testing.T) {
	mem := vfs.NewMem()
	o := transactions(t, mem)
	wipe(t, mem, 12)
	l := openLog(t, o)
	l.SetHighWatermark(13)
	want, _ := committedReader(t, l)
	if !slices.Equal(want, []string{"3:kept0", "11:kept0"}) {
		t.Fatalf("read %v", want)
	}
	for _, point := range []int64{13, 0} {
		l.Abandon()
		o.Clean, o.RecoveryPoint = false, point
		l = openLog(t, o)
		l.SetHighWatermark(13)
		if got, corrupt := committedReader(t, l); !slices.Equal(got, want) {
			t.Errorf("recovery point %d: read %v, corrupt %v", point, got, corrupt)
		}
		if list, err := l.UndecidedTxns(); err != nil || len(list) > 0 {
			t.Errorf("undecided %v, %v", list, err)
		}
	}
}

// A sealed segment is truncated between two batches. Aborts that the index lists stay aborted although their markers
// are gone, and later records are served. The same holds for a compacted log, where gaps are normal.
func TestEndOfSegmentLost(t *testing.T) {
	for _, compact := range []bool{false, true} {
		for _, point := range []int64{-1, 13, 0} { // -1 stands for a clean shutdown
			for keep := range 6 {
				mem := vfs.NewMem()
				o := transactions(t, mem)
				name, size := segment.Name(0, segment.LogFile, ""), 0
				b := contentsOf(t, mem, name)
				for batch := range record.Batches(b) {
					if batch.BaseOffset() < int64(keep) {
						size += batch.Size()
					}
				}
				must(t, putFile(mem, dir+name, b[:size]))
				o.Config.Compact = compact
				if o.Clean = point < 0; !o.Clean {
					o.RecoveryPoint = point
				}
				for range 3 {
					l := openLog(t, o)
					l.SetHighWatermark(13)
					got, corrupt := committedReader(t, l)
					got = slices.DeleteFunc(got, func(s string) bool { return s == "3:kept0" && keep > 3 })
					if !slices.Equal(got, []string{"11:kept0"}) || l.Offsets().LastStable != 13 {
						t.Errorf("compact %v, recovery point %d, up to %d: read %v, corrupt %v, last stable offset %d", compact, point, keep, got, corrupt, l.Offsets().LastStable)
					}
					must(t, l.Close())
					o.Clean, o.RecoveryPoint = true, 13
				}
			}
		}
	}
}

// A truncation inside the batch after a corrupt range extends that range. The undecided transaction stays undecided.
func TestUndecidedInExtendedCorruptRange(t *testing.T) {
	mem := vfs.NewMem()
	o := testOptions(mem)
	l := openLog(t, o)
	mustAppend(t, l, spec{producer: &record.Producer{ID: 1}, txn: true, tag: "a"}.build(t)) // 0
	mustMark(t, l, marker(1, 0, false, 0))                                                  // 1
	mustMark(t, l, marker(2, 0, true, 0))                                                   // 2, so that there is an index
	mustAppend(t, l, spec{producer: &record.Producer{ID: 2}, txn: true, tag: "b"}.build(t)) // 3
	mustMark(t, l, marker(2, 0, true, 0))                                                   // 4
	must(t, l.Roll())
	mustAppend(t, l, spec{producer: &record.Producer{ID: 3}, txn: true, tag: "c"}.build(t))                  // 5
	mustMark(t, l, marker(3, 0, true, 0))                                                                    // 6
	mustAppend(t, l, spec{producer: &record.Producer{ID: 1, BaseSequence: 1}, txn: true, tag: "d"}.build(t)) // 7
	mustMark(t, l, marker(1, 0, false, 0))                                                                   // 8
	mustAppend(t, l, spec{records: 3, tag: "e"}.build(t))                                                    // 9 to 11
	must(t, l.Close())
	b := contentsOf(t, mem, segment.Name(5, segment.LogFile, ""))
	for batch := range record.Batches(b) {
		if batch.BaseOffset() == 8 {
			garble(batch)
		}
	}
	must(t, vfs.WriteFileAtomic(mem, dir+segment.Name(5, segment.LogFile, ""), b))
	l = openLog(t, o)
	must(t, l.TruncateTo(10))
	for i := range 3 {
		l.SetHighWatermark(10)
		got, corrupt := committedReader(t, l)
		if !slices.Equal(got, []string{"0:a0"}) || !slices.Equal(corrupt[:2], []int64{7, 8}) {
			t.Errorf("restart %d: read %v, corrupt %v", i, got, corrupt)
		}
		must(t, l.Close())
		o.Clean, o.RecoveryPoint = true, 10
		l = openLog(t, o)
	}
	must(t, l.Close())
}

// After a recorded transaction, its producer starts another one in the same segment, which ends in a later segment. The
// recorded outcome does not apply to that one.
func TestTxnAfterRecordedOne(t *testing.T) {
	for _, outcome := range []checkpoint.TransactionOutcome{checkpoint.Commit, checkpoint.Abort, checkpoint.Undecided} {
		mem := vfs.NewMem()
		o := testOptions(mem)
		l := openLog(t, o)
		mustAppend(t, l, spec{producer: &record.Producer{ID: 1}, txn: true, tag: "a"}.build(t)) // 0
		mustAppend(t, l, spec{tag: "b"}.build(t))                                               // 1, in place of the lost marker
		mustAppend(t, l, spec{producer: &record.Producer{ID: 1, BaseSequence: 1}, txn: true, tag: "c"}.build(t))
		must(t, l.Roll())
		mustMark(t, l, marker(1, 0, true, 0)) // 3
		must(t, l.Close())
		index := contentsOf(t, mem, txnName(3))
		index[17] = 2 // the first offset
		must(t, vfs.WriteFileAtomic(mem, dir+txnName(3), index))
		must(t, checkpoint.WriteTransactions(mem, dir+checkpoint.TransactionsFile, []checkpoint.LostTransaction{{ProducerID: 1, FirstOffset: 0, EndOffset: 2, Outcome: outcome}}))
		o.Clean, o.RecoveryPoint = true, 4
		want := []string{"1:b0"}
		if outcome == checkpoint.Commit {
			want = []string{"0:a0", "1:b0"}
		}
		for range 2 {
			l = openLog(t, o)
			l.SetHighWatermark(4)
			if got, corrupt := committedReader(t, l); !slices.Equal(got, want) || (len(corrupt) > 0) != (outcome == checkpoint.Undecided) {
				t.Errorf("%v: read %v, corrupt %v, want %v", outcome, got, corrupt, want)
			}
			must(t, l.Close())
		}
	}
}

// If gregor-transactions cannot be written, the read fails, and the next one writes the file.
func TestOutcomeIsWrittenBeforeItIsServed(t *testing.T) {
	mem := vfs.NewMem()
	o := transactions(t, mem)
	wipe(t, mem, 12)
	l := openLog(t, o)
	l.SetHighWatermark(13)
	mem.SetHook(func(op vfs.Op) error {
		if op.Kind.Changes() && strings.Contains(op.Name, checkpoint.TransactionsFile) {
			return syscall.EMFILE
		}
		return nil
	})
	if _, err := l.Read(11, 1<<20, ReadCommitted, segment.WholeFirst); !errors.Is(err, syscall.EMFILE) {
		t.Fatalf("got %v, want the error of the write", err)
	}
	mem.SetHook(nil)
	got, _ := committedFrom(t, l, 11)
	if file := string(contentsOf(t, mem, checkpoint.TransactionsFile)); len(got) != 1 || !strings.Contains(file, "4 11 13 COMMIT") {
		t.Errorf("read %v, and the file has %q", got, file)
	}
}

// In a compacted log, a transaction without a readable marker may have lost it to the cleaner. That does not apply if
// a later index lists the producer. Here the entry starts at the log start offset, after the transaction's first record.
func TestCorruptAbortMarkerIsNotTakenForCompacted(t *testing.T) {
	mem := vfs.NewMem()
	o := testOptions(mem)
	o.Config.Compact = true
	l := openLog(t, o)
	data := inTransactions(t, l)
	data(1, "deleted") // 0
	data(1, "aborted") // 1
	must(t, l.Roll())
	must(t, l.Close())
	o.LogStartOffset = 1
	l = openLog(t, o)                         // recovery starts the transaction at 1
	mustMark(t, l, marker(1, 0, true, 0))     // 2
	mustAppend(t, l, spec{tag: "b"}.build(t)) // 3
	must(t, l.Close())
	overwrite(t, mem, logName(2), 0, make([]byte, len(marker(1, 0, true, 0))))
	o.Clean, o.RecoveryPoint = true, 4
	l = openLog(t, o)
	l.SetHighWatermark(4)
	for read := range 2 {
		if got, corrupt := committedReader(t, l); !slices.Equal(got, []string{"3:b0"}) {
			t.Errorf("read %d: got %v, corrupt %v", read, got, corrupt)
		}
	}
}
