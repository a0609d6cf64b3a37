package commitlog

import (
	"errors"
	"io"
	"math"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/storage/diskspace"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/vfs"
)

// noSpace rejects every append.
type noSpace struct{}

func (noSpace) Take(diskspace.Use, int64) (int64, bool) { return 0, false }
func (noSpace) Done(int64)                              {}

// needsRoom reports whether the operation fails on a full disk.
func needsRoom(op vfs.Op) bool {
	return op.Kind == vfs.OpWrite || op.Kind == vfs.OpCreate || op.Kind == vfs.OpMkdir
}

// For each n, the disk is full from the n-th operation on. An append with a roll and a new leader epoch either succeeds
// or changes nothing. Appends work again when there is space.
func TestDiskFullAtEveryStep(t *testing.T) {
	for n := 0; ; n++ {
		mem := vfs.NewMem()
		o := testOptions(mem)
		o.Config.SegmentBytes = 400
		o.OnFailure = func(err error) { t.Errorf("step %d: log failed: %v", n, err) }
		var later inBackground // runs the tasks in sequence, so that the operations have a fixed order
		o.Background = later.add
		l := openLog(t, o)
		set := func() []byte { return spec{size: 60, tag: "x"}.build(t) }
		for range 3 {
			mustAppend(t, l, set())
		}
		before, _ := readAll(t, l, 0, ReadLogEnd)
		failed, left := false, n
		mem.SetHook(func(op vfs.Op) error {
			if !needsRoom(op) {
				return nil
			}
			left--
			if left >= 0 {
				return nil
			}
			failed = true
			if op.Kind == vfs.OpWrite {
				return &vfs.ShortWrite{N: int(op.Size / 2), Err: syscall.ENOSPC}
			}
			return syscall.ENOSPC
		})
		_, err := l.AppendAsLeader(set(), 1, AppendOptions{})
		if err != nil && (!errors.Is(err, ErrStorage) || !failed) || l.Failed() != nil {
			t.Fatalf("step %d: got %v, log failure: %v", n, err, l.Failed())
		}
		later.run()
		want := before
		if err == nil {
			want = append(slices.Clone(before), "3:x0")
		}
		if got, _ := readAll(t, l, 0, ReadLogEnd); !slices.Equal(got, want) {
			t.Fatalf("step %d: read %v, want %v", n, got, want)
		}
		l.SetHighWatermark(l.Offsets().End)
		must(t, l.IncrementLogStart(1))
		_, err = l.DeleteOldSegments(hold.Unchecked(), testTime)
		must(t, err)
		mustCheck(t, l)
		if err := l.Flush(); err != nil && l.Failed() != nil {
			t.Fatalf("step %d: flush: %v", n, err)
		}
		mem.SetHook(nil)
		info, err := l.AppendAsLeader(set(), 1, AppendOptions{})
		if err != nil || info.FirstOffset != int64(len(want)) {
			t.Fatalf("step %d: with room again: offset %d, %v, want %d", n, info.FirstOffset, err, len(want))
		}
		must(t, l.Flush())
		mustCheck(t, l)
		o.RecoveryPoint, o.LogStartOffset = l.RecoveryPoint(), 1
		again := openLog(t, o)
		if end := again.Offsets().End; end != int64(len(want))+1 || again.EpochForOffset(int64(len(want))) != 1 {
			t.Fatalf("step %d: opened again: end %d, epoch %d", n, end, again.LatestEpoch())
		}
		if !failed {
			if n < 4 {
				t.Fatalf("only %d steps", n)
			}
			return
		}
	}
}

// The leader epochs of batches that a full disk has rejected must not look like lost records after a crash.
func TestFailedFollowerAppendLeavesNoEpoch(t *testing.T) {
	batch := func(offset int64, epoch int32) []byte {
		b := record.Batch(spec{}.build(t))
		b.SetBaseOffset(offset)
		b.SetLeaderEpoch(epoch)
		return b
	}
	mem := vfs.NewMem()
	o := testOptions(mem)
	l := openLog(t, o)
	must(t, second(l.AppendAsFollower(batch(0, 0), 2)))
	mem.SetHook(func(op vfs.Op) error {
		if needsRoom(op) {
			return syscall.ENOSPC
		}
		return nil
	})
	_, err := l.AppendAsFollower(slices.Concat(batch(1, 0), batch(2, 2)), 2)
	if !errors.Is(err, ErrStorage) {
		t.Fatalf("append to a full disk: got %v", err)
	}
	mem.SetHook(nil)
	l.SyncEpochs()
	again := openLog(t, o)
	if again.Offsets().End != 1 || len(again.Quarantine()) > 0 {
		t.Errorf("after a crash: got the end %d and the corrupt ranges %v, want 1 and none", again.Offsets().End, again.Quarantine())
	}
}

