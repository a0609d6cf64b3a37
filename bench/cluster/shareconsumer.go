//go:build linux

package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/net/peer"
)

// The defaults of Kafka's share consumer.
const (
	shareMaxWait    = 500 * time.Millisecond
	shareMaxRecords = 500
	shareMaxBytes   = 50 << 20
)

const acceptType = 1

type acquiredRange = kmsg.ShareFetchResponseTopicPartitionAcquiredRecord

// A shareGroup is a share group that reads topic t from its beginning.
type shareGroup struct {
	c       *cluster
	name    string
	topicID [16]byte
}

// shareFromStart makes a share group read its topics from their beginning.
func (c *cluster) shareFromStart(name string) {
	retry(c, c.clients[1], &kmsg.FindCoordinatorRequest{CoordinatorKey: name}, 3, func(r *kmsg.FindCoordinatorResponse) int16 { return r.ErrorCode })
	retry(c, c.clients[1], &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: name,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "share.auto.offset.reset", Value: new("earliest")}},
	}}}, 1, func(r *kmsg.IncrementalAlterConfigsResponse) int16 { return r.Resources[0].ErrorCode })
}

// newShareGroup configures a group, and returns when the state of all its partitions is initialized.
func (c *cluster) newShareGroup(name string, partitions int) *shareGroup {
	c.shareFromStart(name)
	g := &shareGroup{c: c, name: name}
	join := g.joinRequest(0)
	for began := time.Now(); ; time.Sleep(10 * time.Millisecond) {
		a := g.heartbeat(c.clients[1], join).Assignment
		if a != nil && len(a.TopicPartitions) == 1 && len(a.TopicPartitions[0].Partitions) == partitions {
			g.topicID = a.TopicPartitions[0].TopicID
			return g
		}
		if time.Since(began) > 2*time.Minute {
			c.must(fmt.Errorf("share group %s has not assigned all partitions", name))
		}
	}
}

func shareMemberID(n int) string { return fmt.Sprintf("%021dA", n) }

func (g *shareGroup) joinRequest(member int) *kmsg.ShareGroupHeartbeatRequest {
	return &kmsg.ShareGroupHeartbeatRequest{GroupID: g.name, MemberID: shareMemberID(member), SubscribedTopicNames: []string{"t"}}
}

// heartbeat sends req, and changes it into the member's next heartbeat.
func (g *shareGroup) heartbeat(client *peer.Client, req *kmsg.ShareGroupHeartbeatRequest) *kmsg.ShareGroupHeartbeatResponse {
	resp := retry(g.c, client, req, 1, func(r *kmsg.ShareGroupHeartbeatResponse) int16 { return r.ErrorCode })
	req.MemberEpoch, req.SubscribedTopicNames = resp.MemberEpoch, nil
	return resp
}

// A shareConsumer is a share session for one partition. It does not decode the records, because it shares the
// processors with the broker. Any error ends the program.
type shareConsumer struct {
	*shareGroup
	client    *peer.Client
	member    string
	partition int32
	epoch     int32
	pending   []kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch // sent with the next fetch
}

func (g *shareGroup) consumer(client *peer.Client, member int, partition int32) *shareConsumer {
	return &shareConsumer{shareGroup: g, client: client, member: shareMemberID(member), partition: partition}
}

// fetch sends the pending acknowledgements, and returns the ranges that it has acquired.
func (s *shareConsumer) fetch() (acquired []acquiredRange) {
	req := &kmsg.ShareFetchRequest{
		GroupID: &s.name, MemberID: &s.member, ShareSessionEpoch: s.epoch, MaxWaitMillis: int32(shareMaxWait.Milliseconds()),
		MinBytes: 1, MaxBytes: shareMaxBytes, MaxRecords: shareMaxRecords, BatchSize: shareMaxRecords,
	}
	if s.epoch == 0 || len(s.pending) > 0 {
		req.Topics = []kmsg.ShareFetchRequestTopic{{TopicID: s.topicID, Partitions: []kmsg.ShareFetchRequestTopicPartition{
			{Partition: s.partition, AcknowledgementBatches: s.pending},
		}}}
	}
	response, err := s.client.Request(context.Background(), req, 2)
	s.c.must(err)
	resp := response.(*kmsg.ShareFetchResponse)
	s.c.must(kerr.ErrorForCode(resp.ErrorCode))
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			s.c.must(kerr.ErrorForCode(cmp.Or(p.ErrorCode, p.AcknowledgeErrorCode)))
			acquired = p.AcquiredRecords
		}
	}
	s.epoch, s.pending = s.epoch+1, s.pending[:0]
	return acquired
}

// acknowledge sends the pending acknowledgements in a request of their own.
func (s *shareConsumer) acknowledge() {
	partition := kmsg.ShareAcknowledgeRequestTopicPartition{Partition: s.partition}
	for _, b := range s.pending {
		partition.AcknowledgementBatches = append(partition.AcknowledgementBatches, kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch(b))
	}
	req := &kmsg.ShareAcknowledgeRequest{GroupID: &s.name, MemberID: &s.member, ShareSessionEpoch: s.epoch}
	if len(s.pending) > 0 {
		req.Topics = []kmsg.ShareAcknowledgeRequestTopic{{TopicID: s.topicID, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{partition}}}
	}
	response, err := s.client.Request(context.Background(), req, 2)
	s.c.must(err)
	resp := response.(*kmsg.ShareAcknowledgeResponse)
	s.c.must(kerr.ErrorForCode(resp.ErrorCode))
	for _, t := range resp.Topics {
		s.c.must(kerr.ErrorForCode(t.Partitions[0].ErrorCode))
	}
	s.epoch, s.pending = s.epoch+1, s.pending[:0]
}

// close sends the pending acknowledgements and ends the session.
func (s *shareConsumer) close() {
	if s.epoch > 0 {
		s.epoch = -1
		s.acknowledge()
	}
}

// accept adds a pending acknowledgement of the offsets from first to last, with a list of that many types. The number is
// either 1 or the number of offsets.
func (s *shareConsumer) accept(first, last int64, types int) {
	s.pending = append(s.pending, kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{
		FirstOffset: first, LastOffset: last, AcknowledgeTypes: slices.Repeat([]int8{acceptType}, types),
	})
}
