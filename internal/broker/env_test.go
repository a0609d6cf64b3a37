package broker

import (
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/random"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/logtest"
	"github.com/gregor-kafka/gregor/internal/testkit/memnet"
	"github.com/gregor-kafka/gregor/vfs"
)

// A memEnv is an in-memory machine with a broker, and a second one for clients.
type memEnv struct {
	*Broker
	network memnet.Network
	clients *memnet.Host
	disk    *vfs.Mem
}

// startInMemory starts a broker in its own Env. It is stopped when the test ends.
func startInMemory(t *testing.T, random func(string) io.Reader, set ...string) *memEnv {
	t.Helper()
	w := &memEnv{disk: vfs.NewMem()}
	w.clients = w.network.AddHost("clients")
	c, _, err := config.Parse(nil, "", append([]string{"log.dirs=/data", "listeners=PLAINTEXT://broker:9092"}, set...))
	if err != nil {
		t.Fatal(err)
	}
	w.Broker, err = Start(t.Context(), Options{
		Config: c, Logger: slog.New(slog.DiscardHandler), Env: Env{FS: w.disk, Network: w.network.AddHost("broker"), Random: random},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { stop(t, w.Broker) })
	return w
}

// client returns a client on the in-memory network.
func (w *memEnv) client(t *testing.T, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers("broker:9092"), kgo.Dialer(w.clients.Dial))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return client
}

// Two brokers in one process share no addresses, directories, IDs, caches, limits or budgets.
func TestTwoBrokersShareNothing(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a, b := startInMemory(t, nil, "max.connections=3"), startInMemory(t, nil)
		if a.Addr() != b.Addr() {
			t.Errorf("%s and %s: the same place on two networks has two addresses", a.Addr(), b.Addr())
		}
		if a.ClusterID() == b.ClusterID() {
			t.Errorf("both are of cluster %s", a.ClusterID())
		}
		for topic := range 3 {
			client := a.client(t, kgo.DefaultProduceTopic(fmt.Sprintf("topic-%d", topic)), kgo.AllowAutoTopicCreation())
			if err := client.ProduceSync(t.Context(), kgo.StringRecord("x")).FirstErr(); err != nil {
				t.Fatal(err)
			}
			client.Close()
		}
		if inA, inB := a.pools.Caches.Files.Len(), b.pools.Caches.Files.Len(); inA < 3 || inB != 0 {
			t.Errorf("%d and %d descriptors are cached, want 3 in the broker that was used and none in the other", inA, inB)
		}
		b.pools.Caches.CloseIdle()
		b.pools.Caches.CloseIdle()
		if n := a.pools.Caches.Files.Len(); n < 3 {
			t.Errorf("%d descriptors are cached, after another broker has dropped its own", n)
		}
		if topics, err := kadm.NewClient(b.client(t)).ListTopics(t.Context()); err != nil || len(topics) > 0 {
			t.Errorf("the other broker has the topics %v, %v", topics.Names(), err)
		}
		wantOwnLimits(t, a, b)
		wantOwnStop(t, a, b)
	})
}

// wantOwnLimits uses up all connections of a, and checks that b is unaffected.
func wantOwnLimits(t *testing.T, a, b *memEnv) {
	t.Helper()
	synctest.Wait()
	for a.server.Load().Connections() < 3 {
		c, err := a.clients.Dial(t.Context(), "tcp", "broker:9092")
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		synctest.Wait()
	}
	waiting, err := a.clients.Dial(t.Context(), "tcp", "broker:9092")
	if err != nil {
		t.Fatal(err)
	}
	defer waiting.Close()
	synctest.Wait()
	if a.server.Load().Connections() > 3 {
		t.Error("a connection beyond max.connections is served")
	}
	if err := b.client(t).Ping(t.Context()); err != nil {
		t.Errorf("broker is affected by another's connection limit: %v", err)
	}
}

// wantOwnStop stops a, and checks that b keeps running.
func wantOwnStop(t *testing.T, a, b *memEnv) {
	t.Helper()
	stop(t, a.Broker)
	client := b.client(t, kgo.DefaultProduceTopic("later"), kgo.AllowAutoTopicCreation())
	if err := client.ProduceSync(t.Context(), kgo.StringRecord("x")).FirstErr(); err != nil {
		t.Errorf("broker is affected by another's shutdown: %v", err)
	}
}

