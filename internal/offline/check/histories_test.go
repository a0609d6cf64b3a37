package check_test

import (
	"bytes"
	"cmp"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/offline/check"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/cleaner"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/logtest"
	"github.com/gregor-kafka/gregor/internal/testkit/testsize"
	"github.com/gregor-kafka/gregor/vfs"
)

var historySeeds = flag.Uint64("histories", 0, "how many random histories TestHistoriesShowNoDamage runs; the default depends on LONG")

var (
	historyPartition = topic.Partition{Topic: "t"}
	historyTopicID   = uuid.UUID{1: 1, 15: 1}
)

// A history is a log directory with one partition, to which only ordinary things happen.
type history struct {
	*testing.T
	rng    *rand.Rand
	disk   *vfs.Mem
	config commitlog.Config

	logs    *logdir.Manager
	cleaner *cleaner.Manager
	log     *commitlog.Log
	output  logText // warnings and errors

	written []written // the batches below the log end, including deleted ones
	floor   int64     // lowest offset for a truncation, because compaction has seen the earlier ones as committed
	did     []string
}

// A written is a batch of the model. Producer 0 is idempotent, and the others are transactional.
type written struct {
	offset        int64
	producer      record.Producer
	marker, abort bool
}

func newHistory(t *testing.T, seed uint64) *history {
	h := &history{T: t, rng: rand.New(rand.NewPCG(seed, 0)), disk: vfs.NewMem(), config: commitlog.DefaultConfig()}
	h.config.IndexIntervalBytes, h.config.SegmentBytes, h.config.DeleteRetentionMs = 100, 1000, 60_000
	h.config.RetentionMs, h.config.Compact, h.config.Delete = 600_000, seed%3 > 0, seed%3 < 2
	h.start()
	return h
}

func (h *history) trace(format string, args ...any) {
	h.did = append(h.did, fmt.Sprintf(format, args...))
}

func (h *history) must(err error) {
	h.Helper()
	if err != nil {
		h.kill()
		h.Fatalf("%v\nafter %s", err, strings.Join(h.did, ", "))
	}
}

// A logText collects log lines, which background tasks write too.
type logText struct {
	mu   sync.Mutex
	text string
}

func (l *logText) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.text += string(b)
	return len(b), nil
}

func (l *logText) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text
}

func (l *logText) reset(text string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.text = text
}

func (h *history) start() {
	logger := slog.New(slog.NewTextHandler(&h.output, &slog.HandlerOptions{Level: slog.LevelWarn}))
	h.cleaner = cleaner.NewManager(cleaner.ManagerOptions{FS: h.disk, Logger: logger, Config: cleaner.Config{
		DedupeBytes: 1 << 12, LoadFactor: 0.9, BufferBytes: 1 << 12, MaxMessageBytes: 1 << 20, BytesPerSecond: 1 << 30,
	}})
	c := logdir.DefaultConfig()
	c.FS, c.Dirs, c.Logger, c.Cleaner, c.DiskReserve, c.ProducerIDExpiration = h.disk, []string{"/data"}, logger, h.cleaner, 0, 20*time.Minute
	var err error
	h.logs, err = logdir.Open(c)
	h.must(err)
	h.must(h.logs.Load(h.Context(), logdir.LoadOptions{
		LogConfig: func(string) commitlog.Config { return h.config }, TopicID: func(string) uuid.UUID { return historyTopicID },
	}))
	h.log, err = h.logs.Create(historyPartition, historyTopicID, h.config, uuid.Zero, true)
	h.must(err)
	h.cleaner.Start(h.logs)
	h.logs.Start(h.Context())
	h.caughtUp()
}

// caughtUp drops the batches from the model that the log no longer has at its end, and commits the others.
func (h *history) caughtUp() {
	end := h.log.Offsets().End
	h.written = slices.DeleteFunc(h.written, func(w written) bool { return w.offset >= end })
	h.log.SetHighWatermark(end)
}

