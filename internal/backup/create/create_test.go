package create_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/gregor-kafka/gregor/gregortest"
	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/backup/create"
	"github.com/gregor-kafka/gregor/internal/source"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// A fixture is a cluster on virtual time and a repository.
type fixture struct {
	*testing.T
	*gregortest.Cluster
	store  *storetest.Store
	repo   *archive.Repository
	client *kgo.Client
	admin  *kadm.Client
}

func run(t *testing.T, nodes int, test func(*fixture)) {
	bubble.Test(t, func(t *testing.T) {
		f := &fixture{T: t, store: storetest.New()}
		f.Cluster = gregortest.NewCluster(t, nodes, gregortest.Set("log.cleaner.backoff.ms=1000"), gregortest.Set("transaction.state.log.num.partitions=1"),
			gregortest.Set("log.initial.task.delay.ms=0"), gregortest.Set("metadata.log.max.record.bytes.between.snapshots=100000"))
		f.repo, f.client = must(archive.Open(archive.Options{URL: "s3://bucket", Store: f.store})), f.connect()
		f.admin = kadm.NewClient(f.client)
		test(f)
	})
}

func (f *fixture) connect(options ...kgo.Opt) *kgo.Client {
	client := must(kgo.NewClient(append(options, kgo.SeedBrokers(f.Addrs()...), kgo.Dialer(f.Dial), kgo.ProducerLinger(0),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))...))
	f.Cleanup(client.Close)
	return client
}

func (f *fixture) createTopic(name string, partitions int32, configs ...string) {
	values := map[string]*string{}
	for _, config := range configs {
		key, value, _ := strings.Cut(config, "=")
		values[key] = &value
	}
	must(f.admin.CreateTopic(f.Context(), partitions, 1, values, name))
	time.Sleep(time.Second) // until every broker knows the topic
}

// produce writes one batch for each "key=value". A key alone is a tombstone.
func (f *fixture) produce(topic string, records ...string) {
	for _, text := range records {
		key, value, hasValue := strings.Cut(text, "=")
		r := &kgo.Record{Topic: topic, Key: []byte(key)}
		if hasValue {
			r.Value = []byte(value)
		}
		must(f.client.ProduceSync(f.Context(), r).First())
	}
}

func (f *fixture) backUp(ctx context.Context, o create.Options) (*create.Result, error) {
	o.Cluster, o.Repository = source.New(source.Options{Bootstrap: f.Addrs(), Dial: f.Dial}), f.repo
	defer o.Cluster.Close()
	return create.Run(ctx, o)
}

func (f *fixture) mustBackUp() *create.Result {
	f.Helper()
	time.Sleep(time.Second)
	result := must(f.backUp(f.Context(), create.Options{}))
	if result.State != archive.Complete {
		f.Fatalf("the backup lacks %v", result.Unread)
	}
	return result
}

// committed returns the committed records of a topic in the newest backup.
func (f *fixture) committed(topic string) (list []string) {
	for _, p := range must(f.repo.Choose(f.Context(), archive.Selection{})).Topic(topic).Partitions {
		var transactions archive.Transactions
		open := map[int64][]string{}
		for b, err := range f.repo.Batches(f.Context(), p, 0) {
			for r := range must(b, err).Records() {
				if !b.IsControl() {
					open[b.ProducerID()] = append(open[b.ProducerID()], strings.TrimSuffix(string(r.Key)+"="+string(r.Value), "="))
				}
			}
			fragment, ended := transactions.Add(b)
			if !b.IsTransactional() || fragment.Committed && ended {
				list = append(list, open[b.ProducerID()]...)
			}
			if !b.IsTransactional() || ended {
				delete(open, b.ProducerID())
			}
		}
	}
	return list
}

// objects returns those of a topic's first partition in the newest backup.
func (f *fixture) objects(topic string) []archive.Object {
	return must(f.repo.Choose(f.Context(), archive.Selection{})).Partition(topic, 0).Objects
}

func (f *fixture) want(topic string, want ...string) {
	f.Helper()
	if diff := cmp.Diff(want, f.committed(topic)); diff != "" {
		f.Errorf("records of %s in the backup (-want +got):\n%.2000s", topic, diff)
	}
}

