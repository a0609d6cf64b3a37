package disks

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

func wantNoWarnings(c *harness.TestCluster, step string) {
	c.Helper()
	if lines := c.Logged(0, "level=WARN", "level=ERROR"); lines != nil {
		c.Fatalf("%s:\n%s", step, strings.Join(lines, ""))
	}
}

// A healthy cluster logs no warning when it starts, restarts or stops, and the number of lines does not depend on the
// number of partitions.
func TestHealthyLog(t *testing.T) {
	for name, voters := range map[string]string{"static": harness.ThreeVoters, "dynamic": harness.ThreeServers} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := harness.New(t)
				c.LogLevel = slog.LevelInfo
				c.Configure(strings.Fields(harness.BothRoles+" "+voters), 1, 2, 3)
				startOneByOne := func() {
					errs := make(chan error)
					for id := 1; id <= 3; id++ {
						go func() { errs <- c.TryStart(id) }()
						time.Sleep(2 * time.Second)
					}
					for range 3 {
						c.Must(<-errs)
					}
				}
				startOneByOne()
				c.CreateSpread("t", 60, 3)
				wantNoWarnings(c, "first startup")
				for id := 1; id <= 3; id++ {
					from := len(c.Captured.String())
					c.Stop(id)
					time.Sleep(5 * time.Second)
					c.Start(id)
					time.Sleep(2 * time.Second)
					wantNoWarnings(c, "rolling restart")
					if all := c.Logged(from, "level="); len(all) > 30 || len(c.Logged(from, "node started", "node stopped")) != 2 || c.Logged(from, "partition roles changed") == nil {
						t.Fatalf("restart of node %d:\n%s", id, strings.Join(all, ""))
					}
				}
				c.Stop(1, 2, 3)
				wantNoWarnings(c, "shutdown, one by one")
				startOneByOne()
				time.Sleep(15 * time.Second)
				wantNoWarnings(c, "second startup")
				stopped := make(chan struct{})
				for id := 1; id <= 3; id++ {
					go func() { c.Stop(id); stopped <- struct{}{} }()
				}
				for range 3 {
					<-stopped
				}
				wantNoWarnings(c, "shutdown, all at once")
				if c.Logged(0, "is now the active controller") == nil || c.Logged(0, "following the active controller") == nil {
					t.Error("the controllers' roles were not logged")
				}
			})
		})
	}
}

// A client that needs a disabled feature causes one warning, which has the remedy.
func TestLogOfDisabledFeature(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 1, "group.coordinator.rebalance.protocols=classic")
		for range 2 {
			harness.Request[*kmsg.ConsumerGroupHeartbeatResponse](c, 1, 9092, 0, &kmsg.ConsumerGroupHeartbeatRequest{Group: "g"})
		}
		if lines := c.Logged(0, "needs a disabled feature"); len(lines) != 1 || !strings.Contains(lines[0], "group.coordinator.rebalance.protocols") {
			t.Errorf("got %q", lines)
		}
	})
}

// A node that dies or stays away, and the loss of the quorum, are warnings. The recovery is logged.
func TestLogOfFailures(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		c.LogLevel = slog.LevelInfo
		c.StartWith(harness.ThreeVoters, 1, 2, 3)
		c.CreateSpread("t", 3, 3)
		want := func(after time.Duration, texts ...string) {
			t.Helper()
			time.Sleep(after)
			for _, text := range texts {
				if c.Logged(0, text) == nil {
					t.Errorf("no line has %s", text)
				}
			}
		}
		time.Sleep(time.Second)
		c.Kill(3)
		want(20*time.Second, `WARN msg="fencing a broker because its process has ended`)
		want(20*time.Second, `WARN msg="voter is still unreachable`)
		c.Start(3)
		want(2*time.Second, "unclean shutdown detected", "log recovery completed", "voter is reachable again")
		c.KillNow(2, 3) // together, so that neither is fenced and node 1 keeps following node 2
		want(30*time.Second, `WARN msg="no response to heartbeats`, `WARN msg="this controller cannot join a working quorum; if a majority`, `WARN msg="replica fetch from the leader failed`)
	})
}
