package main

import (
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor"
	"github.com/gregor-kafka/gregor/gregortest"
)

// Two containers of one image have the same cluster ID, and advertise the same address.
func TestCommandsStayInTheNamedCluster(t *testing.T) {
	sameID := func(o *gregor.Options) { o.ClusterID = "5L6g3nShT-eMCtK--X86sw" }
	other := gregortest.NewBroker(t, sameID).Addr()
	named := gregortest.NewBroker(t, sameID, func(o *gregor.Options) { o.Advertise = other }).Addr()
	mustRun(t, "", "topics create orders -b "+other)
	bothAddresses := "cluster at " + named + " has " + other + " in advertised.listeners"
	for command, code := range map[string]int{"topics delete orders": 2, "cluster health": 2, "produce orders": 1} {
		expect(t, command+" -b "+named, code, bothAddresses)
	}
	expect(t, "topics delete orders --tunnel -b "+named, 1, "UNKNOWN_TOPIC")
	mustRun(t, "", "topics create refunds --tunnel -b "+named)
	expect(t, "topics list --tunnel -b 127.0.0.1:1,"+named, 2, "--tunnel needs one address")
	if topics := mustRun(t, "", "topics list -b "+other); strings.TrimSpace(topics) != "orders" {
		t.Errorf("the other cluster has the topics %q", topics)
	}
}