func TestIncrementalBackup(t *testing.T) {
	run(t, 1, func(f *fixture) {
		f.createTopic("orders", 1)
		f.produce("orders", "a=1", "b=2")
		first := f.mustBackUp()
		f.produce("orders", "c=3")
		if second := f.mustBackUp(); second.Written != first.Bytes/2 {
			t.Errorf("the second backup wrote %d bytes for one batch, and the first %d for two", second.Written, first.Bytes)
		}
		f.want("orders", "a=1", "b=2", "c=3")

		must(f.admin.DeleteRecords(f.Context(), kadm.Offsets{"orders": {0: {Topic: "orders", At: 1}}}))
		if trimmed := f.mustBackUp(); trimmed.Bytes != first.Bytes {
			t.Errorf("after a deletion, the backup has %d bytes for two batches, want %d", trimmed.Bytes, first.Bytes)
		}
		if third := f.mustBackUp(); third.Written != 0 {
			t.Errorf("a backup without new records wrote %d bytes", third.Written)
		}
		f.want("orders", "b=2", "c=3")

		f.store.Remove(f.objects("orders")[0].Key)
		if fourth := f.mustBackUp(); len(fourth.Warnings) != 1 {
			t.Errorf("warnings after the loss of an object: %v", fourth.Warnings)
		}
		f.want("orders", "b=2", "c=3")
	})
}

// A cluster that was restored keeps its topic IDs, and has other records at the same offsets.
func TestOtherHistoryIsCopiedAgain(t *testing.T) {
	run(t, 1, func(f *fixture) {
		f.createTopic("orders", 1)
		f.createTopic("other", 1)
		f.produce("orders", "a=1", "b=2", "c=3")
		f.produce("other", "x=1", "y=2")
		m := must(f.repo.Load(f.Context(), f.mustBackUp().ID))
		m.Topic("orders").Partitions, m.Topic("other").Partitions = m.Topic("other").Partitions, m.Topic("orders").Partitions
		m.Time = m.Time.Add(time.Millisecond)
		must(must(f.repo.Begin(f.Context(), archive.Subject{ClusterID: m.ClusterID}, m.Time)).Commit(f.Context(), m))
		time.Sleep(time.Second)
		result := must(f.backUp(f.Context(), create.Options{}))
		if len(result.Unread) != 2 || result.Unread[0].What != "the former records of orders-0 before offset 2" || result.Unread[1].What != "offsets 2 to 2 of other-0" {
			t.Errorf("the backup of a replaced log and a shorter one lacks %v", result.Unread)
		}
		f.want("orders", "a=1", "b=2", "c=3")
		f.want("other", "x=1", "y=2")
	})
}

func TestVanishedTopicIsNamed(t *testing.T) {
	run(t, 1, func(f *fixture) {
		f.createTopic("orders", 1)
		f.mustBackUp()
		must(f.admin.DeleteTopic(f.Context(), "orders"))
		if warnings := f.mustBackUp().Warnings; len(warnings) != 1 || !strings.HasSuffix(warnings[0], "such as orders") {
			t.Errorf("got the warnings %q", warnings)
		}
	})
}

func TestNarrowBackupReplacesNoWiderOne(t *testing.T) {
	run(t, 1, func(f *fixture) {
		f.createTopic("orders", 1)
		f.createTopic("payments", 1)
		f.produce("payments", "a=1")
		backUpOrders := func() string {
			time.Sleep(time.Second)
			return must(f.backUp(f.Context(), create.Options{Topics: []string{"orders"}})).ID
		}
		wantKept := func(want ...string) {
			t.Helper()
			if p := must(f.repo.Prune(f.Context(), archive.Policy{Keep: 1}, false)); !slices.Equal(p.Kept, want) {
				t.Errorf("the prune has kept %v, want %v", p.Kept, want)
			}
		}
		wantKept(f.mustBackUp().ID, backUpOrders())
		f.want("payments", "a=1")
		next := f.mustBackUp()
		if next.AddedBytes != 0 {
			t.Errorf("the next backup of the cluster has copied %d bytes again", next.AddedBytes)
		}
		wantKept(next.ID)
		must(f.admin.DeleteTopic(f.Context(), "payments"))
		wantKept(backUpOrders())
	})
}

func TestOmittedSchemasAreNamed(t *testing.T) {
	run(t, 1, func(f *fixture) {
		f.createTopic("orders", 1)
		f.createTopic("_schemas", 1, "cleanup.policy=compact")
		warnings := must(f.backUp(f.Context(), create.Options{Topics: []string{"orders"}})).Warnings
		if len(warnings) != 1 || !strings.Contains(warnings[0], "no schemas") {
			t.Errorf("got the warnings %q", warnings)
		}
	})
}

