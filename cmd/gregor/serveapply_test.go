package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func writeManifest(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestServeAppliesBeforeItIsReady(t *testing.T) {
	if !inOwnProcess(t) {
		return
	}
	file := filepath.Join(t.TempDir(), "kafka.yaml")
	writeManifest(t, file, "topics: {orders: {partitions: 4}}")
	t.Setenv("GREGOR_BROKER", "127.0.0.1:1")
	t.Setenv("GREGOR_APPLY", file)
	for _, args := range [][]string{{"--cluster", "3"}, {"--listen", "127.0.0.1:0", "--advertise", "127.0.0.1:1"}} {
		_, stdin, ready := startEphemeral(t, t.TempDir(), args...)
		mustRun(t, "", "health --data "+ready.Nodes[0].DataDirs[0])
		if len(ready.Nodes) > 1 {
			mustRun(t, "", "topics describe orders -b "+ready.BootstrapServers)
		} else if _, err := os.Stat(filepath.Join(ready.Nodes[0].DataDirs[0], "orders-3")); err != nil {
			t.Error(err)
		}
		stdin.Close()
	}
}

func TestServeIsNotReadyUntilTheFileFits(t *testing.T) {
	file := filepath.Join(t.TempDir(), "kafka.yaml")
	writeManifest(t, file, "topics: {first: {}, orders: {replicas: 3}}")
	_, stdin, ready := startEphemeral(t, t.TempDir(), "--apply", file)
	defer stdin.Close()
	got := runCommand(t.Context(), false, "", "health", "-b", ready.BootstrapServers)
	if got.code != 1 || !strings.Contains(got.stdout, "kafka.yaml has not been applied") {
		t.Errorf("got %+v", got)
	}
	if got := runCommand(t.Context(), false, "", "topics", "list", "-b", ready.BootstrapServers); got.code != 0 || strings.Contains(got.stdout, "first") {
		t.Errorf("got %+v, want no topic", got)
	}
	writeManifest(t, file, "topics: {orders: {replicas: 1}}")
	mustRun(t, "", "health --wait --timeout 2m -b "+ready.BootstrapServers)
	mustRun(t, "", "topics describe orders -b "+ready.BootstrapServers)
}

func TestServeRejectsAWrongFileBeforeItStarts(t *testing.T) {
	dir := t.TempDir()
	file, data := filepath.Join(dir, "kafka.yaml"), filepath.Join(dir, "data")
	writeManifest(t, file, "topics:\n  orders:\n    partitons: 3\n")
	got := runCommand(t.Context(), false, "", "serve", "--data", data, "--listen", "127.0.0.1:0", "--apply", file)
	if _, err := os.Stat(data); got.code != 1 || !strings.Contains(got.stderr, "kafka.yaml:3") || err == nil {
		t.Errorf("got %+v, and %v for the data directory", got, err)
	}
}
