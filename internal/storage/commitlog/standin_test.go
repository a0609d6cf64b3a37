package commitlog

import (
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/vfs"
)

func atDay(d int) time.Time { return testTime.Add(time.Duration(d) * oneDay) }

// dailyLog returns a log with a retention of 10 days. Its sealed segment i has ten records with the timestamp
// atDay(days[i]), and was written at atDay(i).
func dailyLog(t *testing.T, days ...int) (*Log, Options) {
	o := testOptions(vfs.NewMem())
	o.Config.RetentionMs, o.Disk = (10 * oneDay).Milliseconds(), &Disk{}
	o.Now = func() time.Time { return atDay(9) }
	o.Disk.EpochsShowStart.Store(true)
	l := openLog(t, o)
	for i, d := range days {
		mustAppend(t, l, spec{records: 10, timestamp: atDay(d).UnixMilli()}.build(t))
		must(t, l.Roll())
		must(t, l.Flush())
		must(t, l.Offsets().segments[i].SetModTime(atDay(i)))
	}
	o.RecoveryPoint = l.RecoveryPoint()
	return l, o
}

func reopenWithout(t *testing.T, l *Log, o Options, bases ...int64) *Log {
	must(t, l.Close())
	for _, base := range bases {
		must(t, o.FS.Remove(o.Dir+"/"+segment.Name(base, segment.LogFile, "")))
	}
	return openLog(t, o)
}

// wantExpiry checks that retention deletes nothing until the given day, and then raises the log start offset to start.
func wantExpiry(t *testing.T, l *Log, day int, start int64) {
	t.Helper()
	l.SetHighWatermark(l.Offsets().End)
	for i, want := range []int64{0, start} {
		_, err := l.DeleteOldSegments(hold.Unchecked(), atDay(day).Add(time.Duration(i)*time.Second))
		must(t, err)
		if got := l.Offsets().LogStart; got != want {
			t.Errorf("log start offset %d s after day %d: got %d, want %d", i, day, got, want)
		}
	}
}

func TestLossExpiresWithTheNextRecords(t *testing.T) {
	f := func(name string, days []int, lost []int64, day int, start int64) {
		t.Run(name, func(t *testing.T) {
			l, o := dailyLog(t, days...)
			wantExpiry(t, reopenWithout(t, l, o, lost...), day, start)
		})
		t.Run(name+" moved", func(t *testing.T) {
			l, o := dailyLog(t, days...)
			l = reopenWithout(t, l, o, lost...)
			l.SetHighWatermark(l.Offsets().End)
			moved, _ := dailyLog(t)
			for moved.Offsets().End < l.Offsets().End {
				r, err := l.Read(moved.Offsets().End, 1, 0, true)
				if err != nil {
					_, err = moved.CopyCorruptRange(l, err)
				} else {
					must(t, moved.Roll())
					_, err = moved.AppendAsFollower(contents(t, r), 0)
				}
				must(t, err)
			}
			wantExpiry(t, moved, day, start)
		})
	}
	f("oldest", []int{0, 1, 2}, []int64{0}, 11, 20)
	f("two oldest", []int{0, 1, 2, 3}, []int64{0, 10}, 12, 30)
	f("older timestamps follow", []int{0, -50, 2}, []int64{0}, 11, 20)
	f("middle", []int{0, 1, 2, 3}, []int64{10}, 12, 30)
}

func TestSkippedLossExpiresWithTheNextRecords(t *testing.T) {
	for _, restart := range []bool{false, true} {
		l, o := dailyLog(t)
		must(t, l.SkipLost(5, 0))
		must(t, l.SkipLost(10, 0))
		mustAppend(t, l, spec{records: 10, timestamp: atDay(1).UnixMilli()}.build(t))
		must(t, l.Roll())
		must(t, l.Offsets().segments[l.NumSegments()-2].SetModTime(atDay(9)))
		if restart {
			_, err := l.DeleteOldSegments(hold.Unchecked(), atDay(9))
			must(t, err)
			l = reopenWithout(t, l, o)
		}
		wantExpiry(t, l, 11, 20)
	}
}

func TestRestoredSegmentReplacesStandIn(t *testing.T) {
	for _, clean := range []bool{false, true} {
		l, o := dailyLog(t, 0, 1)
		must(t, l.IncrementLogStart(4))
		want, _ := readAll(t, l, 4, 0)
		must(t, l.Close())
		first := l.Offsets().segments[0]
		must(t, o.FS.Rename(first.Path(segment.LogFile), "/data/backup"))
		must(t, o.FS.Remove(first.Path(segment.IndexFile)))
		must(t, o.FS.Remove(first.Path(segment.TimeIndexFile)))
		must(t, openLog(t, o).Close())

		must(t, o.FS.Rename("/data/backup", first.Path(segment.LogFile)))
		o.Clean = clean
		l = openLog(t, o)
		l.SetHighWatermark(20)
		if start, lost := l.Offsets().LogStart, l.Quarantine(); start != 4 || len(lost) > 0 {
			t.Fatalf("got log start offset %d and quarantine %v, want 4 and none", start, lost)
		}
		if got, _ := readAll(t, l, 4, 0); len(got) != 16 || !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	}
}

func TestRenameDirDuringRetention(t *testing.T) {
	l, o := dailyLog(t, 0, 1)
	l.background.Wait()
	var begun atomic.Bool
	var renameErr error
	renamed := make(chan struct{})
	o.FS.(*vfs.Mem).SetHook(func(op vfs.Op) error {
		if op.Kind != vfs.OpSyncDir || begun.Swap(true) {
			return nil
		}
		go func() {
			renameErr = l.RenameDir("/data/t-0.1-delete")
			close(renamed)
		}()
		select {
		case <-renamed:
		case <-time.After(100 * time.Millisecond): // real time, because the rename waits for a mutex
		}
		return nil
	})
	wantExpiry(t, l, 10, 10)
	<-renamed
	must(t, renameErr)
}

// Compaction leaves the replaced files under their own base offset for a minute. They do not explain a missing segment.
func TestMissingSegmentAfterCompaction(t *testing.T) {
	for _, clean := range []bool{true, false} {
		l, o := dailyLog(t, 0, 1, 2)
		o.Config.Compact, o.Clean = true, clean
		must(t, l.Close())
		if clean {
			var err error
			o.CleanState, err = l.CleanState()
			must(t, err)
		}
		for _, kind := range []segment.Kind{segment.LogFile, segment.IndexFile, segment.TimeIndexFile} {
			must(t, putFile(o.FS, o.Dir+"/"+segment.Name(0, kind, segment.DeletedSuffix), nil))
		}
		must(t, o.FS.Remove(o.Dir+"/"+segment.Name(0, segment.LogFile, "")))
		l = openLog(t, o)
		if start, lost := l.Offsets().LogStart, l.Quarantine(); start != 0 || len(lost) != 1 {
			t.Errorf("clean %v: log start offset %d and lost ranges %+v, want 0 and one range", clean, start, lost)
		}
	}
}
