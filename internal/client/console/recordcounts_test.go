package console

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/security/acl"
)

func TestRecordCountsAreExactForSmallTopics(t *testing.T) {
	withConsole(t, 1, "log.cleaner.backoff.ms=1000", func(f *fixture) {
		record := func(name string) *kgo.Record { return &kgo.Record{Topic: name, Key: []byte("k"), Value: []byte("v")} }
		for _, name := range []string{"committed", "large", "trimmed"} {
			f.createTopic(name, 2)
		}
		f.createTopic("compacted", 1, "cleanup.policy=compact", "segment.ms=1000", "min.cleanable.dirty.ratio=0")
		for range 2 {
			f.produce(record("compacted"), record("compacted"), record("compacted"))
			time.Sleep(time.Minute)
		}
		f.produce(record("trimmed"), record("trimmed"), record("trimmed"))
		var before kadm.Offsets
		before.AddOffset("trimmed", 0, 1, -1)
		_, err := kadm.NewClient(f.client()).DeleteRecords(f.Context(), before)
		f.must(err)
		for range 3 {
			large := &kgo.Record{Topic: "large", Value: make([]byte, countedTopicBytes/2)}
			rand.NewChaCha8([32]byte{}).Read(large.Value)
			f.produce(large)
		}
		producer := f.client(kgo.TransactionalID("t"))
		commit := func() {
			f.must(producer.BeginTransaction())
			f.must(producer.ProduceSync(f.Context(), record("committed"), record("committed")).FirstErr())
			f.must(producer.EndTransaction(f.Context(), kgo.TryCommit))
			time.Sleep(2 * snapshotKeep)
		}
		commit()
		f.page("topics").shows("committed 2 2 1", "compacted 4 1 1", "trimmed 2 2 1", "large ≤ 3 2 1")
		f.page("topic?name=committed").shows("Records 2 Offsets 3")
		f.page("topic?name=large").shows("Records ≤ 3 Offsets 3")
		commit()
		var rows []topicRow
		f.json("topics?sort=name", &rows)
		f.changeEqual([]int64{rows[0].Records, rows[0].Offsets, rows[2].Records}, []int64{4, 6, -1})
	})
}

func TestRecordCountsNeedThePermissionRead(t *testing.T) {
	withRegistry(t, func(f *brokerFixture) {
		f.produce(&kgo.Record{Topic: "orders"})
		f.addACL(topicACL(acl.Allow, "alice", "*", "orders"))
		denial := topicACL(acl.Deny, "alice", "*", "orders")
		denial.Operation = acl.Read
		f.addACL(denial)
		describe := topicACL(acl.Allow, "alice", "*", "kafka-cluster")
		describe.Type, describe.Operation = acl.Cluster, acl.Describe
		f.addACL(describe)
		f.page("topics").shows("orders 1 1 1")
		f.signIn("alice")
		f.page("topics").shows("orders ≤ 1 1 1").hides("sizes are unknown")
	})
}
