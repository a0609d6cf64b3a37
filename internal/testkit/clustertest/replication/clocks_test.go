package replication

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/broker"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

const (
	clockLead   = 30 * 24 * time.Hour
	quickChecks = " " + harness.WithHTTP + " log.initial.task.delay.ms=0 log.retention.check.interval.ms=1000 "
)

// A skewedCluster has nodes whose clocks can be set ahead.
type skewedCluster struct {
	*harness.TestCluster
	leads [4]atomic.Int64 // a time.Duration for each node ID
}

func newSkewedCluster(t *testing.T) *skewedCluster {
	c := &skewedCluster{TestCluster: new(harness.TestCluster)}
	c.Cluster = cluster.New(t, func(ctx context.Context, env cluster.Env) (cluster.Broker, error) {
		parsed, _, err := config.Parse(nil, "", env.Settings)
		if err != nil {
			return nil, err
		}
		now := func() time.Time { return time.Now().Add(time.Duration(c.leads[env.ID].Load())) }
		return broker.Start(ctx, broker.Options{Config: parsed, Logger: env.Logger, Env: broker.Env{FS: env.FS, Network: env.Network, Now: now}})
	})
	return c
}

func TestNodeThatRestartsAheadErasesNoReplica(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newSkewedCluster(t)
		c.StartWith(harness.ThreeVoters+quickChecks, 1, 2, 3)
		c.CreateTopic("t", 1, 2, 3)
		c.Produce("t", "a", "b")
		c.Node(1).Stop()
		c.leads[1].Store(int64(clockLead))
		c.Node(1).Start()
		c.AwaitISR(2, "t", 3, time.Minute)
		c.Must(c.ElectPreferred(2, "t"))
		c.AwaitLeader(2, "t", 1, time.Minute)
		time.Sleep(40 * time.Second)
		c.WantValues("t", "a", "b")
		c.WantHealth(2, false, "the clock of node 1 is 30d0h ahead of the nodes [2 3]")

		c.leads[1].Store(0)
		time.Sleep(15 * time.Second)
		c.WantHealth(2, true, "")
		c.WantValues("t", "a", "b")
	})
}

func TestBrokerAheadOfItsControllerExpiresNothing(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newSkewedCluster(t)
		c.leads[1].Store(int64(clockLead))
		const settings = "controller.quorum.voters=2@n2:9093" + quickChecks + "log.retention.ms=10000 offsets.topic.num.partitions=1 " +
			"offsets.retention.minutes=1 offsets.retention.check.interval.ms=1000 transactional.id.expiration.ms=10000 " +
			"transaction.state.log.num.partitions=1 producer.id.expiration.ms=10000 producer.id.expiration.check.interval.ms=1000"
		c.StartWith(settings+harness.ControllerOnly, 2)
		c.StartWith(settings+harness.BrokerOnly, 1)
		client := c.ClientOf(1)
		c.Must(harness.TryCreate(c.Context(), client, harness.Assigned("t", 1)))
		c.AwaitTopic("t", 1)
		c.leads[1].Store(0) // the times that the broker stores would otherwise be in the future after the correction
		c.Must(client.ProduceSync(c.Context(), &kgo.Record{Topic: "t"}).FirstErr())
		c.leads[1].Store(int64(clockLead))
		c.Commit(client, "g", 1)
		init := kmsg.NewPtrInitProducerIDRequest()
		init.TransactionalID, init.TransactionTimeoutMillis = new("x"), 1000
		_, err := init.RequestWith(c.Context(), client)
		c.Must(err)

		admin := kadm.NewClient(client)
		left := func() [4]int {
			offsets, err := admin.FetchOffsets(c.Context(), "g")
			c.Must(err)
			ids, err := admin.ListTransactions(c.Context(), nil, nil)
			c.Must(err)
			producers, err := admin.DescribeProducers(c.Context(), kadm.TopicsSet{"t": {0: {}}})
			c.Must(err)
			return [4]int{int(1 - c.LogStart("t", 1)), len(offsets), len(ids), len(producers.SortedProducers())}
		}
		time.Sleep(90 * time.Second)
		c.Want("records, offsets, transactional IDs and producers with a wrong clock", left(), [4]int{1, 1, 1, 1})
		c.leads[1].Store(0)
		time.Sleep(90 * time.Second)
		c.Want("the same after its correction", left(), [4]int{})
	})
}

func TestControllerAheadEndsNoGracePeriod(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newSkewedCluster(t)
		const settings = "controller.quorum.voters=2@n2:9093" + harness.WithGrace // ten minutes
		c.StartWith(settings+harness.ControllerOnly, 2)
		c.StartWith(settings+harness.BrokerOnly, 1)
		client := c.ClientOf(1)
		c.Must(harness.TryCreate(c.Context(), client, harness.Assigned("t", 1)))
		c.AwaitTopic("t", 1)
		_, err := kadm.NewClient(client).DeleteTopic(c.Context(), "t")
		c.Must(err)
		deleted := func() int {
			list, err := c.Operator(1).ListDeletedTopics(c.Context())
			c.Must(err)
			return len(list.Topics)
		}
		c.leads[1].Store(int64(11 * time.Minute)) // so that the broker asks for the end of the period
		c.leads[2].Store(int64(clockLead))
		time.Sleep(20 * time.Second)
		c.Want("deleted topics with a wrong clock", deleted(), 1)
		c.leads[2].Store(int64(11 * time.Minute))
		time.Sleep(20 * time.Second)
		c.Want("deleted topics after its correction", deleted(), 0)
	})
}

func TestNodeAheadKeepsTombstones(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		skewed := newSkewedCluster(t)
		skewed.StartWith(harness.ThreeVoters+" log.cleanup.policy=compact log.cleaner.delete.retention.ms=1000 log.roll.ms=500 "+
			"log.cleaner.min.cleanable.ratio=0.001 log.cleaner.backoff.ms=500", 1, 2, 3)
		skewed.CreateTopic("t", 1, 2, 3)
		skewed.leads[1].Store(int64(clockLead))
		c := &compacting{TestCluster: skewed.TestCluster, plain: skewed.FastClient(kgo.DefaultProduceTopic("t"))}
		c.put(c.plain, "k", "")
		c.churn()
		_, ahead := c.table(1)
		_, correct := c.table(2)
		c.Want("tombstones on the node that is ahead, and on another", [2]int{ahead, correct}, [2]int{1, 0})
	})
}

func TestHealthNamesRecordsThatOnlyTheirArrivalKeeps(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3, quickChecks)
		c.CreateTopic("t", 1, 2, 3)
		inSeconds := &kgo.Record{Topic: "t", Value: []byte("a"), Timestamp: time.UnixMilli(time.Now().Unix())}
		c.Must(c.FastClient().ProduceSync(c.Context(), inSeconds).FirstErr())
		until := time.Now().Add(24 * time.Hour).UTC().Format(time.RFC3339)
		time.Sleep(5 * time.Second)
		c.WantValues("t", "a")
		c.WantHealth(2, true, "kept until "+until)
		c.WantHealth(2, true, "timestamps in seconds")
		hasNotice := func(node int) bool {
			_, body := c.Get(node, "/health")
			return strings.Contains(body, "arrived recently")
		}
		c.Want("the notice on the leader and on a follower", [2]bool{hasNotice(1), hasNotice(2)}, [2]bool{true, false})
		c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "retention.ms", "-1")
		time.Sleep(time.Second)
		c.Want("the notice with unlimited retention", hasNotice(1), false)
	})
}
