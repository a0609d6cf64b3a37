package replication

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// A compacting is a cluster whose topic t is compacted within seconds.
type compacting struct {
	*harness.TestCluster
	replicas []int32
	plain    *kgo.Client
}

// newCompacting puts topic t on three brokers. Brokers with an ID above 3 are not voters.
func newCompacting(t *testing.T, replicas ...int32) *compacting {
	c := harness.Start(t, 3,
		"log.cleanup.policy=compact", "log.cleaner.delete.retention.ms=1000", "log.roll.ms=500", "log.cleaner.min.cleanable.ratio=0.001",
		"log.cleaner.backoff.ms=500", "transaction.state.log.num.partitions=1",
	)
	for range slices.Max(replicas) - 3 {
		c.AddBroker()
	}
	c.CreateTopic("t", replicas...)
	return &compacting{c, replicas, c.FastClient(kgo.DefaultProduceTopic("t"))}
}

// put writes a record; an empty value makes it a tombstone.
func (c *compacting) put(client *kgo.Client, key, value string) {
	c.Helper()
	r := &kgo.Record{Key: []byte(key)}
	if value != "" {
		r.Value = []byte(value)
	}
	c.Must(client.ProduceSync(c.Context(), r).FirstErr())
}

// churn writes for several times delete.retention.ms, so that every replica cleans its log several times.
func (c *compacting) churn() {
	for range 8 {
		c.put(c.plain, "filler", "x")
		time.Sleep(700 * time.Millisecond)
	}
}

// table returns the keys and values that a read_committed consumer gets from one replica, and how many tombstones it
// sees.
func (c *compacting) table(node int32) (table map[string]string, tombstones int) {
	table = map[string]string{}
	req, wanted := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	wanted.PartitionMaxBytes = 1 << 20
	req.IsolationLevel, req.Topics = 1, []kmsg.FetchRequestTopic{{Topic: "t", Partitions: []kmsg.FetchRequestTopicPartition{wanted}}}
	broker := c.ClientOf(node).Broker(int(node))
	for at := &req.Topics[0].Partitions[0].FetchOffset; ; {
		resp, err := broker.RetriableRequest(c.Context(), req)
		c.Must(err)
		p := &resp.(*kmsg.FetchResponse).Topics[0].Partitions[0]
		c.Must(kerr.ErrorForCode(p.ErrorCode))
		got, next := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: *at, IsolationLevel: kgo.ReadCommitted()}, p, nil, nil)
		for _, r := range got.Records {
			table[string(r.Key)] = string(r.Value)
			if r.Value == nil {
				delete(table, string(r.Key))
				tombstones++
			}
		}
		if next == *at {
			return table, tombstones
		}
		*at = next
	}
}

func (c *compacting) wantEverywhere(want map[string]string) {
	c.Helper()
	c.AwaitISR(1, "t", 3, time.Minute)
	c.churn()
	for _, node := range c.replicas {
		if got, tombstones := c.table(node); !maps.Equal(got, want) || tombstones > 0 {
			c.Errorf("node %d has %v and %d tombstones, want %v and none", node, got, tombstones, want)
		}
	}
}

// A replica that was down for longer than delete.retention.ms still gets tombstones and abort markers, also from a
// leader that was a follower while it compacted. They are removed once that replica is in sync.
func TestCompactionWaitsForAbsentReplica(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCompacting(t, 1, 2, 3)
		txn := c.FastClient(kgo.DefaultProduceTopic("t"), kgo.TransactionalID("x"))
		c.put(c.plain, "deleted", "old")
		c.Must(txn.BeginTransaction())
		c.put(txn, "aborted", "never")
		c.Node(3).Stop()
		c.Must(txn.EndTransaction(t.Context(), kgo.TryAbort))
		c.put(c.plain, "deleted", "")
		c.Must(txn.BeginTransaction())
		c.put(txn, "committed", "yes")
		c.Must(txn.EndTransaction(t.Context(), kgo.TryCommit))
		c.churn()
		c.Must(c.Reassign(1, "t", []int32{2, 1, 3}))
		c.Must(c.ElectPreferred(1, "t"))
		c.churn()
		c.Node(3).Start()
		c.wantEverywhere(map[string]string{"committed": "yes", "filler": "x"})
	})
}

