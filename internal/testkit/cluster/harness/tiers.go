package harness

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/broker"
	"github.com/gregor-kafka/gregor/internal/broker/tiering"
	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/offline/restore"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/random"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster"
	"github.com/gregor-kafka/gregor/vfs"
)

// Fetched returns the values and errors in a response, by topic. It leaves out partitions that have neither.
func (c *TestCluster) Fetched(resp *kmsg.FetchResponse) (list []string) {
	c.Helper()
	c.WantCode("Fetch", resp.ErrorCode, nil)
	for _, t := range resp.Topics {
		if err := kerr.ErrorForCode(t.Partitions[0].ErrorCode); err != nil {
			list = append(list, t.Topic+":"+err.(*kerr.Error).Message)
		}
		for b, err := range record.Batches(t.Partitions[0].RecordBatches) {
			c.Must(err)
			for r, err := range b.Records() {
				c.Must(err)
				list = append(list, t.Topic+":"+string(r.Value))
			}
		}
	}
	slices.Sort(list)
	return list
}

// RestoreSettings keep the internal topics small.
const RestoreSettings = "offsets.topic.num.partitions=2 transaction.state.log.num.partitions=1 share.coordinator.state.topic.num.partitions=1 " +
	"rlmm.config.remote.log.metadata.topic.num.partitions=2 group.initial.rebalance.delay.ms=0 gregor.tier.backup.interval.ms=5000 " +
	WithSuperUser + " "

// RestoreFrom restores the tier at the URL from, and gives each node a disk that has only the durable part of the result.
// If to is empty, the new cluster takes the tier over.
func (c *TestCluster) RestoreFrom(from, to string, nodes ...int32) *restore.Report {
	c.Helper()
	parse := func(url string) *config.Tier {
		if url == "" {
			return nil
		}
		tier, err := config.ParseTierURL(url)
		c.Must(err)
		tier.Metadata.Partitions = 2
		return tier
	}
	return c.RestoreTier(broker.Env{TierFS: c.TierFS}, parse(from), parse(to), nodes...)
}

// RestoreTier is like RestoreFrom, for tiers that need more than a URL. to is nil for a take-over.
func (c *TestCluster) RestoreTier(env broker.Env, from, to *config.Tier, nodes ...int32) *restore.Report {
	c.Helper()
	open := func(tier *config.Tier) *restore.Bucket {
		storage, closeTier, err := tiering.Open(c.Context(), tier, env)
		c.Must(err)
		c.Cleanup(closeTier)
		return &restore.Bucket{Config: tier, Storage: storage}
	}
	disk := vfs.NewMem()
	o := restore.Options{Source: *open(from), FS: disk, Dir: "/restored", Brokers: nodes, Random: random.Host("restore"), Now: time.Now}
	if to != nil {
		o.Target = open(to)
	}
	if c.AdjustRestore != nil {
		c.AdjustRestore(&o)
	}
	report, err := restore.Run(c.Context(), o)
	c.Must(err)
	for _, node := range report.Nodes {
		c.Node(int(node.ID)).Disk = disk.CrashClone(nil)
	}
	return report
}

// ReadCommitted returns the committed records of a partition, up to and including one with the value "end".
func (c *TestCluster) ReadCommitted(opts ...kgo.Opt) (records []*kgo.Record) {
	c.Helper()
	client := c.FastClient(append(opts, kgo.FetchIsolationLevel(kgo.ReadCommitted()))...)
	defer client.Close()
	ctx, cancel := context.WithTimeout(c.Context(), time.Minute)
	defer cancel()
	for len(records) == 0 || string(records[len(records)-1].Value) != "end" {
		fetches := client.PollFetches(ctx)
		records = append(records, fetches.Records()...)
		if fetches.Err() != nil {
			c.Fatalf("after %q: %v", ValuesOf(records), fetches.Err())
		}
	}
	return records
}

func ValuesOf(records []*kgo.Record) (values []string) {
	for _, r := range records {
		values = append(values, string(r.Value))
	}
	return values
}

// A StoredTopics is a backup that a test has put together from the batches of a site.
type StoredTopics struct {
	store   *storetest.Store
	Restore admin.TopicRestore
}

// StoreTopics makes a backup of partition 0 of some topics. Group g is at offset 2 in each.
func (s *Site) StoreTopics(adjust func(*archive.Manifest), names ...string) *StoredTopics {
	b := &StoredTopics{store: storetest.New()}
	r, err := archive.Open(archive.Options{URL: "s3://bucket/p", Store: b.store})
	s.Must(err)
	m, logs := &archive.Manifest{ClusterID: "source", Time: time.Now(), Groups: []archive.Group{{ID: "g"}}}, map[string][]byte{}
	for _, name := range names {
		start, batches, _ := s.Fetch(topic.Partition{Topic: name}, 0)
		logs[name] = slices.Concat(batches...)
		configs := map[string]string{"retention.ms": "86400000", "max.message.bytes": "2000000", "unclean.leader.election.enable": "true"}
		partitions := []*archive.Partition{{Replicas: []int32{11}, Start: start}}
		m.Topics = append(m.Topics, &archive.Topic{Name: name, Configs: configs, Overrides: slices.Sorted(maps.Keys(configs)), Partitions: partitions})
		m.Groups[0].Offsets = append(m.Groups[0].Offsets, archive.Offset{Topic: name, Offset: 2})
	}
	if adjust != nil {
		adjust(m)
	}
	s.Must(r.Write(s.Context(), m, func(name string, _ int32) []byte { return logs[name] }))
	b.Restore.Repository = r
	b.Restore.Snapshot, err = r.Choose(s.Context(), archive.Selection{})
	s.Must(err)
	return b
}

