package commitlog

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/vfs"
)

const oneDay = 24 * time.Hour

// runningOptions are for a bubble, in which the log and its files have the same clock.
func runningOptions(fs vfs.FS) Options {
	o := testOptions(fs)
	o.Now, o.ProducerIDExpiration = time.Now, oneDay
	return o
}

func agoMs(d time.Duration) int64 { return time.Now().Add(-d).UnixMilli() }

func wantStartAfterRetention(t *testing.T, l *Log, when string, want int64) {
	t.Helper()
	_, err := l.DeleteOldSegments(hold.Unchecked(), time.Now())
	must(t, err)
	if got := l.Offsets().LogStart; got != want {
		t.Fatalf("%s: got the log start %d, want %d", when, got, want)
	}
}

func TestOldTimestampsStayAfterArrival(t *testing.T) {
	f := func(retention, stay time.Duration, adjust func(*Config)) {
		bubble.Test(t, func(t *testing.T) {
			o := runningOptions(vfs.NewMem())
			o.Config.RetentionMs = retention.Milliseconds()
			adjust(&o.Config)
			l := openLog(t, o)
			mustAppend(t, l, spec{timestamp: agoMs(30 * oneDay)}.build(t))
			until := time.Now().Add(stay)
			time.Sleep(stay / 2)
			must(t, l.Close())
			o.Clean, o.RecoveryPoint = true, 1
			l = openLog(t, o)
			l.SetHighWatermark(1)
			time.Sleep(stay / 2)

			wantStartAfterRetention(t, l, "at the end of the stay", 0)
			if _, got, found := l.OldestLate(time.Now()); !found || !got.Equal(until) {
				t.Errorf("got the notice %t until %v, want %v", found, got, until)
			}
			if end, err := l.ExpiredUnder(&o.Config, time.Now()); end != 0 || err != nil {
				t.Errorf("ExpiredUnder: got %d, %v", end, err)
			}
			forecast, err := l.Forecast(time.Now())
			must(t, err)
			if e, _ := forecast.Expiry(0); !e.At.Equal(until.Add(time.Millisecond)) {
				t.Errorf("got the forecast %v, want just after %v", e.At, until)
			}
			time.Sleep(time.Millisecond)
			wantStartAfterRetention(t, l, "after the stay", 1)
		})
	}
	f(7*oneDay, oneDay, func(*Config) {})
	f(time.Hour, time.Hour, func(*Config) {})
	f(7*oneDay, oneDay, func(c *Config) { c.Tiered = true })
	f(7*oneDay, oneDay, func(c *Config) { c.Preallocate, c.SegmentBytes = true, 1<<16 }) // Close trims the file
}

func TestFileTimeInFutureCountsFromFirstCheck(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := runningOptions(vfs.NewMem())
		l := openLog(t, o)
		mustAppend(t, l, spec{timestamp: agoMs(30 * oneDay)}.build(t))
		path := l.Offsets().active().Path(segment.LogFile)
		must(t, l.Close())
		must(t, o.FS.SetModTime(path, time.Now().AddDate(50, 0, 0)))
		l = openLog(t, o)
		l.SetHighWatermark(1)
		wantStartAfterRetention(t, l, "at the first check", 0)
		time.Sleep(oneDay + time.Second)
		wantStartAfterRetention(t, l, "a day later", 1)
	})
}

func TestSteadyProducerOfOldTimestampsDoesNotStopRetention(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		l := openLog(t, runningOptions(vfs.NewMem()))
		for hour := range int64(100) {
			mustAppend(t, l, spec{timestamp: time.Now().Unix()}.build(t))
			time.Sleep(time.Hour)
			_, err := l.DeleteOldSegments(hold.Unchecked(), time.Now())
			must(t, err)
			if kept := hour + 1 - l.Offsets().LogStart; kept < min(hour+1, 24) || kept > 50 {
				t.Fatalf("after %d hours, the records of %d hours are left", hour+1, kept)
			}
		}
	})
}

func TestDeletedRecordsDoNotStayForTheirArrival(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		l := openLog(t, runningOptions(vfs.NewMem()))
		for range 2 {
			time.Sleep(13 * time.Hour)
			mustAppend(t, l, spec{timestamp: time.Now().Unix()}.build(t))
		}
		must(t, l.IncrementLogStart(2))
		if n, err := l.DeleteOldSegments(hold.Unchecked(), time.Now()); n != 1 || err != nil {
			t.Errorf("deleted %d segments: %v", n, err)
		}
	})
}

