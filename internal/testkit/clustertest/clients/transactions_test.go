package clients

import (
	"context"
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/net/peer"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// beginTransaction returns a producer whose open transaction holds one record in partition 0 of a topic.
func (f *fixture) beginTransaction(id, topic string) *kgo.Client {
	f.Helper()
	producer := f.kafka(kgo.TransactionalID(id), kgo.TransactionTimeout(time.Minute))
	f.must(producer.BeginTransaction())
	f.must(producer.ProduceSync(f.Context(), &kgo.Record{Topic: topic}).FirstErr())
	return producer
}

// leaveHanging writes a transactional batch that no coordinator knows about, as a faulty old client could.
func (f *fixture) leaveHanging(topic string, producerID int64) {
	f.Helper()
	batch := record.NewBuilder(record.BuilderOptions{Producer: &record.Producer{ID: producerID}, Transactional: true})
	f.must(batch.Append(record.Record{Timestamp: time.Now().UnixMilli()}))
	old := peer.New(peer.Options{Dial: func(ctx context.Context) (net.Conn, error) { return f.cluster.Dial(ctx, "tcp", f.cluster.Addrs()[0]) }})
	defer old.Close()
	f.must(errorOf(old.Request(f.Context(), &kmsg.ProduceRequest{TransactionID: new("lost"), Acks: -1, Topics: []kmsg.ProduceRequestTopic{
		{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch.Build()}}},
	}}, 9)))
}

func TestDescribeTransactions(t *testing.T) {
	withCluster(t, 1, "", func(f *fixture) {
		ctx := f.Context()
		f.createTopic("t", 1, 1)
		f.must(f.beginTransaction("done", "t").EndTransaction(ctx, kgo.TryCommit))
		f.settle()
		began := time.Now().Truncate(time.Millisecond)
		id, epoch, err := f.beginTransaction("open", "t").ProducerID(ctx)
		f.must(err)

		list, err := f.admin.DescribeTransactions(ctx)
		f.must(err)
		if len(list) != 2 || list[0].ID != "done" || list[0].State != "CompleteCommit" || !list[0].Started.IsZero() || list[0].Partitions != nil {
			f.Fatalf("got %+v, want a committed transaction first", list)
		}
		if started := list[1].Started; started.Before(began) || started.After(time.Now()) {
			f.Errorf("the open transaction started at %v, want between %v and now", started, began)
		}
		f.equal(list[1], admin.Transaction{
			ID: "open", State: "Ongoing", ProducerID: id, ProducerEpoch: epoch, Coordinator: 1, TimeoutMs: 60_000,
			Started: list[1].Started, Partitions: map[string][]int32{"t": {0}},
		})
		f.fails(errorOf(f.admin.DescribeTransactions(ctx, "open", "missing")), kerr.TransactionalIDNotFound, `"missing"`)
	})
}

func TestAbortHangingTransaction(t *testing.T) {
	withCluster(t, 1, "transaction.partition.verification.enable=false", func(f *fixture) {
		ctx, t0 := f.Context(), topic.Partition{Topic: "t"}
		f.createTopic("t", 1, 1)
		f.beginTransaction("tracked", "t")
		written := time.Now().Truncate(time.Millisecond)
		f.leaveHanging("t", 77)

		want := admin.HangingTransaction{Partition: t0, FirstOffset: 1, ProducerID: 77, CoordinatorEpoch: -1, LastWrite: written}
		list, err := f.admin.FindHangingTransactions(ctx, nil)
		f.must(err)
		f.equal(list, []admin.HangingTransaction{want})
		f.fails(errorOf(f.admin.AbortTransaction(ctx, t0, 0)), nil, "no hanging transaction starts at offset 0")

		aborted, err := f.admin.AbortTransaction(ctx, t0, 1)
		f.must(err)
		f.equal(aborted, &want)
		list, err = f.admin.FindHangingTransactions(ctx, nil)
		f.must(err)
		f.equal(list, []admin.HangingTransaction{})
	})
}

const openAuthorizer = "transaction.partition.verification.enable=false allow.everyone.if.no.acl.found=true authorizer.class.name=" + config.StandardAuthorizer

func (f *fixture) addBinding(permission acl.Permission, text string) {
	f.Helper()
	f.must(f.admin.AddACL(f.Context(), f.binding(permission, text)))
	f.settle()
}

func TestHiddenTransactionIsNotHanging(t *testing.T) {
	for text, permission := range map[string]acl.Permission{
		"alice all transactional-id:* *":             acl.Allow,
		"alice all transactional-id:live *":          acl.Allow,
		"ANONYMOUS describe transactional-id:live *": acl.Deny,
		"ANONYMOUS describe transactional-id:li* *":  acl.Deny,
	} {
		t.Run(text, func(t *testing.T) {
			withCluster(t, 1, openAuthorizer, func(f *fixture) {
				const message = "needs the permission Describe on all transactional IDs"
				ctx, t0 := f.Context(), topic.Partition{Topic: "t"}
				f.createTopic("t", 1, 1)
				f.beginTransaction("live", "t")
				f.addBinding(permission, text)

				f.fails(errorOf(f.admin.FindHangingTransactions(ctx, nil)), kerr.TransactionalIDAuthorizationFailed, message)
				f.fails(errorOf(f.admin.PreviewAbortTransaction(ctx, t0, 0)), kerr.TransactionalIDAuthorizationFailed, message)
				f.fails(errorOf(f.admin.AbortTransaction(ctx, t0, 0)), kerr.TransactionalIDAuthorizationFailed, message)
				producers, err := f.admin.DescribeProducers(ctx, admin.Selection{Topic: "t"})
				f.must(err)
				if len(producers) != 1 || producers[0].TransactionStart != 0 {
					f.Errorf("the transaction is no longer open: %+v", producers)
				}

				time.Sleep(2 * time.Minute) // the transaction times out, and then the search needs no further permission
				list, err := f.admin.FindHangingTransactions(ctx, nil)
				f.must(err)
				f.equal(list, []admin.HangingTransaction{})
			})
		})
	}
}

