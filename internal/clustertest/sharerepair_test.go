package clustertest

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
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster"
	"github.com/gregor-kafka/gregor/internal/topic"
	"github.com/gregor-kafka/gregor/vfs"
)

// startShareCluster starts node 1 with both coordinators, and creates topic t on the given brokers.
func startShareCluster(t *testing.T, replicas ...int32) *testCluster {
	var quorum string
	if len(replicas) > 1 {
		quorum = bothRoles + " controller.quorum.voters=1@n1:9093"
	}
	c := startCluster(t, 1, "offsets.topic.num.partitions=1 offsets.topic.replication.factor=1 share.coordinator.state.topic.num.partitions=1",
		"share.coordinator.state.topic.replication.factor=1 share.coordinator.state.topic.min.isr=1 min.insync.replicas=1 gregor.http.listener=:80",
		"share.coordinator.state.topic.prune.interval.ms=1000 share.coordinator.cold.partition.snapshot.interval.ms=2000", quorum)
	c.createForShares("first", 1)
	c.workOn("first", "other", records.Accept)
	for len(c.IDs()) < int(replicas[len(replicas)-1]) {
		c.addBroker()
	}
	c.createForShares("t", replicas...)
	c.wantShared() // the group starts at the end of the empty log
	return c
}

func (c *testCluster) createForShares(name string, replicas ...int32) {
	c.Helper()
	c.Must(tryCreate(c.Context(), c.clientOf(1), assigned(name, replicas...)))
	c.awaitTopic(name, 1)
}

// workOn runs a share consumer until it is idle, and returns the values that it got.
func (c *testCluster) workOn(name, group string, ack records.Ack) (values []string) {
	c.Helper()
	c.Must(records.ConsumeShare(c.Context(), records.ShareOptions{
		Brokers: admin.Brokers{Addresses: []string{cluster.Addr(1)}, Dial: c.Dial}, Group: group, Topics: []string{name}, Ack: ack, IdleTimeout: 8 * time.Second,
	}, func(r *kgo.Record) error {
		values = append(values, string(r.Value))
		return nil
	}))
	return values
}

func (c *testCluster) wantShared(want ...string) {
	c.Helper()
	c.want("delivered", fmt.Sprint(c.workOn("t", "workers", records.Accept)), fmt.Sprint(want))
}

func (c *testCluster) wantGroupText(id, want string) {
	c.Helper()
	g, err := c.operator(1).DescribeGroup(c.Context(), id)
	c.Must(err)
	if text := render.Group(g); !strings.Contains(text, want) {
		c.Errorf("got %q, want %q", text, want)
	}
}

// wantShareRepair checks the log, the metric, describe, explain and health.
func (c *testCluster) wantShareRepair(node int, cause, text string) {
	c.Helper()
	c.wantGroupText("workers", text)
	h, err := c.operator(1).Health(c.Context())
	c.Must(err)
	_, explained := c.Get(1, "/cluster/group?id=workers")
	count := c.metric(node, fmt.Sprintf("gregor_share_state_repairs_total{cause=%q}", cause))
	if count == 0 || !strings.Contains(render.Health(h), text) || !strings.Contains(explained, text) || !strings.Contains(c.Node(node).Logged(), "group=workers") {
		c.Errorf("got %v repairs, health %q and explanation %q; want %q, and a log message", count, render.Health(h), explained, text)
	}
}

func (c *testCluster) resetWorkers(offset int64) {
	c.Helper()
	req := &kmsg.AlterShareGroupOffsetsRequest{GroupID: "workers", Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
		{Topic: "t", Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{StartOffset: offset}}},
	}}
	resp := c.Request(1, 9092, 0, req).(*kmsg.AlterShareGroupOffsetsResponse)
	c.wantCode("reset", resp.ErrorCode, nil)
	c.wantCode("reset of the partition", resp.Topics[0].Partitions[0].ErrorCode, nil)
}

func TestShareGroupAheadOfLog(t *testing.T) {
	t.Parallel()
	for name, later := range map[string][]string{"shorter": {"v"}, "regrown": {"v", "w", "x", "y", "z"}} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := startShareCluster(t, 2, 3)
				c.produce("t", "a")
				c.Stop(3)
				c.produce("t", "b", "c", "d")
				c.wantShared("a", "b", "c", "d")
				c.commit(c.client(), "readers", 4)
				c.Kill(2) // after a shutdown, the controller would know its offsets, and the new leader would continue above them
				c.Start(3)
				time.Sleep(5 * time.Second)
				plan, err := c.operator(1).PlanElections(c.Context(), true)
				c.Must(err)
				c.Must(c.operator(1).ElectLeaders(c.Context(), plan))
				time.Sleep(5 * time.Second)
				c.wantGroupText("workers", "1 partition whose start offset is past the log end")
				c.wantGroupText("readers", "t-0: offset 4, log end 1")
				c.wantHealth(1, false, `group "readers" is past the log end`)
				c.want("metric", c.metric(1, `gregor_group_partitions_past_log_end{group="readers",topic="t"}`), 1.0)

				c.produce("t", later...)
				c.Stop(1) // only an idle snapshot is left to load
				c.Start(1)
				c.wantShared(later...)
				c.wantShareRepair(3, "log-truncated", "delivery resumed at offset 1")
				c.wantShared()
			})
		})
	}
}

