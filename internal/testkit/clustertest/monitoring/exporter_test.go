package monitoring

import (
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

const lagOfAll = `
	{consumergroup="g",topic="t",partition="0"} 9
	{consumergroup="g",topic="t",partition="1"} 18
	{consumergroup="g",topic="t",partition="2"} 27
	_sum{consumergroup="g",topic="t"} 54`

func TestExporterGroupMetrics(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3, harness.OneCoordinator)
		client, all := c.FillOnePerNode(), c.IDs()
		c.Commit(client, "a\"b\\\n", -1, 25)
		c.Commit(client, "invalid\xff", 1)
		c.Commit(client, "invalid\xfe", 1)
		c.WantSeries(all, "kafka_consumergroup_", `
			members{consumergroup="a\"b\\\n"} 0
			current_offset{consumergroup="a\"b\\\n",topic="t",partition="0"} -1
			current_offset{consumergroup="a\"b\\\n",topic="t",partition="1"} 25
			current_offset{consumergroup="a\"b\\\n",topic="t",partition="2"} -1
			current_offset_sum{consumergroup="a\"b\\\n",topic="t"} 23
			lag{consumergroup="a\"b\\\n",topic="t",partition="0"} -1
			lag{consumergroup="a\"b\\\n",topic="t",partition="1"} -5
			lag{consumergroup="a\"b\\\n",topic="t",partition="2"} -1
			lag_sum{consumergroup="a\"b\\\n",topic="t"} -5`)
		c.WantSeries(all, "gregor_group_lag_records", `{group="a\"b\\\n",topic="t",partition="1"} 0`)
		c.Want("groups without series", c.Metric(1, "gregor_groups_without_series"), 2)

		del := &kmsg.DeleteTopicsRequest{TopicNames: []string{"t"}, TimeoutMillis: 5000}
		c.WantCode("delete", harness.Request[*kmsg.DeleteTopicsResponse](c, 1, 9092, 5, del).Topics[0].ErrorCode, nil)
		c.CreateOnePerNode()
		c.WantSeries(all, "kafka_consumergroup_lag", "")
		c.WantSeries(all, "kafka_consumergroup_current", "")
	})
}

// A leader that is slow or down costs a scrape half a second, and only the lag of its partitions.
func TestLagWithFailingLeader(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3, harness.OneCoordinator, "gregor.fast.failover.enable=false") // a dead leader stays the leader for a while
		c.Commit(c.FillOnePerNode(), "g", 1, 2, 3)
		coordinator := []int{1}
		wantAll := func() {
			t.Helper()
			c.WantSeries(coordinator, "kafka_consumergroup_lag", lagOfAll)
			c.WantSeries(coordinator, "gregor_group_lag_unknown_partitions", "")
		}
		wantMissing := func(leader string) {
			t.Helper()
			c.WantSeries(coordinator, "kafka_consumergroup_lag", `
				{consumergroup="g",topic="t",partition="0"} 9
				{consumergroup="g",topic="t",partition="1"} 18`)
			c.WantSeries(coordinator, "gregor_group_lag_unknown_partitions", `{leader="`+leader+`"} 1`)
		}
		wantAll()

		c.Link(1, 3).SetDelay(func() time.Duration { return 600 * time.Millisecond })
		const requests = `kafka_network_requestmetrics_requests_total{request="ListOffsets",version="7"}`
		before, began, done := c.Metric(2, requests), time.Now(), make(chan struct{})
		for range 3 {
			go func() {
				defer func() { done <- struct{}{} }()
				c.Get(1, "/metrics")
			}()
			time.Sleep(10 * time.Millisecond)
		}
		for range 3 {
			<-done
		}
		c.Want("duration of concurrent scrapes", time.Since(began), 500*time.Millisecond)
		c.Want("their requests to the healthy leader", c.Metric(2, requests)-before, 2) // for the end and the start offsets
		wantMissing("3")
		c.Link(1, 3).SetDelay(nil)
		time.Sleep(time.Minute)
		wantAll()

		c.Stop(3) // the next scrape finds a broken connection
		c.Start(3)
		time.Sleep(time.Minute)
		wantAll()

		c.Kill(3)
		wantMissing("3")
		time.Sleep(time.Minute)
		wantMissing("-1")
	})
}