// kill ends the process. What it logs while its operations fail is dropped.
func (h *history) kill() {
	logged := h.output.String()
	h.disk = h.disk.Kill()
	h.cleaner.Close()
	if h.logs != nil {
		_ = h.logs.Close(h.Context()) // every operation fails
	}
	synctest.Wait()
	h.output.reset(logged)
}

func (h *history) stop() {
	h.cleaner.Close()
	h.must(h.logs.Close(h.Context()))
}

// syncRecords makes the names of the files and the contents of the .log files durable, but not indexes or snapshots.
func (h *history) syncRecords() {
	entries, err := h.disk.ReadDir("/data/t-0")
	h.must(errors.Join(err, h.disk.SyncDir("/data"), h.disk.SyncDir("/data/t-0")))
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), ".log") {
			f, err := h.disk.OpenFile("/data/t-0/"+e.Name(), os.O_RDWR, 0)
			h.must(err)
			h.must(errors.Join(f.Sync(), f.Close()))
		}
	}
}

// verify fails if gregor check or the broker's log reports corruption.
func (h *history) verify() {
	h.Helper()
	report, err := check.Dirs(h.Context(), []string{"/data"}, check.Options{FS: h.disk})
	h.must(err)
	for _, f := range report.Findings {
		if f.Severity == check.Damage {
			h.must(errors.New(f.String()))
		}
	}
	for line := range strings.Lines(h.output.String()) {
		if strings.Contains(line, "level=ERROR") || strings.Contains(line, "corrupt") {
			h.must(errors.New(line))
		}
	}
}

// next returns the epoch and sequence with which a producer continues.
func (h *history) next(id int64) (p record.Producer) {
	p.ID = id
	for _, w := range h.written {
		switch {
		case w.producer.ID != id:
		case !w.marker:
			p.Epoch, p.BaseSequence = w.producer.Epoch, w.producer.BaseSequence+1
		case w.producer.Epoch != p.Epoch:
			p.Epoch, p.BaseSequence = w.producer.Epoch, 0
		}
	}
	return p
}

func (h *history) write(id int64) error {
	p := h.next(id)
	r := record.Record{Timestamp: time.Now().UnixMilli(), Key: []byte{byte(h.rng.IntN(3))}, Value: []byte("v")}
	h.trace("%d: write %d", h.log.Offsets().End, id)
	return h.append(written{producer: p}, logtest.Batch(h, record.BuilderOptions{Producer: &p, Transactional: id > 0}, r), record.Client)
}

// end writes a marker. Producer 3 has one epoch per transaction.
func (h *history) end(id int64, abort bool) error {
	p := h.next(id)
	if id == 3 {
		p.Epoch++
	}
	m := record.EndTxn{Type: record.ControlCommit, ProducerID: id, ProducerEpoch: p.Epoch, Timestamp: time.Now().UnixMilli()}
	if abort {
		m.Type = record.ControlAbort
	}
	h.trace("%d: end %d abort=%v", h.log.Offsets().End, id, abort)
	return h.append(written{producer: p, marker: true, abort: abort}, record.EndTxnMarker(m), record.Coordinator)
}

func (h *history) append(w written, batch []byte, origin record.Origin) error {
	w.offset = h.log.Offsets().End
	h.written = append(h.written, w)
	_, err := h.log.AppendAsLeader(batch, 0, commitlog.AppendOptions{Origin: origin, Commits: true})
	return err
}

// readCommitted checks that a read_committed consumer is told to skip exactly the aborted records.
func (h *history) readCommitted() error {
	h.trace("read")
	for offset := h.log.Offsets().LogStart; offset < h.log.Offsets().LastStable; {
		r, err := h.log.Read(offset, 1, commitlog.ReadCommitted, segment.WholeFirst)
		if err != nil {
			return err
		}
		b := make(record.Batch, r.Slice.Size())
		if len(b) > 0 {
			_, err = r.Slice.ReadAt(b, 0)
		}
		r.Slice.Release()
		if err != nil || len(b) == 0 {
			return err
		}
		offset = b.NextOffset()
		if !b.IsTransactional() || b.IsControl() || b.Count() == 0 {
			continue
		}
		end := slices.IndexFunc(h.written, func(w written) bool { return w.marker && w.producer.ID == b.ProducerID() && w.offset >= offset })
		skipped := slices.ContainsFunc(r.Aborted, func(a segment.AbortedTxn) bool { return a.ProducerID == b.ProducerID() && a.FirstOffset < offset })
		if end < 0 || skipped != h.written[end].abort {
			return fmt.Errorf("offset %d: skipped is %v, and its marker is batch %d", offset-1, skipped, end)
		}
	}
	return nil
}

