package harness

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// This file has the helpers that change or query the cluster's metadata. A query returns what the given node knows,
// which may lag behind the controller. Unless stated otherwise, a topic has one partition.

func CreateRequest(t kmsg.CreateTopicsRequestTopic) *kmsg.CreateTopicsRequest {
	return &kmsg.CreateTopicsRequest{TimeoutMillis: 10_000, Topics: []kmsg.CreateTopicsRequestTopic{t}}
}

// Assigned describes a topic with the given replicas.
func Assigned(name string, replicas ...int32) kmsg.CreateTopicsRequestTopic {
	return kmsg.CreateTopicsRequestTopic{
		Topic: name, NumPartitions: -1, ReplicationFactor: -1, ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: replicas}},
	}
}

// TryCreate creates a topic through a franz-go client or one of its brokers.
func TryCreate(ctx context.Context, via kmsg.Requestor, t kmsg.CreateTopicsRequestTopic) error {
	req := CreateRequest(t)
	req.TimeoutMillis = 60_000
	resp, err := req.RequestWith(ctx, via)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.Topics[0].ErrorCode)
}

// CreateTopic creates a topic with the given replicas, and waits until the nodes 1 to 3 know it.
func (c *TestCluster) CreateTopic(name string, replicas ...int32) {
	c.Helper()
	client := c.ClientOf(1)
	defer client.Close()
	c.Must(TryCreate(c.Context(), client, Assigned(name, replicas...)))
	c.AwaitTopic(name, 1, 2, 3)
}

// CreateFlushed creates a topic with flush.messages=1 and its only replica on a node. It retries while the controller
// still considers the node fenced.
func (c *TestCluster) CreateFlushed(name string, node int32) {
	c.Helper()
	t := Assigned(name, node)
	t.Configs = []kmsg.CreateTopicsRequestTopicConfig{{Name: "flush.messages", Value: new("1")}}
	client := c.ClientOf(node)
	defer client.Close()
	c.Await(time.Minute, func() error {
		err := TryCreate(c.Context(), client, t)
		if !errors.Is(err, kerr.InvalidReplicaAssignment) {
			c.Must(err)
		}
		return err
	})
}

// CreateFilled creates topic t with the given replicas, and writes three batches to it.
func (c *TestCluster) CreateFilled(replicas ...int32) {
	c.Helper()
	c.WantCode("CreateTopics", Request[*kmsg.CreateTopicsResponse](c, 1, 9092, 7, CreateRequest(Assigned("t", replicas...))).Topics[0].ErrorCode, nil)
	time.Sleep(time.Second)
	for range 3 {
		c.WantCode("Produce", c.ProduceBatch(int(replicas[0]), 0), nil)
	}
	time.Sleep(time.Second)
}

// CreateSpread creates a topic whose replicas the controller places, and returns the error code.
func (c *TestCluster) CreateSpread(name string, partitions int32, replicas int16) int16 {
	defer time.Sleep(time.Second)
	req := CreateRequest(kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: partitions, ReplicationFactor: replicas})
	return Request[*kmsg.CreateTopicsResponse](c, 1, 9092, 7, req).Topics[0].ErrorCode
}

// AlterConfig sends a change of one dynamic config to a port of a node, and returns the error code.
func (c *TestCluster) AlterConfig(node, port int, kind kmsg.ConfigResourceType, name, key, value string) int16 {
	c.Helper()
	req := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kind, ResourceName: name, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: &value}},
	}}}
	return Request[*kmsg.IncrementalAlterConfigsResponse](c, node, port, 1, req).Resources[0].ErrorCode
}

// SetConfig sets a dynamic config through node 1, and gives the other nodes time to apply it.
func (c *TestCluster) SetConfig(kind kmsg.ConfigResourceType, name, key, value string) {
	c.Helper()
	c.WantCode(key, c.AlterConfig(1, 9092, kind, name, key, value), nil)
	time.Sleep(time.Second)
}

// DescribeConfig returns the value of one config, as described on a port of a node.
func (c *TestCluster) DescribeConfig(node, port int, kind kmsg.ConfigResourceType, name, key string) string {
	c.Helper()
	req := &kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: kind, ResourceName: name, ConfigNames: []string{key}}}}
	r := Request[*kmsg.DescribeConfigsResponse](c, node, port, 4, req).Resources[0]
	c.WantCode("DescribeConfigs", r.ErrorCode, nil)
	return *r.Configs[0].Value
}

// Reassign requests new replicas for a topic and returns the partition's error. nil cancels the reassignment.
func (c *TestCluster) Reassign(node int32, name string, replicas []int32) error {
	c.Helper()
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	req.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{Topic: name, Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: replicas}}}}
	resp := Request[*kmsg.AlterPartitionAssignmentsResponse](c, int(node), 9092, 1, req)
	c.WantCode("AlterPartitionReassignments", resp.ErrorCode, nil)
	return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
}

// ElectPreferred requests a preferred leader election for a topic and returns the partition's error.
func (c *TestCluster) ElectPreferred(node int, name string) error {
	c.Helper()
	req := kmsg.NewPtrElectLeadersRequest()
	req.Topics = []kmsg.ElectLeadersRequestTopic{{Topic: name, Partitions: []int32{0}}}
	return kerr.ErrorForCode(Request[*kmsg.ElectLeadersResponse](c, node, 9092, 2, req).Topics[0].Partitions[0].ErrorCode)
}

