package disks

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/records"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/vfs"
)

// startShareCluster starts node 1 with both coordinators, and creates topic t on the given brokers.
func startShareCluster(t *testing.T, replicas ...int32) *harness.TestCluster {
	var quorum string
	if len(replicas) > 1 {
		quorum = harness.BothRoles + " controller.quorum.voters=1@n1:9093"
	}
	c := harness.Start(t, 1, harness.NoBackgroundSyncs, "offsets.topic.num.partitions=1 offsets.topic.replication.factor=1 share.coordinator.state.topic.num.partitions=1",
		"share.coordinator.state.topic.replication.factor=1 share.coordinator.state.topic.min.isr=1 min.insync.replicas=1 gregor.http.listener=:80",
		"share.coordinator.state.topic.prune.interval.ms=1000 share.coordinator.cold.partition.snapshot.interval.ms=2000", quorum)
	c.CreateForShares("first", 1)
	c.WorkOn("first", "other", records.Accept)
	for len(c.IDs()) < int(replicas[len(replicas)-1]) {
		c.AddBroker()
	}
	c.CreateForShares("t", replicas...)
	c.WantShared() // the group starts at the end of the empty log
	return c
}

func wantGroupText(c *harness.TestCluster, id, want string) {
	c.Helper()
	g, err := c.Operator(1).DescribeGroup(c.Context(), id)
	c.Must(err)
	if text := render.Group(g); !strings.Contains(text, want) {
		c.Errorf("got %q, want %q", text, want)
	}
}

// wantShareRepair checks the log, the metric, describe, explain and health.
func wantShareRepair(c *harness.TestCluster, node int, cause, text string) {
	c.Helper()
	wantGroupText(c, "workers", text)
	h, err := c.Operator(1).Health(c.Context())
	c.Must(err)
	_, explained := c.Get(1, "/cluster/group?id=workers")
	count := c.Metric(node, fmt.Sprintf("gregor_share_state_repairs_total{cause=%q}", cause))
	if count == 0 || !strings.Contains(render.Health(h), text) || !strings.Contains(explained, text) || !strings.Contains(c.Node(node).Logged(), "group=workers") {
		c.Errorf("got %v repairs, health %q and explanation %q; want %q, and a log message", count, render.Health(h), explained, text)
	}
}

func resetWorkers(c *harness.TestCluster, offset int64) {
	c.Helper()
	req := &kmsg.AlterShareGroupOffsetsRequest{GroupID: "workers", Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
		{Topic: "t", Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{StartOffset: offset}}},
	}}
	resp := c.Request(1, 9092, 0, req).(*kmsg.AlterShareGroupOffsetsResponse)
	c.WantCode("reset", resp.ErrorCode, nil)
	c.WantCode("reset of the partition", resp.Topics[0].Partitions[0].ErrorCode, nil)
}

func TestShareGroupAheadOfLog(t *testing.T) {
	t.Parallel()
	for name, later := range map[string][]string{"shorter": {"v"}, "regrown": {"v", "w", "x", "y", "z"}} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := startShareCluster(t, 2, 3)
				c.Produce("t", "a")
				c.Stop(3)
				c.Produce("t", "b", "c", "d")
				c.WantShared("a", "b", "c", "d")
				c.Commit(c.FastClient(), "readers", 4)
				c.Kill(2) // after a shutdown, the controller would know its offsets, and the new leader would continue above them
				c.Start(3)
				time.Sleep(5 * time.Second)
				plan, err := c.Operator(1).PlanElections(c.Context(), true)
				c.Must(err)
				c.Must(c.Operator(1).ElectLeaders(c.Context(), plan))
				time.Sleep(5 * time.Second)
				wantGroupText(c, "workers", "1 partition whose start offset is past the log end")
				wantGroupText(c, "readers", "t-0: offset 4, log end 1")
				c.WantHealth(1, false, `group "readers" is past the log end`)
				c.Want("metric", c.Metric(1, `gregor_group_partitions_past_log_end{group="readers",topic="t"}`), 1.0)

				c.Produce("t", later...)
				c.Stop(1) // only an idle snapshot is left to load
				c.Start(1)
				c.WantShared(later...)
				wantShareRepair(c, 3, "log-truncated", "delivery resumed at offset 1")
				c.WantShared()
			})
		})
	}
}

func TestShareGroupAfterPowerLossOfOnlyNode(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startShareCluster(t, 1)
		c.Produce("t", "a")
		c.Stop(1)
		c.Start(1)
		c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "flush.messages", "1")
		c.Produce("t", "b")
		c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "flush.messages", "1000")
		c.Produce("t", "c", "d")
		c.WantShared("a", "b", "c", "d") // pruning syncs the state
		c.Node(1).Crash(nil)
		c.Start(1)
		c.Produce("t", "x", "y", "z")
		c.WantValues("t", "a", "b", "x", "y", "z")
		c.WantShared("x", "y", "z")
	})
}

func TestShareGroupIsNotRewoundWithoutTruncation(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startShareCluster(t, 1)
		for _, v := range []string{"a", "b", "c"} {
			c.Produce("t", v)
			c.WantShared(v)
			c.Stop(1)
			c.Start(1)
		}
		c.WantShared()
		resetWorkers(c, 2) // in a leader epoch that never gets a record
		c.WantShared("c")
		c.Stop(1)
		c.Start(1)
		c.Produce("t", "d")
		c.WantShared("d")
	})
}

