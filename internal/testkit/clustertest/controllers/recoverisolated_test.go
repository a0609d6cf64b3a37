package controllers

import (
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/quorum/recoveryplan"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// The only survivor is isolated, so it closes its clients' connections again and again.
func TestIsolatedBrokerKeepsConnectionOfRecovery(t *testing.T) {
	harness.RunSupervised(t, func(c *harness.TestCluster) {
		c.StartWith(harness.ThreeVoters, 1, 2, 3)
		c.Must(harness.TryCreate(c.Context(), c.ClientOf(1), harness.Assigned("t", 1, 2, 3)))
		c.Produce("t", "a")
		c.Kill(2, 3)
		nc, err := c.Dial(c.Context(), "tcp", cluster.Addr(1))
		c.Must(err)
		defer nc.Close()
		for range 2 {
			_, err = recoveryplan.Recover(c.Context(), nc, recoveryplan.Request{})
			c.Must(err)
			time.Sleep(10 * time.Second)
		}
		c.Want("the broker is isolated", strings.Contains(c.Node(1).Logged(), "this broker is isolated"), true)
	})
}
