package commitlog

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/producer"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/testkit/logtest"
	"github.com/gregor-kafka/gregor/vfs"
)

// tieredOptions returns the options of a tiered log that keeps everything, but nothing locally that is uploaded.
func tieredOptions(fs vfs.FS) Options {
	o := testOptions(fs)
	o.Config.Tiered, o.Config.RetentionMs, o.Config.LocalRetentionBytes, o.LogStartKnown = true, -1, 0, true
	return o
}

// addSegments appends a segment of 10 records for each epoch, and rolls the log after each.
func addSegments(t *testing.T, l *Log, s spec, epochs ...int32) {
	t.Helper()
	s.records, s.size = 2, 100
	for _, epoch := range epochs {
		for range 5 {
			_, err := l.AppendAsLeader(s.build(t), epoch, AppendOptions{})
			must(t, err)
		}
		l.SetHighWatermark(l.Offsets().End)
		must(t, l.Roll())
	}
	l.background.Wait()
}

func retainAt(t *testing.T, l *Log, now time.Time) {
	t.Helper()
	_, err := l.DeleteOldSegments(hold.Unchecked(), now)
	must(t, err)
}

func wantStarts(t *testing.T, l *Log, logStart, localStart int64) {
	t.Helper()
	if o := l.Offsets(); o.LogStart != logStart || o.LocalStart() != localStart {
		t.Errorf("log start %d and local start %d, want %d and %d", o.LogStart, o.LocalStart(), logStart, localStart)
	}
}

func reconfigure(l *Log, change func(*Config)) {
	c := l.Config()
	change(&c)
	l.SetConfig(c)
}

// withRemote returns a log with the offsets 0 to 39 in the epochs 0, 1, 1 and 3, of which those below 20 are remote.
func withRemote(t *testing.T, fs vfs.FS) *Log {
	t.Helper()
	l := openLog(t, tieredOptions(fs))
	addSegments(t, l, spec{}, 0, 1, 1, 3)
	l.SetTieredEnd(24)
	retainAt(t, l, testTime)
	wantStarts(t, l, 0, 20)
	return l
}

func mustUpload(t *testing.T, l *Log, from int64) *Upload {
	t.Helper()
	u, err := l.NextUpload(t.Context(), from, testTime)
	if err != nil || u == nil {
		t.Fatalf("upload from %d: got %v, %v", from, u, err)
	}
	u.Release()
	return u
}

func TestRemoteOffsets(t *testing.T) {
	l := withRemote(t, vfs.NewMem())
	must(t, l.IncrementLogStart(5))
	for offset, want := range map[int64]error{4: ErrOffsetOutOfRange, 5: ErrOffsetRemote, 19: ErrOffsetRemote, 20: nil} {
		r, err := l.Read(offset, 1, ReadCommitted, segment.WholeFirst)
		r.Slice.Release()
		if err != want || r.Offsets == nil {
			t.Errorf("read at %d: got %v, want %v", offset, err, want)
		}
	}
	lookup := func(timestamp int64) string {
		found, _, err := l.Lookup(LookupRequest{Timestamp: timestamp})
		must(t, err)
		return fmt.Sprint(found.Offset, "/", found.LeaderEpoch)
	}
	all := func() string {
		return fmt.Sprint([]string{lookup(Earliest), lookup(EarliestLocal), lookup(LatestTiered), lookup(EarliestPendingUpload)})
	}
	for _, c := range []struct {
		tieredEnd int64
		want      string
	}{{24, "[5/0 20/1 24/1 25/1]"}, {39, "[5/0 20/1 39/3 40/3]"}, {-1, "[5/0 20/1 -1/-1 -1/-1]"}} {
		l.SetTieredEnd(c.tieredEnd)
		if all() != c.want {
			t.Errorf("tiered end %d: got %s, want %s", c.tieredEnd, all(), c.want)
		}
	}
	l.SetTieredEnd(39)
	reconfigure(l, func(c *Config) { c.Compact = true }) // as the broker's default can
	wantStarts(t, l, 5, 20)
	reconfigure(l, func(c *Config) { c.Tiered = false })
	if got := all(); got != "[20/1 20/1 -1/-1 -1/-1]" {
		t.Errorf("after switching tiering off: got %s", got)
	}
}