func TestHiddenACLsMayHideTransactions(t *testing.T) {
	withCluster(t, 1, openAuthorizer, func(f *fixture) {
		f.createTopic("t", 1, 1)
		f.beginTransaction("live", "t")
		f.addBinding(acl.Deny, "ANONYMOUS describe transactional-id:live *")
		f.addBinding(acl.Allow, "alice describe cluster *")
		f.fails(errorOf(f.admin.FindHangingTransactions(f.Context(), nil)), kerr.ClusterAuthorizationFailed, "offset 0 of t-0")
	})
}

func TestTransactionWithOfflineCoordinatorIsNotHanging(t *testing.T) {
	withCluster(t, 3, "transaction.state.log.num.partitions=3 transaction.state.log.replication.factor=1 transaction.state.log.min.isr=1", func(f *fixture) {
		const message = "has no leader"
		ctx := f.Context()
		f.createTopic("t", 1, 3)
		var live admin.Transaction
		for i := 0; live.Coordinator < 2; i++ { // node 1 is the client's seed
			id := fmt.Sprint("live-", i)
			f.beginTransaction(id, "t")
			list, err := f.admin.DescribeTransactions(ctx, id)
			f.must(err)
			live = list[0]
		}
		untracked, err := f.admin.UntrackedProducers(ctx, []int64{live.ProducerID, 7777})
		f.must(err)
		f.equal(untracked, []int64{7777})
		f.must(f.admin.UnlistedTransactions(ctx))

		f.cluster.Node(int(live.Coordinator)).Stop()
		f.settle()
		f.fails(errorOf(f.admin.FindHangingTransactions(ctx, nil)), nil, message)
		f.fails(f.admin.UnlistedTransactions(ctx), nil, message)
		survey, incomplete, err := f.admin.SurveyTransactions(ctx)
		f.must(err)
		last := survey.Open[len(survey.Open)-1]
		f.equal([]bool{incomplete != nil, last.Unchecked, last.Hanging}, []bool{true, true, false})
		f.fails(errorOf(f.admin.AbortTransaction(ctx, last.Partition, last.FirstOffset)), nil, message)

		f.cluster.Node(int(live.Coordinator)).Start()
		time.Sleep(2 * time.Minute) // all transactions time out
		f.must(errorOf(f.admin.FindHangingTransactions(ctx, nil)))
		f.cluster.Node(int(live.Coordinator)).Stop()
		f.settle()
		f.fails(errorOf(f.admin.FindHangingTransactions(ctx, nil)), nil, "cannot search 1 partition without a leader")
	})
}

// A user who may not describe the transaction state topic finds a hanging transaction only if all coordinators respond.
func TestHangingTransactionWithHiddenStateTopic(t *testing.T) {
	withCluster(t, 1, openAuthorizer+" transaction.state.log.num.partitions=3", func(f *fixture) {
		f.createTopic("t", 1, 1)
		f.leaveHanging("t", 77)
		f.addBinding(acl.Deny, "ANONYMOUS describe topic:__transaction_state *")
		f.fails(errorOf(f.admin.FindHangingTransactions(f.Context(), nil)), nil, "no broker has loaded one of the partitions")

		f.beginTransaction("live", "t") // creates the topic
		var warning string
		list, err := f.admin.FindHangingTransactions(f.Context(), func(text string) { warning = text })
		f.contains(warning, "only the topics that this user may describe")
		f.must(err)
		if len(list) != 1 || list[0].ProducerID != 77 {
			f.Errorf("got %+v, want the transaction of producer 77", list)
		}
	})
}

func TestHangingTransactionWithAuthorizer(t *testing.T) {
	withCluster(t, 1, openAuthorizer+" super.users=User:ANONYMOUS", func(f *fixture) {
		f.createTopic("t", 1, 1)
		f.leaveHanging("t", 77)
		f.addBinding(acl.Deny, "ANONYMOUS describe transactional-id:live *")
		f.must(errorOf(f.admin.AbortTransaction(f.Context(), topic.Partition{Topic: "t"}, 0)))
	})
	// A transaction whose ID the user may describe is known to hang, even if another ID is hidden.
	withCluster(t, 1, openAuthorizer, func(f *fixture) {
		ctx := f.Context()
		f.createTopic("t", 1, 1)
		f.createTopic("u", 1, 1)
		f.beginTransaction("live", "t")
		id, _, err := f.beginTransaction("visible", "u").ProducerID(ctx)
		f.must(err)
		f.leaveHanging("t", id)
		f.addBinding(acl.Deny, "ANONYMOUS describe transactional-id:live *")

		var warnings []string
		list, err := f.admin.FindHangingTransactions(ctx, func(text string) { warnings = append(warnings, text) })
		f.must(err)
		if len(list) != 1 || list[0].TransactionalID != "visible" || len(warnings) != 1 {
			f.Errorf("got %+v and the warnings %q, want only the visible transaction and one warning", list, warnings)
		}
		f.must(errorOf(f.admin.AbortTransaction(ctx, topic.Partition{Topic: "t"}, 1)))
	})
}
