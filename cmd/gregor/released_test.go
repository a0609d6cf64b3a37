package main

import (
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/backup/archive"
)

// Earlier releases accepted these spellings, which commands.txt does not show.
func TestReleasedCommandLines(t *testing.T) {
	lines := []string{"cluster -b a:1 describe", "consume t --partition -1", "consume t --from end"}
	for _, family := range []string{"acls", "groups", "quotas", "tokens", "topics", "transactions", "users"} {
		lines = append(lines, family+" -b a:1 --command-config c list", family+" --broker=a:1 list")
	}
	for _, line := range lines {
		if err := parseCommandLine(strings.Fields(line)); err != nil {
			t.Errorf("gregor %s: %v", line, err)
		}
	}
}

func TestKeepWithinRejectsOnlyPlausibleMonths(t *testing.T) {
	for text, want := range map[string]bool{"6m": true, "120m": true, "121m": false, "1440m": false, "0h30m": false, "30m0s": false, "1h": false} {
		var p archive.Policy
		err := keepWithin{&p}.Set(text)
		if rejected := err != nil; rejected != want || rejected != (p.KeepWithin == 0) {
			t.Errorf("%s: got %v and %v, want a rejection: %t", text, p.KeepWithin, err, want)
		}
	}
}
