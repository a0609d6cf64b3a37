package clustertest

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/tier"
	"github.com/gregor-kafka/gregor/internal/topic"
	"github.com/gregor-kafka/gregor/vfs"
)

const deletableCatalog = "gregor.internal.topics.unprotected=" + topic.RemoteLogMetadata

// moveToTier writes one segment for each value to the empty topic t, and waits until the leader has deleted them locally.
func (c storeCluster) moveToTier(leader int, values ...string) {
	c.Helper()
	for i, value := range values {
		c.produce("t", value)
		c.awaitUploaded(i + 1)
	}
	c.awaitBody(leader, "/tier?topic=t", fmt.Sprintf(`"localStart": %d`, len(values)))
}

// awaitReport waits until the cluster's health contains text, or until it is healthy if text is empty.
func (c storeCluster) awaitReport(text string) (report string) {
	c.Helper()
	operator := c.operator(1)
	c.Poll(2*time.Second, 3*time.Minute, func() error {
		h, err := operator.Health(c.Context())
		if err != nil {
			return err
		}
		report = render.Health(h)
		if h.Healthy() != (text == "") || !strings.Contains(report, text) {
			return errors.New(report)
		}
		return nil
	})
	return report
}

func (c storeCluster) acceptReportedLoss(text string) {
	c.Helper()
	offer := regexp.MustCompile(tier.AcceptKey + "=([^`]+)").FindStringSubmatch(c.awaitReport(text))
	c.setConfig(kmsg.ConfigResourceTypeBroker, "", tier.AcceptKey, offer[1])
}

func (c storeCluster) removeTopic(name string) {
	_, err := kadm.NewClient(c.clientOf(1)).DeleteTopic(c.Context(), name)
	c.Must(err)
}

func (c storeCluster) electUncleanly() {
	operator := c.operator(1)
	plan, err := operator.PlanElections(c.Context(), true)
	c.Must(err)
	c.Must(operator.ElectLeaders(c.Context(), plan))
}

func TestLostRemoteMetadataKeepsLogStart(t *testing.T) {
	withStore(t, func(c storeCluster) {
		c.createTiered(2, 3)
		c.moveToTier(2, "a", "b")
		c.removeTopic(topic.RemoteLogMetadata)
		c.awaitReport("offsets 0 to 1 of t-0")
		c.produce("t", "c")
		time.Sleep(time.Minute)
		c.wantLogStarts(0, 2, 3)
		c.awaitBody(3, "/tier?topic=t", `"localStart": 2`)
		resp, err := c.clientOf(2).Broker(2).Request(c.Context(), fetchRequest(topic.Partition{Topic: "t"}, 0))
		c.Must(err)
		c.wantCode("fetch", resp.(*kmsg.FetchResponse).Topics[0].Partitions[0].ErrorCode, kerr.KafkaStorageError)

		_, err = c.operator(1).RebuildTier(c.Context(), admin.TierRebuildOptions{})
		c.Must(err)
		c.awaitReport("")
		c.wantValues("t", "a", "b", "c")
		c.awaitBody(3, "/tier?topic=t", `"localStart": 3`)
	}, deletableCatalog)
}

func TestAcceptedGap(t *testing.T) {
	withStore(t, func(c storeCluster) {
		c.createTiered(2, 3)
		c.moveToTier(2, "a", "lost", "c")
		c.removeTopic(topic.RemoteLogMetadata)
		c.awaitReport("gregor tier rebuild")
		for _, key := range c.store.Keys("t-") {
			if strings.Contains(key, "/00000000000000000001-") {
				c.Must(c.store.Delete(c.Context(), key))
			}
		}
		_, err := c.operator(1).RebuildTier(c.Context(), admin.TierRebuildOptions{})
		c.Must(err)
		c.acceptReportedLoss("offsets 1 to 1 of t-0")
		c.awaitReport("")
		c.produce("t", "end")
		c.want("values", valuesOf(c.readCommitted(kgo.ConsumeTopics("t"))), "[a c end]")
	}, deletableCatalog)
}

func TestOnlyReplicaContinuesAfterTier(t *testing.T) {
	withStore(t, func(c storeCluster) {
		c.createTiered(3)
		c.moveToTier(3, "a", "b")
		c.loseDisks(3)
		c.Start(3)
		time.Sleep(15 * time.Second)
		c.store.Down()
		c.electUncleanly()
		c.awaitReport("tiered storage delays a leader")
		c.wantCode("produce", c.produceBatch(3, 0), kerr.NotLeaderForPartition)
		c.store.Heal()
		c.awaitBody(3, "/tier?topic=t", `"localStart": 2`)
		c.produce("t", "c")
		c.wantValues("t", "a", "b", "c")
		c.awaitUploaded(3)
	})
}

