package topics

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sort"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/jopt"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

type description struct {
	name       string
	id         [16]byte
	partitions []partition

	overrides []string // name=value of the settings that are not defaults
	minISR    int
	configErr error
}

type partition struct {
	index         int32
	leader        int32 // -1 unless the leader is a live broker
	replicas, isr []int32
	elr, lastELR  string
	reassignment  *kmsg.ListPartitionReassignmentsResponseTopicPartition
}

func (c *command) describeTopics(ctx context.Context) error {
	topics, err := c.descriptions(ctx)
	if err != nil || len(topics) == 0 {
		return err
	}
	byName := make(map[string]*description, len(topics))
	for _, t := range topics {
		byName[t.name] = t
	}
	if err := c.loadConfigs(ctx, byName); err != nil {
		return err
	}
	if err := c.loadReassignments(ctx, byName); err != nil {
		return err
	}
	// Kafka prints the topics in the order of the last of three maps, each of which is a copy of the one before.
	for _, capacity := range []int{len(topics), len(topics)*4/3 + 1, len(topics)} {
		topics = tool.HashOrderSized(topics, func(t *description) int32 { return tool.StringHash(t.name) }, capacity)
	}
	for _, t := range topics {
		if t.configErr != nil {
			return t.configErr
		}
		c.print(t)
	}
	return nil
}

// descriptions returns the selected topics with their partitions, sorted by name.
func (c *command) descriptions(ctx context.Context) (topics []*description, err error) {
	var id [16]byte
	if c.topicID.Has() {
		if id, err = parseID(c.topicID.Value()); err != nil {
			return nil, err
		}
	}
	metadata, err := c.client.AllTopics(ctx)
	if err != nil {
		return nil, err
	}
	var selected []kmsg.MetadataResponseTopic
	if id != [16]byte{} {
		if selected, err = c.byID(metadata, id); err == nil {
			topics, err = fromMetadata(selected)
		}
	} else if selected, err = c.byName(metadata); err == nil {
		if topics, err = c.fromPages(ctx, names(selected)); errors.Is(err, kerr.UnsupportedVersion) {
			topics, err = fromMetadata(selected)
		}
	}
	live := map[int32]bool{}
	for _, b := range metadata.Brokers {
		live[b.NodeID] = true
	}
	for _, t := range topics {
		sort.Slice(t.partitions, func(i, j int) bool { return t.partitions[i].index < t.partitions[j].index })
		for i := range t.partitions {
			if p := &t.partitions[i]; !live[p.leader] {
				p.leader = -1
			}
		}
	}
	return topics, err
}

// fromMetadata is for topics that are selected by ID, and for brokers without DescribeTopicPartitions. Metadata has no
// eligible leader replicas.
func fromMetadata(selected []kmsg.MetadataResponseTopic) (topics []*description, _ error) {
	for _, t := range selected {
		if err := tool.ErrorForCode(t.ErrorCode, nil); err != nil {
			return nil, err
		}
		d := &description{name: *t.Topic, id: t.TopicID}
		for _, p := range t.Partitions {
			d.partitions = append(d.partitions, partition{index: p.Partition, leader: p.Leader, replicas: p.Replicas, isr: p.ISR, elr: "N/A", lastELR: "N/A"})
		}
		topics = append(topics, d)
	}
	return topics, nil
}

// fromPages describes the topics with DescribeTopicPartitions. names must be sorted.
func (c *command) fromPages(ctx context.Context, names []string) (topics []*description, _ error) {
	limit := c.pageSize.Int()
	var cursor *kmsg.DescribeTopicPartitionsRequestCursor
	for len(names) > 0 {
		// Each topic has a partition, so a page cannot cover more topics than its limit.
		page := names[:min(len(names), int(max(limit, 1)))]
		req := &kmsg.DescribeTopicPartitionsRequest{ResponsePartitionLimit: limit, Cursor: cursor}
		for _, name := range page {
			req.Topics = append(req.Topics, kmsg.DescribeTopicPartitionsRequestTopic{Topic: name})
		}
		resp, err := req.RequestWith(ctx, c.client.Call("describeTopicPartitions"))
		if err != nil {
			return nil, err
		}
		for _, t := range resp.Topics {
			if err := tool.ErrorForCode(t.ErrorCode, nil); err != nil {
				return nil, err
			}
			if name := tool.OrNull(t.Topic); len(topics) == 0 || topics[len(topics)-1].name != name {
				topics = append(topics, &description{name: name, id: t.TopicID})
			}
			d := topics[len(topics)-1]
			for _, p := range t.Partitions {
				d.partitions = append(d.partitions, partition{index: p.Partition, leader: p.LeaderID, replicas: p.Replicas, isr: p.ISR,
					elr: tool.Join(p.EligibleLeaderReplicas, ","), lastELR: tool.Join(p.LastKnownELR, ",")})
			}
		}
		next := resp.NextCursor
		if next == nil {
			names, cursor = names[len(page):], nil
			continue
		}
		if cursor != nil && cmp.Or(strings.Compare(next.Topic, cursor.Topic), cmp.Compare(next.Partition, cursor.Partition)) <= 0 {
			return nil, fmt.Errorf("the broker does not advance past partition %d of topic %s", cursor.Partition, cursor.Topic)
		}
		done, _ := slices.BinarySearch(names, next.Topic)
		names, cursor = names[done:], &kmsg.DescribeTopicPartitionsRequestCursor{Topic: next.Topic, Partition: next.Partition}
	}
	return topics, nil
}

