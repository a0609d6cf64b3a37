package commitlog

import (
	"errors"
	"io/fs"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/storage/producer"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
	"github.com/gregor-kafka/gregor/vfs"
)

// segmentedLog has segments at 0, 2, 4 and an active one at 6.
func segmentedLog(t *testing.T, fsys vfs.FS) *Log {
	t.Helper()
	l := openLog(t, testOptions(fsys))
	for range 3 {
		mustAppend(t, l, spec{tag: "a", producer: &record.Producer{ID: 7, BaseSequence: int32(l.Offsets().End)}}.build(t))
		mustAppend(t, l, spec{tag: "b", producer: &record.Producer{ID: 7, BaseSequence: int32(l.Offsets().End)}}.build(t))
		must(t, l.Roll())
	}
	mustAppend(t, l, spec{tag: "c", producer: &record.Producer{ID: 7, BaseSequence: int32(l.Offsets().End)}}.build(t))
	must(t, l.Flush())
	l.background.Wait()
	return l
}

// copyTo copies the batches for which keep returns true to a new .cleaned segment.
func copyTo(t *testing.T, l *Log, from []CleanSegment, keep func(record.Batch) bool) *segment.Segment {
	t.Helper()
	c, err := l.CreateCleaned(from[0].BaseOffset())
	must(t, err)
	for _, s := range from {
		for b, err := range s.Batches(0, s.Bytes) {
			must(t, err)
			if keep(b.Batch) {
				must(t, c.Append(b.Batch))
			}
		}
	}
	must(t, errors.Join(c.Seal(), c.Flush()))
	return c
}

func segmentsOf(list []CleanSegment) (segments []*segment.Segment) {
	for _, s := range list {
		segments = append(segments, s.Segment)
	}
	return segments
}

func onlyB(b record.Batch) bool { return b.BaseOffset()%2 == 1 }

func namesIn(t *testing.T, fsys vfs.FS, l *Log) string {
	t.Helper()
	names, err := listNames(fsys, l.Dir())
	must(t, err)
	return strings.Join(names, " ")
}

func TestReplaceSegments(t *testing.T) {
	fsys := vfs.NewMem()
	o := testOptions(fsys)
	l := segmentedLog(t, fsys)
	v := l.CleanerView()
	defer v.Release()
	old := v.Segments[:2]
	must(t, l.ReplaceSegments(v, []*segment.Segment{copyTo(t, l, old, onlyB)}, segmentsOf(old)))
	if values, _ := readAll(t, l, 0, ReadUncommitted); strings.Join(values, " ") != "1:b0 3:b0 4:a0 5:b0 6:c0" {
		t.Errorf("values %v", values)
	}
	// The snapshot at 2 was removed with its segment, and the one at 4 stays.
	if names := namesIn(t, fsys, l); strings.Contains(names, producer.SnapshotName(2)) || !strings.Contains(names, producer.SnapshotName(4)) ||
		strings.Contains(names, segment.SwapSuffix) || strings.Contains(names, segment.CleanedSuffix) {
		t.Errorf("files %s", names)
	}
	must(t, l.Close())
	o.Clean = true
	l = openLog(t, o)
	if values, _ := readAll(t, l, 0, ReadLogEnd); strings.Join(values, " ") != "1:b0 3:b0 4:a0 5:b0 6:c0" {
		t.Errorf("values %v after a restart", values)
	}
}

// Running reads and existing views can still use the replaced files.
func TestReplaceSegmentsKeepsFilesForReaders(t *testing.T) {
	fsys := vfs.NewMem()
	o := testOptions(fsys)
	var removals []func()
	o.DeleteLater = func(_ time.Duration, f func()) { removals = append(removals, f) }
	l := openLog(t, o)
	for range 2 {
		mustAppend(t, l, spec{tag: "a"}.build(t))
		must(t, l.Roll())
	}
	r, err := l.Read(0, 1<<20, ReadUncommitted, segment.WholeFirst)
	must(t, err)
	v := l.CleanerView()
	old := v.Segments[:2]
	must(t, l.ReplaceSegments(v, []*segment.Segment{copyTo(t, l, old, onlyB)}, segmentsOf(old)))
	for _, f := range removals {
		f()
	}
	segment.CloseIdle()
	segment.CloseIdle() // closes the remaining descriptors
	for _, s := range old {
		must(t, s.ReadBytes(make([]byte, s.Bytes), 0))
	}
	if !strings.Contains(namesIn(t, fsys, l), segment.DeletedSuffix) {
		t.Error("files of a view are gone")
	}
	v.Release()
	if strings.Contains(namesIn(t, fsys, l), segment.DeletedSuffix) {
		t.Error("files are left that no view needs")
	}
	if n := len(contents(t, r)); n == 0 { // it releases the slice
		t.Error("a slice of a replaced file is empty")
	}
}

