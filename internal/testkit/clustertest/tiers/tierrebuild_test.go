package tiers

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/broker"
	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/internal/tier/catalog"
	"github.com/gregor-kafka/gregor/vfs"
)

const catalogMayBeLost = "gregor.internal.topics.unprotected=" + topic.RemoteLogMetadata

// withThreeSegments runs a test in which t has the records a, b and c, each in a segment that exists only in the store.
func withThreeSegments(t *testing.T, test func(harness.StoreCluster), settings ...string) {
	harness.WithStore(t, func(c harness.StoreCluster) {
		c.CreateTiered(2, 3, 1)
		for i, value := range []string{"a", "b", "c"} {
			c.Produce("t", value)
			c.AwaitUploaded(i + 1)
		}
		c.AwaitBody(2, "/tier?topic=t", `"localStart": 3`)
		time.Sleep(5 * time.Second)
		test(c)
	}, append(settings, catalogMayBeLost)...)
}

func dropCatalogTopic(c *harness.TestCluster) {
	client := c.ClientOf(1)
	defer client.Close()
	_, err := kadm.NewClient(client).DeleteTopic(c.Context(), topic.RemoteLogMetadata)
	c.Must(err)
	time.Sleep(5 * time.Second)
}

// startWithoutCatalogSnapshots starts the stopped cluster, so that all nodes replay the metadata topic from its start.
func startWithoutCatalogSnapshots(c *harness.TestCluster) {
	for id := 1; id <= 3; id++ {
		_ = c.Node(id).Disk.Remove("/data/" + catalog.SnapshotFile) // a crash leaves none
	}
	c.Start(1, 2, 3)
	time.Sleep(90 * time.Second)
}

func wantTierRebuild(c *harness.TestCluster, o admin.TierRebuildOptions, complete bool, text string) {
	c.Helper()
	r, err := c.Operator(1).RebuildTier(c.Context(), o)
	c.Must(err)
	if out := render.TierRebuild(r); r.Complete() != complete || !strings.Contains(out, text) {
		c.Fatalf("rebuild: want %v and %q, got %v and\n%s", complete, text, r.Complete(), out)
	}
	if !o.DryRun && len(r.Corrupt) > 0 {
		c.WantChanges(1, "tier rebuild requested")
	}
}

// plantSegment uploads a segment of t with one record, without recording it.
func plantSegment(c *harness.TestCluster, storage *remote.Storage, topicID uuid.UUID, offset int64) uuid.UUID {
	b, now := record.NewBuilder(record.BuilderOptions{}), time.Now().UnixMilli()
	c.Must(b.Append(record.Record{Timestamp: now, Value: []byte("planted")}))
	batch := record.Batch(b.Build())
	batch.SetBaseOffset(offset)
	return plantBatch(c, storage, topicID, batch)
}

func plantBatch(c *harness.TestCluster, storage *remote.Storage, topicID uuid.UUID, batch record.Batch, outcomes ...remote.Outcome) uuid.UUID {
	offset, now := batch.BaseOffset(), time.Now().UnixMilli()
	s := remote.Segment{
		Topic: "t", TopicID: topicID, ID: uuid.New(), Start: offset, End: offset, Size: int64(len(batch)),
		MaxTimestamp: now, EventTimestamp: now, Epochs: []checkpoint.EpochEntry{{StartOffset: offset}}, TxnIndexEmpty: true,
	}
	_, err := storage.Upload(c.Context(), &s, remote.Files{Log: bytes.NewReader(batch), LeaderEpochs: checkpoint.EncodeEpochs(s.Epochs), Outcomes: outcomes})
	c.Must(err)
	return s.ID
}

func TestTierRebuildAfterLoss(t *testing.T) {
	f := func(name, added string, lose func(harness.StoreCluster)) {
		t.Run(name, func(t *testing.T) {
			withThreeSegments(t, func(c harness.StoreCluster) {
				lose(c)
				c.WantHealth(1, false, "gregor tier rebuild")
				wantTierRebuild(c.TestCluster, admin.TierRebuildOptions{DryRun: true}, true, "would add 3 segments")
				wantTierRebuild(c.TestCluster, admin.TierRebuildOptions{}, true, added)
				wantTierRebuild(c.TestCluster, admin.TierRebuildOptions{}, true, "added 0 segments; 3 already known")
				c.WantValues("t", "a", "b", "c")
				time.Sleep(2 * time.Minute)
				c.WantHealth(1, true, "")

				c.Stop(1, 2, 3)
				startWithoutCatalogSnapshots(c.TestCluster)
				c.Produce("t", "d")
				c.AwaitUploaded(4)
				c.WantValues("t", "a", "b", "c", "d")
				c.WantHealth(1, true, "")
			})
		})
	}
	f("deleted", "added 3 segments", func(c harness.StoreCluster) {
		dropCatalogTopic(c.TestCluster)
		time.Sleep(time.Minute)
	})
	f("truncated", "added 3 segments", func(c harness.StoreCluster) {
		client := c.ClientOf(1)
		var offsets kadm.Offsets
		offsets.AddOffset(topic.RemoteLogMetadata, 0, -1, -1)
		resp, err := kadm.NewClient(client).DeleteRecords(c.Context(), offsets)
		c.Must(errors.Join(err, resp.Error()))
		c.KillNow(1, 2, 3) // before a leader can restate what it has in memory
		c.Kill(1, 2, 3)
		client.Close()
		startWithoutCatalogSnapshots(c.TestCluster)
	})
	f("corrupt", "added 1 segment;", func(c harness.StoreCluster) {
		c.Stop(1, 2, 3)
		for id := 1; id <= 3; id++ {
			c.CorruptSecondBatch(id, topic.RemoteLogMetadata)
		}
		startWithoutCatalogSnapshots(c.TestCluster)
	})
}

