package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor"
	"github.com/gregor-kafka/gregor/gregortest"
)

// expect runs a command line and checks its exit code, and that its output matches a pattern.
func expect(t *testing.T, line string, code int, pattern string) {
	t.Helper()
	got := runCommand(t.Context(), false, "", strings.Fields(line)...)
	if got.code != code || !regexp.MustCompile(pattern).MatchString(got.stdout) && (code == 0 || !regexp.MustCompile(pattern).MatchString(got.stderr)) {
		t.Fatalf("gregor %s: got exit code %d and\n%s%swant %d and %s", line, got.code, got.stdout, got.stderr, code, pattern)
	}
}

func startNode(t *testing.T, o gregor.Options) *gregor.Broker {
	t.Helper()
	b, err := gregor.Start(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { b.Close(context.Background()) })
	return b
}

// A standalone node becomes a cluster of three voters with replicated topics and a further feature, and the cluster then
// survives the loss of that node.
func TestGrowOneNodeIntoThree(t *testing.T) {
	if !inOwnProcess(t) {
		return
	}
	dir, port := t.TempDir(), freePortBlock(t)
	address := func(offset int) string { return net.JoinHostPort("127.0.0.1", fmt.Sprint(port+offset)) }
	common := []string{"offsets.topic.num.partitions=2", "group.initial.rebalance.delay.ms=0", "controller.quorum.election.timeout.ms=100"}
	node := func(id int) *gregor.Broker {
		return startNode(t, gregor.Options{DataDir: filepath.Join(dir, fmt.Sprint(id)), Set: append([]string{
			fmt.Sprint("node.id=", id), "process.roles=broker,controller", "controller.listener.names=CONTROLLER",
			"listeners=PLAINTEXT://" + address(id) + ",CONTROLLER://" + address(10+id), "controller.quorum.bootstrap.servers=" + address(11),
		}, common...)})
	}
	t.Setenv("GREGOR_BROKER", address(1))
	first := startNode(t, gregor.Options{DataDir: filepath.Join(dir, "1"), Listen: address(1), Set: common})
	mustRun(t, "", "topics create orders -p 3 -r 1")
	mustRun(t, "first order\n", "produce orders -p 0")
	mustRun(t, "", "groups reset billing orders:0 --to end --execute")
	expect(t, "topics alter orders --replicas 3", 1, "add a broker first")
	first.Close(t.Context())

	first = node(1)
	expect(t, "cluster dynamic-voters --dry-run", 0, `kraft.version +0 +1\nnothing was changed`)
	expect(t, "cluster dynamic-voters", 0, "voters can be added")
	node(2)
	node(3)
	expect(t, "cluster add-voter 2 --dry-run", 0, `^voters \[1\] -> \[1 2\]\n`)
	expect(t, "cluster add-voter 2", 0, "one of 2 voters")
	expect(t, "cluster add-voter 3", 0, "one of 3 voters")
	expect(t, "topics alter orders --replicas 3 --dry-run", 0, `replication factor 1 -> 3\n(?s:.*)3 partitions change, 6 replicas are copied\nnothing was changed`)
	expect(t, "topics alter --all --internal --replicas 3 --throttle 50MB", 0, `^__consumer_offsets .* replication factor 3.*\norders now has replication factor 3 \(was 1\)\n$`)
	expect(t, "cluster rebalance --execute", 0, "0 replicas are copied\nall reassignments are complete")
	expect(t, "cluster elect-leaders", 0, "^no leader changes\n$")
	awaitOutput(t, "configs get topic:orders min.insync.replicas", `min.insync.replicas +2 +default`)
	awaitOutput(t, "configs get topic:__consumer_offsets min.insync.replicas", `min.insync.replicas +2 +default`)
	expect(t, "cluster health", 0, "^healthy: 3 brokers, 3 voters, 5 partitions with all replicas in sync\n$")
	expect(t, "configs list cluster broker", 0, `^RESOURCE.*\ncluster +min.insync.replicas +1 +1\n$`) // and no throttle

	first.Close(t.Context())
	t.Setenv("GREGOR_BROKER", address(2))
	expect(t, "features list", 0, `eligible.leader.replicas.version +1 `)
	expect(t, "consume orders --from beginning --count 1", 0, "^first order\n$")
	expect(t, "groups describe billing", 0, `orders +0 +1 +1 +0`)
}

