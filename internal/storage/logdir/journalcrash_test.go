package logdir

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/discard"
	"github.com/gregor-kafka/gregor/internal/storage/journal"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/testsize"
	"github.com/gregor-kafka/gregor/vfs"
)

// TestJournalCrash runs durable logs on two directories with journals of a few KiB. It appends, truncates, sets aside,
// compacts, expires, deletes, moves and fills the disks, and ends each run at a random file operation with a power loss
// or a kill. Every acknowledged record must survive, no removed record may return, and nothing may be quarantined or set
// aside by the replay. GREGOR_CRASH_POINTS sets the number of crashes and GREGOR_CRASH_SEED the first seed.
func TestJournalCrash(t *testing.T) {
	points := intFromEnv(t, "GREGOR_CRASH_POINTS", testsize.Of(300, 2000))
	seed := uint64(intFromEnv(t, "GREGOR_CRASH_SEED", 1))
	crashes, restoring := 0, 0
	for ; crashes < points && !t.Failed(); seed++ {
		bubble.Test(t, func(t *testing.T) {
			w := &durableWorld{t: t, rng: rand.New(rand.NewPCG(seed, 5)), fsys: vfs.NewMem(), logs: map[topic.Partition]*durableLog{}}
			must(t, errors.Join(vfs.MkdirAll(w.fsys, "/a", 0o755), vfs.MkdirAll(w.fsys, "/b", 0o755)))
			for range 5 {
				w.live()
				if t.Failed() {
					t.Fatalf("seed %d; history:\n%s", seed, w.history)
				}
			}
			crashes += w.crashes
			restoring += w.restoring
		})
	}
	t.Logf("%d crashes, after %d of which only the journal had some records", crashes, restoring)
	if !t.Failed() && restoring < crashes/10 {
		t.Error("too few crashes have needed the journal")
	}
}

// A durableWorld is a file system, and a model of its durable logs.
type durableWorld struct {
	t       *testing.T
	rng     *rand.Rand
	fsys    *vfs.Mem
	m       *Manager
	logs    map[topic.Partition]*durableLog
	next    uint64 // the value of the next record, or the next topic ID
	epoch   int32
	history []byte

	crashes, restoring int

	mu struct {
		sync.Mutex
		left      int // operations until the crash
		clone     *vfs.Mem
		crashedAt string
		full      string // writes to the files whose names contain it fail, unless it is ""
		pending   int    // commits
	}
}

// A durableLog is what a partition must and may have after a crash.
type durableLog struct {
	id       uuid.UUID
	deleting bool
	start    int64          // the highest log start offset that was requested
	acked    int64          // guarded by durableWorld.mu
	values   []uint64       // by offset; the log may have any prefix from acked on
	optional map[int64]bool // a compaction may have removed them
	removed  map[int64]bool // a compaction has removed them
}

func (w *durableWorld) note(format string, args ...any) {
	w.history = append(fmt.Appendf(w.history, format, args...), '\n')
}

func (w *durableWorld) crashed() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.mu.clone != nil
}

func (w *durableWorld) problem(format string, args ...any) {
	w.t.Helper()
	if !w.crashed() {
		w.t.Errorf(format, args...)
	}
}

// ok reports whether an operation has succeeded before the crash.
func (w *durableWorld) ok(what string, err error) bool {
	w.t.Helper()
	if err != nil {
		w.problem("%s: %v", what, err)
	}
	return err == nil && !w.crashed()
}

