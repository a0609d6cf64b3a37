package commitlog

import (
	"encoding/binary"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/vfs"
)

// Epoch lookups agree with the batches, whatever happened to the checkpoint file or to the epoch of one batch, after a
// clean and an unclean shutdown.
func TestEpochsAreVerifiedOnFirstUse(t *testing.T) {
	mem := vfs.NewMem()
	o := testOptions(mem)
	l := openLog(t, o)
	for i, epoch := range []int32{0, 0, 0, 3, 3, 7, 7, 7} {
		if i%2 == 1 {
			must(t, l.Roll())
		}
		l.EnterEpoch(epoch)
		_, err := l.AppendAsLeader(spec{records: 2}.build(t), epoch, AppendOptions{})
		must(t, err)
	}
	must(t, l.Close())
	good, err := vfs.ReadFile(mem, dir+checkpoint.LeaderEpochs, 1000)
	must(t, err)
	if string(good) != "0\n3\n0 0\n3 6\n7 10\n" {
		t.Fatalf("wrote %q", good)
	}
	want := []checkpoint.EpochEntry{{Epoch: 0, StartOffset: 0}, {Epoch: 3, StartOffset: 6}, {Epoch: 7, StartOffset: 10}}
	f := func(what string, harm func(mem *vfs.Mem)) {
		for _, clean := range []bool{true, false} {
			for _, point := range []int64{0, 16} {
				mem := mem.CrashClone(nil)
				harm(mem)
				o.FS, o.Clean, o.RecoveryPoint = mem, clean, point
				l := openLog(t, o)
				l.EnterEpoch(9)
				if e, end := l.EpochEndOffset(5); e != 3 || end != 10 {
					t.Errorf("%s, clean %t, from %d: epoch 5 is %d, ends at %d, want 3 and 10", what, clean, point, e, end)
				}
				got := l.epochs.Entries() // an entry above epoch 9 may have been replaced by 9
				if !slices.Equal(got[:min(len(got), 3)], want) {
					t.Errorf("%s, clean %t, from %d: got %v, want %v", what, clean, point, got, want)
				}
				_, err := l.AppendAsLeader(spec{}.build(t), 9, AppendOptions{})
				must(t, err)
			}
		}
	}
	file := func(text string) func(*vfs.Mem) {
		return func(mem *vfs.Mem) { must(t, vfs.WriteFileAtomic(mem, dir+checkpoint.LeaderEpochs, []byte(text))) }
	}
	f("nothing", func(*vfs.Mem) {})
	f("missing", func(mem *vfs.Mem) { must(t, mem.Remove(dir+checkpoint.LeaderEpochs)) })
	for _, text := range []string{
		"", "0\n0\n", "0\n3\n0 0\n", "0\n1\n0 0\n", "0\n2\n0 0\n3 6\n", "0\n1\n7 10\n", "0\n2\n3 6\n7 10\n", "0\n2\n0 0\n7 10\n",
		"0\n3\n0 0\n3 2\n7 10\n", "0\n3\n0 0\n3 8\n7 10\n", "0\n3\n0 0\n5 6\n7 10\n", "0\n3\n0 0\n3 6\n17 10\n", "0\n3\n0 0\n3 6\n7 60\n",
		"0\n1\n2147483647 0\n", "0\n1\n8 0\n",
	} {
		f(text, file(text))
	}
	for at := range 8 {
		for _, bit := range []int{0, 3, 9, 31} {
			if at == 7 && bit == 3 {
				continue // epoch 15 is plausible for the last batch until epoch 9 is entered
			}
			f(fmt.Sprintf("bit %d of batch %d", bit, at), func(mem *vfs.Mem) { flipEpoch(t, mem, at, bit) })
		}
	}
}

// A rebuild must not install the epochs of truncated batches, even if the log has grown past its old end by then.
func TestTruncationDuringEpochRebuild(t *testing.T) {
	fetch := func(l *Log, epoch int32, batches int) {
		for range batches {
			b := record.Batch(spec{}.build(t))
			b.SetBaseOffset(l.Offsets().End)
			b.SetLeaderEpoch(epoch)
			must(t, second(l.AppendAsFollower(b, epoch)))
		}
	}
	mem := vfs.NewMem()
	o := testOptions(mem)
	l := openLog(t, o)
	fetch(l, 0, 2)
	fetch(l, 3, 2)
	must(t, l.Roll())
	fetch(l, 3, 2)
	must(t, l.Close())
	must(t, mem.Remove(dir+checkpoint.LeaderEpochs))
	var later inBackground // never runs, so that the lookup below does the rebuild
	o.Background = later.add
	o.DeleteLater = func(time.Duration, func()) {}
	o.Clean, o.RecoveryPoint = true, 6
	l = openLog(t, o)
	mem.SetHook(func(op vfs.Op) error {
		scansLastSegment := op.Kind == vfs.OpRead && op.Name == dir+logName(4)
		if scansLastSegment {
			mem.SetHook(nil)
			must(t, l.TruncateTo(2))
			fetch(l, 5, 6)
		}
		return nil
	})
	wantEpochs(t, l.verifiedEpochs(), 0, 0, 5, 2)
}

// flipEpoch flips a bit in the leader epoch of the i-th of eight batches, which are in segments of 1, 2, 2, 2 and 1
// batches.
func flipEpoch(t *testing.T, mem *vfs.Mem, i, bit int) {
	t.Helper()
	base := int64(i-(i+1)%2) * 2
	if i == 0 {
		base = 0
	}
	f, err := mem.OpenFile(dir+logName(base), os.O_RDWR, 0)
	must(t, err)
	defer f.Close()
	at := (int64(i) - base/2) * int64(len(spec{records: 2}.build(t)))
	epoch := make([]byte, 4)
	_, err = f.ReadAt(epoch, at+12)
	must(t, err)
	binary.BigEndian.PutUint32(epoch, binary.BigEndian.Uint32(epoch)^1<<bit)
	_, err = f.WriteAt(epoch, at+12)
	must(t, err)
}

// The checkpoint cannot know the epochs of records that this replica lacked, so it must not overrule a repaired batch.
func TestRepairAddsEpochsOfSingleBatches(t *testing.T) {
	mem := vfs.NewMem()
	l, err := Open(testOptions(mem))
	must(t, err)
	defer l.Abandon()
	var sizes []int64
	for _, epoch := range []int32{2, 2, 2, 2, 6, 6} {
		_, err := l.AppendAsLeader(spec{tag: "a"}.build(t), epoch, AppendOptions{})
		must(t, err)
		sizes = append(sizes, l.Offsets().active().Size())
	}
	overwrite(t, mem, logName(0), sizes[2]-1, []byte("x"))
	overwrite(t, mem, logName(0), sizes[3]-1, []byte("x"))
	l.Offsets().active().EnableQuarantine(l.Offsets().End)
	must(t, l.Roll())
	must(t, l.Scrub(nil))
	must(t, l.Repair(0, func(offset int64) ([]byte, error) {
		return record.GapBatch(offset, offset, int32(offset)+1, -1), nil
	}))
	wantEpochs(t, l.epochs, 2, 0, 3, 2, 4, 3, 6, 4)
}
