package quorum

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/metatest"
	"github.com/gregor-kafka/gregor/vfs"
)

// mustSubmit proposes records on top of the newest Tail and does not wait for them.
func mustSubmit(t *testing.T, q *Quorum, records ...metadata.Record) func(context.Context) error {
	t.Helper()
	wait, err := q.Propose(context.Background(), q.Tail(), records)
	if err != nil {
		t.Fatal(err)
	}
	return wait
}

// A stuckDisk blocks every sync of the log until the test supplies its result.
type stuckDisk struct {
	syncs chan error
}

func stick(fsys *vfs.Mem) *stuckDisk {
	d := &stuckDisk{syncs: make(chan error)}
	fsys.SetHook(func(op vfs.Op) error {
		if op.Kind == vfs.OpSync && strings.HasSuffix(op.Name, logSuffix) {
			return <-d.syncs
		}
		return nil
	})
	return d
}

// Several proposals can be in flight before the first is durable, each building on the earlier ones. Those that had to
// wait share a batch. All are published in order, after their commit.
func TestPipelinedProposals(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		fsys, dir := metatest.MemDir(t)
		q := mustOpen(t, options(fsys, dir))
		disk := stick(fsys)
		start := q.Tail()
		var seen []int
		q.Subscribe(func(img *metadata.Image, _ *metadata.Delta) { seen = append(seen, img.NumTopics()) })
		var waits []func(context.Context) error
		for n := range 3 {
			waits = append(waits, mustSubmit(t, q, metatest.TopicRecords(n)...))
			synctest.Wait()
		}
		if tail := q.Tail(); tail.Image.NumTopics() != 3 || tail.NextOffset != start.NextOffset+6 || q.Image().NumTopics() != 0 {
			t.Errorf("before the sync: tail of %d topics, next offset %d after %d, image of %d", tail.Image.NumTopics(), tail.NextOffset, start.NextOffset, q.Image().NumTopics())
		}
		if _, err := q.Propose(context.Background(), q.Tail(), metatest.TopicRecords(1)); !errors.Is(err, metadata.ErrCorrupt) {
			t.Errorf("a topic that was already proposed: %v", err)
		}
		if _, err := q.Propose(context.Background(), start, metatest.TopicRecords(7)); !errors.Is(err, ErrStale) {
			t.Errorf("on a stale tail: %v", err)
		}
		impatient, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		if err := mustSubmit(t, q, metatest.TopicRecords(3)...)(impatient); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a wait that timed out: %v", err)
		}
		empty := mustSubmit(t, q) // no records, so it only waits for the earlier proposals
		synctest.Wait()
		if len(seen) != 1 {
			t.Errorf("published before the sync: %v", seen)
		}
		close(disk.syncs)
		for n, wait := range append(waits, empty) {
			if err := wait(context.Background()); err != nil || q.Image().NumTopics() < n+1 {
				t.Errorf("wait %d: %v, and the image has %d topics", n, err, q.Image().NumTopics())
			}
		}
		if !slices.Equal(seen, []int{0, 1, 4}) {
			t.Errorf("published images of %v topics", seen)
		}
		if tail := q.Tail(); tail.Image != q.Image() || tail.NextOffset != q.NextOffset() {
			t.Error("with nothing in flight the tail is not the image")
		}
		fsys.SetHook(nil)
	})
}

// Proposals that wait for the disk share a sync, as far as they fit into one batch. The log has all of them, in order.
func TestProposalsShareASync(t *testing.T) {
	for _, c := range []struct{ valueBytes, syncs int }{{10, 2}, {proposalBatchSizeMax / 4, 4}, {proposalBatchSizeMax, 10}} {
		bubble.Test(t, func(t *testing.T) {
			fsys, dir := metatest.MemDir(t)
			q := mustOpen(t, options(fsys, dir))
			disk := stick(fsys)
			end := q.NextOffset()
			for n := range 10 {
				records := metatest.TopicRecords(n)
				for i := 0; i*30_000 < c.valueBytes; i++ {
					value := strings.Repeat("v", min(c.valueBytes, 30_000))
					records = append(records, &metadata.ConfigRecord{ResourceType: 4, Name: fmt.Sprint("key", i), Value: new(fmt.Sprint(n, value))})
				}
				mustSubmit(t, q, records...)
				end += int64(len(records))
				synctest.Wait()
			}
			want := metatest.StateOf(q.Tail().Image)
			syncs := 0
			for ; q.NextOffset() < end; syncs++ {
				disk.syncs <- nil
				synctest.Wait()
			}
			fsys.SetHook(nil)
			if syncs != c.syncs {
				t.Errorf("10 proposals of %d bytes took %d syncs, want %d", c.valueBytes, syncs, c.syncs)
			}
			mustClose(t, q)
			if again := mustOpen(t, options(fsys, dir)); !reflect.DeepEqual(metatest.StateOf(again.Image()), want) {
				t.Errorf("proposals of %d bytes: the image differs after a restart", c.valueBytes)
			}
		})
	}
}

