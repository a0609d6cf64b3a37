package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/gregortest"
	"github.com/gregor-kafka/gregor/internal/net/peer"
	"github.com/gregor-kafka/gregor/internal/storage/record"
)

func TestTransactionsCommand(t *testing.T) {
	b := gregortest.NewBroker(t, gregortest.Set("transaction.partition.verification.enable=false"), gregortest.Set("transaction.state.log.num.partitions=2"))
	f := func(line, want string) {
		t.Helper()
		var out strings.Builder
		cmd := rootCommand()
		cmd.SetArgs(strings.Fields("transactions -b " + b.Addr() + " " + line))
		cmd.SetOut(&out)
		err := cmd.ExecuteContext(t.Context())
		if got := fmt.Sprintf("%s%v", &out, err); !regexp.MustCompile(want).MatchString(got) {
			t.Fatalf("%s: got\n%s\nwant %s", line, got, want)
		}
	}
	f("hanging", "no hanging transactions")
	f("list", "^ID ")
	producer, err := kgo.NewClient(kgo.SeedBrokers(b.Addr()), kgo.TransactionalID("x"), kgo.AllowAutoTopicCreation())
	if err != nil {
		t.Fatal(err)
	}
	defer producer.Close()
	if err := errors.Join(producer.BeginTransaction(), producer.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr()); err != nil {
		t.Fatal(err)
	}
	f("list", `"x" +Ongoing .* t\[0\]`)
	f("describe y", "TRANSACTIONAL_ID_NOT_FOUND")
	f("abort t-0 0", "no hanging transaction starts at offset 0")

	stray := record.NewBuilder(record.BuilderOptions{Producer: &record.Producer{ID: 77}, Transactional: true})
	if err := stray.Append(record.Record{Timestamp: time.Now().UnixMilli()}); err != nil {
		t.Fatal(err)
	}
	old := peer.New(peer.Options{Dial: func(context.Context) (net.Conn, error) { return net.Dial("tcp", b.Addr()) }})
	defer old.Close()
	if _, err := old.Request(t.Context(), &kmsg.ProduceRequest{TransactionID: new("y"), Acks: -1, Topics: []kmsg.ProduceRequestTopic{
		{Topic: "t", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: stray.Build()}}},
	}}, 9); err != nil {
		t.Fatal(err)
	}
	f("hanging", "^t-0: open from offset 1, by producer 77 .*\n  gregor transactions abort t-0 1\nfound hanging transactions")
	f("abort t 1", "want a partition")
	f("abort t-0 1", "producer 77 is aborted")
	f("hanging", "no hanging transactions")
}
