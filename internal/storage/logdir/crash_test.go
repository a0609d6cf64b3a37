package logdir

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/testkit/testsize"
	"github.com/gregor-kafka/gregor/vfs"
)

var errCrashed = errors.New("crashed")

// TestCrash runs random operations on two log directories, crashes at a random file operation, and restarts on the
// surviving state, three times per seed. No flushed record may be lost, no offset may be reused, every log must pass
// Check, and a clean-shutdown marker must imply that everything is flushed. GREGOR_CRASH_POINTS sets the number of
// crashes and GREGOR_CRASH_SEED the first seed.
func TestCrash(t *testing.T) {
	points := intFromEnv(t, "GREGOR_CRASH_POINTS", testsize.Of(100, 400))
	seed := uint64(intFromEnv(t, "GREGOR_CRASH_SEED", 1))
	seen := 0
	for ; seen < points && !t.Failed(); seed++ {
		w := newWorld(t, seed)
		for range 3 {
			if w.live() {
				seen++
			}
			if t.Failed() {
				t.Fatalf("seed %d, crash %d at %s; history:\n%s", seed, w.crashes, w.crashedAt, w.history)
			}
		}
	}
	t.Logf("%d crashes", seen)
}

// A crash can leave an entry in gregor-log-starts whose log is deleted, and which Kafka's checkpoints never had.
func TestStartupDropsLogStartOfDeletedLog(t *testing.T) {
	fsys := vfs.NewMem()
	c := testConfig(fsys, "/a")
	mustClose(t, mustLoad(t, c))
	const path = "/a/" + checkpoint.LogStarts
	_, err := checkpoint.WriteLogStarts(fsys, path, map[topic.Partition]checkpoint.LogStart{orders0: {Offset: 3}})
	if err != nil {
		t.Fatal(err)
	}
	m := mustLoad(t, c)
	defer mustClose(t, m)
	mustCreate(t, m, orders0)
	table, err := checkpoint.ReadLogStarts(fsys, path)
	if err != nil || len(table.Entries) > 0 {
		t.Errorf("got the entries %v (%v), want none", table.Entries, err)
	}
}

func intFromEnv(t *testing.T, name string, otherwise int) int {
	t.Helper()
	text := os.Getenv(name)
	if text == "" {
		return otherwise
	}
	n, err := strconv.Atoi(text)
	if err != nil {
		t.Fatalf("%s=%s: %v", name, text, err)
	}
	return n
}

// A world is a file system with the broker's directories, and a model of their expected contents.
type world struct {
	t      *testing.T
	rng    *rand.Rand
	fsys   *vfs.Mem
	logs   map[topic.Partition]*crashLog
	nextID byte
	value  uint64 // of the next record

	phase   phase // of the manager
	crashes int
	history []byte

	// crash is the pending crash. Several goroutines count their file operations in it.
	crash struct {
		sync.Mutex
		left  int // operations until the crash
		clone *vfs.Mem
	}
	crashedAt string
}

type phase int

const (
	stopped phase = iota // Close has succeeded
	starting
	running
	stopping
)

// A crashLog is the expected state of a partition.
type crashLog struct {
	id      uuid.UUID
	created bool // Create has returned
	deleted bool // Delete was called
	flushed int64
	start   int64          // the highest log start offset that was requested
	values  []uint64       // record values by offset, including those of a failed append
	lost    map[int64]bool // offsets that are quarantined or in a gap
}

func newWorld(t *testing.T, seed uint64) *world {
	return &world{
		t:    t,
		rng:  rand.New(rand.NewPCG(seed, 7)),
		fsys: vfs.NewMem(),
		logs: make(map[topic.Partition]*crashLog),
	}
}

func (w *world) note(format string, args ...any) {
	w.history = append(fmt.Appendf(w.history, format, args...), '\n')
}

// live starts the manager, runs operations and closes it, possibly with a crash. If there was a crash, it replaces the
// file system with the surviving state and returns true.
func (w *world) live() (crashed bool) {
	w.arm(1 + w.rng.IntN(400))
	if m := w.start(); m != nil {
		w.work(m)
		w.stop(m)
	}
	w.fsys.SetHook(nil)
	w.crash.Lock()
	defer w.crash.Unlock()
	if w.crash.clone == nil {
		return false
	}
	w.note("crash at %s", w.crashedAt)
	w.checkMarker(w.crash.clone)
	w.fsys, w.crash.clone = w.crash.clone, nil
	w.crashes++
	return true
}