// Output that was made from a view is rejected if the log has changed since.
func TestReplaceSegmentsChanged(t *testing.T) {
	f := func(name string, change func(l *Log)) {
		t.Helper()
		fsys := vfs.NewMem()
		l := segmentedLog(t, fsys)
		v := l.CleanerView()
		defer v.Release()
		old := v.Segments[:2]
		c := copyTo(t, l, old, onlyB)
		change(l)
		l.background.Wait()
		before := namesIn(t, fsys, l)
		if err := l.ReplaceSegments(v, []*segment.Segment{c}, segmentsOf(old)); !errors.Is(err, ErrSegmentsChanged) {
			t.Errorf("%s: got %v, want ErrSegmentsChanged", name, err)
		}
		if after := namesIn(t, fsys, l); after != before {
			t.Errorf("%s: files %s, before %s", name, after, before)
		}
		must(t, c.Remove())
	}
	f("truncated within the segments", func(l *Log) { must(t, l.TruncateTo(3)) })
	f("truncated after the segments", func(l *Log) { must(t, l.TruncateTo(6)) })
	f("truncated fully", func(l *Log) { must(t, l.TruncateFullyAndStartAt(10)) })
	f("deleted", func(l *Log) {
		must(t, l.IncrementLogStart(2))
		if _, err := l.DeleteOldSegments(hold.Unchecked(), testTime); err != nil {
			t.Fatal(err)
		}
	})
	f("replaced", func(l *Log) {
		v := l.CleanerView()
		defer v.Release()
		old := v.Segments[1:2]
		must(t, l.ReplaceSegments(v, []*segment.Segment{copyTo(t, l, old, onlyB)}, segmentsOf(old)))
	})
}

// A bug of the cleaner fails one log. It changes no file, and does not count as a fault of the disk.
func TestReplaceSegmentsRejectsOutputOfOtherSegments(t *testing.T) {
	defer invariant.Suspend()()
	fsys := vfs.NewMem()
	l := segmentedLog(t, fsys)
	v := l.CleanerView()
	defer v.Release()
	c := copyTo(t, l, v.Segments[1:2], onlyB)
	before := namesIn(t, fsys, l)
	err := l.ReplaceSegments(v, []*segment.Segment{c}, segmentsOf(v.Segments[:1]))
	if l.Failed() == nil || vfs.FaultOf(err) != vfs.ValueFault || !strings.Contains(err.Error(), "BUG: ") {
		t.Errorf("got %v, want a violated invariant that fails the log", err)
	}
	if after := namesIn(t, fsys, l); after != before {
		t.Errorf("got the files %s, want %s", after, before)
	}
	must(t, c.Remove())
}

// Appends and rolls do not count as changes.
func TestReplaceSegmentsDuringAppends(t *testing.T) {
	l := segmentedLog(t, vfs.NewMem())
	v := l.CleanerView()
	defer v.Release()
	old := v.Segments[1:3]
	c := copyTo(t, l, old, onlyB)
	mustAppend(t, l, spec{tag: "d"}.build(t))
	must(t, l.Roll())
	must(t, l.ReplaceSegments(v, []*segment.Segment{c}, segmentsOf(old)))
	if values, _ := readAll(t, l, 0, ReadUncommitted); strings.Join(values, " ") != "0:a0 1:b0 3:b0 5:b0 6:c0 7:d0" {
		t.Errorf("values %v", values)
	}
}

