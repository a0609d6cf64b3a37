package config

import (
	"fmt"
	"strings"
	"testing"
)

func retentionWith(settings string) Retention {
	own := map[string]string{}
	for s := range strings.FieldsSeq(settings) {
		key, value, _ := strings.Cut(s, "=")
		own[key] = value
	}
	return Default().Topic(own).Retention()
}

func TestChangeOfRetention(t *testing.T) {
	row := func(before, after string, expires, compacts bool, restoring string) {
		t.Helper()
		a, b := retentionWith(before), retentionWith(after)
		got := fmt.Sprint(a.ExpiresLess(b), a.CompactsLess(b), a.Restoring(b))
		if want := fmt.Sprint(expires, compacts, " map[", restoring, "]"); got != want {
			t.Errorf("from %q to %q: got %s, want %s", before, after, got, want)
		}
	}
	const compact = "cleanup.policy=compact "
	row("", "", false, false, "")
	row("", "retention.ms=5", true, false, "retention.ms:604800000")
	row("retention.ms=-1", "", true, false, "retention.ms:-1")
	row("", "retention.ms=-1 retention.bytes=5", true, false, "retention.bytes:-1")
	row(compact, "", true, false, "cleanup.policy:compact")
	row(compact, "retention.ms=-1", false, false, "cleanup.policy:compact")
	row("", compact+"retention.ms=5", false, true, "")
	row("", "cleanup.policy=compact,delete", false, true, "cleanup.policy:delete")
	row(compact, compact+"retention.ms=5", false, false, "")
	row(compact, compact+"delete.retention.ms=5", false, true, "delete.retention.ms:86400000")
	row(compact, compact+"max.compaction.lag.ms=5", false, false, "max.compaction.lag.ms:9223372036854775807")
}

func TestMergedKeepsTheFirstPolicy(t *testing.T) {
	got := retentionWith("cleanup.policy=compact retention.bytes=5").Merged(retentionWith("retention.ms=5")).Limiting()
	if want := "map[cleanup.policy:compact retention.bytes:-1 retention.ms:604800000]"; fmt.Sprint(got) != want {
		t.Errorf("got %v, want %s", got, want)
	}
}
