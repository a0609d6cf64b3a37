package tiers

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/internal/tier"
	"github.com/gregor-kafka/gregor/vfs"
)

const deletableCatalog = "gregor.internal.topics.unprotected=" + topic.RemoteLogMetadata

func acceptReportedLoss(c harness.StoreCluster, text string) {
	c.Helper()
	offer := regexp.MustCompile(tier.AcceptKey + "=([^`]+)").FindStringSubmatch(c.AwaitReport(text))
	c.SetConfig(kmsg.ConfigResourceTypeBroker, "", tier.AcceptKey, offer[1])
}

func removeTopic(c harness.StoreCluster, name string) {
	_, err := kadm.NewClient(c.ClientOf(1)).DeleteTopic(c.Context(), name)
	c.Must(err)
}

func electUncleanly(c harness.StoreCluster) {
	operator := c.Operator(1)
	plan, err := operator.PlanElections(c.Context(), true)
	c.Must(err)
	c.Must(operator.ElectLeaders(c.Context(), plan))
}

func TestLostRemoteMetadataKeepsLogStart(t *testing.T) {
	harness.WithStore(t, func(c harness.StoreCluster) {
		c.CreateTiered(2, 3)
		c.MoveToTier(2, "a", "b")
		removeTopic(c, topic.RemoteLogMetadata)
		c.AwaitReport("offsets 0 to 1 of t-0")
		c.Produce("t", "c")
		time.Sleep(time.Minute)
		c.WantLogStarts(0, 2, 3)
		c.AwaitBody(3, "/tier?topic=t", `"localStart": 2`)
		resp, err := c.ClientOf(2).Broker(2).Request(c.Context(), harness.FetchRequest(topic.Partition{Topic: "t"}, 0))
		c.Must(err)
		c.WantCode("fetch", resp.(*kmsg.FetchResponse).Topics[0].Partitions[0].ErrorCode, kerr.KafkaStorageError)

		_, err = c.Operator(1).RebuildTier(c.Context(), admin.TierRebuildOptions{})
		c.Must(err)
		c.AwaitReport("")
		c.WantValues("t", "a", "b", "c")
		c.AwaitBody(3, "/tier?topic=t", `"localStart": 3`)
	}, deletableCatalog)
}

func TestAcceptedGap(t *testing.T) {
	harness.WithStore(t, func(c harness.StoreCluster) {
		c.CreateTiered(2, 3)
		c.MoveToTier(2, "a", "lost", "c")
		removeTopic(c, topic.RemoteLogMetadata)
		c.AwaitReport("gregor tier rebuild")
		for _, key := range c.Store.Keys("t-") {
			if strings.Contains(key, "/00000000000000000001-") {
				c.Must(c.Store.Delete(c.Context(), key))
			}
		}
		_, err := c.Operator(1).RebuildTier(c.Context(), admin.TierRebuildOptions{})
		c.Must(err)
		acceptReportedLoss(c, "offsets 1 to 1 of t-0")
		c.AwaitReport("")
		c.Produce("t", "end")
		c.Want("values", harness.ValuesOf(c.ReadCommitted(kgo.ConsumeTopics("t"))), "[a c end]")
	}, deletableCatalog)
}

func TestOnlyReplicaContinuesAfterTier(t *testing.T) {
	harness.WithStore(t, func(c harness.StoreCluster) {
		c.CreateTiered(3)
		c.MoveToTier(3, "a", "b")
		c.LoseDisks(3)
		c.Start(3)
		time.Sleep(15 * time.Second)
		c.Store.Down()
		electUncleanly(c)
		c.AwaitReport("tiered storage delays a leader")
		c.WantCode("produce", c.ProduceBatch(3, 0), kerr.NotLeaderForPartition)
		c.Store.Heal()
		c.AwaitBody(3, "/tier?topic=t", `"localStart": 2`)
		c.Produce("t", "c")
		c.WantValues("t", "a", "b", "c")
		c.AwaitUploaded(3)
	})
}

func TestUncleanLeaderContinuesAfterTier(t *testing.T) {
	harness.WithStore(t, func(c harness.StoreCluster) {
		c.CreateTiered(2, 3)
		c.MoveToTier(2, "a")
		c.Stop(3)
		c.Produce("t", "b")
		c.AwaitUploaded(2)
		time.Sleep(time.Second)
		c.Stop(2)
		c.Start(3)
		time.Sleep(15 * time.Second)
		electUncleanly(c)
		c.Produce("t", "c")
		c.Start(2)
		c.AwaitISR(1, "t", 2, time.Minute)
		c.WantValues("t", "a", "b", "c")
		c.AwaitReport("")
	})
}

