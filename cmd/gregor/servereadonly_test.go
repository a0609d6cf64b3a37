package main

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/launch"
	"github.com/gregor-kafka/gregor/internal/testkit/golden"
	"github.com/gregor-kafka/gregor/vfs"
)

// serveReadOnly runs gregor serve --read-only. It returns the address, and a function that stops it and returns its output.
func serveReadOnly(t *testing.T, args ...string) (address string, stop func() outcome) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	file, done := filepath.Join(t.TempDir(), "ready"), make(chan struct{})
	var result outcome
	go func() {
		defer close(done)
		result = runCommand(ctx, false, "", append([]string{"serve", "--read-only", "--listen", "127.0.0.1:0", "--ready-file", file}, args...)...)
	}()
	stop = func() outcome {
		cancel()
		<-done
		return result
	}
	t.Cleanup(func() { stop() })
	for {
		var ready launch.Readiness
		if text, err := os.ReadFile(file); err == nil && json.Unmarshal(text, &ready) == nil {
			return ready.BootstrapServers, stop
		}
		select {
		case <-done:
			t.Fatalf("the broker did not start: %+v", result)
		case <-time.After(10 * time.Millisecond):
		}
	}
}

func TestMirrorFromReadOnlyBroker(t *testing.T) {
	if !inOwnProcess(t) {
		return
	}
	root := t.TempDir()
	golden.Unpack(t, vfs.OS, root, "kafka-0.10.2.2")
	source, _ := serveReadOnly(t, "--data", filepath.Join(root, "data"))
	t.Setenv("GREGOR_BROKER", mirrorBroker(t).Addr())
	const topics = "gzip"
	mustRun(t, "", "mirror create rescue --from "+source+" --topics "+topics)
	awaitOutput(t, "mirror describe rescue --partitions", topics+`-0 +1 +mirroring .*100%`)
	expect(t, "mirror promote rescue --execute", 0, "writable on this cluster: 1 topic")
	const consume = "consume " + topics + " --from beginning --to-end"
	if got, want := mustRun(t, "", consume), mustRun(t, "", consume+" -b "+source); got != want || strings.Count(got, "\n") < 10 {
		t.Errorf("got\n%.500s\nwant\n%.500s", got, want)
	}
	expect(t, "topics describe "+topics, 0, `retention.ms\W+-1`)

	expect(t, "explain "+topics+" -b "+source, 0, topics)
	expect(t, "topics create new -b "+source, 1, "read-only")
	expect(t, "mirror create back -b "+source+" --topics .* --from "+os.Getenv("GREGOR_BROKER"), 1, "read-only")
	expect(t, "cluster health -b "+source, 1, "no metadata log")
}

func TestReadOnlyShowsItsChoice(t *testing.T) {
	root := t.TempDir()
	golden.Unpack(t, vfs.OS, root, "kafka-4.4.0-three-nodes")
	second := filepath.Join(root, "data2")
	_, stop := serveReadOnly(t, "--data", filepath.Join(root, "diverged-at-node1"), "--data", second+","+second)
	want := regexp.MustCompile(`replicas differ: 1\n  diverged-0\n +serving .*data2.*epoch 3\)\n +not .*diverged-at-node1.*epoch 2\)\n(warning|try)`)
	if got := stop(); got.code != 0 || !want.MatchString(got.stdout) {
		t.Errorf("got %+v, want %v", got, want)
	}
}

func TestReadOnlyMisuse(t *testing.T) {
	dir := t.TempDir()
	expect(t, "serve --read-only", 2, "add --data")
	expect(t, "serve --read-only --data=", 2, "--data is empty")
	expect(t, "serve --read-only --ephemeral", 2, "ephemeral")
	expect(t, "serve --verify-replicas --data "+dir, 2, "needs --read-only")
	expect(t, "serve --read-only --data "+dir+" --ready-file "+filepath.Join(dir, "ready"), 2, "within the data directory")
	expect(t, "serve --read-only --data "+filepath.Join(dir, "missing"), 1, "cannot read the data directory")
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("got %v, %v in the directory", left, err)
	}
}
