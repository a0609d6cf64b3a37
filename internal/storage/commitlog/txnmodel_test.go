package commitlog

import (
	"bytes"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/vfs"
)

var histories = flag.Uint64("histories", 300, "how many histories of transactions")

// A txnHistory is a log of transactions together with a model of what was written to it.
type txnHistory struct {
	t       *testing.T
	o       Options
	l       *Log
	batches []txnStep // by offset
	did     [][]any
}

// A txnStep is a record of a transaction, or its marker.
type txnStep struct {
	producer      int64
	marker, abort bool
}

func newTxnHistory(t *testing.T) *txnHistory {
	h := &txnHistory{t: t, o: testOptions(vfs.NewMem())}
	h.open()
	return h
}

func (h *txnHistory) open() {
	var err error
	h.l, err = Open(h.o)
	must(h.t, err)
}

func (h *txnHistory) trace(what ...any) { h.did = append(h.did, what) }

func (h *txnHistory) write(producer int64) {
	h.trace("write", producer)
	p := record.Producer{ID: producer}
	for _, b := range h.batches {
		if b == (txnStep{producer: producer}) {
			p.BaseSequence++
		}
	}
	mustAppend(h.t, h.l, spec{producer: &p, txn: true}.build(h.t))
	h.batches = append(h.batches, txnStep{producer: producer})
}

func (h *txnHistory) end(producer int64, abort bool) {
	h.trace("end", producer, "abort", abort)
	mustMark(h.t, h.l, marker(producer, 0, abort, 0))
	h.batches = append(h.batches, txnStep{producer, true, abort})
}

func (h *txnHistory) roll() {
	h.trace("roll")
	must(h.t, h.l.Roll())
	h.l.background.Wait()
	must(h.t, h.l.StoreTxnSummaries())
}

// kill restarts the log without a shutdown. The checkpoint has the current recovery point or an older one.
func (h *txnHistory) kill(checkpointed bool) {
	h.trace("kill", checkpointed)
	h.o.Clean, h.o.CleanState = false, nil
	if checkpointed {
		h.o.RecoveryPoint = h.l.RecoveryPoint()
	}
	h.l.background.Wait() // a real kill would also end the goroutine that writes partition.metadata
	h.l.Abandon()
	h.open()
}

func (h *txnHistory) restart() {
	h.trace("restart")
	must(h.t, h.l.Close())
	state, err := h.l.CleanState()
	must(h.t, err)
	h.o.Clean, h.o.CleanState, h.o.RecoveryPoint = true, state, int64(len(h.batches))
	h.open()
}

func (h *txnHistory) truncate(offset int64) {
	h.trace("truncate", offset)
	h.l.PrepareTruncation(offset)
	must(h.t, h.l.TruncateTo(offset))
	h.batches, h.o.RecoveryPoint = h.batches[:offset], min(h.o.RecoveryPoint, offset)
}

// merge combines two segments, as the cleaner might have done before cleanup.policy was changed to delete.
func (h *txnHistory) merge(first int) {
	h.l.SetHighWatermark(h.l.Offsets().End)
	v := h.l.CleanerView()
	defer v.Release()
	if first+2 >= len(v.Segments) || v.Segments[first+1].Next > h.l.Offsets().LastStable {
		return
	}
	h.trace("merge", first)
	old := v.Segments[first : first+2]
	one := copyTo(h.t, h.l, old, func(record.Batch) bool { return true })
	aborted, _, err := v.Aborted(old[0].BaseOffset(), old[1].Next)
	must(h.t, err)
	must(h.t, one.ReplaceAborted(slices.DeleteFunc(aborted, func(a segment.AbortedTxn) bool { return a.LastOffset >= old[1].Next })))
	must(h.t, h.l.ReplaceSegments(v, []*segment.Segment{one}, segmentsOf(old)))
	h.l.background.Wait()
}

