package main

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor"
)

func TestOnlyCommittedRecordsAreCopied(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	b, err := gregor.Start(t.Context(), gregor.Options{DataDir: dir, Listen: "127.0.0.1:0", Set: append(queueSettings(), "transaction.state.log.num.partitions=1")})
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close(context.Background())
	at := " -b " + b.Addr()
	mustRun(t, "", "topics create t"+at)
	producer, err := kgo.NewClient(kgo.SeedBrokers(b.Addr()), kgo.TransactionalID("shop"), kgo.DefaultProduceTopic("t"))
	if err != nil {
		t.Fatal(err)
	}
	defer producer.Close()
	for _, value := range []string{"cancelled", "paid", "pending"} {
		err := errors.Join(producer.BeginTransaction(), producer.ProduceSync(t.Context(), kgo.StringRecord(value)).FirstErr())
		if err == nil && value != "pending" {
			err = producer.EndTransaction(t.Context(), value == "paid")
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	const marked = `^\[aborted\] cancelled\npaid\n\[unresolved\] pending\n`
	wantOutput(t, "consume t -e"+at, 0, `^paid\n.*an open transaction hides 1 offset, from offset 4 of t-0`)
	wantOutput(t, "consume t --to 4"+at, 0, `^paid\n$`)
	wantOutput(t, "consume t --tail 5"+at, 0, `^paid\n.*an open transaction hides`)
	wantOutput(t, "consume t -e --read-committed=false"+at, 0, marked+"$")
	wantOutput(t, "consume t --tail 5 -X isolation.level=read_uncommitted"+at, 0, marked+"$")
	wantOutput(t, "consume t --share workers --from-beginning -n 3"+at, 0, marked)
	wantOutput(t, "dump --print-data-log --skip-record-metadata "+dir+"/t-0/00000000000000000000.log", 0,
		`(?s)\| transaction: aborted payload: cancelled\n.*\| payload: paid\n.*\| transaction: unresolved payload: pending\n`)

	for source, want := range map[string]string{
		"consume t -e --read-committed=false -o json" + at:         `transaction is "aborted"`,
		"consume t --from 1 -e --read-committed=false --json" + at: `transaction is "unresolved"`,
		"dump --json " + dir + "/t-0":                              `transaction is "aborted"`,
	} {
		lines := runCommand(t.Context(), false, "", strings.Fields(source)...).stdout
		got := runCommand(t.Context(), false, lines, strings.Fields("produce copy --json"+at)...)
		if got.code != 1 || !strings.Contains(got.stderr, want) {
			t.Errorf("the copy of %s: got %+v, want %q", source, got, want)
		}
	}
	wantOutput(t, "consume copy -e"+at, 1, "does not exist")
}
