package cleaner

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/vfs"
)

// idleManager starts a Manager without logs, so its thread is idle until the backoff has passed.
func idleManager(t *testing.T) (*testLogs, *Manager) {
	s := newTestLogs(t)
	return s, s.start(testManagerConfig())
}

func TestCleanNow(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, m := idleManager(t)
		c := compactedOnRequest()
		c.DeleteRetentionMs = 1000
		l := s.add("/a", orders0, c)
		s.fill(l, 10, 3)
		s.append(l, "k0", "")
		clean := func(roll bool, keys int, from, to int64, removed Removed) {
			t.Helper()
			out, err := m.CleanNow(t.Context(), orders0, roll)
			must(t, err)
			if got := keyCount(t, l); got != keys || out.FirstDirty != from || out.EndOffset != to || out.Removed != removed || !out.Forced || out.RecordsKept > int64(keys) {
				t.Errorf("%d keys, want %d; outcome %+v, want [%d,%d) and %+v", got, keys, out, from, to, removed)
			}
			if got := m.checkpoints.get("/a", orders0); got != to {
				t.Errorf("checkpoint %d, want %d", got, to)
			}
		}
		clean(false, 11, 0, 30, Removed{Superseded: 20})
		clean(true, 10, 30, 31, Removed{Superseded: 1})
		clean(false, 10, 0, 31, Removed{}) // nothing is dirty, so the whole log is cleaned again
		time.Sleep(2 * time.Second)
		clean(false, 9, 0, 31, Removed{Tombstones: 1})
		s.append(l, "k1", "new")
		clean(true, 9, 31, 32, Removed{Superseded: 1})
		if r, err := m.Explain("orders"); err != nil || r.Partitions[0].Last.FirstDirty != 31 {
			t.Errorf("explained: %+v, %v", r, err)
		}
	})
}

func TestCleanNowRejected(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, m := idleManager(t)
		f := func(name string, want error) {
			t.Helper()
			if out, err := m.CleanNow(t.Context(), partition(name), false); !errors.Is(err, want) || out != nil {
				t.Errorf("%s: got %+v, %v, want %v", name, out, err, want)
			}
		}
		f("unknown", ErrUnknownPartition)
		c := compacted()
		c.Compact = false
		s.add("/a", partition("deleted"), c)
		f("deleted", ErrNotCompacted)
		c = compactedOnRequest()
		l := s.add("/a", partition("logs"), c)
		s.append(l, "k", "v")
		f("logs", ErrNothingToClean)
		must(t, l.Roll())
		m.Pause(partition("logs"))
		f("logs", ErrPaused)
		m.Resume(partition("logs"))
		c.MinCompactionLagMs = time.Hour.Milliseconds()
		l.SetConfig(c)
		f("logs", ErrNothingToClean)
	})
}

// Records at or above the last stable offset are not cleaned, regardless of the checkpoint.
func TestCleanNowKeepsToTheLastStableOffset(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, m := idleManager(t)
		l := s.add("/a", orders0, compactedOnRequest())
		s.fill(l, 10, 2)
		s.appendBatch(l, record.BuilderOptions{Producer: &record.Producer{ID: 7, Epoch: 1}, Transactional: true},
			record.Record{Timestamp: time.Now().UnixMilli(), Key: []byte("k0"), Value: []byte("open")})
		s.fill(l, 10, 2)
		must(t, m.checkpoints.set("/a", map[topic.Partition]int64{orders0: 41}))
		out, err := m.CleanNow(t.Context(), orders0, true)
		must(t, err)
		if out.EndOffset != 20 || keyCount(t, l) != 31 {
			t.Errorf("%d records, outcome %+v", keyCount(t, l), out)
		}
		if got := m.checkpoints.get("/a", orders0); got != 41 {
			t.Errorf("checkpoint %d, want 41", got)
		}
	})
}

