package human

import (
	"math"
	"testing"
	"time"
)

func TestDurationInWords(t *testing.T) {
	for d, want := range map[time.Duration]string{
		-1: "0 seconds", 250 * time.Millisecond: "250 ms", time.Second - 1: "1 second", 90 * time.Second: "1 minute 30 seconds",
		time.Hour - 1: "1 hour", time.Hour + 5*time.Second: "1 hour", 25 * time.Hour: "1 day 1 hour", 168 * time.Hour: "7 days",
		math.MaxInt64: "106,751 days 23 hours",
	} {
		if got := DurationInWords(d); got != want {
			t.Errorf("%v: got %q, want %q", d, got, want)
		}
	}
}
