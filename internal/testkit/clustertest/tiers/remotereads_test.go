package tiers

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/records"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// produceRemote writes each value to its own segment of t, and waits until a node has it only in tiered storage.
func produceRemote(c harness.StoreCluster, node int, values ...string) {
	c.Helper()
	for _, v := range values {
		c.Produce("t", v)
		c.AwaitBody(node, "/tier?topic=t", fmt.Sprintf(`"localStart": %d,`, c.LogEnd("t", int32(node))))
	}
}

// A partition whose download is under way stays in the session. Its records arrive although no request names it again.
func TestRemoteReadsInAFetchSession(t *testing.T) {
	t.Parallel()
	harness.WithStore(t, func(c harness.StoreCluster) {
		c.CreateTiered(1)
		c.CreateTopic("local", 1)
		produceRemote(c, 1, "a", "b", "c")
		c.Produce("local", "x")
		var id, epoch int32
		fetch := func(changed map[string]int64) []string {
			req := kmsg.NewPtrFetchRequest()
			req.SessionID, req.SessionEpoch, req.MinBytes, req.MaxWaitMillis = id, epoch, 1, 400
			for name, offset := range changed {
				wanted := harness.FetchRequest(topic.Partition{Topic: name}, offset).Topics[0]
				wanted.Partitions[0].PartitionMaxBytes = 100 // one batch
				req.Topics = append(req.Topics, wanted)
			}
			resp := harness.Request[*kmsg.FetchResponse](c.TestCluster, 1, 9092, 12, req)
			if id, epoch = resp.SessionID, epoch+1; id == 0 {
				t.Fatalf("no session: %+v", resp)
			}
			return c.Fetched(resp)
		}
		c.Store.Hang()
		c.Want("full fetch", fetch(map[string]int64{"t": 0, "local": 0}), "[local:x]")
		c.Want("during the download", fetch(map[string]int64{"local": 1}), "[]")
		c.Produce("local", "y")
		c.Want("new local record", fetch(nil), "[local:y]")
		c.Want("still during the download", fetch(map[string]int64{"local": 2}), "[]")
		c.Store.Heal()
		time.Sleep(time.Second)
		c.Want("download that ends between requests", fetch(nil), "[t:a]")
		c.Produce("local", "z")
		c.Want("both tiers", fetch(nil), "[local:z t:a]")
		c.Want("next segment", fetch(map[string]int64{"t": 1, "local": 3}), "[t:b]")
		c.Want("end", fetch(map[string]int64{"t": 3}), "[]")
		produceRemote(c, 1, "d")
		c.Store.Slow(50 * time.Millisecond)
		c.Want("record that became remote while the session was idle", fetch(nil), "[t:d]")
	})
}

func TestRemoteReadsFromAFollower(t *testing.T) {
	t.Parallel()
	harness.WithStore(t, func(c harness.StoreCluster) {
		c.CreateTiered(1, 2, 3)
		producer := c.Client(kgo.TransactionalID("x"), kgo.DefaultProduceTopic("t"))
		produceRemote(c, 2, "a")
		c.Must(producer.BeginTransaction())
		c.Must(errors.Join(producer.ProduceSync(c.Context(), kgo.StringRecord("aborted")).FirstErr(), producer.EndTransaction(c.Context(), kgo.TryAbort)))
		produceRemote(c, 2, "b", "end")
		c.Store.Slow(time.Second)
		c.Want("records", harness.ValuesOf(c.ReadCommitted(kgo.ConsumeTopics("t"), kgo.Rack("r2"))), "[a b end]")
		for node := 1; node <= 3; node++ {
			read := c.Metric(node, "kafka_server_brokertopicmetrics_remotefetchbytes_total")
			c.Want(fmt.Sprintf("node %d has read from the tier", node), read > 0, node == 2)
		}
	}, harness.SmallInternalTopics, "broker.rack=r{id} replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector")
}

func TestLagInSecondsOfARemoteOffset(t *testing.T) {
	t.Parallel()
	harness.WithStore(t, func(c harness.StoreCluster) {
		c.CreateTiered(1)
		produceRemote(c, 1, "a")
		written := time.Now()
		produceRemote(c, 1, "b", "c")
		var offsets kadm.Offsets
		offsets.AddOffset("t", 0, 1, -1)
		c.Must(kadm.NewClient(c.Client()).CommitAllOffsets(c.Context(), "g", offsets))
		describe := func() *admin.GroupPartition {
			g, err := c.Operator(1).DescribeGroup(c.Context(), "g")
			c.Must(err)
			c.Want("lag", g.Partitions[0].Lag, 2)
			return g.Partitions[0]
		}
		c.Store.Down()
		c.Want("seconds while the store is down", describe().LagSeconds, admin.Unknown)
		c.Store.Slow(time.Second) // longer than remote.fetch.max.wait.ms
		time.Sleep(10 * time.Second)
		got := describe().LagSeconds
		if age := int64(time.Since(written).Seconds()); got < age-1 || got > age {
			t.Errorf("got a lag of %d seconds, want %d", got, age)
		}
	}, harness.SmallInternalTopics)
}

// A broker returns no records while it downloads them. "gregor consume" must not take that for an empty range.
func TestConsumeWaitsForDownloads(t *testing.T) {
	t.Parallel()
	harness.WithStore(t, func(c harness.StoreCluster) {
		c.CreateTiered(1)
		produceRemote(c, 1, "a", "b", "c")
		consume := func(timeout time.Duration) (values []string, err error) {
			err = records.Consume(c.Context(), records.ConsumeOptions{
				Brokers: admin.Brokers{Addresses: c.Addrs(), Dial: c.Dial}, Topics: []string{"t"}, To: new(admin.End()), Timeout: timeout,
				OnCorrupt: func(r records.CorruptRange) { values = append(values, fmt.Sprint(r.First, "-", r.Last)) },
			}, func(list []*kgo.Record) error {
				values = append(values, harness.ValuesOf(list)...)
				return nil
			})
			return values, err
		}
		logs := slices.DeleteFunc(c.Store.Keys("t-"), func(key string) bool { return !strings.HasSuffix(key, ".log") })
		c.Store.Corrupt(logs[1], 65)
		c.Store.Hang()
		if values, err := consume(5 * time.Second); err == nil || !strings.Contains(err.Error(), "t-0 from offset 0") {
			t.Errorf("with a store that hangs: got %q and %v, want a timeout", values, err)
		}
		c.Store.SetFault(storetest.Fault{Delay: 3 * time.Second}, storetest.Get)
		values, err := consume(time.Minute)
		c.Want("with a slow store", fmt.Sprint(values, err), fmt.Sprint([]string{"a", "1-1", "c"}, records.ErrCorrupt))
	})
}
