package mirrors

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/internal/testkit/registrytest"
	"github.com/gregor-kafka/gregor/schemaregistry"
)

// withRegistrySites runs a test with a source of one node and a target that serves the registry. The source serves it if its settings
// include RegistryListener.
func withRegistrySites(t *testing.T, ofSource string, targetNodes int, test func(c *harness.RegistryCluster, source, target *harness.Site)) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := &harness.RegistryCluster{TestCluster: new(harness.TestCluster)}
		c.Cluster = cluster.New(t, func(ctx context.Context, env cluster.Env) (cluster.Broker, error) {
			o := gregor.Options{Set: env.Settings, FS: env.FS, TierFS: env.TierFS, Network: env.Network, Logger: env.Logger}
			schemaregistry.Listen("")(&o)
			return gregor.Start(ctx, o)
		})
		source, target := c.StartSite(11, 1, ofSource), c.StartSite(1, targetNodes, harness.RegistryListener)
		time.Sleep(15 * time.Second)
		test(c, source, target)
	})
}

func wantReadOnly(c *harness.RegistryCluster, nodes ...int) {
	c.Helper()
	for _, node := range nodes {
		c.Registry(node).WantError("POST /subjects/new/versions", registrytest.Numbered(999), 42205, "read-only, because mirror m")
		c.Registry(node).WantError("PUT /config", `{"compatibility":"FULL_TRANSITIVE"}`, 42205, "read-only, because mirror m")
	}
	time.Sleep(20 * time.Second) // until a failure in the background would count
	c.WantHealth(nodes[0], true, "the schema registry is read-only")
}

func TestRegistryServesMirroredSchemas(t *testing.T) {
	withRegistrySites(t, harness.RegistryListener, 3, func(c *harness.RegistryCluster, source, target *harness.Site) {
		c.Register(11, 1, 1)
		target.WantOne(target.MirrorFrom(source, nil).Warnings, "_schemas has no schemas, and is replaced")
		target.AwaitCaughtUp()
		c.WantSchema(1, 1, 1, 2, 3)
		c.Register(2, 1, 1) // a serializer registers its schema each time it starts

		for _, node := range target.Nodes {
			c.Link(11, node).SetDelay(func() time.Duration { return 200 * time.Millisecond })
		}
		c.Register(11, 2, 2)
		c.WantSchema(2, 2, 1, 2, 3) // before the mirror has it
		c.Register(11, 3, 3)
		c.Registry(11).Must("DELETE /subjects/s3", "")
		c.Registry(11).Must("DELETE /subjects/s3?permanent=true", "")
		target.AwaitCaughtUp()
		c.Registry(3).Want("GET /subjects", "", `["s1","s2"]`)
		c.Registry(3).WantError("GET /schemas/ids/4", "", 40403)
		wantReadOnly(c, 1, 2, 3)
		target.WantCopyOf(source, topic.Schemas)

		target.Mirror(mirroring.Promote)
		c.Register(3, 4, 4)
		c.WantHealth(1, true, "")

		source.MirrorFrom(target, func(d *mirroring.Definition) { d.Failback = true })
		c.Register(1, 5, 5)
		source.AwaitCaughtUp()
		c.WantSchema(5, 5, 11)
		wantReadOnly(c, 11)
		source.Mirror(mirroring.Promote)
		c.Register(11, 6, 6)
		c.WantHealth(11, true, "")
	})
}

func TestRegistrySkipsIDsAfterFailover(t *testing.T) {
	withRegistrySites(t, harness.RegistryListener, 1, func(c *harness.RegistryCluster, source, target *harness.Site) {
		c.Register(11, 1, 1)
		target.MirrorFrom(source, nil)
		target.AwaitCaughtUp()
		target.CutFrom(source)
		c.Register(11, 2, 2)
		c.WantSchema(1, 1, 1)
		target.Mirror(mirroring.Failover)
		target.Mirror(mirroring.Delete)
		c.Register(1, 3, 100_002)
		target.Stop(1)
		target.Start(1)
		c.Register(1, 4, 100_003)
		c.Registry(1).WantError("GET /schemas/ids/2", "", 40403)
		c.WantHealth(1, true, "")
	})
}

// Compaction has removed the first records of the topic, which Confluent's registry wrote.
func TestRegistryServesMirroredTopicOfAnotherRegistry(t *testing.T) {
	withRegistrySites(t, "log.cleaner.backoff.ms=1000", 1, func(c *harness.RegistryCluster, source, target *harness.Site) {
		source.Create(topic.Schemas, 1, "cleanup.policy=compact", "segment.ms=1000", "min.cleanable.dirty.ratio=0.01")
		client := source.Kafka()
		recorded := registrytest.RecordedTopic(c)
		for _, r := range recorded {
			c.Must(client.ProduceSync(c.Context(), &kgo.Record{Topic: topic.Schemas, Key: r.Key, Value: r.Value}).FirstErr())
		}
		time.Sleep(2 * time.Second)
		c.Must(client.ProduceSync(c.Context(), &kgo.Record{Topic: topic.Schemas, Key: recorded[0].Key, Value: recorded[0].Value}).FirstErr())
		time.Sleep(30 * time.Second)
		_, batches, _ := source.Fetch(topic.Partition{Topic: topic.Schemas}, 0)
		c.Want("the first record is gone", batches[0].BaseOffset() > 0, true)

		target.MirrorFrom(source, nil)
		target.AwaitCaughtUp()
		wantReadOnly(c, 1)
		source.RestartWith(harness.RegistryListener) // to compare with
		const all = "GET /schemas?deleted=true"
		c.Want("schemas", c.Registry(1).Must(all, "").Body, c.Registry(11).Must(all, "").Body)
		target.AwaitCaughtUp()
		target.Mirror(mirroring.Promote)
		c.Register(1, 1000, c.Registry(11).Register("s1000", registrytest.Numbered(1000)))
	})
}

