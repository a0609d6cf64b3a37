package clients

import (
	"encoding/binary"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/gregortest"
	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/records"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// createKeyed creates a compacted topic with two partitions. configs are pairs of key and value.
func (f *recordsFixture) createKeyed(name string, replicas int16, configs ...string) records.KeyQuery {
	values := map[string]*string{"cleanup.policy": new("compact")}
	for i := 0; i < len(configs); i += 2 {
		values[configs[i]] = &configs[i+1]
	}
	_, err := kadm.NewClient(f.client()).CreateTopic(f.Context(), 2, replicas, values, name)
	f.must(err)
	time.Sleep(time.Second) // until all brokers have the topic
	return records.KeyQuery{Brokers: f.brokers, Topic: name, Key: []byte("alice"), Timeout: time.Minute}
}

func (f *recordsFixture) writeKey(q records.KeyQuery, r kgo.Record) {
	f.Helper()
	r.Topic, r.Key = q.Topic, q.Key
	_, err := admin.NewClient(f.client()).ProduceOne(f.Context(), r)
	f.must(err)
	time.Sleep(time.Second)
}

func (f *recordsFixture) wantKey(q records.KeyQuery, pattern string) {
	f.Helper()
	state, err := records.GetKey(f.Context(), q)
	f.must(err)
	got := "absent"
	if state.Value != nil {
		got = string(state.Value.Value)
	} else if state.Tombstone != nil {
		got = "deleted"
	}
	f.wantMatch("the key in "+q.Topic, fmt.Sprint(got, state.Warnings), pattern)
}

// wantErasure matches whether the erasure is confirmed, followed by the replicas that have not confirmed it.
func (f *recordsFixture) wantErasure(q records.KeyQuery, pattern string) {
	f.Helper()
	e, err := records.PlanErasure(f.Context(), q)
	f.must(err)
	err = records.EraseKey(f.Context(), admin.NewClient(f.client()), e)
	if e.Confirmed != (err == nil) {
		f.Errorf("confirmed is %v, but the error is %v", e.Confirmed, err)
	}
	f.wantMatch("the erasure from "+q.Topic, fmt.Sprint(e.Confirmed, e.Unconfirmed()), pattern)
}

func TestEraseKeyFromAllReplicas(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := gregortest.NewCluster(t, 3)
		f := &recordsFixture{t, c.Node(1), admin.Brokers{Addresses: c.Addrs(), Dial: c.Dial}}
		alice := f.createKeyed("t", 3)
		bob := alice
		bob.Key = []byte("bob")
		f.wantKey(alice, `^absent\[\]$`)
		f.writeKey(alice, kgo.Record{Value: []byte("first")})
		f.writeKey(bob, kgo.Record{Value: []byte("kept")})
		f.writeKey(alice, kgo.Record{Partition: 1})
		f.wantKey(alice, "^first.*partition 1 has a later tombstone")
		f.writeKey(alice, kgo.Record{Partition: 1, Value: []byte("second")})
		f.wantKey(alice, "^second.*partition 0 has an earlier value")

		c.Node(3).Stop()
		time.Sleep(20 * time.Second)
		f.wantErasure(alice, `^false \[{0 3 false the broker is offline} {1 3 false the broker is offline}\]$`)
		f.wantKey(alice, `^deleted\[\]$`)

		c.Node(3).Start() // only this replica has the values now
		f.wantErasure(alice, `^true \[\]$`)
		f.wantKey(bob, `^kept\[\]$`)
		f.wantMatch("old values", fmt.Sprint(f.keyPartitions("first"), f.keyPartitions("second")), `^map\[\] map\[\]$`)
	})
}

func TestEraseKeyFollowsCompactionRules(t *testing.T) {
	withBroker(t, func(f *recordsFixture) {
		q := f.createKeyed("by-time", 1, "gregor.compaction.strategy", "timestamp")
		f.writeKey(q, kgo.Record{Value: []byte("newer"), Timestamp: time.Now().Add(30 * time.Minute)})
		f.writeKey(q, kgo.Record{Value: []byte("older")})
		f.wantKey(q, "^newer")
		f.wantErasure(q, "^true")

		q = f.createKeyed("by-version", 1, "gregor.compaction.strategy", "header", "gregor.compaction.strategy.header", "v")
		f.writeKey(q, kgo.Record{Value: []byte("seventh"), Headers: []kgo.RecordHeader{{Key: "v", Value: binary.BigEndian.AppendUint64(nil, 7)}}})
		f.writeKey(q, kgo.Record{Value: []byte("without a version")})
		f.wantKey(q, "^seventh")
		f.wantErasure(q, "^true")

		q = f.createKeyed("protected", 1, "min.compaction.lag.ms", "3600000")
		f.writeKey(q, kgo.Record{Value: []byte("young")})
		f.wantErasure(q, "^false.*min.compaction.lag.ms")

		q = f.createKeyed("transactional", 1)
		f.writeKey(q, kgo.Record{Value: []byte("committed")})
		producer := f.client(kgo.TransactionalID("x"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
		f.must(producer.BeginTransaction())
		f.must(producer.ProduceSync(f.Context(), &kgo.Record{Topic: q.Topic, Key: q.Key, Value: []byte("open")}).FirstErr())
		f.wantKey(q, "^committed.*transactional-0 has an open transaction")
		f.wantErasure(q, "^false.*a transaction is open since offset 1")
		f.must(producer.EndTransaction(f.Context(), kgo.TryAbort))
		f.wantErasure(q, "^true")

		_, err := records.PlanErasure(f.Context(), f.createKeyed("plain", 1, "cleanup.policy", "delete"))
		f.wantMatch("a topic without compaction", err, "is not compacted")
	})
}

func TestKeysWithFewPermissions(t *testing.T) {
	withBroker(t, func(f *recordsFixture) {
		q := f.createKeyed("t", 1)
		f.writeKey(q, kgo.Record{Value: []byte("private")})
		allow := func(operation kadm.ACLOperation) {
			acls := kadm.NewACLs().Topics("t").ResourcePatternType(kadm.ACLPatternLiteral).Allow("User:*").Operations(operation)
			_, err := kadm.NewClient(f.client()).CreateACLs(f.Context(), acls)
			f.must(err)
			time.Sleep(time.Second)
		}
		wantDenied := func() {
			replicas, err := admin.NewClient(f.client()).EraseFromReplicas(f.Context(), "t", q.Key, nil)
			f.must(err)
			f.wantMatch("the first replica", replicas[0], "false .* needs the permissions Read and AlterConfigs")
		}
		allow(kadm.OpWrite)
		var notices transcript
		_, err := records.Produce(f.Context(), f.produceOptions("t", &notices), (&records.Parser{Key: []byte("bob")}).Records(strings.NewReader("a\nb")))
		f.must(err)
		f.wantMatch("notices", &notices, "^warning: without the permission Read[^:]*$")
		wantDenied()

		allow(kadm.OpRead)
		f.wantKey(q, "^private")
		wantDenied()

		allow(kadm.OpAlterConfigs)
		f.wantErasure(q, "^true")
	}, gregortest.Set("authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"), gregortest.Set("allow.everyone.if.no.acl.found=true"))
}
