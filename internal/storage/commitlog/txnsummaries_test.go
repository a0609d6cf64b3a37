package commitlog

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/vfs"
)

// An outcomeLog is a log and the true outcomes of its records.
type outcomeLog struct {
	t   *testing.T
	mem *vfs.Mem
	l   *Log

	sequence map[int64]int32
	open     map[int64][]int64 // offsets by producer ID
	aborted  map[int64]bool    // by offset
	second   int64             // base offset of the active segment
}

// newOutcomeLog writes two segments of n short transactions each. Two long ones, of which one is aborted, span nearly the
// whole log.
func newOutcomeLog(t *testing.T, n int) *outcomeLog {
	h := &outcomeLog{t: t, mem: vfs.NewMem(), sequence: map[int64]int32{}, open: map[int64][]int64{}, aborted: map[int64]bool{}}
	h.start(testOptions(h.mem))
	h.write(8)
	h.write(9)
	for i := range 2 * n {
		if i == n {
			must(t, h.l.Roll())
			h.second = h.l.Offsets().End
		}
		h.write(1)
		h.end(1, i%4 > 0)
	}
	h.end(8, true)
	h.end(9, false)
	must(t, h.l.Flush())
	return h
}

func (h *outcomeLog) start(o Options) {
	o.Config.IndexIntervalBytes = 4096
	l, err := Open(o)
	must(h.t, err)
	h.t.Cleanup(l.background.Wait)
	l.SetHighWatermark(l.Offsets().End)
	h.l = l
}

func (h *outcomeLog) write(id int64) {
	p := &record.Producer{ID: id, BaseSequence: h.sequence[id]}
	info := mustAppend(h.t, h.l, spec{producer: p, txn: true, size: 50, timestamp: testTime.UnixMilli() + h.l.Offsets().End}.build(h.t))
	h.open[id] = append(h.open[id], info.FirstOffset)
	h.sequence[id]++
}

func (h *outcomeLog) end(id int64, abort bool) {
	mustMark(h.t, h.l, marker(id, 0, abort, 0))
	for _, offset := range h.open[id] {
		h.aborted[offset] = abort
	}
	delete(h.open, id)
}

// restart opens the log again after a "clean" shutdown, a "crash", or a shutdown that leaves no summaries, as "Kafka" does.
func (h *outcomeLog) restart(how string, whileDown func()) {
	o := testOptions(h.mem)
	o.Clean, o.RecoveryPoint = how != "crash", h.l.Offsets().End
	if how == "crash" {
		must(h.t, h.l.StoreTxnSummaries())
		h.l.background.Wait()
		h.l.Abandon()
	} else {
		must(h.t, h.l.Close())
	}
	if how == "clean" {
		state, err := h.l.CleanState()
		must(h.t, err)
		_, err = state.ParseTxnSummaries(state.AppendTxnSummaries(nil))
		must(h.t, err)
		o.CleanState = state
	}
	if whileDown != nil {
		whileDown()
	}
	h.start(o)
}

// rot changes a file, but not its modification time.
func (h *outcomeLog) rot(name string, change func([]byte) []byte) {
	info, err := h.mem.Stat(dir + name)
	must(h.t, err)
	data, err := vfs.ReadFile(h.mem, dir+name, 1<<30)
	must(h.t, err)
	must(h.t, putFile(h.mem, dir+name, change(data)))
	must(h.t, h.mem.SetModTime(dir+name, info.ModTime()))
}

// fetch reads once, checks the outcome that a consumer derives for each record, and returns the next offset.
func (h *outcomeLog) fetch(offset int64) (int64, error) {
	h.t.Helper()
	r, err := h.l.Read(offset, 3000, ReadCommitted, segment.WholeFirst)
	if err != nil {
		return offset, err
	}
	for b, err := range record.Batches(contents(h.t, r)) {
		if err != nil {
			break // the size limit has cut it
		}
		must(h.t, b.Verify())
		skipped := slices.ContainsFunc(r.Aborted, func(a segment.AbortedTxn) bool {
			return a.ProducerID == b.ProducerID() && a.FirstOffset <= b.BaseOffset() && b.BaseOffset() < a.LastOffset
		})
		if !b.IsControl() && skipped != h.aborted[b.BaseOffset()] {
			h.t.Fatalf("offset %d: got aborted=%v, want the opposite", b.BaseOffset(), skipped)
		}
		offset = b.NextOffset()
	}
	return offset, nil
}

