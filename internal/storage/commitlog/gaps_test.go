package commitlog

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/vfs"
)

// wantPendingGaps compares the pending gaps with pairs of first offset and end.
func wantPendingGaps(t *testing.T, l *Log, pairs ...int64) {
	t.Helper()
	var got []int64
	for _, g := range l.gaps.Load().pending() {
		got = append(got, g.First, g.End)
	}
	if !slices.Equal(got, pairs) {
		t.Errorf("pending gaps: got %v, want %v", got, pairs)
	}
}

// recordStates has an r for each readable record, a - for each offset that readers pass, and a ! for each corrupt one.
func recordStates(t *testing.T, l *Log) string {
	t.Helper()
	states := []byte(offsetStates(t, l, ReadLogEnd))
	for offset, state := range states {
		if state != 'r' {
			continue
		}
		r, err := l.Read(int64(offset), 1, ReadLogEnd, segment.WholeFirst)
		must(t, err)
		if record.Batch(contents(t, r)).Count() == 0 {
			states[offset] = '-'
		}
	}
	return string(states)
}

// killedLog has the offsets [0,5) in one segment and [5,9) in another, in batches of one size. Its recovery point is 2.
func killedLog(t *testing.T) (_ *vfs.Mem, _ Options, batchSize int64) {
	mem := vfs.NewMem()
	o := testOptions(mem)
	l := openLog(t, o)
	for i := range 9 {
		if i == 5 {
			must(t, l.Roll())
		}
		mustAppend(t, l, spec{tag: "record"}.build(t))
	}
	batchSize = l.Size() / 9
	must(t, l.Flush())
	l.background.Wait()
	l.Abandon()
	o.RecoveryPoint, o.HighWatermark = 2, 9
	return mem, o, batchSize
}

// What a power loss takes above the recovery point is a gap, wherever it is. Anything else stays an error. The gaps survive
// restarts, and a power loss at any step of the recovery, until a leader continues after them.
func TestUnsyncedRecordsLeaveGaps(t *testing.T) {
	var mem *vfs.Mem
	var size int64
	cut := func(base, batches, extra int64) { cutFile(t, mem, logName(base), batches*size+extra) }
	fill := func(base, batch int64, b byte) {
		overwrite(t, mem, logName(base), batch*size, bytes.Repeat([]byte{b}, int(size)))
	}
	f := func(name, want string, harm func(o *Options), pending ...int64) {
		t.Run(name, func(t *testing.T) {
			var o Options
			mem, o, size = killedLog(t)
			harm(&o)
			mem = syncedCopy(t, mem)
			o.FS = mem
			crashes := powerLossesDuring(mem, func() { openLog(t, o).Abandon() })
			for i, disk := range append(crashes, mem) {
				o := o
				o.FS = disk
				l := openLog(t, o)
				wantPendingGaps(t, l, pending...)
				if i%2 == 0 { // no checkpoint shows the gaps any more
					must(t, l.Close())
					o.Clean, o.RecoveryPoint, o.HighWatermark = true, l.RecoveryPoint(), l.Offsets().End
					l = openLog(t, o)
					wantPendingGaps(t, l, pending...)
				}
				must(t, l.ContinueAt(0, 1))
				if got := recordStates(t, l); got != want || len(l.AcceptedGaps()) != len(pending)/2 {
					t.Fatalf("disk %d: got %s and the gaps %v, want %s", i, got, l.AcceptedGaps(), want)
				}
				l.background.Wait()
				stored, err := checkpoint.ReadLossTable(disk, dir+checkpoint.Losses)
				if err != nil || len(stored.Unsynced) > 0 {
					t.Errorf("disk %d: %s has %v (%v)", i, checkpoint.Losses, stored, err)
				}
				l.Abandon()
				o.Clean = false
				l = openLog(t, o)
				wantPendingGaps(t, l)
				l.Abandon()
			}
		})
	}
	f("nothing", "rrrrrrrrr", func(*Options) {})
	f("tail", "rrrrrr---", func(*Options) { cut(5, 1, 0) }, 6, 9)
	f("torn tail", "rrrrrr---", func(*Options) { cut(5, 1, 70) }, 6, 9)
	f("tail of zeros", "rrrrrrr--", func(*Options) { fill(5, 2, 0); fill(5, 3, 0) }, 7, 9)
	f("tail of old blocks", "rrrrrrrr-", func(*Options) { fill(5, 3, 'x') }, 8, 9)
	f("tail before a roll", "rrr------", func(*Options) { cut(0, 3, 0); cut(5, 0, 0) }, 3, 9)
	f("only the roll shows the tail", "rrr--", func(o *Options) { cut(0, 3, 9); cut(5, 0, 0); o.HighWatermark = 0 }, 3, 5)
	f("missing last segment", "rrrrr----", func(*Options) { removeAll(t, mem, logName(5)) }, 5, 9)
	f("end of a sealed segment", "rrr--rrrr", func(*Options) { cut(0, 3, 0) }, 3, 5)
	f("holes and tail", "rr-r-r-r-", func(*Options) { fill(0, 2, 0); cut(0, 4, 20); fill(5, 1, 0); cut(5, 3, 0) }, 2, 3, 4, 5, 6, 7, 8, 9)
	f("holes in a compacted log", "rr-r-rrrr", func(o *Options) { o.Config.Compact = true; fill(0, 2, 0); fill(0, 4, 0) }, 2, 3, 4, 5)
	f("hole and bit flip", "rrrrr-r!r", func(*Options) { fill(5, 0, 0); overwrite(t, mem, logName(5), 2*size+66, []byte{0x7f}) }, 5, 6)
	f("synced tail", "rrrrrr!!!", func(o *Options) { o.RecoveryPoint = 7; cut(5, 1, 0) })
	f("synced hole", "r!rrrrrrr", func(*Options) { fill(0, 1, 0) })
	f("durable log", "rrrrrr!!!", func(o *Options) { o.Durable = true; cut(5, 1, 0) })
}

