package config

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// retention parses "key=value key=value".
func retention(text string) Retention {
	r := Retention{}
	for setting := range strings.FieldsSeq(text) {
		key, value, _ := strings.Cut(setting, "=")
		r[key] = value
	}
	return r
}

func TestRetentionShortenedBy(t *testing.T) {
	f := func(lost, next, want string) {
		t.Helper()
		got := fmt.Sprint(retention("cleanup.policy=" + lost).ShortenedBy(retention("cleanup.policy=" + next)))
		if got != "["+want+"]" {
			t.Errorf("%s to %s: got %s, want %q", lost, next, got, want)
		}
	}
	f("delete retention.ms=-1 retention.bytes=9", "delete retention.ms=5 retention.bytes=8", "retention.ms=-1 retention.bytes=9")
	f("delete retention.ms=5 retention.bytes=8", "delete retention.ms=-1 retention.bytes=9", "")
	f("delete", "compact", "cleanup.policy=")
	f("compact", "delete", "cleanup.policy=")
	f("compact", "", "")
	f("compact", "compact,delete", "cleanup.policy=compact")
	f("compact,delete retention.ms=9", "compact retention.ms=1", "")
	f("compact min.compaction.lag.ms=9 delete.retention.ms=7", "compact min.compaction.lag.ms=0 delete.retention.ms=0", "min.compaction.lag.ms=9 delete.retention.ms=7")
	f("compact max.compaction.lag.ms=9", "compact max.compaction.lag.ms=8", "max.compaction.lag.ms=9")
	f("compact gregor.compaction.strategy=timestamp", "compact gregor.compaction.strategy=offset", "gregor.compaction.strategy=timestamp")
	f("compact", "compact max.compaction.lag.ms=8", "") // the earlier value is unknown
	f("delete message.timestamp.type=CreateTime", "delete message.timestamp.type=LogAppendTime", "")
}

func TestRetentionUnlimited(t *testing.T) {
	for text, want := range map[string]bool{
		"delete retention.ms=-1 retention.bytes=-1": true, "delete retention.ms=-1 retention.bytes=0": false,
		"delete retention.ms=1": false, "compact retention.ms=-1": false, " retention.ms=1": true,
	} {
		if got := retention("cleanup.policy=" + text).Unlimited(); got != want {
			t.Errorf("%s: got %t", text, got)
		}
	}
}

// A segment expires by size only if the rest still reaches the limit. Other records may share a new segment with older ones.
func TestOnlyWholeSpansExpireAsAWhole(t *testing.T) {
	for whole, want := range map[bool]int{true: 1, false: 2} {
		spans := []Span{{100, whole, -1}, {100, whole, -1}, {100, whole, -1}}
		got, limit := retention("cleanup.policy=delete retention.ms=0 retention.bytes=150").Expired(spans, time.Now())
		if got != want || limit.String() != "retention.bytes=150" {
			t.Errorf("whole %t: got %d spans by %v, want %d", whole, got, limit, want)
		}
	}
}
