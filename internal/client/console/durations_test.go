package console

import (
	"math"
	"testing"
	"time"
)

func TestFormatDuration(t *testing.T) {
	for d, want := range map[time.Duration]string{
		-1: "0 seconds", 250 * time.Millisecond: "250 ms", time.Second - 1: "1 second", 90 * time.Second: "1 minute 30 seconds",
		time.Hour - 1: "1 hour", time.Hour + 5*time.Second: "1 hour", 25 * time.Hour: "1 day 1 hour", 168 * time.Hour: "7 days",
		math.MaxInt64: "106,751 days 23 hours",
	} {
		if got := formatDuration(d); got != want {
			t.Errorf("%v: got %q, want %q", d, got, want)
		}
	}
}

func TestSpellDurations(t *testing.T) {
	got := spellDurations("retention.ms is 7d0h, in 3h10m to 5m0s (500ms), at 2000-01-01 00:00:05 UTC in s3 or k8s.")
	if want := "retention.ms is 7 days, in 3 hours 10 minutes to 5 minutes (500 ms), at 2000-01-01 00:00:05 UTC in s3 or k8s."; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