// operate does something that a running broker does.
func (h *history) operate() error {
	o := h.log.Offsets()
	switch n := h.rng.IntN(32); {
	case n < 11:
		return h.write(h.rng.Int64N(4))
	case n < 18:
		return h.end(1+h.rng.Int64N(3), h.rng.IntN(2) == 0)
	case n < 21:
		h.trace("roll")
		return h.log.Roll()
	case n < 23:
		offset := o.LogStart + h.rng.Int64N(o.End-o.LogStart+1)
		h.trace("delete records below %d", offset)
		return h.log.IncrementLogStart(offset)
	case n < 25:
		d := []time.Duration{time.Second, 70 * time.Second, 6 * time.Minute}[h.rng.IntN(3)]
		h.trace("wait %v", d)
		time.Sleep(d)
		_, err := h.log.DeleteOldSegments(hold.Unchecked(), time.Now())
		h.log.ExpireProducers(time.Now())
		return err
	case n < 27:
		h.trace("compact")
		h.floor = max(h.floor, o.End)
		_, err := h.cleaner.CleanNow(h.Context(), historyPartition, false)
		if errors.Is(err, cleaner.ErrNothingToClean) || errors.Is(err, cleaner.ErrNotCompacted) {
			return nil
		}
		return err
	case n < 28:
		lowest := min(o.End, max(h.floor, o.LogStart))
		offset := lowest + h.rng.Int64N(o.End-lowest+1)
		h.trace("truncate to %d", offset)
		return h.logs.TruncateTo(historyPartition, offset)
	case n < 29:
		h.trace("flush")
		return h.log.Flush()
	}
	return h.readCommitted()
}

// operateUntilKilled kills the process at a random file operation.
func (h *history) operateUntilKilled() {
	dying, left, logged := h.disk, int32(1+h.rng.IntN(12)), ""
	survivor := make(chan *vfs.Mem, 1)
	var count atomic.Int32
	dying.SetHook(func(op vfs.Op) error {
		if op.Kind != vfs.OpRead && count.Add(1) == left {
			survivor <- dying.Kill()
		}
		return nil
	})
	for len(survivor) == 0 {
		logged = h.output.String()
		err := h.operate()
		synctest.Wait()
		if len(survivor) == 0 {
			h.must(err)
			h.caughtUp()
		}
	}
	h.trace("killed during that")
	h.kill()
	h.disk = <-survivor
	h.output.reset(logged)
}

func (h *history) step() {
	switch n := h.rng.IntN(24); n {
	case 0:
		h.trace("stop")
		h.stop()
	case 1:
		h.trace("kill")
		h.kill()
	case 2:
		h.operateUntilKilled()
	case 3:
		h.trace("power loss")
		h.kill()
		h.syncRecords()
		h.disk = h.disk.CrashClone(h.rng)
	default:
		h.must(h.operate())
		synctest.Wait()
		h.caughtUp()
		return
	}
	h.verify()
	h.start()
	synctest.Wait()
}

func (h *history) finish() {
	h.must(h.readCommitted())
	h.stop()
	h.verify()
}

// Neither gregor check nor the broker's log reports corruption in files that only the broker has written, producers can
// always continue, and aborted records stay hidden.
func TestHistoriesShowNoDamage(t *testing.T) {
	for seed := range cmp.Or(*historySeeds, testsize.Of[uint64](60, 200)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				h := newHistory(t, seed)
				for range 5 + h.rng.IntN(80) {
					h.step()
				}
				h.finish()
			})
		})
	}
}