// A follower rolls to a base offset above its log end for a batch after a very large gap. If the disk then rejects that
// batch, a retry succeeds. An append below the new segment fails the log, which is reopened with all its records.
func TestFailedAppendAfterRollAboveEnd(t *testing.T) {
	const base = math.MaxInt32 + 100
	far := record.Batch(spec{}.build(t))
	far.SetBaseOffset(base)
	far.SetLeaderEpoch(0)
	rolled := func() (*Log, Options) {
		mem := vfs.NewMem()
		o := testOptions(mem)
		o.Config.Compact = true
		var later inBackground
		o.Background = later.add
		l := openLog(t, o)
		mustAppend(t, l, spec{tag: "a"}.build(t))
		mem.SetHook(func(op vfs.Op) error {
			if op.Kind == vfs.OpWrite && op.Name == dir+logName(base) {
				return syscall.ENOSPC
			}
			return nil
		})
		if _, err := l.AppendAsFollower(far, 0); !vfs.IsFull(err) {
			t.Fatalf("append to a full disk: got %v", err)
		}
		mem.SetHook(nil)
		later.run()
		if point, end := l.RecoveryPoint(), l.Offsets().End; point != 1 || end != 1 {
			t.Errorf("got the recovery point %d and the log end %d, want 1 and 1", point, end)
		}
		return l, o
	}

	l, _ := rolled()
	must(t, second(l.AppendAsFollower(far, 0)))
	must(t, l.Flush())

	l, o := rolled()
	_, err := l.AppendAsLeader(spec{tag: "b"}.build(t), 1, AppendOptions{})
	if l.Failed() == nil || strings.Contains(err.Error(), "BUG") {
		t.Fatalf("append below the active segment: got %v, log failure: %v", err, l.Failed())
	}
	o.RecoveryPoint = l.RecoveryPoint()
	again := openLog(t, o)
	must(t, second(again.AppendAsLeader(spec{tag: "b"}.build(t), 1, AppendOptions{})))
	got, _ := readAll(t, again, 0, ReadLogEnd)
	if want := []string{"0:a0", "2147483747:b0"}; !slices.Equal(got, want) || len(again.Quarantine()) > 0 {
		t.Errorf("reopened: read %v with the corrupt ranges %v, want %v and none", got, again.Quarantine(), want)
	}
}

// Marking the disk as full stops appends and nothing else.
func TestDiskMarkedFull(t *testing.T) {
	o := testOptions(vfs.NewMem())
	o.Disk = &Disk{}
	l := openLog(t, o)
	mustAppend(t, l, spec{}.build(t))
	o.Disk.Space = noSpace{}
	for _, err := range []error{
		second(l.AppendAsLeader(spec{}.build(t), 0, AppendOptions{})),
		second(l.AppendAsFollower(spec{}.build(t), 0)),
	} {
		if _, ok := errors.AsType[*DiskFullError](err); !ok || !errors.Is(err, ErrStorage) {
			t.Errorf("got %v", err)
		}
	}
	must(t, l.Flush())
	must(t, l.IncrementLogStart(1))
	must(t, l.Roll())
	_, err := l.DeleteOldSegments(hold.Unchecked(), testTime)
	must(t, err)
	o.Disk.Space = nil
	if info := mustAppend(t, l, spec{}.build(t)); info.FirstOffset != 1 {
		t.Errorf("append got %d, want 1", info.FirstOffset)
	}
}

func second(_ AppendInfo, err error) error { return err }

// The log fails after a failed or short write that is not due to a full disk, after a failed undo, and after any failed
// sync. It then rejects all changes until it is reopened, and the recovery point does not move.
func TestFailedLogRejectsChanges(t *testing.T) {
	f := func(name string, inject func(vfs.Op) error, do func(*Log) error) {
		t.Helper()
		mem := vfs.NewMem()
		o := testOptions(mem)
		failures := 0
		o.OnFailure = func(error) { failures++ }
		l := openLog(t, o)
		mustAppend(t, l, spec{tag: "a"}.build(t))
		must(t, l.Flush())
		if _, err := l.AppendAsLeader(spec{tag: "b"}.build(t), 0, AppendOptions{}); err != nil {
			t.Fatal(err)
		}
		mem.SetHook(inject)
		err := do(l)
		mem.SetHook(nil)
		if !errors.Is(err, ErrStorage) || l.Failed() == nil || failures != 1 {
			t.Errorf("%s: got %v, failed %v, OnFailure called %d times", name, err, l.Failed(), failures)
		}
		point := l.RecoveryPoint()
		for what, err := range map[string]error{
			"append": second(l.AppendAsLeader(spec{}.build(t), 0, AppendOptions{})), "follow": second(l.AppendAsFollower(spec{}.build(t), 0)),
			"flush": l.Flush(), "flush to": l.FlushTo(2), "roll": l.Roll(), "truncate": l.TruncateTo(0), "start": l.IncrementLogStart(1),
			"close": l.Close(),
		} {
			if !errors.Is(err, ErrStorage) {
				t.Errorf("%s, then %s: got %v", name, what, err)
			}
		}
		if l.RecoveryPoint() != point || point > 1 {
			t.Errorf("%s: recovery point %d moved to %d", name, point, l.RecoveryPoint())
		}
		again := openLog(t, testOptions(mem.CrashClone(nil)))
		mustAppend(t, again, spec{}.build(t))
	}
	appendOne := func(l *Log) error {
		return second(l.AppendAsLeader(spec{size: 50}.build(t), 0, AppendOptions{}))
	}
	on := func(kind vfs.OpKind, err error) func(vfs.Op) error {
		return func(op vfs.Op) error {
			if op.Kind == kind {
				return err
			}
			return nil
		}
	}
	f("failed write", on(vfs.OpWrite, syscall.EIO), appendOne)
	f("short write", on(vfs.OpWrite, &vfs.ShortWrite{N: 20, Err: io.ErrShortWrite}), appendOne)
	f("disk full, undo fails", func(op vfs.Op) error {
		switch op.Kind {
		case vfs.OpWrite:
			return &vfs.ShortWrite{N: 20, Err: syscall.ENOSPC}
		case vfs.OpTruncate:
			return syscall.EIO
		}
		return nil
	}, appendOne)
	f("failed sync", on(vfs.OpSync, syscall.EIO), (*Log).Flush)
	f("failed sync of a full disk", on(vfs.OpSync, syscall.ENOSPC), (*Log).Flush)
	f("failed sync, shared", on(vfs.OpSync, syscall.EIO), func(l *Log) error { return l.FlushTo(2) })
}
