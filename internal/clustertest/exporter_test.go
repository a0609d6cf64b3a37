package clustertest

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// oneCoordinator puts all groups on one broker, and keeps the number of partitions small.
const oneCoordinator = "offsets.topic.num.partitions=1 " + withHTTP

// series scrapes the nodes and returns the series that start with one of the prefixes. It fails the test if Prometheus
// would reject a response, or if a series appears twice.
func (c *testCluster) series(nodes []int, prefixes ...string) map[string]float64 {
	c.Helper()
	all := map[string]float64{}
	for _, node := range nodes {
		_, text := c.Get(node, "/metrics")
		parser := expfmt.NewTextParser(model.LegacyValidation)
		_, err := parser.TextToMetricFamilies(strings.NewReader(text))
		c.Must(err)
		for line := range strings.Lines(text) {
			if !slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(line, p) }) {
				continue
			}
			end := strings.LastIndexByte(line, ' ')
			if _, twice := all[line[:end]]; twice {
				c.Fatalf("node %d repeats the series %s", node, line)
			}
			all[line[:end]], err = strconv.ParseFloat(strings.TrimSpace(line[end:]), 64)
			c.Must(err)
		}
	}
	return all
}

// wantSeries checks that the nodes together report exactly the given series with a prefix. want has one line for each,
// without the prefix.
func (c *testCluster) wantSeries(nodes []int, prefix, want string) {
	c.Helper()
	var got, lines []string
	for name, value := range c.series(nodes, prefix) {
		got = append(got, fmt.Sprint(strings.TrimPrefix(name, prefix), " ", value))
	}
	for line := range strings.Lines(strings.TrimSpace(want)) {
		lines = append(lines, strings.TrimSpace(line))
	}
	slices.Sort(got)
	slices.Sort(lines)
	if diff := cmp.Diff(lines, got); diff != "" {
		c.Fatalf("%s: -want +got\n%s", prefix, diff)
	}
}

// createOnePerNode creates topic t, whose partition i has its only replica on node i+1.
func (c *testCluster) createOnePerNode() {
	c.Helper()
	t := assigned("t", 1)
	for i := range int32(2) {
		t.ReplicaAssignment = append(t.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: i + 1, Replicas: []int32{i + 2}})
	}
	c.Must(tryCreate(c.Context(), c.client(), t))
	time.Sleep(time.Second)
}

// fillOnePerNode creates topic t, writes 10, 20 and 30 records to its partitions, and makes node 1 the only coordinator.
func (c *testCluster) fillOnePerNode() *kgo.Client {
	c.Helper()
	c.createTopic("__consumer_offsets", 1)
	c.createOnePerNode()
	client := c.client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	var records []*kgo.Record
	for p := range int32(3) {
		for range 10 * (p + 1) {
			records = append(records, &kgo.Record{Topic: "t", Partition: p})
		}
	}
	c.Must(client.ProduceSync(c.Context(), records...).FirstErr())
	return client
}

// commit commits offsets for the first partitions of topic t, in a group without members.
func (c *testCluster) commit(client *kgo.Client, group string, offsets ...int64) {
	c.Helper()
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Group, req.Topics = group, []kmsg.OffsetCommitRequestTopic{{Topic: "t", TopicID: c.topic(1, "t").TopicID}}
	for p, offset := range offsets {
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, kmsg.OffsetCommitRequestTopicPartition{Partition: int32(p), Offset: offset, LeaderEpoch: -1})
	}
	resp, err := req.RequestWith(c.Context(), client)
	c.Must(err)
	for _, p := range resp.Topics[0].Partitions {
		c.wantCode("commit", p.ErrorCode, nil)
	}
}

const lagOfAll = `
	{consumergroup="g",topic="t",partition="0"} 9
	{consumergroup="g",topic="t",partition="1"} 18
	{consumergroup="g",topic="t",partition="2"} 27
	_sum{consumergroup="g",topic="t"} 54`