func TestTierRebuildComparesOutcomes(t *testing.T) {
	withThreeSegments(t, func(c harness.StoreCluster) {
		c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "local.retention.bytes", "-2")
		producer := c.Client(kgo.TransactionalID("x"))
		c.Must(producer.BeginTransaction())
		c.Must(producer.ProduceSync(c.Context(), &kgo.Record{Topic: "t"}).FirstErr())
		c.Must(producer.EndTransaction(c.Context(), kgo.TryAbort))
		time.Sleep(time.Minute)
		data, err := vfs.ReadFile(c.Node(2).Disk, "/data/t-0/00000000000000000003.log", 1<<20)
		c.Must(err)
		batch, err := record.First(data)
		c.Must(err)
		storage, err := remote.New(c.Store, remote.Options{ChunkSize: 1 << 20})
		c.Must(err)
		defer storage.Close()
		for _, o := range []remote.Outcome{{LastOffset: 4, Aborted: true}, {LastOffset: 4}, {LastOffset: 5, Aborted: true}} {
			o.ProducerID, o.FirstOffset = batch.ProducerID(), 3
			plantBatch(c.TestCluster, storage, c.Topic(1, "t").TopicID, batch, o)
		}
		wantTierRebuild(c.TestCluster, admin.TierRebuildOptions{DryRun: true}, true, "2 other-history")
	})
}

func TestTierRebuildAfterLostDeletions(t *testing.T) {
	withThreeSegments(t, func(c harness.StoreCluster) {
		for count := 4; count <= 6; count++ {
			c.Produce("t", "deleted")
			c.AwaitUploaded(count)
		}
		time.Sleep(5 * time.Second)
		const path = "/data/" + topic.RemoteLogMetadata + "-0/00000000000000000000.log"
		before, err := vfs.ReadFile(c.Node(1).Disk, path, 1<<20)
		c.Must(err)
		var offsets kadm.Offsets
		offsets.AddOffset("t", 0, 6, -1)
		resp, err := kadm.NewClient(c.ClientOf(1)).DeleteRecords(c.Context(), offsets)
		c.Must(errors.Join(err, resp.Error()))
		c.Produce("t", "d")
		time.Sleep(time.Minute)
		c.Stop(1, 2, 3)
		for id := 1; id <= 3; id++ {
			c.Must(vfs.WriteFileAtomic(c.Node(id).Disk, path, before))
		}
		startWithoutCatalogSnapshots(c.TestCluster)
		wantTierRebuild(c.TestCluster, admin.TierRebuildOptions{}, true, "added 1 segment")
		c.Stop(1, 2, 3)
		startWithoutCatalogSnapshots(c.TestCluster)
		c.WantHealth(1, true, "")
		c.WantValues("t", "d")
	})
}

func TestTierRebuildSkipsOtherHistories(t *testing.T) {
	withThreeSegments(t, func(c harness.StoreCluster) {
		c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "local.retention.bytes", "-2")
		c.Produce("t", "d")
		c.AwaitUploaded(4)
		storage, err := remote.New(c.Store, remote.Options{ChunkSize: 1 << 20})
		c.Must(err)
		defer storage.Close()
		id := c.Topic(1, "t").TopicID
		clone := plantSegment(c.TestCluster, storage, id, 1)
		plantSegment(c.TestCluster, storage, id, 3)
		plantSegment(c.TestCluster, storage, id, 4)
		plantSegment(c.TestCluster, storage, uuid.New(), 0)
		keys := c.Store.Keys("t-")
		wantTierRebuild(c.TestCluster, admin.TierRebuildOptions{}, true, "2 other-history, 1 past-log-end\nadded 0")

		dropCatalogTopic(c.TestCluster)
		wantTierRebuild(c.TestCluster, admin.TierRebuildOptions{}, false, clone.String())
		wantTierRebuild(c.TestCluster, admin.TierRebuildOptions{Exclude: []string{clone.String()}}, true, "1 excluded, 1 other-history, 1 past-log-end\nadded 1")
		c.WantValues("t", "a", "b", "c", "d")
		time.Sleep(time.Minute)
		for _, key := range keys {
			c.Want(key+" exists", slices.Contains(c.Store.Keys("t-"), key), true)
		}
	})
}

