package monitoring

import (
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/vfs"
)

// idleWork is what the nodes of a cluster do in a minute without clients.
type idleWork struct {
	wakeups   int64 // of goroutines
	busySteps int64 // the steps of 100 ms that have any wakeup
	writes    int64 // to the disks
}

// wakeups returns how often goroutines have waited for a channel, which includes timers.
func wakeups() (total int64) {
	n, _ := runtime.BlockProfile(nil)
	records := make([]runtime.BlockProfileRecord, n+100)
	n, _ = runtime.BlockProfile(records)
	for _, r := range records[:n] {
		total += r.Count
	}
	return total
}

func measureIdleWork(c *harness.TestCluster) (w idleWork) {
	time.Sleep(3 * time.Minute) // for the checkpoints, and until the files are closed
	var writes atomic.Int64
	for _, id := range c.IDs() {
		defer c.Node(id).RepairDisk()
		c.Node(id).Disk.SetHook(func(op vfs.Op) error {
			if op.Kind.Changes() {
				writes.Add(1)
			}
			return nil
		})
	}
	runtime.SetBlockProfileRate(1)
	defer runtime.SetBlockProfileRate(0)
	before := wakeups()
	for range 600 {
		time.Sleep(100 * time.Millisecond)
		synctest.Wait()
		n := wakeups() - before
		w.busySteps, w.wakeups = w.busySteps+min(n-w.wakeups, 1), n
	}
	w.writes = writes.Load()
	return w
}

// This test is not parallel, because it counts the wakeups of the whole process.
func TestIdleWork(t *testing.T) {
	f := func(nodes int, most idleWork) {
		bubble.Test(t, func(t *testing.T) {
			c := harness.Start(t, nodes)
			c.WantCode("creation", c.CreateSpread("t", 100, int16(nodes)), nil)
			c.Produce("t", "a")
			got := measureIdleWork(c)
			t.Logf("%d nodes: %+v", nodes, got)
			if got.wakeups == 0 || got.wakeups > most.wakeups || got.busySteps > most.busySteps || got.writes > 0 {
				t.Errorf("%d nodes: got %+v, want at most %+v", nodes, got, most)
			}
		})
	}
	f(1, idleWork{wakeups: 450, busySteps: 130})
	f(3, idleWork{wakeups: 15000, busySteps: 600})
}
