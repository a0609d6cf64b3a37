package main

import (
	"os"
	"strings"
	"testing"
)

func TestAdviceNamesEquivalents(t *testing.T) {
	for line, want := range map[string]string{
		"consume t -c 1": "--count", "consume t -eq": "standard error", "consume t -K:": "--format", "consume t -s value=avro": "--decode",
		"-L": "topics describe", "-C -b 127.0.0.1:1 -t t": "gregor consume", "-P": "gregor produce", "-b 127.0.0.1:1 -L": "topics describe",
		"group seek g --to start": "groups reset", "topic alter-config t --set a=b": "--config", "topic add-partitions t -n 1": "--partitions",
		"registry schema create s --schema f": "gregor schemas", "produce t --schema-id=1": "--value-schema", "consume t --use-schema-registry": "--decode",
		"groups reset g --to-earliest": "--to beginning", "groups reset g --to-latest": "--to end",
	} {
		got := runCommand(t.Context(), false, "", strings.Fields(line)...)
		if got.code != 2 || got.stdout != "" || !strings.Contains(got.stderr, want) {
			t.Errorf("%s: got %+v, want exit code 2 and %q", line, got, want)
		}
	}
}

func TestAdviceAppearsOnlyWhereItApplies(t *testing.T) {
	startWithSubjects(t)
	t.Chdir(t.TempDir())
	mustRun(t, "4242\n7", "produce t --value-schema t-value")
	mustRun(t, "a", "produce o")
	f := func(line string, code int, stdout, advice string, times int) {
		t.Helper()
		got := runCommand(t.Context(), false, "", strings.Fields(line)...)
		if got.code != code || got.stdout != stdout || strings.Count(got.stderr, advice) != times {
			t.Errorf("%s: got %+v, want exit code %d, %q, and %q %d times", line, got, code, stdout, advice, times)
		}
	}
	f("consume t -e --grep 4242", 0, "", "--decode", 1)
	f("consume t -e --grep 4242 --decode", 0, "4242\n", "--decode", 0)
	f("consume t -e --grep 4242 --decode=false", 0, "", "--decode", 0)
	f("consume o -e --grep a", 0, "a\n", "--decode", 0)
	f("consume o -g g -o beginning -e", 0, "a\n", "groups reset", 0)
	f("consume o -g g -o beginning -e", 0, "", "groups reset g", 1)
	f("consume o -g g -e", 0, "", "groups reset", 0)
	mustRun(t, "b", "produce o")
	f("consume o -g g --from-beginning -n 1", 0, "b\n", "groups reset g", 1)
	f("console --link", 1, "", "--data", 1)
	f("produce o --value-schema o.avsc", 1, "", "not a file", 0)
	if err := os.WriteFile("o.avsc", []byte(`"int"`), 0o600); err != nil {
		t.Fatal(err)
	}
	f("produce o --value-schema o.avsc", 1, "", "schemas register o-value o.avsc", 1)
}
