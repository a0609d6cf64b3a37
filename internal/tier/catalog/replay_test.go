package catalog

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/vfs"
)

func wantSegments(t *testing.T, c *running, want ...remote.Segment) {
	t.Helper()
	got := slices.Collect(viewOf(t, c.Catalog, orders(0)).All())
	if !slices.EqualFunc(got, want, func(a, b remote.Segment) bool { return a.ID == b.ID }) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func wantLogged(t *testing.T, c *running, text string) {
	t.Helper()
	c.stop()
	if !strings.Contains(c.logged.String(), text) {
		t.Errorf("the log lacks %q:\n%s", text, &c.logged)
	}
}

func TestAwaitSeesThePredecessorsRecords(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		l := newFakeLog(3)
		a, b := run(t, l, 3, nil), run(t, l, 3, nil)
		defer a.stop()
		defer b.stop()
		var seen atomic.Int64
		b.Watch(func(v *View) { seen.Store(int64(v.Len())) })
		if views, err := b.Partitions(); views != nil || err != nil {
			t.Errorf("without a topic: %v, %v", views, err)
		}
		wantSegments(t, b)

		// The record is committed while no broker can read it.
		s := segmentOf(1, 0, 9)
		l.change(func() { l.fetchErr = errors.New("connection reset") })
		synctest.Wait()
		l.put(t, PartitionFor(s.Partition, 3), AppendSegment(nil, &s))
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if _, err := b.Await(ctx, s.Partition); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("Await returned %v without the record", err)
		}
		if _, err := b.Partition(s.Partition); err != nil || len(b.Problems()) != 1 || !strings.Contains(b.Problems()[0].Cause, "connection reset") {
			t.Errorf("error %v, problems %v", err, b.Problems())
		}
		l.change(func() { l.fetchErr = nil; l.elect(7) })
		wantSegments(t, b, s)
		synctest.Wait()
		if b.Problems() != nil || seen.Load() != 1 {
			t.Errorf("problems %v; the watcher saw %d segments", b.Problems(), seen.Load())
		}

		// An append is repeated when its response is lost, but not when it is rejected.
		l.change(func() { l.appendErrs = []error{errors.New("timed out"), nil, ErrRejected} })
		must(t, a.Update(t.Context(), &s, remote.CopyFinished))
		if _, found := viewOf(t, b.Catalog, s.Partition).Find(0, 9); !found {
			t.Error("the segment is not finished")
		}
		if err := a.Update(t.Context(), &s, remote.DeleteStarted); !errors.Is(err, ErrRejected) {
			t.Errorf("got %v", err)
		}
	})
}

func TestMalformedRecordsAreSkipped(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		l := newFakeLog(2)
		c := run(t, l, 2, nil)
		wantSegments(t, c)
		good, misplaced := segmentOf(1, 0, 9), segmentOf(2, 10, 19)
		home := PartitionFor(good.Partition, 2)
		l.put(t, 1-home, AppendSegment(nil, &misplaced))
		l.put(t, home, nil, []byte("text"), []byte{1, 9, 0}, AppendSegment(nil, &good))
		wantSegments(t, c, good)
		synctest.Wait()
		if c.Skipped() != 4 {
			t.Errorf("skipped %d records, want 4", c.Skipped())
		}
		wantLogged(t, c, `offset=2 err="unknown record: frame version 1, type 9`)
	})
}