// Proposals that build on a failed one fail too, and the next Tail includes none of them.
func TestProposalsFailTogether(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		fsys, dir := metatest.MemDir(t)
		q := mustOpen(t, options(fsys, dir))
		disk := stick(fsys)
		var waits []func(context.Context) error
		for n := range 3 {
			waits = append(waits, mustSubmit(t, q, metatest.TopicRecords(n)...))
			synctest.Wait() // raft has the first one, and the others are queued
		}
		waits = append(waits, mustSubmit(t, q))
		doomed := q.Tail()
		broken := errors.New("the disk is gone")
		disk.syncs <- broken
		for n, wait := range waits {
			if err := wait(context.Background()); !errors.Is(err, broken) {
				t.Errorf("proposal %d: %v", n, err)
			}
		}
		if tail := q.Tail(); tail.Image.NumTopics() != 0 {
			t.Errorf("the tail still has %d topics", tail.Image.NumTopics())
		}
		for _, records := range [][]metadata.Record{metatest.TopicRecords(8), nil} {
			if _, err := q.Propose(context.Background(), doomed, records); !errors.Is(err, ErrStale) {
				t.Errorf("%d records on a tail that has failed: %v", len(records), err)
			}
		}
		fsys.SetHook(nil)
	})
}

// The number of proposals in flight is limited. A further one waits until its context ends.
func TestProposalsAreLimited(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		fsys, dir := metatest.MemDir(t)
		q := mustOpen(t, options(fsys, dir))
		disk := stick(fsys)
		for n := range inFlightMax {
			mustSubmit(t, q, metatest.TopicRecords(n)...)
		}
		impatient, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		if _, err := q.Propose(impatient, q.Tail(), metatest.TopicRecords(inFlightMax)); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v", err)
		}
		close(disk.syncs)
		wait := mustSubmit(t, q, metatest.TopicRecords(inFlightMax)...)
		if err := wait(context.Background()); err != nil || q.Image().NumTopics() != inFlightMax+1 {
			t.Errorf("got %v, and %d topics", err, q.Image().NumTopics())
		}
		fsys.SetHook(nil)
	})
}

// A slow subscriber delays the callers that wait for it, but not the log. Proposals are still committed in order, and
// snapshots match their position.
func TestSlowSubscriber(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		fsys, dir := metatest.MemDir(t)
		o := options(fsys, dir)
		o.SnapshotBytes = 1 << 10
		q := mustOpen(t, o)
		mustPropose(t, q, metatest.TopicRecords(0)...)
		gate := make(chan struct{})
		var seen []int
		q.Subscribe(func(img *metadata.Image, _ *metadata.Delta) {
			if seen = append(seen, img.NumTopics()); len(seen) > 1 {
				<-gate
			}
		})
		end := q.NextOffset()
		var wg sync.WaitGroup
		for n := range 30 {
			wait := mustSubmit(t, q, metatest.TopicRecords(n+1)...)
			synctest.Wait() // so that each has a batch of its own
			wg.Go(func() {
				if err := wait(context.Background()); err != nil {
					t.Errorf("topic %d: %v", n+1, err)
				}
			})
		}
		synctest.Wait()
		if got := q.NextOffset() - end; got != 60 || q.Image().NumTopics() != 2 {
			t.Errorf("while the subscriber works %d records were committed, want 60, and the image has %d topics", got, q.Image().NumTopics())
		}
		close(gate)
		wg.Wait()
		synctest.Wait()
		for n, topics := range seen {
			if topics != n+1 {
				t.Errorf("call %d: an image of %d topics", n, topics)
			}
		}
		if q.snapshots.Newest().Index == 0 {
			t.Error("no snapshot was taken")
		}
		state := metatest.StateOf(q.Image())
		mustClose(t, q)
		if again := mustOpen(t, o); len(metatest.StateOf(again.Image())) != len(state) {
			t.Error("the image differs after a restart")
		}
	})
}

// Close completes the proposals in flight.
func TestCloseWithProposals(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		fsys, dir := metatest.MemDir(t)
		q := mustOpen(t, options(fsys, dir))
		disk := stick(fsys)
		var waits []func(context.Context) error
		for n := range 5 {
			waits = append(waits, mustSubmit(t, q, metatest.TopicRecords(n)...))
		}
		tail := q.Tail()
		closed := make(chan error, 1)
		go func() { closed <- q.Close() }()
		synctest.Wait()
		if _, err := q.Propose(context.Background(), tail, metatest.TopicRecords(7)); !errors.Is(err, ErrClosed) {
			t.Errorf("a proposal after Close has begun: %v", err)
		}
		close(disk.syncs)
		if err := <-closed; err != nil {
			t.Error(err)
		}
		for n, wait := range waits {
			if err := wait(context.Background()); err != nil {
				t.Errorf("proposal %d: %v", n, err)
			}
		}
	})
}
