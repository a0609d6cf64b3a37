package disks

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/vfs"
)

// A oneShard is a single node whose coordinators have one shard each, and a topic t.
type oneShard struct{ *harness.TestCluster }

func withOneShard(t *testing.T, test func(oneShard)) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := oneShard{harness.Start(t, 1, flushEach, "offsets.topic.num.partitions=1",
			"transaction.state.log.num.partitions=1", "share.coordinator.state.topic.num.partitions=1",
			"group.streams.initial.rebalance.delay.ms=0")}
		c.CreateFlushed("t", 1)
		for keyType := range int8(2) {
			c.Request(1, 9092, 3, &kmsg.FindCoordinatorRequest{CoordinatorKey: "x", CoordinatorType: keyType})
		}
		time.Sleep(time.Second)
		test(c)
	})
}

// A sentRequest is a request on a connection of its own.
type sentRequest[R kmsg.Response] chan R

// send returns once the broker has responded, or waits for something.
func send[R kmsg.Response](c oneShard, version int16, req kmsg.Request) sentRequest[R] {
	sent := make(sentRequest[R], 1)
	go func() { sent <- harness.Request[R](c.TestCluster, 1, 9092, version, req) }()
	time.Sleep(50 * time.Millisecond)
	synctest.Wait()
	return sent
}

// prompt returns the response to a request that must not wait.
func prompt[R kmsg.Response](c oneShard, version int16, req kmsg.Request) R {
	c.Helper()
	sent := send[R](c, version, req)
	if len(sent) == 0 {
		c.Fatalf("%T waits", req)
	}
	return <-sent
}

// waiting sends a request that must wait.
func waiting[R kmsg.Response](c oneShard, version int16, req kmsg.Request) sentRequest[R] {
	c.Helper()
	sent := send[R](c, version, req)
	if len(sent) > 0 {
		c.Fatalf("%T does not wait, and returns %+v", req, <-sent)
	}
	return sent
}

func (c oneShard) hang(topic string) (release func()) { return c.Node(1).HangLog(topic) }

func commitOf(group string, offset int64) *kmsg.OffsetCommitRequest {
	return &kmsg.OffsetCommitRequest{Group: group, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{
		{Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset}}},
	}}
}

func fetchOf(group string) *kmsg.OffsetFetchRequest {
	return &kmsg.OffsetFetchRequest{Group: group, Topics: []kmsg.OffsetFetchRequestTopic{{Topic: "t", Partitions: []int32{0}}}}
}

func (c oneShard) wantOffset(group string, want int64) {
	c.Helper()
	c.Want("the offset", prompt[*kmsg.OffsetFetchResponse](c, 7, fetchOf(group)).Topics[0].Partitions[0].Offset, want)
}

func consumerJoin(group, member string) *kmsg.ConsumerGroupHeartbeatRequest {
	return &kmsg.ConsumerGroupHeartbeatRequest{Group: group, MemberID: member, RebalanceTimeoutMillis: 10_000,
		SubscribedTopicNames: []string{"t"}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{}}
}