func TestSnapshot(t *testing.T) {
	kept, last, other := segmentOf(1, 0, 9, 0, 0, 3, 5), segmentOf(2, 10, 19, 3, 10), segmentOf(3, 10, 29, 4, 10)
	kept.Custom, last.TxnIndexEmpty = []byte("custom"), true
	home := PartitionFor(kept.Partition, 2)
	truncate := func(l *fakeLog) {
		p := &l.partitions[home]
		p.batches, p.end = p.batches[:1], p.batches[0].NextOffset()
		l.elect(1)
	}
	f := func(name, logged string, between func(*testing.T, *fakeLog, vfs.FS), want ...remote.Segment) {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				l, mem := newFakeLog(2), vfs.NewMem()
				c := run(t, l, 2, mem)
				must(t, c.AddFinished(t.Context(), kept))
				must(t, c.AddFinished(t.Context(), last))
				before := viewOf(t, c.Catalog, kept.Partition)
				c.stop()
				l.fetched = 0
				between(t, l, mem)
				c = run(t, l, 2, mem)
				wantSegments(t, c, want...)
				after := viewOf(t, c.Catalog, kept.Partition)
				wantLogged(t, c, logged)
				if name != "unchanged" {
					return
				}
				if highest, _ := after.Highest(0); l.fetched != 1 || highest != 4 || !reflect.DeepEqual(slices.Collect(before.All()), slices.Collect(after.All())) {
					t.Errorf("fetched %d batches; highest offset %d; segments %#v", l.fetched, highest, slices.Collect(after.All()))
				}
			})
		})
	}
	f("unchanged", "", func(*testing.T, *fakeLog, vfs.FS) {}, kept, last)
	f("truncated", "does not match", func(_ *testing.T, l *fakeLog, _ vfs.FS) { l.change(func() { truncate(l) }) }, kept)
	f("diverged", "does not match", func(t *testing.T, l *fakeLog, _ vfs.FS) {
		l.change(func() { truncate(l) })
		l.put(t, home, AppendSegment(nil, &other), AppendSegment(nil, &other))
	}, kept, other)
	f("recreated", "topic ID", func(t *testing.T, l *fakeLog, _ vfs.FS) {
		l.change(func() { l.topic = Topic{} })
	})
	f("expired", "deleted before this broker read it", func(t *testing.T, l *fakeLog, _ vfs.FS) {
		l.put(t, home, AppendSegment(nil, &other))
		l.partitions[home].start = l.partitions[home].end
	}) // the missed records may have deleted any segment of the snapshot
	f("corrupt", "checksum", func(t *testing.T, _ *fakeLog, fsys vfs.FS) {
		data, err := vfs.ReadFile(fsys, "/"+SnapshotFile, 1<<20)
		must(t, err)
		data[len(data)/2] ^= 1
		must(t, vfs.WriteFileAtomic(fsys, "/"+SnapshotFile, data))
	}, kept, last)
}

func TestSnapshotIsSavedWithoutShutdown(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		l, mem := newFakeLog(1), vfs.NewMem()
		c := run(t, l, 1, mem)
		defer c.stop()
		must(t, c.AddFinished(t.Context(), manySegments(orders(0), saveRecords/2)...))
		time.Sleep(2 * saveDelay)
		r := newReplay(c.replay.Load().topicID, 1, 1)
		must(t, r.decodeFile(mem, "/"+SnapshotFile))
		if v, _ := r.shards[0].view(orders(0)); v.Len() != saveRecords/2 {
			t.Errorf("the snapshot has %d segments", v.Len())
		}
	})
}

// A wrong partition count must not make remote data look absent.
func TestPartitionCountDiffers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		l := newFakeLog(5)
		c := run(t, l, 5, nil)
		for i := range int32(20) {
			must(t, c.AddFinished(t.Context(), manySegments(orders(i), 1)...))
		}
		c.stop()
		f := func(configured int, usable bool) {
			t.Helper()
			c := run(t, l, configured, vfs.NewMem())
			defer c.stop()
			synctest.Wait()
			for i := range int32(20) {
				if v, err := c.Partition(orders(i)); usable && (err != nil || v.Len() != 1) || !usable && !errors.Is(err, ErrNotReady) {
					t.Fatalf("configured with %d partitions: %v, %v", configured, v, err)
				}
			}
			if usable == strings.Contains(strings.Join(problem.Lines(c.Problems()), ""), partitionsKey) {
				t.Errorf("problems: %v", c.Problems())
			}
		}
		f(50, true)
		f(3, false)
		l.change(func() { // Kafka's controller lets an operator add partitions
			l.topic.Leaders, l.partitions = append(l.topic.Leaders, Leader{}), append(l.partitions, fakePartition{})
		})
		f(50, false)
		f(5, true)
	})
}
