package main

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/gregortest"
	"github.com/gregor-kafka/gregor/internal/client/admin/loadgen"
)

func TestBenchNamesBadFlags(t *testing.T) {
	for line, want := range map[string]string{
		"--rate 0": `--rate "0"`, "--rate fast": ", or max", "--records 0": "--records 0", "--duration 0s": "--duration 0s",
		"--record-size 8": "--record-size 8", "--record-size big": "--record-size", "--batch-size 1": "--batch-size 1", "--max-bytes -1": "--max-bytes",
		"--payload xml": "--payload", "-z brotli": "--compression", "--acks 2": "--acks", "--linger 1h": "--linger", "--producers 0": "--producers",
		"-p 2 --consumers 3": "--consumers 3", "-p -2": "--partitions", "-r -2": "--replication-factor", "-c retention.ms": "--config",
		"--topic-prefix a/b": "--topic-prefix", "-n 5 -d 5s": "cannot be combined", "--rate 100MiB -d 1h": "would send 351.6 GiB, but --max-bytes is 2.0 GiB",
	} {
		got := runCommand(t.Context(), false, "", strings.Fields("bench -b "+stalledBroker(t, "", 0)+" "+line)...)
		if got.code != 2 || got.stdout != "" || !strings.Contains(got.stderr, want) || !strings.Contains(got.stderr, "Usage: ") {
			t.Errorf("%s: got %+v, want misuse and %q", line, got, want)
		}
	}
}

func TestBenchPrintsOnlyItsResultToStandardOutput(t *testing.T) {
	t.Setenv("GREGOR_BROKER", gregortest.NewBroker(t).Addr())
	var r loadgen.Result
	out := mustRun(t, "", "bench --rate max -n 100 -s 2KiB -z zstd -p 3 -c segment.bytes= -o json")
	if err := json.Unmarshal([]byte(out), &r); err != nil || r.Check.Verified != 100 || r.Produced.Bytes != 204800 || r.Partitions != 3 || r.Rate != nil {
		t.Errorf("got %s and %v", out, err)
	}
	if topics := mustRun(t, "", "topics list --internal"); topics != "" {
		t.Errorf("these topics remain: %s", topics)
	}
}