// joinAllTypes starts a group of each type, named after it. heartbeats checks that their members get prompt responses.
func (c oneShard) joinAllTypes() (heartbeats func()) {
	joined := prompt[*kmsg.JoinGroupResponse](c, 3, &kmsg.JoinGroupRequest{Group: "classic", SessionTimeoutMillis: 30_000,
		RebalanceTimeoutMillis: 10_000, ProtocolType: "other", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "p"}}})
	prompt[*kmsg.SyncGroupResponse](c, 3, &kmsg.SyncGroupRequest{Group: "classic", MemberID: joined.MemberID, Generation: 1})
	classic := &kmsg.HeartbeatRequest{Group: "classic", MemberID: joined.MemberID, Generation: 1}
	consumer := consumerJoin("consumer", "a")
	share := &kmsg.ShareGroupHeartbeatRequest{GroupID: "share", MemberID: "a", SubscribedTopicNames: []string{"t"}}
	streams := &kmsg.StreamsGroupHeartbeatRequest{
		Group: "streams", MemberID: "a", ProcessID: new("p"), RebalanceTimeoutMillis: 10_000,
		ActiveTasks: []kmsg.TaskIDs{}, StandbyTasks: []kmsg.TaskIDs{}, WarmupTasks: []kmsg.TaskIDs{},
		Topology: &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
			{SubtopologyID: "0", SourceTopics: []string{"t"}},
		}},
	}
	for range 3 { // until the assignments are complete
		consumer.MemberEpoch = (<-send[*kmsg.ConsumerGroupHeartbeatResponse](c, 1, consumer)).MemberEpoch
		share.MemberEpoch = (<-send[*kmsg.ShareGroupHeartbeatResponse](c, 1, share)).MemberEpoch
		epoch := (<-send[*kmsg.StreamsGroupHeartbeatResponse](c, 0, streams)).MemberEpoch
		streams = &kmsg.StreamsGroupHeartbeatRequest{Group: "streams", MemberID: "a", MemberEpoch: epoch, RebalanceTimeoutMillis: -1}
		time.Sleep(2 * time.Second)
	}
	return func() {
		c.Helper()
		c.WantCode("classic", prompt[*kmsg.HeartbeatResponse](c, 3, classic).ErrorCode, nil)
		c.WantCode("consumer", prompt[*kmsg.ConsumerGroupHeartbeatResponse](c, 1, consumer).ErrorCode, nil)
		c.WantCode("share", prompt[*kmsg.ShareGroupHeartbeatResponse](c, 1, share).ErrorCode, nil)
		c.WantCode("streams", prompt[*kmsg.StreamsGroupHeartbeatResponse](c, 0, streams).ErrorCode, nil)
	}
}

func TestHeartbeatsAndReadsDoNotWaitForSyncs(t *testing.T) {
	withOneShard(t, func(c oneShard) {
		heartbeats := c.joinAllTypes()
		prompt[*kmsg.OffsetCommitResponse](c, 8, commitOf("g", 1))
		prompt[*kmsg.OffsetCommitResponse](c, 8, commitOf("unused", 1))
		release := c.hang("__consumer_offsets")
		inFlight := waiting[*kmsg.OffsetCommitResponse](c, 8, commitOf("g", 2))
		queued := waiting[*kmsg.DeleteGroupsResponse](c, 2, &kmsg.DeleteGroupsRequest{Groups: []string{"unused"}})

		heartbeats()
		c.wantOffset("g", 1)
		c.wantOffset("unused", 1)
		c.Want("the groups", len(prompt[*kmsg.ListGroupsResponse](c, 4, &kmsg.ListGroupsRequest{}).Groups), 6)
		members := fmt.Sprint(
			len(prompt[*kmsg.DescribeGroupsResponse](c, 4, &kmsg.DescribeGroupsRequest{Groups: []string{"classic"}}).Groups[0].Members),
			len(prompt[*kmsg.ConsumerGroupDescribeResponse](c, 0, &kmsg.ConsumerGroupDescribeRequest{Groups: []string{"consumer"}}).Groups[0].Members),
			len(prompt[*kmsg.ShareGroupDescribeResponse](c, 1, &kmsg.ShareGroupDescribeRequest{GroupIDs: []string{"share"}}).Groups[0].Members),
			len(prompt[*kmsg.StreamsGroupDescribeResponse](c, 0, &kmsg.StreamsGroupDescribeRequest{Groups: []string{"streams"}}).Groups[0].Members),
		)
		c.Want("the members", members, "1 1 1 1")

		release()
		c.WantCode("OffsetCommit", (<-inFlight).Topics[0].Partitions[0].ErrorCode, nil)
		c.WantCode("DeleteGroups", (<-queued).Groups[0].ErrorCode, nil)
		c.wantOffset("g", 2)
		c.wantOffset("unused", -1)
	})
}

func TestResponsesHideUncommittedMembers(t *testing.T) {
	withOneShard(t, func(c oneShard) {
		heartbeats := c.joinAllTypes()
		first := consumerJoin("g", "a")
		first.MemberEpoch = prompt[*kmsg.ConsumerGroupHeartbeatResponse](c, 1, first).MemberEpoch
		release := c.hang("__consumer_offsets")
		join := waiting[*kmsg.ConsumerGroupHeartbeatResponse](c, 1, consumerJoin("g", "b"))
		beat := waiting[*kmsg.ConsumerGroupHeartbeatResponse](c, 1, first)
		describe := waiting[*kmsg.ConsumerGroupDescribeResponse](c, 0, &kmsg.ConsumerGroupDescribeRequest{Groups: []string{"g"}})
		list := waiting[*kmsg.ListGroupsResponse](c, 4, &kmsg.ListGroupsRequest{})
		heartbeats() // other groups are not affected
		c.wantOffset("g", -1)

		release()
		c.WantCode("the join", (<-join).ErrorCode, nil)
		c.WantCode("the heartbeat", (<-beat).ErrorCode, nil)
		c.Want("the members", len((<-describe).Groups[0].Members), 2)
		c.Want("the groups", len((<-list).Groups), 5)
	})
}

