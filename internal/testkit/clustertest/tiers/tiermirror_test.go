package tiers

import (
	"crypto/rand"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// withTieredPrimary runs a test with a primary whose topic t has records only in the tier, and with a standby.
func withTieredPrimary(t *testing.T, test func(c harness.StoreCluster, primary, standby *harness.Site)) {
	harness.WithStore(t, func(c harness.StoreCluster) {
		c.CreateTiered(1, 2, 3)
		var values []string
		for range 100 {
			values = append(values, rand.Text())
		}
		c.MoveToTier(1, values...)
		test(c, &harness.Site{TestCluster: c.TestCluster, Nodes: []int{1, 2, 3}}, c.StartSite(11, 1, ""))
	})
}

func TestMirrorPlanCountsTheTier(t *testing.T) {
	withTieredPrimary(t, func(c harness.StoreCluster, primary, standby *harness.Site) {
		var size int64
		_, batches, _ := primary.Fetch(topic.Partition{Topic: "t"}, 0)
		for _, b := range batches {
			size += int64(len(b))
		}
		create := mirroring.Request{Action: mirroring.Create, Definition: &mirroring.Definition{Bootstrap: primary.Addresses(), Topics: "t"}}
		plan := standby.TryMirror(create).Plan
		standby.WantOne(plan.Warnings, "the size of those is an estimate: t")
		if got := *plan.NeededBytes; got != plan.Topics[0].RemoteBytes || got < size*9/10 || got > size*11/10 {
			t.Errorf("the plan needs %d bytes, of which %d are remote; the topic has %d", got, plan.Topics[0].RemoteBytes, size)
		}

		c.Store.Down()
		primary.Restart(primary.Stop) // so that no cache has the records
		plan = standby.TryMirror(create).Plan
		standby.WantOne(plan.Warnings, "the size of those is unknown: t")
		standby.Want("sizes", []bool{plan.Topics[0].Bytes == nil, plan.NeededBytes == nil}, "[true true]")
	})
}

// These are the steps of docs/mirroring.md.
func TestWayBackToTieredPrimary(t *testing.T) {
	withTieredPrimary(t, func(c harness.StoreCluster, primary, standby *harness.Site) {
		onlyT := func(d *mirroring.Definition) { d.Topics = "t" }
		standby.MirrorFrom(primary, onlyT)
		standby.AwaitCaughtUp()
		standby.Mirror(mirroring.Failover)
		standby.Mirror(mirroring.Delete)
		standby.Write("t", "on the standby")
		standby.StoreOffset("g", "t", 0, 101)

		back := mirroring.Request{Action: mirroring.Create, Definition: &mirroring.Definition{Bootstrap: standby.Addresses(), Topics: "t", Failback: true}}
		primary.WantOne(primary.TryMirror(back).Plan.Problems, "#fail-back-to-a-tiered-primary")
		primary.Drop("t")
		primary.MirrorFrom(standby, onlyT)
		primary.AwaitCaughtUp()
		primary.Mirror(mirroring.Promote)
		primary.Mirror(mirroring.Delete)
		primary.SetTopicConfig("t", "remote.storage.enable", "true")
		primary.SetTopicConfig("t", "local.retention.bytes", "0")
		time.Sleep(time.Hour)
		c.AwaitBody(int(c.FirstPartition(1, "t").Leader), "/tier?topic=t", `"localBytes": 0`)
		got := primary.Committed("t")
		primary.Want("records", got, standby.Committed("t"))
		primary.Want("the last record", strings.HasSuffix(got, "on the standby"), true)
		primary.Want("offset", primary.StoredOffsets("g")[0].At, 101)
		primary.WantHealth(1, true, "")
	})
}
