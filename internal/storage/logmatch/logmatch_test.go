package logmatch_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/gregor-kafka/gregor/internal/storage/logmatch"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/testkit/logtest"
)

func TestHistories(t *testing.T) {
	for _, h := range logtest.Histories() {
		a, b := logmatch.Header(h.Earlier), logmatch.Header(h.Later)
		if got, reverse := logmatch.Compare(a, b, h.Compacted), logmatch.Compare(b, a, h.Compacted); got != h.Want || reverse != h.Want {
			t.Errorf("%s: got %d and %d, want %d", h.Name, got, reverse, h.Want)
		}
		if equal := logmatch.StampOf(a) == logmatch.StampOf(b); equal != (h.Want == logmatch.Same) {
			t.Errorf("%s: equal stamps: %t", h.Name, equal)
		}
		if logmatch.Compare(a, nil, h.Compacted) != logmatch.Unknown || compareMirrored(nil, b, h.Compacted) != logmatch.Unknown {
			t.Errorf("%s: a missing batch shows something", h.Name)
		}
	}
}

func TestOnlyAMirrorRaisesEpochs(t *testing.T) {
	low, high := modelBatch{size: 1, epoch: 1}.build(), modelBatch{size: 1, epoch: 2}.build()
	if compareMirrored(high, low, false) != logmatch.Same || compareMirrored(low, high, false) != logmatch.Different {
		t.Error("a copy may have a higher epoch than its source, but no lower one")
	}
}

// A modelBatch has a serial number that no other batch of any history has. Compaction has removed its first records.
type modelBatch struct {
	serial, first, size, removed int64
	epoch                        int32
}

func (m modelBatch) build() record.Batch {
	b := record.NewBuilder(record.BuilderOptions{BaseOffset: m.first, LeaderEpoch: &m.epoch})
	for i := m.removed; i < m.size; i++ {
		b.Append(record.Record{Offset: m.first + i, Value: fmt.Append(nil, m.serial)})
	}
	return b.Build()
}

// A modelLog remembers the batches that retention and compaction have removed.
type modelLog struct {
	batches            []modelBatch
	serial, start, end int64
	epoch              int32
	compacted          bool
}

func (l *modelLog) append(size int64) {
	l.batches = append(l.batches, modelBatch{l.serial, l.end, size, 0, l.epoch})
	l.serial, l.end = l.serial+1, l.end+size
}

func (l *modelLog) change(rng *rand.Rand) {
	l.append(1 + rng.Int64N(3))
	switch i := rng.IntN(len(l.batches)); rng.IntN(8) {
	case 0:
		l.epoch++
	case 1: // an unclean election, or a rollback that keeps the epoch
		l.end, l.batches, l.epoch = l.batches[i].first, l.batches[:i], l.epoch+rng.Int32N(2)
		l.start = min(l.start, l.end)
	case 2:
		l.start = max(l.start, l.batches[i].first)
	case 3, 4:
		if l.compacted {
			l.batches[i].removed++
		}
	}
}

func (l *modelLog) served(yield func(record.Batch, error) bool) {
	for _, b := range l.batches {
		if b.first >= l.start && b.removed < b.size && !yield(b.build(), nil) {
			return
		}
	}
}

func TestRelateAgainstAModel(t *testing.T) {
	seen := map[logmatch.Relation]bool{}
	for seed := range uint64(5000) {
		rng, l := rand.New(rand.NewPCG(seed, 0)), &modelLog{compacted: seed%2 == 0}
		for range rng.IntN(8) {
			l.change(rng)
		}
		l.append(2)
		last, end := l.batches[len(l.batches)-1], l.end
		var tail logmatch.Tail
		for b := range l.served {
			tail = append(tail, logmatch.Header(b))
		}
		for range rng.IntN(12) {
			l.change(rng)
		}
		v := logmatch.View{Start: l.start, End: l.end, EpochEnd: -1}
		v.Batch, _ = tail.Compare(l.served, l.compacted)
		if i := slices.IndexFunc(l.batches, func(b modelBatch) bool { return b.epoch > last.epoch }); i >= 0 {
			v.EpochEnd = l.batches[i].first
		}
		got, continues := logmatch.Relate(end, v), slices.ContainsFunc(l.batches, func(b modelBatch) bool { return b.serial == last.serial })
		cleaned := slices.ContainsFunc(l.batches, func(b modelBatch) bool { return b.removed > 0 && b.first < end && b.first+b.size > last.first })
		justified := map[logmatch.Relation]bool{
			logmatch.Contains: continues, logmatch.Short: !continues, logmatch.Diverged: !continues, logmatch.Expired: l.start >= end, logmatch.Undecided: cleaned,
		}
		seen[got] = true
		if !justified[got] {
			t.Fatalf("seed %d: got relation %d for %+v in %+v", seed, got, last, l)
		}
	}
	if len(seen) != 5 {
		t.Errorf("the model has produced only %v", seen)
	}
}