func TestShareGroupAfterPowerLossOfOnlyNode(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startShareCluster(t, 1)
		c.produce("t", "a")
		c.Stop(1)
		c.Start(1)
		c.setConfig(kmsg.ConfigResourceTypeTopic, "t", "flush.messages", "1")
		c.produce("t", "b")
		c.setConfig(kmsg.ConfigResourceTypeTopic, "t", "flush.messages", "1000")
		c.produce("t", "c", "d")
		c.wantShared("a", "b", "c", "d") // pruning syncs the state
		c.Node(1).Crash(nil)
		c.Start(1)
		c.produce("t", "x", "y", "z")
		c.wantValues("t", "a", "b", "x", "y", "z")
		c.wantShared("x", "y", "z")
	})
}

func TestShareGroupIsNotRewoundWithoutTruncation(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startShareCluster(t, 1)
		for _, v := range []string{"a", "b", "c"} {
			c.produce("t", v)
			c.wantShared(v)
			c.Stop(1)
			c.Start(1)
		}
		c.wantShared()
		c.resetWorkers(2) // in a leader epoch that never gets a record
		c.wantShared("c")
		c.Stop(1)
		c.Start(1)
		c.produce("t", "d")
		c.wantShared("d")
	})
}

// corruptWorkers restarts node 1 with a bit flip in each record of the group in an internal topic.
func (c *testCluster) corruptWorkers(name string) {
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
	f := func(name, lost string, check func(*testCluster)) {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := startShareCluster(t, 1)
				c.produce("t", "old")
				c.wantShared("old")
				c.corruptWorkers(lost)
				c.produce("t", "new")
				check(c)
				c.wantShared()
			})
		})
	}
	f("state", topic.ShareGroupState, func(c *testCluster) {
		c.wantShared("old", "new")
		c.wantShareRepair(1, "state-lost", "had lost its state")
	})
	f("state of an idle group", topic.ShareGroupState, func(c *testCluster) {
		time.Sleep(time.Minute)
		c.wantHealth(1, true, "had lost its state")
		c.resetWorkers(1)
		c.wantShared("new")
	})
	f("group", topic.ConsumerOffsets, func(c *testCluster) {
		c.wantShared("new")
		c.wantShareRepair(1, "group-lost", "kept its stored start offset 1")
	})
	f("group, then a reset", topic.ConsumerOffsets, func(c *testCluster) {
		c.resetWorkers(0)
		c.wantShared("old", "new")
	})
}

func TestRejectedDeadLetterKeepsItsNeighbors(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startShareCluster(t, 1)
		c.createForShares("dlq.t", 1)
		c.setConfig(kmsg.ConfigResourceTypeTopic, "dlq.t", "errors.deadletterqueue.group.enable", "true")
		c.setConfig(kmsg.ConfigResourceTypeTopic, "dlq.t", "cleanup.policy", "compact")
		c.setConfig(kmsg.ConfigResourceTypeGroupConfig, "workers", "errors.deadletterqueue.topic.name", "dlq.t")
		c.setConfig(kmsg.ConfigResourceTypeGroupConfig, "workers", "errors.deadletterqueue.copy.record.enable", "true")
		var all []*kgo.Record
		var want []string
		for i := range 100 {
			r := &kgo.Record{Topic: "t", Value: fmt.Append(nil, i)}
			all = append(all, r)
			if i%33 != 0 {
				r.Key, want = r.Value, append(want, string(r.Value))
			}
		}
		c.Must(c.client().ProduceSync(c.Context(), all...).FirstErr())
		c.want("rejected", len(c.workOn("t", "workers", records.Reject)), 100)
		c.wantValues("dlq.t", want...)
		c.want("dropped", c.metric(1, `gregor_share_dead_letters_dropped_total{group="workers"}`), 4.0)
	})
}

func TestShareGroupWorkerNamesTheFetchError(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startShareCluster(t, 1)
		c.produce("t", "a", "b", "c")
		c.Stop(1)
		c.corruptSecondBatch(1, "t")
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
		c.createForShares("new", 1)
		c.Must(records.ConsumeShare(c.Context(), records.ShareOptions{
			Brokers: admin.Brokers{Addresses: []string{cluster.Addr(2)}, Dial: c.Dial}, Group: "late", Topics: []string{"new"},
			From: &admin.Position{}, Ack: records.Accept, Timeout: time.Minute, IdleTimeout: 8 * time.Second,
		}, func(*kgo.Record) error { return errors.New("the empty topic has a record") }))
	})
}
