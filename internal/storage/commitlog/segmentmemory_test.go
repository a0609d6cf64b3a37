package commitlog

import (
	"runtime"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/statebudget"
	"github.com/gregor-kafka/gregor/vfs"
)

// limitedOptions returns the options of a log that has memory for so many sealed segments, and rolls at each batch.
func limitedOptions(fs vfs.FS, segments int64) (Options, *statebudget.Account) {
	o := testOptions(fs)
	o.Disk = &Disk{State: statebudget.New(4 * segments * sealedSegmentBytes)}
	o.Config.SegmentMs = 1
	return o, o.Disk.State.Account(statebudget.Segments)
}

// appendJumping appends batches whose timestamps are 2 ms apart.
func appendJumping(t testing.TB, l *Log, count int) {
	t.Helper()
	for range count {
		mustAppend(t, l, spec{timestamp: testTime.UnixMilli() + 2*l.Offsets().End, size: 200}.build(t))
	}
}

func wantSegments(t *testing.T, l *Log, want int) {
	t.Helper()
	if got := l.NumSegments(); got != want {
		t.Fatalf("got %d segments, want %d", got, want)
	}
}

func TestFullMemoryPostponesRolls(t *testing.T) {
	f := func(name string, configure func(*Config)) {
		t.Run(name, func(t *testing.T) {
			o, _ := limitedOptions(vfs.NewMem(), 20)
			o.Config.SegmentMs = DefaultConfig().SegmentMs
			configure(&o.Config)
			leader := openLog(t, o)
			appendJumping(t, leader, 200)
			wantSegments(t, leader, 21)
			if values, _ := readAll(t, leader, 0, ReadUncommitted); len(values) != 200 {
				t.Fatalf("read %d records, want 200", len(values))
			}

			// The follower shares the full account, so it has only the segments that every log may have.
			o.Dir = "/data/t-1"
			follower := openLog(t, o)
			for offset := range int64(200) {
				read, err := leader.Read(offset, 1, ReadLogEnd, segment.WholeFirst)
				must(t, err)
				_, err = follower.AppendAsFollower(contents(t, read), 0)
				must(t, err)
			}
			wantSegments(t, follower, fewSegments)

			must(t, leader.Close())
			o.Dir = "/data/t-0"
			if values, _ := readAll(t, openLog(t, o), 0, ReadLogEnd); len(values) != 200 {
				t.Fatalf("read %d records after recovery, want 200", len(values))
			}
		})
	}
	f("segment.ms", func(c *Config) { c.SegmentMs = 1 })
	f("segment.bytes", func(c *Config) { c.SegmentBytes = 400 })
	f("segment.index.bytes", func(c *Config) { c.SegmentIndexBytes = 4 })
}

func TestPostponedRollsKeepRetentionAndCompaction(t *testing.T) {
	const day = 24 * time.Hour
	f := func(q postponeInput, configure func(*Config), want bool) {
		t.Helper()
		c := DefaultConfig()
		configure(&c)
		if got := q.mayPostpone(&c); got != want {
			t.Errorf("%+v: got %v, want %v", q, got, want)
		}
	}
	week := func(*Config) {}
	forever := func(c *Config) { c.RetentionMs = -1 }
	brief := func(c *Config) { c.RetentionMs = 1 }
	compacted := func(c *Config) { c.Delete, c.Compact, c.MaxCompactionLagMs = false, true, time.Hour.Milliseconds() }

	f(postponeInput{segments: fewSegments - 1}, week, false)
	f(postponeInput{segments: 100, age: 20 * time.Hour}, week, true)
	f(postponeInput{segments: 100, age: 21 * time.Hour}, week, false)
	f(postponeInput{segments: 100, age: 1000 * day}, forever, true)
	f(postponeInput{segments: 100, age: 59 * time.Second}, brief, true)
	f(postponeInput{segments: 100, age: time.Minute}, brief, false)
	f(postponeInput{segments: 100, age: time.Hour, logAge: day}, brief, true)
	f(postponeInput{segments: 100, age: 59 * time.Minute}, compacted, true)
	f(postponeInput{segments: 100, age: time.Hour}, compacted, false)
	f(postponeInput{segments: 10, size: 9 << 20}, week, true)
	f(postponeInput{segments: 10, size: 10 << 20}, week, false)
	f(postponeInput{segments: 10_000, size: ordinarySize}, week, false)
	f(postponeInput{segments: 1, size: 100 << 20, remoteFull: true}, week, true)
	f(postponeInput{segments: 1, size: ordinarySize, remoteFull: true}, week, false)
}

