package clustertest

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster"
	"github.com/gregor-kafka/gregor/internal/testkit/registrytest"
	"github.com/gregor-kafka/gregor/internal/topic"
	"github.com/gregor-kafka/gregor/schemaregistry"
)

// withRegistrySites runs a test with a source of one node and a target that serves the registry. The source serves it if its settings
// include registryListener.
func withRegistrySites(t *testing.T, ofSource string, targetNodes int, test func(c *registryCluster, source, target *site)) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := &registryCluster{testCluster: new(testCluster)}
		c.Cluster = cluster.New(t, func(ctx context.Context, env cluster.Env) (cluster.Broker, error) {
			o := gregor.Options{Set: env.Settings, FS: env.FS, TierFS: env.TierFS, Network: env.Network, Logger: env.Logger}
			schemaregistry.Listen("")(&o)
			return gregor.Start(ctx, o)
		})
		source, target := c.startSite(11, 1, ofSource), c.startSite(1, targetNodes, registryListener)
		time.Sleep(15 * time.Second)
		test(c, source, target)
	})
}

func (c *registryCluster) wantReadOnly(nodes ...int) {
	c.Helper()
	for _, node := range nodes {
		c.registry(node).WantError("POST /subjects/new/versions", registrytest.Numbered(999), 42205, "read-only, because mirror m")
		c.registry(node).WantError("PUT /config", `{"compatibility":"FULL_TRANSITIVE"}`, 42205, "read-only, because mirror m")
	}
	time.Sleep(20 * time.Second) // until a failure in the background would count
	c.wantHealth(nodes[0], true, "the schema registry is read-only")
}

func TestRegistryServesMirroredSchemas(t *testing.T) {
	withRegistrySites(t, registryListener, 3, func(c *registryCluster, source, target *site) {
		c.register(11, 1, 1)
		target.wantOne(target.mirrorFrom(source, nil).Warnings, "_schemas has no schemas, and is replaced")
		target.awaitCaughtUp()
		c.wantSchema(1, 1, 1, 2, 3)
		c.register(2, 1, 1) // a serializer registers its schema each time it starts

		for _, node := range target.nodes {
			c.Link(11, node).SetDelay(func() time.Duration { return 200 * time.Millisecond })
		}
		c.register(11, 2, 2)
		c.wantSchema(2, 2, 1, 2, 3) // before the mirror has it
		c.register(11, 3, 3)
		c.registry(11).Must("DELETE /subjects/s3", "")
		c.registry(11).Must("DELETE /subjects/s3?permanent=true", "")
		target.awaitCaughtUp()
		c.registry(3).Want("GET /subjects", "", `["s1","s2"]`)
		c.registry(3).WantError("GET /schemas/ids/4", "", 40403)
		c.wantReadOnly(1, 2, 3)
		target.wantCopyOf(source, topic.Schemas)

		target.mirror(mirroring.Promote)
		c.register(3, 4, 4)
		c.wantHealth(1, true, "")

		source.mirrorFrom(target, func(d *mirroring.Definition) { d.Failback = true })
		c.register(1, 5, 5)
		source.awaitCaughtUp()
		c.wantSchema(5, 5, 11)
		c.wantReadOnly(11)
		source.mirror(mirroring.Promote)
		c.register(11, 6, 6)
		c.wantHealth(11, true, "")
	})
}

func TestRegistrySkipsIDsAfterFailover(t *testing.T) {
	withRegistrySites(t, registryListener, 1, func(c *registryCluster, source, target *site) {
		c.register(11, 1, 1)
		target.mirrorFrom(source, nil)
		target.awaitCaughtUp()
		target.cutFrom(source)
		c.register(11, 2, 2)
		c.wantSchema(1, 1, 1)
		target.mirror(mirroring.Failover)
		target.mirror(mirroring.Delete)
		c.register(1, 3, 100_002)
		target.Stop(1)
		target.Start(1)
		c.register(1, 4, 100_003)
		c.registry(1).WantError("GET /schemas/ids/2", "", 40403)
		c.wantHealth(1, true, "")
	})
}

