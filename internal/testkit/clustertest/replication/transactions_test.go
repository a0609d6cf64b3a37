package replication

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

func transactor(c *harness.TestCluster) *harness.Transactor {
	c.StartWith(harness.ThreeVoters+" transaction.state.log.num.partitions=1 offsets.topic.num.partitions=1", 1, 2, 3)
	find := func(kind int8) int {
		req := &kmsg.FindCoordinatorRequest{CoordinatorType: kind, CoordinatorKey: "x"}
		harness.Request[*kmsg.FindCoordinatorResponse](c, 1, 9092, 3, req)
		time.Sleep(2 * time.Second)
		return int(harness.Request[*kmsg.FindCoordinatorResponse](c, 1, 9092, 3, req).NodeID)
	}
	x := &harness.Transactor{TestCluster: c, Coordinator: find(1), Groups: find(0)}
	x.Leader = x.Coordinator%3 + 1
	c.CreateFilled(int32(x.Leader))
	init := &kmsg.InitProducerIDRequest{TransactionalID: new("x"), TransactionTimeoutMillis: 600_000, ProducerID: -1, ProducerEpoch: -1}
	c.WantCode("at a node that is not the coordinator", harness.Request[*kmsg.InitProducerIDResponse](c, x.Leader, 9092, 5, init).ErrorCode, kerr.NotCoordinator)
	x.ID = harness.Request[*kmsg.InitProducerIDResponse](c, x.Coordinator, 9092, 5, init).ProducerID
	return x
}

func TestVerification(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		x := transactor(c)
		c.WantCode("with an unknown partition", x.Add(3, 0, 0, 7), kerr.OperationNotAttempted)
		c.WantCode("another epoch", x.Add(2, 1, 0), kerr.ProducerFenced)
		c.WantCode("the same with an old request version", x.Add(1, 1, 0), kerr.InvalidProducerEpoch)
		c.WantCode("not added", x.Write(11, 0, 0), kerr.TransactionAbortable)
		c.WantCode("the same with an old request version", x.Write(10, 0, 0), kerr.InvalidTxnState)
		c.WantCode("adding", x.Add(3, 0, 0), nil)
		c.WantCode("another epoch", x.Write(11, 1, 0), kerr.InvalidProducerEpoch)
		c.WantCode("skipping the rejected sequence number", x.Write(11, 0, 1), kerr.OutOfOrderSequenceNumber)
		c.WantCode("added", x.Write(11, 0, 0), nil)
		x.End(4, 0, true)
		c.WantCode("after the transaction has ended", x.Write(11, 0, 1), kerr.TransactionAbortable)
		x.End(5, 0, false)
		c.WantCode("added by the leader", x.Write(12, 1, 0), nil)

		c.Stop(x.Leader)
		x.End(5, 1, true)
		c.WantCode("while a marker is missing", x.Add(3, 2, 0), kerr.ConcurrentTransactions)
		c.Stop(1, 2, 3)
		c.StartWith(harness.ThreeVoters, 1, 2, 3) // at first, the coordinator is the only in-sync replica
		batches := c.Batches(x.Leader, harness.T0)
		c.Want("the marker is there", batches[len(batches)-1].IsControl(), true)
		c.WantCode("the next transaction", x.Write(12, 2, 0), nil)
	})
}

func TestOffsetsInTransactions(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		x := transactor(c)
		commit := func(node int, version, epoch int16, offset int64) int16 {
			return harness.Request[*kmsg.TxnOffsetCommitResponse](c, node, 9092, version, &kmsg.TxnOffsetCommitRequest{
				TransactionalID: "x", Group: "g", ProducerID: x.ID, ProducerEpoch: epoch, Generation: -1, Topics: []kmsg.TxnOffsetCommitRequestTopic{
					{Topic: "t", TopicID: c.Topic(1, "t").TopicID, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: offset}}},
				},
			}).Topics[0].Partitions[0].ErrorCode
		}
		fetch := func() kmsg.OffsetFetchResponseTopicPartition {
			req := &kmsg.OffsetFetchRequest{Group: "g", RequireStable: true, Topics: []kmsg.OffsetFetchRequestTopic{{Topic: "t", Partitions: []int32{0}}}}
			return harness.Request[*kmsg.OffsetFetchResponse](c, x.Groups, 9092, 7, req).Topics[0].Partitions[0]
		}
		c.WantCode("at a node that is not the coordinator", commit(x.Groups%3+1, 5, 0, 1), kerr.NotCoordinator)
		c.WantCode("not added", commit(x.Groups, 3, 0, 1), kerr.InvalidTxnState)
		c.WantCode("not added", commit(x.Groups, 4, 0, 1), kerr.TransactionAbortable)
		for epoch := range int16(2) {
			c.WantCode("added by the leader", commit(x.Groups, 5+epoch, epoch, 2+int64(epoch)), nil)
			c.WantCode("pending", fetch().ErrorCode, kerr.UnstableOffsetCommit)
			x.End(5, epoch, epoch == 0)
			c.Want("the offset", fetch().Offset, 2)
		}
		c.WantCode("after the transaction has ended", commit(x.Groups, 5, 1, 9), kerr.InvalidProducerEpoch)
	})
}

func TestListTransactions(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		x := transactor(c)
		x.Add(3, 0, 0)
		time.Sleep(time.Second)
		type filters = kmsg.ListTransactionsRequest
		f := func(req filters, want string) {
			c.Helper()
			resp := harness.Request[*kmsg.ListTransactionsResponse](c, x.Coordinator, 9092, 2, &req)
			c.Want("code, count, unknown states", fmt.Sprint(resp.ErrorCode, len(resp.TransactionStates), resp.UnknownStateFilters), want)
		}
		f(filters{StateFilters: []string{"Ongoing"}, ProducerIDFilters: []int64{1 << 40, x.ID}, DurationFilterMillis: 999, TransactionalIDPattern: new("|x")}, "0 1 []")
		f(filters{StateFilters: []string{"Empty", "ongoing"}}, "0 0 [ongoing]")
		f(filters{ProducerIDFilters: []int64{x.ID + 1}}, "0 0 []")
		f(filters{DurationFilterMillis: 2000}, "0 0 []")
		f(filters{TransactionalIDPattern: new("y*")}, "0 0 []")
		f(filters{TransactionalIDPattern: new("(")}, "128 0 []")
	})
}
