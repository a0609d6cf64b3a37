package main

import (
	"testing"

	"github.com/gregor-kafka/gregor"
)

func TestCommandsSpareRemoteLogMetadata(t *testing.T) {
	node := startNode(t, gregor.Options{DataDir: t.TempDir(), Listen: "127.0.0.1:0"})
	t.Setenv("GREGOR_BROKER", node.Addr())
	mustRun(t, "", "topics create orders __remote_log_metadata")
	expect(t, "topics alter --all -y -c retention.ms=3000", 0, "orders")
	expect(t, "topics alter --all --internal -y -c retention.ms=3000", 1, "deletes records that are still needed")
	const remedy = "configs set cluster gregor.internal.topics.unprotected=__remote_log_metadata"
	expect(t, "topics delete __remote_log_metadata -y", 1, remedy)
	mustRun(t, "", remedy)
	mustRun(t, "", "topics delete __remote_log_metadata -y")
	mustRun(t, "", "configs set cluster gregor.internal.topics.unprotected=")
}