// Each series has one source, while a node that Prometheus can still reach loses its partitions to the others.
func TestExporterMetricsInFailover(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3, harness.OneCoordinator)
		all := c.IDs()
		c.CreateTopic("__consumer_offsets", 1, 2, 3)
		c.CreateTopic("single", 1)
		c.CreateTopic("t", 1, 3)
		c.Produce("t", "a", "b", "c")
		c.Commit(c.FastClient(), "g", 1)
		c.Want("brokers", c.Series(all, "kafka_brokers"), "map[kafka_brokers:3]")
		for _, other := range all[1:] {
			c.Link(1, other).Cut()
			c.Link(other, 1).Cut()
		}
		for range 30 {
			time.Sleep(time.Second)
			c.Series(all, "kafka_broker", "kafka_topic_", "kafka_consumergroup_")
		}
		c.WantSeries(all, "kafka_broker", `
			s 2
			_info{id="2",address="n2:9092"} 1
			_info{id="3",address="n3:9092"} 1`)
		got := c.Series(all, "kafka_topic_")
		maps.DeleteFunc(got, func(name string, _ float64) bool { return strings.Contains(name, "__consumer_offsets") })
		const single, moved = `{topic="single",partition="0"}`, `{topic="t",partition="0"}`
		want := map[string]float64{
			`kafka_topic_partitions{topic="single"}`:                    1,
			"kafka_topic_partition_replicas" + single:                   1,
			"kafka_topic_partition_in_sync_replica" + single:            float64(len(c.FirstPartition(2, "single").ISR)),
			"kafka_topic_partition_leader_is_preferred" + single:        0,
			"kafka_topic_partition_under_replicated_partition" + single: float64(1 - len(c.FirstPartition(2, "single").ISR)),
			`kafka_topic_partitions{topic="t"}`:                         1,
			"kafka_topic_partition_leader" + moved:                      3,
			"kafka_topic_partition_oldest_offset" + moved:               0,
			"kafka_topic_partition_current_offset" + moved:              3,
			"kafka_topic_partition_replicas" + moved:                    2,
			"kafka_topic_partition_in_sync_replica" + moved:             1,
			"kafka_topic_partition_leader_is_preferred" + moved:         0,
			"kafka_topic_partition_under_replicated_partition" + moved:  1,
		}
		c.Want("difference", cmp.Diff(want, got), "")
		c.WantSeries(all, "kafka_consumergroup_lag_sum", `{consumergroup="g",topic="t"} 2`)
		c.Want("quorum on the isolated node", c.Metric(1, "gregor_quorum_available"), 0)
		c.Want("quorum on another node", c.Metric(2, "gregor_quorum_available"), 1)
		c.Network.Heal()
	})
}

func TestSeriesLimits(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3, harness.OneCoordinator)
		client := c.FillOnePerNode()
		c.Commit(client, "g", 1, 2, 3)
		c.Commit(client, "h", 4)
		c.SetConfig(kmsg.ConfigResourceTypeBroker, "", "gregor.metrics.max.group.offsets", "2")
		c.SetConfig(kmsg.ConfigResourceTypeBroker, "", "gregor.metrics.max.partitions", "0")
		c.WantSeries(c.IDs(), "kafka_consumergroup_lag", `
			{consumergroup="h",topic="t",partition="0"} 6
			_sum{consumergroup="g",topic="t"} 54
			_sum{consumergroup="h",topic="t"} 6`)
		c.Want("omitted offsets", c.Metric(1, "gregor_group_offsets_without_series"), 3)
		c.Want("omitted partitions", c.Metric(1, "gregor_partitions_without_samples"), 2)
		c.Want("series of partitions", c.Series(c.IDs(), "kafka_topic_partition_", "kafka_log_log_", "kafka_cluster_partition_"), "map[]")
	})
}