func TestExporterGroupMetrics(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, oneCoordinator)
		client, all := c.fillOnePerNode(), c.IDs()
		c.commit(client, "a\"b\\\n", -1, 25)
		c.commit(client, "invalid\xff", 1)
		c.commit(client, "invalid\xfe", 1)
		c.wantSeries(all, "kafka_consumergroup_", `
			members{consumergroup="a\"b\\\n"} 0
			current_offset{consumergroup="a\"b\\\n",topic="t",partition="0"} -1
			current_offset{consumergroup="a\"b\\\n",topic="t",partition="1"} 25
			current_offset{consumergroup="a\"b\\\n",topic="t",partition="2"} -1
			current_offset_sum{consumergroup="a\"b\\\n",topic="t"} 23
			lag{consumergroup="a\"b\\\n",topic="t",partition="0"} -1
			lag{consumergroup="a\"b\\\n",topic="t",partition="1"} -5
			lag{consumergroup="a\"b\\\n",topic="t",partition="2"} -1
			lag_sum{consumergroup="a\"b\\\n",topic="t"} -5`)
		c.wantSeries(all, "gregor_group_lag_records", `{group="a\"b\\\n",topic="t",partition="1"} 0`)
		c.want("groups without series", c.metric(1, "gregor_groups_without_series"), 2)

		del := &kmsg.DeleteTopicsRequest{TopicNames: []string{"t"}, TimeoutMillis: 5000}
		c.wantCode("delete", request[*kmsg.DeleteTopicsResponse](c, 1, 9092, 5, del).Topics[0].ErrorCode, nil)
		c.createOnePerNode()
		c.wantSeries(all, "kafka_consumergroup_lag", "")
		c.wantSeries(all, "kafka_consumergroup_current", "")
	})
}

// A leader that is slow or down costs a scrape half a second, and only the lag of its partitions.
func TestLagWithFailingLeader(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, oneCoordinator, "gregor.fast.failover.enable=false") // a dead leader stays the leader for a while
		c.commit(c.fillOnePerNode(), "g", 1, 2, 3)
		coordinator := []int{1}
		wantAll := func() {
			t.Helper()
			c.wantSeries(coordinator, "kafka_consumergroup_lag", lagOfAll)
			c.wantSeries(coordinator, "gregor_group_lag_unknown_partitions", "")
		}
		wantMissing := func(leader string) {
			t.Helper()
			c.wantSeries(coordinator, "kafka_consumergroup_lag", `
				{consumergroup="g",topic="t",partition="0"} 9
				{consumergroup="g",topic="t",partition="1"} 18`)
			c.wantSeries(coordinator, "gregor_group_lag_unknown_partitions", `{leader="`+leader+`"} 1`)
		}
		wantAll()

		c.Link(1, 3).SetDelay(func() time.Duration { return 600 * time.Millisecond })
		const requests = `kafka_network_requestmetrics_requests_total{request="ListOffsets",version="7"}`
		before, began, done := c.metric(2, requests), time.Now(), make(chan struct{})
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
		c.want("duration of concurrent scrapes", time.Since(began), 500*time.Millisecond)
		c.want("their requests to the healthy leader", c.metric(2, requests)-before, 1)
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
		c := startCluster(t, 3, oneCoordinator)
		all := c.IDs()
		c.createTopic("__consumer_offsets", 1, 2, 3)
		c.createTopic("single", 1)
		c.createTopic("t", 1, 3)
		c.produce("t", "a", "b", "c")
		c.commit(c.client(), "g", 1)
		c.want("brokers", c.series(all, "kafka_brokers"), "map[kafka_brokers:3]")
		for _, other := range all[1:] {
			c.Link(1, other).Cut()
			c.Link(other, 1).Cut()
		}
		for range 30 {
			time.Sleep(time.Second)
			c.series(all, "kafka_broker", "kafka_topic_", "kafka_consumergroup_")
		}
		c.wantSeries(all, "kafka_broker", `
			s 2
			_info{id="2",address="n2:9092"} 1
			_info{id="3",address="n3:9092"} 1`)
		got := c.series(all, "kafka_topic_")
		maps.DeleteFunc(got, func(name string, _ float64) bool { return strings.Contains(name, "__consumer_offsets") })
		const single, moved = `{topic="single",partition="0"}`, `{topic="t",partition="0"}`
		want := map[string]float64{
			`kafka_topic_partitions{topic="single"}`:                    1,
			"kafka_topic_partition_replicas" + single:                   1,
			"kafka_topic_partition_in_sync_replica" + single:            float64(len(c.partition(2, "single").ISR)),
			"kafka_topic_partition_leader_is_preferred" + single:        0,
			"kafka_topic_partition_under_replicated_partition" + single: float64(1 - len(c.partition(2, "single").ISR)),
			`kafka_topic_partitions{topic="t"}`:                         1,
			"kafka_topic_partition_leader" + moved:                      3,
			"kafka_topic_partition_oldest_offset" + moved:               0,
			"kafka_topic_partition_current_offset" + moved:              3,
			"kafka_topic_partition_replicas" + moved:                    2,
			"kafka_topic_partition_in_sync_replica" + moved:             1,
			"kafka_topic_partition_leader_is_preferred" + moved:         0,
			"kafka_topic_partition_under_replicated_partition" + moved:  1,
		}
		c.want("difference", cmp.Diff(want, got), "")
		c.wantSeries(all, "kafka_consumergroup_lag_sum", `{consumergroup="g",topic="t"} 2`)
		c.want("quorum on the isolated node", c.metric(1, "gregor_quorum_available"), 0)
		c.want("quorum on another node", c.metric(2, "gregor_quorum_available"), 1)
		c.Network.Heal()
	})
}

