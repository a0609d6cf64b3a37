package replication

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/net/peer"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// silentCluster has the topic t, whose leader stays, and the topic "lost", whose leader is node 4. That node is no controller.
func silentCluster(t *testing.T, settings ...string) *harness.TestCluster {
	c := harness.Start(t, 3, settings...)
	c.AddBroker()
	c.CreateTopic("t", 1, 2, 4)
	c.CreateTopic("lost", 4, 2, 3)
	return c
}

// A namedConn is a connection to node 1 whose client has named its software.
type namedConn struct {
	c *harness.TestCluster
	*peer.Client
}

func connectAs(c *harness.TestCluster, software string) namedConn {
	conn := namedConn{c, c.Connect(1, 9092)}
	c.Cleanup(conn.Close)
	conn.send(3, &kmsg.ApiVersionsRequest{ClientSoftwareName: software, ClientSoftwareVersion: "1"})
	return conn
}

func (n namedConn) send(version int16, req kmsg.Request) kmsg.Response {
	resp, err := n.Request(n.c.Context(), req, version)
	n.c.Must(err)
	return resp
}

func (n namedConn) fetch(wait time.Duration) kmsg.FetchResponseTopicPartition {
	req := harness.FetchRequest(harness.T0, 0)
	req.MaxWaitMillis, req.MinBytes = int32(wait.Milliseconds()), 1
	return n.send(12, req).(*kmsg.FetchResponse).Topics[0].Partitions[0]
}

func (n namedConn) produce(producer *record.Producer) (kmsg.ProduceResponseTopicPartition, []kmsg.ProduceResponseBroker) {
	b := record.NewBuilder(record.BuilderOptions{Producer: producer})
	n.c.Must(b.Append(record.Record{Timestamp: time.Now().UnixMilli()}))
	resp := n.send(11, &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 30_000, Topics: []kmsg.ProduceRequestTopic{
		{Topic: "t", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: b.Build()}}},
	}}).(*kmsg.ProduceResponse)
	return resp.Topics[0].Partitions[0], resp.Brokers
}

func TestConsumersArePromptedOnce(t *testing.T) {
	t.Parallel()
	freeze := func(c *harness.TestCluster) { c.Node(4).Host.Freeze() }
	f := func(name, software, setting string, fail func(*harness.TestCluster), want error) {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := silentCluster(t, setting)
				conn := connectAs(c, software)
				time.Sleep(5 * time.Second)
				fail(c)
				began, p := time.Now(), conn.fetch(20*time.Second)
				c.WantCode("the waiting fetch", p.ErrorCode, want)
				if took := time.Since(began); want != nil && (took > 4*time.Second || p.CurrentLeader.LeaderID >= 0) {
					t.Errorf("the prompt came after %v and names leader %d", took, p.CurrentLeader.LeaderID)
				}
				c.WantCode("the next fetch", conn.fetch(0).ErrorCode, nil)
				c.WantCode("a new connection", connectAs(c, software).fetch(0).ErrorCode, nil)
				c.Node(4).Kill()
			})
		})
	}
	const on, off = "gregor.fast.failover.clients.enable=true", "gregor.fast.failover.clients.enable=false"
	f("Java", "apache-kafka-java", on, freeze, kerr.NotLeaderForPartition)
	f("librdkafka", "confluent-kafka-python", on, freeze, kerr.NotLeaderForPartition)
	f("another library", "sarama", on, freeze, nil)
	f("disabled", "apache-kafka-java", off, freeze, nil)
	f("killed", "apache-kafka-java", on, func(c *harness.TestCluster) { c.Node(4).Kill() }, nil)
	f("stopped", "apache-kafka-java", on, func(c *harness.TestCluster) { c.Node(4).Stop() }, nil)
}

