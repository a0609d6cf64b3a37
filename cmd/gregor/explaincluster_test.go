package main

import (
	"testing"

	"github.com/gregor-kafka/gregor/gregortest"
)

func TestExplainWithBroker(t *testing.T) {
	broker := gregortest.NewBroker(t, gregortest.Set("offsets.topic.num.partitions=1"), gregortest.Set("allow.everyone.if.no.acl.found=true"),
		gregortest.Set("authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"))
	t.Setenv("GREGOR_BROKER", broker.Addr())
	t.Setenv("GREGOR_PROFILE_DIR", t.TempDir())
	mustRun(t, "", "topics create orders -p 2 -c cleanup.policy=compact")
	mustRun(t, "", "groups reset billing orders --to 0 --execute")
	explain := "explain -b " + broker.Addr()
	wantOutput(t, explain+" orders", 0, `(?s)^broker \d\norders-0 .*dirty.*orders-1 .*cleaner`)
	wantOutput(t, explain+" orders-1", 0, `^broker \d\norders-1 `)
	wantOutput(t, explain+" orders --json", 0, `(?s)"leader": \d,\s+"partition": 0,.*"compacted": true.*"brokers"`)
	wantOutput(t, explain+" billing", 0, "^group billing: ")
	wantOutput(t, explain+" orders --group", 1, `group "orders" does not exist`)
	wantOutput(t, explain+" orders-2", 1, `no topic or partition is named "orders-2".*does not exist`)
	wantOutput(t, explain+" orders --data x", 2, "cannot be combined")

	withoutFlags := func() {
		t.Helper()
		wantOutput(t, "explain orders", 0, `^broker \d\norders-0 `)
		wantOutput(t, "explain billing --group", 0, "^group billing: ")
		wantOutput(t, "explain orders --data "+t.TempDir(), 2, "") // the flag wins, and no broker runs there
	}
	withoutFlags()
	t.Setenv("GREGOR_BROKER", "")
	mustRun(t, "", "profiles add test --broker "+broker.Addr())
	t.Setenv("GREGOR_PROFILE", "test")
	withoutFlags()
	t.Setenv("GREGOR_PROFILE", "")
	mustRun(t, "", "profiles use test")
	withoutFlags()

	const allow = "acls add ANONYMOUS "
	mustRun(t, "", allow+"DescribeConfigs group:billing")
	wantOutput(t, explain+" billing", 2, "a group needs the permission Describe")
	mustRun(t, "", allow+"Read topic:orders")
	wantOutput(t, explain+" orders", 2, "Read and DescribeConfigs")
	mustRun(t, "", allow+"DescribeConfigs topic:orders")
	wantOutput(t, explain+" orders", 0, "orders-0")
	mustRun(t, "", allow+"IdempotentWrite cluster")
	wantOutput(t, explain+" orders", 2, "Describe on the cluster")
}
