package mirrors

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// vendors combines what public documents say about each service with pessimistic assumptions. No real service was observed.
var vendors = []vendor{
	{
		name: "Redpanda", ownTopics: []string{"_redpanda.audit_log", "_redpanda.transform_logs"},
		versions: map[kmsg.Key]int16{kmsg.Fetch: 11, kmsg.Metadata: 8, kmsg.ListOffsets: 4, kmsg.DescribeCluster: absent},
		configs:  map[string]string{"delete.retention.ms": "-1", "segment.ms": "-1", "compression.type": "none", "min.cleanable.dirty.ratio": "-1"},
	},
	{name: "Redpanda without cleanup", configs: map[string]string{"cleanup.policy": "none", "retention.ms": "1", "segment.bytes": "4294967296"}},
	{name: "MSK", ownTopics: []string{"__amazon_msk_canary", "__amazon_msk_canary_state"}},
	{
		name: "MSK Serverless",
		versions: map[kmsg.Key]int16{
			kmsg.Fetch: 12, kmsg.Metadata: 11, kmsg.OffsetFetch: 7, kmsg.FindCoordinator: 3, kmsg.ListGroups: 4, kmsg.DescribeLogDirs: absent,
			kmsg.DescribeACLs: absent, kmsg.DescribeClientQuotas: absent, kmsg.DescribeUserSCRAMCredentials: absent,
		},
	},
	{name: "Confluent Cloud", hidesLogDirs: true, ownTopics: []string{"_confluent-command", "_confluent-link-metadata", "_confluent_balancer_api_state"}},
	{
		name: "Event Hubs", encodes: true, configs: map[string]string{"delete.retention.ms": "", "segment.bytes": "", "segment.ms": ""},
		versions: map[kmsg.Key]int16{
			kmsg.Fetch: 6, kmsg.Metadata: 5, kmsg.ListOffsets: 2, kmsg.OffsetFetch: 3, kmsg.FindCoordinator: 1, kmsg.ListGroups: 1,
			kmsg.DescribeConfigs: 2, kmsg.OffsetForLeaderEpoch: absent, kmsg.DescribeLogDirs: absent, kmsg.DescribeACLs: absent,
			kmsg.DescribeCluster: absent, kmsg.DescribeClientQuotas: absent, kmsg.DescribeUserSCRAMCredentials: absent,
		},
	},
	{
		name: "WarpStream", encodes: true, reachesBack: 5, moreBrokers: 2,
		versions: map[kmsg.Key]int16{kmsg.Fetch: 11, kmsg.OffsetForLeaderEpoch: absent, kmsg.DescribeLogDirs: absent, kmsg.DescribeClientQuotas: absent},
	},
}

func throughProxy(d *mirroring.Definition) {
	d.Bootstrap = []string{fmt.Sprint("vendor:", firstProxyBroker)}
}

func TestMirrorOfOtherVendors(t *testing.T) {
	for _, v := range vendors {
		t.Run(v.name, func(t *testing.T) {
			harness.WithSites(t, 1, 1, func(source, target *harness.Site) {
				proxy := startProxy(source, v)
				for _, name := range append([]string{"t"}, v.ownTopics...) {
					source.Create(name, 1)
				}
				source.Create("c", 1, "cleanup.policy=compact", "segment.ms=1000", "min.cleanable.dirty.ratio=0")
				source.Write("t", strings.Fields("a b c d e f g h i")...)
				source.Write("c", "a=1")
				source.CommitAt("g", "t", 2)
				plan := target.MirrorFrom(source, throughProxy)
				target.Want("plan", []any{len(plan.Topics), strings.Contains(fmt.Sprint(plan.Warnings), "vendor's own")}, []any{2, v.ownTopics != nil})
				target.AwaitCaughtUp()

				target.Mirror(mirroring.Pause)
				source.Write("t", "j", "k")
				source.Write("c", "b=1", "b=2")
				time.Sleep(2 * time.Second)
				source.Write("c", "c=1")
				time.Sleep(time.Minute)
				target.Mirror(mirroring.Resume)
				for _, value := range []string{"l", "m", "n"} {
					proxy.disconnect()
					target.AwaitCaughtUp()
					source.Write("t", value)
				}
				time.Sleep(time.Minute)
				target.AwaitCaughtUp()
				target.WantHealth(target.Running(), true, "")
				target.Want("overrides", target.Status().Topics[0].OverriddenConfigs, "[]")
				for _, c := range target.Mirror(mirroring.Verify).Comparisons {
					target.Want("comparison", []any{c.Complete, c.Batches > 0, c.Difference, c.Error}, "[true true  ]")
				}

				target.Mirror(mirroring.Promote)
				target.Write("t", "own")
				time.Sleep(time.Minute)
				target.Want("records", target.Committed("t"), "a b c d e f g h i j k l m n own")
				target.Want("compacted records", target.Committed("c"), "a=1 b=2 c=1")
				target.WantGroupOffsets("g", "t=2")
				target.Want("records set aside", strings.Contains(target.Captured.String(), "set aside"), false)
			})
		})
	}
}

// The replaced record is in the copy's last batch, but is not its last record.
func TestMirrorFindsReplacedRecordInOtherEncoding(t *testing.T) {
	harness.WithSites(t, 1, 1, func(source, target *harness.Site) {
		proxy := startProxy(source, vendor{encodes: true, versions: map[kmsg.Key]int16{kmsg.Fetch: 11}})
		source.Create("t", 1)
		source.Write("t", "a", "b", "c")
		target.MirrorFrom(source, throughProxy)
		target.AwaitCaughtUp()
		target.Mirror(mirroring.Pause)
		time.Sleep(10 * time.Second)
		source.Write("t", "d", "e", "f")
		target.Mirror(mirroring.Resume)
		target.AwaitCaughtUp()

		proxy.replaced.Store(4)
		target.Want("verify finds it", target.Mirror(mirroring.Verify).Comparisons[0].Difference != "", true)
		proxy.disconnect()
		target.AwaitFailure("the batches at offset 3 differ")
		target.Mirror(mirroring.Recover)
		target.AwaitCaughtUp()
		target.Want("records", target.Committed("t"), "a b c d replaced f")
	})
}
