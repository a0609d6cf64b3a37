package main

import (
	"os"
	"testing"

	"github.com/gregor-kafka/gregor"
	"github.com/gregor-kafka/gregor/gregortest"
)

func TestExplainRecord(t *testing.T) {
	dir, err := os.MkdirTemp("", "g") // short enough for the admin socket
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	t.Chdir(dir)
	broker := gregortest.NewBroker(t, gregortest.DataDir(gregor.DefaultDataDir), gregortest.Set("offsets.topic.num.partitions=1"))
	t.Setenv("GREGOR_BROKER", broker.Addr())
	t.Setenv("GREGOR_PROFILE_DIR", t.TempDir())
	mustRun(t, "", "topics create my-orders -p 2 -c retention.ms=7200000")
	mustRun(t, "a\nb\n", "produce my-orders -p 1")
	mustRun(t, "", "groups reset my-orders-1@1 my-orders --to 0 --execute")

	const present = `^my-orders-1@\d: Retention deletes the record in .*\d hour.*\nThat is between .* UTC, if nothing more is written.\n\nRetention\n  - retention.ms is 2 hours`
	at := " -b " + broker.Addr()
	wantOutput(t, "explain my-orders-1@0", 0, present)
	wantOutput(t, "explain my-orders-1@1"+at, 0, present)
	wantOutput(t, "explain my-orders-1@0 --bootstrap-server "+broker.Addr()+" --json", 0, `(?s)"state": "present".*"rule": "retention.ms".*"code": "active-segment"`)
	wantOutput(t, "explain my-orders-1@9223372036854775807 -o json", 0, `(?s)"offset": 9223372036854775807,.*"state": "unwritten"`)
	wantOutput(t, "explain my-orders-2@0", 1, "no partition 2")

	for _, flags := range []string{"", " --group", " --data " + gregor.DefaultDataDir} {
		wantOutput(t, "explain my-orders-1@1"+flags, 0, "^group my-orders-1@1: ")
	}
	wantOutput(t, "explain my-orders-1@0 --data "+gregor.DefaultDataDir, 1, "to explain a record, use --broker")
	for _, args := range []string{"my-orders@1", "my-orders-1@-1", "my-orders-1@9223372036854775808", "my-orders-1@0 --group"} {
		wantOutput(t, "explain "+args+at, 1, "does not exist")
	}
}