func TestLocalRetention(t *testing.T) {
	hour := time.Hour.Milliseconds()
	old, future := spec{timestamp: testTime.UnixMilli() - 2*hour}, spec{timestamp: testTime.UnixMilli() + hour/2}
	f := func(name string, segments []spec, tieredEnd int64, change func(*Config), logStart, localStart int64) {
		t.Run(name, func(t *testing.T) {
			o := tieredOptions(vfs.NewMem())
			l := openLog(t, o)
			addSegments(t, l, spec{}, 0)
			l.SetTieredEnd(9)
			retainAt(t, l, testTime)
			for _, s := range segments {
				addSegments(t, l, s, 0)
			}
			for _, s := range l.Offsets().segments {
				must(t, s.SetModTime(testTime.Add(-time.Minute)))
			}
			reconfigure(l, func(c *Config) { c.LocalRetentionBytes = AsTotalRetention; change(c) })
			l.SetTieredEnd(tieredEnd)
			retainAt(t, l, testTime)
			wantStarts(t, l, logStart, localStart)
		})
	}
	two := []spec{old, old}
	f("nothing is uploaded", two, -1, func(c *Config) { c.LocalRetentionMs = 1 }, 0, 10)
	f("a segment is partly uploaded", two, 28, func(c *Config) { c.LocalRetentionMs = 1 }, 0, 20)
	f("within the limit", []spec{old, {}}, 29, func(c *Config) { c.LocalRetentionMs = hour }, 0, 20)
	f("no cleanup policy", two, 29, func(c *Config) { c.LocalRetentionMs, c.Delete = 1, false }, 0, 30)
	f("future timestamp", []spec{future, old}, 29, func(c *Config) { c.LocalRetentionMs = 1 }, 0, 30)
	f("old timestamps after remote records", two, 9, func(c *Config) { c.RetentionMs = hour }, 0, 10)
	f("total size", two, 9, func(c *Config) { c.RetentionBytes = 1 }, 20, 20)
	f("copying is disabled", two, 19, func(c *Config) { c.RetentionMs, c.CopyDisabled = hour, true }, 0, 20)
}

// KAFKA-19952: the disk does not fill while the store is down.
func TestTotalRetentionExpiresWhatIsNotUploaded(t *testing.T) {
	l := withRemote(t, vfs.NewMem())
	mustAppend(t, l, spec{}.build(t))
	reconfigure(l, func(c *Config) { c.RetentionMs = 1000 })
	must(t, l.IncrementLogStart(20)) // remote retention
	retainAt(t, l, testTime.Add(time.Hour))
	wantStarts(t, l, 41, 41)
	if l.Size() != 0 {
		t.Errorf("%d bytes are left", l.Size())
	}
}

func TestIdleTieredLogBecomesRemote(t *testing.T) {
	l := openLog(t, tieredOptions(vfs.NewMem()))
	calls := 0
	l.NotifyUploads(func() { calls++ })
	mustAppend(t, l, spec{records: 3}.build(t))
	if rolled, err := l.RollOlderThan(time.Minute, testTime.Add(time.Second)); rolled || err != nil || !l.UploadLag().Oldest.Equal(testTime) {
		t.Errorf("got %t, %v, %+v", rolled, err, l.UploadLag())
	}
	retainAt(t, l, testTime)
	if lag := l.UploadLag(); calls != 1 || lag.Segments != 1 || lag.Bytes != l.Size() {
		t.Errorf("%d notifications, lag %+v", calls, lag)
	}
	l.SetTieredEnd(mustUpload(t, l, 0).Segment.End)
	retainAt(t, l, testTime)
	wantStarts(t, l, 0, 3)
	if l.UploadLag() != (UploadLag{}) {
		t.Errorf("lag %+v", l.UploadLag())
	}
	mustAppend(t, l, spec{}.build(t))
	if rolled, err := l.RollOlderThan(time.Minute, testTime.Add(time.Minute)); !rolled || err != nil || calls != 2 {
		t.Errorf("got %t, %v, %d notifications", rolled, err, calls)
	}
}

