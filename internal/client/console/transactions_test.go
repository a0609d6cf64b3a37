package console

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// transactionsBegin returns a producer whose open transaction holds one record in each of the partitions.
func (f *fixture) transactionsBegin(id, topic string, partitions ...int32) *kgo.Client {
	f.Helper()
	producer := f.client(kgo.TransactionalID(id), kgo.TransactionTimeout(10*time.Minute))
	f.must(producer.BeginTransaction())
	for _, p := range partitions {
		f.must(producer.ProduceSync(f.Context(), &kgo.Record{Topic: topic, Partition: p}).FirstErr())
	}
	return producer
}

// transactionsHang writes a transactional batch that no coordinator knows about, as a faulty old client could.
func (f *fixture) transactionsHang(topic string, partition int32, producerID int64) {
	f.Helper()
	batch := record.NewBuilder(record.BuilderOptions{Producer: &record.Producer{ID: producerID}, Transactional: true})
	f.must(batch.Append(record.Record{Timestamp: time.Now().UnixMilli()}))
	_, err := f.viewsRawClient("old").Request(f.Context(), &kmsg.ProduceRequest{TransactionID: new("lost"), Acks: -1, Topics: []kmsg.ProduceRequestTopic{
		{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: batch.Build()}}},
	}}, 9)
	f.must(err)
}

func TestTransactionsPage(t *testing.T) {
	withConsole(t, 1, "transaction.partition.verification.enable=false", func(f *fixture) {
		f.page("transactions").shows("No transactions")
		f.createTopic("orders", 3)
		f.viewsFill("orders", 0, 5, 5, 5)
		f.must(f.transactionsBegin("checkout-3", "orders", 2).EndTransaction(f.Context(), kgo.TryCommit))
		f.transactionsBegin("checkout-2", "orders", 0, 1)
		time.Sleep(time.Minute)
		f.transactionsBegin("checkout-1", "orders", 0)
		f.transactionsHang("orders", 2, 1<<53+1)
		f.viewsFill("orders", 0, 1000, 0, 20)
		time.Sleep(time.Minute)

		f.page("transactions").shows("Transactional IDs 3 Open 2 oldest 2 minutes Blocked partitions 3 Hanging 1", "gregor transactions abort orders-2 7",
			"Last write orders-2 producer 9007199254740993 holds the last stable offset hanging 7 21",
			"orders-0 checkout-2 producer 2 holds the last stable offset 5 1,002", "orders-0 checkout-1 producer 3 open 6 1,001",
			"Coordinator checkout-2 Ongoing 2 minutes 10 minutes orders 0–1", "checkout-3 CompleteCommit – 10 minutes –")
		f.page("transactions?show=open").hides("checkout-3")
		f.page("transactions?q=checkout-1").shows("1–1 of 1 open transactions, filtered from 4").hides("checkout-2")

		var twin []admin.Transaction
		f.json("transactions?sort=id", &twin)
		want, err := f.admin.DescribeTransactions(f.Context())
		f.must(err)
		f.viewsEqual(twin, want)
		var open []admin.OpenTransaction
		f.json("transactions?list=partitions", &open)
		f.viewsEqual([]any{len(open), open[0].ProducerID, open[0].Hanging, open[1].Hanging}, []any{4, int64(1<<53 + 1), true, false})

		_, err = f.admin.AbortTransaction(f.Context(), topic.Partition{Topic: "orders", Partition: 2}, 7)
		f.must(err)
		time.Sleep(snapshotFresh)
		f.page("transactions").shows("Blocked partitions 2 Hanging 0").hides("abort")
	})
}