// arm schedules the crash: the file system is cloned before the given modifying operation, and that operation and all
// later ones fail.
func (w *world) arm(left int) {
	w.crash.left = left
	seed := w.rng.Uint64()
	w.fsys.SetHook(func(op vfs.Op) error {
		w.crash.Lock()
		defer w.crash.Unlock()
		if w.crash.clone != nil {
			return errCrashed
		}
		if !op.Kind.Changes() {
			return nil
		}
		w.crash.left--
		if w.crash.left > 0 {
			return nil
		}
		w.crashedAt = op.String()
		// Another goroutine may be past this hook with an operation that the clone will lack. Kill makes that one fail too.
		w.crash.clone = w.fsys.Kill().CrashClone(rand.New(rand.NewPCG(seed, 11)))
		return errCrashed
	})
}

func (w *world) crashed() bool {
	w.crash.Lock()
	defer w.crash.Unlock()
	return w.crash.clone != nil
}

// unexpected reports whether err is not nil, and fails the test unless the crash explains it.
func (w *world) unexpected(what string, err error) bool {
	w.t.Helper()
	if err == nil {
		return false
	}
	if !w.crashed() {
		w.t.Errorf("%s: %v", what, err)
	}
	return true
}

func (w *world) start() *Manager {
	w.phase = starting
	c := testConfig(w.fsys, "/a", "/b")
	c.NoMargins = true // the model has an entry for each offset, so the logs must not skip a margin
	c.OnDirFailure = func(dir string, _ uuid.UUID, err error) { w.unexpected(dir, err) }
	m, err := Open(c)
	if w.unexpected("open", err) {
		return nil
	}
	err = m.Load(context.Background(), LoadOptions{
		LogConfig: func(string) commitlog.Config { return crashConfig() },
		TopicID: func(name string) uuid.UUID {
			l := w.logs[topic.Partition{Topic: name}]
			if l == nil {
				return uuid.Zero
			}
			return l.id
		},
	})
	if w.unexpected("load", err) {
		w.stop(m)
		return nil
	}
	if !w.crashed() {
		w.phase = running
		w.checkAll(m)
	}
	return m
}

func crashConfig() commitlog.Config {
	c := commitlog.DefaultConfig()
	c.SegmentBytes, c.IndexIntervalBytes = 600, 100
	c.RetentionBytes = 1500
	return c
}

// problem fails the test unless the crash has happened.
func (w *world) problem(format string, args ...any) {
	w.t.Helper()
	if !w.crashed() {
		w.t.Errorf(format, args...)
	}
}

// checkAll compares the logs with the model, and then updates the model to match them. Background tasks of the logs run
// concurrently and may trigger the crash.
func (w *world) checkAll(m *Manager) {
	for _, d := range m.dirs {
		d.mu.Lock()
		if len(d.mu.parked) > 0 || d.mu.err != nil {
			w.problem("%s: left out %v, failure %v", d.path, d.mu.parked, d.mu.err)
		}
		d.mu.Unlock()
	}
	for p, want := range w.logs {
		l := m.Log(p)
		switch {
		case w.crashed():
			return
		case l == nil && want.flushed > 0 && !want.deleted:
			w.problem("%v is gone", p)
		case l == nil:
			delete(w.logs, p)
		default:
			w.checkLog(l, want)
			want.created, want.deleted = true, false
		}
	}
	for p := range m.Logs() {
		if w.logs[p] == nil {
			w.problem("%v is there: it was deleted, or never created", p)
		}
	}
}

