package tiers

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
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

// logObjects returns the keys of the logs of topic t, in the order of their offsets.
func logObjects(c harness.StoreCluster) []string {
	return slices.DeleteFunc(c.Store.Keys("t-"), func(key string) bool { return !strings.HasSuffix(key, ".log") })
}

// failOnly applies a fault to one kind of request for the keys with a prefix.
func failOnly(c harness.StoreCluster, op storetest.Op, prefix string, fault storetest.Fault) {
	c.Store.SetHook(func(r storetest.Request) storetest.Fault {
		if r.Op == op && strings.HasPrefix(r.Key, prefix) {
			return fault
		}
		return storetest.Fault{}
	})
}

// One failed read is reported everywhere until its cause is gone, although no consumer retries and other reads succeed.
func TestHealthFollowsRemoteReads(t *testing.T) {
	t.Parallel()
	const failing, corrupt = "remote reads fail", "remote objects are corrupt or missing"
	metrics := map[string]string{failing: "gregor_tier_unreadable_partitions", corrupt: "gregor_tier_corrupt_partitions"}
	f := func(name, response, problem string, cause func(c harness.StoreCluster, key string)) {
		t.Run(name, func(t *testing.T) {
			harness.WithStore(t, func(c harness.StoreCluster) {
				const idle = "idle-0 1 0 0 none 0 0 ok"
				c.Must(harness.TryCreate(c.Context(), c.FastClient(), harness.TieredTopic("idle", 1)))
				c.CreateTiered(1)
				produceRemote(c, 1, "a", "b")
				fetch := func(offset int64) []string {
					return c.Fetched(harness.Request[*kmsg.FetchResponse](c.TestCluster, 1, 9092, 12, harness.FetchRequest(topic.Partition{Topic: "t"}, offset)))
				}
				key := logObjects(c)[0]
				intact, _ := c.Store.Bytes(key)
				intact = slices.Clone(intact)
				cause(c, key)
				c.Want("response", fetch(0), response)
				c.Want("another segment", fetch(1), "[t:b]")
				for range 8 {
					time.Sleep(20 * time.Second)
					wantTierStatus(c.TestCluster, 2, false, "t-0 1 0 2 1 2 0 "+problem, idle)
				}
				c.WantHealth(2, false, "broker 1: "+problem)
				c.WantStatus(c.Operator(2), "t", admin.StatusImpaired, problem)
				c.WantStatus(c.Operator(2), "idle", admin.StatusOK, "")
				c.AwaitBody(1, "/health", problem)
				c.AwaitBody(1, "/tier?topic=t", problem)
				c.Want("metric", c.Metric(1, metrics[problem]), 1)
				c.Want("the cache is in use", c.Metric(1, "gregor_tier_cache_bytes") > 0, true)

				c.Store.Set(key, intact)
				c.Store.Heal()
				time.Sleep(20 * time.Second)
				wantTierStatus(c.TestCluster, 2, true, idle, "t-0 1 0 2 1 2 0 ok")
				c.Want("after the repair", fetch(0), "[t:a]")
			})
		})
	}
	f("archived", "[t:KAFKA_STORAGE_ERROR]", failing, func(c harness.StoreCluster, key string) {
		failOnly(c, storetest.Get, key, storetest.Fault{Err: errors.New("InvalidObjectState")})
	})
	f("hanging", "[]", failing, func(c harness.StoreCluster, key string) { failOnly(c, storetest.Get, key, storetest.Fault{Hang: true}) })
	f("missing", "[t:CORRUPT_MESSAGE]", corrupt, func(c harness.StoreCluster, key string) { c.Store.Remove(key) })
	f("bit flip", "[t:CORRUPT_MESSAGE]", corrupt, func(c harness.StoreCluster, key string) { c.Store.Corrupt(key, 65) })
}

// Writes that hang while the probe works are reported without interruption, also when they time out and are repeated.
func TestHealthFollowsHangingWrites(t *testing.T) {
	t.Parallel()
	harness.WithStore(t, func(c harness.StoreCluster) {
		wantProblemFor := func(d time.Duration) {
			time.Sleep(30 * time.Second)
			client := c.Operator(1)
			for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(7 * time.Second) {
				status, err := client.TierStatus(c.Context())
				c.Must(err)
				if status.Partitions[0].Problem == "" {
					c.Fatalf("no problem %v before the end: %+v", time.Until(end), status)
				}
			}
			c.Store.Heal()
			time.Sleep(time.Minute)
		}
		c.CreateTiered(1)
		failOnly(c, storetest.Put, "t-", storetest.Fault{Hang: true})
		c.Produce("t", "a")
		wantProblemFor(6 * time.Minute)
		wantTierStatus(c.TestCluster, 1, true, "t-0 1 0 1 0 1 0 ok")

		failOnly(c, storetest.Delete, "t-", storetest.Fault{Hang: true})
		c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "retention.ms", "1")
		wantProblemFor(3 * time.Minute)
		status, err := c.Operator(1).TierStatus(c.Context())
		c.Must(err)
		c.Want("healthy", status.Healthy(), true)
	})
}