// A follower gives up the records after a hole, and its leader may lack them.
func TestRecordsAfterAPendingHoleReplaceNothing(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, m := idleManager(t)
		must(t, vfs.MkdirAll(s.fs, "/a/orders-0", 0o755))
		for _, offset := range []int64{0, 1, 5, 6} {
			b := record.NewBuilder(record.BuilderOptions{})
			must(t, b.Append(record.Record{Timestamp: time.Now().UnixMilli(), Key: []byte("k"), Value: []byte("v")}))
			batch := record.Batch(b.Build())
			batch.SetBaseOffset(offset)
			batch.SetLeaderEpoch(0)
			must(t, vfs.WriteFileAtomic(s.fs, fmt.Sprintf("/a/orders-0/%020d.log", offset), batch))
		}
		holes := checkpoint.LossTable{Unsynced: []checkpoint.Loss{{First: 2, End: 5}}}
		must(t, holes.Write(s.fs, "/a/orders-0/"+checkpoint.Losses))
		l := s.add("/a", orders0, compactedOnRequest())
		l.SetHighWatermark(7)
		f := func(want string) {
			t.Helper()
			_, err := m.CleanNow(t.Context(), orders0, true)
			if got := fmt.Sprint(read(t, l)); err != nil || got != want {
				t.Errorf("got %s (%v), want %s", got, err, want)
			}
		}
		f("[0:k=v 1:k=v 5:k=v 6:k=v]")
		must(t, l.ContinueAt(0, 1))
		f("[6:k=v]")
	})
}

// An operator may put lost records back while the broker is stopped, so the next process must clean from there again.
func TestStoredCheckpointStaysAtALoss(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, m := idleManager(t)
		l := s.add("/a", orders0, compactedOnRequest())
		s.fill(l, 5, 1)
		s.append(l, "k0", "v")
		must(t, l.SkipLost(10, 0))
		s.fill(l, 5, 2)
		_, err := m.CleanNow(t.Context(), orders0, true)
		must(t, err)
		running, restarted := m.checkpoints.get("/a", orders0), newCheckpoints(s.fs, m.logger).get("/a", orders0)
		if running != 20 || restarted != 5 {
			t.Errorf("the checkpoint is %d, and %d after a restart; want 20 and 5", running, restarted)
		}
	})
}

// An offset map that is too small for all keys causes several rounds, which are reported as one cleaning. Outcomes that
// were returned for earlier rounds are not modified afterwards.
func TestCleanNowInRounds(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newTestLogs(t)
		cfg := testManagerConfig()
		cfg.DedupeBytes, cfg.BytesPerSecond = 24*100, 10_000 // 100 slots
		m := s.start(cfg)
		l := s.add("/a", orders0, compactedOnRequest())
		s.fill(l, 300, 1)
		s.fill(l, 300, 1)
		told := make(map[*Outcome]Outcome)
		listen := func() {
			r, err := m.Explain("orders")
			must(t, err)
			if last := r.Partitions[0].Last; last != nil && told[last] == (Outcome{}) {
				told[last] = *last
			}
		}
		ticker := time.NewTicker(time.Second)
		defer ticker.Stop()
		var out *Outcome
		done := make(chan error)
		go func() {
			var err error
			out, err = m.CleanNow(t.Context(), orders0, false)
			done <- err
		}()
		for cleaning := true; cleaning; {
			select {
			case <-ticker.C:
				listen()
			case err := <-done:
				must(t, err)
				cleaning = false
			}
		}
		if keyCount(t, l) != 300 || out.Rounds < 6 || out.FirstDirty != 0 || out.EndOffset != 600 || out.Removed.Superseded != 300 {
			t.Errorf("%d keys, outcome %+v", keyCount(t, l), out)
		}
		if len(told) < 3 {
			t.Errorf("saw the outcomes of %d rounds, want at least 3", len(told))
		}
		for last, was := range told {
			if *last != was {
				t.Errorf("outcome changed from %+v to %+v after it was returned", was, *last)
			}
		}
	})
}

