package compaction

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/vfs"
	"pgregory.net/rapid"
)

// A history is a log together with a model of everything that was appended to it.
type history struct {
	rt *rapid.T
	*testLog
	all     []event
	open    map[int64]int // ID of each producer's open transaction
	outcome map[int]record.ControlType
	last    int // ID of the latest transaction
}

// An event is a record that was appended.
type event struct {
	seen
	txn int // 0: none
}

var modelProducers = []int64{1, 2, 3}

func drawHistory(t *rapid.T) *history {
	h := &history{rt: t, open: map[int64]int{}, outcome: map[int]record.ControlType{}}
	segmentBytes := rapid.SampledFrom([]int{300, 1000, 1 << 20}).Draw(t, "segment.bytes")
	h.testLog = newTestLog(t, func(c *commitlog.Config) {
		c.SegmentBytes, c.IndexIntervalBytes = segmentBytes, 100
	})
	return h
}

// step applies a random operation to the log.
func (h *history) step() {
	switch rapid.SampledFrom([]string{"plain", "plain", "producer", "txn", "txn", "txn", "end", "end", "roll", "time", "clean", "clean", "crash", "reopen"}).Draw(h.rt, "step") {
	case "plain":
		h.append(kind{codec: h.codec()})
	case "producer":
		if p := h.producer(); h.open[p] == 0 {
			h.append(kind{producer: p, codec: h.codec()})
		}
	case "txn":
		p := h.producer()
		if h.open[p] == 0 {
			h.last++
			h.open[p] = h.last
		}
		h.append(kind{producer: p, txn: true, codec: h.codec()})
	case "end":
		h.endTxn(h.producer())
	case "roll":
		h.roll()
	case "time":
		h.now = h.now.Add(time.Duration(rapid.IntRange(1, 2*deleteRetentionMs).Draw(h.rt, "ms")) * time.Millisecond)
	case "clean":
		h.drawOptions()
		h.clean()
		h.check()
	case "crash":
		h.crash()
	case "reopen":
		h.reopen()
		h.check()
	}
}

func (h *history) producer() int64 { return rapid.SampledFrom(modelProducers).Draw(h.rt, "producer") }

func (h *history) codec() record.Codec {
	return rapid.SampledFrom([]record.Codec{record.None, record.None, record.Snappy, record.Zstd}).Draw(h.rt, "codec")
}

func (h *history) append(k kind) {
	records := rapid.SliceOfN(rapid.SampledFrom([]string{"a", "b", "c", "d", "e", "a=", "b=", "c=", "d=", "e=", "f=", "g=", "h="}), 1, 5).Draw(h.rt, "records")
	for i, r := range records {
		if len(r) > 1 {
			records[i] = fmt.Sprintf("%s%d", r, len(h.all)+i)
		}
	}
	info := h.put(k, records...)
	for i, s := range records {
		e := event{offset: info.FirstOffset + int64(i), key: s[:1], tombstone: len(s) == 1}
		if !e.tombstone {
			e.value = s[2:]
		}
		if k.txn {
			e.txn = h.open[k.producer]
		}
		h.all = append(h.all, e)
	}
}

func (h *history) endTxn(producer int64) {
	if h.open[producer] == 0 {
		return
	}
	t := rapid.SampledFrom([]record.ControlType{record.ControlAbort, record.ControlCommit}).Draw(h.rt, "type")
	h.end(producer, 0, t)
	h.outcome[h.open[producer]] = t
	h.open[producer] = 0
}

func (h *history) drawOptions() {
	h.options.MapBytes = int64(rapid.IntRange(2, 12).Draw(h.rt, "slots")) * slotSize
	h.options.BufferBytes = rapid.SampledFrom([]int{1, 4 << 10}).Draw(h.rt, "buffer")
	h.cleaned = rapid.SampledFrom([]int64{h.cleaned, h.cleaned, 0}).Draw(h.rt, "first dirty")
}

// crash flushes the log, then simulates a power failure at a random file operation of a cleaning.
func (h *history) crash() {
	must(h.t, h.log.Flush())
	h.drawOptions()
	at := rapid.IntRange(0, 60).Draw(h.rt, "crash at")
	rng := rand.New(rand.NewPCG(rapid.Uint64().Draw(h.rt, "seed"), 0))
	var left *vfs.Mem
	end := h.log.Offsets().End
	h.fs.SetHook(func(op vfs.Op) error {
		if op.Kind.Changes() {
			at--
			if at < 0 && left == nil {
				left = h.fs.CrashClone(rng)
			}
		}
		return nil
	})
	_, err := h.tryClean(h.rt.Context())
	must(h.t, err)
	h.fs.SetHook(nil)
	if left == nil {
		left = h.fs.CrashClone(rng)
	}
	must(h.t, h.log.Close())
	h.fs = left
	h.cleaned = 0 // the checkpoint predates the cleaning
	h.testLog.open(false)
	if got := h.log.Offsets().End; got != end {
		h.t.Fatalf("log end %d after a crash, want %d", got, end)
	}
	h.check()
}

