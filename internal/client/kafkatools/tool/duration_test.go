package tool

import "testing"

func TestDurationMillis(t *testing.T) {
	for text, want := range map[string]int64{"PT15M": 900_000, "p1dt1h": 90_000_000, "PT0,25S": 250, "-PT1M-10S": -50_000} {
		if got, err := DurationMillis(text); got != want || err != nil {
			t.Errorf("%s: got %d, %v; want %d", text, got, err, want)
		}
	}
	for _, text := range []string{"", "P", "PT", "P1DT", "1h", "P1Y", "P999999999999999D"} {
		if got, err := DurationMillis(text); err == nil {
			t.Errorf("%s: got %d, want an error", text, got)
		}
	}
}
