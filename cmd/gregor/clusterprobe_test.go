package main

import (
	"testing"

	"github.com/gregor-kafka/gregor/gregortest"
	"github.com/gregor-kafka/gregor/internal/config"
)

func TestProbeExitCodes(t *testing.T) {
	const probe = "cluster health --probe --probe-timeout 30s"
	broker := gregortest.NewBroker(t, gregortest.Set("offsets.topic.num.partitions=1"),
		gregortest.Set("authorizer.class.name="+config.StandardAuthorizer), gregortest.Set("allow.everyone.if.no.acl.found=true"))
	t.Setenv("GREGOR_BROKER", broker.Addr())
	expect(t, probe, 0, broker.Addr()+" +ok in ")
	expect(t, probe+" -o json", 0, `"step": "commit"`)
	mustRun(t, "", "acls add admin all group:*")
	expect(t, probe, 2, "not probed: cannot find coordinator")
	expect(t, "cluster health --probe-timeout 5s", 2, "without --probe")
	expect(t, "cluster health --probe --probe-timeout 1h", 2, "at most 30s")

	broker = gregortest.NewBroker(t, gregortest.Set("delete.topic.enable=false"))
	expect(t, probe+" -b "+broker.Addr(), 1, "failed: create")
}
