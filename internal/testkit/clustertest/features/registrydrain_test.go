package features

import (
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// Like the other internal topics, _schemas gives up a replica that only the cluster's size had called for.
func TestDrainShrinksSchemasTopic(t *testing.T) {
	withRegistry(t, "", func(c *harness.RegistryCluster) {
		client := c.Operator(1)
		plan, err := client.PlanDrain(c.Context(), 3)
		c.Must(err)
		c.Must(client.Reassign(c.Context(), plan, admin.ReassignOptions{}))
		time.Sleep(time.Minute)
		if got := c.FirstPartition(1, topic.Schemas).Replicas; len(got) != 2 {
			c.Errorf("got the replicas %v, want two", got)
		}
		c.Register(1, 1, 1)
	})
}