func TestLateSegmentIsNotable(t *testing.T) {
	now := testTime
	f := func(name string, retention, delay, stayed time.Duration, produced, want bool) {
		t.Helper()
		arrived := now.Add(-stayed)
		s := LateSegment{Largest: arrived.Add(-delay).UnixMilli(), Arrived: arrived.UnixMilli(), Produced: produced}
		if got := s.IsNotable(retention.Milliseconds(), now); got != want {
			t.Errorf("%s: got %t, want %t", name, got, want)
		}
	}
	const week = 7 * oneDay
	f("a backfill", week, 30*oneDay, 0, true, true)
	f("a backfill after a failover", week, 30*oneDay, 0, false, true)
	f("a backfill that has stayed", week, 30*oneDay, oneDay+time.Second, true, false)
	f("nearly expired on arrival", week, week-time.Hour, 2*time.Hour, true, true)
	f("not expired yet", week, week-time.Hour, 0, true, false)
	f("the oldest segment of a new replica", week, week+time.Minute, 2*time.Hour, false, false)
	f("a small delay", time.Hour, time.Minute, time.Hour-time.Second, true, false)
	f("unlimited retention", -time.Millisecond, 30*oneDay, 0, true, false)
}

func TestSuspectClockStopsOnlyTimeLimits(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := runningOptions(vfs.NewMem())
		suspect := true
		o.Disk = &Disk{Holds: func(code problem.Code, _ string) bool { return suspect && code == problem.ClockAhead }}
		o.Config.RetentionBytes = 1
		l := openLog(t, o)
		mustAppend(t, l, spec{timestamp: agoMs(0)}.build(t))
		must(t, l.Roll())
		mustAppend(t, l, spec{timestamp: agoMs(0), producer: &record.Producer{ID: 7}}.build(t))
		time.Sleep(30 * oneDay)
		must(t, l.Close())
		l = openLog(t, o)
		l.SetHighWatermark(2)
		wantStartAfterRetention(t, l, "with a suspect clock", 1)
		under, err := l.ExpiredUnder(&o.Config, time.Now())
		must(t, err)
		l.ExpireProducers(time.Now())
		if l.NumProducers() != 1 || under != 0 || l.HasStayed(time.Now()) {
			t.Errorf("got %d producers, and the prediction %d", l.NumProducers(), under)
		}
		suspect = false
		wantStartAfterRetention(t, l, "after the correction", 2)
		if n := l.ExpireProducers(time.Now()); n != 1 {
			t.Errorf("got %d expired producers after the correction, want 1", n)
		}
	})
}

func TestProducersExpireByArrival(t *testing.T) {
	const producers = 300
	f := func(name string, interrupt func(*testing.T, *Log, Options) *Log) {
		bubble.Test(t, func(t *testing.T) {
			o := runningOptions(vfs.NewMem())
			l := openLog(t, o)
			old := agoMs(2 * oneDay)
			batch := func(id int64) []byte { return spec{timestamp: old, producer: &record.Producer{ID: id}}.build(t) }
			for id := range int64(producers) {
				mustAppend(t, l, batch(id))
			}
			mustAppend(t, l, spec{timestamp: agoMs(0)}.build(t))
			must(t, l.Flush())
			time.Sleep(time.Hour)
			l = interrupt(t, l, o)
			l.ExpireProducers(time.Now())
			for id := range int64(producers) {
				if got := mustAppend(t, l, batch(id)).FirstOffset; got != id {
					t.Fatalf("%s: the retry of producer %d has offset %d", name, id, got)
				}
			}
			time.Sleep(oneDay + time.Second)
			if n := l.ExpireProducers(time.Now()); n != producers {
				t.Errorf("%s: got %d expired producers after a day, want all", name, n)
			}
		})
	}
	f("running", func(_ *testing.T, l *Log, _ Options) *Log { return l })
	f("truncation", func(t *testing.T, l *Log, _ Options) *Log {
		must(t, l.TruncateTo(producers))
		return l
	})
	f("restart", func(t *testing.T, l *Log, o Options) *Log {
		must(t, l.Close())
		o.Clean, o.RecoveryPoint = true, producers+1
		return openLog(t, o)
	})
	f("crash", func(t *testing.T, _ *Log, o Options) *Log {
		o.FS = o.FS.(*vfs.Mem).CrashClone(rand.New(rand.NewPCG(1, 1)))
		return openLog(t, o)
	})
	f("follower", func(t *testing.T, l *Log, _ Options) *Log {
		follower := openLog(t, runningOptions(vfs.NewMem()))
		r, err := l.Read(0, 1<<20, ReadLogEnd, segment.WholeFirst)
		must(t, err)
		_, err = follower.AppendAsFollower(contents(t, r), 0)
		must(t, err)
		return follower
	})
}

func TestCrashBringsBackFewExpiredProducers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		fs := vfs.NewMem()
		l := openLog(t, runningOptions(fs))
		for id := range int64(1000) {
			time.Sleep(time.Second)
			mustAppend(t, l, spec{timestamp: agoMs(0), producer: &record.Producer{ID: id}}.build(t))
		}
		time.Sleep(2 * oneDay)
		mustAppend(t, l, spec{timestamp: agoMs(0)}.build(t))
		must(t, l.Flush())
		l = openLog(t, runningOptions(fs.CrashClone(rand.New(rand.NewPCG(1, 1)))))
		if n := l.NumProducers(); n > 100 {
			t.Errorf("got %d producers, want at most 100", n)
		}
	})
}
