package main

import (
	"context"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor"
)

// Drain a broker under a throttle, rebalance replicas back onto it, then remove and add a voter.
func TestClusterCommand(t *testing.T) {
	t.Parallel()
	options, err := clusterOptions(gregor.Options{DataDir: t.TempDir(), Listen: "127.0.0.1:0"}, 3)
	if err != nil {
		t.Fatal(err)
	}
	brokers, err := startCluster(t.Context(), options)
	if err != nil {
		t.Fatal(err)
	}
	defer closeCluster(context.Background(), brokers)
	run := func(node int, line, want string) (string, bool) {
		var out strings.Builder
		cmd := rootCommand()
		cmd.SetArgs(append(strings.Fields(line), "-b", brokers[node].Addr()))
		cmd.SetOut(&out)
		if err := cmd.ExecuteContext(t.Context()); err != nil {
			out.WriteString("error: " + err.Error())
		}
		return out.String(), regexp.MustCompile(want).MatchString(out.String())
	}
	f := func(line, want string) {
		t.Helper()
		if got, ok := run(0, line, want); !ok {
			t.Fatalf("%s: got\n%s\nwant %s", line, got, want)
		}
	}
	eventually := func(line, want string) { // brokers apply metadata shortly after the controller
		t.Helper()
		for node, began := 0, time.Now(); node < len(brokers); time.Sleep(100 * time.Millisecond) {
			if got, ok := run(node, line, want); ok {
				node++
			} else if time.Since(began) > time.Minute {
				t.Fatalf("%s: got\n%s\nwant %s", line, got, want)
			}
		}
	}
	f("topics create t -p 6 -r 2", "created")
	eventually("cluster health", "^healthy: 3 brokers, 3 voters, 6 partitions")
	f("cluster recover --execute", "(?s)3 +broker,controller +running .*newest metadata.*error: nothing was changed: the quorum works")
	f("cluster drain x", `"x": want a node id`)
	f("cluster drain 7", `node 7 is not an online broker.* \[1 2 3\]`)
	f("cluster drain 2 3", "add a broker first")
	f("cluster drain 3", "replicas are copied\nnothing was changed")
	f("cluster drain 3 --execute --throttle 1000000", "all reassignments are complete\n$")
	eventually("cluster describe", `\n  3 .* (voter|controller) +0 +0 +0\n$`)
	eventually("topics describe t", "replication factor 2\n") // and no throttle
	f("cluster rebalance", "broker 3 gets no replicas, because it is drained.*\nnothing to move\n$")
	f("cluster moves", "^broker 3 is drained")
	f("cluster undrain 3", "^the brokers get new replicas again")
	f("log-dirs rebalance 3", "broker 3 has only one log directory")
	f("cluster rebalance --execute", "(?s)BROKER +RACK +REPLICAS +LEADERS +SIZE +COPIES\n.*  3 +- +0 -> 4 +0 -> 2 .*4 replicas are copied.*reassignments are complete\n$")
	eventually("cluster describe", `(.* 4 +4 +[123]\n){3}$`)
	f("cluster rebalance", "^nothing to move\n$")
	f("cluster moves", "^no move is running\n$")
	f("cluster cancel", "^no reassignment to cancel\n$")
	f("cluster cancel t:9", "topic t has no partition 9")
	f("cluster finish", "^all reassignments are complete\n$")
	f("cluster repair status", "^self-repair is off")
	f("configs set cluster gregor.self.repair.enable=true", "true")
	eventually("cluster describe", "\nself-repair is on and has nothing to do\n$")
	f("cluster repair cancel", "^no self-repair plan is running\n$")
	f("cluster repair resume", "^nothing was cancelled\n$")
	f("cluster dynamic-voters", "^voters can be added")
	f("cluster add-voter 3", "node 3 is already a voter")
	f("cluster add-voter 7", "node 7 is not an observer")
	f("cluster add-voter 7 --listener x", "want NAME://host:port")
	f("cluster remove-voter 7", "node 7 is not a voter")
	f("cluster remove-voter 3", "voters left: 2")
	eventually("cluster add-voter 3", "is one of 3 voters|is already a voter")
	eventually("cluster health", "^healthy: 3 brokers, 3 voters")
}
