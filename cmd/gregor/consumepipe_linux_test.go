package main

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/gregortest"
)

// All records fit in the buffer of a pipe, so no write fails although the reader takes only some.
func TestGroupResumesAfterWhatThePipeHasTaken(t *testing.T) {
	t.Setenv("GREGOR_BROKER", gregortest.NewBroker(t, gregortest.Set("offsets.topic.num.partitions=1")).Addr())
	mustRun(t, "", "topics create t")
	var input strings.Builder
	for i := range 1000 {
		fmt.Fprintln(&input, i)
	}
	mustRun(t, input.String(), "produce t")
	want := func(script, want string) {
		t.Helper()
		out, _ := exec.CommandContext(t.Context(), "sh", "-c", script).Output() // a broken pipe is a failure
		if got := strings.Join(strings.Fields(string(out)), " "); got != want {
			t.Errorf("%s: got %q, want %q", script, got, want)
		}
	}
	const consume = "gregor consume t --group g --to-end"
	want(consume+" | head -1", "0")
	want(consume+" | head -2", "1 2")
	want(consume+" | sleep 1", "")
	want(consume+" >/dev/full", "")
	want(consume+" -n 1 | head -1", "3")
	want(consume+" | head -150 | tail -1", "153") // only the first 100 of them are certain
	want(consume+" | sed -n '1p;$p'", "104 999")
	want(consume, "")

	want("gregor consume t --share s --from-beginning | head -2", "0 1")
	want("gregor consume t --share s -n 1", "2")
}
