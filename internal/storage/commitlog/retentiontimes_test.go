package commitlog

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/vfs"
)

func TestRetentionReadsOnlyNeededTimestamps(t *testing.T) {
	const segments = 20 // each has one record, which is 1 ms later than the previous one
	f := func(retentionMs, logStart int64, wantDeleted, wantRead int) {
		t.Helper()
		mem := vfs.NewMem()
		o := testOptions(mem)
		o.Config.RetentionMs = retentionMs
		l := openLog(t, o)
		for i := range int64(segments) {
			mustAppend(t, l, spec{timestamp: testTime.UnixMilli() + i}.build(t))
			must(t, l.Roll())
			must(t, l.Offsets().segments[i].SetModTime(testTime))
		}
		must(t, l.Close())
		o.Clean, o.RecoveryPoint = true, segments
		l = openLog(t, o)
		l.SetHighWatermark(segments)
		must(t, l.IncrementLogStart(logStart))

		read := map[string]bool{}
		mem.SetHook(func(op vfs.Op) error {
			if op.Kind == vfs.OpRead && strings.HasSuffix(op.Name, ".timeindex") {
				read[filepath.Base(op.Name)] = true
			}
			return nil
		})
		deleted, err := l.DeleteOldSegments(hold.Unchecked(), testTime.Add(segments*time.Millisecond))
		mem.SetHook(nil)
		if err != nil || deleted != wantDeleted || len(read) > wantRead {
			t.Errorf("retention.ms=%d: deleted %d segments and read %v with error %v, want %d and at most %d", retentionMs, deleted, read, err, wantDeleted, wantRead)
		}
		l.LoadTimestamps(func() bool { return false })
		for _, s := range l.offsets.Load().segments {
			if s.Size() > 0 && s.KnownTimestamp() != testTime.UnixMilli()+s.BaseOffset() {
				t.Errorf("segment %d has the timestamp %d after LoadTimestamps", s.BaseOffset(), s.KnownTimestamp())
			}
		}
	}
	f(-1, 0, 0, 0)
	f(segments, 0, 0, 1)
	f(segments-3, 0, 3, 4)
	f(segments-12, 10, 12, 3)
}