func TestCopyLag(t *testing.T) {
	l := openLog(t, tieredOptions(vfs.NewMem()))
	addSegments(t, l, spec{}, 0, 0)
	size := l.Size() / 2
	for _, c := range []struct {
		ms, bytes, age int64
		due            bool
	}{
		{0, -1, 0, true}, {1000, 0, 0, true}, {1000, -1, 999, false}, {1000, -1, 1000, true}, {1000, -1, -1, true},
		{-1, size, 0, true}, {-1, size + 1, 0, false}, {-1, -1, 1 << 30, false},
	} {
		reconfigure(l, func(to *Config) { to.LocalRetentionBytes, to.CopyLagMs, to.CopyLagBytes = -1, c.ms, c.bytes })
		u, err := l.NextUpload(t.Context(), 0, testTime.Add(time.Duration(c.age)*time.Millisecond))
		if u != nil {
			u.Release()
		}
		if err != nil || (u != nil) != c.due {
			t.Errorf("%+v: got %v, %v", c, u, err)
		}
	}
	reconfigure(l, func(c *Config) { c.CopyLagMs, c.CopyDisabled = 0, true })
	if u, err := l.NextUpload(t.Context(), 0, testTime); u != nil || err != nil {
		t.Errorf("copying is disabled: got %v, %v", u, err)
	}
}

func TestUploadWaitsForTransactions(t *testing.T) {
	l := openLog(t, tieredOptions(vfs.NewMem()))
	calls := 0
	l.NotifyUploads(func() { calls++ })
	for id := range int64(2) {
		mustAppend(t, l, spec{producer: &record.Producer{ID: id}, txn: true}.build(t))
	}
	must(t, l.Roll())
	addSegments(t, l, spec{}, 0)
	mustMark(t, l, marker(0, 0, true, 0))
	if u, err := l.NextUpload(t.Context(), 0, testTime); u != nil || err != nil || calls != 0 {
		t.Fatalf("a transaction is open: got %v, %v, %d notifications", u, err, calls)
	}
	mustMark(t, l, marker(1, 0, false, 0))
	want := []remote.Outcome{{ProducerID: 0, FirstOffset: 0, LastOffset: 12, Aborted: true}, {ProducerID: 1, FirstOffset: 1, LastOffset: 13, Whole: true}}
	for _, from := range []int64{0, 2} {
		if u := mustUpload(t, l, from); !slices.Equal(u.Files.Outcomes, want) || !u.Segment.TxnIndexEmpty || calls != 1 {
			t.Errorf("from %d: got %+v, %d notifications", from, u.Files.Outcomes, calls)
		}
	}
	l.SetTieredEnd(1)
	reconfigure(l, func(c *Config) { c.LocalRetentionBytes = 1 })
	retainAt(t, l, testTime)
	must(t, l.Close())
	l = openLog(t, tieredOptions(l.fs))
	l.SetHighWatermark(14)
	wantStarts(t, l, 0, 2)
	if list, err := l.AbortedIn(0, 2); err != nil || len(list) != 1 || list[0].FirstOffset != 0 || list[0].LastOffset != 12 {
		t.Errorf("aborted in the remote range: got %+v, %v", list, err)
	}
	must(t, l.Roll())
	if u := mustUpload(t, l, 12); u.Segment.TxnIndexEmpty || len(u.Files.TxnIndex) != 34 || u.Files.Outcomes != nil {
		t.Errorf("the segment with the markers: got %+v", u)
	}
}

