package tier

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/support/random"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/logtest"
	"github.com/gregor-kafka/gregor/internal/tier/catalog"
	"github.com/gregor-kafka/gregor/internal/tier/owner"
	"github.com/gregor-kafka/gregor/vfs"
)

const (
	round = 30 * time.Second
	grace = 20 * round
)

// A world is a store and a catalog that the nodes of a test share. It has one topic, t.
type world struct {
	*testing.T
	store   *storetest.Store
	catalog *catalog.Catalog
	id      remote.Partition
	image   atomic.Pointer[metadata.Image]
	logged  lockedBuffer
}

type lockedBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (b *lockedBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.Write(p)
}

func (b *lockedBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.String()
}

func run(t *testing.T, test func(*world)) {
	bubble.Test(t, func(t *testing.T) {
		w := &world{T: t, store: storetest.New(), catalog: catalog.NewMemory(), id: remote.Partition{Topic: "t", TopicID: uuid.UUID{1, 2, 3}}}
		img, _, err := metadata.NewImage("").Apply([]metadata.Record{&metadata.TopicRecord{Name: "t", TopicID: w.id.TopicID}}, 0, 0)
		w.must(err)
		w.image.Store(img)
		test(w)
	})
}

func (w *world) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func (w *world) want(what string, got, want any) {
	w.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		w.Fatalf("%s: got %v, want %v\n%s", what, got, want, &w.logged)
	}
}

func (w *world) wantText(what, got, part string) {
	w.Helper()
	if !strings.Contains(got, part) {
		w.Fatalf("%s: got %q, want %q in it", what, got, part)
	}
}

// pass lets virtual time pass, and waits until nothing is left to do.
func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// wantSegments checks the catalog's ranges, with ? for a started copy and ! for a started deletion. If all segments are
// finished, it also checks that the store has their objects and no others.
func (w *world) wantSegments(want string) {
	w.Helper()
	view, err := w.catalog.Partition(w.id)
	w.must(err)
	var got []string
	for s := range view.All() {
		got = append(got, fmt.Sprintf("%d-%d%s", s.Start, s.End, map[remote.State]string{remote.CopyStarted: "?", remote.DeleteStarted: "!"}[s.State]))
	}
	w.want("segments", strings.Join(got, " "), want)
	if !strings.ContainsAny(want, "?!") {
		w.want("objects", len(w.store.Keys("own/t-")), 3*len(got))
	}
}

// A node is a broker with a replica of t-0. It implements Cluster and Replica.
type node struct {
	*world
	*Manager
	nodeID   int32
	log      *commitlog.Log
	disk     *vfs.Mem
	settings Settings
	storage  *remote.Storage

	leaderEpoch    atomic.Int32 // -1 for a follower
	followerStart  atomic.Int64 // if not negative, the log start offset of a follower that lags
	gone, stale    atomic.Bool
	clockAhead     atomic.Bool
	recordsRemoval atomic.Bool // the metadata log does
	waits          atomic.Bool // see Replica.AwaitsTier
}

// node starts a follower whose topic has no retention limits, except local.retention.bytes=0.
func (w *world) node(id int32, change ...func(*Settings)) *node {
	n := &node{world: w, nodeID: id, disk: vfs.NewMem()}
	n.settings = Settings{Interval: round, FirstRetry: time.Second, LongestRetry: round, CustomMetadataMax: 128, Copiers: 2, Deleters: 2, Trackers: 2}
	for _, f := range change {
		f(&n.settings)
	}
	n.leaderEpoch.Store(-1)
	n.followerStart.Store(-1)
	c := commitlog.DefaultConfig()
	c.Tiered, c.RetentionMs, c.LocalRetentionBytes, c.SegmentIndexBytes = true, -1, 0, 1024
	w.must(vfs.MkdirAll(n.disk, "/data", 0o755))
	n.openLog(commitlog.Options{Config: c})
	n.start()
	w.Cleanup(func() {
		n.stop()
		w.must(n.log.Close())
	})
	return n
}

func (n *node) openLog(o commitlog.Options) {
	o.FS, o.Dir, o.Partition, o.TopicID = n.disk, "/data/t-0", n.ID(), n.id.TopicID
	o.Now, o.Logger = time.Now, slog.New(slog.DiscardHandler)
	var err error
	n.log, err = commitlog.Open(o)
	n.must(err)
}

func (n *node) start() {
	store := NewStore(n.store)
	var err error
	n.storage, err = remote.New(store, remote.Options{Prefix: "own/", ChunkSize: 4096})
	n.must(err)
	n.Manager = New(Options{
		NodeID: n.nodeID, Cluster: n, Gate: openGate{store}, Catalog: n.catalog, Storage: n.storage, Store: store, URL: "s3://b/own/", ProbeKey: fmt.Sprint("own/probe", n.nodeID),
		Settings: n.settings, Now: time.Now, Random: random.Host("ids"), Logger: slog.New(slog.NewTextHandler(&n.logged, &slog.HandlerOptions{Level: slog.LevelWarn})),
	})
	n.Start()
	synctest.Wait()
}

