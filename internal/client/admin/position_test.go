package admin

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/topic"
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

func TestPositionKnowsTheZone(t *testing.T) {
	now := time.Date(2027, 1, 9, 8, 0, 0, 0, time.FixedZone("JST", 9*3600))
	for text, want := range map[string]string{
		"2027-01-08 3:00":                      "2027-01-08T03:00:00+09:00",
		"2027-01-08 03:00:00,250":              "2027-01-08T03:00:00.25+09:00",
		"2027-01-07 9:20[Europe/Berlin]":       "2027-01-07T09:20:00+01:00",
		"2027-01-07 9:20 UTC [Europe/Berlin]":  "2027-01-07T09:20:00Z",
		"2027-01-07 9:20+02:00[Etc/Unknown]":   "2027-01-07T09:20:00+02:00",
		"2027-01-07 9:20[Etc/Unknown]":         `unknown time zone "Etc/Unknown"`,
		"2027-01-07 9:20[Local]":               `unknown time zone "Local"`,
		"2026-10-25 2:30[Europe/Berlin]":       "2026-10-25 02:30:00 occurs twice",
		"2027-01-07 9:20[Europe/Berlin":        "invalid position",
		"2027-01-07 9:20 pm[America/St_Johns]": "invalid position",
	} {
		p, err := ParsePosition(text, now)
		got := p.Resolved()
		if err != nil {
			got = err.Error()
		}
		if !strings.HasPrefix(got, want) {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}

func TestTimeIsNotTakenAsOffset(t *testing.T) {
	now := time.Date(2026, 11, 30, 8, 0, 0, 0, time.UTC)
	meant := now.Truncate(24 * time.Hour)
	advice := fmt.Sprint("@", meant.UnixMilli())
	for _, n := range []int64{meant.Unix(), meant.UnixMilli(), meant.UnixMicro(), meant.UnixNano(), 20261130} {
		if err := OffsetPosition(n).Check([]LogRange{{End: 100}}, now); !strings.Contains(fmt.Sprint(err), advice) {
			t.Errorf("offset %d: got %v, want the advice %s", n, err, advice)
		}
		if err := OffsetPosition(n).Check([]LogRange{{End: 100}, {End: n}}, now); err != nil {
			t.Errorf("offset %d in a log that has it: %v", n, err)
		}
		_, err := ParsePosition(fmt.Sprint("@", n), now)
		if isMillis := n == meant.UnixMilli(); isMillis != (err == nil) || !isMillis && !strings.Contains(err.Error(), advice) {
			t.Errorf("@%d: got %v", n, err)
		}
	}
	for _, n := range []int64{101, 999_999_999, 1_000_000_000, 9_999_999_999, 1<<63 - 1} {
		if err := OffsetPosition(n).Check([]LogRange{{End: 100}}, now); err != nil {
			t.Errorf("offset %d: %v", n, err)
		}
	}
}

func TestStartWarning(t *testing.T) {
	now := time.Date(2026, 11, 30, 8, 0, 0, 0, time.UTC)
	logs := []LogRange{{topic.Partition{Topic: "t"}, 10, 20, -1}, {topic.Partition{Topic: "t", Partition: 1}, 0, 30, 25}}
	for text, want := range map[string]string{
		"0": "", "10": "", "20": "", "-999": "", "1h": "", "2026-11-30T08:00:30Z": "",
		"5":          "offset 5 has been deleted from t-0, so reading starts at its log start offset, 10",
		"31":         "offset 31 is past the end of t-0, so reading starts at its end, 20; the offset is also outside 1 other partition",
		"2026-12-01": "2026-12-01T00:00:00Z is in the future, so it stands for the log end in 1 partition; check the date and the time zone",
	} {
		p, err := ParsePosition(text, now)
		if got := p.StartWarning(logs, now); err != nil || got != want {
			t.Errorf("%s: got %q and %v, want %q", text, got, err, want)
		}
	}
}
