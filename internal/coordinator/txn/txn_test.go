package txn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"reflect"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// A harness is a coordinator with an in-memory log. It records the markers that the coordinator writes.
type harness struct {
	*Coordinator
	t *testing.T

	mu      sync.Mutex
	batches []record.Batch
	faults  *rand.Rand // source of append failures; nil for none
	markers []coordinator.Marker
	lastID  int64

	idFaults    *rand.Rand // source of allocation failures; if nil, producer IDs are always available
	level       int16      // level of transaction.version
	leaderEpoch int32
	tail        Tail
	synced      int                                         // number of batches
	isDeposed   bool                                        // another broker leads the partition, so no append succeeds
	onMarker    func(coordinator.Marker, []topic.Partition) // if not nil, it is called with mu held

	appendErrs       []error           // returned by the next appends, which write nothing; nil entries succeed
	markedPartitions []topic.Partition // of the latest marker
	markerGate       chan struct{}     // if not nil, markers are written only after it is closed
	syncGate         chan struct{}     // if not nil, syncs end only after it is closed
	loadGate         chan struct{}     // if not nil, loading starts only after it is closed
}

var partitions = []topic.Partition{{Topic: "b"}, {Topic: "a", Partition: 1}, {Topic: "a"}}

const markerDelay = 30 * time.Millisecond

func withHarness(t *testing.T, test func(*harness)) {
	bubble.Test(t, func(t *testing.T) { test(newHarness(t)) })
}

func newHarness(t *testing.T) *harness {
	h := &harness{t: t, level: 2}
	h.Coordinator = New(Options{
		Log: h, WriteMarkers: h.writeMarkers, Partitions: func() int32 { return 1 }, Level: h.currentLevel,
		Sync: h.sync, Tail: func(int32) Tail { return h.tail }, HasPartition: func(p topic.Partition) bool { return p.Topic != "deleted" },
		NewProducerID: h.newID, ReadsTags: func() bool { return true },
		MaxTimeout: time.Hour, Expiration: 24 * time.Hour, OverdueDelay: 5 * time.Second, ConcurrentWait: 100 * time.Millisecond, Logger: slog.New(slog.DiscardHandler),
	})
	t.Cleanup(h.Close)
	return h
}

func (h *harness) currentLevel() int16 {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.level
}

var errNoController = errors.New("no producer IDs available")

func (h *harness) newID(context.Context) (int64, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.idFaults != nil && h.idFaults.IntN(2) == 0 {
		return -1, errNoController
	}
	h.lastID++
	return h.lastID, nil
}

func (h *harness) Append(_ context.Context, _ topic.Partition, _ int32, batch []byte, _ coordinator.AppendOptions) (coordinator.Appended, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.isDeposed {
		return coordinator.Appended{}, errors.New("another broker leads the partition")
	}
	if len(h.appendErrs) > 0 {
		err := h.appendErrs[0]
		h.appendErrs = h.appendErrs[1:]
		if err != nil {
			return coordinator.Appended{}, err
		}
	}
	fault := -1
	if h.faults != nil {
		fault = h.faults.IntN(12)
	}
	if fault != 0 && fault != 1 {
		h.batches = append(h.batches, slices.Clone(batch))
	}
	return coordinator.Appended{}, map[int]error{0: errors.New("rejected"), 1: coordinator.ErrUncertain, 2: coordinator.ErrUncertain}[fault]
}

