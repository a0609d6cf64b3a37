package sharestate

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

var (
	topicID     = uuid.UUID{1: 1}
	key         = Key{"g", topicID, 0}
	errRejected = errors.New("not enough replicas")
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// A harness is a coordinator with one shard on an in-memory log. Topic t has two partitions.
type harness struct {
	*Coordinator
	t     testing.TB
	image atomic.Pointer[metadata.Image]
	epoch int32

	mu         sync.Mutex
	batches    []record.Batch
	start, end int64
	appendErr  func() error // may be nil; an append that returns an error writes nothing
	discard    bool
}

func newHarness(t testing.TB, updatesPerSnapshot int) *harness {
	h := &harness{t: t}
	h.image.Store(metadata.NewImage("c"))
	records := []metadata.Record{&metadata.TopicRecord{Name: "t", TopicID: topicID}}
	for i := range int32(2) {
		p := metadata.NewPartitionRecord()
		p.TopicID, p.PartitionID = topicID, i
		records = append(records, p)
	}
	h.changeMetadata(records...)
	h.Coordinator = New(Options{
		Log: h, Partitions: func() int32 { return 1 }, MaxBatch: func() int { return 10_000 }, Metadata: h.image.Load, Prune: h.prune,
		UpdatesPerSnapshot: updatesPerSnapshot, PruneInterval: time.Minute, ColdSnapshotInterval: time.Minute, Logger: slog.New(slog.DiscardHandler),
	})
	h.reload()
	return h
}

func withHarness(t *testing.T, updatesPerSnapshot int, test func(*harness)) {
	bubble.Test(t, func(t *testing.T) {
		h := newHarness(t, updatesPerSnapshot)
		defer h.Close()
		test(h)
	})
}

func (h *harness) changeMetadata(records ...metadata.Record) *metadata.Delta {
	img, d, err := h.image.Load().Apply(records, h.image.Load().Offset+10, 1)
	must(h.t, err)
	h.image.Store(img)
	return d
}

func (h *harness) reload() {
	h.epoch++
	h.Lead(0, h.epoch)
}

func (h *harness) onAppend(f func() error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.appendErr = f
}

func (h *harness) Append(_ context.Context, _ topic.Partition, _ int32, batch []byte, _ coordinator.AppendOptions) (coordinator.Appended, error) {
	h.mu.Lock()
	f := h.appendErr
	h.mu.Unlock()
	if f != nil {
		if err := f(); err != nil {
			return coordinator.Appended{}, err
		}
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	b := record.Batch(slices.Clone(batch))
	b.SetBaseOffset(h.end)
	h.end = b.NextOffset()
	if !h.discard {
		h.batches = append(h.batches, b)
	}
	return coordinator.Appended{First: b.BaseOffset()}, nil
}

func (h *harness) AwaitCommitted(context.Context, topic.Partition) error { return nil }

func (h *harness) Replay(_ context.Context, _ topic.Partition, visit func(record.Batch) error) (err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, b := range h.batches {
		err = errors.Join(err, visit(b))
	}
	return err
}

func (h *harness) prune(_ context.Context, _ int32, offset int64) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.start = max(h.start, offset)
	h.batches = slices.DeleteFunc(h.batches, func(b record.Batch) bool { return b.LastOffset() < offset })
	return nil
}

// logged describes the records from the log start offset: "S" and the snapshot epoch, "u" for an update and "x" for a tombstone.
func (h *harness) logged() string {
	synctest.Wait()
	h.mu.Lock()
	defer h.mu.Unlock()
	var list []string
	for _, b := range h.batches {
		for r, err := range b.AllRecords() {
			must(h.t, err)
			switch recordType, _, _ := decodeKey(r.Key); {
			case r.Offset < h.start:
			case r.Value == nil:
				list = append(list, "x")
			case recordType == typeUpdate:
				list = append(list, "u")
			default:
				v, _ := decodeValue(recordType, r.Value)
				list = append(list, "S"+strconv.Itoa(int(v.snapshotEpoch)))
			}
		}
	}
	return strings.Join(list, " ")
}

func (h *harness) try(op Op, k Key, s State) error {
	_, err := h.Do(h.t.Context(), Request{op, k, s})
	return err
}

func (h *harness) do(op Op, k Key, s State) State {
	h.t.Helper()
	result, err := h.Do(h.t.Context(), Request{op, k, s})
	must(h.t, err)
	return result
}

func (h *harness) want(got, want any) {
	h.t.Helper()
	if !reflect.DeepEqual(got, want) {
		h.t.Errorf("got %+v, want %+v", got, want)
	}
}

func acknowledge(offset int64) State {
	return State{StartOffset: -1, Batches: []Batch{{offset, offset, Acknowledged, 1}}}
}

func TestLifecycle(t *testing.T) {
	withHarness(t, 3, func(h *harness) {
		none := State{StartOffset: -1, DeliveryCompleteCount: -1}
		h.want(h.do(Summarize, key, State{}), none)
		h.do(Delete, key, State{})
		h.do(Initialize, key, State{StateEpoch: 2, StartOffset: -1})
		h.do(Read, key, State{LeaderEpoch: 4})
		h.do(Read, key, State{LeaderEpoch: 4})
		h.do(Write, key, State{2, 4, 10, 2, []Batch{{12, 13, Acknowledged, 1}}, LogEpoch{}})
		h.do(Write, key, State{2, 4, 10, 1, []Batch{{11, 11, Available, 1}}, LogEpoch{}}) // the higher count wins at one start offset
		h.do(Write, key, State{2, 4, 5, 9, []Batch{{5, 10, Available, 1}}, LogEpoch{}})   // the start offset does not go back
		h.want(h.logged(), "S0 u u u S1")
		for range 2 {
			h.want(h.do(Read, key, State{LeaderEpoch: 4}), State{2, 4, 10, 2, []Batch{{10, 11, Available, 1}, {12, 13, Acknowledged, 1}}, LogEpoch{}})
			h.reload()
		}
		h.do(Initialize, key, State{StateEpoch: 3, StartOffset: 1})
		h.want(h.do(Summarize, key, State{}), State{StateEpoch: 3, StartOffset: 1})
		h.want(h.try(Read, key, State{LeaderEpoch: 3}), ErrFencedLeaderEpoch)
		h.do(Delete, key, State{})
		h.reload()
		h.want(h.do(Summarize, key, State{}), none)
		h.want(h.logged(), "S0 u u u S1 S2 x")
	})
}

func TestRejectedRequestsChangeNothing(t *testing.T) {
	withHarness(t, 500, func(h *harness) {
		h.do(Initialize, key, State{StateEpoch: 2})
		h.do(Read, key, State{LeaderEpoch: 4})
		var huge []Batch
		for i := range int64(1000) {
			huge = append(huge, Batch{First: 2 * i, Last: 2 * i})
		}
		cases := []struct {
			Request
			want error
		}{
			{Request{Write, key, State{StateEpoch: 1, LeaderEpoch: 3}}, ErrFencedLeaderEpoch},
			{Request{Write, key, State{StateEpoch: 1, LeaderEpoch: 4}}, ErrFencedStateEpoch},
			{Request{Initialize, key, State{StateEpoch: 1}}, ErrFencedStateEpoch},
			{Request{Initialize, key, State{StateEpoch: -1}}, ErrInvalidRequest},
			{Request{Read, key, State{LeaderEpoch: -1}}, ErrInvalidRequest},
			{Request{Read, Key{"g", topicID, 1}, State{}}, ErrInvalidRequest},
			{Request{Write, Key{"g", topicID, 1}, State{}}, ErrInvalidRequest},
			{Request{Delete, Key{"g", topicID, -1}, State{}}, ErrInvalidRequest},
			{Request{Initialize, Key{strings.Repeat("g", 1<<15), topicID, 0}, State{}}, ErrInvalidRequest},
			{Request{Initialize, Key{"g", topicID, 2}, State{}}, ErrUnknownTopicOrPartition},
			{Request{Summarize, Key{Group: "g"}, State{}}, ErrUnknownTopicOrPartition},
			{Request{Write, key, State{2, 4, 0, 0, []Batch{{First: 2, Last: 1}}, LogEpoch{}}}, ErrInvalidRequest},
			{Request{Write, key, State{2, 4, 0, 0, []Batch{{State: 5}}, LogEpoch{}}}, ErrInvalidRequest},
			{Request{Write, key, State{2, 4, 0, 0, []Batch{{DeliveryCount: -1}}, LogEpoch{}}}, ErrInvalidRequest},
			{Request{Write, key, State{2, 4, 0, 0, huge, LogEpoch{}}}, coordinator.ErrBatchTooLarge},
			{Request{Summarize, key, State{}}, nil},
		}
		var requests []Request
		for _, c := range cases {
			requests = append(requests, c.Request)
		}
		for i, result := range h.DoAll(h.t.Context(), requests) {
			if !errors.Is(result.Err, cases[i].want) {
				t.Errorf("case %d: got %v, want %v", i, result.Err, cases[i].want)
			}
		}
		h.want(h.logged(), "S0 u")
	})
}

// Requests that arrive during an append share the next batch, and none of them returns before it is committed.
func TestConcurrentWritesShareABatch(t *testing.T) {
	withHarness(t, 500, func(h *harness) {
		h.do(Initialize, key, State{})
		gate := make(chan struct{})
		h.onAppend(func() error { <-gate; return nil })
		var returned atomic.Int32
		for offset := range int64(10) {
			go func() {
				h.want(h.try(Write, key, acknowledge(offset)), nil)
				returned.Add(1)
			}()
			synctest.Wait()
		}
		go func() {
			state, _ := h.Do(h.t.Context(), Request{Op: Read, Key: key})
			h.want(state.Batches, []Batch{{0, 9, Acknowledged, 1}})
			returned.Add(1)
		}()
		synctest.Wait()
		gate <- struct{}{}
		synctest.Wait()
		h.want(returned.Load(), int32(1))
		close(gate)
		synctest.Wait()
		h.want([]int{int(returned.Load()), len(h.batches)}, []int{11, 3})
	})
}

// Whatever fails, and whenever the log is pruned or reloaded, the state is the merge of the writes that succeeded.
func TestStateIsTheCommittedWrites(t *testing.T) {
	withHarness(t, 60, func(h *harness) {
		rng := rand.New(rand.NewPCG(3, 4))
		models := map[Key]*State{}
		for range 1500 {
			var requests []Request
			for range 1 + rng.IntN(4) {
				r := Request{Write, Key{"g", topicID, rng.Int32N(2)}, State{StartOffset: rng.Int64N(12) - 1, Batches: randomBatches(rng, rng.IntN(3))}}
				if n := rng.IntN(150); n < 2 || models[r.Key] == nil {
					r.Op, r.State = []Op{Initialize, Delete}[n%2], State{}
				}
				requests = append(requests, r)
			}
			if rng.IntN(5) == 0 {
				h.onAppend(func() error { return errRejected })
			}
			for i, result := range h.DoAll(h.t.Context(), requests) {
				switch r := requests[i]; {
				case result.Err != nil:
				case r.Op == Initialize:
					models[r.Key] = &State{}
				case r.Op == Delete:
					delete(models, r.Key)
				default:
					models[r.Key].Merge(r.State)
				}
			}
			switch rng.IntN(60) {
			case 0:
				h.reload()
			case 1:
				time.Sleep(70 * time.Second)
			}
			synctest.Wait()
			h.onAppend(nil)
			for p := range int32(2) {
				k := Key{"g", topicID, p}
				got, err := h.Do(h.t.Context(), Request{Op: Read, Key: k})
				m := models[k]
				if m == nil {
					h.want(errors.Is(err, ErrInvalidRequest), true)
					continue
				}
				m.Batches = combineByOffset(m.Batches, m.StartOffset)
				if err != nil || !reflect.DeepEqual(got, *m) {
					t.Fatalf("%v: got %+v, %v; want %+v", k, got, err, *m)
				}
			}
		}
		if h.start == 0 {
			t.Error("the log was never pruned")
		}
	})
}

// An inactive share partition does not prevent pruning, and an idle shard stops writing.
func TestColdSnapshotsAndPruning(t *testing.T) {
	withHarness(t, 2, func(h *harness) {
		h.do(Initialize, Key{"g", topicID, 1}, State{})
		h.do(Initialize, key, State{})
		time.Sleep(30 * time.Second)
		for offset := range int64(4) {
			h.do(Write, key, acknowledge(offset))
		}
		h.want(h.logged(), "S0 S0 u u S1 u")
		time.Sleep(31 * time.Second)
		h.want(h.logged(), "S0 S0 u u S1 u S1")
		time.Sleep(time.Hour)
		h.want(h.logged(), "S2 S2")
		h.want(h.Stats(h.t.Context()), []ShardStats{{SharePartitions: 2, PrunedOffset: 7}})
		h.reload()
		time.Sleep(time.Hour)
		h.want(h.logged(), "S2 S2")
		h.want(h.do(Read, key, State{}).Batches, []Batch{{0, 3, Acknowledged, 1}})
	})
}

func TestDeletedTopics(t *testing.T) {
	for name, notice := range map[string]func(*harness, *metadata.Delta){
		"seen":   func(h *harness, d *metadata.Delta) { h.Apply(d) },
		"missed": func(h *harness, _ *metadata.Delta) { h.reload() },
		"failed": func(h *harness, d *metadata.Delta) {
			h.onAppend(func() error { return errRejected })
			h.Apply(d)
			synctest.Wait()
			h.onAppend(nil)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withHarness(t, 500, func(h *harness) {
				h.do(Initialize, key, State{})
				h.do(Initialize, Key{"other", topicID, 1}, State{})
				notice(h, h.changeMetadata(&metadata.RemoveTopicRecord{TopicID: topicID}))
				time.Sleep(staleGrace + time.Second)
				h.want(h.logged(), "S0 S0 x x")
				time.Sleep(time.Hour)
				h.want(h.logged(), "x")
			})
		})
	}
}

// BenchmarkWrite measures the coordinator's own cost of one acknowledgement, without a log.
func BenchmarkWrite(b *testing.B) {
	h := newHarness(b, 500)
	defer h.Close()
	h.do(Initialize, key, State{})
	h.discard = true
	b.ReportAllocs()
	change := acknowledge(0)
	for b.Loop() {
		change.StartOffset++
		change.Batches[0].First, change.Batches[0].Last = change.StartOffset+1, change.StartOffset+1
		if _, err := h.Do(context.Background(), Request{Write, key, change}); err != nil {
			b.Fatal(err)
		}
	}
}
