package producer

import (
	"bytes"
	"errors"
	"math"
	"runtime"
	"testing"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/vfs"
)

func liveHeap() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// write applies a batch at the end of s.
func write(s *State, set []byte) {
	b := record.Batch(set)
	b.SetBaseOffset(s.End)
	if txn, ended := s.Apply(b, segment.Place{Offset: s.End}); ended {
		s.Complete(txn)
	}
	s.End = b.NextOffset()
}

func TestBytesMatchTheHeap(t *testing.T) {
	f := func(name string, bytesMax int64, add func(s *State, id int64)) {
		t.Helper()
		const producers = 20_000
		before := liveHeap()
		s := NewState(0)
		for id := range int64(producers) {
			add(s, id)
		}
		heap := liveHeap() - before
		if got := s.Bytes(); got < heap*4/5 || got > heap*5/4 || got > bytesMax*producers {
			t.Errorf("%s: counted %d bytes for each producer, the heap has %d", name, got/producers, heap/producers)
		}
		s.Expire(math.MaxInt64)
		s.Release(s.End)
		if left := liveHeap() - before; s.Bytes() != 0 || left > heap/10 {
			t.Errorf("%s: after the expiry, counted %d bytes, the heap has %d", name, s.Bytes(), left)
		}
		runtime.KeepAlive(s)
	}
	batches := func(n int32) func(*State, int64) {
		return func(s *State, id int64) {
			for sequence := range n {
				write(s, spec{producer: &record.Producer{ID: id, BaseSequence: sequence}}.build(t))
			}
		}
	}
	f("one batch", 80, batches(1))
	f("two batches", 170, batches(2))
	f("six batches", 240, batches(6))
	f("a transaction", 150, func(s *State, id int64) {
		write(s, spec{producer: &record.Producer{ID: id}, txn: true}.build(t))
		write(s, marker(id, 1, false, 0))
	})
	f("a guard", 100, func(s *State, id int64) { s.Guard(record.Producer{ID: id}, true, 0) })
}

func TestReplayOfManyTransactionsNeverAdvancesLastStableOffset(t *testing.T) {
	s := NewState(0)
	const transactions = 10 * endedMax
	for i := range int32(transactions) {
		write(s, spec{producer: &record.Producer{ID: 1, BaseSequence: i}, txn: true}.build(t))
		write(s, marker(1, 0, false, 0))
	}
	if len(s.ended) > endedMax {
		t.Errorf("%d completed transactions are kept", len(s.ended))
	}
	for highWatermark := range s.End {
		s.Release(highWatermark)
		first, _ := s.FirstUnstable()
		exact := highWatermark - highWatermark%2
		isRecent := s.End-highWatermark < endedMax/2
		if first.Offset < 0 || first.Offset > exact || isRecent && first.Offset != exact {
			t.Fatalf("high watermark %d: first unstable offset %d, want %d", highWatermark, first.Offset, exact)
		}
	}
}

func TestLargeSnapshot(t *testing.T) {
	const producers = 20*partEntries + 7
	s := NewState(0)
	write(s, spec{producer: &record.Producer{ID: producers}, txn: true}.build(t))
	for id := range int64(producers) {
		write(s, spec{producer: &record.Producer{ID: id}}.build(t))
	}
	data := s.Encode()
	files := Snapshots{FS: vfs.NewMem(), Dir: "."}
	must(t, files.Write(s))
	whole, err := files.Read(s.End)
	must(t, err)
	if !files.Matches(s.End, data) || !bytes.Equal(whole.Encode(), data) || whole.Len() != producers+1 {
		t.Errorf("the file differs from the state, and has %d producers", whole.Len())
	}

	files.Budget = &Budget{Cutoff: testTime.UnixMilli()}
	expired, err := files.Read(s.End)
	must(t, err)
	if expired.Len() > 3*estimatesMax || !expired.IsOpenAt(producers, 0) || expired.producers[producers-estimatesMax] == nil {
		t.Errorf("got %d producers and the transactions %v, want the latest ones and one transaction", expired.Len(), expired.OpenTxns())
	}

	files.Budget = &Budget{NowMs: testTime.UnixMilli() + 1e9, Cutoff: testTime.UnixMilli() + 1e8, DistrustsClock: true}
	if kept, _ := files.Read(s.End); kept.Len() != whole.Len() {
		t.Errorf("a wrong clock has left %d producers", kept.Len())
	}

	short, err := DecodeSnapshot(ShortenSnapshot(data, s.End), s.End, nil)
	must(t, err)
	if short.Len() != estimatesMax+1 || !short.IsOpenAt(producers, 0) {
		t.Errorf("the shortened snapshot has %d producers and the transactions %v", short.Len(), short.OpenTxns())
	}

	data[len(data)-1] ^= 1
	if _, err := DecodeSnapshot(data, s.End, nil); !isUnusable(err) || files.Matches(s.End, data) {
		t.Errorf("a bit flip in the last part: got %v", err)
	}
}

func TestAgeClassesAreOrdered(t *testing.T) {
	const now = math.MaxInt64 / 2
	previous := ageClass(0)
	for age := int64(-5); age < now; age += 1 + max(age, 0)/1000 {
		c := classOf(now-age, now)
		if c < previous || c >= ageClasses || (c >= firstIdleClass) != (age >= idleMs) {
			t.Fatalf("%d ms: class %d after %d", age, c, previous)
		}
		previous = c
	}
}

func TestRefusalsThatDoNotFitAreNotOvertaken(t *testing.T) {
	var r refusals
	f := func(id int64, sequence int32, result error, nowMs int64, want error) {
		t.Helper()
		if err := r.order(refusalKey{producer: id}, sequence, result, nowMs); !errors.Is(err, want) {
			t.Fatalf("producer %d, sequence %d: got %v, want %v", id, sequence, err, want)
		}
	}
	const last = 2 * refusalsMax
	for id := range int64(last + 1) {
		f(id, 0, ErrNoMemory, 1, ErrNoMemory)
	}
	if len(r.lowest) > refusalsMax {
		t.Errorf("%d refusals are kept", len(r.lowest))
	}
	f(last, 1, nil, 2, ErrNoMemory)
	f(last, 0, nil, 2, nil)
	f(1, 1, nil, 2+refusalWaitMs, nil) // the producer has given up its first batch
}
