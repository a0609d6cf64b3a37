package catalog

import (
	"bytes"
	"context"
	"encoding/binary"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/vfs"
)

func orders(index int32) remote.Partition {
	return remote.Partition{Topic: "orders", TopicID: uuid.UUID{1}, Index: index}
}

// epochs takes pairs of leader epoch and start offset.
func epochs(pairs ...int64) (list []checkpoint.EpochEntry) {
	for pair := range slices.Chunk(pairs, 2) {
		list = append(list, checkpoint.EpochEntry{Epoch: int32(pair[0]), StartOffset: pair[1]})
	}
	return list
}

// segmentOf returns a segment of orders-0 whose ID depends only on n. Without pairs it has leader epoch 0.
func segmentOf(n int, start, end int64, pairs ...int64) remote.Segment {
	if pairs == nil {
		pairs = []int64{0, start}
	}
	s := remote.Segment{Partition: orders(0), Start: start, End: end, MaxTimestamp: end, Size: 100, Epochs: epochs(pairs...)}
	binary.BigEndian.PutUint64(s.ID[:], uint64(n)*0x9e3779b97f4a7c15)
	return s
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func viewOf(t testing.TB, c *Catalog, p remote.Partition) *View {
	t.Helper()
	v, err := c.Await(t.Context(), p)
	must(t, err)
	return v
}

// A fakeLog is a Log in memory that several catalogs can share.
type fakeLog struct {
	mu         sync.Mutex
	topic      Topic
	partitions []fakePartition
	create     int           // the partition count for Create
	changed    chan struct{} // closed by change
	appended   chan struct{} // closed by change and Append
	fetchErr   error
	appendErrs []error // returned by the next appends, which succeed nevertheless
	fetched    int     // batches
}

type fakePartition struct {
	batches    []record.Batch
	start, end int64
}

func newFakeLog(partitions int) *fakeLog {
	return &fakeLog{create: partitions, changed: make(chan struct{}), appended: make(chan struct{})}
}

func (l *fakeLog) change(f func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.topic.Leaders = slices.Clone(l.topic.Leaders)
	f()
	close(l.changed)
	close(l.appended)
	l.changed, l.appended = make(chan struct{}), make(chan struct{})
}

// elect moves all partitions to a leader.
func (l *fakeLog) elect(id int32) {
	for i, before := range l.topic.Leaders {
		l.topic.Leaders[i] = Leader{id, before.Epoch + 1}
	}
}

func (l *fakeLog) Topic() (Topic, <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.topic, l.changed
}

func (l *fakeLog) Create(context.Context) error {
	l.change(func() {
		if len(l.topic.Leaders) == 0 {
			l.topic, l.partitions = Topic{ID: uuid.New()}, make([]fakePartition, l.create)
			for i := range int32(l.create) {
				l.topic.Leaders = append(l.topic.Leaders, Leader{ID: i % 2})
			}
		}
	})
	return nil
}

func (l *fakeLog) Append(_ context.Context, _ uuid.UUID, _, partition int32, batch []byte) (base int64, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	p, b := &l.partitions[partition], record.Batch(batch)
	b.SetBaseOffset(p.end)
	b.SetLeaderEpoch(l.topic.Leaders[partition].Epoch)
	p.batches, p.end = append(p.batches, b), b.NextOffset()
	close(l.appended)
	l.appended = make(chan struct{})
	if len(l.appendErrs) > 0 {
		err, l.appendErrs = l.appendErrs[0], l.appendErrs[1:]
	}
	return b.BaseOffset(), err
}

// put appends values as another client would.
func (l *fakeLog) put(t testing.TB, partition int32, values ...[]byte) {
	b := record.NewBuilder(record.BuilderOptions{})
	for i, value := range values {
		must(t, b.Append(record.Record{Offset: int64(i), Value: value}))
	}
	_, err := l.Append(t.Context(), uuid.Zero, 0, partition, b.Build())
	must(t, err)
}

func (l *fakeLog) each(queries []Query, f func(*Query, *fakePartition)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := range queries {
		q := &queries[i]
		q.Err = errNoLeader
		if len(l.topic.Leaders) > 0 && l.topic.Leaders[q.Partition].Epoch == q.LeaderEpoch {
			q.Err = nil
			f(q, &l.partitions[q.Partition])
		}
	}
}

func (l *fakeLog) Starts(_ context.Context, _ int32, queries []Query) {
	l.each(queries, func(q *Query, p *fakePartition) { q.Offset = p.start })
}

func (l *fakeLog) Ends(_ context.Context, _ int32, queries []Query) {
	l.each(queries, func(q *Query, p *fakePartition) { q.Offset = p.end })
}

func (l *fakeLog) Fetch(ctx context.Context, _ uuid.UUID, _ int32, queries []Query, wait time.Duration) {
	l.mu.Lock()
	appended := l.appended
	l.mu.Unlock()
	l.each(queries, func(q *Query, p *fakePartition) {
		i, _ := slices.BinarySearchFunc(p.batches, q.Offset, func(b record.Batch, offset int64) int { return int(b.LastOffset() - offset) })
		for q.Err = l.fetchErr; q.Err == nil && i < len(p.batches) && len(q.Batches) < 1<<20; i++ {
			q.Batches = append(q.Batches, p.batches[i]...)
			l.fetched++
		}
	})
	if !slices.ContainsFunc(queries, func(q Query) bool { return q.Err != nil || q.Batches != nil }) {
		select {
		case <-appended:
		case <-time.After(wait):
		case <-ctx.Done():
		}
	}
}

// A running catalog has a log that is complete after stop.
type running struct {
	*Catalog
	stop   func()
	logged bytes.Buffer
}

// run starts a catalog. It has no snapshot if fsys is nil.
func run(t testing.TB, l *fakeLog, partitions int, fsys vfs.FS) *running {
	r := new(running)
	o := Options{Log: l, Partitions: partitions, Now: time.Now, Logger: slog.New(slog.NewTextHandler(&r.logged, nil)), FS: fsys}
	if fsys != nil {
		o.Snapshot = "/" + SnapshotFile
	}
	r.Catalog = New(o)
	ctx, cancel := context.WithCancel(t.Context())
	var done sync.WaitGroup
	done.Go(func() { r.Run(ctx) })
	r.stop = func() { cancel(); done.Wait() }
	return r
}