func TestUncleanLeaderContinuesAfterTier(t *testing.T) {
	withStore(t, func(c storeCluster) {
		c.createTiered(2, 3)
		c.moveToTier(2, "a")
		c.Stop(3)
		c.produce("t", "b")
		c.awaitUploaded(2)
		time.Sleep(time.Second)
		c.Stop(2)
		c.Start(3)
		time.Sleep(15 * time.Second)
		c.electUncleanly()
		c.produce("t", "c")
		c.Start(2)
		c.awaitISR(1, "t", 2, time.Minute)
		c.wantValues("t", "a", "b", "c")
		c.awaitReport("")
	})
}

// The tier ends inside a transaction, whose marker was only on the lost disk.
func TestLeaderEndsTransactionsOfTier(t *testing.T) {
	for end, want := range map[kgo.TransactionEndTry]string{kgo.TryCommit: "[txn end]", kgo.TryAbort: "[end]"} {
		withStore(t, func(c storeCluster) {
			c.createTiered(3)
			client := c.client(kgo.TransactionalID("x"))
			c.Must(client.BeginTransaction())
			c.Must(client.ProduceSync(c.Context(), &kgo.Record{Topic: "t", Value: []byte("txn")}).FirstErr())
			time.Sleep(3 * time.Second)
			c.setConfig(kmsg.ConfigResourceTypeTopic, "t", "local.retention.bytes", "-2")
			c.setConfig(kmsg.ConfigResourceTypeBroker, "", "gregor.tier.upload.lag.max.ms", "0")
			time.Sleep(time.Second)
			c.Must(client.EndTransaction(c.Context(), end))
			c.awaitUploaded(1)
			c.loseDisks(3)
			c.Start(3)
			time.Sleep(15 * time.Second)
			c.electUncleanly()
			c.produce("t", "end")
			c.want("values", valuesOf(c.readCommitted(kgo.ConsumeTopics("t"))), want)
		}, "transaction.state.log.num.partitions=1")
	}
}

func TestCleanLeadersDoNotWaitForStore(t *testing.T) {
	withStore(t, func(c storeCluster) {
		c.store.Down()
		c.createTiered(3, 2)
		c.Must(tryCreate(c.Context(), c.clientOf(1), tieredTopic("alone", 3)))
		c.produce("alone", "a")
		c.Kill(3)
		c.produce("t", "a")
		c.Start(3)
		c.produce("alone", "b")
		c.wantValues("alone", "a", "b")
	})
}

func TestLostTieringConfigKeepsRemoteRecords(t *testing.T) {
	withStore(t, func(c storeCluster) {
		c.Must(tryCreate(c.Context(), c.clientOf(1), tieredTopic("first", 1)))
		c.createTopic("t", 2)
		restore := c.backUpMetadataLogs()
		c.setConfig(kmsg.ConfigResourceTypeTopic, "t", "remote.storage.enable", "true")
		c.setConfig(kmsg.ConfigResourceTypeTopic, "t", "local.retention.bytes", "0")
		c.moveToTier(2, "a", "b")
		restore()
		c.Start(1, 2, 3)
		c.awaitReport("remote.storage.enable=true")
		c.setConfig(kmsg.ConfigResourceTypeTopic, "t", "remote.storage.enable", "true")
		time.Sleep(time.Minute)
		c.wantValues("t", "a", "b")
	})
}

func TestTopicMissingFromMetadataKeepsObjects(t *testing.T) {
	withStore(t, func(c storeCluster) {
		c.Must(tryCreate(c.Context(), c.clientOf(1), tieredTopic("first", 1)))
		c.trimMetadata("first")
		restore := c.backUpMetadataLogs()
		c.createTiered(2)
		c.moveToTier(2, "a")
		restore()
		for _, id := range c.IDs() { // without these, no broker notices that the metadata has gone back
			c.Must(c.Node(id).Disk.Remove(appliedPath))
		}
		c.Must(vfs.RemoveAll(c.Node(2).Disk, "/data/t-0"))
		c.Must(c.store.Delete(c.Context(), c.store.Keys("gregor-state/")...))
		c.Start(1, 2, 3)
		time.Sleep(2 * time.Minute)
		c.want("objects", len(c.store.Keys("t-")), 3)
		c.acceptReportedLoss("does not record its deletion")
		c.awaitUploaded(0)
	}, "metadata.log.max.record.bytes.between.snapshots=2048")
}

// No broker can record the deletion in the catalog before it has restarted and the metadata log is trimmed.
func TestTopicDeletionOutlivesMetadataLog(t *testing.T) {
	withStore(t, func(c storeCluster) {
		c.createTopic("other", 1)
		c.createTiered(2)
		c.moveToTier(2, "a")
		c.setConfig(kmsg.ConfigResourceTypeTopic, topic.RemoteLogMetadata, "min.insync.replicas", "3")
		c.Stop(3)
		c.removeTopic("t")
		c.trimMetadata("other")
		c.Kill(1, 2)
		c.want("objects", len(c.store.Keys("t-")), 3)
		c.Start(1, 2, 3)
		c.awaitUploaded(0)
	}, "metadata.log.max.record.bytes.between.snapshots=2048", deletableCatalog)
}
