package commitlog

import (
	"errors"
	"strings"
	"syscall"
	"testing"

	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/storage/producer"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/vfs"
)

// The leader accepted batches before segment.bytes was lowered below their size. A follower still copies them.
func TestKAFKA17375(t *testing.T) {
	o := testOptions(vfs.NewMem())
	o.Config.SegmentBytes = 400
	l := openLog(t, o)
	for offset, size := range []int{1000, 1000, 1} {
		b := record.Batch(spec{size: size}.build(t))
		b.SetBaseOffset(int64(offset))
		b.SetLeaderEpoch(0)
		_, err := l.AppendAsFollower(b, 0)
		must(t, err)
	}
	if values, _ := readAll(t, l, 0, ReadLogEnd); len(values) != 3 || len(l.Segments()) != 3 {
		t.Errorf("got %d records in %d segments, want 3 in 3", len(values), len(l.Segments()))
	}
}

// The power fails after a clean shutdown. The files keep their trimmed sizes, so no padding is read as data.
func TestKAFKA20979(t *testing.T) {
	mem := vfs.NewMem()
	o := testOptions(mem)
	o.Config.Preallocate, o.Config.SegmentBytes, o.Config.RetentionMs = true, 1<<16, 1000
	l := openLog(t, o)
	mustAppend(t, l, spec{size: 300}.build(t))
	must(t, l.Roll())
	mustAppend(t, l, spec{size: 300}.build(t))
	must(t, l.Flush())
	must(t, l.Close())
	crashed := mem.CrashClone(nil)
	for _, base := range []int64{0, 1} {
		for _, name := range []string{logName(base), timeName(base)} {
			if got, want := len(contentsOf(t, crashed, name)), len(contentsOf(t, mem, name)); got != want || got > 1000 {
				t.Errorf("%s has %d bytes, and had %d before the power loss", name, got, want)
			}
		}
	}
	o.FS, o.Clean, o.RecoveryPoint = crashed, true, l.RecoveryPoint()
	l = openLog(t, o)
	l.SetHighWatermark(2)
	if n, err := l.DeleteOldSegments(hold.Unchecked(), testTime); n != 0 || err != nil || l.Offsets().End != 2 {
		t.Errorf("%d segments deleted, %v; log end %d, want 2", n, err, l.Offsets().End)
	}
}

// A slice ends at the high watermark, although its file continues with uncommitted records and with padding.
func TestKAFKA21234(t *testing.T) {
	o := testOptions(vfs.NewMem())
	o.Config.Preallocate, o.Config.SegmentBytes = true, 1<<16
	l, committed := openLog(t, o), spec{}.build(t)
	mustAppend(t, l, committed)
	_, err := l.AppendAsLeader(spec{}.build(t), 0, AppendOptions{})
	must(t, err)
	r, err := l.Read(0, 1<<20, ReadUncommitted, segment.WholeFirst)
	must(t, err)
	defer r.Slice.Release()
	if n, _ := r.Slice.ReadAt(make([]byte, 1<<20), 1); n != len(committed)-1 {
		t.Errorf("read %d bytes, want %d", n, len(committed)-1)
	}
}

// The only records of a segment that match a timestamp are below the log start offset. The lookup continues.
func TestKAFKA21317(t *testing.T) {
	l, at := openLog(t, testOptions(vfs.NewMem())), testTime.UnixMilli()
	mustAppend(t, l, spec{timestamp: at}.build(t))
	mustAppend(t, l, spec{timestamp: at - 10}.build(t))
	must(t, l.Roll())
	mustAppend(t, l, spec{timestamp: at}.build(t))
	must(t, l.IncrementLogStart(1))
	if got, ok, err := l.Lookup(LookupRequest{Timestamp: at, Isolation: ReadUncommitted}); !ok || err != nil || got.Offset != 2 {
		t.Errorf("got offset %d, %t, %v; want 2", got.Offset, ok, err)
	}
}

// A disk error fails the log at each stage of a fetch, so that another replica can take over. A lack of memory does not.
func TestKAFKA16304(t *testing.T) {
	for stage, read := range map[string]func(*Log, segment.Slice) error{
		"lookup": func(l *Log, _ segment.Slice) error {
			_, err := l.Read(1, 1<<20, ReadLogEnd, segment.WholeFirst)
			return err
		},
		"send": func(_ *Log, s segment.Slice) error {
			return segment.ReadSlice(s, 0, 10, nil, func() []byte { return make([]byte, 10) })
		},
		"scan": func(_ *Log, s segment.Slice) error {
			_, err := s.ReadAt(make([]byte, 10), 0)
			return err
		},
	} {
		for errno, fails := range map[error]bool{syscall.EIO: true, syscall.ENOMEM: false} {
			mem := vfs.NewMem()
			o := threeSegments(t, mem)
			var reported error
			o.OnFailure = func(err error) { reported = err }
			l := openLog(t, o)
			r, err := l.Read(0, 1<<20, ReadLogEnd, segment.WholeFirst)
			must(t, err)
			mem.SetHook(func(op vfs.Op) error {
				if op.Kind == vfs.OpRead && strings.HasSuffix(op.Name, ".log") {
					return errno
				}
				return nil
			})
			if err := read(l, r.Slice); !errors.Is(err, errno) || (vfs.FaultOf(reported) == vfs.DiskFault) != fails || (l.Failed() != nil) != fails {
				t.Errorf("%s with %v: got %v, and the log reported %v", stage, errno, err, reported)
			}
			r.Slice.Release()
			mem.SetHook(nil)
		}
	}
}

// A recovery that cannot write a file must not take that for corruption. The next one still finds all records.
func TestKAFKA21629(t *testing.T) {
	for _, suffix := range []string{".snapshot", "index"} {
		mem := vfs.NewMem()
		o := testOptions(mem)
		l := openLog(t, o)
		for sequence := range int32(3) {
			mustAppend(t, l, spec{producer: &record.Producer{ID: 7, BaseSequence: sequence}}.build(t))
			must(t, l.Roll())
		}
		must(t, l.Close())
		for offset := range int64(3) {
			must(t, mem.Remove(dir+producer.SnapshotName(offset+1)))
		}
		failed := 0
		mem.SetHook(func(op vfs.Op) error {
			if (op.Kind == vfs.OpCreate || op.Kind == vfs.OpWrite) && strings.Contains(op.Name, suffix) {
				failed++
				return syscall.EIO
			}
			return nil
		})
		if l, err := Open(o); err == nil {
			_ = l.Close() // it may report the failed write
		}
		mem.SetHook(nil)
		if failed == 0 {
			t.Fatalf("the recovery writes no %s file", suffix)
		}
		l = openLog(t, o)
		for offset := range int64(3) {
			r, err := l.Read(offset, 1<<20, ReadLogEnd, segment.WholeFirst)
			must(t, err)
			if r.Slice.Size() == 0 {
				t.Errorf("offset %d is lost after errors on %s", offset, suffix)
			}
			r.Slice.Release()
		}
	}
}
