package share

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/coordinator/sharestate"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/purgatory"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/logtest"
	"github.com/gregor-kafka/gregor/internal/tier/reader"
	"github.com/gregor-kafka/gregor/vfs"
)

const lockDuration = 30 * time.Second

var testID = ID{TopicID: uuid.UUID{1}}

// A testSource is a replica with a real log.
type testSource struct {
	log     *commitlog.Log
	epoch   atomic.Int32 // negative while another broker leads
	readers purgatory.List
	stats   replica.TopicStats
	calls   atomic.Int64 // of LeaderLog, which every attempt to fetch calls
}

func (s *testSource) ID() topic.Partition                { return topic.Partition{Topic: "t"} }
func (s *testSource) Stats() *replica.TopicStats         { return &s.stats }
func (s *testSource) WatchReads(op *purgatory.Operation) { op.Watch(&s.readers) }
func (s *testSource) AwaitOffsets(context.Context)       {}

func (s *testSource) LeaderLog() (*commitlog.Log, int32, error) {
	s.calls.Add(1)
	if epoch := s.epoch.Load(); epoch >= 0 {
		return s.log, epoch, nil
	}
	return nil, 0, replica.ErrNotLeaderOrFollower
}

func (s *testSource) Read(log *commitlog.Log, q reader.Query) (commitlog.ReadResult, error) {
	return log.Read(q.Offset, q.MaxBytes, q.Isolation, q.First)
}

func (s *testSource) LookupContext(_ context.Context, q replica.Lookup) (segment.TimestampOffset, error) {
	found, ok, err := s.log.Lookup(commitlog.LookupRequest{Timestamp: q.Timestamp})
	if !ok {
		found.Offset = -1
	}
	return found, err
}

// A testStore is the share coordinator and the dead letter topic of one share partition.
type testStore struct {
	mu       sync.Mutex
	epoch    int32
	start    int64
	complete int32
	records  map[int64]sharestate.Batch
	writes   int
	err      error
	lateErr  error         // is returned by writes after they have been applied
	hold     chan struct{} // if not nil, writes wait until it is closed

	letters     []string
	holdLetters chan struct{}
	refused     map[int64]bool // the first offsets of the letters that the topic rejects
}