func (w *world) checkLog(l *commitlog.Log, want *crashLog) {
	if err := l.ContinueAt(0, max(0, l.LatestEpoch())); err != nil {
		w.problem("%v: %v", l.Partition(), err)
		return
	}
	p, o := l.Partition(), l.Offsets()
	for _, g := range l.AcceptedGaps() {
		for offset := max(g.First, o.LogStart); offset < g.End; offset++ {
			if offset < want.flushed && !want.lost[offset] {
				w.problem("%v: offset %d was flushed, and is in a gap", p, offset)
			}
			want.lost[offset] = true
		}
	}
	w.note("%v: start %d high watermark %d end %d, flushed %d appended %d", p, o.LogStart, o.HighWatermark, o.End, want.flushed, len(want.values))
	if err := errors.Join(l.Scrub(nil), l.Check()); err != nil {
		w.problem("%v: %v", p, err)
	}
	if o.End < want.flushed || o.End > int64(len(want.values)) {
		w.problem("%v: log end %d, want %d to %d", p, o.End, want.flushed, len(want.values))
		return
	}
	if id := l.TopicID(); id != want.id {
		w.problem("%v: topic id %v, want %v", p, id, want.id)
	}
	if o.LogStart > want.start {
		w.problem("%v: log start %d, want at most %d", p, o.LogStart, want.start)
	}
	want.values = want.values[:o.End]
	w.checkRecords(l, want)
}

func (w *world) checkRecords(l *commitlog.Log, want *crashLog) {
	o := l.Offsets()
	next := o.LogStart
	for next < o.End {
		r, err := l.Read(next, 1, commitlog.ReadLogEnd, segment.WholeFirst)
		if corrupt, ok := errors.AsType[*segment.CorruptError](err); ok && corrupt.End > next && (want.lost[next] || next >= want.flushed) {
			for ; next < corrupt.End; next++ { // a gap before records that survived the crash
				want.lost[next] = true
			}
			continue
		}
		if err != nil {
			w.problem("%v: read %d: %v", l.Partition(), next, err)
			return
		}
		bytes := make([]byte, r.Slice.Size())
		_, err = r.Slice.ReadAt(bytes, 0)
		r.Slice.Release()
		if err != nil {
			w.problem("%v: read %d: %v", l.Partition(), next, err)
			return
		}
		b, err := record.First(bytes)
		if err != nil {
			w.problem("%v: read %d: %v", l.Partition(), next, err)
			return
		}
		for r, err := range b.Records() {
			if err != nil || r.Offset >= o.LogStart && binary.BigEndian.Uint64(r.Value) != want.values[r.Offset] {
				w.problem("%v: offset %d: got %x, %v, want %x", l.Partition(), r.Offset, r.Value, err, want.values[r.Offset])
				return
			}
		}
		next = b.NextOffset()
	}
}

// checkMarker checks the clean-shutdown markers after a crash. There must be none if the broker was running, and where
// there is one, all records must survive.
func (w *world) checkMarker(clone *vfs.Mem) {
	for _, dir := range []string{"/a", "/b"} {
		if !hasMarker(w.t, clone, dir) {
			continue
		}
		if w.phase == running {
			w.t.Errorf("%s has a marker while the broker runs", dir)
		}
		for p, l := range w.logs {
			if exists(w.t, clone, dir+"/"+p.String()) && !l.deleted {
				l.flushed = int64(len(l.values))
			}
		}
	}
}

// work runs a random number of random operations, or stops at the crash.
func (w *world) work(m *Manager) {
	for range w.rng.IntN(120) {
		p := topic.Partition{Topic: "t" + strconv.Itoa(w.rng.IntN(5))}
		l, want := m.Log(p), w.logs[p]
		if w.crashed() || w.t.Failed() {
			return // logs may be gone from m
		}
		if l == nil {
			w.create(m, p)
			continue
		}
		switch w.rng.IntN(20) {
		case 0:
			w.note("delete %v", p)
			want.deleted = true
			if !w.unexpected("delete", m.Delete(p)) {
				delete(w.logs, p)
			}
		case 1, 2, 3:
			w.note("flush %v", p)
			if !w.unexpected("flush", l.Flush()) {
				want.flushed = int64(len(want.values))
			}
		case 4:
			w.note("checkpoints")
			for k := range checkpointKinds {
				m.checkpointAll(k)
			}
		case 5:
			o := l.Offsets()
			start := o.LogStart + w.rng.Int64N(o.HighWatermark-o.LogStart+1)
			w.note("log start %v %d", p, start)
			want.start = max(want.start, start)
			w.unexpected("log start", l.IncrementLogStart(start))
		case 6:
			w.note("retention")
			for p, l := range m.Logs() {
				w.logs[p].start = max(w.logs[p].start, l.Offsets().HighWatermark)
			}
			m.retain(time.UnixMilli(recordTime))
		case 7:
			w.note("remove what was deleted")
			m.deletions.removeDue(time.Now().Add(time.Hour))
		default:
			w.append(l, want)
		}
	}
}