// A consumer can read a deleted value from a replica that has just returned. It then has delete.retention.ms to reach the tombstone.
func TestReturnedReplicaKeepsTombstoneForConsumers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const retention = 20 * time.Second
		c := newCompacting(t, 1, 2, 3)
		c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "delete.retention.ms", "20000")
		c.put(c.plain, "deleted", "old")
		c.Node(3).Stop()
		c.put(c.plain, "deleted", "")
		c.churn()
		time.Sleep(retention)
		c.Node(3).Start()
		c.AwaitISR(1, "t", 3, time.Minute)
		c.churn()
		if got, tombstones := c.table(3); len(got) != 1 || tombstones != 1 {
			t.Errorf("the replica has %v and %d tombstones soon after its return, want only the filler and one", got, tombstones)
		}
		time.Sleep(retention)
		c.wantEverywhere(map[string]string{"filler": "x"})
	})
}

// No replica keeps tombstones for a broker that is not assigned, so a broker that is removed and added again while it is
// down must not continue with its old log.
func TestCompactedLogOfEarlierAssignment(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCompacting(t, 1, 2, 3)
		c.put(c.plain, "deleted", "old")
		c.Node(3).Stop()
		c.Must(c.Reassign(1, "t", []int32{1, 2}))
		c.put(c.plain, "deleted", "")
		c.churn()
		if _, tombstones := c.table(1); tombstones > 0 {
			t.Fatal("the tombstone is kept for a broker that has no replica")
		}
		c.Must(c.Reassign(1, "t", []int32{1, 2, 3}))
		c.Node(3).Start()
		c.wantEverywhere(map[string]string{"filler": "x"})
	})
}

// A follower that is cut off from the controllers does not learn that another replica has left the ISR.
func TestCompactionWithOutdatedISR(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCompacting(t, 4, 5, 6)
		c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "min.insync.replicas", "1") // the leader writes alone
		c.put(c.plain, "deleted", "old")
		for voter := 1; voter <= 3; voter++ {
			c.Link(5, voter).Cut()
			c.Link(voter, 5).Cut()
		}
		time.Sleep(20 * time.Second)
		c.Node(6).Stop()
		c.put(c.plain, "deleted", "")
		c.churn()
		c.Network.Heal()
		c.AwaitISR(1, "t", 2, time.Minute)
		c.Must(c.Reassign(1, "t", []int32{5, 4, 6}))
		c.Must(c.ElectPreferred(1, "t"))
		c.Node(6).Start()
		c.wantEverywhere(map[string]string{"filler": "x"})
	})
}

// A transaction can stay undecided after a compacted segment was repaired. A follower fetches it again before it is in sync.
func TestFollowerFetchesUndecidedTransactionAgain(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCompacting(t, 1, 2, 3)
		txn := c.FastClient(kgo.DefaultProduceTopic("t"), kgo.TransactionalID("x"))
		c.Must(txn.BeginTransaction())
		c.put(txn, "committed", "yes")
		c.put(c.plain, "filler", "x")
		id, _, err := txn.ProducerID(t.Context())
		c.Must(err)
		c.Must(txn.EndTransaction(t.Context(), kgo.TryCommit))
		time.Sleep(time.Second)
		c.Node(3).Kill()
		undecided := []checkpoint.LostTransaction{{ProducerID: id, FirstOffset: 0, EndOffset: 2, Outcome: checkpoint.Undecided}}
		c.Must(checkpoint.WriteTransactions(c.Node(3).Disk, "/data/t-0/"+checkpoint.TransactionsFile, undecided))
		c.Node(3).Start()
		c.wantEverywhere(map[string]string{"committed": "yes", "filler": "x"})
	})
}