// fetchAll checks all records and returns the number of corrupt ranges that it skipped.
func (h *outcomeLog) fetchAll() (skipped int) {
	h.t.Helper()
	for offset := int64(0); offset < h.l.Offsets().LastStable; {
		next, err := h.fetch(offset)
		if corrupt, ok := errors.AsType[*segment.CorruptError](err); ok {
			next, skipped = corrupt.End, skipped+1
		}
		if next <= offset {
			h.t.Fatalf("no progress at offset %d: %v", offset, err)
		}
		offset = next
	}
	return skipped
}

func (h *outcomeLog) wantCheap(what string, do func()) {
	h.t.Helper()
	var read atomic.Int64
	h.mem.SetHook(func(op vfs.Op) error {
		if op.Kind == vfs.OpRead {
			read.Add(op.Size)
		}
		return nil
	})
	defer h.mem.SetHook(nil)
	do()
	if n := read.Load(); n > 768<<10 {
		h.t.Errorf("%s read %d bytes, want at most 768 KiB", what, n)
	}
}

func (h *outcomeLog) wantCheapFetches(offsets ...int64) {
	h.t.Helper()
	for _, offset := range offsets {
		h.wantCheap(fmt.Sprint("the fetch at offset ", offset), func() {
			_, err := h.fetch(offset)
			must(h.t, err)
		})
	}
}

// With 32,000 transactions, the .txnindex file of one segment alone exceeds the limit.
func TestFirstCommittedReadIsIndependentOfSegmentSize(t *testing.T) {
	for _, n := range []int{6000, 32000} {
		h := newOutcomeLog(t, n)
		for _, how := range []string{"clean", "clean", "crash"} {
			h.restart(how, nil)
			h.wantCheap("the first transaction", func() { h.write(1); h.end(1, true) })
			h.wantCheapFetches(h.l.Offsets().End-2, h.second+100, h.second/2, 0)
		}
	}
}

func TestLogWithoutSummariesIsVerifiedOnceInBackground(t *testing.T) {
	h := newOutcomeLog(t, 6000)
	h.restart("Kafka", nil)
	h.wantCheap("verification without a reader", func() { must(t, h.l.VerifyTxnIndexes(func(int) error { return nil })) })
	h.wantCheap("the first transaction", func() { h.write(1); h.end(1, true) })
	h.wantCheapFetches(h.l.Offsets().End-2, h.second+100, h.second/2)
	must(t, h.l.VerifyTxnIndexes(func(int) error {
		h.write(1) // deadlocks if the scan holds a lock
		h.end(1, true)
		_, err := h.fetch(h.l.Offsets().End - 2)
		return err
	}))
	h.fetchAll()
	h.restart("clean", nil)
	h.wantCheapFetches(0)
	h.fetchAll()
}

func TestReaderDoesNotWaitForBackgroundScan(t *testing.T) {
	h := newOutcomeLog(t, 700)
	h.restart("Kafka", nil)
	h.wantCheapFetches(h.second)
	var aborted []segment.AbortedTxn
	must(t, h.l.VerifyTxnIndexes(func(int) (err error) {
		aborted, err = h.l.AbortedIn(0, 1)
		return err
	}))
	if len(aborted) != 1 {
		t.Errorf("got %v, want the transaction of producer 8", aborted)
	}
}

