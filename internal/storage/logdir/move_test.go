package logdir

import (
	"context"
	"errors"
	"io/fs"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/logtest"
	"github.com/gregor-kafka/gregor/vfs"
)

// mustMove starts a move and runs it to completion.
func mustMove(t *testing.T, m *Manager, p topic.Partition, to string) {
	t.Helper()
	if err := m.Move(p, to); err != nil {
		t.Fatal(err)
	}
	finishMove(t, m, p)
	if got := dirOf(m, p); got != to {
		t.Fatalf("%v is in %s, want %s", p, got, to)
	}
}

func finishMove(t *testing.T, m *Manager, p topic.Partition) {
	t.Helper()
	for i := 0; m.Future(p) != nil; i++ {
		m.mover.round(t.Context(), p)
		if i > 100 {
			t.Fatalf("%v move does not complete: copy at %d of %d", p, m.Future(p).Offsets().End, m.Log(p).Offsets().End)
		}
	}
}

func dirOf(m *Manager, p topic.Partition) string {
	for _, d := range m.Dirs() {
		for _, l := range d.Logs {
			if l.Partition() == p {
				return d.Path
			}
		}
	}
	return ""
}

func TestMove(t *testing.T) {
	fsys := vfs.NewMem()
	c := testConfig(fsys, "/a", "/b")
	var told []uuid.UUID
	c.OnMoved = func(p topic.Partition, topicID, dirID uuid.UUID) {
		if p != orders0 || topicID != ordersID {
			t.Errorf("moved: %v of %v", p, topicID)
		}
		told = append(told, dirID)
	}
	m := mustLoad(t, c)
	l := mustCreate(t, m, orders0)
	mustAppend(t, l, 50)
	if err := l.IncrementLogStart(7); err != nil {
		t.Fatal(err)
	}
	if err := m.Move(orders0, "/b"); err != nil {
		t.Fatal(err)
	}
	mustAppend(t, l, 10)
	mustMove(t, m, orders0, "/b")
	if len(told) != 1 || told[0] != m.Dirs()[1].ID {
		t.Errorf("OnMoved was called with %v", told)
	}
	want := func(end int64) {
		t.Helper()
		if o := m.Log(orders0).Offsets(); o.LogStart != 7 || o.End != end || o.HighWatermark != end {
			t.Errorf("got %+v, want 7 to %d", o, end)
		}
	}
	want(60)
	_, err := l.AppendAsLeader(batch(t, 1), 0, commitlog.AppendOptions{})
	if err == nil {
		t.Log("the old log still accepts appends, but is no longer referenced")
	}
	mustAppend(t, m.Log(orders0), 5)
	want(65)
	mustClose(t, m)
	m = mustLoad(t, c)
	want(65)
	if got := dirOf(m, orders0); got != "/b" {
		t.Errorf("after a restart it is in %s", got)
	}
	mustMove(t, m, orders0, "/a")
	want(65)
	mustClose(t, m)
}

func TestMoveRejected(t *testing.T) {
	m := mustLoad(t, testConfig(vfs.NewMem(), "/a", "/b"))
	mustCreate(t, m, orders0)
	logtest.WantError(t, m.Move(orders0, "/c"), ErrNoDirectory)
	logtest.WantError(t, m.Move(orders1, "/b"), ErrUnknownPartition)
	long := topic.Partition{Topic: strings.Repeat("x", 249)}
	mustCreate(t, m, long) // in /b, by the number of logs
	logtest.WantError(t, m.Move(long, "/a"), ErrNameTooLong)
	mustCreate(t, m, orders1)
	if got := dirOf(m, orders1); got != "/b" {
		t.Errorf("created in %s, want where it was asked for", got)
	}
	if err := m.Fail("/b", errDisk); err != nil {
		t.Fatal(err)
	}
	logtest.WantError(t, m.Move(orders0, "/b"), ErrNoDirectory)
	logtest.WantError(t, m.Move(orders1, "/a"), ErrMayExist)
	mustClose(t, m)
}

