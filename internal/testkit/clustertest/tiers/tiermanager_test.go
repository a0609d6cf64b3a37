package tiers

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

func TestTieringThroughOutageAndElection(t *testing.T) {
	harness.WithStore(t, func(c harness.StoreCluster) {
		c.CreateTiered(2, 3, 1)
		c.Produce("t", "a")
		c.AwaitUploaded(1)
		c.AwaitBody(3, "/tier?topic=t", `"localStart": 1`)

		c.Store.Down()
		c.Produce("t", "b")
		c.AwaitBody(2, "/health", "object store is down")
		c.WantHealth(1, false, "broker 2: object store file:///tier has been failing")
		c.Want("failing", c.Metric(2, "gregor_tier_store_failing"), 1)
		// Another request can meet the outage before the segment is rolled.
		c.AwaitBody(2, "/metrics", "\n"+`kafka_server_brokertopicmetrics_remotecopylagsegments{topic="t"} 1`+"\n")
		c.Want("has upload lag", c.Metric(2, `gregor_tier_upload_lag_seconds{topic="t"}`) > 0, true)

		c.Stop(2)
		c.Store.Heal()
		c.AwaitUploaded(2)
		c.WantValues("t", "a", "b")

		c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "retention.ms", "1")
		c.AwaitUploaded(0)
		c.Want("the follower's log start", c.LogStart("t", 1), 2)
	})
}

func TestTopicDeletedWhileItsOnlyReplicaIsDown(t *testing.T) {
	harness.WithStore(t, func(c harness.StoreCluster) {
		c.CreateTiered(3)
		c.Produce("t", "a")
		c.AwaitUploaded(1)
		c.Stop(3)
		client := c.ClientOf(1)
		defer client.Close()
		_, err := kadm.NewClient(client).DeleteTopic(c.Context(), "t")
		c.Must(err)
		c.AwaitUploaded(0)
	})
}

// An eligible leader replica that is down can be elected with its earlier log start offset, and must then find its segments.
func TestRemoteRetentionWaitsForEligibleReplicas(t *testing.T) {
	t.Parallel()
	harness.WithStore(t, func(c harness.StoreCluster) {
		c.CreateTiered(1, 2)
		c.MoveToTier(1, "a", "b")
		c.Stop(2)
		c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "retention.ms", "1000")
		c.AwaitBody(1, "/tier?topic=t", `"logStart": 2`)
		time.Sleep(5 * time.Second)
		c.Want("objects while node 2 is down", len(c.Store.Keys("t-")), 6)
		c.Start(2)
		c.AwaitUploaded(0)
	}, "min.insync.replicas=2")
}
