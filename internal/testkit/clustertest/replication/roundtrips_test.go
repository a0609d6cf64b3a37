package replication

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/net/peer"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// The tests in this file count round trips between nodes in virtual time. Clients reach the nodes without a delay.

const slowRoundTrip = 100 * time.Millisecond

func slowDownLinks(c *harness.TestCluster) {
	for _, from := range c.IDs() {
		for _, to := range c.IDs() {
			if from != to {
				c.Link(from, to).SetDelay(func() time.Duration { return slowRoundTrip / 2 })
			}
		}
	}
}

// roundTrips runs do for each of n clients concurrently, and returns how many round trips that took.
func roundTrips(n int, do func(client int)) float64 {
	began := time.Now()
	var wg sync.WaitGroup
	for i := range n {
		wg.Go(func() { do(i) })
	}
	wg.Wait()
	return float64(time.Since(began)) / float64(slowRoundTrip)
}

// A pipelineStage is a transactional producer that also commits an offset of group x, like a stream processor.
type pipelineStage struct {
	x     *harness.Transactor
	name  string
	id    int64
	epoch int16
	conns map[int]*peer.Client
}

func newStage(x *harness.Transactor, n int) *pipelineStage {
	s := &pipelineStage{x: x, name: fmt.Sprint("stage-", n), conns: map[int]*peer.Client{}}
	for _, node := range x.IDs() {
		s.conns[node] = x.Connect(node, 9092)
		x.Cleanup(s.conns[node].Close)
	}
	init := &kmsg.InitProducerIDRequest{TransactionalID: &s.name, TransactionTimeoutMillis: 600_000, ProducerID: -1, ProducerEpoch: -1}
	s.call(x.Coordinator, 5, init, func(resp kmsg.Response) int16 {
		r := resp.(*kmsg.InitProducerIDResponse)
		s.id, s.epoch = r.ProducerID, r.ProducerEpoch
		return r.ErrorCode
	})
	return s
}

// call sends a request once. It must succeed even while the markers of the previous transaction are on their way.
func (s *pipelineStage) call(node int, version int16, req kmsg.Request, code func(kmsg.Response) int16) {
	resp, err := s.conns[node].Request(s.x.Context(), req, version)
	if err == nil {
		err = kerr.ErrorForCode(code(resp))
	}
	if err != nil {
		s.x.Errorf("%s of %s: %v", kmsg.NameForKey(req.Key()), s.name, err)
	}
}

func (s *pipelineStage) transact(partition int32) {
	b := record.NewBuilder(record.BuilderOptions{Producer: &record.Producer{ID: s.id, Epoch: s.epoch}, Transactional: true})
	if err := b.Append(record.Record{Timestamp: time.Now().UnixMilli()}); err != nil {
		s.x.Error(err)
	}
	s.call(s.x.Leader, 12, &kmsg.ProduceRequest{TransactionID: &s.name, Acks: -1, TimeoutMillis: 30_000, Topics: []kmsg.ProduceRequestTopic{
		{Topic: "wide", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: b.Build()}}},
	}}, func(r kmsg.Response) int16 { return r.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode })
	s.call(s.x.Groups, 5, &kmsg.TxnOffsetCommitRequest{
		TransactionalID: s.name, Group: "x", ProducerID: s.id, ProducerEpoch: s.epoch, Generation: -1,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: "t", Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Partition: partition, Offset: int64(s.epoch)}}}},
	}, func(r kmsg.Response) int16 {
		return r.(*kmsg.TxnOffsetCommitResponse).Topics[0].Partitions[0].ErrorCode
	})
	s.call(s.x.Coordinator, 5, &kmsg.EndTxnRequest{TransactionalID: s.name, ProducerID: s.id, ProducerEpoch: s.epoch, Commit: true}, func(resp kmsg.Response) int16 {
		r := resp.(*kmsg.EndTxnResponse)
		s.id, s.epoch = r.ProducerID, r.ProducerEpoch
		return r.ErrorCode
	})
}

// Verifications, markers and transactional offset commits share round trips, so many producers take about as long as a few.
func TestConcurrentTransactionsShareRoundTrips(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const few, many = 4, 200
		c := harness.New(t)
		x := transactor(c)
		c.CreateTopic("wide", int32(x.Leader), int32(x.Coordinator))
		stages := make([]*pipelineStage, many)
		roundTrips(many, func(i int) { stages[i] = newStage(x, i) })
		transact := func(i int) { stages[i].transact(0) }
		roundTrips(many, transact)
		slowDownLinks(c)
		var took [2]float64
		for i, n := range []int{few, many} {
			roundTrips(n, transact) // opens the connections, and leaves markers to wait for
			took[i] = roundTrips(n, transact)
		}
		t.Logf("round trips for %d and %d producers: %.1f", few, many, took)
		if took[1] > 2*took[0] {
			t.Errorf("%d producers took %.1f round trips, and %d took %.1f", few, took[0], many, took[1])
		}
		c.Await(time.Minute, func() error {
			if got, want := c.LogEnd("wide", int32(x.Leader)), int64(2*(3*many+2*few)); got != want {
				return fmt.Errorf("the log ends at %d, want %d: a record and a marker for each transaction", got, want)
			}
			return nil
		})
	})
}

// A broker forwards the requests of several clients to the controller at a time.
func TestForwardedRequestsShareRoundTrips(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const clients = 16
		c := harness.Start(t, 3)
		c.CreateTopic("t", 1)
		broker := int(c.ActiveController(1))%3 + 1
		slowDownLinks(c)
		var took float64
		for round := range 2 { // the first opens the connections
			took = roundTrips(clients, func(i int) {
				c.WantCode("altering", c.AlterConfig(broker, 9092, kmsg.ConfigResourceTypeTopic, "t", "retention.bytes", fmt.Sprint(1000*(round+1)+i)), nil)
			})
		}
		if took > clients/2 {
			t.Errorf("%d requests took %.1f round trips", clients, took)
		}
	})
}