func TestMoveCancelled(t *testing.T) {
	fsys := vfs.NewMem()
	m := mustLoad(t, testConfig(fsys, "/a", "/b", "/c"))
	mustAppend(t, mustCreate(t, m, orders0), 5)
	f := func(to string, wantFuture bool) {
		t.Helper()
		if err := m.Move(orders0, to); err != nil {
			t.Fatal(err)
		}
		if got := m.Future(orders0) != nil; got != wantFuture {
			t.Errorf("move to %s: copy %v, want %v", to, got, wantFuture)
		}
	}
	f("/a", false) // its current directory
	f("/b", true)
	f("/b", true)
	f("/c", true)
	f("/a", false)
	f("/b", true)
	if err := m.Delete(orders0); err != nil {
		t.Fatal(err)
	}
	if m.Future(orders0) != nil {
		t.Error("the copy of a deleted partition stays")
	}
	m.deletions.removeDue(time.Now().Add(time.Hour))
	for _, dir := range []string{"/a", "/b", "/c"} {
		entries, err := fsys.ReadDir(dir)
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range entries {
			if e.IsDir() {
				t.Errorf("%s is left in %s", e.Name(), dir)
			}
		}
	}
	mustClose(t, m)
}

// The future log is truncated with the live log, and then receives the records that replace the truncated ones.
func TestMoveTruncated(t *testing.T) {
	m := mustLoad(t, testConfig(vfs.NewMem(), "/a", "/b"))
	l := mustCreate(t, m, orders0)
	for range 10 {
		mustAppend(t, l, 1)
	}
	if err := m.Move(orders0, "/b"); err != nil {
		t.Fatal(err)
	}
	if _, _, err := copyLog(t.Context(), l, m.Future(orders0), 1<<20, m.mover.copyStepper(orders0)); err != nil {
		t.Fatal(err)
	}
	if err := m.TruncateTo(orders0, 4); err != nil {
		t.Fatal(err)
	}
	if got := m.Future(orders0).Offsets().End; got != 4 {
		t.Errorf("the copy ends at %d, want 4", got)
	}
	mustAppend(t, l, 2)
	finishMove(t, m, orders0)
	if got := m.Log(orders0).Offsets().End; got != 6 {
		t.Errorf("ends at %d, want 6", got)
	}
	mustClose(t, m)
}

// The future log restarts if retention or DeleteRecords moves the log start offset past its end.
func TestMoveFallsBehind(t *testing.T) {
	m := mustLoad(t, testConfig(vfs.NewMem(), "/a", "/b"))
	l := mustCreate(t, m, orders0)
	mustAppend(t, l, 5)
	if err := m.Move(orders0, "/b"); err != nil {
		t.Fatal(err)
	}
	if _, _, err := copyLog(t.Context(), l, m.Future(orders0), 1<<20, m.mover.copyStepper(orders0)); err != nil {
		t.Fatal(err)
	}
	mustAppend(t, l, 20)
	if err := l.IncrementLogStart(20); err != nil {
		t.Fatal(err)
	}
	finishMove(t, m, orders0)
	if o := m.Log(orders0).Offsets(); o.LogStart != 20 || o.End != 25 {
		t.Errorf("got %+v, want 20 to 25", o)
	}
	mustClose(t, m)
}

// A background move completes during concurrent appends, which are blocked only for the promotion.
func TestMoveWhileWritten(t *testing.T) {
	c := testConfig(vfs.NewMem(), "/a", "/b")
	moved := make(chan struct{})
	c.OnMoved = func(topic.Partition, uuid.UUID, uuid.UUID) { close(moved) }
	writing := make(chan struct{}, 1) // holds a token during an append or the promotion
	c.ReplaceLog = func(_ topic.Partition, open func() (*commitlog.Log, error)) error {
		writing <- struct{}{}
		defer func() { <-writing }()
		_, err := open()
		return err
	}
	m := mustLoad(t, c)
	mustAppend(t, mustCreate(t, m, orders0), 100)
	m.Start(t.Context())
	if err := m.Move(orders0, "/b"); err != nil {
		t.Fatal(err)
	}
	count := int64(100)
	for done := false; !done; {
		writing <- struct{}{}
		mustAppend(t, m.Log(orders0), 1)
		<-writing
		count++
		select {
		case <-moved:
			done = true
		default:
		}
	}
	mustAppend(t, m.Log(orders0), 1)
	if got := m.Log(orders0).Offsets().End; got != count+1 {
		t.Errorf("ends at %d, want %d", got, count+1)
	}
	if got := dirOf(m, orders0); got != "/b" {
		t.Errorf("is in %s", got)
	}
	mustClose(t, m)
}