func (w *world) create(m *Manager, p topic.Partition) {
	w.note("create %v", p)
	w.nextID++
	l := &crashLog{id: uuid.UUID{0: 1, 15: w.nextID}, lost: map[int64]bool{}}
	w.logs[p] = l
	_, err := m.Create(p, l.id, crashConfig(), uuid.Zero, true)
	l.created = !w.unexpected("create", err)
}

func (w *world) append(l *commitlog.Log, want *crashLog) {
	count := 1 + w.rng.IntN(4)
	w.note("append %v %d at %d", l.Partition(), count, len(want.values))
	b := record.NewBuilder(record.BuilderOptions{})
	for i := range count {
		value := make([]byte, 8+w.rng.IntN(60))
		binary.BigEndian.PutUint64(value, w.value)
		want.values = append(want.values, w.value)
		w.value++
		if err := b.Append(record.Record{Offset: int64(i), Timestamp: recordTime, Value: value}); err != nil {
			w.t.Fatal(err)
		}
	}
	info, err := l.AppendAsLeader(b.Build(), int32(w.crashes), commitlog.AppendOptions{})
	if !w.unexpected("append", err) {
		l.SetHighWatermark(info.LastOffset + 1 - w.rng.Int64N(2))
	}
}

// stop closes the manager. After a crash that only ends its goroutines.
func (w *world) stop(m *Manager) {
	if !w.crashed() {
		w.phase = stopping
		w.note("close")
	}
	if w.unexpected("close", m.Close(context.Background())) || w.crashed() {
		return
	}
	w.phase = stopped
	for p, l := range w.logs {
		l.flushed = int64(len(l.values))
		if dirs := []string{"/a/" + p.String(), "/b/" + p.String()}; !slices.ContainsFunc(dirs, func(dir string) bool { return exists(w.t, w.fsys, dir) }) {
			w.t.Errorf("%v is gone after close", p)
		}
	}
	for _, dir := range []string{"/a", "/b"} {
		if !hasMarker(w.t, w.fsys, dir) {
			w.t.Errorf("%s has no marker after a clean shutdown", dir)
		}
	}
}

// After a crash, the surviving records end below the log start offset, so the log restarts at that offset. A second
// crash at any later operation must not lead to offset reuse. Seeds 20476 and 40514 of TestCrash cover this case: the
// checkpoint entry must not be dropped before the new first segment is durable.
func TestCrashBelowLogStart(t *testing.T) {
	fsys := vfs.NewMem()
	c := testConfig(fsys, "/a")
	m := mustLoad(t, c)
	l := mustCreate(t, m, orders0)
	mustAppend(t, l, 3)
	must(t, l.Flush())
	for range 5 {
		mustAppend(t, l, 1)
	}
	must(t, l.IncrementLogStart(8))
	for k := range checkpointKinds {
		m.checkpointAll(k)
	}
	first := fsys.CrashClone(nil)
	must(t, m.Close(context.Background()))
	for point, seen := 1, true; seen; point++ {
		for seed := range uint64(4) {
			fsys := first.CrashClone(nil)
			seen = false
			var ops atomic.Int64 // the log also works in the background
			var second *vfs.Mem
			fsys.SetHook(func(op vfs.Op) error {
				if ops.Add(1) == int64(point) {
					second = fsys.CrashClone(rand.New(rand.NewPCG(seed, uint64(point))))
				}
				return nil
			})
			m := mustLoad(t, testConfig(fsys, "/a"))
			if end := m.Log(orders0).Offsets().End; end != 8 {
				t.Fatalf("after the first crash: log end %d, want 8", end)
			}
			for k := range checkpointKinds {
				m.checkpointAll(k)
			}
			mustCreate(t, m, orders1)
			fsys.SetHook(nil)
			must(t, m.Close(context.Background()))
			if second == nil {
				continue
			}
			seen = true
			m = mustLoad(t, testConfig(second, "/a"))
			if end := m.Log(orders0).Offsets().End; end != 8 {
				t.Fatalf("after a second crash, at operation %d: log end %d, want 8", point, end)
			}
			must(t, m.Close(context.Background()))
		}
	}
}