func (c *command) loadConfigs(ctx context.Context, topics map[string]*description) error {
	const topicsPerRequest = 1000 // limits the size of a response
	for page := range slices.Chunk(slices.Sorted(maps.Keys(topics)), topicsPerRequest) {
		req := kmsg.NewPtrDescribeConfigsRequest()
		for _, name := range page {
			req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name})
		}
		resp, err := req.RequestWith(ctx, c.client.Call("describeConfigs"))
		if err != nil {
			return err
		}
		for _, r := range resp.Resources {
			if t := topics[r.ResourceName]; t != nil {
				t.configErr = tool.ErrorForCode(r.ErrorCode, r.ErrorMessage)
				t.setConfigs(r.Configs)
			}
		}
	}
	return nil
}

func (t *description) setConfigs(entries []kmsg.DescribeConfigsResponseResourceConfig) {
	for _, e := range tool.HashOrder(entries, func(e kmsg.DescribeConfigsResponseResourceConfig) int32 { return tool.StringHash(e.Name) }) {
		if e.Source != kmsg.ConfigSourceDefaultConfig {
			t.overrides = append(t.overrides, e.Name+"="+tool.OrNull(e.Value))
		}
		if e.Name == "min.insync.replicas" {
			t.minISR, _ = strconv.Atoi(tool.OrNull(e.Value))
		}
	}
}

// loadReassignments does nothing if the principal may not list reassignments, so that describing a topic needs no
// permission on the cluster.
func (c *command) loadReassignments(ctx context.Context, topics map[string]*description) error {
	req := &kmsg.ListPartitionReassignmentsRequest{TimeoutMillis: c.client.TimeoutMillis()}
	resp, err := req.RequestWith(ctx, c.client.Call("listPartitionReassignments"))
	if err == nil {
		err = tool.ErrorForCode(resp.ErrorCode, resp.ErrorMessage)
	}
	if errors.Is(err, kerr.UnsupportedVersion) || errors.Is(err, kerr.ClusterAuthorizationFailed) {
		return nil
	} else if err != nil {
		return tool.Wrap(tool.RuntimeException, tool.Execution(err))
	}
	for _, moving := range resp.Topics {
		t := topics[moving.Topic]
		for _, r := range moving.Partitions {
			if t != nil && r.Partition >= 0 && int(r.Partition) < len(t.partitions) {
				t.partitions[r.Partition].reassignment = &r
			}
		}
	}
	return nil
}

// replicationFactor does not count the replicas that a reassignment is adding. The reassignment may have finished
// since it was listed; its changes are then no longer among the replicas.
func (p *partition) replicationFactor() int {
	r := p.reassignment
	if r != nil && slices.ContainsFunc(p.replicas, func(id int32) bool {
		return slices.Contains(r.AddingReplicas, id) || slices.Contains(r.RemovingReplicas, id)
	}) {
		return len(r.Replicas) - len(r.AddingReplicas)
	}
	return len(p.replicas)
}

// requiredISR returns how many in-sync replicas the partition needs for writes with acks=all (KAFKA-21377).
func (p *partition) requiredISR(minISR int) int {
	var adding []int32
	if p.reassignment != nil {
		adding = p.reassignment.AddingReplicas
	}
	return topic.RequiredISR(minISR, p.replicas, adding)
}

func (c *command) print(t *description) {
	everything := jopt.Present(c.underReplicated, c.unavailable, c.underMinISR, c.atMinISR) == 0
	if everything && len(t.partitions) > 0 && (!c.withOverrides.Has() || len(t.overrides) > 0) {
		fmt.Fprint(c.out, "Topic: ", t.name)
		if t.id != [16]byte{} {
			fmt.Fprint(c.out, "\tTopicId: ", tool.UUID(t.id))
		}
		fmt.Fprintf(c.out, "\tPartitionCount: %d\tReplicationFactor: %d\tConfigs: %s\n",
			len(t.partitions), t.partitions[0].replicationFactor(), strings.Join(t.overrides, ","))
	}
	if c.withOverrides.Has() {
		return
	}
	for _, p := range t.partitions {
		required := p.requiredISR(t.minISR)
		if everything ||
			c.underReplicated.Has() && len(p.isr) < p.replicationFactor() ||
			c.unavailable.Has() && p.leader < 0 ||
			c.underMinISR.Has() && (p.leader < 0 || len(p.isr) < required) ||
			c.atMinISR.Has() && len(p.isr) == required {
			c.printPartition(t.name, &p)
		}
	}
}

func (c *command) printPartition(topic string, p *partition) {
	leader := "none"
	if p.leader >= 0 {
		leader = strconv.Itoa(int(p.leader))
	}
	fmt.Fprintf(c.out, "\tTopic: %s\tPartition: %d\tLeader: %s\tReplicas: %s\tIsr: %s",
		topic, p.index, leader, tool.Join(p.replicas, ","), tool.Join(p.isr, ","))
	if r := p.reassignment; r != nil {
		fmt.Fprintf(c.out, "\tAdding Replicas: %s\tRemoving Replicas: %s", tool.Join(r.AddingReplicas, ","), tool.Join(r.RemovingReplicas, ","))
	}
	fmt.Fprintf(c.out, "\tElr: %s\tLastKnownElr: %s\n", p.elr, p.lastELR)
}