// Moves obey the rate limit, even if it changes during the move.
func TestMoveRate(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := testConfig(vfs.NewMem(), "/a", "/b")
		c.MoveRate = 100
		m := mustLoad(t, c)
		l := mustCreate(t, m, orders0)
		mustAppend(t, l, 100)
		size := time.Duration(l.Size())
		f := func(to string, want time.Duration) {
			t.Helper()
			began := time.Now()
			mustMove(t, m, orders0, to)
			if took := time.Since(began).Round(time.Millisecond); took != want {
				t.Errorf("%d bytes to %s took %v, want %v", size, to, took, want)
			}
		}
		f("/b", size*time.Second/100)
		time.AfterFunc(10*time.Second, func() {
			c.MoveRate = 0
			m.Reconfigure(c)
		})
		f("/a", 10*time.Second)
		f("/b", 0)
		mustClose(t, m)
	})
}

// A crash at any operation of a move loses nothing, and the next startup can resume the move. Seed 3 leaves the future
// log with a torn tail, which must be copied again instead of quarantined.
func TestMoveCrash(t *testing.T) {
	for seed := range uint64(max(4, intFromEnv(t, "GREGOR_CRASH_POINTS", 0)/500)) {
		moveCrash(t, seed)
	}
}

func moveCrash(t *testing.T, seed uint64) {
	for point := 1; ; point++ {
		fsys := vfs.NewMem()
		c := testConfig(fsys, "/a", "/b")
		m := mustLoad(t, c)
		l := mustCreate(t, m, orders0)
		for range 5 {
			mustAppend(t, l, 3)
		}
		if err := l.IncrementLogStart(2); err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(l.Flush(), m.writeCheckpoints(m.dirs[0], recoveryPoints, logStarts, highWatermarks)); err != nil {
			t.Fatal(err)
		}
		var ops atomic.Int64 // log start offsets are synced in the background
		var crashed *vfs.Mem
		var at vfs.Op
		fsys.SetHook(func(op vfs.Op) error {
			if ops.Add(1) == int64(point) {
				at = op
				crashed = fsys.CrashClone(rand.New(rand.NewPCG(seed, uint64(point))))
			}
			return nil
		})
		mustMove(t, m, orders0, "/b")
		fsys.SetHook(nil)
		mustClose(t, m)
		if crashed == nil {
			if point < 30 {
				t.Errorf("only %d operations", point)
			}
			return
		}
		afterCrash(t, crashed, at)
	}
}

func afterCrash(t *testing.T, crashed *vfs.Mem, at vfs.Op) {
	t.Helper()
	m := mustLoad(t, testConfig(crashed, "/a", "/b"))
	l := m.Log(orders0)
	if l == nil {
		t.Fatalf("crash at %v %s: the partition is gone", at.Kind, at.Name)
	}
	if o := l.Offsets(); o.LogStart != 2 || o.End != 15 {
		t.Errorf("crash at %v %s: got %+v, want 2 to 15", at.Kind, at.Name, o)
	}
	finishMove(t, m, orders0)
	mustAppend(t, m.Log(orders0), 1)
	if dirOf(m, orders0) == "/a" {
		mustMove(t, m, orders0, "/b")
	}
	if got := m.Log(orders0).Offsets().End; got != 16 {
		t.Errorf("crash at %v %s: ends at %d, want 16", at.Kind, at.Name, got)
	}
	mustClose(t, m)
}

// The copy's disk may write its pages before that of the live log does.
func TestPowerLossDoesNotLeaveRecordsOnlyInCopy(t *testing.T) {
	for seed := range uint64(20) {
		fsys := vfs.NewMem()
		m := mustLoad(t, testConfig(fsys, "/a", "/b"))
		l := mustCreate(t, m, orders0)
		must(t, m.Move(orders0, "/b"))
		for range 5 {
			mustAppend(t, l, 3)
		}
		_, _, err := m.mover.catchUp(t.Context(), l, m.Future(orders0))
		must(t, err)
		must(t, m.Future(orders0).Flush())
		crashed := fsys.CrashClone(rand.New(rand.NewPCG(seed, 0)))
		mustClose(t, m)

		m = mustLoad(t, testConfig(crashed, "/a", "/b"))
		finishMove(t, m, orders0)
		if aside := m.SetAsideEntries(); len(aside) > 0 {
			t.Fatalf("seed %d: set aside: %+v", seed, aside)
		}
		if got := m.Log(orders0).Offsets().End; got != 15 {
			t.Errorf("seed %d: ends at %d, want 15", seed, got)
		}
		mustClose(t, m)
	}
}