// Down-conversion for old clients of one broker does not use another broker's memory budget.
func TestTwoBrokersConvertAlone(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a, b := startInMemory(t, nil), startInMemory(t, nil)
		req := fetchRequest("old", 0, 10<<20)
		request := func(w *memEnv) *wireClient {
			t.Helper()
			c, err := w.clients.Dial(t.Context(), "tcp", w.Addr())
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { c.Close() })
			client := &wireClient{t: t, c: c}
			createTopic(t, kadm.NewClient(w.client(t)), "old")
			for range 20 { // more than a connection buffers if its client does not read
				client.mustProduce("old", logtest.Values(t, record.BuilderOptions{}, strings.Repeat("x", 100_000)))
			}
			client.write(client.frame(3, req))
			return client
		}
		request(a)
		synctest.Wait()
		if used, _ := a.api.ConversionBytes(); used == 0 {
			t.Fatal("a conversion that its client does not take holds no memory")
		}
		if used, most := b.api.ConversionBytes(); used != 0 || most == 0 {
			t.Errorf("%d bytes of %d are used in a broker that converts nothing", used, most)
		}
		client := request(b)
		response, err := client.read(client.correlation, req)
		if err != nil {
			t.Fatal(err)
		}
		if got := values(t, response.(*kmsg.FetchResponse).Topics[0].Partitions[0].RecordBatches); len(got) != 20 {
			t.Errorf("an old client got %d records while another broker's conversions are blocked, want 20", len(got))
		}
	})
}

// With the same randomness, a broker generates the same cluster, directory, topic and member IDs, regardless of what
// other components draw first.
func TestSeededRandomness(t *testing.T) {
	f := func(seed uint64, before func(*testing.T, *memEnv)) (ids []string) {
		bubble.Test(t, func(t *testing.T) {
			b := startInMemory(t, random.NewSeeded(seed).Stream)
			before(t, b)
			client := b.client(t)
			id := createTopic(t, kadm.NewClient(client), "orders")
			member := kmsg.NewPtrJoinGroupRequest()
			member.Group, member.ProtocolType, member.SessionTimeoutMillis = "g", "consumer", 10000
			member.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range"}}
			joined, err := member.RequestWith(t.Context(), client)
			if err != nil || joined.MemberID == "" {
				t.Fatalf("got %+v, %v", joined, err)
			}
			ids = []string{b.ClusterID(), b.logs.Dirs()[0].ID.String(), uuid.UUID(id).String(), joined.MemberID}
		})
		return ids
	}
	nothing := func(*testing.T, *memEnv) {}
	others := func(t *testing.T, b *memEnv) {
		if _, err := kmsg.NewPtrInitProducerIDRequest().RequestWith(t.Context(), b.client(t)); err != nil { // a controller decision
			t.Error(err)
		}
		random.Uint64(b.env.Random("client instances"))
	}
	a, again, other, late := f(1, nothing), f(1, nothing), f(2, nothing), f(1, others)
	if !slices.Equal(a, again) || !slices.Equal(a, late) {
		t.Errorf("got %q, %q, and %q when others draw before, want the same", a, again, late)
	}
	for i := range a {
		if a[i] == other[i] {
			t.Errorf("%q is the same with another seed", a[i])
		}
	}
}

// Each purpose has its own random stream.
func TestRandomPurposes(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		requested := map[string]int{}
		b := startInMemory(t, func(purpose string) io.Reader {
			mu.Lock()
			defer mu.Unlock()
			requested[purpose]++
			return random.Host(purpose)
		})
		createTopic(t, kadm.NewClient(b.client(t)), "orders")
		want := map[string]int{"cluster id": 1, "history id": 1, "log directories": 1, "decisions": 1, "incarnations": 1, "client instances": 1, "fetch sessions": 1, "keys of the cleaner": 1, "keys of the inspector": 1}
		mu.Lock()
		defer mu.Unlock()
		if diff := cmp.Diff(want, requested); diff != "" {
			t.Errorf("-want +got\n%s", diff)
		}
	})
}