func (w *durableWorld) live() {
	w.arm()
	c := testConfig(w.fsys, "/a", "/b")
	c.JournalMemory = 1
	c.NoMargins = true
	m, err := Open(c)
	if w.ok("open", err) {
		w.m = m
		w.run()
	}
	if err == nil {
		if w.ok("close", m.Close(context.Background())) {
			w.note("closed")
			for _, l := range w.logs {
				l.acked = int64(len(l.values))
			}
			if hasEntries(w.t, w.fsys, "/a") || hasEntries(w.t, w.fsys, "/b") {
				w.problem("a journal has entries after a clean shutdown")
			}
		}
		for _, d := range m.dirs {
			if j := d.journal.Load(); j != nil {
				j.Abandon()
			}
		}
	}
	synctest.Wait()
	w.fsys.SetHook(nil)
	if w.mu.pending != 0 {
		w.t.Errorf("%d commits have not ended", w.mu.pending)
	}
	if w.mu.clone != nil {
		w.note("crash at %s", w.mu.crashedAt)
		w.fsys, w.mu.clone = w.mu.clone, nil
		w.crashes++
		w.countRestoring()
	}
}

func (w *durableWorld) countRestoring() {
	copied := w.fsys.CrashClone(nil)
	for _, dir := range []string{"/a", "/b"} {
		if r, _ := journal.Replay(copied, dir, time.Now()); len(r.Restored) > 0 {
			w.restoring++
			return
		}
	}
}

// arm schedules the crash, and installs the full disk.
func (w *durableWorld) arm() {
	w.mu.left, w.mu.full = 1+w.rng.IntN(1500), ""
	if w.rng.IntN(5) == 0 {
		w.mu.left = 1 + w.rng.IntN(30) // during the replay
	}
	rng := rand.New(rand.NewPCG(w.rng.Uint64(), 11))
	fsys := w.fsys
	fsys.SetHook(func(op vfs.Op) error {
		w.mu.Lock()
		defer w.mu.Unlock()
		switch {
		case w.mu.clone != nil:
			return errCrashed
		case !op.Kind.Changes():
			return nil
		}
		w.mu.left--
		if w.mu.left == 0 {
			w.mu.crashedAt = op.String()
			killed := fsys.Kill()
			switch rng.IntN(4) {
			case 0:
				w.mu.clone = killed
				w.mu.crashedAt += " (kill)"
			case 1:
				w.mu.clone = killed.CrashClone(nil)
			default:
				w.mu.clone = killed.CrashClone(rng)
			}
			return errCrashed
		}
		if op.Kind == vfs.OpWrite && w.mu.full != "" && strings.Contains(op.Name, w.mu.full) {
			return &vfs.ShortWrite{N: rng.IntN(int(op.Size) + 1), Err: syscall.ENOSPC}
		}
		return nil
	})
}

func durableConfig() commitlog.Config {
	c := commitlog.DefaultConfig()
	c.FlushMessages = 1
	c.SegmentBytes, c.IndexIntervalBytes, c.RetentionBytes = 2000, 200, 4000
	return c
}

func (w *durableWorld) run() {
	m := w.m
	err := m.Load(context.Background(), LoadOptions{
		LogConfig: func(name string) commitlog.Config {
			c := durableConfig()
			c.Compact = name == "t0"
			return c
		},
		TopicID: func(name string) uuid.UUID {
			return cmp.Or(w.logs[topic.Partition{Topic: name}], &durableLog{}).id
		},
	})
	if !w.ok("load", err) {
		return
	}
	for _, d := range m.dirs.online() {
		o := m.journalOptions(d)
		o.ChunkSize, o.Chunks = 1<<10, 4+w.rng.IntN(12)
		d.disk.Journal.Abandon()
		d.disk.Journal = journal.New(o)
		d.journal.Store(d.disk.Journal)
	}
	w.checkAll()
	for range 50 + w.rng.IntN(250) {
		if w.crashed() || w.t.Failed() {
			return
		}
		w.step()
	}
}

func (w *durableWorld) checkAll() {
	for _, e := range w.m.SetAsideEntries() {
		if strings.Contains(e.Detail, checkpoint.Journal) {
			w.problem("the replay has set %s aside: %s", e.Path, e.Detail)
		}
	}
	for _, p := range w.partitions() {
		l, want := w.m.Log(p), w.logs[p]
		switch {
		case w.crashed():
			return
		case l == nil && want != nil && want.acked > 0 && !want.deleting:
			w.problem("%v is gone", p)
		case l == nil:
			delete(w.logs, p)
		case want == nil:
			w.problem("%v is back after its deletion", p)
		default:
			w.check(l, want)
			w.finishMove(p)
		}
	}
}