func TestTierRebuildWithFailingStore(t *testing.T) {
	withThreeSegments(t, func(c harness.StoreCluster) {
		dropCatalogTopic(c.TestCluster)
		c.Store.Down()
		wantTierRebuild(c.TestCluster, admin.TierRebuildOptions{}, false, "t-0: cannot list the segments")

		c.Store.Hang()
		ctx, cancel := context.WithCancel(c.Context())
		defer cancel()
		_, err := c.Operator(1).RebuildTier(ctx, admin.TierRebuildOptions{Progress: func(int, int) { cancel() }})
		c.Want("interrupted", errors.Is(err, context.Canceled), true)
		time.Sleep(time.Minute)

		c.Store.Heal()
		key := c.Store.Keys("t-")[0]
		data, _ := c.Store.Bytes(key)
		c.Store.Remove(key)
		wantTierRebuild(c.TestCluster, admin.TierRebuildOptions{}, false, "the offsets 0 to 0")
		c.Store.Set(key, data)
		wantTierRebuild(c.TestCluster, admin.TierRebuildOptions{}, true, "added 1 segment;")
		c.WantValues("t", "a", "b", "c")
	})
}

func TestTierRebuildNeedsAlter(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		c.StartWith(harness.Standalone+" authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer allow.everyone.if.no.acl.found=true", 1)
		client := c.ClientOf(1)
		defer client.Close()
		acls := kadm.NewACLs().Clusters().Allow("User:*").AllowHosts("*").Operations(kadm.OpClusterAction, kadm.OpDescribe).ResourcePatternType(kadm.ACLPatternLiteral)
		_, err := kadm.NewClient(client).CreateACLs(c.Context(), acls)
		c.Must(err)
		time.Sleep(time.Second)
		_, err = c.Operator(1).RebuildTier(c.Context(), admin.TierRebuildOptions{})
		c.Want("denied", errors.Is(err, kerr.ClusterAuthorizationFailed), true)
	})
}

// The files of all replicas stay small although t keeps its segments, and a broker with an old snapshot catches up.
func TestCatalogTopicIsTrimmed(t *testing.T) {
	withThreeSegments(t, func(c harness.StoreCluster) {
		c.Stop(3)
		obsolete := string(catalog.AppendUpdate(nil, &remote.Segment{Topic: "gone", State: remote.DeleteFinished}))
		for range 3 {
			c.Produce(topic.RemoteLogMetadata, slices.Repeat([]string{obsolete}, 1100)...)
			time.Sleep(20 * time.Second)
		}
		c.Start(3)
		time.Sleep(90 * time.Second)
		for id := range int32(3) {
			c.Want("records", c.LogEnd(topic.RemoteLogMetadata, id+1)-c.LogStart(topic.RemoteLogMetadata, id+1), 7)
			_, err := vfs.ReadFile(c.Node(int(id+1)).Disk, "/data/"+topic.RemoteLogMetadata+"-0/00000000000000000000.log", 1<<20)
			c.Want("the first file is deleted", err != nil, true)
		}
		c.WantHealth(1, true, "")
		c.Stop(1, 2, 3)
		startWithoutCatalogSnapshots(c.TestCluster)
		c.WantValues("t", "a", "b", "c")
		c.WantHealth(1, true, "")
	})
}

// BenchmarkTierRebuild rebuilds one partition with b.N segments from a folder. Run it with -benchtime=100000x.
func BenchmarkTierRebuild(b *testing.B) {
	folder, c := objectstore.NewFolder(vfs.OS, b.TempDir()), new(harness.TestCluster)
	c.Cluster = cluster.New(b, func(ctx context.Context, env cluster.Env) (cluster.Broker, error) {
		parsed, _, err := config.Parse(nil, "", env.Settings)
		if err != nil {
			return nil, err
		}
		return broker.Start(ctx, broker.Options{Config: parsed, Logger: env.Logger, Env: broker.Env{FS: env.FS, Network: env.Network, TierStore: folder}})
	})
	c.StartWith(harness.ThreeVoters+" "+harness.WithHTTP+" gregor.tier=file:///tier remote.log.manager.task.interval.ms=1000 gregor.tier.upload.lag.max.ms=1000"+
		" log.initial.task.delay.ms=0 log.retention.check.interval.ms=1000 "+catalogMayBeLost, 1, 2, 3)
	harness.StoreCluster{TestCluster: c}.CreateTiered(1)
	c.Produce("t", make([]string, b.N)...)
	c.AwaitBody(1, "/tier?topic=t", fmt.Sprint(`"localStart": `, b.N))

	// Segments of one record each replace the uploaded ones.
	storage, err := remote.New(folder, remote.Options{ChunkSize: 1 << 20})
	c.Must(err)
	defer storage.Close()
	c.Must(storage.List(b.Context(), func(l remote.Listed) error { return storage.Delete(b.Context(), &l.Segment) }))
	id := c.Topic(1, "t").TopicID
	for offset := range int64(b.N) {
		plantSegment(c, storage, id, offset)
	}
	dropCatalogTopic(c)
	b.ResetTimer()
	wantTierRebuild(c, admin.TierRebuildOptions{}, true, "; 0 already known")
	b.StopTimer()
	b.ReportMetric(b.Elapsed().Seconds(), "s")
}
