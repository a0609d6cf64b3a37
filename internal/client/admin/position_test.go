package admin

import (
	"testing"
	"time"
)

func TestParsePosition(t *testing.T) {
	now := time.Date(2026, 11, 30, 8, 0, 0, 0, time.UTC)
	// The partition holds [100, 200), and the broker returns offset 150 for any time.
	f := func(text string, want int64) {
		t.Helper()
		s, err := ParsePosition(text, now)
		if err != nil {
			t.Fatal(err)
		}
		if got := s.Resolve(100, 200, 150); got != want {
			t.Errorf("position %q is offset %d, want %d", text, got, want)
		}
	}
	f("beginning", 100)
	f("end", 200)
	f("earliest-local", 150)
	f("earliest", 100)
	f("LATEST", 200)
	f("-0", 200)
	f("-9223372036854775808", 100)
	f("0", 100)
	f("142", 142)
	f("999", 200)
	f("-10", 190)
	f("-1000", 100)
	f("90m", 150)
	f("2026-11-30T07:00:00Z", 150)
	f("@1700000000000", 150)

	for text, hours := range map[string]time.Duration{"120m": 2, "-2h": 2, "1d": 24, "1.5d": 36, "1w1d2h": 194, "2026-11-30 07:00": 1, "2026-11-30 07:00:00+02:00": 3} {
		if s, err := ParsePosition(text, now); err != nil || !s.time.Equal(now.Add(-hours*time.Hour)) {
			t.Errorf("%s is %v, %v", text, s.time, err)
		}
	}
	if (Position{kind: atTime}).Resolve(100, 200, -1) != 200 {
		t.Error("a time after the last record must start at the end")
	}
	for _, bad := range []string{"", "yesterday", "1x", "@", "@-1", "2026-13-01", "d", "1d1", "1d1w", "--1h", "NaNd", "999999999d"} {
		if _, err := ParsePosition(bad, now); err == nil {
			t.Errorf("ParsePosition(%q) succeeded", bad)
		}
	}
}
