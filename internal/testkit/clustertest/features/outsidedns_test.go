package features

import (
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// The nodes bind their listeners and find each other by name, and only a named host may connect as a client.
func TestDNS(t *testing.T) {
	eachCell(t, allFailures, func(w *world, f failure, restart bool) {
		w.dns = true
		w.Configure(strings.Fields(harness.BothRoles+" "+harness.ThreeVoters+" max.connections.per.ip=0 "+
			"max.connections.per.ip.overrides=clients:100,n1:100,n2:100,n3:100"), 1, 2, 3)
		w.Start(1, 2, 3)
		w.CreateTopic("local", 1, 2, 3)
		w.wantServed(nil, "a")

		w.failing.Store(&f)
		if restart {
			w.restart(30*time.Second, 1, 2, 3)
		} else {
			w.Node(1).Host.ResetConnections(w.Node(2).Host)
			w.Node(1).Host.ResetConnections(w.Node(3).Host)
		}
		time.Sleep(time.Minute)
		w.AwaitISR(1, "local", 3, time.Minute)
		w.wantServed(nil, "a", "b")
		w.Want("warned", strings.Contains(w.Node(1).Logged(), "DNS is failing"), true)
	})
}

func TestNameThatNeverResolvedIsAWrongSetting(t *testing.T) {
	runWorld(t, "", func(w *world) {
		w.dns = true
		w.failing.Store(new(refusal))
		w.Configure([]string{harness.Standalone}, 1)
		w.wantRejectedStartup("lookup n1: server misbehaving", 1)
	})
}

func TestConnectionLimitAppliesOnceDNSWorks(t *testing.T) {
	runWorld(t, "", func(w *world) {
		w.dns = true
		w.failing.Store(new(outage))
		w.Configure(strings.Fields("listeners=PLAINTEXT://:9092 max.connections.per.ip=0 max.connections.per.ip.overrides=clients:100"), 1)
		w.Start(1)
		w.failing.Store(nil)
		time.Sleep(time.Minute)
		w.Must(harness.TryCreate(w.Context(), w.FastClient(), harness.Assigned("local", 1)))
		w.wantServed(nil, "a")
	})
}