// The source keeps its schemas in a separate service, so the mirror selects _schemas but never copies it.
func TestRegistryIsWritableUnlessSchemasAreCopied(t *testing.T) {
	withRegistrySites(t, "", 1, func(c *harness.RegistryCluster, source, target *harness.Site) {
		target.MirrorFrom(source, nil)
		c.Register(1, 1, 1)
		c.WantHealth(1, true, "")

		// A later topic of the source does not replace the schemas.
		source.RestartWith(harness.RegistryListener)
		c.Register(11, 7, 1)
		time.Sleep(time.Minute)
		c.WantSchema(1, 1, 1)
		c.Register(1, 2, 2)
	})
}

func TestCopyReplacesUnusedSchemas(t *testing.T) {
	withRegistrySites(t, "", 1, func(c *harness.RegistryCluster, source, target *harness.Site) {
		target.MirrorFrom(source, nil)
		source.RestartWith(harness.RegistryListener)
		c.Register(11, 1, 1)
		target.AwaitCaughtUp()
		c.WantSchema(1, 1, 1)
		wantReadOnly(c, 1)

		// After a trial, the registry starts afresh. That takes no decision about lost schemas.
		other := mirroring.Request{Action: mirroring.Create, Name: "other", Execute: true, Definition: &mirroring.Definition{
			Bootstrap: target.StartSite(21, 1, "").Addresses(), Topics: "_.*",
		}}
		c.Want("error of create", target.TryMirror(other).Error, "")
		c.Want("error of delete", target.TryMirror(mirroring.Request{Action: mirroring.Delete, Execute: true, DeleteTopics: true}).Error, "")
		time.Sleep(20 * time.Second)
		c.Registry(1).Want("GET /subjects", "", "[]")
		c.WantHealth(1, true, "")
		c.Register(1, 2, 1)
	})
}

func TestMirrorKeepsLocalSchemas(t *testing.T) {
	withRegistrySites(t, harness.RegistryListener, 1, func(c *harness.RegistryCluster, source, target *harness.Site) {
		c.Register(1, 1, 1)
		resp := target.TryMirror(mirroring.Request{Action: mirroring.Create, Execute: true, Definition: &mirroring.Definition{Bootstrap: source.Addresses(), Topics: ".*"}})
		target.WantOne([]string{resp.Error}, fmt.Sprint("--exclude ", topic.Schemas))
		target.MirrorFrom(source, func(d *mirroring.Definition) { d.Exclude = topic.Schemas })
		c.Register(1, 2, 2)

		// The operator gives up the local schemas. Their IDs are not given out again.
		target.Mirror(mirroring.Delete)
		c.WantCode("unprotect", c.AlterConfig(1, 9092, kmsg.ConfigResourceTypeBroker, "", "gregor.internal.topics.unprotected", topic.Schemas), nil)
		target.Drop(topic.Schemas)
		c.Register(11, 7, 1)
		target.MirrorFrom(source, nil)
		target.AwaitCaughtUp()
		c.WantSchema(1, 7, 1)
		target.Mirror(mirroring.Promote)
		c.Register(1, 8, 3)
	})
}

func TestRegistryBecomesCopyAgain(t *testing.T) {
	withRegistrySites(t, harness.RegistryListener, 1, func(c *harness.RegistryCluster, source, target *harness.Site) {
		c.Register(11, 1, 1)
		target.MirrorFrom(source, nil)
		target.AwaitCaughtUp()
		target.Mirror(mirroring.Failover)
		target.Mirror(mirroring.Delete)
		c.Register(1, 2, 100_002)
		target.MirrorFrom(source, func(d *mirroring.Definition) { d.Failback = true })
		target.AwaitFailure("before the failback")
		target.Mirror(mirroring.Recover)
		target.AwaitCaughtUp()
		target.Mirror(mirroring.Failover)
		c.Register(1, 3, 200_003)
	})
}

func TestRegistryAfterDrills(t *testing.T) {
	withRegistrySites(t, harness.RegistryListener, 3, func(c *harness.RegistryCluster, source, target *harness.Site) {
		c.Register(11, 1, 1)
		target.MirrorFrom(source, nil)
		target.AwaitCaughtUp()
		for n := 2; n <= 3; n++ {
			target.Mirror(mirroring.Drill)
			c.Register(1, 50+n, 100_000+n)
			c.Register(11, n, n)
			endDrill(target)
			target.AwaitCaughtUp()
			c.WantSchema(n, n, 1, 2, 3)
			wantReadOnly(c, 1, 2, 3)
		}
		c.Registry(3).Want("GET /subjects", "", `["s1","s2","s3"]`)
		target.Mirror(mirroring.Promote)
		c.Register(2, 4, 4)
		target.Want("flush.messages", target.TopicConfig(topic.Schemas, "flush.messages"), "1")
		target.Want("min.insync.replicas", target.TopicConfig(topic.Schemas, "min.insync.replicas"), "2")
	})
}
