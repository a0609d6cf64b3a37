package ownership

import (
	"strings"
	"testing"
)

func TestRetentionShortenedBy(t *testing.T) {
	f := func(lost, next Retention, want string) {
		t.Helper()
		got := strings.Join(lost.ShortenedBy(next), " ")
		if got != want {
			t.Errorf("%+v to %+v: got %q, want %q", lost, next, got, want)
		}
	}
	f(Retention{Policy: "delete", Ms: -1, Bytes: 9}, Retention{Policy: "delete", Ms: 5, Bytes: 8}, "retention.ms=-1 retention.bytes=9")
	f(Retention{Policy: "delete", Ms: 5, Bytes: 8}, Retention{Policy: "delete", Ms: -1, Bytes: 9}, "")
	f(Retention{Policy: "delete"}, Retention{Policy: "compact"}, "cleanup.policy=")
	f(Retention{Policy: "compact"}, Retention{Policy: "delete"}, "cleanup.policy=")
	f(Retention{Policy: "compact"}, Retention{}, "")
	f(Retention{Policy: "compact"}, Retention{Policy: "compact,delete"}, "cleanup.policy=compact")
	f(Retention{Policy: "compact,delete", Ms: 9}, Retention{Policy: "compact", Ms: 1}, "")
	f(Retention{Policy: "compact", MinCompactionLagMs: 9, TombstoneMs: 7}, Retention{Policy: "compact"}, "min.compaction.lag.ms=9 delete.retention.ms=7")
}