func TestSeriesLimits(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, oneCoordinator)
		client := c.fillOnePerNode()
		c.commit(client, "g", 1, 2, 3)
		c.commit(client, "h", 4)
		c.setConfig(kmsg.ConfigResourceTypeBroker, "", "gregor.metrics.max.group.offsets", "2")
		c.setConfig(kmsg.ConfigResourceTypeBroker, "", "gregor.metrics.max.partitions", "0")
		c.wantSeries(c.IDs(), "kafka_consumergroup_lag", `
			{consumergroup="h",topic="t",partition="0"} 6
			_sum{consumergroup="g",topic="t"} 54
			_sum{consumergroup="h",topic="t"} 6`)
		c.want("omitted offsets", c.metric(1, "gregor_group_offsets_without_series"), 3)
		c.want("omitted partitions", c.metric(1, "gregor_partitions_without_samples"), 2)
		c.want("series of partitions", c.series(c.IDs(), "kafka_topic_partition_", "kafka_log_log_", "kafka_cluster_partition_"), "map[]")
	})
}

func TestExporterCountsMembersOfBothProtocols(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, oneCoordinator)
		client := c.fillOnePerNode()
		c.commit(client, "g", 1, 2, 3)
		for _, member := range []string{"a", "b"} {
			c.wantCode("heartbeat", request[*kmsg.ConsumerGroupHeartbeatResponse](c, 1, 9092, 1, &kmsg.ConsumerGroupHeartbeatRequest{
				Group: "g", MemberID: member, RebalanceTimeoutMillis: 1000, SubscribedTopicNames: []string{"t"}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
			}).ErrorCode, nil)
		}
		c.wantCode("join", request[*kmsg.JoinGroupResponse](c, 1, 9092, 3, &kmsg.JoinGroupRequest{
			Group: "classic", SessionTimeoutMillis: 30_000, RebalanceTimeoutMillis: 30_000, ProtocolType: "consumer", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range"}},
		}).ErrorCode, nil)
		c.wantSeries(c.IDs(), "kafka_consumergroup_members", `
			{consumergroup="classic"} 1
			{consumergroup="g"} 2`)
		c.wantSeries(c.IDs(), "kafka_consumergroup_lag", lagOfAll)
		c.wantSeries(c.IDs(), "gregor_group_without_offsets", `{group="classic"} 1`)
	})
}