func TestOutcomesSurviveCorruptionWhileDown(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	flip := func(b []byte) []byte { b[rng.IntN(len(b))] ^= 1 << rng.IntN(8); return b }
	changes := []func([]byte) []byte{
		flip, flip, flip,
		func([]byte) []byte { return nil },
		func(b []byte) []byte { return b[:len(b)-34] },
		func(b []byte) []byte { return append(b, b...) },
		func(b []byte) []byte { clear(b[:34]); return b },
	}
	const second = 802
	for how, files := range map[string][]string{
		"clean": {txnName(0), txnName(second)},
		"Kafka": {txnName(0), txnName(second)},
		"crash": {txnName(0), checkpoint.TxnSummaries},
	} {
		for _, file := range files {
			for i, change := range changes {
				t.Run(fmt.Sprint(how, " ", file, " ", i), func(t *testing.T) {
					rng = rand.New(rand.NewPCG(1, uint64(i)))
					h := newOutcomeLog(t, 400)
					h.restart(how, func() { h.rot(file, change) })
					h.write(1)
					h.end(1, true)
					skipped := h.fetchAll()
					must(t, h.l.VerifyTxnIndexes(func(int) error { return nil }))
					h.restart("clean", nil)
					if skipped += h.fetchAll(); skipped > 0 {
						t.Errorf("got %d corrupt ranges, want none", skipped)
					}
				})
			}
		}
	}
}

func TestSummaryDoesNotHideCorruptBatches(t *testing.T) {
	for _, how := range []string{"clean", "crash", "Kafka"} {
		for offset := int64(400); offset < 408; offset++ { // records, commit markers and abort markers
			h := newOutcomeLog(t, 400)
			at, _, err := h.l.Offsets().segments[0].Translate(offset, 0)
			must(t, err)
			h.restart(how, func() {
				h.rot(logName(0), func(b []byte) []byte { clear(b[at.Position+17:][:at.Size-17]); return b })
			})
			if h.fetchAll() == 0 {
				t.Errorf("%s: the corrupt batch at offset %d was not reported", how, offset)
			}
		}
	}
}

func TestTxnIndexChangesWhileLogIsOpen(t *testing.T) {
	for _, truncate := range []bool{false, true} {
		h := newOutcomeLog(t, 400)
		removeAll(t, h.mem, txnName(0))
		if truncate {
			must(t, h.l.TruncateTo(102))
			h.end(8, true)
			h.end(9, false)
		}
		if h.fetchAll() > 0 {
			t.Error("got a corrupt range, want a rebuilt index")
		}
	}
}

// A segment is rewritten with the same size and the same index, but its last transaction is now open at its end.
func TestSummaryOfRewrittenSegmentIsIgnored(t *testing.T) {
	h := newOutcomeLog(t, 1)
	h.write(1)
	h.end(1, false)
	must(t, h.l.Roll())
	must(t, h.l.Flush())
	must(t, h.l.StoreTxnSummaries())
	old := contentsOf(t, h.mem, checkpoint.TxnSummaries)
	end := h.l.Offsets().End
	must(t, h.l.TruncateTo(end-1))
	h.l.background.Wait() // it lists the remaining segments again
	if slices.Contains(names(t, h.mem), checkpoint.TxnSummaries) && slices.Equal(contentsOf(t, h.mem, checkpoint.TxnSummaries), old) {
		t.Error("the truncation has kept the summaries")
	}
	h.end(2, false)
	must(t, h.l.Roll())
	h.open[1] = []int64{end - 2}
	h.end(1, true)
	h.restart("Kafka", func() {
		must(t, putFile(h.mem, dir+checkpoint.TxnSummaries, old))
		must(t, h.mem.SetModTime(dir+logName(h.second), time.Now().Add(time.Second)))
	})
	h.fetchAll()
}

func TestUnchangedSummariesCauseNoIO(t *testing.T) {
	h := newOutcomeLog(t, 1)
	h.l.background.Wait()
	must(t, h.l.StoreTxnSummaries())
	h.write(1)
	h.end(1, true)
	h.mem.SetHook(func(op vfs.Op) error { t.Errorf("unexpected %v", op); return nil })
	defer h.mem.SetHook(nil)
	must(t, h.l.StoreTxnSummaries())
}