func (w *durableWorld) partitions() (list []topic.Partition) {
	for i := range 5 {
		list = append(list, topic.Partition{Topic: fmt.Sprint("t", i)})
	}
	return list
}

func (w *durableWorld) check(l *commitlog.Log, want *durableLog) {
	p, o := l.Partition(), l.Offsets()
	w.note("%v: start %d end %d; acknowledged %d of %d", p, o.LogStart, o.End, want.acked, len(want.values))
	if err := errors.Join(l.Scrub(nil), l.Check()); err != nil {
		w.problem("%v: %v", p, err)
	}
	found := w.read(l)
	switch {
	case o.End < want.acked:
		w.problem("%v: acknowledged records are lost: the log ends at %d instead of %d", p, o.End, want.acked)
	case o.End > int64(len(want.values)):
		w.problem("%v: removed records are back: the log ends at %d instead of %d", p, o.End, len(want.values))
	case len(l.Quarantine()) > 0 || l.NeedsRole():
		w.problem("%v: has losses: %v, %v", p, l.Quarantine(), l.PendingGaps())
	case o.LogStart > want.start || l.TopicID() != want.id:
		w.problem("%v: starts at %d and has the topic ID %v, want at most %d and %v", p, o.LogStart, l.TopicID(), want.start, want.id)
	}
	for offset := o.LogStart; offset < min(o.End, int64(len(want.values))); offset++ {
		switch value, ok := found[offset]; {
		case ok && want.removed[offset]:
			w.problem("%v: removed records are back: offset %d", p, offset)
		case ok && value != want.values[offset], !ok && !want.optional[offset]:
			w.problem("%v: offset %d has the value %d, want %d", p, offset, value, want.values[offset])
		}
	}
	if w.crashed() || w.t.Failed() {
		return
	}
	// What the log shows after a startup is synced, and may be read.
	want.values, want.acked, want.deleting = want.values[:o.End], o.End, false
	l.SetHighWatermark(o.End)
}

// eachBatch calls visit for the batches of a log.
func (w *durableWorld) eachBatch(l *commitlog.Log, visit func(record.Batch)) {
	v := l.CleanerView()
	defer v.Release()
	for _, s := range v.Segments {
		for b, err := range s.Batches(0, s.Bytes) {
			if !w.ok("read", err) {
				return
			}
			visit(b.Batch)
		}
	}
}

func (w *durableWorld) read(l *commitlog.Log) map[int64]uint64 {
	values := map[int64]uint64{}
	w.eachBatch(l, func(b record.Batch) {
		for r, err := range b.Records() {
			if w.ok("read", err) {
				values[r.Offset] = binary.BigEndian.Uint64(r.Value)
			}
		}
	})
	return values
}

func (w *durableWorld) step() {
	p := w.partitions()[w.rng.IntN(5)]
	l, want := w.m.Log(p), w.logs[p]
	if l == nil && want != nil {
		w.problem("%v is gone", p)
		return
	}
	if l == nil {
		w.create(p)
		return
	}
	switch n := w.rng.IntN(100); {
	case n < 2:
		w.delete(p, want)
	case n < 8:
		w.truncate(l, want)
	case n < 11:
		w.compact()
	case n < 13:
		w.note("retention")
		w.settle()
		for p, l := range w.m.Logs() {
			l.SetHighWatermark(w.logs[p].acked)
			w.logs[p].start = max(w.logs[p].start, w.logs[p].acked)
		}
		w.m.retain(time.UnixMilli(recordTime))
	case n < 15:
		w.note("move %v", p)
		if w.ok("move", w.m.Move(p, []string{"/a", "/b"}[w.rng.IntN(2)])) {
			w.append(l, want)
			w.finishMove(p)
		}
	case n < 18:
		w.note("flush %v", p)
		w.ok("flush", l.Flush())
	case n < 20:
		w.note("checkpoints")
		w.m.checkpointAll(recoveryPoints)
		w.m.checkpointAll(highWatermarks)
	case n < 22:
		w.note("tick")
		time.Sleep(journal.Tick)
		w.m.deletions.removeDue(time.Now().Add(time.Hour))
	case n < 25:
		w.appendOnFullDisk(l, want)
	case n < 40:
		w.settle()
	default:
		w.append(l, want)
	}
}

