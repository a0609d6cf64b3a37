package controllers

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

func TestLostRetentionDoesNotStopTheRegistry(t *testing.T) {
	harness.RunSupervised(t, func(nodes *harness.TestCluster) {
		c := &harness.RegistryCluster{TestCluster: nodes}
		c.StartWith(harness.RegistryListener+" "+harness.FrequentRetention, 1)
		c.Must(harness.TryCreate(c.Context(), c.ClientOf(1), harness.Assigned("t", 1)))
		c.Register(1, 1, 1)
		c.Produce("t", "a")
		c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "retention.ms", "30000")
		restore := c.BackUpMetadataLogs()
		c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "retention.ms", "-1")
		c.Register(1, 2, 2)
		restore()
		startAllAndSettle(nodes)
		c.Register(1, 3, 100_002)
		c.WantHealth(1, false, "gregor configs set topic:t retention.ms=-1")
		c.WantValues("t", "a")
	})
}