// Compaction has removed the first records of the topic, which Confluent's registry wrote.
func TestRegistryServesMirroredTopicOfAnotherRegistry(t *testing.T) {
	withRegistrySites(t, "log.cleaner.backoff.ms=1000", 1, func(c *registryCluster, source, target *site) {
		source.create(topic.Schemas, 1, "cleanup.policy=compact", "segment.ms=1000", "min.cleanable.dirty.ratio=0.01")
		client := source.kafka()
		recorded := registrytest.RecordedTopic(c)
		for _, r := range recorded {
			c.Must(client.ProduceSync(c.Context(), &kgo.Record{Topic: topic.Schemas, Key: r.Key, Value: r.Value}).FirstErr())
		}
		time.Sleep(2 * time.Second)
		c.Must(client.ProduceSync(c.Context(), &kgo.Record{Topic: topic.Schemas, Key: recorded[0].Key, Value: recorded[0].Value}).FirstErr())
		time.Sleep(30 * time.Second)
		_, batches, _ := source.fetch(topic.Partition{Topic: topic.Schemas}, 0)
		c.want("the first record is gone", batches[0].BaseOffset() > 0, true)

		target.mirrorFrom(source, nil)
		target.awaitCaughtUp()
		c.wantReadOnly(1)
		source.restartWith(registryListener) // to compare with
		const all = "GET /schemas?deleted=true"
		c.want("schemas", c.registry(1).Must(all, "").Body, c.registry(11).Must(all, "").Body)
		target.awaitCaughtUp()
		target.mirror(mirroring.Promote)
		c.register(1, 1000, c.registry(11).Register("s1000", registrytest.Numbered(1000)))
	})
}

func TestRegistryWaitsForSelectedSchemas(t *testing.T) {
	withRegistrySites(t, "", 1, func(c *registryCluster, source, target *site) {
		target.mirrorFrom(source, nil)
		c.wantReadOnly(1)
		source.restartWith(registryListener)
		c.register(11, 1, 1)
		target.awaitCaughtUp()
		c.wantSchema(1, 1, 1)

		// After a trial, the registry starts afresh. That takes no decision about lost schemas.
		other := mirroring.Request{Action: mirroring.Create, Name: "other", Execute: true, Definition: &mirroring.Definition{
			Bootstrap: target.startSite(21, 1, "").addresses(), Topics: "_.*",
		}}
		c.want("error of create", target.tryMirror(other).Error, "")
		c.want("error of delete", target.tryMirror(mirroring.Request{Action: mirroring.Delete, Execute: true, DeleteTopics: true}).Error, "")
		time.Sleep(20 * time.Second)
		c.wantCode("the selected topic", target.topic(1, topic.Schemas).ErrorCode, kerr.UnknownTopicOrPartition)
		c.registry(1).Want("GET /subjects", "", "[]")
		c.registry(1).WantError("POST /subjects/s/versions", registrytest.Numbered(1), 42205, "mirror other")
		c.wantHealth(1, true, "")
		c.want("error of delete", target.tryMirror(mirroring.Request{Action: mirroring.Delete, Name: "other", Execute: true}).Error, "")
		c.register(1, 2, 1)
	})
}

func TestMirrorKeepsLocalSchemas(t *testing.T) {
	withRegistrySites(t, registryListener, 1, func(c *registryCluster, source, target *site) {
		c.register(1, 1, 1)
		resp := target.tryMirror(mirroring.Request{Action: mirroring.Create, Execute: true, Definition: &mirroring.Definition{Bootstrap: source.addresses(), Topics: ".*"}})
		target.wantOne([]string{resp.Error}, fmt.Sprint("--exclude ", topic.Schemas))
		target.mirrorFrom(source, func(d *mirroring.Definition) { d.Exclude = topic.Schemas })
		c.register(1, 2, 2)

		// The operator gives up the local schemas. Their IDs are not given out again.
		target.mirror(mirroring.Delete)
		c.wantCode("unprotect", c.alterConfig(1, 9092, kmsg.ConfigResourceTypeBroker, "", "gregor.internal.topics.unprotected", topic.Schemas), nil)
		target.drop(topic.Schemas)
		c.register(11, 7, 1)
		target.mirrorFrom(source, nil)
		target.awaitCaughtUp()
		c.wantSchema(1, 7, 1)
		target.mirror(mirroring.Promote)
		c.register(1, 8, 3)
	})
}