// A swap that fails while it renames to .swap is undone. A later failure fails the log.
func TestReplaceSegmentsFails(t *testing.T) {
	undone, failed := 0, 0
	for at := 0; ; at++ {
		fsys := vfs.NewMem()
		l := segmentedLog(t, fsys)
		v := l.CleanerView()
		old := v.Segments[:2]
		c := copyTo(t, l, old, onlyB)
		n, done := at, false
		fsys.SetHook(func(op vfs.Op) error {
			if op.Kind == vfs.OpRename || op.Kind == vfs.OpSyncDir {
				n--
				if n == -1 {
					return &fs.PathError{Op: op.Kind.String(), Path: op.Name, Err: syscall.ENOSPC}
				}
			}
			return nil
		})
		err := l.ReplaceSegments(v, []*segment.Segment{c}, segmentsOf(old))
		fsys.SetHook(nil)
		_, full := errors.AsType[*DiskFullError](err)
		switch {
		case err == nil:
			done = true
		case full:
			undone++
			must(t, c.Remove())
			if names := namesIn(t, fsys, l); strings.Contains(names, segment.SwapSuffix) || strings.Contains(names, segment.CleanedSuffix) {
				t.Errorf("fails at %d: files %s", at, names)
			}
			if values, _ := readAll(t, l, 0, ReadUncommitted); len(values) != 7 {
				t.Errorf("fails at %d: values %v", at, values)
			}
			mustAppend(t, l, spec{}.build(t))
		default:
			failed++
			if l.Failed() == nil {
				t.Errorf("fails at %d: %v, and the log has not failed", at, err)
			}
			o := testOptions(fsys.CrashClone(nil))
			again := openLog(t, o)
			if values, _ := readAll(t, again, 0, ReadLogEnd); len(values) != 5 && len(values) != 7 {
				t.Errorf("fails at %d: values %v after a restart", at, values)
			}
		}
		v.Release()
		if done {
			break
		}
	}
	if undone < 4 || failed < 4 {
		t.Errorf("%d swaps were undone and %d failed the log", undone, failed)
	}
}

func TestReplaceSegmentsOfFailedLog(t *testing.T) {
	fsys := vfs.NewMem()
	l := segmentedLog(t, fsys)
	v := l.CleanerView()
	defer v.Release()
	old := v.Segments[:2]
	c := copyTo(t, l, old, onlyB)
	fsys.SetHook(func(op vfs.Op) error {
		if op.Kind == vfs.OpWrite {
			return syscall.EIO
		}
		return nil
	})
	if _, err := l.AppendAsLeader(spec{}.build(t), 0, AppendOptions{}); !errors.Is(err, ErrStorage) {
		t.Fatal(err)
	}
	fsys.SetHook(nil)
	before := namesIn(t, fsys, l)
	if err := l.ReplaceSegments(v, []*segment.Segment{c}, segmentsOf(old)); !errors.Is(err, ErrStorage) {
		t.Errorf("got %v", err)
	}
	if after := namesIn(t, fsys, l); after != before {
		t.Errorf("files %s, before %s", after, before)
	}
}

func TestCleanViewProducers(t *testing.T) {
	l := openLog(t, testOptions(vfs.NewMem()))
	mustAppend(t, l, spec{producer: &record.Producer{ID: 1, Epoch: 2}, records: 3}.build(t))
	mustMark(t, l, marker(5, 4, false, 0)) // of a producer without records
	v := l.CleanerView()
	defer v.Release()
	f := func(id int64, epoch int16, last int64, control, want bool) {
		t.Helper()
		if got := v.EndsProducer(id, epoch, last, control); got != want {
			t.Errorf("EndsProducer(%d, %d, %d, %v) = %v", id, epoch, last, control, got)
		}
	}
	f(1, 2, 2, false, true)
	f(1, 9, 2, false, true) // only the offset is compared
	f(1, 2, 1, false, false)
	f(5, 4, 3, true, true)
	f(5, 3, 3, true, false)
	f(5, 4, 3, false, false)
	f(6, 0, 0, false, false)
	f(-1, -1, 0, false, false)
}

// The last stable offset lies in a segment that is replaced, so its file position must be looked up again.
func TestReadLimitInReplacedSegment(t *testing.T) {
	l := openLog(t, testOptions(vfs.NewMem()))
	mustAppend(t, l, spec{tag: "a"}.build(t))
	must(t, l.Roll())
	mustAppend(t, l, spec{tag: "b"}.build(t))
	inTransactions(t, l)(1, "open")
	mustAppend(t, l, spec{tag: "c"}.build(t))
	must(t, l.Roll())
	v := l.CleanerView()
	defer v.Release()
	old := v.Segments[1:2]
	must(t, l.ReplaceSegments(v, []*segment.Segment{copyTo(t, l, old, func(record.Batch) bool { return true })}, segmentsOf(old)))
	if got, end := readAll(t, l, 0, ReadCommitted); !slices.Equal(got, []string{"0:a0", "1:b0"}) || end != 2 {
		t.Errorf("read %v up to %d, want the two records below the open transaction", got, end)
	}
}