// corrupt closes the log, overwrites a batch with zeros and reopens the log. It returns a source for the repair.
func (h *txnHistory) corrupt(offset int64, clean bool) RepairSource {
	h.trace("corrupt", offset, "clean", clean)
	var good [][]byte
	for at := range int64(len(h.batches)) {
		r, err := h.l.Read(at, 1, ReadLogEnd, segment.WholeFirst)
		must(h.t, err)
		good = append(good, contents(h.t, r))
	}
	o := h.l.Offsets()
	path := o.segments[o.floor(offset)].Path(segment.LogFile)
	must(h.t, h.l.Close())
	file, err := vfs.ReadFile(h.o.FS, path, 1<<20)
	must(h.t, err)
	garble(file[bytes.Index(file, good[offset]):][:len(good[offset])])
	info, err := h.o.FS.Stat(path)
	must(h.t, err)
	must(h.t, vfs.WriteFileAtomic(h.o.FS, path, file))
	if offset%2 == 0 { // the summary of the segment still applies
		must(h.t, h.o.FS.SetModTime(path, info.ModTime()))
	}
	h.o.Clean, h.o.CleanState, h.o.HighWatermark = clean, nil, o.End
	if clean {
		h.o.RecoveryPoint = o.End
	}
	h.open()
	h.o.HighWatermark = 0
	return func(offset int64) ([]byte, error) { return good[offset], nil }
}

// repair repairs all corrupt ranges. If met is true, a reader comes across them first.
func (h *txnHistory) repair(source RepairSource, met bool) {
	h.trace("repair", "met", met)
	h.l.SetHighWatermark(h.l.Offsets().End)
	if met {
		committedReader(h.t, h.l)
	}
	must(h.t, h.l.Scrub(nil))
	for _, d := range h.l.Quarantine() {
		must(h.t, h.l.Repair(d.Segment, source))
	}
	h.l.background.Wait()
}

// read compares what a read_committed consumer gets from an offset on with the model.
func (h *txnHistory) read(from int64) {
	h.t.Helper()
	h.trace("read", from)
	var want []string
	for offset, b := range h.batches {
		if b.marker {
			continue
		}
		end := slices.IndexFunc(h.batches[offset:], func(m txnStep) bool { return m.marker && m.producer == b.producer })
		if end < 0 {
			break
		}
		if int64(offset) >= from && !h.batches[offset+end].abort {
			want = append(want, fmt.Sprintf("%d:0", offset))
		}
	}
	h.l.SetHighWatermark(h.l.Offsets().End)
	if got, corrupt := committedFrom(h.t, h.l, from); !slices.Equal(got, want) || len(corrupt) > 0 {
		h.t.Fatalf("after %v\nread %v, want %v; corrupt %v", h.did, got, want, corrupt)
	}
}

// A transaction that was open at a recovery or truncation, and then ended in the same segment, does not count as open
// after that segment.
func TestTxnEndsInItsSegment(t *testing.T) {
	for name, whileOpen := range map[string]func(*txnHistory){
		"kill":       func(h *txnHistory) { h.kill(false) },
		"truncation": func(h *txnHistory) { h.roll(); h.write(2); h.roll(); h.truncate(1); h.write(1) },
	} {
		t.Run(name, func(t *testing.T) {
			h := newTxnHistory(t)
			h.write(1)
			h.write(1)
			whileOpen(h)
			h.end(1, false)
			h.roll()
			if open := h.l.txns.OpenAfter(h.l.Offsets().segments[0]); len(open) > 0 {
				t.Errorf("readers would look for the end of %v in all later segments", open)
			}
			h.read(0)
			must(t, h.l.Close())
		})
	}
}

func TestTxnEndsInAMergedSegment(t *testing.T) {
	h := newTxnHistory(t)
	h.write(1)
	h.roll()
	h.end(1, false)
	h.roll()
	h.merge(0)
	h.read(0)
	must(t, h.l.Close())
}

// A transaction that may have ended in a corrupt range is aborted in a later segment, after the repair.
func TestAbortAfterRepairedSegment(t *testing.T) {
	h := newTxnHistory(t)
	h.write(1)
	h.roll()
	h.write(2)
	h.repair(h.corrupt(1, false), true)
	h.end(1, true)
	h.end(2, false)
	h.read(0)
	must(t, h.l.Close())
}