func TestUnsyncedLogLeavesFullDisk(t *testing.T) {
	fsys := vfs.NewMem()
	m := mustLoad(t, testConfig(fsys, "/a", "/b"))
	mustAppend(t, mustCreate(t, m, orders0), 10)
	fsys.SetHook(func(op vfs.Op) error {
		needsSpace := op.Kind == vfs.OpCreate || op.Kind == vfs.OpWrite
		if needsSpace && strings.HasPrefix(op.Name, "/a/") {
			return syscall.ENOSPC
		}
		return nil
	})
	mustMove(t, m, orders0, "/b")
	fsys.SetHook(nil)
	if got := m.Log(orders0).Offsets().End; got != 10 {
		t.Errorf("ends at %d, want 10", got)
	}
	mustClose(t, m)
}

func TestMoveCompletesAlthoughRecordsArriveDuringEachStep(t *testing.T) {
	c := testConfig(vfs.NewMem(), "/a", "/b")
	var l *commitlog.Log
	c.ReplaceLog = func(_ topic.Partition, open func() (*commitlog.Log, error)) error {
		mustAppend(t, l, 1) // the last append before they are blocked
		_, err := open()
		return err
	}
	m := mustLoad(t, c)
	l = mustCreate(t, m, orders0)
	mustAppend(t, l, 100)
	mustMove(t, m, orders0, "/b")
	if got := m.Log(orders0).Offsets().End; got != 101 {
		t.Errorf("ends at %d, want 101", got)
	}
	mustClose(t, m)
}

// If the target directory fails during the promotion, the partition stays in its old directory, and a restart keeps the
// records that were appended since.
func TestMoveTargetFails(t *testing.T) {
	fsys := vfs.NewMem()
	c := testConfig(fsys, "/a", "/b")
	m := mustLoad(t, c)
	l := mustCreate(t, m, orders0)
	mustAppend(t, l, 5)
	if err := m.Move(orders0, "/b"); err != nil {
		t.Fatal(err)
	}
	var named atomic.Bool
	fsys.SetHook(func(op vfs.Op) error {
		if op.Kind == vfs.OpRename && op.NewName == "/b/orders-0" {
			named.Store(true)
		}
		if named.Load() && op.Kind == vfs.OpSyncDir && op.Name == "/b" {
			return errDisk
		}
		return nil
	})
	m.mover.round(t.Context(), orders0)
	if !named.Load() {
		t.Fatal("the future log was not promoted")
	}
	fsys.SetHook(nil)
	mustAppend(t, m.Log(orders0), 4)
	if err := m.Log(orders0).Flush(); err != nil {
		t.Fatal(err)
	}
	_ = m.Close(context.Background())
	m = mustLoad(t, c)
	if got := m.Log(orders0).Offsets().End; got != 9 {
		t.Errorf("ends at %d, want 9", got)
	}
	finishMove(t, m, orders0)
	if got := m.Log(orders0).Offsets().End; got != 9 || dirOf(m, orders0) != "/b" {
		t.Errorf("ends at %d in %s, want 9 in /b", got, dirOf(m, orders0))
	}
	mustClose(t, m)
}

// The old log must not stay the live log after its rename to -delete, even if the sync of that rename fails. Its later
// records would be removed with it.
func TestMoveCompletesIfSourceCannotBeSynced(t *testing.T) {
	for _, errno := range []syscall.Errno{syscall.EMFILE, syscall.EIO} {
		m, fsys := withCopy(t)
		fsys.SetHook(func(op vfs.Op) error {
			if op.Kind == vfs.OpSyncDir && op.Name == "/a" {
				return &fs.PathError{Op: "open", Path: "/a", Err: errno}
			}
			return nil
		})
		m.mover.round(t.Context(), orders0)
		fsys.SetHook(nil)
		offline := m.dirs[0].failure() != nil
		if offline != (errno == syscall.EIO) {
			t.Errorf("%v: source directory offline: %t", errno, offline)
		}
		l := m.Log(orders0)
		if l.Dir() != "/b/orders-0" {
			t.Errorf("%v: the live log is %s", errno, l.Dir())
		}
		mustAppend(t, l, 5)
		must(t, l.Flush())

		// If a power loss undoes the rename, startup must not prefer the old log.
		undone, err := Open(testConfig(fsys.CrashClone(nil), "/a", "/b"))
		if err == nil {
			err = undone.Load(t.Context(), LoadOptions{})
			_ = undone.Close(t.Context())
		}
		if !errors.Is(err, ErrDuplicate) {
			t.Errorf("%v: startup with both logs: got %v, want %v", errno, err, ErrDuplicate)
		}

		must(t, fsys.SyncDir("/a"))
		again := openMoves(t, fsys.CrashClone(nil))
		if got, want := again.Log(orders0).Offsets().End, l.Offsets().End; got != want {
			t.Errorf("%v: after a crash the log ends at %d, want %d", errno, got, want)
		}
	}
}