func (h *harness) sync(ctx context.Context, _ int32) error {
	if err := awaitGate(ctx, h.syncGate); err != nil {
		return err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.synced = len(h.batches)
	return nil
}

// failAppends sets the results of the next appends.
func (h *harness) failAppends(errs ...error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.appendErrs = errs
}

// awaitGate waits until gate is closed, unless it is nil.
func awaitGate(ctx context.Context, gate chan struct{}) error {
	if gate != nil {
		select {
		case <-gate:
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}

func (h *harness) AwaitCommitted(ctx context.Context, _ topic.Partition) error {
	return awaitGate(ctx, h.loadGate)
}

func (h *harness) Replay(_ context.Context, _ topic.Partition, visit func(record.Batch) error) (err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	var offset int64
	for _, b := range h.batches {
		b = slices.Clone(b)
		b.SetBaseOffset(offset)
		offset = b.LastOffset() + 1
		err = errors.Join(err, visit(b))
	}
	return err
}

func (h *harness) writeMarkers(ctx context.Context, m coordinator.Marker, partitions []topic.Partition) {
	if awaitGate(ctx, h.markerGate) != nil {
		return
	}
	select {
	case <-time.After(markerDelay):
		h.mu.Lock()
		defer h.mu.Unlock()
		h.markers, h.markedPartitions = append(h.markers, m), partitions
		if h.onMarker != nil {
			h.onMarker(m, partitions)
		}
	case <-ctx.Done():
	}
}

// markersAfter advances the clock by d, and returns the markers written since the previous call.
func (h *harness) markersAfter(d time.Duration) (list []coordinator.Marker) {
	time.Sleep(d)
	h.mu.Lock()
	defer h.mu.Unlock()
	list, h.markers = h.markers, nil
	return list
}

// begin loads a log in which producer 100 owns the transactional ID "x" with the given epoch.
func (h *harness) begin(epoch int16) Producer {
	x := deadTransaction("x")
	x.Producer, x.State = Producer{100, epoch}, Empty
	h.load(x)
	return x.Producer
}

// load appends x to the log and makes the coordinator load it.
func (h *harness) load(x Transaction) {
	x.TimeoutMs, x.updatedMs = cmp.Or(x.TimeoutMs, 60_000), time.Now().UnixMilli()
	h.store(x.record(2, true))
	h.Lead(0, 0)
}

// store appends a record to the log before the coordinator loads it.
func (h *harness) store(r coordinator.Record) {
	b := record.NewBuilder(record.BuilderOptions{})
	h.want(b.Append(record.Record{Key: r.Key, Value: r.Value}), nil)
	h.batches = append(h.batches, b.Build())
}

// logged returns the state and producer of every record in the log, such as "Ongoing 100/0".
func (h *harness) logged() (list []string) {
	synctest.Wait()
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, b := range h.batches {
		for r, err := range b.Records() {
			h.want(err, nil)
			x, err := parse(coordinator.Record{Key: r.Key, Value: r.Value})
			h.want(err, nil)
			list = append(list, summary(x))
		}
	}
	return list
}

func summary(x Transaction) string {
	return fmt.Sprintf("%v %d/%d", x.State, x.Producer.ID, x.Producer.Epoch)
}

func (h *harness) want(got, want any) {
	h.t.Helper()
	if !reflect.DeepEqual(got, want) {
		h.t.Fatalf("got %+v, want %+v", got, want)
	}
}

func valueOrError(v any, err error) any {
	if err != nil {
		return err
	}
	return v
}

func (h *harness) init(expected Producer) any {
	return valueOrError(h.Init(h.t.Context(), "x", expected, 60_000, creator))
}

func (h *harness) add(p Producer) error {
	return h.Add(h.t.Context(), &AddRequest{ID: "x", Producer: p, Partitions: partitions})[0]
}

func (h *harness) end(p Producer, commit bool, version int16) any {
	return valueOrError(h.End(h.t.Context(), &EndRequest{"x", p, commit, version}))
}

func (h *harness) state() any {
	x, err := h.Describe(h.t.Context(), "x")
	return valueOrError(x.State, err)
}

func TestInit(t *testing.T) {
	withHarness(t, func(h *harness) {
		p := h.begin(maxProducerEpoch - 3)
		h.want(valueOrError(h.Init(h.t.Context(), "", NoProducer, 1, creator)), ErrInvalidID)
		h.want(valueOrError(h.Init(h.t.Context(), "x", NoProducer, 3_600_001, creator)), ErrInvalidTimeout)
		h.want(h.add(p), nil)
		h.want(h.init(Producer{100, 7}), ErrFenced)
		h.want(h.state(), Ongoing)
		next := Producer{100, maxProducerEpoch - 1}
		h.want(h.init(NoProducer), next)
		h.want(h.markersAfter(0), []coordinator.Marker{{ProducerID: 100, ProducerEpoch: maxProducerEpoch - 2, TransactionVersion: 2}})
		h.want([]any{h.init(p), h.add(p), h.end(p, true, 0), h.end(p, false, 2)}, slices.Repeat([]any{ErrFenced}, 4))
		for _, want := range []Producer{{100, maxProducerEpoch}, {1, 0}, {1, 1}} {
			h.want([]any{h.init(next), h.init(next)}, []any{want, want})
			next = want
		}
	})
	withHarness(t, func(h *harness) {
		zombie := h.begin(maxProducerEpoch)
		h.want(h.init(NoProducer), Producer{1, 0})
		h.want(h.init(zombie), ErrFenced)
	})
}

func TestEnd(t *testing.T) {
	withHarness(t, func(h *harness) {
		p := h.begin(0)
		h.want([]any{h.end(p, true, 0), h.end(p, false, 0), h.end(p, true, 2)}, slices.Repeat([]any{ErrInvalidState}, 3))
		h.want(h.add(Producer{5, 0}), ErrOtherProducer)
		h.want(h.add(p), nil)
		h.want(h.Add(h.t.Context(), &AddRequest{ID: "x", Producer: p, Partitions: []topic.Partition{{Topic: "c"}, {Topic: "b"}}, VerifyOnly: true}), []error{ErrNotAdded, nil})
		h.want(h.end(p, true, 0), p)
		h.want(h.end(p, false, 0), ErrInvalidState)
		began := time.Now()
		h.want(h.add(p), nil)
		h.want(time.Since(began), markerDelay)
		h.want(h.end(p, false, 2), Producer{100, 1})
		h.want(h.end(p, true, 2), ErrFenced)
		h.want(h.end(Producer{100, 1}, false, 2), Producer{100, 2}) // abort without partitions
	})
}

func TestTimeoutAndExpiration(t *testing.T) {
	withHarness(t, func(h *harness) {
		p := h.begin(0)
		h.want(h.add(p), nil)
		h.want(len(h.markersAfter(30*time.Second)), 0)
		h.Lead(0, 4)
		h.want(len(h.markersAfter(30*time.Second)), 0)
		h.want(h.markersAfter(time.Second), []coordinator.Marker{{ProducerID: 100, ProducerEpoch: 1, CoordinatorEpoch: 4, TransactionVersion: 2}})
		h.want(h.end(p, true, 0), ErrFenced)
		h.want(h.init(p), Producer{100, 1})
		time.Sleep(23 * time.Hour)
		h.want(h.state(), Empty)
		time.Sleep(2 * time.Hour)
		h.want(h.state(), ErrUnknownID)
		h.Lead(0, 5)
		h.want(h.state(), ErrUnknownID)
	})
}

// The grace lets a producer whose writes have timed out with its transaction abort it first.
func TestAbortWaitsForTheGrace(t *testing.T) {
	withHarness(t, func(h *harness) {
		h.o.AbortGrace = 5 * time.Second
		p := h.begin(0)
		h.want(h.add(p), nil)
		h.want(len(h.markersAfter(64*time.Second)), 0)
		h.want(len(h.markersAfter(2*time.Second)), 1)
	})
}

func TestOverdueWhenLoaded(t *testing.T) {
	withHarness(t, func(h *harness) {
		h.want(h.add(h.begin(0)), nil)
		h.Resign(0, 1)
		time.Sleep(time.Hour)
		h.Lead(0, 4)
		h.want(len(h.markersAfter(4*time.Second)), 0)
		h.want(len(h.markersAfter(2*time.Second)), 1)
	})
}

func FuzzRecord(f *testing.F) {
	for level := range int16(2) {
		r := deadTransaction("x").withPartitions(partitions, 2, 5).record(level, false)
		f.Add(r.Key, r.Value)
	}
	f.Fuzz(func(t *testing.T, key, value []byte) {
		x, err := parse(coordinator.Record{Key: key, Value: value})
		if err != nil || x.State == Dead {
			return
		}
		if retry, err := parse(x.record(2, true)); err != nil || !reflect.DeepEqual(retry, x) {
			t.Fatalf("encoding and decoding %+v yields %+v, %v", x, retry, err)
		}
	})
}