// The last forced cleaning is included in the statistics, even without cleaner threads.
func TestCleanNowInStats(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newTestLogs(t)
		l := s.add("/a", orders0, compactedOnRequest())
		s.fill(l, 10, 10)
		cfg := withoutThreads()
		cfg.BytesPerSecond = 1000
		m := s.start(cfg)
		if got := m.Stats(); got.RecopyRatio != 0 || got.MaxCleanTime != 0 || got.MaxUtilization != 0 {
			t.Errorf("before: %+v", got)
		}
		out, err := m.CleanNow(t.Context(), orders0, false)
		must(t, err)
		got := m.Stats()
		if want := float64(out.BytesWritten) / float64(out.BytesRead); got.RecopyRatio != want || want <= 0 {
			t.Errorf("%v of what was read was written, want %v", got.RecopyRatio, want)
		}
		if got.MaxCleanTime.Milliseconds() != out.TookMs || out.TookMs == 0 || got.MaxUtilization != out.MapUtilization {
			t.Errorf("%+v of %+v", got, out)
		}
	})
}

// A forced cleaning waits for the log's running task, or until its context ends.
func TestCleanNowWaits(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, l, m := slowCleaning(t)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := m.CleanNow(ctx, orders0, false); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v", err)
		}
		s.append(l, "k0", "later")
		l.SetConfig(compactedOnRequest()) // so that the thread does not clean it again
		out, err := m.CleanNow(t.Context(), orders0, true)
		must(t, err)
		if out.FirstDirty != 100 || out.EndOffset != 101 || keyCount(t, l) != 10 {
			t.Errorf("%d keys, outcome %+v", keyCount(t, l), out)
		}
	})
}

// Pause also aborts a forced cleaning.
func TestCleanNowAborted(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newTestLogs(t)
		s.fill(s.add("/a", orders0, compactedOnRequest()), 10, 10)
		m := s.start(slow())
		done := make(chan error)
		go func() {
			_, err := m.CleanNow(t.Context(), orders0, false)
			done <- err
		}()
		time.Sleep(time.Second)
		m.Pause(orders0)
		if err := <-done; !errors.Is(err, ErrAborted) {
			t.Errorf("got %v", err)
		}
		m.Resume(orders0)
	})
}

// A forced cleaning retries an uncleanable log, and clears the mark if it succeeds.
func TestCleanNowOfAnUncleanableLog(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, m := idleManager(t)
		l := s.add("/a", orders0, compacted())
		s.fill(l, 10, 2)
		m.handleError(orders0, l, "/a", record.ErrCorrupt)
		_, err := m.CleanNow(t.Context(), orders0, false)
		must(t, err)
		if m.uncleanable("/a", orders0) != nil {
			t.Error("still uncleanable")
		}
	})
}

// A consumer that repeatedly reads from the start during 50 cleanings sees every key, increasing offsets and no error.
func TestReaderDuringCleanings(t *testing.T) {
	s, m := idleManager(t)
	c := compactedOnRequest()
	c.SegmentBytes = 4000
	l := s.add("/a", orders0, c)
	s.fill(l, 20, 2)
	stop, done := make(chan struct{}), make(chan error)
	go func() {
		for {
			select {
			case <-stop:
				done <- nil
				return
			default:
			}
			if err := checkRecords(t, read(t, l)); err != nil {
				done <- err
				return
			}
		}
	}()
	for range 50 {
		s.fill(l, 20, 1)
		_, err := m.CleanNow(t.Context(), orders0, false)
		must(t, err)
	}
	close(stop)
	must(t, <-done)
}

// checkRecords checks that offsets increase and that every key is present.
func checkRecords(t *testing.T, records []string) error {
	t.Helper()
	last, keys := int64(-1), make(map[string]bool)
	for _, r := range records {
		var offset int64
		var key string
		if _, err := fmt.Sscanf(r, "%d:%s", &offset, &key); err != nil {
			return err
		}
		if offset <= last {
			return fmt.Errorf("offset %d after %d", offset, last)
		}
		last = offset
		keys[key[:min(len(key), 3)]] = true
	}
	if len(keys) < 20 {
		return fmt.Errorf("%d keys, want 20", len(keys))
	}
	return nil
}