// Quorum returns the DescribeQuorum result for the metadata log, which may be an error code.
func (c *TestCluster) Quorum(node int) kmsg.DescribeQuorumResponseTopicPartition {
	c.Helper()
	req := &kmsg.DescribeQuorumRequest{Topics: []kmsg.DescribeQuorumRequestTopic{{Topic: "__cluster_metadata", Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 1)}}}
	return Request[*kmsg.DescribeQuorumResponse](c, node, 9092, 2, req).Topics[0].Partitions[0]
}

// ActiveController returns the leader of the quorum.
func (c *TestCluster) ActiveController(node int) int32 {
	c.Helper()
	q := c.Quorum(node)
	c.WantCode("DescribeQuorum", q.ErrorCode, nil)
	return q.LeaderID
}

// Voters waits five seconds, checks that every voter has caught up, and returns their IDs in ascending order.
func (c *TestCluster) Voters(node int) (ids []int32) {
	c.Helper()
	time.Sleep(5 * time.Second)
	q := c.Quorum(node)
	for _, v := range q.CurrentVoters {
		c.Want(fmt.Sprint("log end offset of voter ", v.ReplicaID), v.LogEndOffset, q.HighWatermark)
		ids = append(ids, v.ReplicaID)
	}
	return slices.Sorted(slices.Values(ids))
}

// Topic returns the metadata of a topic.
func (c *TestCluster) Topic(node int, name string) kmsg.MetadataResponseTopic {
	c.Helper()
	return Request[*kmsg.MetadataResponse](c, node, 9092, 12, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &name}}}).Topics[0]
}

// FirstPartition returns the metadata of a topic's first partition.
func (c *TestCluster) FirstPartition(node int, name string) kmsg.MetadataResponseTopicPartition {
	c.Helper()
	return c.Topic(node, name).Partitions[0]
}

// LiveBrokers returns how many brokers a Metadata response lists.
func (c *TestCluster) LiveBrokers(node int) int {
	c.Helper()
	return len(Request[*kmsg.MetadataResponse](c, node, 9092, 12, &kmsg.MetadataRequest{}).Brokers)
}

// Fenced returns for each registered broker whether it is fenced.
func (c *TestCluster) Fenced(node int32) map[int32]bool {
	c.Helper()
	req := kmsg.NewPtrDescribeClusterRequest()
	req.IncludeFencedBrokers = true
	fenced := map[int32]bool{}
	for _, b := range Request[*kmsg.DescribeClusterResponse](c, int(node), 9092, 2, req).Brokers {
		fenced[b.NodeID] = b.IsFenced
	}
	return fenced
}

// AwaitTopic waits until each of the nodes knows a topic and a leader for it.
func (c *TestCluster) AwaitTopic(name string, nodes ...int) {
	c.Helper()
	for _, node := range nodes {
		c.Await(2*time.Minute, func() error {
			if t := c.Topic(node, name); t.ErrorCode != 0 || t.Partitions[0].Leader < 0 {
				return fmt.Errorf("node %d knows no leader for %s (error code %d)", node, name, t.ErrorCode)
			}
			return nil
		})
	}
}

// AwaitISR waits until a topic has a leader and an ISR of the given size.
func (c *TestCluster) AwaitISR(node int, name string, size int, timeout time.Duration) {
	c.Helper()
	c.Await(timeout, func() error {
		if p := c.FirstPartition(node, name); p.Leader < 0 || len(p.ISR) != size {
			return fmt.Errorf("%s has leader %d and ISR %v, want a leader and %d in-sync replicas", name, p.Leader, p.ISR, size)
		}
		return nil
	})
}

// AwaitLeader waits until a topic has the given leader, or none if want is -1.
func (c *TestCluster) AwaitLeader(node int, name string, want int32, timeout time.Duration) {
	c.Helper()
	c.Await(timeout, func() error {
		if p := c.FirstPartition(node, name); p.Leader != want {
			return fmt.Errorf("%s has leader %d and ISR %v, want leader %d", name, p.Leader, p.ISR, want)
		}
		return nil
	})
}

// AwaitFenced waits until a broker is registered, and fenced or not.
func (c *TestCluster) AwaitFenced(node, broker int32, want bool, timeout time.Duration) {
	c.Helper()
	c.Poll(50*time.Millisecond, timeout, func() error {
		if fenced, known := c.Fenced(node)[broker]; !known || fenced != want {
			return fmt.Errorf("broker %d has registered=%t fenced=%t, want fenced=%t", broker, known, fenced, want)
		}
		return nil
	})
}

// AwaitReassigned waits until no reassignment is in progress.
func (c *TestCluster) AwaitReassigned(node int32, timeout time.Duration) {
	c.Helper()
	c.Await(timeout, func() error {
		resp := Request[*kmsg.ListPartitionReassignmentsResponse](c, int(node), 9092, 0, kmsg.NewPtrListPartitionReassignmentsRequest())
		if len(resp.Topics) > 0 {
			return fmt.Errorf("reassignments are still in progress: %+v", resp.Topics)
		}
		return kerr.ErrorForCode(resp.ErrorCode)
	})
}
