package released

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The members of all groups stay in them. They send raw requests, because a real consumer would leave when it is closed.

func (c *Client) commit(group, topic string, partition int32, offset int64) {
	var offsets kadm.Offsets
	offsets.Add(kadm.Offset{Topic: topic, Partition: partition, At: offset, LeaderEpoch: 0, Metadata: fmt.Sprint("at ", offset)})
	c.await("committing an offset of "+group, func() error { return c.admin.CommitAllOffsets(c.ctx, group, offsets) })
}

// awaitCommit waits until a group has an offset for partition 0 of a topic.
func (c *Client) awaitCommit(group, topic string, offset int64) {
	c.await("the offset of "+group, func() error {
		offsets, err := c.admin.FetchOffsets(c.ctx, group)
		if o, _ := offsets.Lookup(topic, 0); err == nil && o.At != offset {
			return fmt.Errorf("got %+v for %s, want %d", o, topic, offset)
		}
		return err
	})
}

func (c *Client) writeClassicGroups() {
	c.commit("deleted", codecsTopic, 0, 1)
	c.setConfig(kmsg.ConfigResourceTypeTopic, "__consumer_offsets", "internal.segment.bytes", "4096")
	for offset := range int64(30) { // enough to roll and compact __consumer_offsets
		c.commit("simple", codecsTopic, 0, offset)
		c.commit("simple", codecsTopic, 1, offset/2)
	}
	c.commit("simple", "trimmed", 0, 15)
	call[*kmsg.OffsetDeleteResponse](c, &kmsg.OffsetDeleteRequest{Group: "simple", Topics: []kmsg.OffsetDeleteRequestTopic{{
		Topic: "trimmed", Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{}},
	}}})
	call[*kmsg.DeleteGroupsResponse](c, &kmsg.DeleteGroupsRequest{Groups: []string{"deleted"}})

	c.commit(classicGroup, codecsTopic, 0, 5)
	subscribed := kmsg.ConsumerMemberMetadata{Topics: []string{codecsTopic}}
	assigned := kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: codecsTopic, Partitions: []int32{0, 1}}}}
	joined := call[*kmsg.JoinGroupResponse](c, &kmsg.JoinGroupRequest{
		Group: classicGroup, InstanceID: new("instance"), SessionTimeoutMillis: 1800000, RebalanceTimeoutMillis: 10000,
		ProtocolType: "consumer", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: subscribed.AppendTo(nil)}},
	})
	call[*kmsg.SyncGroupResponse](c, &kmsg.SyncGroupRequest{
		Group: classicGroup, Generation: joined.Generation, MemberID: joined.MemberID, InstanceID: new("instance"),
		ProtocolType: joined.ProtocolType, Protocol: joined.Protocol,
		GroupAssignment: []kmsg.SyncGroupRequestGroupAssignment{{MemberID: joined.MemberID, MemberAssignment: assigned.AppendTo(nil)}},
	})
}

var errUnassigned = errors.New("the member has no assignment")

func (c *Client) writeConsumerGroup() {
	c.commit(consumerGroup, codecsTopic, 1, 6)
	req := &kmsg.ConsumerGroupHeartbeatRequest{
		Group: consumerGroup, MemberID: memberID, RebalanceTimeoutMillis: 10000,
		SubscribedTopicNames: []string{codecsTopic}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	}
	c.await("joining "+consumerGroup, func() error {
		resp := callCoordinator[*kmsg.ConsumerGroupHeartbeatResponse](c, consumerGroup, req)
		req.MemberEpoch = resp.MemberEpoch
		if resp.Assignment == nil || len(resp.Assignment.Topics) == 0 {
			return errUnassigned
		}
		return nil
	})
}

func (c *Client) writeStreamsGroup() {
	c.commit(streamsGroup, codecsTopic, 0, 8)
	req := &kmsg.StreamsGroupHeartbeatRequest{
		Group: streamsGroup, MemberID: memberID, RebalanceTimeoutMillis: 10000, ProcessID: new("process"),
		ActiveTasks: []kmsg.TaskIDs{}, StandbyTasks: []kmsg.TaskIDs{}, WarmupTasks: []kmsg.TaskIDs{},
		Topology: &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{{
			SubtopologyID: "0", SourceTopics: []string{codecsTopic}, StateChangelogTopics: []kmsg.TopicInfo{{Topic: "streams-changelog"}},
		}}},
	}
	c.await("joining "+streamsGroup, func() error {
		resp := callCoordinator[*kmsg.StreamsGroupHeartbeatResponse](c, streamsGroup, req)
		req.MemberEpoch, req.Topology = resp.MemberEpoch, nil
		if len(resp.ActiveTasks) == 0 {
			return errUnassigned
		}
		return nil
	})
}

// The acknowledgement types of share groups.
const (
	accept  = 1
	release = 2
	reject  = 3
)

// writeShareGroup leaves the offsets 3, 7, 8 and 9 of queueTopic to be delivered a second time.
func (c *Client) writeShareGroup() {
	outcomes := []int8{accept, accept, accept, release, reject, accept, accept, release, release, release}
	c.createTopic(queueTopic, 1)
	c.produceEach(c.kafka, queueTopic, 0, len(outcomes))
	c.setConfig(kmsg.ConfigResourceTypeGroupConfig, shareGroup, "share.auto.offset.reset", "earliest")
	req := &kmsg.ShareGroupHeartbeatRequest{GroupID: shareGroup, MemberID: memberID, SubscribedTopicNames: []string{queueTopic}}
	c.await("joining "+shareGroup, func() error {
		resp := callCoordinator[*kmsg.ShareGroupHeartbeatResponse](c, shareGroup, req)
		req.MemberEpoch = resp.MemberEpoch
		if resp.Assignment == nil || len(resp.Assignment.TopicPartitions) == 0 {
			return errUnassigned
		}
		return nil
	})
	if acquired := c.acquire(); len(acquired) != len(outcomes) {
		c.fail.Fatalf("the share group acquired %v, want %d records", acquired, len(outcomes))
	}
	c.acknowledge(kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{LastOffset: int64(len(outcomes) - 1), AcknowledgeTypes: outcomes})
}

// acquire opens a share session, and returns the delivery counts of the acquired offsets.
func (c *Client) acquire() map[int64]int16 {
	req := &kmsg.ShareFetchRequest{
		GroupID: new(shareGroup), MemberID: new(memberID), MaxWaitMillis: 5000, MinBytes: 1, MaxBytes: 1 << 20, MaxRecords: 100, BatchSize: 100,
		Topics: []kmsg.ShareFetchRequestTopic{{TopicID: c.describe(queueTopic).TopicID, Partitions: []kmsg.ShareFetchRequestTopicPartition{{}}}},
	}
	counts := map[int64]int16{}
	for _, t := range callLeader[*kmsg.ShareFetchResponse](c, queueTopic, 0, req).Topics {
		for _, r := range t.Partitions[0].AcquiredRecords {
			for offset := r.FirstOffset; offset <= r.LastOffset; offset++ {
				counts[offset] = r.DeliveryCount
			}
		}
	}
	return counts
}

// acknowledge closes the share session.
func (c *Client) acknowledge(batches ...kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch) {
	callLeader[*kmsg.ShareAcknowledgeResponse](c, queueTopic, 0, &kmsg.ShareAcknowledgeRequest{
		GroupID: new(shareGroup), MemberID: new(memberID), ShareSessionEpoch: -1,
		Topics: []kmsg.ShareAcknowledgeRequestTopic{{
			TopicID: c.describe(queueTopic).TopicID, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{{AcknowledgementBatches: batches}},
		}},
	})
}
