package owner

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/metatest"
	"github.com/gregor-kafka/gregor/internal/tier/backup"
	"github.com/gregor-kafka/gregor/internal/tier/catalog"
)

// The tests are about broker 1 of a cluster whose metadata log ends at offset 100, in epoch 2.
const (
	tierURL    = "mem://tier"
	tierPrefix = "p/"

	// The broker epochs of the registered processes, and of their predecessors.
	latest, former = 60, 5
)

var (
	ours, theirs = Identity{"ours", uuid.UUID{0xa}}, Identity{"theirs", uuid.UUID{0xb}}

	earlier  = pointAt(50, 1, 1)
	current  = pointAt(100, 2, 2)
	ahead    = pointAt(101, 2, 2)
	ofACopy  = pointAt(100, 2, 3) // after another election in the same epoch
	ownEntry = sessionOf(1, latest)
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func pointAt(offset int64, epoch int32, stamp uint32) metalog.Point {
	return metalog.Point{Offset: offset, Epoch: epoch, Stamp: stamp}
}

func sessionOf(node int32, epoch int64) session {
	return session{ours.Generation, node, epoch, uuid.UUID{byte(node), byte(epoch)}}
}

func registration(node int32) *metadata.RegisterBrokerRecord {
	return &metadata.RegisterBrokerRecord{
		BrokerID: node, BrokerEpoch: latest, IncarnationID: sessionOf(node, latest).incarnation, Features: []metadata.BrokerFeature{Announce()},
	}
}

func (f *Facts) apply(records ...metadata.Record) {
	img, _, err := f.Image.Apply(records, f.LogEnd.Offset-1, f.LogEnd.Epoch)
	f.Image = must(img, err)
}

// factsWith returns the Facts of a member of a cluster that has a tier, topic-1 and further brokers.
func factsWith(brokers ...int32) *Facts {
	f := &Facts{
		Image: metadata.NewImage("c"), LogEnd: current.OffsetAndEpoch, Member: true,
		Ancestry: metalog.Ancestry{{Epoch: 1, Stamp: 1}, {Epoch: 2, Offset: 50, Stamp: 2}},
	}
	f.apply(append(metatest.TopicRecords(1), &metadata.TopicRecord{Name: topic.RemoteLogMetadata, TopicID: ours.Generation}, &metadata.ConfigRecord{
		ResourceType: metadata.ResourceBroker, ResourceName: extension.HistoryIDBroker, Name: extension.HistoryIDKey, Value: new(`{"id":"ours"}`),
	})...)
	for _, id := range append(brokers, 1) {
		f.apply(registration(id))
	}
	return f
}

func peerOf(node int32, epoch int64, r role, seen metalog.Point) *peer {
	return &peer{session: sessionOf(node, epoch), Role: r, Sequence: 1, Metadata: seen, URL: tierURL}
}

// crashed returns the predecessor of broker 1's process. It may still be running, if this cluster is a copy.
func crashed() *peer { return peerOf(1, former, roleOwner, earlier) }

func (p *peer) with(change func(*peer)) *peer {
	change(p)
	return p
}

func (p *peer) stopped() *peer { return p.with(func(p *peer) { p.Stopped = true }) }

// describe returns the cause of a freeze, "" for nil, or "failure" for another error.
func describe(err error) string {
	if _, isFreeze := err.(*freeze); !isFreeze {
		return map[bool]string{true: "failure"}[err != nil]
	}
	return map[cause]string{
		unverified: "unverified", alone: "alone", wrongPlace: "wrongPlace", replaced: "replaced", diverged: "diverged", lagging: "lagging",
		occupied: "occupied", wrongKey: "wrongKey", misconfigured: "misconfigured", unwritable: "unwritable", deletesOnly: "deletesOnly",
	}[causeOf(err)]
}

func wantResult(t *testing.T, name string, err error, want string) {
	t.Helper()
	if got := describe(err); got != want {
		t.Errorf("%s: got %q (%v), want %q", name, got, err, want)
	}
}

// A broker is the Cluster and the Listener of a Gate on a store in memory.
type broker struct {
	Options
	t     *testing.T
	store *storetest.Store
	gate  *Gate
	stop  func()

	facts            atomic.Pointer[Facts]
	hasTier, rival   atomic.Bool
	outOfSync        atomic.Bool // its replica of the catalog
	confirms         atomic.Bool // the active controller responds to CatchUp
	opened, failures atomic.Int32
	output           strings.Builder
}

func (b *broker) Facts() Facts                      { return *b.facts.Load() }
func (b *broker) SyncCatalog(remote.Partition) bool { return !b.outOfSync.Load() }
func (b *broker) RememberTier(Identity)             { b.hasTier.Store(true) }
func (b *broker) RemembersTier(Identity) bool       { return b.hasTier.Load() }
func (b *broker) RememberRival(rival bool)          { b.rival.Store(rival) }
func (b *broker) RemembersRival() bool              { return b.rival.Load() }
func (b *broker) GateOpened()                       { b.opened.Add(1) }
func (b *broker) StoreFailed()                      { b.failures.Add(1) }

// run calls test in a bubble, with the only broker of a cluster and an empty store. The Gate has not started.
func run(t *testing.T, name string, test func(*testing.T, *broker)) {
	t.Run(name, func(t *testing.T) {
		bubble.Test(t, func(t *testing.T) {
			b := &broker{t: t, store: storetest.New(), stop: func() {}}
			b.Options = Options{NodeID: 1, Cluster: b, Catalog: catalog.NewMemory(), URL: tierURL, Logger: slog.New(slog.NewTextHandler(&b.output, nil))}
			b.open(remote.Options{Layout: remote.Local})
			b.facts.Store(factsWith())
			defer func() { b.stop() }()
			test(t, b)
		})
	})
}

func (b *broker) open(o remote.Options) {
	o.Prefix = tierPrefix
	b.Storage = must(remote.New(b.store, o))
	b.t.Cleanup(b.Storage.Close)
}

func (b *broker) start() {
	b.gate = NewGate(b.Options)
	ctx, cancel := context.WithCancel(context.Background())
	go b.gate.Run(ctx, b)
	b.stop = func() {
		cancel()
		<-b.gate.ended
	}
	synctest.Wait()
}

// newRunner returns the state of a Gate that does not run, and whose broker has joined the tier as an owner.
func (b *broker) newRunner() *runner {
	b.gate = NewGate(b.Options)
	return &runner{Gate: b.gate, listener: b, v: verifier{
		o: &b.Options, bucket: b.gate.bucket, facts: b.Facts(), self: ownEntry, own: presence{Role: roleOwner}, joined: true, listed: new(listing),
	}}
}

func (b *broker) change(change func(*Facts)) {
	f := b.Facts()
	change(&f)
	b.facts.Store(&f)
}

func (b *broker) setMember(member bool) { b.change(func(f *Facts) { f.Member = member }) }

// after lets time pass, and then requires that the broker is an "owner", a "candidate", or frozen for a cause.
func (b *broker) after(d time.Duration, want string) {
	b.t.Helper()
	time.Sleep(d)
	synctest.Wait()
	got := describe(b.gate.Permits(Upload))
	if got == "" {
		got = map[bool]string{true: "owner", false: "candidate"}[b.gate.Permits(Destroy) == nil]
	}
	if got != want {
		b.t.Fatalf("got %s (%v), want %s", got, b.gate.Permits(Destroy), want)
	}
}

// recheck makes the Gate check the tier, and requires a result as after does.
func (b *broker) recheck(want string) {
	b.t.Helper()
	b.gate.Hurry()
	b.after(0, want)
}

func keyOf(name string) string { return tierPrefix + Directory + name }

func (b *broker) has(name string) bool {
	_, found := b.store.Bytes(keyOf(name))
	return found
}

func (b *broker) mark(names ...string) {
	for _, name := range names {
		b.store.Set(keyOf(name), nil)
	}
}

// put stores the cluster's identity and some presences.
func (b *broker) put(peers ...*peer) {
	for _, p := range peers {
		if !b.has(ours.name()) {
			b.mark(ours.name())
		}
		b.store.Set(keyOf(p.name()), p.encode())
	}
}

// own returns the broker's stored presence.
func (b *broker) own() presence {
	synctest.Wait()
	data, _ := b.store.Bytes(keyOf(ownEntry.name()))
	return decodePresence(data)
}

// failOn makes one kind of request fail for the keys that contain a text.
func (b *broker) failOn(op storetest.Op, text string) {
	b.store.SetHook(func(r storetest.Request) (f storetest.Fault) {
		if r.Op == op && strings.Contains(r.Key, text) {
			f.Err = storetest.ErrDown
		}
		return f
	})
}

// unmount empties the store, and returns a function that puts the objects back.
func (b *broker) unmount() (mount func()) {
	objects := map[string][]byte{}
	for _, key := range b.store.Keys("") {
		objects[key], _ = b.store.Bytes(key)
		b.store.Remove(key)
	}
	return func() {
		for key, data := range objects {
			b.store.Set(key, data)
		}
	}
}

// segmentOf returns the nth segment of topic-1, whose event timestamp is n.
func segmentOf(n int64) *remote.Segment {
	return &remote.Segment{
		Topic: "topic-1", TopicID: metatest.TopicID(1), ID: uuid.UUID{3, byte(n)}, Start: 10 * n, End: 10*n + 9,
		Size: 1, EventTimestamp: n, Epochs: []checkpoint.EpochEntry{{StartOffset: 10 * n}}, State: remote.CopyFinished,
	}
}

// record adds segments to the catalog.
func (b *broker) record(segments ...int64) {
	for _, n := range segments {
		must(0, b.Catalog.AddFinished(b.t.Context(), *segmentOf(n)))
	}
}

// upload adds segments to the store.
func (b *broker) upload(segments ...int64) {
	for _, n := range segments {
		b.store.Set(b.Storage.Object(segmentOf(n)), []byte{1})
		b.store.Set(b.Storage.IndexObject(segmentOf(n), remote.LeaderEpochs), nil)
	}
}

// restore stores the backup of a cluster that was restored from others.
func (b *broker) restore(generation uuid.UUID, from ...backup.ID) {
	restored := backup.Backup{ClusterID: "c", Generation: generation, Replaces: from, Time: time.Now()}
	must(0, restored.Save(b.t.Context(), b.Storage))
}

// backUp stores a backup of this cluster's metadata up to a point, and returns its name.
func (b *broker) backUp(end metalog.Point) string {
	name := fmt.Sprintf("c/%v/metadata/%010d-%019d-0", ours.Generation, end.Epoch, end.Offset-1)
	b.store.Set(tierPrefix+remote.StatePrefix+name, []byte("backup"))
	return name
}

func (b *broker) CatchUp(ctx context.Context) error {
	return backoff.Retry(ctx, backoff.Fixed(10*time.Millisecond), b.confirms.Load)
}