func syncedCopy(t *testing.T, mem *vfs.Mem) *vfs.Mem {
	fork := vfs.NewMem()
	must(t, errors.Join(vfs.MkdirAll(fork, dir, 0o755), fork.SyncDir("/"), fork.SyncDir("/data")))
	for _, name := range names(t, mem) {
		must(t, vfs.WriteFileAtomic(fork, dir+name, contentsOf(t, mem, name)))
	}
	return fork
}

// A disk without room for the split keeps the hole in quarantine, and the log opens.
func TestHoleOnAFullDisk(t *testing.T) {
	mem, o, size := killedLog(t)
	overwrite(t, mem, logName(5), size, make([]byte, size))
	mem.SetHook(func(op vfs.Op) error {
		if op.Kind == vfs.OpWrite && strings.HasSuffix(op.Name, segment.CleanedSuffix) {
			return syscall.ENOSPC
		}
		return nil
	})
	if got := recordStates(t, openLog(t, o)); got != "rrrrrr!rr" {
		t.Errorf("got %s", got)
	}
}

// No append gets a lost offset, even if the leader could not write the empty batch at first. A follower reuses the offsets
// for the records that had them.
func TestAppendAfterGap(t *testing.T) {
	mem, o, size := killedLog(t)
	cutFile(t, mem, logName(5), size)
	follower := o
	follower.FS = syncedCopy(t, mem)

	l := openLog(t, o)
	mem.SetHook(func(op vfs.Op) error {
		if op.Kind == vfs.OpWrite {
			return syscall.ENOSPC
		}
		return nil
	})
	if err := l.ContinueAt(20, 1); err == nil {
		t.Error("continued on a full disk")
	}
	mem.SetHook(nil)
	info, err := l.AppendAsLeader(spec{}.build(t), 1, AppendOptions{})
	if err != nil || info.FirstOffset != 20 {
		t.Errorf("appended at %d (%v), want 20", info.FirstOffset, err)
	}
	if epoch, end := l.EpochEndOffset(0); epoch != 0 || end != 6 {
		t.Errorf("epoch %d ends at %d, want epoch 0 to end with its last record at 6", epoch, end)
	}
	must(t, l.ContinueAt(3*math.MaxInt32, 1)) // more than one batch can span
	if end := l.Offsets().End; end != 3*math.MaxInt32 {
		t.Errorf("the log ends at %d", end)
	}

	l = openLog(t, follower)
	must(t, l.ForgetGaps())
	_, err = l.AppendAsFollower(replicated(t, spec{}, 6, 0), 0)
	if got := recordStates(t, l); err != nil || got != "rrrrrrr" || slices.Contains(names(t, follower.FS.(*vfs.Mem)), checkpoint.Losses) {
		t.Errorf("the follower has %s (%v), and the files %v", got, err, names(t, follower.FS.(*vfs.Mem)))
	}
}

// A transaction whose ABORT marker is in a hole stays aborted, although the producer's next marker is a COMMIT. That also
// holds in the tier. The next transaction stays committed.
func TestHoleWithAbortMarker(t *testing.T) {
	mem := vfs.NewMem()
	o := tieredOptions(mem)
	l := openLog(t, o)
	mustAppend(t, l, spec{producer: &record.Producer{ID: 1}, txn: true, tag: "aborted"}.build(t))
	at := l.Size()
	mustMark(t, l, marker(1, 0, true, 0))
	size := l.Size() - at
	mustAppend(t, l, spec{producer: &record.Producer{ID: 1, BaseSequence: 1}, txn: true, tag: "kept"}.build(t))
	mustMark(t, l, marker(1, 0, false, 0))
	must(t, l.Close())
	overwrite(t, mem, logName(0), at, make([]byte, size))
	for start := range 3 {
		o.Clean = start == 2
		l = openLog(t, o)
		must(t, l.ContinueAt(0, 1))
		l.SetHighWatermark(4)
		if got, corrupt := committedReader(t, l); fmt.Sprint(got, corrupt) != "[2:kept0] []" {
			t.Errorf("start %d: read %v, corrupt %v", start, got, corrupt)
		}
		want := segment.EncodeAborted([]segment.AbortedTxn{{ProducerID: 1, LastOffset: 1}})
		if u := mustUpload(t, l, 0); !slices.Equal(u.Files.TxnIndex, want) || u.Segment.TxnIndexEmpty {
			t.Errorf("start %d: the upload has the transaction index %x, want %x", start, u.Files.TxnIndex, want)
		}
		must(t, l.Close())
	}
}