// KAFKA-15401 and KAFKA-16209: an upload is the same after the loss of anything that the batches show.
func TestUploadRebuildsFiles(t *testing.T) {
	fs := vfs.NewMem()
	l := openLog(t, tieredOptions(fs))
	mustAppend(t, l, spec{producer: &record.Producer{ID: 7}, txn: true}.build(t))
	mustMark(t, l, marker(7, 0, true, 0))
	addSegments(t, l, spec{}, 0, 2)
	want := mustUpload(t, l, 0)
	path := func(kind segment.Kind) string { return l.Offsets().segments[0].Path(kind) }
	for kind, got := range map[segment.Kind][]byte{segment.IndexFile: want.Files.OffsetIndex, segment.TimeIndexFile: want.Files.TimeIndex, segment.TxnIndexFile: want.Files.TxnIndex} {
		if stored, err := vfs.ReadFile(fs, path(kind), 1<<20); err != nil || len(got) == 0 || !slices.Equal(got, stored) {
			t.Errorf("%s: got %x, want %x, %v", path(kind), got, stored, err)
		}
	}
	if data, err := io.ReadAll(io.NewSectionReader(want.Files.Log, 0, 1<<20)); err != nil || int64(len(data)) != want.Segment.Size {
		t.Errorf("read %d of %d bytes: %v", len(data), want.Segment.Size, err)
	}
	if s := mustUpload(t, l, 15); s.Segment.Start != 12 || s.Segment.End != 21 || fmt.Sprint(s.Segment.Epochs) != "[{2 12}]" || string(s.Files.LeaderEpochs) != "0\n2\n0 0\n2 12\n" {
		t.Errorf("second segment: got %+v with the epochs %q", s.Segment, s.Files.LeaderEpochs)
	}
	must(t, l.Close())
	snapshot := "/data/t-0/" + producer.SnapshotName(12)
	f := func(name string, damage func(fs vfs.FS)) (*Log, *Upload, error) {
		o := tieredOptions(fs.CrashClone(nil))
		damage(o.FS)
		o.Clean, o.RecoveryPoint = true, 22
		l, err := Open(o)
		must(t, err)
		t.Cleanup(func() { _ = l.Close() })
		l.SetHighWatermark(22)
		u, err := l.NextUpload(t.Context(), 0, testTime)
		if err == nil {
			u.Release()
			u.Files.Log = want.Files.Log
			if d := cmp.Diff(fmt.Sprint(want.Segment.Epochs, want.Segment.MaxTimestamp, want.Files), fmt.Sprint(u.Segment.Epochs, u.Segment.MaxTimestamp, u.Files)); d != "" {
				t.Errorf("%s: %s", name, d)
			}
		}
		return l, u, err
	}
	for _, name := range []string{path(segment.IndexFile), path(segment.TimeIndexFile), path(segment.TxnIndexFile), snapshot} {
		_, _, err := f(name+" is missing", func(fs vfs.FS) { must(t, fs.Remove(name)) })
		must(t, err)
		_, _, err = f(name+" is corrupt", func(fs vfs.FS) { logtest.Flip(t, fs, name, 7) })
		must(t, err)
	}
	l, _, err := f("corrupt batch", func(fs vfs.FS) { logtest.Flip(t, fs, path(segment.LogFile), 600) })
	if !errors.Is(err, segment.ErrCorrupt) || len(l.Quarantine()) != 1 {
		t.Fatalf("got %v and the quarantine %v", err, l.Quarantine())
	}
	good, err := vfs.ReadFile(fs, "/data/t-0/00000000000000000000.log", 1<<20)
	must(t, err)
	at := l.Quarantine()[0].Position
	must(t, l.Repair(0, func(int64) ([]byte, error) { return good[at:], nil }))
	mustUpload(t, l, 0)
}