func TestLogDirsCommand(t *testing.T) {
	a, b := filepath.Join(t.TempDir(), "a"), filepath.Join(t.TempDir(), "b")
	t.Setenv("GREGOR_BROKER", startNode(t, gregor.Options{DataDir: a + "," + b, Listen: "127.0.0.1:0"}).Addr())
	mustRun(t, "", "topics create t -p 2")
	mustRun(t, "x\n", "produce t -p 0")
	mustRun(t, "x\n", "produce t -p 1")
	mustRun(t, "", "configs set broker:1 replica.alter.log.dirs.io.max.bytes.per.second=77000 cordoned.log.dirs+="+a)
	expect(t, "log-dirs move 1 t --to "+a, 1, "is cordoned")
	expect(t, "log-dirs move 1 --from "+a+" --dry-run", 0, "1 replica moves on broker 1, 69 B to copy\nnothing was changed")
	expect(t, "log-dirs move 1 --from "+a+" --dry-run --throttle 1000", 0, "is 1000 during the moves, and 77000 afterwards\nnothing was changed")
	expect(t, "log-dirs list", 0, `/a +cordoned +1 +69 B .*\n.*/b +online +1 +69 B `)
	expect(t, "log-dirs move 1 --from "+a+" --throttle 1MB/s", 0, "all moves are complete\n$")
	expect(t, "log-dirs describe t", 0, `\nt-0 +1 +.*/b +69 B +0 +current\nt-1 +1 +.*/b +69 B +0 +current\n$`)
	expect(t, "configs get broker:1 replica.alter.log.dirs.io.max.bytes.per.second", 0, " 77000 +broker ")
	expect(t, "log-dirs move 1 t:0 --to "+b, 0, "^nothing to move\n$")

	// Only a terminal gets a table of topics without being asked for one.
	expect(t, "topics list", 0, "^t\n$")
	if got := runCommand(t.Context(), true, "", "topics", "list"); !regexp.MustCompile(`^TOPIC .*\nt +2 +1 +138 B +138 B +ok\n$`).MatchString(got.stdout) {
		t.Errorf("topics list on a terminal: got %+v", got)
	}
	if got := runCommand(t.Context(), true, "n\n", "topics", "delete-records", "t", "--before", "end"); got.code != 1 || !strings.Contains(got.stderr, "NEW START") {
		t.Errorf("delete-records, declined: got %+v", got)
	}
	expect(t, "topics delete-records t --before end", 0, "deleted 2 offsets\n$")
	expect(t, "__complete configs set topic:", 0, "^topic:t\n")
	expect(t, "__complete configs set broker 1 num.replica.f", 0, "^num.replica.fetchers=\n")
}

func TestAdministrationMisuse(t *testing.T) {
	for line, want := range map[string]string{
		"configs get orders":                          "want topic:NAME",
		"configs get broker:x":                        "want a node id",
		"configs get topic:t a=b":                     "gregor configs set",
		"configs set topic:t":                         "no config is given",
		"configs set topic:t a":                       "want key=value",
		"configs set cluster a=1 a=2":                 "more than once",
		"configs delete topic:t a=b":                  "want only the key",
		"configs list topic:t":                        "gregor configs get",
		"features upgrade":                            "nothing to change",
		"features upgrade group.version=one":          "want FEATURE=LEVEL",
		"features upgrade --release-version 9.9":      "want a Kafka release",
		"features downgrade group.version":            "has no level",
		"features disable group.version=1":            "has a level",
		"topics alter t --replicas 0":                 "want a replication factor",
		"topics alter t -p -1":                        "want the new number",
		"topics alter t -p 2 --throttle 1MB":          "--throttle needs --replicas",
		"topics alter t --all -r 2":                   "cannot be combined",
		"topics alter t -c a=1 --delete-config a":     "more than once",
		"topics delete-records t":                     "missing flag",
		"topics delete-records t: --before end":       "want a topic",
		"cluster elect-leaders --unclean":             "name the partitions, or give --all",
		"cluster drain 1 --execute --throttle plenty": "invalid size",
		"log-dirs move 1 --to /b":                     "nothing to move",
		"log-dirs move t --to /b":                     "want a node id",
	} {
		expect(t, line, 2, regexp.QuoteMeta(want)+`.*\nUsage: `)
	}
}

func TestDeleteRecordsFromFile(t *testing.T) {
	t.Setenv("GREGOR_BROKER", gregortest.NewBroker(t).Addr())
	t.Chdir(t.TempDir())
	mustRun(t, "", "topics create orders")
	mustRun(t, "a\nb\nc\n", "produce orders")
	for name, text := range map[string]string{"saved.csv": "\ufefforders, 0, 2\r\n", "far.csv": "orders,0,9\n", "other.csv": "orders,1,0\n"} {
		if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	expect(t, "topics delete-records --file far.csv", 1, "orders-0")
	expect(t, "topics delete-records --file other.csv", 1, "orders")
	expect(t, "topics delete-records --file saved.csv --dry-run", 0, "nothing was changed")
	expect(t, "consume orders -e", 0, "^a\nb\nc\n$")
	expect(t, "topics delete-records --file saved.csv", 0, "orders-0 +0 +2 +3 +2")
	expect(t, "consume orders -e", 0, "^c\n$")
}
