package replication

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

func TestFailureDetection(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	kill := func(c *harness.TestCluster, victim, _ int) { c.KillNow(victim) }
	isolate := func(c *harness.TestCluster, victim, _ int) { c.Partition(victim) }
	cutFromController := func(c *harness.TestCluster, victim, active int) {
		c.Link(victim, active).Cut()
		c.Link(active, victim).Cut()
	}
	for name, test := range map[string]struct {
		setting     string
		controller  bool // the victim is the active controller
		fault       func(c *harness.TestCluster, victim, active int)
		least, most time.Duration
		reason      string
	}{
		"killed":                           {"", false, kill, 0, 100 * ms, "stopped"},
		"killed controller":                {"", true, kill, 0, 500 * ms, "stopped"},
		"isolated":                         {"", false, isolate, 2000 * ms, 2700 * ms, "silent"},
		"isolated controller":              {"", true, isolate, 2000 * ms, 3300 * ms, "silent"},
		"heard by another broker":          {"", false, cutFromController, 8500 * ms, 10500 * ms, "expired"},
		"killed, with a session timeout":   {"broker.session.timeout.ms=20000", false, kill, 0, 100 * ms, "stopped"},
		"isolated, with a session timeout": {"broker.session.timeout.ms=20000", false, isolate, 18000 * ms, 23000 * ms, "expired"},
		"isolated, with an interval":       {"broker.heartbeat.interval.ms=1000", false, isolate, 4500 * ms, 5200 * ms, "silent"},
		"killed, as in Kafka":              {"gregor.fast.failover.enable=false", false, kill, 7000 * ms, 10500 * ms, "expired"},
		"isolated, as in Kafka":            {"gregor.fast.failover.enable=false", false, isolate, 7000 * ms, 10500 * ms, "expired"},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c, active, victim, observer := harness.Settled(t, test.setting)
				defer c.Network.Heal()
				if test.controller {
					victim = active
				}
				began := time.Now()
				test.fault(c, victim, active)
				c.WantFencedAfter(observer, victim, true, test.least, test.most)
				took := time.Since(began)

				time.Sleep(200 * ms)
				active = int(c.ActiveController(observer))
				if want := fmt.Sprintf("broker=%d reason=%s", victim, test.reason); strings.Count(c.Captured.String(), "fencing a broker") != 1 || !strings.Contains(c.Node(active).Logged(), want) {
					t.Errorf("want one fencing, with %s", want)
				}
				label := `{reason="` + test.reason + `"}`
				c.Want("failovers", c.Metric(active, "gregor_failover_seconds_count"+label), 1)
				if got := c.Metric(active, "gregor_failover_seconds_sum"+label); got < took.Seconds()-0.1 || got > took.Seconds()+2.1 {
					t.Errorf("the metric reports %v s for a failover of %v", got, took)
				}
			})
		})
	}
}

// A new active controller has never had a heartbeat from a broker that died together with the previous one.
func TestNewControllerGrantsDeadBrokerNoSession(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, active, observer, _ := harness.Settled(t)
		c.AddBroker()
		time.Sleep(time.Second)
		c.KillNow(active, 4)
		c.WantFencedAfter(observer, 4, true, 0, 500*time.Millisecond)
	})
}

// A client whose request to a silent leader times out shortly before the fencing is not sent back to that leader.
func TestMetadataWaitsForSilentLeader(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, active, silent, other := harness.Settled(t)
		defer c.Network.Heal()
		c.CreateTopic("u", int32(silent), int32(other), int32(active))
		time.Sleep(time.Second)
		c.Produce("u", "a")
		c.Partition(silent)
		time.Sleep(2 * time.Second)
		c.Want("the leader", c.FirstPartition(active, "u").Leader, other)
	})
}

func TestPausesAndDelaysFenceNoBroker(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, _, _, _ := harness.Settled(t)
		for i := range 9 {
			c.Partition(i%3 + 1)
			time.Sleep(time.Second)
			c.Network.Heal()
			time.Sleep(1130 * time.Millisecond)
		}
		for from := 1; from <= 3; from++ {
			for _, to := range []int{from%3 + 1, (from+1)%3 + 1} {
				c.Link(from, to).SetDelay(func() time.Duration { return 300 * time.Millisecond })
			}
		}
		time.Sleep(20 * time.Second)
		c.Want("fencings", strings.Count(c.Captured.String(), "fencing a broker"), 0)
	})
}

func TestFlappingBrokerStaysFenced(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, active, flapping, other := harness.Settled(t)
		outage := func() {
			c.Partition(flapping)
			c.WantFencedAfter(active, flapping, true, 0, 3*time.Second)
			time.Sleep(4 * time.Second)
			c.Network.Heal()
		}
		for _, held := range []time.Duration{0, 2 * time.Second, 4 * time.Second} {
			outage()
			c.WantFencedAfter(active, flapping, false, held, held+1500*time.Millisecond)
			time.Sleep(2 * time.Second)
		}
		outage()
		time.Sleep(time.Second)
		c.KillNow(other) // the partitions now need the flapping broker
		c.WantFencedAfter(active, flapping, false, 0, 1500*time.Millisecond)
	})
}