// An openGate permits everything. The tests in clustertest use the real gate.
type openGate struct{ store *Store }

func (g openGate) Store() objectstore.Store          { return g.store }
func (openGate) Permits(owner.Access) error          { return nil }
func (openGate) CheckDeletion(context.Context) error { return nil }
func (openGate) Place() int                          { return 0 }
func (openGate) Uploaded(remote.Segment)             {}
func (openGate) Hurry()                              {}
func (openGate) Problems() []problem.Problem         { return nil }

func (n *node) stop() {
	n.Manager.Close()
	n.storage.Close()
}

func (n *node) ID() topic.Partition          { return topic.Partition{Topic: "t"} }
func (n *node) TopicID() uuid.UUID           { return n.id.TopicID }
func (n *node) Log() (*commitlog.Log, error) { return n.log, nil }
func (n *node) Image() *metadata.Image       { return n.image.Load() }
func (n *node) Current() bool                { return !n.stale.Load() }

func (n *node) LeaderEpoch() (int32, bool) {
	epoch := n.leaderEpoch.Load()
	return epoch, epoch >= 0
}

func (n *node) AdvanceLogStart(_ int32, offset int64) (int64, error) {
	err := n.log.IncrementLogStart(offset)
	if lagging := n.followerStart.Load(); lagging >= 0 {
		return lagging, err
	}
	return n.log.Offsets().LogStart, err
}

func (n *node) LostLog() bool { return n.waits.Load() }

func (n *node) AwaitsTier() (bool, bool) { return n.waits.Load(), n.waits.Load() }

func (n *node) Resume(_ int32, c *commitlog.Continuation) error {
	defer n.waits.Store(false)
	if c == nil {
		return nil
	}
	return n.log.RestartAfter(c.RemoteState)
}

func (n *node) Replica(id topic.Partition) Replica {
	if n.gone.Load() || id != n.ID() {
		return nil
	}
	return n
}

func (n *node) Replicas(f func(Replica)) {
	if !n.gone.Load() {
		f(n)
	}
}

func (n *node) RemovedTopics(map[uuid.UUID]bool) (map[uuid.UUID]bool, error) {
	return map[uuid.UUID]bool{n.id.TopicID: n.recordsRemoval.Load()}, nil
}

// lead makes the node the leader in an epoch, or a follower for -1.
func (n *node) lead(epoch int32) *node {
	n.leaderEpoch.Store(epoch)
	n.Changed(n.ID())
	synctest.Wait()
	return n
}

func (n *node) configure(change func(*commitlog.Config)) {
	c := n.log.Config()
	change(&c)
	n.log.SetConfig(c)
	n.Changed(n.ID())
	synctest.Wait()
}

// append writes count batches of one record, which all have the same size.
func (n *node) append(epoch int32, count int) {
	for range count {
		b := logtest.Batch(n.T, record.BuilderOptions{}, record.Record{Timestamp: time.Now().UnixMilli(), Value: make([]byte, 30)})
		_, err := n.log.AppendAsLeader(b, epoch, commitlog.AppendOptions{Origin: record.Client, Commits: true})
		n.must(err)
	}
}

// batchSize is the size of the batches that append writes.
const batchSize = 98

// write appends and rolls one segment for each count.
func (n *node) write(epoch int32, counts ...int) {
	for _, count := range counts {
		n.append(epoch, count)
		n.must(n.log.Roll())
	}
	synctest.Wait()
}

// dropLocal runs local retention.
func (n *node) dropLocal() {
	_, err := n.log.DeleteOldSegments(hold.Unchecked(), time.Now())
	n.must(err)
	synctest.Wait()
}

// wantOffsets checks the log start, the local start and the tiered end.
func (n *node) wantOffsets(want ...int64) {
	n.Helper()
	o := n.log.Offsets()
	n.want("log start, local start, tiered end", []int64{o.LogStart, o.LocalStart(), n.log.TieredEnd()}, want)
}

func (n *node) status() PartitionStatus { return n.Status("t").Partitions[0] }

// deleteTopic removes t from the metadata. The given nodes see the deletion, and the first of them was the leader.
func (w *world) deleteTopic(seenBy ...*node) {
	w.image.Store(metadata.NewImage(""))
	for _, n := range seenBy {
		n.TopicDeleted(&metadata.Topic{Name: "t", ID: w.id.TopicID, Partitions: []*metadata.Partition{{Leader: 1}}})
		n.gone.Store(true)
		n.Changed(n.ID())
	}
	synctest.Wait()
}

// failOn makes the requests of one kind fail for keys that contain part.
func (w *world) failOn(op storetest.Op, part string, f storetest.Fault) {
	w.store.SetHook(func(r storetest.Request) storetest.Fault {
		if r.Op == op && strings.Contains(r.Key, part) {
			return f
		}
		return storetest.Fault{}
	})
}

func (n *node) Holds() hold.Gate {
	return func(code problem.Code, _ string) bool {
		return n.stale.Load() || code == problem.ClockAhead && n.clockAhead.Load()
	}
}