// A group stops before each of two long missing segments, and the command that it prints does not skip the intact record
// between them, even if the group cannot probe every offset in time.
func TestGroupSkipsOnlyCorruptOffsets(t *testing.T) {
	t.Parallel()
	harness.WithStore(t, func(c harness.StoreCluster) {
		c.CreateTiered(1)
		producer := c.Client(kgo.DefaultProduceTopic("t"))
		for _, value := range []string{"between", "last"} {
			lost := make([]*kgo.Record, 1100)
			for i := range lost {
				lost[i] = kgo.StringRecord("lost")
			}
			before := len(logObjects(c))
			c.Must(producer.ProduceSync(c.Context(), lost...).FirstErr())
			c.AwaitBody(1, "/tier?topic=t", fmt.Sprintf(`"localStart": %d,`, c.LogEnd("t", 1)))
			keys := logObjects(c)[before:]
			produceRemote(c, 1, value)
			for _, key := range keys {
				c.Store.Remove(key)
			}
		}
		consume := func(group string, count int64) (values []string, err error) {
			err = records.Consume(c.Context(), records.ConsumeOptions{
				Brokers: admin.Brokers{Addresses: c.Addrs(), Dial: c.Dial}, Topics: []string{"t"},
				Group: group, Count: count, Timeout: time.Minute,
				OnCorrupt: func(r records.CorruptRange) { values = append(values, fmt.Sprint(r.First, "-", r.Last)) },
			}, func(list []*kgo.Record) error {
				values = append(values, harness.ValuesOf(list)...)
				return nil
			})
			return values, err
		}
		client := kadm.NewClient(c.Client())
		skip := func(group string, to int64) {
			var offsets kadm.Offsets
			offsets.AddOffset("t", 0, to, -1)
			c.Must(client.CommitAllOffsets(c.Context(), group, offsets))
		}
		stop := func(group string, first, next int64) string {
			return fmt.Sprintf("topic t partition 0: offsets %d-%d are corrupt, so group %s stays before them; repair the data, "+
				"or skip them with: gregor groups reset %[3]s t:0 --to %d --execute", first, next-1, group, next)
		}
		c.Want("first range", fmt.Sprint(consume("fast", 2)), "[] "+stop("fast", 0, 1100))
		skip("fast", 1100)
		c.Want("second range", fmt.Sprint(consume("fast", 2)), "[between] "+stop("fast", 1101, 2201))
		skip("fast", 2201)
		c.Want("rest", fmt.Sprint(consume("fast", 1)), "[last] <nil>")

		var gets atomic.Int32
		c.Store.SetHook(func(r storetest.Request) (f storetest.Fault) {
			if strings.HasSuffix(r.Key, ".log") && gets.Add(1) > 1000 {
				f.Delay = 400 * time.Millisecond
			}
			return f
		})
		values, err := consume("slow", 2)
		var last int64
		_, scanErr := fmt.Sscanf(fmt.Sprint(err), "topic t partition 0: offsets 0-%d", &last)
		if scanErr != nil || last >= 1100 {
			c.Fatalf("got %q and %v, want an error that names only corrupt offsets", values, err)
		}
		sampled := fmt.Sprintf(" (offsets %d-2200 were only sampled, and may include intact records; --to 2201 skips them too)", last+1)
		c.Want("slow store", fmt.Sprint(values, err), "[] "+stop("slow", 0, last+1)+sampled)
		committed, err := client.FetchOffsets(c.Context(), "slow")
		c.Must(err)
		c.Want("commits", len(committed), 0)

		c.Store.Heal()
		var before kadm.Offsets
		before.AddOffset("t", 0, 2201, -1)
		_, err = client.DeleteRecords(c.Context(), before)
		c.Must(err)
		time.Sleep(time.Minute)
		wantTierStatus(c.TestCluster, 1, true, "t-0 1 2201 2202 2201 2202 0 ok")
	}, harness.SmallInternalTopics)
}