func TestProducersArePromptedSafely(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := silentCluster(t)
		waiting, later, java, plain, franz := connectAs(c, "librdkafka"), connectAs(c, "librdkafka"), connectAs(c, "apache-kafka-java"), connectAs(c, "librdkafka"), connectAs(c, "kgo")
		f := func(name string, conn namedConn, id int64, sequence int32, offset int64) {
			t.Helper()
			producer := &record.Producer{ID: id, BaseSequence: sequence}
			if id < 0 {
				producer = nil
			}
			p, _ := conn.produce(producer)
			if p.BaseOffset != offset || offset < 0 && (p.ErrorCode != kerr.NotLeaderForPartition.Code || p.CurrentLeader.LeaderID >= 0) {
				t.Errorf("%s: got offset %d, error code %d and leader %d, want offset %d", name, p.BaseOffset, p.ErrorCode, p.CurrentLeader.LeaderID, offset)
			}
		}
		time.Sleep(5 * time.Second)
		c.Node(4).Host.Freeze()
		f("a request that waits for the silent follower", waiting, 1, 0, -1)
		f("the batch after it", waiting, 1, 1, -1)
		f("its retry is a duplicate", waiting, 1, 0, 0)
		f("the retry of the batch after it", waiting, 1, 1, 1)
		f("a producer's first batch", later, 2, 0, -1)
		f("its second, which the log would accept", later, 2, 1, -1)
		f("the retry", later, 2, 0, 2)
		f("Java", java, 3, 0, 3)
		f("without idempotence", plain, -1, 0, 4)

		epoch := c.FirstPartition(1, "t").LeaderEpoch
		p, brokers := franz.produce(&record.Producer{ID: 4})
		var ports string
		for _, b := range brokers {
			ports += fmt.Sprintf("%d:%d ", b.NodeID, b.Port)
		}
		if hint := p.CurrentLeader; hint.LeaderID != 1 || hint.LeaderEpoch != epoch+1 || ports != "1:9092 2:9092 3:9092 4:-1 " {
			t.Errorf("franz-go's hint is %+v with the brokers %s", hint, ports)
		}
		// franz-go would ignore the hint of the next real change, which has the same epoch, and never request metadata.
		c.Must(c.Reassign(1, "t", []int32{2, 1}))
		c.AwaitReassigned(1, time.Minute)
		c.Must(c.ElectPreferred(1, "t"))
		c.AwaitLeader(1, "t", 2, time.Minute)
		if p, _ = franz.produce(&record.Producer{ID: 4}); p.CurrentLeader.LeaderID >= 0 && p.CurrentLeader.LeaderEpoch <= epoch+1 {
			t.Errorf("franz-go got the hint %+v", p.CurrentLeader)
		}
		c.Node(4).Kill()
	})
}

// A franz-go producer with default timeouts leaves a silent leader within seconds, and its records are stored once, in order.
func TestProducerLeavesSilentNode(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const records = 1500
		c := silentCluster(t)
		client, err := kgo.NewClient(kgo.SeedBrokers(c.Addrs()...), kgo.Dialer(c.Dial), kgo.ProducerBatchCompression(kgo.NoCompression()))
		c.Must(err)
		defer client.Close()
		var acknowledged sync.WaitGroup
		var want []string
		var slowest time.Duration // promises are called one at a time
		for i := range records {
			if i == records/2 {
				c.Node(4).Host.Freeze()
			}
			want = append(want, strconv.Itoa(i))
			for _, name := range []string{"t", "lost"} {
				sent := time.Now()
				acknowledged.Add(1)
				client.Produce(context.Background(), &kgo.Record{Topic: name, Value: []byte(want[i])}, func(_ *kgo.Record, err error) {
					defer acknowledged.Done()
					slowest = max(slowest, time.Since(sent))
					if err != nil {
						t.Errorf("record %d of %s: %v", i, name, err)
					}
				})
			}
			time.Sleep(10 * time.Millisecond)
		}
		acknowledged.Wait()
		if slowest > 6*time.Second {
			t.Errorf("a record took %v", slowest)
		}
		t.Log("the slowest record took", slowest)
		c.Node(4).Kill()
		c.WantValues("t", want...)
		c.WantValues("lost", want...)
	})
}
