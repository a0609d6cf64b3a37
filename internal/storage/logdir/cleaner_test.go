package logdir

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/vfs"
)

// A recordingCleaner is a Cleaner that records its calls.
type recordingCleaner struct {
	mu     sync.Mutex
	paused map[topic.Partition]int
	calls  []string
}

func (d *recordingCleaner) record(format string, args ...any) {
	d.calls = append(d.calls, fmt.Sprintf(format, args...))
}

func (d *recordingCleaner) Pause(p topic.Partition) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.paused[p]++
}

func (d *recordingCleaner) Resume(p topic.Partition) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.paused[p]--
	if d.paused[p] < 0 {
		d.record("%v was not paused", p)
	}
}

func (d *recordingCleaner) Abort(p topic.Partition) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.record("abort %v", p)
}

func (d *recordingCleaner) Truncated(dir string, p topic.Partition, offset int64) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.record("truncated %v in %s to %d, pauses %d", p, dir, offset, d.paused[p])
	return nil
}

func (d *recordingCleaner) CopyState(p topic.Partition, from, to string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.record("carry %v from %s to %s, pauses %d", p, from, to, d.paused[p])
	return nil
}

func (d *recordingCleaner) Forget(dir string, partitions ...topic.Partition) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.record("forget %v in %s", partitions, dir)
	return nil
}

func (d *recordingCleaner) DirFailed(dir string, partitions ...topic.Partition) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.record("failed %s with %v", dir, partitions)
}

// want checks the calls since the previous check, and the number of outstanding pauses.
func (d *recordingCleaner) want(t *testing.T, pauses int, told ...string) {
	t.Helper()
	d.mu.Lock()
	defer d.mu.Unlock()
	if !slices.Equal(d.calls, told) {
		t.Errorf("got calls %q, want %q", d.calls, told)
	}
	d.calls = nil
	left := 0
	for _, n := range d.paused {
		left += n
	}
	if left != pauses {
		t.Errorf("%d pauses are left, want %d", left, pauses)
	}
}

// The cleaner is paused while a log is truncated, deleted or moved, and is notified of the change.
func TestCleanerIsNotified(t *testing.T) {
	c := testConfig(vfs.NewMem(), "/a", "/b")
	d := &recordingCleaner{paused: make(map[topic.Partition]int)}
	c.Cleaner = d
	m := mustLoad(t, c)
	l := mustCreate(t, m, orders0)
	mustAppend(t, l, 40)
	mustAppend(t, l, 10)
	d.want(t, 0, "forget [orders-0] in /a")

	if err := m.TruncateTo(orders0, 40); err != nil {
		t.Fatal(err)
	}
	d.want(t, 0, "truncated orders-0 in /a to 40, pauses 1")
	if err := m.Move(orders0, "/b"); err != nil {
		t.Fatal(err)
	}
	d.want(t, 1)
	if err := m.Move(orders0, "/a"); err != nil { // its current directory, which cancels the move
		t.Fatal(err)
	}
	d.want(t, 0)
	mustMove(t, m, orders0, "/b")
	d.want(t, 0, "forget [orders-0] in /b", "carry orders-0 from /a to /b, pauses 1") // the canceled copy is forgotten first
	m.deletions.removeDue(time.Now())
	d.want(t, 0, "forget [orders-0] in /a")

	if err := m.Move(orders0, "/a"); err != nil {
		t.Fatal(err)
	}
	d.want(t, 1)
	mustClose(t, m)
	d = &recordingCleaner{paused: make(map[topic.Partition]int)}
	c.Cleaner = d
	m = mustLoad(t, c) // the move resumes
	d.want(t, 1)
	if err := m.Fail("/a", errDisk); err != nil {
		t.Fatal(err)
	}
	d.want(t, 0, "failed /a with [orders-0]")
	if err := m.Delete(orders0); err != nil {
		t.Fatal(err)
	}
	m.deletions.removeDue(time.Now())
	d.want(t, 0, "forget [orders-0] in /b")
}

// Retention skips compacted logs and pauses the cleaner for other logs. When a topic is no longer compacted, its
// cleaning is aborted.
func TestRetentionLeavesCompactedLogsAlone(t *testing.T) {
	c := testConfig(vfs.NewMem(), "/a")
	d := &recordingCleaner{paused: make(map[topic.Partition]int)}
	c.Cleaner = d
	m := mustLoad(t, c)
	short := commitlog.DefaultConfig()
	short.RetentionMs = 1
	l, err := m.Create(orders0, ordersID, short, uuid.Zero, true)
	if err != nil {
		t.Fatal(err)
	}
	mustAppend(t, l, 1)
	later := time.Now().Add(time.Second)
	compacted := short
	compacted.Compact = true
	m.SetConfig("orders", 2, compacted)
	m.retain(later)
	if start := l.Offsets().LogStart; start != 0 {
		t.Errorf("a compacted log begins at %d", start)
	}
	m.SetConfig("orders", 2, short)
	d.want(t, 0, "forget [orders-0] in /a", "abort orders-0")
	m.retain(later)
	if start := l.Offsets().LogStart; start != 1 {
		t.Errorf("the log begins at %d, want 1", start)
	}
	d.want(t, 0)
}
