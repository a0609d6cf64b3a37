package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/gregortest"
)

// Each command says what it deletes before it asks, and keeps that out of the output which scripts read.
func TestCommandsSayWhatConfigsDelete(t *testing.T) {
	t.Run("with a grace period", func(t *testing.T) { checkForecasts(t, "3600000") })
	t.Run("without", func(t *testing.T) { checkForecasts(t, "0") })
}

func checkForecasts(t *testing.T, graceMs string) {
	t.Setenv("GREGOR_BROKER", gregortest.NewBroker(t, gregortest.Set("gregor.undelete.grace.ms="+graceMs)).Addr())
	t.Setenv("GREGOR_PROFILE_DIR", t.TempDir())
	mustRun(t, "", "topics create slip")
	mustRun(t, "a\nb\nc\n", "produce slip")
	file := filepath.Join(t.TempDir(), "kafka.yaml")
	if err := os.WriteFile(file, []byte("topics: {slip: {}}"), 0o600); err != nil {
		t.Fatal(err)
	}
	mustRun(t, "", "configs set cluster log.cleanup.policy=compact,delete")
	const (
		forecast = "warning: compaction may delete up to 3 records in topic slip\n"
		advice   = "compaction waits for the grace period"
	)
	for _, line := range []string{
		"configs set topic:slip cleanup.policy=compact", "configs delete topic:slip cleanup.policy",
		"topics alter slip --config cleanup.policy=compact", "apply --prune configs -f " + file,
	} {
		mustRun(t, "", "configs set topic:slip cleanup.policy=delete")
		args := strings.Fields(line)
		if got := runCommand(t.Context(), true, "n\n", args...); got.code != 1 || !strings.Contains(got.stderr, forecast+"Proceed?") {
			t.Errorf("%s, declined: got %+v", line, got)
		}
		got := runCommand(t.Context(), false, "", append(args, "--dry-run", "--json")...)
		if !strings.Contains(got.stderr, forecast) || !parses("json", got.stdout) || !strings.Contains(got.stdout, `"compacted": true`) {
			t.Errorf("%s --dry-run --json: got %+v", line, got)
		}
		got = runCommand(t.Context(), false, "n\n", args...)
		adviceIsRight := strings.Contains(got.stderr, advice) == (graceMs != "0")
		if got.code != 0 || !strings.Contains(got.stderr, forecast) || !adviceIsRight || strings.Contains(got.stdout, "warning") {
			t.Errorf("%s, in a script: got %+v", line, got)
		}
	}
}
