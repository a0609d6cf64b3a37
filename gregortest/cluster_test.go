package gregortest_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/gregortest"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/testsize"
)

// connectTo returns a client of a cluster.
func connectTo(t testing.TB, c *gregortest.Cluster, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(c.Addrs()...), kgo.Dialer(c.Dial), kgo.MetadataMinAge(10*time.Millisecond))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return client
}

// createIn creates a topic of one partition; configs are pairs of key and value.
func createIn(t testing.TB, c *gregortest.Cluster, topic string, configs ...string) {
	t.Helper()
	set := map[string]*string{}
	for i := 0; i < len(configs); i += 2 {
		set[configs[i]] = &configs[i+1]
	}
	if _, err := kadm.NewClient(connectTo(t, c)).CreateTopic(t.Context(), 1, 1, set, topic); err != nil {
		t.Fatal(err)
	}
}

func produceTo(t testing.TB, c *gregortest.Cluster, topic string, values ...string) {
	t.Helper()
	client := connectTo(t, c, kgo.DefaultProduceTopic(topic))
	defer client.Close()
	for _, v := range values {
		if err := client.ProduceSync(t.Context(), kgo.StringRecord(v)).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
}

// contentOf consumes a topic of one partition up to its high watermark. The topic must not be empty.
func contentOf(t testing.TB, c *gregortest.Cluster, topic string) (values []string) {
	t.Helper()
	client := connectTo(t, c, kgo.ConsumeTopics(topic))
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for done := false; !done; {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			t.Fatalf("consuming %s after %q: %v", topic, values, err)
		}
		fetches.EachPartition(func(p kgo.FetchTopicPartition) {
			for _, r := range p.Records {
				values, done = append(values, string(r.Value)), r.Offset+1 == p.HighWatermark
			}
		})
	}
	return values
}

func wantContent(t testing.TB, c *gregortest.Cluster, topic string, want ...string) {
	t.Helper()
	if got := contentOf(t, c, topic); !slices.Equal(got, want) {
		t.Errorf("%s has %q, want %q", topic, got, want)
	}
}

// Acknowledged records survive Stop and Kill. Only flushed records survive Crash.
func TestClusterNode(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := gregortest.NewCluster(t, 1)
		n := c.Node(1)
		createIn(t, c, "flushed", "flush.messages", "1")
		createIn(t, c, "written")
		produceTo(t, c, "flushed", "a")
		produceTo(t, c, "written", "b")
		n.Stop()
		n.Start()
		produceTo(t, c, "flushed", "c")
		produceTo(t, c, "written", "d")
		n.Kill()
		n.Start()
		wantContent(t, c, "flushed", "a", "c")
		wantContent(t, c, "written", "b", "d")
		n.Crash(nil)
		n.Start()
		wantContent(t, c, "flushed", "a", "c")
		wantContent(t, c, "written", "b")
	})
}

func TestCrashDoesNotDependOnTiming(t *testing.T) {
	f := func(options []gregortest.Option, want ...string) {
		bubble.Test(t, func(t *testing.T) {
			c := gregortest.NewCluster(t, 1, options...)
			createIn(t, c, "t")
			produceTo(t, c, "t", "old")
			time.Sleep(time.Minute)
			c.Node(1).Crash(nil)
			c.Node(1).Start()
			produceTo(t, c, "t", "new")
			wantContent(t, c, "t", want...)
		})
	}
	f(nil, "new")
	f([]gregortest.Option{gregortest.Set("log.flush.interval.ms=1000")}, "old", "new")
}

// A producer waits while the network is cut in either direction, and continues after Heal without duplicates.
func TestClusterPartition(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := gregortest.NewCluster(t, 1)
		createIn(t, c, "t")
		client := connectTo(t, c, kgo.DefaultProduceTopic("t"))
		send := func(value string) error { return client.ProduceSync(t.Context(), kgo.StringRecord(value)).FirstErr() }
		if err := send("before"); err != nil {
			t.Fatal(err)
		}
		for name, cut := range map[string]func(){
			"partition": func() { c.Partition(1) },
			"requests":  func() { c.Cut(gregortest.Clients, 1) },
			"responses": func() { c.Cut(1, gregortest.Clients) },
		} {
			cut()
			time.AfterFunc(time.Minute, c.Heal)
			began := time.Now()
			if err := send(name); err != nil {
				t.Errorf("%s: %v", name, err)
			}
			if took := time.Since(began); took < time.Minute {
				t.Errorf("%s: produced after %v, want a minute at least", name, took)
			}
		}
		c.Delay(gregortest.Clients, 1, func() time.Duration { return time.Second })
		began := time.Now()
		if err := send("late"); err != nil {
			t.Error(err)
		}
		if took := time.Since(began); took < time.Second {
			t.Errorf("produced after %v over a slow link", took)
		}
		c.Delay(gregortest.Clients, 1, nil)
		if got := contentOf(t, c, "t"); len(got) != 5 {
			t.Errorf("the topic has %q, want each record once", got)
		}
	})
}

// A fatalRecorder is a testing.TB that records the message of Fatalf.
type fatalRecorder struct {
	testing.TB
	why string
}

func (r *fatalRecorder) Fatalf(format string, args ...any) {
	r.why = fmt.Sprintf(format, args...)
	runtime.Goexit()
}