func TestUnsubscribedTopicIsMarked(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3, harness.OneCoordinator)
		client := c.FillOnePerNode()
		c.Commit(client, "empty", 1)
		for _, topic := range []string{"t", "other"} {
			c.Commit(client, "consumer-"+topic, 1)
			c.WantCode("heartbeat", harness.Request[*kmsg.ConsumerGroupHeartbeatResponse](c, 1, 9092, 1, &kmsg.ConsumerGroupHeartbeatRequest{
				Group: "consumer-" + topic, MemberID: "a", RebalanceTimeoutMillis: 1000, SubscribedTopicNames: []string{topic},
				Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
			}).ErrorCode, nil)
			c.Commit(client, "classic-"+topic, 1)
			subscription := (&kmsg.ConsumerMemberMetadata{Topics: []string{topic}}).AppendTo(nil)
			c.WantCode("join", harness.Request[*kmsg.JoinGroupResponse](c, 1, 9092, 3, &kmsg.JoinGroupRequest{
				Group: "classic-" + topic, SessionTimeoutMillis: 30_000, RebalanceTimeoutMillis: 30_000, ProtocolType: "consumer",
				Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: subscription}},
			}).ErrorCode, nil)
		}
		c.WantSeries(c.IDs(), "gregor_group_topic_unsubscribed", `
			{group="classic-other",topic="t"} 1
			{group="consumer-other",topic="t"} 1`)
	})
}

func TestExporterCountsMembersOfBothProtocols(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3, harness.OneCoordinator)
		client := c.FillOnePerNode()
		c.Commit(client, "g", 1, 2, 3)
		for _, member := range []string{"a", "b"} {
			c.WantCode("heartbeat", harness.Request[*kmsg.ConsumerGroupHeartbeatResponse](c, 1, 9092, 1, &kmsg.ConsumerGroupHeartbeatRequest{
				Group: "g", MemberID: member, RebalanceTimeoutMillis: 1000, SubscribedTopicNames: []string{"t"}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
			}).ErrorCode, nil)
		}
		c.WantCode("join", harness.Request[*kmsg.JoinGroupResponse](c, 1, 9092, 3, &kmsg.JoinGroupRequest{
			Group: "classic", SessionTimeoutMillis: 30_000, RebalanceTimeoutMillis: 30_000, ProtocolType: "consumer", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range"}},
		}).ErrorCode, nil)
		c.WantSeries(c.IDs(), "kafka_consumergroup_members", `
			{consumergroup="classic"} 1
			{consumergroup="g"} 2`)
		c.WantSeries(c.IDs(), "kafka_consumergroup_lag", lagOfAll)
		c.WantSeries(c.IDs(), "gregor_group_without_offsets", `{group="classic"} 1`)
	})
}

// The coordinator leads partition 0, and needs another leader's log start offset for partition 1.
func TestDeletedRecordsAreNoLag(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3, harness.OneCoordinator)
		c.Commit(c.FillOnePerNode(), "g", 1, 2, 3)
		c.WantSeries(c.IDs(), "gregor_group_deleted_unread_records", "")
		for partition, offset := range []int64{10, 5} {
			request := &kmsg.DeleteRecordsRequest{TimeoutMillis: 5000, Topics: []kmsg.DeleteRecordsRequestTopic{
				{Topic: "t", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Partition: int32(partition), Offset: offset}}},
			}}
			c.WantCode("delete", harness.Request[*kmsg.DeleteRecordsResponse](c, partition+1, 9092, 2, request).Topics[0].Partitions[0].ErrorCode, nil)
		}
		c.WantSeries(c.IDs(), "gregor_group_lag_records", `
			{group="g",topic="t",partition="0"} 0
			{group="g",topic="t",partition="1"} 15
			{group="g",topic="t",partition="2"} 27`)
		c.WantSeries(c.IDs(), "gregor_group_topic_lag_records", `{group="g",topic="t"} 42`)
		c.WantSeries(c.IDs(), "gregor_group_deleted_unread_records", `{group="g",topic="t"} 12`)
		c.WantSeries(c.IDs(), "kafka_consumergroup_lag", lagOfAll)
	})
}