// withHistory runs a fixed history on a compacted log, and verifies it at the end.
func withHistory(t *testing.T, test func(*history)) {
	bubble.Test(t, func(t *testing.T) {
		h := newHistory(t, 2)
		test(h)
		h.finish()
	})
}

// do checks the results of operations, and lets their background work finish.
func (h *history) do(errs ...error) {
	h.Helper()
	synctest.Wait()
	h.must(errors.Join(errs...))
}

func (h *history) restart(down func()) {
	h.Helper()
	down()
	h.verify()
	h.start()
	synctest.Wait()
}

func (h *history) expireProducers() {
	time.Sleep(time.Hour)
	h.log.ExpireProducers(time.Now())
}

// DeleteRecords removes the record of a transaction, but not its marker.
func TestCrashAfterDeleteRecordsKeepsProducers(t *testing.T) {
	withHistory(t, func(h *history) {
		h.do(h.write(1), h.write(2), h.end(2, true), h.end(1, false), h.log.IncrementLogStart(1))
		before := h.log.Producers()
		h.restart(h.kill)
		if after := h.log.Producers(); h.log.Offsets().LogStart != 1 || !slices.Equal(after, before) {
			h.Errorf("log start %d, producers %+v; want 1 and %+v", h.log.Offsets().LogStart, after, before)
		}
		h.do(h.write(1))
	})
}

// A replica that starts at the leader's log start offset knows the producer only from its marker.
func TestProducerContinuesAfterOnlyAMarker(t *testing.T) {
	withHistory(t, func(h *history) {
		h.do(h.write(1), h.write(2), h.logs.TruncateFullyAndStartAt(historyPartition, 2), h.end(1, false), h.end(2, false), h.write(1))
		h.restart(h.stop)
		h.do(h.write(2))
	})
}

// The snapshot of the first segment has a transaction whose records are deleted, so compaction drops its index entry.
func TestCompactedTxnIndexIsNotCorrupt(t *testing.T) {
	withHistory(t, func(h *history) {
		h.do(h.write(1), h.log.Roll(), h.end(1, true), h.write(2), h.end(2, false), h.log.Roll(), h.write(0), h.log.IncrementLogStart(1))
		_, deleteErr := h.log.DeleteOldSegments(hold.Unchecked(), time.Now())
		_, cleanErr := h.cleaner.CleanNow(h.Context(), historyPartition, false)
		h.do(deleteErr, cleanErr)
		h.restart(h.stop)
		h.restart(func() {
			h.kill()
			h.must(vfs.RemoveAll(h.disk, "/data/t-0/"+checkpoint.TxnSummaries))
		})
	})
}

func TestTruncatedTxnIndexStaysEmpty(t *testing.T) {
	withHistory(t, func(h *history) {
		h.do(h.write(1), h.end(1, true))
		h.restart(h.stop)
		h.do(h.logs.TruncateTo(historyPartition, 1))
		h.restart(h.kill)
		h.restart(func() {
			h.stop()
			h.disk = h.disk.CrashClone(nil)
		})
	})
}

// The producer expires before the recovery, so that a new snapshot would differ.
func TestRecoveryKeepsItsFirstSnapshot(t *testing.T) {
	withHistory(t, func(h *history) {
		const path = "/data/t-0/00000000000000000001.snapshot"
		h.do(h.write(0), h.log.Roll(), h.end(1, false))
		before, err := vfs.ReadFile(h.disk, path, 1<<20)
		h.do(err)
		h.expireProducers()
		h.restart(h.kill)
		if after, err := vfs.ReadFile(h.disk, path, 1<<20); !bytes.Equal(after, before) {
			h.Errorf("snapshot after the recovery: %x, %v; want %x", after, err, before)
		}
	})
}

// The earlier snapshot has the transaction open, and the last one lacks its producer.
func TestExpiredProducerIsNotCorruption(t *testing.T) {
	withHistory(t, func(h *history) {
		h.do(h.write(1), h.log.Roll(), h.end(1, false))
		h.expireProducers()
		h.do(h.write(0), h.log.Roll(), h.write(0))
		h.restart(h.stop)
		h.restart(h.kill)
	})
}