// corruptWorkers restarts node 1 with a bit flip in each record of the group in an internal topic.
func corruptWorkers(c *harness.TestCluster, name string) {
	c.Helper()
	c.Stop(1)
	disk, path := c.Node(1).Disk, "/data/"+name+"-0/00000000000000000000.log"
	data, err := vfs.ReadFile(disk, path, 1<<20)
	c.Must(err)
	f, err := disk.OpenFile(path, os.O_RDWR, 0)
	c.Must(err)
	_, err = f.WriteAt([]byte(strings.ReplaceAll(string(data), "workers", "vorkers")), 0)
	c.Must(errors.Join(err, f.Close()))
	c.Start(1)
	time.Sleep(time.Second)
}

func TestShareGroupSurvivesLossOfEitherStore(t *testing.T) {
	t.Parallel()
	f := func(name, lost string, check func(*harness.TestCluster)) {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := startShareCluster(t, 1)
				c.Produce("t", "old")
				c.WantShared("old")
				corruptWorkers(c, lost)
				c.Produce("t", "new")
				check(c)
				c.WantShared()
			})
		})
	}
	f("state", topic.ShareGroupState, func(c *harness.TestCluster) {
		c.WantShared("old", "new")
		wantShareRepair(c, 1, "state-lost", "had lost its state")
	})
	f("state of an idle group", topic.ShareGroupState, func(c *harness.TestCluster) {
		time.Sleep(time.Minute)
		c.WantHealth(1, true, "had lost its state")
		resetWorkers(c, 1)
		c.WantShared("new")
	})
	f("group", topic.ConsumerOffsets, func(c *harness.TestCluster) {
		c.WantShared("new")
		wantShareRepair(c, 1, "group-lost", "kept its stored start offset 1")
	})
	f("group, then a reset", topic.ConsumerOffsets, func(c *harness.TestCluster) {
		resetWorkers(c, 0)
		c.WantShared("old", "new")
	})
}

func TestRejectedDeadLetterKeepsItsNeighbors(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startShareCluster(t, 1)
		c.CreateForShares("dlq.t", 1)
		c.SetConfig(kmsg.ConfigResourceTypeTopic, "dlq.t", "errors.deadletterqueue.group.enable", "true")
		c.SetConfig(kmsg.ConfigResourceTypeTopic, "dlq.t", "cleanup.policy", "compact")
		c.SetConfig(kmsg.ConfigResourceTypeGroupConfig, "workers", "errors.deadletterqueue.topic.name", "dlq.t")
		c.SetConfig(kmsg.ConfigResourceTypeGroupConfig, "workers", "errors.deadletterqueue.copy.record.enable", "true")
		var all []*kgo.Record
		var want []string
		for i := range 100 {
			r := &kgo.Record{Topic: "t", Value: fmt.Append(nil, i)}
			all = append(all, r)
			if i%33 != 0 {
				r.Key, want = r.Value, append(want, string(r.Value))
			}
		}
		c.Must(c.FastClient().ProduceSync(c.Context(), all...).FirstErr())
		c.Want("rejected", len(c.WorkOn("t", "workers", records.Reject)), 100)
		c.WantValues("dlq.t", want...)
		c.Want("dropped", c.Metric(1, `gregor_share_dead_letters_dropped_total{group="workers"}`), 0.0)
		c.WantHealth(1, false, "4 dead letters waiting")
		c.SetConfig(kmsg.ConfigResourceTypeTopic, "dlq.t", "cleanup.policy", "delete")
		time.Sleep(time.Minute)
		c.WantValues("dlq.t", append(want, "0", "33", "66", "99")...)
	})
}

func TestShareGroupWorkerNamesTheFetchError(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startShareCluster(t, 1)
		c.Produce("t", "a", "b", "c")
		c.Stop(1)
		c.CorruptSecondBatch(1, "t")
		c.Start(1)
		err := records.ConsumeShare(c.Context(), records.ShareOptions{
			Brokers: admin.Brokers{Addresses: []string{cluster.Addr(1)}, Dial: c.Dial}, Group: "workers", Topics: []string{"t"}, Ack: records.Accept, IdleTimeout: 8 * time.Second,
		}, func(*kgo.Record) error { return nil })
		if !strings.Contains(strings.ToLower(fmt.Sprint(err)), "corrupt") {
			t.Errorf("got %v, want an error that names the corruption", err)
		}
	})
}

func TestShareConsumerWaitsForLaggingMetadata(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startShareCluster(t, 2, 3)
		c.Link(1, 2).Cut()
		c.Link(1, 3).Cut()
		defer time.AfterFunc(2*time.Second, c.Network.Heal).Stop()
		c.CreateForShares("new", 1)
		c.Must(records.ConsumeShare(c.Context(), records.ShareOptions{
			Brokers: admin.Brokers{Addresses: []string{cluster.Addr(2)}, Dial: c.Dial}, Group: "late", Topics: []string{"new"},
			From: &admin.Position{}, Ack: records.Accept, Timeout: time.Minute, IdleTimeout: 8 * time.Second,
		}, func(*kgo.Record) error { return errors.New("the empty topic has a record") }))
	})
}