func TestMissedTombstoneResurrectsNothing(t *testing.T) {
	run(t, 1, func(f *fixture) {
		f.createTopic("table", 1, "cleanup.policy=compact", "segment.ms=1000", "delete.retention.ms=1000", "min.cleanable.dirty.ratio=0.01")
		f.produce("table", "deleted=1", "kept=1")
		f.mustBackUp()
		f.produce("table", "deleted")
		for i := range 4 {
			time.Sleep(time.Minute)
			f.produce("table", fmt.Sprintf("later%d=1", i))
		}
		f.mustBackUp()
		f.want("table", "kept=1", "later0=1", "later1=1", "later2=1", "later3=1")
	})
}

func TestInterruptedBackupResumes(t *testing.T) {
	run(t, 1, func(f *fixture) {
		f.createTopic("small", 1)
		f.createTopic("large", 1)
		f.produce("small", "a=1")
		large := slices.Repeat([]string{"k=" + strings.Repeat("v", 1000)}, 50)
		f.produce("large", large...)
		ctx, cancel := context.WithTimeout(f.Context(), 10*time.Second)
		defer cancel()
		if _, err := f.backUp(ctx, create.Options{BytesPerSecond: 2000}); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("50 KB at 2 KB per second ended within 10 seconds: %v", err)
		}
		if list := must(f.repo.List(f.Context())); len(list) != 1 || list[0].State != archive.Unfinished {
			t.Fatalf("after the interruption: %+v", list)
		}
		if result := f.mustBackUp(); result.Written >= result.Bytes {
			t.Errorf("the next backup wrote %d of %d bytes", result.Written, result.Bytes)
		}
		f.want("small", "a=1")
		f.want("large", large...)
	})
}

func TestUnavailablePartitionIsListed(t *testing.T) {
	run(t, 3, func(f *fixture) {
		f.createTopic("orders", 3)
		f.produce("orders", "a=1")
		f.mustBackUp()
		f.Node(int(must(f.admin.ListTopics(f.Context(), "orders"))["orders"].Partitions[0].Leader)).Stop()
		time.Sleep(time.Minute)
		result := must(f.backUp(f.Context(), create.Options{}))
		if result.State != archive.Partial || len(result.Unread) != 1 || result.Unread[0].What != "the records of orders-0 from offset 1" {
			t.Errorf("the backup is %s and lacks %v", result.State, result.Unread)
		}
		f.want("orders", "a=1")
	})
}

func TestTransactionsStayWhole(t *testing.T) {
	run(t, 3, func(f *fixture) {
		f.createTopic("ledger", 3)
		for node := 1; node <= 3; node++ { // the markers of a transaction arrive at different times
			f.Delay(node, node%3+1, func() time.Duration { return time.Duration(node) * 4 * time.Millisecond })
		}
		ctx, stop := context.WithCancel(f.Context())
		var running sync.WaitGroup
		defer running.Wait()
		defer stop()
		for id, versions := range map[string]*kversion.Versions{"old": kversion.V3_7_0(), "new": kversion.Stable()} {
			client := f.connect(kgo.TransactionalID(id), kgo.MaxVersions(versions))
			running.Go(func() {
				for n := 0; client.BeginTransaction() == nil; n++ {
					for p := range int32(3) {
						client.Produce(ctx, &kgo.Record{Topic: "ledger", Partition: p, Key: []byte(id + strconv.Itoa(n))}, nil)
					}
					if client.Flush(ctx) != nil || client.EndTransaction(ctx, n%5 != 4) != nil {
						return
					}
				}
			})
		}
		time.Sleep(2 * time.Second)
		var legs map[string]int
		for range 8 {
			result := must(f.backUp(f.Context(), create.Options{}))
			legs = map[string]int{}
			for _, key := range f.committed("ledger") {
				legs[key]++
			}
			for key, count := range legs {
				if count != 3 || len(result.Warnings) > 0 {
					t.Fatalf("transaction %s is committed in %d of 3 partitions; warnings: %v", key, count, result.Warnings)
				}
			}
		}
		if legs["old10"] == 0 || legs["new10"] == 0 {
			t.Errorf("the last backup has only %v", legs)
		}
	})
}
