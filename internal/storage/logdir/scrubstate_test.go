package logdir

import (
	"context"
	"os"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/vfs"
)

// A scrub continues in the middle of a segment after a restart, and remembers its findings and its end.
func TestScrubResumes(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		mem := vfs.NewMem()
		cfg := DefaultConfig()
		cfg.FS, cfg.Dirs = mem, []string{"/a"}
		cfg.ScrubInterval, cfg.ScrubBytesPerSecond = 24*time.Hour, 100_000
		run := func(d time.Duration, prepare ...func(*Manager)) *Scrubber {
			m, err := Open(cfg)
			must(t, err)
			must(t, m.Load(t.Context(), LoadOptions{}))
			for _, f := range prepare {
				f(m)
			}
			m.Start(t.Context())
			time.Sleep(d)
			must(t, m.Close(context.Background()))
			return m.Scrubber()
		}
		corrupt := func(path string, position int64) {
			f, err := mem.OpenFile(path, os.O_RDWR, 0)
			must(t, err)
			defer f.Close()
			_, err = f.WriteAt([]byte{1}, position)
			must(t, err)
		}
		run(0, func(m *Manager) {
			l := fillLog(t, m, "t", 0)
			l.SetConfig(commitlog.DefaultConfig())
			for range 800 {
				b := record.NewBuilder(record.BuilderOptions{})
				must(t, b.Append(record.Record{Timestamp: time.Now().UnixMilli(), Value: make([]byte, 10_000)}))
				_, err := l.AppendAsLeader(b.Build(), 0, commitlog.AppendOptions{})
				must(t, err)
			}
		})
		corrupt("/a/t-0/00000000000000000000.log", 505_000)
		corrupt("/a/t-0/00000000000000000000.log", 7_505_000)
		s := run(time.Hour + time.Minute)
		if s.Last() != nil || s.Progress().Bytes < 5e6 {
			t.Fatalf("got %+v, want an unfinished scrub", s.Progress())
		}
		r := run(5 * time.Minute).Last()
		if r == nil || len(r.Damage) != 2 || r.Bytes > 4e6 {
			t.Fatalf("after a restart: got %+v, want two corrupt ranges and less than half of the bytes", r)
		}
		s = run(2 * time.Hour)
		if got := s.Last(); got == nil || !got.Ended.Equal(r.Ended) || len(got.Damage) != 2 || s.Progress().Bytes > 0 {
			t.Fatalf("before the next scrub is due: got %+v, want the last result", got)
		}
		corrupt("/a/"+checkpoint.Scrub, 20)
		r = run(2 * time.Hour).Last()
		if r == nil || r.Bytes < 8e6 {
			t.Fatalf("with a corrupt state: got %+v, want a whole scrub", r)
		}
	})
}

func TestFirstScrubDelay(t *testing.T) {
	const day = 24 * time.Hour
	now := time.Now()
	f := func(state checkpoint.ScrubState, want time.Duration) {
		t.Helper()
		if got := firstScrubDelay(state, 7*day, now); got != want {
			t.Errorf("%+v: got %v, want %v", state, got, want)
		}
	}
	f(checkpoint.ScrubState{}, time.Hour)
	f(checkpoint.ScrubState{Started: now, Ended: now}, time.Minute)
	f(checkpoint.ScrubState{Ended: now.Add(-day)}, 6*day)
	f(checkpoint.ScrubState{Ended: now.Add(-9 * day)}, time.Minute)
	f(checkpoint.ScrubState{Ended: now.Add(day)}, time.Hour)
}