// While its COMMIT marker is corrupt, a transaction is attributed to the next marker, an ABORT without records in this
// partition. The repair corrects that.
func TestCommitIsRepairedBeforeAnAbort(t *testing.T) {
	for _, killed := range []bool{false, true} {
		h := newTxnHistory(t)
		h.write(1)
		h.write(2) // makes readers consult the next segment's index
		h.end(1, false)
		h.roll()
		h.end(1, true)
		h.end(2, false)
		h.repair(h.corrupt(2, false), false)
		if killed {
			h.kill(false)
		}
		h.read(0)
		must(t, h.l.Close())
	}
}

// Once all corruption is repaired, read_committed consumers get exactly the committed records, whatever happened
// before.
func TestTxnHistories(t *testing.T) {
	for seed := range *histories {
		h, rng := newTxnHistory(t), rand.New(rand.NewPCG(seed, 0))
		for range rng.IntN(40) {
			h.step(rng)
			if seed%2 == 0 {
				must(t, h.l.StoreTxnSummaries())
			}
		}
		h.read(0)
		must(t, h.l.Close())
	}
}

func (h *txnHistory) step(rng *rand.Rand) {
	producer, offset := rng.Int64N(3), rng.Int64N(int64(len(h.batches)+1))
	switch n := rng.IntN(22); {
	case n < 5:
		h.write(producer)
	case n < 11:
		h.end(producer, rng.IntN(2) == 0)
	case n < 14:
		h.roll()
	case n < 16:
		h.kill(rng.IntN(2) == 0)
	case n < 17:
		h.restart()
	case n < 18:
		h.truncate(offset)
	case n < 19:
		h.merge(rng.IntN(2))
	case n < 21 && offset < int64(len(h.batches)):
		h.repair(h.corrupt(offset, rng.IntN(2) == 0), rng.IntN(2) == 0)
	default:
		h.read(offset)
	}
}

// A roll stores the transactions that are open at the end of the sealed segment, and nothing if there are none.
func TestOpenTransactionsAtTheRoll(t *testing.T) {
	l := openLog(t, testOptions(vfs.NewMem()))
	data := inTransactions(t, l)
	data(1, "a")                           // 0
	mustMark(t, l, marker(1, 0, false, 0)) // 1
	must(t, l.Roll())
	data(1, "b") // 2
	must(t, l.Roll())
	sealed := l.Offsets().segments
	if open := l.txns.OpenAfter(sealed[0]); len(open) > 0 {
		t.Errorf("open transactions after segment 0: %+v", open)
	}
	if open := l.txns.OpenAfter(sealed[1]); len(open) != 1 || open[0].ProducerID != 1 || open[0].FirstOffset != 2 {
		t.Errorf("open transactions after segment 2: %+v", open)
	}
}

// A segment from before the restart is rolled while a transaction is open. Its index has not been verified yet, so the
// roll stores nothing about it, and the first reader finds both the missing entry and the open transaction.
func TestRollOfUnverifiedSegment(t *testing.T) {
	h := newTxnHistory(t)
	h.write(1)
	h.end(1, true)
	h.write(2)
	must(t, h.l.Close())
	h.o.Clean, h.o.RecoveryPoint = true, 3 // without a CleanState, as after Kafka
	h.open()
	removeAll(t, h.o.FS.(*vfs.Mem), txnName(0))
	h.roll()
	sealed := h.l.Offsets().segments[0]
	if open := h.l.txns.OpenAfter(sealed); len(open) > 0 {
		t.Errorf("the roll stored %v for an unverified segment", open)
	}
	h.end(2, true)
	h.read(0)
	if open, want := h.l.txns.OpenAfter(sealed), []segment.OpenTxn{{ProducerID: 2, FirstOffset: 2}}; !slices.Equal(open, want) {
		t.Errorf("the reader found %v open, want %v", open, want)
	}
	must(t, h.l.Close())
}