// settle waits for the commits and the background tasks.
func (w *durableWorld) settle() { synctest.Wait() }

func (w *durableWorld) finishMove(p topic.Partition) {
	for i := 0; w.m.Future(p) != nil && !w.crashed(); i++ {
		w.m.mover.round(context.Background(), p)
		if i > 100 {
			w.problem("the move of %v does not end", p)
			return
		}
	}
}

func (w *durableWorld) create(p topic.Partition) {
	w.note("create %v", p)
	w.next++
	want := &durableLog{id: uuid.UUID{0: 1}, optional: map[int64]bool{}, removed: map[int64]bool{}}
	binary.BigEndian.PutUint64(want.id[8:], w.next)
	w.logs[p] = want
	c := durableConfig()
	c.Compact = p.Topic == "t0"
	_, err := w.m.Create(p, want.id, c, uuid.Zero, true)
	w.ok("create", err)
}

func (w *durableWorld) delete(p topic.Partition, want *durableLog) {
	w.note("delete %v", p)
	want.deleting = true
	var err error
	switch w.rng.IntN(3) {
	case 0:
		err = w.m.Delete(p)
	case 1:
		err = w.m.KeepDeleted([]Deletion{{Partition: p}})
	default:
		err = w.m.SetAside(p, discard.Reassigned, "reassigned")
	}
	if w.ok("delete", err) {
		delete(w.logs, p)
	}
	w.settle()
}

// truncate removes the last batches. A commit may still be running for them.
func (w *durableWorld) truncate(l *commitlog.Log, want *durableLog) {
	var starts []int64
	w.eachBatch(l, func(b record.Batch) {
		follows := b.BaseOffset() > want.start && !want.optional[b.BaseOffset()-1]
		if follows {
			starts = append(starts, b.BaseOffset())
		}
	})
	if len(starts) == 0 {
		return
	}
	offset := starts[len(starts)-1-w.rng.IntN(min(len(starts), 6))]
	w.note("truncate %v to %d", l.Partition(), offset)
	// Like a request whose leader has changed, a commit from before the truncation acknowledges nothing.
	w.mu.Lock()
	after := *want
	after.acked = min(want.acked, offset)
	w.logs[l.Partition()] = &after
	w.mu.Unlock()
	reason := []discard.Reason{discard.Uncommitted, discard.Diverged}[w.rng.IntN(2)]
	if w.ok("truncate", w.m.Truncate(l.Partition(), discard.Truncation{Offset: offset, Reason: reason})) {
		after.values = after.values[:offset]
		for o := offset; o < int64(len(want.values)); o++ {
			delete(after.optional, o)
			delete(after.removed, o)
		}
		w.epoch += w.rng.Int32N(2)
	}
}

