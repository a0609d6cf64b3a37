package main

import (
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/gregortest"
)

func TestTopicAndOffsetFlags(t *testing.T) {
	t.Setenv("GREGOR_BROKER", gregortest.NewBroker(t).Addr())
	mustRun(t, "0\n1\n2\n3\n4\n", "produce -t t -p 0 -")
	mustRun(t, "", "topics delete-records t --before 1 --yes")
	for flags, want := range map[string]string{
		"-o beginning -e": "1234", "--offset -2 -e": "34", "-o +1 -n 1": "2", "-o +9 -e": "", "-o 2:4": "23", "-o :end": "1234",
		"-o :3 --from 2": "2", "-o @-1h:end": "1234", "-o s@1 -o e@2 -e": "", "-o text -o 4 -e": "4",
		"-o +2:end -g g": "34", "-o stored -g h -e": "1234", "-o +1 --share s -n 1": "2",
	} {
		if got := mustRun(t, "", "consume -t t -f %s "+flags); got != want {
			t.Errorf("%s: got %q, want %q", flags, got, want)
		}
	}
	t.Setenv("GREGOR_OUTPUT", "yaml")
	for line, want := range map[string]string{"consume t -o 4:5": "---\n", "consume t -o 4:5 --json": `"NA=="`, "consume t -o json -o 4:5": `"value":"4"`} {
		if got := mustRun(t, "", line); !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
	for line, want := range map[string]string{
		"consume t -o stored": "add --group", "consume t -o 1 --from 2": "where to start", "consume t -o :3 -g g": "where to stop",
		"consume t -o :end --share s": "where to stop", "consume t -o 3:2": "ends before", "consume t -o first": "beginning, end",
		"consume -o 1": "missing argument", "produce -t a -t b": "one --topic", "produce a -t b": "files to read",
	} {
		if got := runCommand(t.Context(), false, "", strings.Fields(line)...); got.code != 2 || !strings.Contains(got.stderr, want) {
			t.Errorf("%s: got %+v, want exit code 2 and %q", line, got, want)
		}
	}
}
