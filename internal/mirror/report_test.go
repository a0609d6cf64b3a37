package mirror

import (
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/replica"
)

// The source keeps tombstones for 800 ms, so the time at which the copy was complete is stored every 100 ms.
func TestReportOf(t *testing.T) {
	f := func(stored mirrorstate.CaughtUp, s replica.MirrorStatus, end int64, want string) {
		t.Helper()
		tv := &topicView{Topic: &metadata.Topic{Partitions: []*metadata.Partition{{}}}, stored: []mirrorstate.Partition{{CaughtUp: stored}},
			state: &mirrorstate.Topic{Configs: map[string]string{"delete.retention.ms": "800"}}}
		change, due := reportOf(partitionView{tv, 0}, s, end)
		wantEqual(t, due, want != "")
		if due {
			wantText(t, change, want)
		}
	}
	stored := mirrorstate.CaughtUp{Time: 1000, End: 5}
	f(stored, replica.MirrorStatus{Verified: true, CaughtUp: 1100}, 5, "")
	f(stored, replica.MirrorStatus{Verified: true, CaughtUp: 1101}, 5, "caughtUp:{time:1101,end:5}")
	f(stored, replica.MirrorStatus{Verified: true, CaughtUp: 1000}, 4, "caughtUp:{time:1000,end:4}") // the log is from an old disk
	f(stored, replica.MirrorStatus{CaughtUp: 2000}, 5, "")
	f(stored, replica.MirrorStatus{Verified: true, CaughtUp: 2000}, -1, "")
	f(mirrorstate.CaughtUp{}, replica.MirrorStatus{Verified: true, CaughtUp: 1}, 0, "caughtUp:{time:1,end:0}")
	f(stored, replica.MirrorStatus{Failure: &replica.MirrorFailure{Reason: "lost", CopyAgain: true}}, 5, "fail:lost,copyAgain:true")
}

func TestLogStartFollowsSource(t *testing.T) {
	row := func(name string, prepare func(*fixture), want int64) {
		scenario(t, name, func(f *fixture) {
			f.fetch()
			f.atSource(func(t *fakeTopic) { t.start = 2 })
			f.mirror.DelayMs = new(int64(0))
			f.store()
			prepare(f)
			f.fetch()
			f.l.report()
			wantEqual(f.T, f.log().Offsets().LogStart, want)
			wantEqual(f.T, strings.Contains(f.logged.String(), "has failed"), false)
		})
	}
	row("no delay", unchanged, 2)
	row("delay", func(f *fixture) { f.mirror.DelayMs = new(int64(1)); f.store() }, 0)
	row("local retention", func(f *fixture) { f.mirror.LocalRetention = true; f.store() }, 2)
	row("local retention of an earlier release", func(f *fixture) { f.mirror.LocalRetention, f.mirror.DelayMs = true, nil; f.store() }, 0)
	row("read-only source", sourceIsRescue, 0)
	row("failed", failed, 0)
}

func TestTrends(t *testing.T) {
	var all trends
	began := time.Unix(1000, 0)
	f := func(at time.Duration, lag int64, advances bool, perSecond float64, advanced time.Duration) {
		t.Helper()
		all.begin()
		all.observe(t0, lag, advances, began.Add(at*time.Second))
		all.end()
		wantEqual(t, all.of(t0).perSecond, perSecond)
		wantEqual(t, all.of(t0).advanced.Sub(began), advanced*time.Second)
	}
	f(0, 0, true, 0, 0)
	f(1, 100, true, 0, 1) // a window begins only with a lag
	f(5, 60, true, 0, 5)
	f(6, 50, true, 10, 6)
	f(7, 50, false, 0, 6)
	f(20, 40, true, 0, 20)
	f(25, 30, true, 2, 25)
	all.begin()
	all.end()
	wantEqual(t, all.of(t0), trend{})
}

func TestAdvances(t *testing.T) {
	scenario(t, "throttled", func(f *fixture) {
		throttle(f.l)
		wantEqual(f.T, f.l.advances(replica.MirrorStatus{}, time.Now()), true)
		wantEqual(f.T, f.l.advances(replica.MirrorStatus{Err: errDown}, time.Now()), false)
		wantEqual(f.T, f.l.advances(replica.MirrorStatus{Failure: new(replica.MirrorFailure)}, time.Now()), false)
	})
	scenario(t, "paused", func(f *fixture) {
		paused(f)
		f.l.report()
		time.Sleep(time.Minute)
		f.l.report()
		wantEqual(f.T, time.Since(f.l.trends.of(t0).advanced), 0)
	})
}

func TestTombstonesKept(t *testing.T) {
	wantEqual(t, tombstoneRetention(nil), 24*time.Hour)
	wantEqual(t, tombstoneRetention(map[string]string{"delete.retention.ms": "9223372036854775807"}) > 200*365*24*time.Hour, true)
	scenario(t, "the lower of the copied and the current value", func(f *fixture) {
		f.topic.Configs = map[string]string{"delete.retention.ms": "5000"}
		f.store()
		step := func(wait time.Duration, atSource string, want time.Duration) {
			f.Helper()
			time.Sleep(wait)
			f.atSource(func(t *fakeTopic) { t.configs = map[string]string{"delete.retention.ms": atSource} })
			kept, err := f.l.tombstonesKept(f.hosted())
			f.must(err)
			wantEqual(f.T, kept, want)
		}
		step(0, "9000", 5*time.Second)
		step(retentionFresh, "2000", 5*time.Second)
		step(time.Millisecond, "2000", 2*time.Second)
	})
}
