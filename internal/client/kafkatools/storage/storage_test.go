package storage

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/dumplog"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/testkit/tooltest"
	"github.com/gregor-kafka/gregor/vfs"
)

// newNode writes a server.properties with two log directories, and returns the directory that holds all three.
func newNode(t *testing.T, extra string) string {
	dir := t.TempDir()
	text := "\uFEFFprocess.roles=broker,controller\r\nnode.id=1\nlisteners=PLAINTEXT://:9092,CONTROLLER://:9093\ncontroller.listener.names=CONTROLLER\n" +
		"log.dirs=" + filepath.ToSlash(dir) + "/a," + filepath.ToSlash(dir) + "/b\n" + extra
	if err := os.WriteFile(filepath.Join(dir, "config"), []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	return dir
}

// expect runs a tool and checks its exit code and parts of its output. DIR in line stands for dir.
func expect(t *testing.T, main tool.Main, dir, line string, code int, parts ...string) string {
	t.Helper()
	stdout, stderr, got := tooltest.RunOffline(t, main, strings.Fields(strings.ReplaceAll(line, "DIR", dir))...)
	for _, part := range parts {
		if got != code || !strings.Contains(stdout+stderr, part) {
			t.Errorf("%s: exit code %d, want %d and %q\n%s%s", line, got, code, part, stdout, stderr)
		}
	}
	return stdout + stderr
}

func TestFormat(t *testing.T) {
	dir := newNode(t, "")
	id := strings.TrimSpace(expect(t, Main, dir, "random-uuid", 0, "\n"))
	if _, err := tool.ParseUUID(id); err != nil {
		t.Fatal(err)
	}
	expect(t, Main, dir, "info -c DIR/config", 1, "a does not exist")
	format := "format -c DIR/config -t " + id + " --standalone -r 4.0 -S SCRAM-SHA-256=[name=alice,password=secret]"
	expect(t, Main, dir, format, 0, "Formatting dynamic metadata voter directory", "Formatting data directory", "4.0-IV3", "storedKey=[hidden]")
	if !metalog.HasMetadata(vfs.OS, filepath.Join(dir, "a")) {
		t.Error("the metadata directory names no voters")
	}
	expect(t, dumplog.Main, dir, "--cluster-metadata-decoder --files DIR/a/__cluster_metadata-0/00000000000000000000-0000000000.checkpoint", 0,
		`"kRaftVersion":1`, `{"name":"CONTROLLER","host":"localhost","port":9093}`, `"name":"metadata.version","featureLevel":25`, `"name":"alice"`)
	info := expect(t, Main, dir, "info -c DIR/config", 0, "Found metadata: {cluster.id="+id)

	expect(t, Main, dir, format, 1, "is already formatted")
	expect(t, Main, dir, format+" -g", 0, "All of the log directories are already formatted.")
	expect(t, Main, dir, format+" -g -t other", 1, "Invalid cluster.id")
	if err := os.RemoveAll(filepath.Join(dir, "b")); err != nil {
		t.Fatal(err)
	}
	expect(t, Main, dir, format+" -g", 0, "Formatting data directory")
	if diff := cmp.Diff(info, expect(t, Main, dir, "info -c DIR/config", 0)); diff != "" {
		t.Errorf("the metadata directory has changed:\n%s", diff)
	}
}

func TestRejectedFormatWritesNothing(t *testing.T) {
	dynamic, static := newNode(t, ""), newNode(t, "controller.quorum.voters=1@localhost:9093")
	for _, c := range []struct{ dir, options, message string }{
		{dynamic, "", "you must specify one of the following"},
		{dynamic, "-I 1@[::1:9093", "no right bracket"},
		{dynamic, "-I 1@h:1:JEXY6aqzQY-32P5TStzaFg,1@h:2:JEXY6aqzQY-32P5TStzaFg", "more than once"},
		{dynamic, "-N -f kraft.version=0", "Cannot set kraft.version to 0"},
		{dynamic, "-N -f kraft.version=2", "No feature:kraft.version"},
		{static, "-s", "You cannot specify controller.quorum.voters"},
		{static, "-r 4.5-IV0", "Unknown metadata.version"},
		{static, "-f group.version=2", "No feature:group.version"},
		{static, "-S SCRAM-SHA-256=[name=a]", "want a password"},
	} {
		expect(t, Main, c.dir, "format -c DIR/config -t id "+c.options, 1, c.message)
		if list, _ := os.ReadDir(c.dir); len(list) != 1 {
			t.Errorf("%s: found %v", c.options, list)
		}
	}
}

func TestReleases(t *testing.T) {
	expect(t, Main, "", "version-mapping -r 3.9.1", 0, "metadata.version=21 (3.9.1)\nkraft.version=1\ntransaction.version=0\n")
	expect(t, Main, "", "version-mapping", 0, "metadata.version=33 (4.4-IV2)")
	expect(t, Main, "", "feature-dependencies -f eligible.leader.replicas.version=1", 0, "requires:\n    metadata.version=23 (4.0-IV1)\n")
}
