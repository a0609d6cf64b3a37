package commitlog

import (
	"encoding/binary"
	"fmt"
	"slices"
	"testing"

	"github.com/gregor-kafka/gregor/vfs"
)

// repeatedTransactions writes four segments in which the transactions of two producers start and end, and closes the
// log.
func repeatedTransactions(t *testing.T, mem *vfs.Mem) Options {
	t.Helper()
	o := testOptions(mem)
	l := openLog(t, o)
	data := inTransactions(t, l)
	end := func(id int64, abort bool) {
		t.Helper()
		mustMark(t, l, marker(id, 0, abort, 0))
	}
	data(1, "kept") // 0
	end(1, false)   // 1
	data(1, "lost") // 2
	data(2, "lost") // 3
	must(t, l.Roll())
	data(1, "lost") // 4
	data(2, "lost") // 5
	data(1, "lost") // 6
	must(t, l.Roll())
	data(1, "lost") // 7
	end(1, true)    // 8
	data(1, "kept") // 9
	end(1, false)   // 10
	data(1, "lost") // 11
	end(1, true)    // 12
	end(2, true)    // 13
	must(t, l.Roll())
	data(1, "lost") // 14
	data(1, "lost") // 15
	end(1, true)    // 16
	must(t, l.Close())
	o.Clean, o.RecoveryPoint = true, 17
	return o
}

// An index entry gets every possible first offset. From any start offset and after either kind of shutdown,
// read_committed consumers get exactly the committed records, and the index is corrected.
func TestFirstOffsetOfAborted(t *testing.T) {
	entries := map[int64]int{7: 3, 14: 1} // by base
	for base, count := range entries {
		for i := range count {
			for first := range int64(17) {
				for _, point := range []int64{-1, 17, 0} { // -1 stands for a clean shutdown
					t.Run(fmt.Sprintf("segment %d, entry %d, first %d, recovery point %d", base, i, first, point), func(t *testing.T) {
						mem := vfs.NewMem()
						o := repeatedTransactions(t, mem)
						want := contentsOf(t, mem, txnName(base))
						bad := slices.Clone(want)
						binary.BigEndian.PutUint64(bad[34*i+10:], uint64(first))
						must(t, vfs.WriteFileAtomic(mem, dir+txnName(base), bad))
						if o.Clean = point < 0; !o.Clean {
							o.RecoveryPoint = point
						}
						checkFirstOffset(t, mem, o, base, want)
					})
				}
			}
		}
	}
}

// An index entry claims that an aborted transaction of another producer had not begun yet. Kafka and the tier would not
// look for that transaction, so the entry is corrected.
func TestLastStableOfAborted(t *testing.T) {
	for i, stable := range []uint64{9, 13} {
		mem := vfs.NewMem()
		o := repeatedTransactions(t, mem)
		want := contentsOf(t, mem, txnName(7))
		bad := slices.Clone(want)
		binary.BigEndian.PutUint64(bad[34*i+26:], stable)
		must(t, vfs.WriteFileAtomic(mem, dir+txnName(7), bad))
		checkFirstOffset(t, mem, o, 7, want)
	}
}

func checkFirstOffset(t *testing.T, mem *vfs.Mem, o Options, base int64, index []byte) {
	t.Helper()
	for from := range int64(17) {
		copied := mem.CrashClone(nil)
		o.FS = copied
		l := openLog(t, o)
		l.SetHighWatermark(17)
		var want []string
		if from == 0 {
			want = append(want, "0:kept0")
		}
		if from <= 9 {
			want = append(want, "9:kept0")
		}
		if got, corrupt := committedFrom(t, l, from); !slices.Equal(got, want) || len(corrupt) > 0 {
			t.Errorf("from %d: read %v, corrupt %v, want %v", from, got, corrupt, want)
		}
		if got := contentsOf(t, copied, txnName(base)); from == 0 && !slices.Equal(got, index) {
			t.Errorf("the index is %x, want %x", got, index)
		}
		l.Abandon()
	}
}

// A .log file starts after an ABORT marker, as a file from another log might. The index entry for that marker still
// counts, although the producer's next marker is a COMMIT.
func TestMarkerInAGap(t *testing.T) {
	for begins, want := range map[uint64][]string{9: {"0:kept0", "9:kept0"}, 13: {"0:kept0"}} {
		mem := vfs.NewMem()
		o := repeatedTransactions(t, mem)
		log := contentsOf(t, mem, logName(7))
		for binary.BigEndian.Uint64(log) < begins {
			log = log[12+binary.BigEndian.Uint32(log[8:]):]
		}
		must(t, vfs.WriteFileAtomic(mem, dir+logName(7), log))
		must(t, removeFiles(mem, dir, []string{indexName(7), timeName(7)}))
		l := openLog(t, o)
		l.SetHighWatermark(17)
		if got, _ := committedFrom(t, l, 0); !slices.Equal(got, want) {
			t.Errorf("the file begins at %d: read %v, want %v", begins, got, want)
		}
		l.Abandon()
	}
}