// compact drops some batches of the last sealed segment, whose entries the journal is most likely to have.
func (w *durableWorld) compact() {
	p := w.partitions()[0]
	l, want := w.m.Log(p), w.logs[p]
	if l == nil || l.NumSegments() < 2 {
		return
	}
	w.settle()
	v := l.CleanerView()
	defer v.Release()
	old := v.Segments[len(v.Segments)-2]
	w.note("compact %v at %d", p, old.BaseOffset())
	if !w.ok("flush", l.FlushTo(old.Next)) {
		return
	}
	cleaned, err := l.CreateCleaned(old.BaseOffset())
	if !w.ok("compact", err) {
		return
	}
	var dropped []int64
	for b, err := range old.Batches(0, old.Bytes) {
		switch {
		case !w.ok("compact", err):
			return
		case b.Batch.NextOffset() == old.Next || w.rng.IntN(2) == 0:
			w.ok("compact", cleaned.Append(b.Batch))
		default:
			for offset := b.Batch.BaseOffset(); offset < b.Batch.NextOffset(); offset++ {
				want.optional[offset] = true
				dropped = append(dropped, offset)
			}
		}
	}
	if !w.ok("compact", errors.Join(cleaned.Seal(), cleaned.Flush())) {
		return
	}
	if w.ok("compact", l.ReplaceSegments(v, []*segment.Segment{cleaned}, []*segment.Segment{old.Segment})) {
		for _, offset := range dropped {
			want.removed[offset] = true
		}
	}
}

// newBatches returns batches for the end of a log, and the values of their records.
func (w *durableWorld) newBatches(end int64) (set []byte, values []uint64) {
	for range 1 + w.rng.IntN(3)/2 {
		b := record.NewBuilder(record.BuilderOptions{})
		for i := range 1 + w.rng.IntN(2) {
			value := make([]byte, 8+w.rng.IntN(30)+300*(w.rng.IntN(20)/19)) // a few are too large for the journal
			w.next++
			binary.BigEndian.PutUint64(value, w.next)
			if err := b.Append(record.Record{Offset: int64(i), Timestamp: recordTime, Value: value}); err != nil {
				w.t.Fatal(err)
			}
			values = append(values, w.next)
		}
		batch := record.Batch(b.Build())
		batch.SetBaseOffset(end)
		batch.SetLeaderEpoch(w.epoch)
		end = batch.NextOffset()
		set = append(set, batch...)
	}
	return set, values
}

func (w *durableWorld) append(l *commitlog.Log, want *durableLog) {
	set, values := w.newBatches(int64(len(want.values)))
	w.note("append %d bytes to %v at %d", len(set), l.Partition(), len(want.values))
	want.values = append(slices.Clip(want.values), values...)
	if _, err := l.AppendAsFollower(set, w.epoch); w.ok("append", err) && w.rng.IntN(8) > 0 {
		w.commit(l, want)
	}
}

type syncedFunc func(error)

func (f syncedFunc) Synced(err error) { f(err) }

// commit starts a commit, and does not wait for it.
func (w *durableWorld) commit(l *commitlog.Log, want *durableLog) {
	end := l.Offsets().End
	w.mu.Lock()
	w.mu.pending++
	w.mu.Unlock()
	l.AfterSync(end, syncedFunc(func(err error) {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.mu.pending--
		if err == nil && w.mu.clone == nil {
			want.acked = max(want.acked, end)
		}
	}), nil)
}

// appendOnFullDisk makes a write fail halfway, either to the segment or to the journal.
func (w *durableWorld) appendOnFullDisk(l *commitlog.Log, want *durableLog) {
	setFull := func(suffix string) {
		w.settle()
		w.mu.Lock()
		defer w.mu.Unlock()
		w.mu.full = suffix
	}
	defer setFull("")
	if w.rng.IntN(3) == 0 {
		w.note("full journal")
		setFull(checkpoint.Journal)
		w.append(l, want)
		return
	}
	setFull(".log")
	end := len(want.values)
	set, values := w.newBatches(int64(end))
	w.note("failed append to %v at %d", l.Partition(), end)
	// Until the write is undone, its bytes may survive a power loss.
	want.values = append(slices.Clip(want.values), values...)
	if _, err := l.AppendAsFollower(set, w.epoch); !vfs.IsFull(err) {
		w.problem("append on a full disk: %v", err)
	}
	setFull("")
	if w.crashed() {
		return
	}
	want.values = want.values[:end]
	w.append(l, want)
	w.commit(l, want)
}
