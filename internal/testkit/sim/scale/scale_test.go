package scale

import (
	"errors"
	"flag"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

var (
	brokers    = flag.Int("brokers", 0, "the number of brokers for TestMeasure, which is skipped without it")
	light      = flag.Int("light", 0, "how many of the brokers are light")
	topics     = flag.Int("topics", 1000, "the number of topics")
	partitions = flag.Int("partitions", 20_000, "the number of partitions of all topics")
	rounds     = flag.Int("rounds", 5, "how often each failure is repeated; also scales the idle time and the new topics")
	restarts   = flag.Int("restarts", 100, "the most brokers that the rolling restart covers")
	profiles   = flag.String("profiles", "", "a directory for the CPU profile of each event, with the label node")
)

const newPartitions = 100

// TestMeasure is a benchmark. It has the form of a test, because only those can run on virtual time.
func TestMeasure(t *testing.T) {
	if *brokers == 0 {
		t.Skip("needs -brokers")
	}
	if *brokers-*light < replicationFactor || *light != 0 && *light < replicationFactor || *topics < 1 || *partitions < *topics {
		t.Fatal("want at least three complete brokers, no light brokers or at least three, and a partition for each topic")
	}
	p := startProfiler(t)
	bubble.Measure(t, func(t *testing.T) {
		m := run(t, size{*brokers, *light, *topics, *partitions}, p, *rounds, *restarts)
		for _, event := range m.events {
			t.Logf("%s (mean of %d): %v", event, m.costs[event].count, m.costs[event])
		}
		t.Logf("live heap: process %d MiB, standby controller %d MiB, complete broker %d MiB", liveHeap()>>20,
			m.heapOf(m.activeController()%len(controllerIDs)+1), m.heapOf(m.complete[2]))
	})
}

func TestEventsWriteOnlyWhatChanges(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		m := run(t, size{brokers: 10, light: 6, topics: 10, partitions: 200}, nil, 1, 10)
		f := func(event string, want int64) {
			t.Helper()
			if got := m.costs[event].records; got != want {
				t.Errorf("%s: got %d records, want %d", event, got, want)
			}
		}
		f("idle second", 0)
		f("restart", 2*200*replicationFactor+4*10) // each replica leaves and joins an ISR; each registration changes four times
		f("new topic", 10*(4+newPartitions))       // including its entry in the history
		if k := m.costs["idle second"]; k.requests["BrokerHeartbeat"] == 0 || k.requests["BrokerHeartbeat"] > int64(2*10*k.count) {
			t.Errorf("idle second: got %v, want two heartbeats from each broker", k)
		}
	})
}

// run builds a cluster and measures all events.
func run(t *testing.T, s size, p *profiler, rounds, restarts int) *meter {
	m := &meter{largeCluster: startCluster(t, s), profiler: p, costs: map[string]*cost{}}
	all, first := m.brokers(), m.complete[0]
	m.measure("creating all topics", 1, first, func() { m.fill(s) })
	time.Sleep(3 * time.Second)
	m.measure("idle second", 6*rounds, first, func() { time.Sleep(time.Duration(6*rounds) * time.Second) })
	for n := range rounds {
		id := all[len(all)-1-n%(len(all)-1)]
		m.measure("broker failure", 1, first, func() { m.remove(id, m.crash) })
		m.reap()
		m.measure("broker return", 1, first, func() { m.bringBack(id) })
	}
	for range rounds {
		old := m.activeController()
		m.measure("controller failure", 1, first, func() { m.replaceController(old) })
		m.reap()
		m.Start(old)
		time.Sleep(2 * time.Second)
	}
	m.measure("restart", 1, m.complete[1], func() { m.restart(first) })
	others := all[1:min(max(restarts, 1), len(all))]
	m.measure("restart", len(others), first, func() { m.restart(others...) })
	m.measure("preferred elections", 1, first, m.electPreferred)
	// This comes after the restarts, because the controller's placement mixes both kinds of brokers.
	m.measure("new topic", 10*rounds, first, func() {
		for n := range 10 * rounds {
			m.create(newTopic(fmt.Sprint("new-", n), newPartitions, replicationFactor))
		}
	})
	m.measure("zone failure", 1, first, func() { m.killZone(zoneOf(first + 1)) })
	m.reap()
	return m
}

// killZone kills a third of the brokers at once, and waits until all of them are fenced.
func (c *largeCluster) killZone(zone int) {
	c.shared.Store(c.quorumOf(c.complete[0]))
	ids := slices.DeleteFunc(c.brokers(), func(id int) bool { return zoneOf(id) != zone })
	c.crash(ids...)
	c.awaitImage("the fencings", func(img *metadata.Image) bool {
		return !slices.ContainsFunc(ids, func(id int) bool { return img.Broker(int32(id)).Active() })
	})
}

func (c *largeCluster) restart(ids ...int) {
	for _, id := range ids {
		c.remove(id, c.Stop)
		c.bringBack(id)
	}
}

// replaceController kills the active controller, and waits until the next one has had a heartbeat interval to hear all brokers.
func (c *largeCluster) replaceController(old int) {
	c.crash(old)
	c.Poll(10*time.Millisecond, time.Minute, func() error {
		if id := c.activeController(); id == old || id < 0 {
			return errors.New("no other controller is active")
		}
		return nil
	})
	time.Sleep(500 * time.Millisecond)
}

// electPreferred requests the preferred leaders of all partitions, as an operator does after a rolling restart.
func (c *largeCluster) electPreferred() {
	resp := c.Request(c.complete[0], 9092, 2, &kmsg.ElectLeadersRequest{TimeoutMillis: 60_000})
	c.Must(kerr.ErrorForCode(resp.(*kmsg.ElectLeadersResponse).ErrorCode))
	c.awaitImage("the preferred leaders", func(img *metadata.Image) bool { return img.LeaderCounts().Imbalanced == 0 })
}
