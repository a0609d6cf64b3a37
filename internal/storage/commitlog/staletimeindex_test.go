package commitlog

import (
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/vfs"
)

// logWithStaleTimeIndex returns a log with a sealed segment of expired records, except for one that its time index has
// lost. A lookup has already loaded the wrong timestamp.
func logWithStaleTimeIndex(t *testing.T, tiered bool) (*vfs.Mem, *Log) {
	t.Helper()
	mem := vfs.NewMem()
	o := testOptions(mem)
	o.Config.RetentionMs, o.Config.Tiered = 1000, tiered
	l := openLog(t, o)
	for i := range 20 {
		s := spec{timestamp: testTime.UnixMilli() - 5000, size: 100_000}
		if i == 15 {
			s.timestamp = testTime.UnixMilli()
		}
		mustAppend(t, l, s.build(t))
	}
	must(t, l.Roll())
	must(t, l.Offsets().segments[0].SetModTime(testTime.Add(-5*time.Second))) // so that only the timestamps decide
	must(t, l.Close())
	f, err := mem.OpenFile(o.Dir+"/"+segment.Name(0, segment.TimeIndexFile, ""), os.O_RDWR, 0)
	must(t, err)
	must(t, f.Truncate(12))
	must(t, f.Close())
	o.Clean, o.RecoveryPoint = true, 20
	l = openLog(t, o)
	l.background.Wait()
	l.SetHighWatermark(20)
	must(t, l.prepare())
	l.LoadTimestamps(func() bool { return false })
	return mem, l
}

func TestRetentionWithStaleTimeIndex(t *testing.T) {
	for _, tiered := range []bool{false, true} {
		mem, l := logWithStaleTimeIndex(t, tiered)
		f := func(now time.Time, readErr error, wantStart int64) {
			t.Helper()
			mem.SetHook(func(op vfs.Op) error {
				if op.Kind != vfs.OpRead || !strings.HasSuffix(op.Name, ".log") {
					return nil
				}
				if l.files.TryLock() {
					l.files.Unlock()
				} else {
					t.Errorf("%s was read under the lock", op.Name)
				}
				return readErr
			})
			_, err := l.DeleteOldSegments(hold.Unchecked(), now)
			mem.SetHook(nil)
			if err != nil || l.Offsets().LogStart != wantStart {
				t.Errorf("tiered=%v: got the log start %d, %v, want %d", tiered, l.Offsets().LogStart, err, wantStart)
			}
		}
		f(testTime, syscall.EIO, 0)
		f(testTime, nil, 0)
		f(testTime.Add(2*time.Second), nil, 20)
	}
}

func TestUploadWithStaleTimeIndex(t *testing.T) {
	_, l := logWithStaleTimeIndex(t, true)
	u, err := l.NextUpload(t.Context(), 0, testTime)
	if u == nil {
		t.Fatalf("no upload is due: %v", err)
	}
	defer u.Release()
	if u.Segment.MaxTimestamp != testTime.UnixMilli() {
		t.Errorf("got the timestamp %d, want %d", u.Segment.MaxTimestamp, testTime.UnixMilli())
	}
}
