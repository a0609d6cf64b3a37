package replica

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/vfs"
)

// In these tests, broker 1 leads the even partitions of t, and broker 2 follows them with one fetcher. t-0 is the partition
// that must not be delayed.

func (n *harnessNode) partition(i int32) *Partition {
	return n.current().Topic([]byte("t")).Partition(i)
}

// appendUnacknowledged appends a record without waiting for the followers.
func (n *harnessNode) appendUnacknowledged(i int32, value string) {
	_, err := n.partition(i).Append(setOf(n.h.t, value), client)
	if err != nil {
		n.h.t.Fatal(err)
	}
}

// delay makes the matching operations on a node's disk slow, except those of t-0. It returns their count.
func (n *harnessNode) delay(d time.Duration, matches func(vfs.Op) bool) *atomic.Int32 {
	var count atomic.Int32
	n.fs.SetHook(func(op vfs.Op) error {
		if !strings.Contains(op.Name, "t-0") && matches(op) {
			count.Add(1)
			time.Sleep(d)
		}
		return nil
	})
	return &count
}

// betweenFetches calls do while the node has no fetch at a leader, so that one response has all that do appends.
func (n *harnessNode) betweenFetches(do func()) {
	held := make(chan struct{})
	defer close(held)
	n.wire.Lock()
	n.wire.held = held
	n.wire.Unlock()
	time.Sleep(time.Second) // until the waiting fetch has returned
	do()
}

func isSync(op vfs.Op) bool { return op.Kind == vfs.OpSync || op.Kind == vfs.OpSyncDir }

func isAppend(op vfs.Op) bool { return op.Kind == vfs.OpWrite && strings.HasSuffix(op.Name, ".log") }

// wantNoStall writes to t-0 with acks=all for a while, and checks the longest wait.
func (h *replicaHarness) wantNoStall(during, limit time.Duration) {
	h.t.Helper()
	for end := time.Now().Add(during); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		began := time.Now()
		err := h.nodes[1].append(h.t, 0, "hot")
		if err != nil || time.Since(began) > limit {
			h.t.Errorf("a write to t-0 took %v with error %v, want at most %v", time.Since(began), err, limit)
		}
	}
}

func TestSlowStepsDelayNoOtherPartition(t *testing.T) {
	write := func(h *replicaHarness, i int32) { h.nodes[1].appendUnacknowledged(i, strings.Repeat("v", 5000)) }
	const predicted, unexpected = 2 * quickStepMax, 2*watchInterval + 2*quickStepMax
	for _, c := range []struct {
		name         string
		partitions   int32
		flush        bool
		oneFetch     bool                         // the limit holds for each response, so a write that waits for two can exceed it
		before, then func(*replicaHarness, int32) // for each slow partition
		slow         func(vfs.Op) bool
		delay, limit time.Duration
	}{
		{name: "first writes", partitions: 600, then: write, slow: isSync, delay: 10 * time.Millisecond, limit: predicted},
		{name: "appends", partitions: 20, before: write, then: write, slow: isAppend, delay: 2 * time.Second, limit: unexpected},
		// No append may end at the instant of a check, because a watchdog that finds no step starts over.
		{name: "many short waits", partitions: 200, oneFetch: true, before: write, then: write, slow: isAppend, delay: 1001 * time.Microsecond, limit: unexpected},
		// All partitions share the journal. Only a log that it does not serve can be slower than the others.
		{name: "flush.messages", partitions: 20, flush: true, before: write, delay: 400 * time.Millisecond, limit: unexpected,
			then: func(h *replicaHarness, i int32) { h.nodes[1].appendUnacknowledged(i, strings.Repeat("v", 70000)) },
			slow: func(op vfs.Op) bool { return isSync(op) && !strings.HasSuffix(op.Name, "gregor-journal") }},
		{name: "rolls", partitions: 20, before: write, delay: 200 * time.Millisecond, limit: unexpected,
			then: func(h *replicaHarness, i int32) { h.nodes[1].appendUnacknowledged(i, strings.Repeat("v", 14000)) },
			slow: func(op vfs.Op) bool { return op.Kind == vfs.OpWrite && strings.Contains(op.Name, ".snapshot") }},
		{name: "log start", partitions: 1, before: write, slow: isSync, delay: 400 * time.Millisecond, limit: predicted,
			then: func(h *replicaHarness, i int32) {
				if err := h.nodes[1].log(i).IncrementLogStart(1); err != nil {
					h.t.Fatal(err)
				}
			}},
		{name: "truncation", partitions: 1, before: write, slow: isSync, delay: 100 * time.Millisecond, limit: predicted,
			then: func(h *replicaHarness, i int32) {
				h.lead(i, 2)
				h.nodes[2].appendUnacknowledged(i, "lost")
				h.lead(i, 1)
			}},
	} {
		t.Run(c.name, func(t *testing.T) {
			withHarness(t, 2, func(t *testing.T, h *replicaHarness) {
				each := func(do func(*replicaHarness, int32)) {
					for i := int32(1); do != nil && i <= c.partitions; i++ {
						do(h, 2*i)
					}
				}
				h.nodes[1].wire.broken[2] = true
				h.config.SegmentBytes = 16 << 10
				if c.flush {
					h.config.FlushMessages, h.config.SegmentBytes = 1, 1<<20
				}
				h.create("t", 1, int(2*c.partitions+1))
				each(c.before)
				h.wantNoStall(time.Second, time.Second)
				delayed := h.nodes[2].delay(c.delay, c.slow)
				if c.oneFetch {
					h.nodes[2].betweenFetches(func() { each(c.then) })
				} else {
					each(c.then)
				}
				h.wantNoStall(3*time.Second, c.limit)
				time.Sleep(time.Second)
				h.nodes[2].fs.SetHook(nil)
				if delayed.Load() < c.partitions {
					t.Errorf("got %d slow operations, want at least %d", delayed.Load(), c.partitions)
				}
				h.wantEqual(int(2*c.partitions + 1))
			})
		})
	}
}