func TestFullCatalogPostponesRollsOfTieredLogs(t *testing.T) {
	o, _ := limitedOptions(vfs.NewMem(), 1000)
	remote := o.Disk.State.Account(statebudget.RemoteSegments)
	remote.Add(remote.Limit())
	local := openLog(t, o)
	o.Dir, o.Config.Tiered, o.Config.LocalRetentionMs = "/data/t-1", true, 1
	tiered := openLog(t, o)
	appendJumping(t, local, 20)
	appendJumping(t, tiered, 20)
	wantSegments(t, local, 20)

	check := func(want int) {
		t.Helper()
		_, err := tiered.DeleteOldSegments(hold.Unchecked(), testTime.Add(time.Hour))
		must(t, err)
		wantSegments(t, tiered, want)
	}
	check(1)
	remote.Set(0)
	check(2)
}

func TestRollNamesItsClient(t *testing.T) {
	o, account := limitedOptions(vfs.NewMem(), 1000)
	l, client := openLog(t, o), statebudget.Creator{Principal: "User:a", ClientID: "backfill"}
	for year := range 3 {
		batch := spec{timestamp: testTime.AddDate(year-3, 0, 0).UnixMilli()}.build(t)
		_, err := l.AppendAsLeader(batch, 0, AppendOptions{Creator: client})
		must(t, err)
	}
	if by, share := account.MainCreator(); by != client || share != 1 {
		t.Errorf("got %v with a share of %v", by, share)
	}
}

func TestSegmentsAreCounted(t *testing.T) {
	o, account := limitedOptions(vfs.NewMem(), 1000)
	var deletions inBackground
	o.DeleteLater = func(_ time.Duration, remove func()) { deletions.add(remove) }
	o.Background = func(func()) {}
	want := func(segments int64) {
		t.Helper()
		if got := account.Used(); got != segments*sealedSegmentBytes {
			t.Fatalf("counted %d segments, want %d", got/sealedSegmentBytes, segments)
		}
	}
	l := openLog(t, o)
	appendJumping(t, l, 30)
	want(29)
	must(t, l.IncrementLogStart(10))
	_, err := l.DeleteOldSegments(hold.Unchecked(), testTime)
	must(t, err)
	want(29) // the deleted segments stay in memory for file.delete.delay.ms
	deletions.run()
	want(19)
	must(t, l.TruncateTo(20))
	deletions.run()
	want(int64(l.NumSegments() - 1))
	must(t, l.Close())
	l.Abandon()
	want(0)

	l = openLog(t, o)
	want(int64(l.NumSegments() - 1))
	must(t, l.Delete())
	want(0)
}

func TestSegmentMemoryEstimate(t *testing.T) {
	const count = 3000
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.GC() // empties the pools
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	o, account := limitedOptions(vfs.NewMem(), count)
	o.Background = func(func()) {}
	o.Disk.Caches = segment.NewCaches()
	o.Disk.Caches.Files.SetMax(4)
	o.Disk.Caches.Indexes = segment.NewIndexCache(16 << 10)
	l, err := Open(o)
	must(t, err)
	appendJumping(t, l, count)
	// The files are in memory too, so the test measures what dropping the log frees.
	check := func(name string) {
		t.Helper()
		must(t, l.Flush())
		got, before := account.Used(), heap()
		must(t, l.Close())
		o.CleanState, err = l.CleanState()
		must(t, err)
		state := o.CleanState.AppendTo(nil)
		l, o.CleanState = nil, nil
		want := before - heap()
		if got < want*9/10 || got > want*5/4 {
			t.Errorf("%s: counted %d bytes, but the log took %d", name, got, want)
		}
		o.CleanState, _, err = ParseCleanState(state)
		must(t, err)
	}
	check("written")
	o.Clean = true
	l, err = Open(o)
	must(t, err)
	o.CleanState = nil
	check("loaded")
}

// Listing all sealed segments at each roll would take quadratic time.
func TestRapidRollsAreListedInPortions(t *testing.T) {
	const count = 1000
	o, _ := limitedOptions(vfs.NewMem(), 2*count)
	var tasks inBackground
	o.Background = tasks.add
	l := openLog(t, o)
	listed := 0
	for range count {
		before := l.summaries.stored
		appendJumping(t, l, 1)
		tasks.run()
		if l.summaries.stored != before {
			listed += l.NumSegments()
		}
	}
	if listed > 50*count {
		t.Errorf("%d rolls have listed %d segments", count, listed)
	}
	must(t, l.StoreTxnSummaries())
	if got, want := l.summaries.stored.end, l.Offsets().ActiveBase(); got != want {
		t.Errorf("the list ends at offset %d, want %d", got, want)
	}
}
