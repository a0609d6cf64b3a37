package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor"
)

func TestDurabilityAdviceForTopics(t *testing.T) {
	port := freePortBlock(t)
	address := func(offset int) string { return fmt.Sprint("127.0.0.1:", port+offset) }
	for id := 1; id <= 3; id++ {
		roles, listeners := "broker", "PLAINTEXT://"+address(id)
		if id == 1 {
			roles, listeners = "broker,controller", listeners+",C://"+address(11)
		}
		startNode(t, gregor.Options{DataDir: t.TempDir(), Set: []string{
			fmt.Sprint("node.id=", id), "process.roles=" + roles, "listeners=" + listeners,
			"controller.listener.names=C", "controller.quorum.voters=1@" + address(11),
		}})
	}
	t.Setenv("GREGOR_BROKER", address(1))
	t.Setenv("GREGOR_PROFILE_DIR", t.TempDir())
	f := func(args, warning string) {
		t.Helper()
		got := runCommand(t.Context(), false, "", strings.Fields("topics create "+args)...)
		if got.code != 0 || strings.Contains(got.stdout, "warning") || !strings.Contains(got.stderr, warning) || warning == "" && got.stderr != "" {
			t.Errorf("%s: got %+v, want code 0 and %q on standard error", args, got, warning)
		}
	}
	f("plain", "")
	f("safe -r 3 -c min.insync.replicas=2", "")
	f("a -r 1", "warning: topic a has a replication factor of 1")
	f("b -r 1 --json", "")
	f("a -r 1 --if-not-exists", "")
	f("c -r 3 -c min.insync.replicas=1", "`gregor topics alter c --config min.insync.replicas=2`")
	wantOutput(t, "cluster health", 0, "^healthy: .*\nwarning: topic c has min.insync.replicas=1.*\nwarning: topics a, b have .*\n$")
	wantOutput(t, "cluster health --json", 0, `(?s)"advice": \[\s+"topic c has .*}\n$`)
}

func TestDurabilityAdviceForConfig(t *testing.T) {
	f := func(settings string, want int) {
		t.Helper()
		file := "node.id=4 process.roles=broker listeners=PLAINTEXT://127.0.0.1:9092 controller.listener.names=C " + settings
		got := mustRun(t, strings.ReplaceAll(file, " ", "\n")+"\nlog.dirs=data\n", "config check - --strict")
		if n := strings.Count(got, " by default, so "); n != want {
			t.Errorf("%s: got %d pieces of advice, want %d:\n%s", settings, n, want, got)
		}
	}
	const one, three = "controller.quorum.voters=1@127.0.0.1:1", "controller.quorum.voters=1@127.0.0.1:1,2@127.0.0.1:2,3@127.0.0.1:3"
	f(one, 0)
	f(three, 0)
	f(three+" default.replication.factor=1", 1)
	f(three+" default.replication.factor=2", 1)
	f(three+" default.replication.factor=1 min.insync.replicas=1", 2)
	f(three+" default.replication.factor=3 min.insync.replicas=2", 0)
}
