package tiers

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/offline/restore"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/internal/testkit/golden"
	"github.com/gregor-kafka/gregor/vfs"
)

// filesUnder lists the files below a directory.
func filesUnder(tb testing.TB, fsys vfs.FS, dir string) (names []string) {
	entries, err := fsys.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		tb.Fatal(err)
	}
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		if e.IsDir() {
			names = append(names, filesUnder(tb, fsys, path)...)
		} else {
			names = append(names, path)
		}
	}
	return names
}

func TestRestoreAfterLosingAllDisks(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, ctx := harness.Start(t, 3, harness.RestoreSettings+"gregor.tier=file:///old"), t.Context()
		client := c.Client()
		adm := kadm.NewClient(client)
		tiered := map[string]*string{"remote.storage.enable": new("true"), "segment.ms": new("10000")}
		created, err := adm.CreateTopics(ctx, 1, 3, tiered, "events", "payments", "gone")
		c.Must(errors.Join(err, created.Error()))
		c.CreateTopic("local", 1, 2)
		c.Produce("local", "lost")
		_, err = adm.CreateACLs(ctx, kadm.NewACLs().Allow("User:alice").Topics("events").ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpRead))
		c.Must(err)
		roll := func() { time.Sleep(11 * time.Second) } // the next batch starts a segment

		// Two leaders upload offsets 0 to 5 of events. Offset 0 is deleted, and 6 and 7 stay in the active segment.
		c.Produce("gone", "a")
		c.Produce("events", "e0", "e1", "e2")
		roll()
		c.Produce("gone", "b")
		c.Produce("events", "e3")
		leader := int(c.FirstPartition(1, "events").Leader)
		c.Stop(leader)
		c.Start(leader)
		c.AwaitISR(1, "events", 3, time.Minute)
		c.Produce("events", "e4", "e5")

		// Three transactions are open at the end of the only uploaded segment of payments.
		begin := func(id string) *kgo.Client {
			producer := c.Client(kgo.TransactionalID(id), kgo.DefaultProduceTopic("payments"), kgo.TransactionTimeout(time.Minute))
			c.Must(producer.BeginTransaction())
			c.Must(producer.ProduceSync(ctx, kgo.StringRecord(id)).FirstErr())
			return producer
		}
		whole, torn, aborted := begin("whole"), begin("torn"), begin("aborted")
		roll()
		c.Must(torn.ProduceSync(ctx, kgo.StringRecord("torn 2")).FirstErr())
		c.Must(errors.Join(torn.EndTransaction(ctx, kgo.TryCommit), aborted.EndTransaction(ctx, kgo.TryAbort), whole.EndTransaction(ctx, kgo.TryCommit)))
		oldProducer, _, err := aborted.ProducerID(ctx)
		c.Must(err)
		c.Produce("events", "e6", "e7")

		at := func(offset int64) (o kadm.Offsets) {
			o.Add(kadm.Offset{Topic: "events", At: offset, LeaderEpoch: -1, Metadata: "note"})
			return o
		}
		c.Must(errors.Join(adm.CommitAllOffsets(ctx, "slow", at(4)), adm.CommitAllOffsets(ctx, "fast", at(8))))
		_, err = (&kmsg.AlterShareGroupOffsetsRequest{GroupID: "workers", Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
			{Topic: "events", Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{StartOffset: 5}}},
		}}).RequestWith(ctx, client)
		c.Must(err)
		_, err = adm.DeleteRecords(ctx, at(1))
		c.Must(err)
		leftOver := map[string][]byte{} // as if the deletion of these objects had not finished
		for _, name := range filesUnder(t, c.TierFS, "/old") {
			if strings.Contains(name, "gone-") {
				leftOver[name], err = vfs.ReadFile(c.TierFS, name, 1<<20)
				c.Must(err)
			}
		}
		c.Want("objects of the topic that is deleted", len(leftOver), 3)
		_, err = adm.DeleteTopic(ctx, "gone")
		c.Must(err)
		time.Sleep(10 * time.Second)
		status, err := c.Operator(1).TierStatus(ctx, admin.Selection{Topic: "events"})
		c.Must(err)
		c.Want("status", fmt.Sprint(status.Healthy(), status.Partitions[0].LogStart, status.Partitions[0].TieredEnd, status.Partitions[0].Pending), "true 1 5 2")

		// This topic is newer than the backup.
		backups := filesUnder(t, c.TierFS, "/old/gregor-state")
		kept := c.TierFS.(*vfs.Mem).CrashClone(nil)
		_, err = adm.CreateTopic(ctx, 1, 3, tiered, "late")
		c.Must(err)
		c.Produce("late", "l0")
		roll()
		c.Produce("late", "l1")
		time.Sleep(5 * time.Second)
		oldEpoch, oldCluster := c.FirstPartition(1, "events").LeaderEpoch, c.Node(1).Broker().ClusterID()
		for _, client := range []*kgo.Client{client, whole, torn, aborted} {
			client.Close()
		}
		for id := 1; id <= 3; id++ {
			c.Node(id).ReplaceDisk()
		}
		c.Must(vfs.RemoveAll(c.TierFS, "/old/gregor-state"))
		for _, name := range backups {
			leftOver[name], err = vfs.ReadFile(kept, name, 1<<20)
			c.Must(err)
		}
		for name, data := range leftOver {
			c.Must(errors.Join(vfs.MkdirAll(c.TierFS, filepath.Dir(name), 0o755), vfs.WriteFileAtomic(c.TierFS, name, data)))
		}

		source := filesUnder(t, c.TierFS, "/old")
		report := c.RestoreFrom("file:///old", "file:///new")
		c.Want("missing", report.Missing, "[{events 0 6 7 not uploaded} {local 0 0 0 the topic was not tiered} {payments 0 3 6 not uploaded}]")
		c.Want("moved offsets", report.MovedOffsets, "[{fast events 0 8 6}]")
		c.Want("topics, groups, ACLs", []int{report.Topics, report.Groups, report.ACLs}, []int{4, 3, 1})
		settings := harness.RestoreSettings + harness.ThreeVoters + " log.dirs=/restored/{id} gregor.tier=file://"
		if err := c.TryStartWith(settings+"/old", 1); err == nil || !strings.Contains(err.Error(), "without --take-over") {
			t.Fatalf("startup with the source as the tier: %v", err)
		}
		c.StartWith(settings+"/new", 1, 2, 3)

		c.Want("cluster ID", c.Node(2).Broker().ClusterID(), oldCluster)
		adm = kadm.NewClient(c.Client())
		topics, err := adm.ListTopics(ctx)
		c.Must(err)
		c.Want("topics", topics.Names(), []string{topic.RemoteLogMetadata, "events", "late", "local", "payments"})
		c.Want("topic ID", topics["events"].ID, created["events"].ID)
		c.Want("config", c.DescribeConfig(1, 9092, kmsg.ConfigResourceTypeTopic, "events", "segment.ms"), "10000")
		if p := c.FirstPartition(1, "events"); p.LeaderEpoch <= oldEpoch || len(p.ISR) != 3 {
			t.Errorf("events has leader epoch %d after %d, and the ISR %v", p.LeaderEpoch, oldEpoch, p.ISR)
		}
		if id, _, err := c.Client().ProducerID(ctx); err != nil || id <= oldProducer {
			t.Errorf("new producer ID %d after %d: %v", id, oldProducer, err)
		}
		for _, name := range []string{"events", "payments", "late", "local"} {
			c.ProduceWithin(name, "end", time.Minute)
		}
		read := func(name string, opts ...kgo.Opt) []string {
			return harness.ValuesOf(c.ReadCommitted(append(opts, kgo.ConsumeTopics(name))...))
		}
		c.Want("events", read("events"), "[e1 e2 e3 e4 e5 end]")
		c.Want("payments", read("payments"), "[whole end]")
		c.Want("late", read("late"), "[l0 end]")
		c.Want("local", read("local"), "[end]")
		committed, err := adm.FetchOffsets(ctx, "slow")
		c.Must(err)
		c.Want("offset metadata", committed["events"][0].Metadata, "note")
		atEnd := kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd())
		c.Want("slow group", read("events", kgo.ConsumerGroup("slow"), atEnd), "[e4 e5 end]")
		c.Want("fast group", read("events", kgo.ConsumerGroup("fast"), atEnd), "[end]")
		c.Want("share group", harness.ValuesOf(c.ReadCommitted(kgo.ConsumeTopics("events"), kgo.ShareGroup("workers"))), "[e5 end]")

		// The new cluster uploads to its own tier, from which one node is restored after a second loss.
		roll()
		c.Produce("payments", "lost")
		_, err = adm.DeleteTopic(ctx, "events")
		c.Must(err)
		time.Sleep(10 * time.Second)
		c.Want("objects of the source", filesUnder(t, c.TierFS, "/old"), source)
		for id := 1; id <= 3; id++ {
			c.Node(id).ReplaceDisk()
		}
		c.Want("topics after the second loss", c.RestoreFrom("file:///new", "", 1).Topics, 3)
		c.Configure(strings.Fields(harness.RestoreSettings+harness.Standalone+" log.dirs=/restored gregor.tier=file:///new"), 1)
		c.Start(1)
		c.Want("payments after the second loss", read("payments", kgo.SeedBrokers("n1:9092")), "[whole end]")
	})
}

