package harness

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster"
)

// OneCoordinator puts all groups on one broker, and keeps the number of partitions small.
const OneCoordinator = "offsets.topic.num.partitions=1 " + WithHTTP

// Series scrapes the nodes and returns the series that start with one of the prefixes. It fails the test if Prometheus
// would reject a response, or if a series appears twice.
func (c *TestCluster) Series(nodes []int, prefixes ...string) map[string]float64 {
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

// WantSeries checks that the nodes together report exactly the given series with a prefix. want has one line for each,
// without the prefix.
func (c *TestCluster) WantSeries(nodes []int, prefix, want string) {
	c.Helper()
	var got, lines []string
	for name, value := range c.Series(nodes, prefix) {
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

// CreateOnePerNode creates topic t, whose partition i has its only replica on node i+1.
func (c *TestCluster) CreateOnePerNode() {
	c.Helper()
	t := Assigned("t", 1)
	for i := range int32(2) {
		t.ReplicaAssignment = append(t.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: i + 1, Replicas: []int32{i + 2}})
	}
	c.Must(TryCreate(c.Context(), c.FastClient(), t))
	time.Sleep(time.Second)
}

// FillOnePerNode creates topic t, writes 10, 20 and 30 records to its partitions, and makes node 1 the only coordinator.
func (c *TestCluster) FillOnePerNode() *kgo.Client {
	c.Helper()
	c.CreateTopic("__consumer_offsets", 1)
	c.CreateOnePerNode()
	client := c.FastClient(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	var records []*kgo.Record
	for p := range int32(3) {
		for range 10 * (p + 1) {
			records = append(records, &kgo.Record{Topic: "t", Partition: p})
		}
	}
	c.Must(client.ProduceSync(c.Context(), records...).FirstErr())
	return client
}

// Commit commits offsets for the first partitions of topic t, in a group without members.
func (c *TestCluster) Commit(client *kgo.Client, group string, offsets ...int64) {
	c.Helper()
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Group, req.Topics = group, []kmsg.OffsetCommitRequestTopic{{Topic: "t", TopicID: c.Topic(1, "t").TopicID}}
	for p, offset := range offsets {
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, kmsg.OffsetCommitRequestTopicPartition{Partition: int32(p), Offset: offset, LeaderEpoch: -1})
	}
	resp, err := req.RequestWith(c.Context(), client)
	c.Must(err)
	for _, p := range resp.Topics[0].Partitions {
		c.WantCode("commit", p.ErrorCode, nil)
	}
}

// This file has the helpers for the HTTP endpoints, which need the setting WithHTTP, and for "gregor cluster".

// Metric returns the value of one sample from a node's /metrics.
func (c *TestCluster) Metric(node int, sample string) (value float64) {
	c.Helper()
	_, text := c.Get(node, "/metrics")
	_, rest, _ := strings.Cut(text, "\n"+sample+" ")
	if _, err := fmt.Sscan(rest, &value); err != nil {
		c.Fatalf("node %d has no metric %s: %v", node, sample, err)
	}
	return value
}

// AwaitHealth waits until a node is not ready for the given reason, or is ready if reason is empty. The node must be
// live the whole time.
func (c *TestCluster) AwaitHealth(node int, reason string, timeout time.Duration) {
	c.Helper()
	want := http.StatusServiceUnavailable
	if reason == "" {
		want = http.StatusOK
	}
	c.Poll(250*time.Millisecond, timeout, func() error {
		if status, _ := c.Get(node, "/health/live"); status != http.StatusOK {
			c.Fatalf("/health/live of node %d returned %d", node, status)
		}
		if status, body := c.Get(node, "/health"); status != want || !strings.Contains(body, reason) {
			return fmt.Errorf("/health of node %d returns %d %s, want %d %q", node, status, body, want, reason)
		}
		return nil
	})
}

// Operator returns the client that "gregor cluster" uses, connected to a node.
func (c *TestCluster) Operator(node int) *admin.Client {
	c.Helper()
	client, err := admin.Connect(c.Context(), admin.Brokers{Addresses: []string{cluster.Addr(node)}, Dial: c.Dial})
	c.Must(err)
	c.Cleanup(client.Close)
	return client
}

// WantHealth checks the result of "gregor cluster health", and that its output contains a text.
func (c *TestCluster) WantHealth(node int, healthy bool, text string) {
	c.Helper()
	h, err := c.Operator(node).Health(c.Context())
	c.Must(err)
	if out := render.Health(h); h.Healthy() != healthy || !strings.Contains(out, text) {
		c.Errorf("health: got %v and %q, want %v and %q", h.Healthy(), out, healthy, text)
	}
}

// WantStatus checks the status of the first partition of a topic in the description and in the list. Both must take less than
// five seconds.
func (c *TestCluster) WantStatus(client *admin.Client, name string, want admin.PartitionStatus, reason string) {
	c.Helper()
	began := time.Now()
	described, err := client.DescribeTopics(c.Context(), name)
	c.Must(err)
	if p := described[0].Partitions[0]; p.Status != want || !strings.Contains(p.Reason, reason) || time.Since(began) > 5*time.Second {
		c.Errorf("%s is %s (%s) after %v, want %s (%s)", name, p.Status, p.Reason, time.Since(began), want, reason)
	}
	began = time.Now()
	list, _, err := client.SummarizeTopics(c.Context(), false)
	c.Must(err)
	listed := list[slices.IndexFunc(list, func(t admin.TopicSummary) bool { return t.Name == name })]
	if listed.Healthy() != (want == admin.StatusOK) || !strings.Contains(listed.Reason, reason) || time.Since(began) > 5*time.Second {
		c.Errorf("the list has %+v after %v, want %s (%s)", listed, time.Since(began), want, reason)
	}
}

// WantStableQuorum fails the test if a controller sees an election within the next two minutes.
func (c *TestCluster) WantStableQuorum(node int) {
	c.Helper()
	const epoch = "kafka_server_raft_metrics_current_epoch"
	before := c.Metric(node, epoch)
	time.Sleep(2 * time.Minute)
	c.Want("elections", c.Metric(node, epoch)-before, 0)
}
