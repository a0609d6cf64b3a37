package main

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"
)

// TestReplay compares gregor's tools with the recorded results of Kafka's tools.
func TestReplay(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("the scripts of the cases need Linux")
	}
	ctx := t.Context()
	if deadline, ok := t.Deadline(); ok { // a test that times out would leave its brokers running
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, deadline.Add(-15*time.Second))
		defer cancel()
	}
	h := newHarness(t.Output())
	h.gregor, h.conformance, h.replay, h.quiet = buildGregor(t), "..", true, !testing.Verbose()
	if err := h.run(ctx, []string{".", "nightly"}, 3); err != nil {
		t.Fatal(err)
	}
}

// buildGregor builds the executable and returns its path.
func buildGregor(t *testing.T) string {
	goTool := func(args ...string) string {
		cmd := exec.Command("go", append(args, "-buildvcs=false", "./cmd/gregor")...)
		cmd.Dir = "../.." // the main module, whose go.mod selects the versions that users get
		cmd.Stderr = t.Output()
		out, err := cmd.Output()
		if err != nil {
			t.Fatalf("%s: %v", cmd, err)
		}
		return string(out)
	}
	// go test caches a result until a file that the test itself has read changes, so the test lists the sources.
	for dir := range strings.Lines(goTool("list", "-deps", "-f", "{{if and .Module .Module.Main}}{{.Dir}}{{end}}")) {
		if _, err := os.ReadDir(strings.TrimSuffix(dir, "\n")); err != nil {
			t.Fatal(err)
		}
	}
	binary := filepath.Join(t.TempDir(), "gregor")
	goTool("build", "-ldflags=-s", "-o", binary)
	return binary
}