// Earlier releases listed an unsynced tail in gregor-losses, or kept its torn bytes. It becomes a gap, and other losses stay errors.
func TestUpgradeLosses(t *testing.T) {
	var clean, torn bool
	f := func(name string, nextEpoch int32, want, wantRead string) {
		t.Run(fmt.Sprint(name, " clean ", clean, " torn ", torn), func(t *testing.T) {
			mem := vfs.NewMem()
			o := testOptions(mem)
			l := openLog(t, o)
			txn := func(sequence int32, tag string) []byte {
				return spec{producer: &record.Producer{ID: 1, BaseSequence: sequence}, txn: true, tag: tag}.build(t)
			}
			mustAppend(t, l, spec{tag: "plain"}.build(t))
			mustAppend(t, l, txn(0, "unknown"))
			must(t, l.SkipLost(4, 0))
			if nextEpoch >= 0 {
				later := [][]byte{txn(1, "kept"), marker(1, 0, false, 0)}
				for i, b := range later {
					record.Batch(b).SetBaseOffset(int64(4 + i))
					record.Batch(b).SetLeaderEpoch(nextEpoch)
					_, err := l.AppendAsFollower(b, nextEpoch)
					must(t, err)
				}
			}
			must(t, l.Close())
			must(t, vfs.WriteFileAtomic(mem, dir+checkpoint.Losses, []byte("0\n1\n2 4\n")))
			if torn {
				removeAll(t, mem, checkpoint.Losses)
				cutFile(t, mem, logName(0), 4096)
			}
			for start := range 3 {
				o.TornTails = torn && start == 0
				o.Clean, o.RecoveryPoint = clean != (start == 1), l.Offsets().End
				if start == 1 {
					o.RecoveryPoint = 0
				}
				l = openLog(t, o)
				must(t, l.ContinueAt(0, 1))
				l.SetHighWatermark(math.MaxInt64)
				read, _ := committedReader(t, l)
				if got := recordStates(t, l); got != want || fmt.Sprint(read) != wantRead {
					t.Errorf("start %d: got %s and read %v, want %s and %s", start, got, read, want, wantRead)
				}
				must(t, l.Close())
			}
		})
	}
	for _, v := range [][2]bool{{true, false}, {false, false}, {true, true}} {
		clean, torn = v[0], v[1]
		f("before a later epoch", 1, "rr--rr", "[0:plain0 4:kept0]")
		f("at the log end", -1, "rr---", "[0:plain0]")
		if !torn { // above the recovery point, the second start would find an unsynced hole
			f("within an epoch", 0, "rr!!rr", "[0:plain0 4:kept0]")
		}
	}
}

func TestUpgradeLossOfAllRecordsOnAFollower(t *testing.T) {
	mem := vfs.NewMem()
	o := testOptions(mem)
	l := openLog(t, o)
	must(t, l.SkipLost(3, 1))
	_, err := l.AppendAsFollower(replicated(t, spec{}, 3, 1), 1)
	must(t, errors.Join(err, l.Close(), vfs.WriteFileAtomic(mem, dir+checkpoint.Losses, []byte("0\n1\n0 3\n"))))
	o.Clean, o.RecoveryPoint = true, 4
	if got := recordStates(t, openLog(t, o)); got != "---r" {
		t.Errorf("got %s, want a gap and one record", got)
	}
}

func TestEmptiedLogKeepsItsEpoch(t *testing.T) {
	o := testOptions(vfs.NewMem())
	o.Config.RetentionMs = 1
	l := openLog(t, o)
	_, err := l.AppendAsLeader(spec{timestamp: 1}.build(t), 3, AppendOptions{Commits: true})
	must(t, err)
	_, err = l.DeleteOldSegments(hold.Unchecked(), testTime.Add(time.Second))
	must(t, err)
	for start := range 4 {
		must(t, l.Close())
		o.Clean, o.RecoveryPoint, o.CleanState = start > 0, 1, nil
		if start == 3 {
			o.CleanState, err = l.CleanState()
			must(t, err)
		}
		l = openLog(t, o)
		if got := fmt.Sprint(l.Offsets().LogStart, l.Epochs()); got != "1 [{3 1}]" {
			t.Errorf("start %d: got the log start and epochs %s", start, got)
		}
	}
}