// The change is tried early, undone, and made again in its turn.
func TestHeartbeatThatChangesItsGroupWaits(t *testing.T) {
	withOneShard(t, func(c oneShard) {
		beat := consumerJoin("g", "a")
		beat.MemberEpoch = prompt[*kmsg.ConsumerGroupHeartbeatResponse](c, 1, beat).MemberEpoch
		topics := func() string {
			resp := prompt[*kmsg.ConsumerGroupDescribeResponse](c, 0, &kmsg.ConsumerGroupDescribeRequest{Groups: []string{"g"}})
			return fmt.Sprint(resp.Groups[0].Members[0].SubscribedTopics)
		}
		release := c.hang("__consumer_offsets")
		commit := waiting[*kmsg.OffsetCommitResponse](c, 8, commitOf("other", 1))
		beat.SubscribedTopicNames = []string{"t", "u"}
		changed := waiting[*kmsg.ConsumerGroupHeartbeatResponse](c, 1, beat)
		c.Want("the subscription before the commit", topics(), "[t]")
		release()
		<-commit
		c.WantCode("the heartbeat", (<-changed).ErrorCode, nil)
		c.Want("the subscription", topics(), "[t u]")
	})
}

func TestStaticMemberIsFencedOnlyByCommittedReplacement(t *testing.T) {
	withOneShard(t, func(c oneShard) {
		join := &kmsg.JoinGroupRequest{Group: "g", InstanceID: new("i"), SessionTimeoutMillis: 30_000,
			RebalanceTimeoutMillis: 10_000, ProtocolType: "other", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "p"}}}
		old := prompt[*kmsg.JoinGroupResponse](c, 5, join).MemberID
		prompt[*kmsg.SyncGroupResponse](c, 3, &kmsg.SyncGroupRequest{Group: "g", MemberID: old, Generation: 1})
		release := c.hang("__consumer_offsets")
		rejoin := waiting[*kmsg.JoinGroupResponse](c, 5, join)
		beat := waiting[*kmsg.HeartbeatResponse](c, 3, &kmsg.HeartbeatRequest{Group: "g", MemberID: old, InstanceID: new("i"), Generation: 1})
		release()
		c.WantCode("JoinGroup", (<-rejoin).ErrorCode, nil)
		c.WantCode("Heartbeat", (<-beat).ErrorCode, kerr.FencedInstanceID)
	})
}

func (c oneShard) initProducer() *harness.Transactor {
	req := &kmsg.InitProducerIDRequest{TransactionalID: new("x"), TransactionTimeoutMillis: 60_000, ProducerID: -1, ProducerEpoch: -1}
	resp := prompt[*kmsg.InitProducerIDResponse](c, 4, req)
	c.WantCode("InitProducerId", resp.ErrorCode, nil)
	return &harness.Transactor{TestCluster: c.TestCluster, Coordinator: 1, Leader: 1, Groups: 1, ID: resp.ProducerID}
}

// An open transaction does not delay an OffsetFetch. One that its producer has committed does, until it is visible.
func TestOffsetFetchIncludesCommittedTransaction(t *testing.T) {
	withOneShard(t, func(c oneShard) {
		x := c.initProducer()
		prompt[*kmsg.AddOffsetsToTxnResponse](c, 3, &kmsg.AddOffsetsToTxnRequest{TransactionalID: "x", ProducerID: x.ID, Group: "g"})
		prompt[*kmsg.TxnOffsetCommitResponse](c, 3, &kmsg.TxnOffsetCommitRequest{
			TransactionalID: "x", ProducerID: x.ID, Group: "g", Generation: -1,
			Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: "t", Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: 7}}}},
		})
		release := c.hang("__consumer_offsets")
		commit := waiting[*kmsg.OffsetCommitResponse](c, 8, commitOf("other", 1))
		c.wantOffset("g", -1)
		x.End(3, 0, true)
		fetch := waiting[*kmsg.OffsetFetchResponse](c, 7, fetchOf("g"))
		release()
		<-commit
		c.Want("the offset", (<-fetch).Topics[0].Partitions[0].Offset, int64(7))
	})
}