// NewCluster rejects fewer than one node.
func TestClusterOfNone(t *testing.T) {
	for _, n := range []int{-1, 0} {
		r := &fatalRecorder{TB: t}
		var wait sync.WaitGroup
		wait.Go(func() { gregortest.NewCluster(r, n) })
		wait.Wait()
		if want := fmt.Sprintf("gregortest.NewCluster: %d brokers", n); !strings.HasPrefix(r.why, want) {
			t.Errorf("%d brokers: %q, want %q", n, r.why, want)
		}
	}
}

// Killing a node resets its connections and refuses new ones.
func TestClusterNodeIsDown(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := gregortest.NewCluster(t, 1)
		n := c.Node(1)
		idle, err := c.Dial(t.Context(), "tcp", n.Broker().Addr())
		if err != nil {
			t.Fatal(err)
		}
		n.Kill()
		if _, err := idle.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) {
			t.Errorf("a connection to a broker that was killed: %v", err)
		}
		if _, err := c.Dial(t.Context(), "tcp", c.Addrs()[0]); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("a new connection:  %v", err)
		}
		if n.Broker() != nil {
			t.Error("Broker is not nil after Kill")
		}
		n.Start()
		n.Stop()
		n.Stop()
	})
}

// Hours of virtual time pass quickly, and the broker's periodic tasks, such as retention, run during them.
func TestClusterDay(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := gregortest.NewCluster(t, 1, gregortest.Set("log.retention.hours=1"), gregortest.Set("log.roll.hours=1"))
		createIn(t, c, "short")
		produceTo(t, c, "short", "old")
		time.Sleep(testsize.Of[time.Duration](3, 24) * time.Hour)
		produceTo(t, c, "short", "new")
		client := connectTo(t, c)
		starts, err := kadm.NewClient(client).ListStartOffsets(t.Context(), "short")
		if err != nil {
			t.Fatal(err)
		}
		if start, _ := starts.Lookup("short", 0); start.Offset != 1 {
			t.Errorf("the log starts at %d after the retention time, want 1", start.Offset)
		}
	})
}

// Consumer groups and long polls work on virtual time.
func TestClusterGroup(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := gregortest.NewCluster(t, 1)
		createIn(t, c, "orders")
		reader := connectTo(t, c, kgo.ConsumerGroup("g"), kgo.ConsumeTopics("orders"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
		go func() {
			time.Sleep(time.Hour)
			client := connectTo(t, c, kgo.DefaultProduceTopic("orders"))
			client.ProduceSync(t.Context(), kgo.StringRecord("late"))
		}()
		began := time.Now()
		fetches := reader.PollFetches(t.Context())
		if records := fetches.Records(); len(records) != 1 || string(records[0].Value) != "late" {
			t.Errorf("consumed %v, %v", records, fetches.Err())
		}
		if waited := time.Since(began); waited < time.Hour || waited > time.Hour+time.Second {
			t.Errorf("a consumer waited %v for what was produced after an hour", waited)
		}
		if err := reader.CommitUncommittedOffsets(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

// Two clusters in one test have separate networks, although their hosts have the same names.
func TestTwoClusters(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a, b := gregortest.NewCluster(t, 1), gregortest.NewCluster(t, 1)
		createIn(t, a, "a")
		createIn(t, b, "b")
		produceTo(t, b, "b", "x")
		a.Node(1).Crash(rand.New(rand.NewPCG(1, 2)))
		wantContent(t, b, "b", "x")
	})
}

// The same seed gives the same IDs, and no ID is repeated, even after a restart.
func TestClusterSeed(t *testing.T) {
	f := func(seed uint64) (ids []string) {
		bubble.Test(t, func(t *testing.T) {
			c := gregortest.NewCluster(t, 1, gregortest.Seed(seed))
			n := c.Node(1)
			ids = []string{n.Broker().ClusterID()}
			for _, name := range []string{"a", "b"} {
				r, err := kadm.NewClient(connectTo(t, c)).CreateTopic(t.Context(), 1, 1, nil, name)
				if err != nil {
					t.Fatal(err)
				}
				ids = append(ids, r.ID.String())
				n.Kill()
				n.Start()
			}
		})
		return ids
	}
	first, again, other := f(1), f(1), f(2)
	if !slices.Equal(first, again) {
		t.Errorf("got %q, then %q", first, again)
	}
	if all := slices.Compact(slices.Sorted(slices.Values(slices.Concat(first, other)))); len(all) != 6 {
		t.Errorf("ids of two clusters: %q, want six", all)
	}
}

// Brokers and clients can use zstd in consecutive bubbles and outside of bubbles.
func TestZstdInBubbles(t *testing.T) {
	there := func(t *testing.T) {
		c := gregortest.NewCluster(t, 1)
		createIn(t, c, "packed", "compression.type", "zstd")
		produceTo(t, c, "packed", "x", "y")
		if got := contentOf(t, c, "packed"); !slices.Equal(got, []string{"x", "y"}) {
			t.Errorf("got %q", got)
		}
	}
	for range 3 {
		bubble.Test(t, there)
		t.Run("outside", there)
		runtime.GC() // franz-go closes its decoders in finalizers, outside the bubble
	}
}