// A bucket that Kafka wrote has no backup, so the restore has only its segments.
func TestRestoreBucketOfKafka(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		golden.UnpackIf(t, c.TierFS, "/", golden.AivenSet, func(name string) bool { return strings.HasPrefix(name, "plain/") })
		// One segment in the middle of plain-0 is lost.
		logs := slices.DeleteFunc(filesUnder(t, c.TierFS, "/plain"), func(name string) bool {
			return !strings.HasPrefix(name, "/plain/plain-") || !strings.Contains(name, "/0/") || !strings.HasSuffix(name, ".log")
		})
		c.Must(c.TierFS.Remove(logs[1]))
		report := c.RestoreFrom("file:///plain", "file:///new")
		c.Configure(strings.Fields(harness.RestoreSettings+harness.Standalone+" log.dirs=/restored gregor.tier=file:///new"), 1)
		c.Start(1)

		all, hidden, compared := golden.Tiered().Records(t), golden.Tiered().Uncommitted(t), 0
		producer := c.FastClient(kgo.RecordPartitioner(kgo.ManualPartitioner()))
		for _, p := range report.Partitions {
			id := topic.Partition{Topic: p.Topic, Partition: p.Partition}
			c.Must(producer.ProduceSync(t.Context(), &kgo.Record{Topic: p.Topic, Partition: p.Partition, Value: []byte("end")}).FirstErr())
			got := c.ReadCommitted(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{p.Topic: {p.Partition: kgo.NewOffset().AtStart()}}))
			got = slices.DeleteFunc(got[:len(got)-1], func(r *kgo.Record) bool { return r.Offset < all[id][0].Offset }) // DeleteRecords left no trace
			want := slices.DeleteFunc(slices.Clone(all[id]), func(r golden.Record) bool {
				return r.Offset >= p.End || hidden[id][r.Offset] || slices.ContainsFunc(report.Missing, func(m restore.Missing) bool {
					return m.Topic == p.Topic && m.Partition == p.Partition && m.FirstOffset <= r.Offset && r.Offset <= m.LastOffset
				})
			})
			if p.Topic == "txn" { // Kafka does not record that a transaction with five records was committed after the last segment
				want = slices.DeleteFunc(want, func(w golden.Record) bool {
					return !slices.ContainsFunc(got, func(g *kgo.Record) bool { return g.Offset == w.Offset })
				})
				c.Want("committed records and aborted transactions of txn", []int{len(want), p.AbortedTransactions}, []int{100, 2})
			}
			if !slices.EqualFunc(got, want, func(g *kgo.Record, w golden.Record) bool {
				return g.Offset == w.Offset && string(g.Value) == string(w.Value)
			}) {
				t.Errorf("%v: got %d records that differ from the %d expected ones; %+v", id, len(got), len(want), p)
			}
			compared += len(got)
		}
		gaps := slices.DeleteFunc(report.Missing, func(m restore.Missing) bool { return !strings.Contains(m.Reason, "corrupt") })
		if compared < 1000 || len(gaps) != 1 || gaps[0].Topic != "plain" {
			t.Errorf("compared %d records; gaps: %v", compared, gaps)
		}
	})
}