// The tier ends inside a transaction, whose marker was only on the lost disk.
func TestLeaderEndsTransactionsOfTier(t *testing.T) {
	for end, want := range map[kgo.TransactionEndTry]string{kgo.TryCommit: "[txn end]", kgo.TryAbort: "[end]"} {
		harness.WithStore(t, func(c harness.StoreCluster) {
			c.CreateTiered(3)
			client := c.FastClient(kgo.TransactionalID("x"))
			c.Must(client.BeginTransaction())
			c.Must(client.ProduceSync(c.Context(), &kgo.Record{Topic: "t", Value: []byte("txn")}).FirstErr())
			time.Sleep(3 * time.Second)
			c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "local.retention.bytes", "-2")
			c.SetConfig(kmsg.ConfigResourceTypeBroker, "", "gregor.tier.upload.lag.max.ms", "0")
			time.Sleep(time.Second)
			c.Must(client.EndTransaction(c.Context(), end))
			c.AwaitUploaded(1)
			c.LoseDisks(3)
			c.Start(3)
			time.Sleep(15 * time.Second)
			electUncleanly(c)
			c.Produce("t", "end")
			c.Want("values", harness.ValuesOf(c.ReadCommitted(kgo.ConsumeTopics("t"))), want)
		}, "transaction.state.log.num.partitions=1")
	}
}

func TestCleanLeadersDoNotWaitForStore(t *testing.T) {
	harness.WithStore(t, func(c harness.StoreCluster) {
		c.Store.Down()
		c.CreateTiered(3, 2)
		c.Must(harness.TryCreate(c.Context(), c.ClientOf(1), harness.TieredTopic("alone", 3)))
		c.Produce("alone", "a")
		c.Kill(3)
		c.Produce("t", "a")
		c.Start(3)
		c.Produce("alone", "b")
		c.WantValues("alone", "a", "b")
	})
}

func TestLostTieringConfigKeepsRemoteRecords(t *testing.T) {
	harness.WithStore(t, func(c harness.StoreCluster) {
		c.Must(harness.TryCreate(c.Context(), c.ClientOf(1), harness.TieredTopic("first", 1)))
		c.CreateTopic("t", 2)
		restore := c.BackUpMetadataLogs()
		c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "remote.storage.enable", "true")
		c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "local.retention.bytes", "0")
		c.MoveToTier(2, "a", "b")
		restore()
		c.Start(1, 2, 3)
		c.AwaitReport("remote.storage.enable=true")
		c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "remote.storage.enable", "true")
		time.Sleep(time.Minute)
		c.WantValues("t", "a", "b")
	})
}

func TestTopicMissingFromMetadataKeepsObjects(t *testing.T) {
	harness.WithStore(t, func(c harness.StoreCluster) {
		c.Must(harness.TryCreate(c.Context(), c.ClientOf(1), harness.TieredTopic("first", 1)))
		c.TrimMetadata("first")
		restore := c.BackUpMetadataLogs()
		c.CreateTiered(2)
		c.MoveToTier(2, "a")
		restore()
		for _, id := range c.IDs() { // without these, no broker notices that the metadata has gone back
			c.Must(c.Node(id).Disk.Remove(harness.AppliedPath))
		}
		c.Must(vfs.RemoveAll(c.Node(2).Disk, "/data/t-0"))
		c.Must(c.Store.Delete(c.Context(), c.Store.Keys("gregor-state/")...))
		c.Start(1, 2, 3)
		time.Sleep(2 * time.Minute)
		c.Want("objects", len(c.Store.Keys("t-")), 3)
		acceptReportedLoss(c, "does not record its deletion")
		c.AwaitUploaded(0)
	}, "metadata.log.max.record.bytes.between.snapshots=2048")
}

// No broker can record the deletion in the catalog before it has restarted and the metadata log is trimmed.
func TestTopicDeletionOutlivesMetadataLog(t *testing.T) {
	harness.WithStore(t, func(c harness.StoreCluster) {
		c.CreateTopic("other", 1)
		c.CreateTiered(2)
		c.MoveToTier(2, "a")
		c.SetConfig(kmsg.ConfigResourceTypeTopic, topic.RemoteLogMetadata, "min.insync.replicas", "3")
		c.Stop(3)
		removeTopic(c, "t")
		c.TrimMetadata("other")
		c.Kill(1, 2)
		c.Want("objects", len(c.Store.Keys("t-")), 3)
		c.Start(1, 2, 3)
		c.AwaitUploaded(0)
	}, "metadata.log.max.record.bytes.between.snapshots=2048", deletableCatalog)
}
