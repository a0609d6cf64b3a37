package replication

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension/selfrepair"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// count returns how many replicas of t a broker has.
func count(c *harness.RepairCluster, id int32) int {
	return len(slices.DeleteFunc(c.Replicas(), func(ids []int32) bool { return !slices.Contains(ids, id) }))
}

// awaitNote waits until self-repair is waiting or blocked for a reason that contains text.
func awaitNote(c *harness.RepairCluster, text string) {
	c.Helper()
	c.AwaitStatus(text, func(s *selfrepair.Status) bool { return strings.Contains(fmt.Sprint(s.Waiting, s.Blocked), text) })
}

// stays checks that no partition of t changes its replicas for a while.
func stays(c *harness.RepairCluster, d time.Duration) {
	c.Helper()
	for before, end := c.Replicas(), time.Now().Add(d); time.Now().Before(end); time.Sleep(500 * time.Millisecond) {
		c.Want("replicas", c.Replicas(), before)
	}
}

func clusterConfigs(c *harness.RepairCluster) map[string]string {
	return c.Image().Configs(metadata.ConfigResource{Type: metadata.ResourceBroker})
}