func (s *testStore) with(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

func await(ctx context.Context, hold chan struct{}) error {
	if hold == nil {
		return nil
	}
	select {
	case <-hold:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s *testStore) Summary(ctx context.Context, k sharestate.Key) (sharestate.State, error) {
	return s.Read(ctx, k, 0)
}

func (s *testStore) Read(context.Context, sharestate.Key, int32) (sharestate.State, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	state := sharestate.State{StateEpoch: s.epoch, StartOffset: s.start}
	for _, offset := range slices.Sorted(maps.Keys(s.records)) {
		state.Batches = append(state.Batches, s.records[offset])
	}
	return state, s.err
}

func (s *testStore) Initialize(_ context.Context, _ sharestate.Key, epoch int32, start int64) error {
	s.with(func() { s.epoch, s.start, s.records = epoch, start, map[int64]sharestate.Batch{} })
	return nil
}

func (s *testStore) Write(ctx context.Context, _ sharestate.Key, change sharestate.State) error {
	var hold chan struct{}
	s.with(func() { hold = s.hold })
	if err := await(ctx, hold); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.writes++
	if s.err != nil {
		return s.err
	}
	if change.StateEpoch < s.epoch {
		return sharestate.ErrFencedStateEpoch
	}
	s.start, s.complete = max(s.start, change.StartOffset), change.DeliveryCompleteCount
	for _, b := range change.Batches {
		for o := b.First; o <= b.Last; o++ {
			if old, ok := s.records[o]; !ok || b.DeliveryCount > old.DeliveryCount || b.DeliveryCount == old.DeliveryCount && b.State > old.State {
				s.records[o] = sharestate.Batch{First: o, Last: o, State: b.State, DeliveryCount: b.DeliveryCount}
			}
		}
	}
	maps.DeleteFunc(s.records, func(o int64, _ sharestate.Batch) bool { return o < s.start })
	return s.lateErr
}

type testLetters struct{ h *harness }

func (l testLetters) Enabled(string) bool { return l.h.settings.Load().DeadLetterTopic != "" }

func (l testLetters) Groups() []string { return []string{"g"} }

func (l testLetters) Write(ctx context.Context, q LetterQueue) {
	s := &l.h.store
	for letters := q.Due(); len(letters) > 0; letters = q.Due() {
		var hold chan struct{}
		s.with(func() { hold = s.holdLetters })
		if await(ctx, hold) != nil {
			return
		}
		var written []DeadLetter
		s.with(func() {
			written = slices.DeleteFunc(slices.Clone(letters), func(d DeadLetter) bool { return s.refused[d.First] })
			for _, d := range written {
				s.letters = append(s.letters, fmt.Sprintf("%d-%d#%d rejected=%t", d.First, d.Last, d.DeliveryCount, d.Cause == Rejected))
			}
		})
		stuck := len(written) < len(letters)
		q.Finish(rangesOf(written), stuck)
		if stuck && backoff.Sleep(ctx, time.Second) != nil {
			return
		}
	}
}

// A harness runs a Manager with one partition, on virtual time.
type harness struct {
	*Manager
	t        *testing.T
	source   testSource
	store    testStore
	image    atomic.Pointer[metadata.Image]
	settings atomic.Pointer[Settings]
}

func run(t *testing.T, test func(h *harness)) {
	t.Helper()
	bubble.Test(t, func(t *testing.T) {
		h, logger := &harness{t: t}, slog.New(slog.DiscardHandler)
		var err error
		h.source.log, err = commitlog.Open(commitlog.Options{
			FS: vfs.NewMem(), Dir: "t-0", Partition: h.source.ID(), TopicID: testID.TopicID, Config: commitlog.DefaultConfig(), Now: time.Now, Logger: logger,
		})
		h.must(err)
		defer h.source.log.Close()
		h.store.start, h.store.records = -1, map[int64]sharestate.Batch{}
		h.settings.Store(&Settings{LockDuration: lockDuration, DeliveryCountLimit: 5, MaxRecordLocks: 100, Renew: true, Reset: config.OffsetReset{Earliest: true}})
		h.configure(func(*Settings) {})
		h.Manager = NewManager(Options{
			States: &h.store, DeadLetters: testLetters{h}, Metadata: h.image.Load, MaxSessions: 200, Now: time.Now, Logger: logger,
			Settings: func(*metadata.Image, string) Settings { return *h.settings.Load() },
			Source: func(id ID) (Source, error) {
				if id != testID {
					return nil, replica.ErrUnknownTopicID
				}
				return &h.source, nil
			},
		})
		defer h.Close()
		test(h)
	})
}

func (h *harness) must(err error) {
	h.t.Helper()
	if err != nil {
		h.t.Fatal(err)
	}
}

func (h *harness) configure(change func(*Settings)) {
	s := *h.settings.Load()
	change(&s)
	h.settings.Store(&s)
	h.image.Store(metadata.NewImage(""))
}

func (h *harness) enableCompaction() {
	c := commitlog.DefaultConfig()
	c.Compact = true
	h.source.log.SetConfig(c)
}

// lead changes the leader epoch, or ends the leadership if epoch is negative.
func (h *harness) lead(epoch int32) {
	h.source.epoch.Store(epoch)
	h.source.readers.WakeAll()
	synctest.Wait()
}

// write appends a batch at its own base offset, which may leave a gap.
func (h *harness) write(batch []byte) {
	h.t.Helper()
	record.Batch(batch).SetLeaderEpoch(0)
	_, err := h.source.log.AppendAsFollower(batch, 0)
	h.must(err)
	h.source.log.IncrementHighWatermark(h.end())
	h.source.readers.WakeAll()
}

func (h *harness) end() int64 { return h.source.log.Offsets().End }

func (h *harness) batch(o record.BuilderOptions, n int) []byte {
	records := make([]record.Record, n)
	for i := range records {
		records[i] = record.Record{Offset: o.BaseOffset + int64(i), Timestamp: time.Now().UnixMilli(), Value: []byte("value")}
	}
	return logtest.Batch(h.t, o, records...)
}

// produce appends one batch of each size.
func (h *harness) produce(sizes ...int) {
	h.t.Helper()
	for _, n := range sizes {
		h.write(h.batch(record.BuilderOptions{BaseOffset: h.end()}, n))
	}
}

// A consumer is a member with a session.
type consumer struct {
	*Session
	h          *harness
	disconnect func()
}

func (h *harness) join(member string) *consumer {
	h.t.Helper()
	conn, disconnect := context.WithCancel(h.t.Context())
	s, err := h.Open(conn, "g", Member{ID: member, ClientID: "client", ClientHost: "/host"}, []ID{testID})
	h.must(err)
	return &consumer{s, h, func() { disconnect(); synctest.Wait() }}
}

// try fetches, and checks that the returned batches contain the acquired records and start and end with some. By default
// it waits for a millisecond, which is enough to load the partition.
func (c *consumer) try(f Fetch) ([]Range, error) {
	if f.MaxWait == 0 {
		f.MaxWait = time.Millisecond
	}
	if f.MaxBytes == 0 {
		f.MaxBytes = 1 << 20
	}
	if err := c.Fetch(c.h.t.Context(), &f); err != nil {
		return nil, err
	}
	if len(f.Parts) == 0 {
		return nil, nil
	}
	p := &f.Parts[0]
	defer p.Records.Release()
	var batches []segment.BatchHeader
	err := segment.SliceHeaders(p.Records, func(h segment.BatchHeader) bool { batches = append(batches, h); return true })
	if n := len(batches) - 1; n >= 0 || len(p.Acquired) > 0 {
		first, last := p.Acquired[0].First, p.Acquired[len(p.Acquired)-1].Last
		if first < batches[0].First || first > batches[0].Last || last < batches[n].First || last > batches[n].Last {
			c.h.t.Errorf("acquired %v, but the batches have offsets %d to %d", p.Acquired, batches[0].First, batches[n].Last)
		}
	}
	p.Report()
	return p.Acquired, errors.Join(p.Err, err)
}

func format(ranges []Range) string {
	var list []string
	for _, r := range ranges {
		list = append(list, fmt.Sprintf("%d-%d#%d", r.First, r.Last, r.DeliveryCount))
	}
	return strings.Join(list, " ")
}

func (c *consumer) expect(f Fetch, want string) {
	c.h.t.Helper()
	if got, err := c.try(f); err != nil || format(got) != want {
		c.h.t.Fatalf("%s acquired %q, %v; want %q", c.member.ID, format(got), err, want)
	}
}

// gets fetches as many records as possible.
func (c *consumer) gets(want string) {
	c.h.t.Helper()
	c.expect(Fetch{MaxRecords: 500}, want)
}

// start fetches in the background.
func (c *consumer) start(f Fetch) <-chan string {
	result := make(chan string, 1)
	go func() {
		ranges, err := c.try(f)
		if err != nil {
			result <- err.Error()
		} else {
			result <- format(ranges)
		}
	}()
	synctest.Wait()
	return result
}

func ack(first, last int64, types ...byte) Ack { return Ack{first, last, types} }

func (c *consumer) acknowledge(acks ...Ack) error {
	list := []Acknowledgement{{ID: testID, Acks: acks, Err: CheckAcks(acks, true)}}
	c.Acknowledge(c.h.t.Context(), list)
	return list[0].Err
}

// acks acknowledges, and expects an error that matches want.
func (c *consumer) acks(want error, acks ...Ack) {
	c.h.t.Helper()
	if err := c.acknowledge(acks...); !errors.Is(err, want) {
		c.h.t.Fatalf("%s acknowledged %v: got %v, want %v", c.member.ID, acks, err, want)
	}
	synctest.Wait()
}

func (h *harness) wantStart(want int64) {
	h.t.Helper()
	synctest.Wait()
	if s, _ := h.store.Read(h.t.Context(), sharestate.Key{}, 0); s.StartOffset != want {
		h.t.Fatalf("the stored start offset is %d, want %d", s.StartOffset, want)
	}
}

func sleep(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}