// KAFKA-15351: the log start stays below the first segment, and the leader epochs of the remote records are kept.
func TestTieredLogKeepsItsStart(t *testing.T) {
	fs := vfs.NewMem()
	l := withRemote(t, fs)
	must(t, l.IncrementLogStart(5))
	must(t, l.Close())
	state, err := l.CleanState()
	must(t, err)
	for name, change := range map[string]func(*Options){
		"crash":         func(*Options) {},
		"clean":         func(o *Options) { o.Clean = true },
		"clean state":   func(o *Options) { o.Clean, o.CleanState, o.FS = true, state, fs },
		"no checkpoint": func(o *Options) { o.LogStartOffset, o.LogStartKnown = 0, false },
		"wrong epochs": func(o *Options) {
			must(t, checkpoint.WriteEpochs(o.FS, o.Dir+"/"+checkpoint.LeaderEpochs, []checkpoint.EpochEntry{{Epoch: 0, StartOffset: 5}, {Epoch: 1, StartOffset: 10}}))
			o.Clean = true
		},
	} {
		t.Run(name, func(t *testing.T) {
			o := tieredOptions(fs.CrashClone(nil))
			o.LogStartOffset, o.RecoveryPoint = 5, 40
			change(&o)
			l := openLog(t, o)
			wantStarts(t, l, 5, 20)
			wantEpochs(t, l.verifiedEpochs(), 0, 5, 1, 10, 3, 30)
			if len(l.Quarantine()) > 0 || l.LacksRemoteEpochs() {
				t.Errorf("quarantine %v", l.Quarantine())
			}
		})
	}
	t.Run("no epochs", func(t *testing.T) {
		o := tieredOptions(fs.CrashClone(nil))
		o.LogStartOffset, o.RecoveryPoint = 5, 40
		must(t, o.FS.Remove(o.Dir+"/"+checkpoint.LeaderEpochs))
		l := openLog(t, o)
		wantStarts(t, l, 5, 20)
		if !l.LacksRemoteEpochs() {
			t.Errorf("epochs %v", l.Epochs())
		}
		must(t, l.AddRemoteEpochs([]checkpoint.EpochEntry{{Epoch: 0, StartOffset: 0}, {Epoch: 1, StartOffset: 10}, {Epoch: 2, StartOffset: 15}}))
		wantEpochs(t, l.epochs, 0, 5, 1, 10, 3, 30)
	})
	t.Run("no directory", func(t *testing.T) {
		o := tieredOptions(vfs.NewMem())
		o.LogStartOffset, o.RecoveryPoint = 5, 40
		wantStarts(t, openLog(t, o), 5, 40)
	})
}

func TestTruncateTieredLog(t *testing.T) {
	l := withRemote(t, vfs.NewMem())
	must(t, l.TruncateTo(22))
	wantStarts(t, l, 0, 20)
	if l.TieredEnd() != 21 {
		t.Errorf("tiered end %d", l.TieredEnd())
	}
	must(t, l.TruncateTo(15))
	wantStarts(t, l, 0, 0)
	if l.TieredEnd() != -1 || l.Offsets().End != 0 {
		t.Errorf("tiered end %d, log end %d", l.TieredEnd(), l.Offsets().End)
	}
}

func TestLocalRetentionRestoresTheFirstSnapshot(t *testing.T) {
	fs := vfs.NewMem()
	l := openLog(t, tieredOptions(fs))
	mustAppend(t, l, spec{producer: &record.Producer{ID: 7}, txn: true}.build(t))
	must(t, l.Roll())
	mustMark(t, l, marker(7, 0, true, 0))
	must(t, l.Flush())
	must(t, fs.Remove("/data/t-0/"+producer.SnapshotName(1)))
	l.SetTieredEnd(0)
	reconfigure(l, func(c *Config) { c.LocalRetentionBytes = 1 })
	retainAt(t, l, testTime)
	l = openLog(t, tieredOptions(fs.CrashClone(nil)))
	wantStarts(t, l, 0, 1)
	if list, err := l.AbortedIn(0, 1); err != nil || len(list) != 1 || list[0].FirstOffset != 0 || l.Offsets().HighWatermark != 1 {
		t.Errorf("got %+v, %v, and the high watermark %d", list, err, l.Offsets().HighWatermark)
	}
}

func TestCorruptSegmentYieldsToItsRemoteCopy(t *testing.T) {
	fs := vfs.NewMem()
	o := tieredOptions(fs)
	o.Config.LocalRetentionBytes = -1
	l := openLog(t, o)
	addSegments(t, l, spec{}, 0, 0, 0, 0)
	for _, i := range []int{1, 3} {
		logtest.Flip(t, fs, l.Offsets().segments[i].Path(segment.LogFile), 100)
	}
	must(t, l.Scrub(nil))
	l.SetTieredEnd(29)
	retainAt(t, l, testTime)
	wantStarts(t, l, 0, 20)
}