// check compares the records that consumers see with the model.
func (h *history) check() {
	o := h.log.Offsets()
	uncommitted := consume(h.t, h.log, 0, commitlog.ReadUncommitted)
	h.subset(uncommitted, func(e event) bool { return true })
	committed := consume(h.t, h.log, 0, commitlog.ReadCommitted)
	h.subset(committed, func(e event) bool { return h.isCommitted(e) })
	h.latest(committed, o.LastStable)
	for _, s := range uncommitted {
		if e, _ := h.find(s.offset); s.offset < h.cleaned && h.outcome[e.txn] == record.ControlAbort && e.txn > 0 {
			h.t.Fatalf("%v of an aborted transaction below %d, which is clean", s, h.cleaned)
		}
	}
	h.checkProducers()
}

func (h *history) isCommitted(e event) bool {
	return e.txn == 0 || h.outcome[e.txn] == record.ControlCommit && h.ended(e.txn)
}

func (h *history) ended(txn int) bool { _, ok := h.outcome[txn]; return ok }

func (h *history) find(offset int64) (event, bool) {
	i, ok := slices.BinarySearchFunc(h.all, offset, func(e event, offset int64) int { return int(e.offset - offset) })
	if !ok {
		return event{}, false
	}
	return h.all[i], true
}

// subset checks that list is a subsequence of the appended records.
func (h *history) subset(list []seen, may func(event) bool) {
	last := int64(-1)
	for _, s := range list {
		e, ok := h.find(s.offset)
		if !ok || e.seen != s || !may(e) {
			h.t.Fatalf("read %v, appended %v", s, e)
		}
		if s.offset <= last {
			h.t.Fatalf("read %v after offset %d", s, last)
		}
		last = s.offset
	}
}

// latest checks that the last committed value of each key is present, and that no older value reappears after a
// tombstone was removed.
func (h *history) latest(list []seen, stable int64) {
	want := map[string]event{}
	for _, e := range h.all {
		if e.offset < stable && h.isCommitted(e) {
			want[e.key] = e
		}
	}
	got := map[string]seen{}
	for _, s := range list {
		got[s.key] = s
	}
	for key, e := range want {
		s, ok := got[key]
		if ok && s == e.seen || !ok && e.tombstone {
			continue
		}
		h.t.Fatalf("last record of %s is %v (%v), want %v", key, s, ok, e.seen)
	}
}

// checkProducers checks the last sequence number of each producer: a retry must be detected after any number of
// cleanings and restarts.
func (h *history) checkProducers() {
	got := map[int64]int32{}
	for _, p := range h.log.Producers() {
		got[p.ProducerID] = p.LastSequence
	}
	for p, next := range h.sequences {
		if next > 0 && got[p] != next-1 {
			h.t.Fatalf("producer %d: last sequence %d, want %d", p, got[p], next-1)
		}
	}
}

// TestModel runs random histories with cleanings, crashes and restarts, using offset maps that hold only a few keys,
// and checks what consumers see.
func TestModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		h := drawHistory(t)
		for range rapid.IntRange(5, 40).Draw(t, "steps") {
			h.step()
		}
		h.finish()
	})
}

// finish ends all transactions, cleans the whole log, and checks that only the last record of each key remains.
func (h *history) finish() {
	for _, p := range modelProducers {
		h.endTxn(p)
	}
	h.append(kind{})
	h.roll()
	for h.plan().FirstDirty < h.plan().FirstUncleanable {
		h.clean()
	}
	h.check()
	h.reopen()
	h.check()
	want := map[string]int64{}
	for _, e := range h.all {
		if h.isCommitted(e) {
			want[e.key] = e.offset
		}
	}
	for _, s := range consume(h.t, h.log, 0, commitlog.ReadUncommitted) {
		if s.offset != want[s.key] {
			h.t.Fatalf("%v was not removed; %d is the last offset of its key", s, want[s.key])
		}
	}
	if err := h.log.Check(); err != nil {
		h.t.Fatal(err)
	}
	must(h.t, errors.Join(h.log.Close()))
}