func TestTransactionReadsDoNotWaitForSyncs(t *testing.T) {
	withOneShard(t, func(c oneShard) {
		x := c.initProducer()
		c.WantCode("AddPartitionsToTxn", x.Add(3, 0, 0), nil)
		states := func() string {
			describe := &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{"x"}}
			described := prompt[*kmsg.DescribeTransactionsResponse](c, 0, describe).TransactionStates
			listed := prompt[*kmsg.ListTransactionsResponse](c, 0, &kmsg.ListTransactionsRequest{}).TransactionStates
			return fmt.Sprint(described[0].State, " of ", len(listed))
		}

		release := c.hang("__transaction_state")
		other := waiting[*kmsg.InitProducerIDResponse](c, 4, &kmsg.InitProducerIDRequest{
			TransactionalID: new("y"), TransactionTimeoutMillis: 60_000, ProducerID: -1, ProducerEpoch: -1,
		})
		c.WantCode("a write that needs a verification", x.Write(9, 0, 0), nil)
		c.Want("the state", states(), "Ongoing of 1")
		release()
		<-other

		release = c.hang("__transaction_state")
		end := waiting[*kmsg.EndTxnResponse](c, 3, &kmsg.EndTxnRequest{TransactionalID: "x", ProducerID: x.ID, Commit: true})
		c.Want("the state before the commit", states(), "Ongoing of 2")
		release()
		c.WantCode("EndTxn", (<-end).ErrorCode, nil)
		time.Sleep(time.Second)
		c.Want("the state after the commit", states(), "CompleteCommit of 2")
	})
}

// Only the first abort in a segment creates a file.
func TestAbortSyncsNoDirectory(t *testing.T) {
	withOneShard(t, func(c oneShard) {
		x := c.initProducer()
		var syncs atomic.Int32
		for sequence := range int32(3) {
			c.WantCode("AddPartitionsToTxn", x.Add(3, 0, 0), nil)
			c.WantCode("Produce", x.Write(9, 0, sequence), nil)
			time.Sleep(2 * time.Second) // the first flush writes leader-epoch-checkpoint
			c.Node(1).Disk.SetHook(func(op vfs.Op) error {
				if op.Kind == vfs.OpSyncDir && strings.HasSuffix(op.Name, "/t-0") {
					syncs.Add(1)
				}
				return nil
			})
			x.End(3, 0, false)
			c.Node(1).RepairDisk()
		}
		c.Want("the syncs of the directory", syncs.Load(), int32(1))
	})
}

func TestShareSummaryDoesNotWaitForSyncs(t *testing.T) {
	withOneShard(t, func(c oneShard) {
		c.joinAllTypes()
		id := c.Topic(1, "t").TopicID
		summary := func() kmsg.ReadShareGroupStateSummaryResponseTopicPartition {
			return prompt[*kmsg.ReadShareGroupStateSummaryResponse](c, 0, &kmsg.ReadShareGroupStateSummaryRequest{
				GroupID: "share",
				Topics: []kmsg.ReadShareGroupStateSummaryRequestTopic{
					{TopicID: id, Partitions: []kmsg.ReadShareGroupStateSummaryRequestTopicPartition{{}}},
				},
			}).Topics[0].Partitions[0]
		}
		before := summary()
		release := c.hang("__share_group_state")
		write := waiting[*kmsg.WriteShareGroupStateResponse](c, 0, &kmsg.WriteShareGroupStateRequest{
			GroupID: "share",
			Topics: []kmsg.WriteShareGroupStateRequestTopic{
				{TopicID: id, Partitions: []kmsg.WriteShareGroupStateRequestTopicPartition{{StateEpoch: before.StateEpoch, StartOffset: 5}}},
			},
		})
		c.Want("the start offset before the commit", summary().StartOffset, before.StartOffset)
		release()
		c.WantCode("WriteShareGroupState", (<-write).Topics[0].Partitions[0].ErrorCode, nil)
		c.Want("the start offset", summary().StartOffset, int64(5))
	})
}