// Records that do not fit into the workers' memory are fetched again later.
func TestBackgroundStepsHaveLimitedMemory(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const size, partitions = 100 << 10, 41
		h := newReplicaHarness(t, 2, func(o *Options) { o.Follow.MaxBytes = 3 * size })
		h.create("t", 1, partitions)
		h.wantNoStall(time.Second, time.Second)
		started := h.nodes[2].delay(time.Second, isAppend)
		for i := int32(2); i < partitions; i += 2 {
			h.nodes[1].appendUnacknowledged(i, strings.Repeat("v", size))
		}
		h.wantNoStall(900*time.Millisecond, 50*time.Millisecond)
		if started.Load() != 3 {
			t.Errorf("got %d appends in progress, want 3", started.Load())
		}
		time.Sleep(12 * time.Second)
		h.wantEqual(partitions)
	})
}

// A step that was queued before its partition moved to another fetcher changes nothing.
func TestStepOfEarlierAssignmentIsFenced(t *testing.T) {
	withHarness(t, 2, func(t *testing.T, h *replicaHarness) {
		h.create("t", 1, 1)
		p := h.nodes[2].partition(0)
		stale := fetchState{assignment: p.assignment.Load()}
		h.nodes[2].current().SetFetchers(2)
		h.wantNoStall(time.Second, time.Second)
		err := p.truncateDiverging(&stale, EpochEnd{}, 0, false)
		if err != errNotFollowing {
			t.Errorf("got %v, want %v", err, errNotFollowing)
		}
		time.Sleep(time.Second)
		h.wantEqual(1)
	})
}

func TestColdCatchUpDelaysNoOtherPartition(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const partitions = 25
		h := newReplicaHarness(t, 2, func(o *Options) { o.Follow.MaxBytes, o.Follow.PartitionMaxBytes = 300<<10, 100<<10 })
		h.create("t", 1, partitions)
		h.nodes[2].stop(t)
		for i := int32(2); i < partitions; i += 2 {
			h.lead(i, 1, 1)
			for range 30 {
				h.nodes[1].appendUnacknowledged(i, strings.Repeat("v", 10_000))
			}
		}
		var cached sync.Map
		misses := h.nodes[1].delay(50*time.Millisecond, func(op vfs.Op) (miss bool) {
			for page := op.Offset >> 12; op.Kind == vfs.OpRead && page<<12 < op.Offset+op.Size; page++ {
				_, hit := cached.LoadOrStore(fmt.Sprint(op.Name, page), true)
				miss = miss || !hit
			}
			return miss
		})
		h.nodes[2].start()
		h.wantNoStall(4*time.Second, quickStepMax)
		if misses.Load() < partitions {
			t.Errorf("got %d reads from the disk, want at least %d", misses.Load(), partitions)
		}
		h.nodes[1].fs.SetHook(nil)
		time.Sleep(time.Second)
		h.wantEqual(partitions)
	})
}