func (s *Site) RestoreTopics(b *StoredTopics) (*admin.RestoredTopics, error) {
	client := s.Operator(s.Running())
	defer client.Close()
	return client.RestoreTopics(s.Context(), b.Restore, true)
}

func (s *Site) WantRestoreError(b *StoredTopics, text string) {
	s.Helper()
	_, err := s.RestoreTopics(b)
	s.WantOne([]string{fmt.Sprint(err)}, text)
}

// HideObjects removes the data objects of a topic from the store.
func (b *StoredTopics) HideObjects(s *Site, name string) (putBack func()) {
	key := "p/" + b.Restore.Snapshot.Partition(name, 0).Objects[0].Key
	data, err := readObject(s.Context(), b.store, key)
	s.Must(errors.Join(err, b.store.Delete(s.Context(), key)))
	return func() { s.Must(b.store.Put(s.Context(), key, strings.NewReader(data), int64(len(data)))) }
}

func readObject(ctx context.Context, store objectstore.Store, key string) (string, error) {
	r, err := store.Get(ctx, key, 0, -1)
	if err != nil {
		return "", err
	}
	defer r.Close()
	data, err := io.ReadAll(r)
	return string(data), err
}

// A StoreCluster has three nodes whose store is in memory and can fail.
type StoreCluster struct {
	*TestCluster
	Store *storetest.Store
}

func WithStore(t *testing.T, test func(StoreCluster), settings ...string) {
	bubble.Test(t, func(t *testing.T) {
		c := StoreCluster{new(TestCluster), storetest.New()}
		c.Cluster = cluster.New(t, func(ctx context.Context, env cluster.Env) (cluster.Broker, error) {
			parsed, _, err := config.Parse(nil, "", env.Settings)
			if err != nil {
				return nil, err
			}
			return broker.Start(ctx, broker.Options{Config: parsed, Logger: env.Logger, Env: broker.Env{FS: env.FS, Network: env.Network, TierStore: c.Store}})
		})
		c.Must(c.TryStartWith(ThreeVoters+" "+WithHTTP+" gregor.tier=file:///tier rlmm.config.remote.log.metadata.topic.num.partitions=1"+
			" remote.log.manager.task.interval.ms=1000 gregor.tier.upload.lag.max.ms=1000"+
			" log.initial.task.delay.ms=0 log.retention.check.interval.ms=1000 "+strings.Join(settings, " "), 1, 2, 3))
		test(c)
	})
}

// TieredTopic describes a topic that keeps nothing locally.
func TieredTopic(name string, replicas ...int32) kmsg.CreateTopicsRequestTopic {
	t := Assigned(name, replicas...)
	t.Configs = []kmsg.CreateTopicsRequestTopicConfig{{Name: "remote.storage.enable", Value: new("true")}, {Name: "local.retention.bytes", Value: new("0")}}
	return t
}

// CreateTiered creates topic t, which keeps nothing locally.
func (c StoreCluster) CreateTiered(replicas ...int32) {
	client := c.ClientOf(1)
	defer client.Close()
	c.Must(TryCreate(c.Context(), client, TieredTopic("t", replicas...)))
	c.AwaitTopic("t", 1, 2, 3)
}

// AwaitUploaded waits until the store has the objects of n segments of t, and no others.
func (c StoreCluster) AwaitUploaded(n int) {
	c.Helper()
	c.Await(2*time.Minute, func() error {
		if keys := c.Store.Keys("t-"); len(keys) != 3*n {
			return fmt.Errorf("want %d segments, got the objects %q", n, keys)
		}
		return nil
	})
}

// AwaitBody waits until a node responds to a GET request with status 200 and a body that contains text.
func (c *TestCluster) AwaitBody(node int, path, text string) {
	c.Helper()
	c.Poll(time.Second, 2*time.Minute, func() error {
		if status, body := c.Get(node, path); status != http.StatusOK || !strings.Contains(body, text) {
			return fmt.Errorf("%s: want %q, got status %d and %s", path, text, status, body)
		}
		return nil
	})
}

// MoveToTier writes one segment for each value to the empty topic t, and waits until the leader has deleted them locally.
func (c StoreCluster) MoveToTier(leader int, values ...string) {
	c.Helper()
	for i, value := range values {
		c.Produce("t", value)
		c.AwaitUploaded(i + 1)
	}
	c.AwaitBody(leader, "/tier?topic=t", fmt.Sprintf(`"localStart": %d`, len(values)))
}

// AwaitReport waits until the cluster's health contains text, or until it is healthy if text is empty.
func (c StoreCluster) AwaitReport(text string) (report string) {
	c.Helper()
	operator := c.Operator(1)
	c.Poll(2*time.Second, 3*time.Minute, func() error {
		h, err := operator.Health(c.Context())
		if err != nil {
			return err
		}
		report = render.Health(h)
		if h.Healthy() != (text == "") || !strings.Contains(report, text) {
			return errors.New(report)
		}
		return nil
	})
	return report
}
