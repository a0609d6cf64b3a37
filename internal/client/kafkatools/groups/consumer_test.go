package groups

import (
	"testing"
)

func TestParseDatetime(t *testing.T) {
	for text, want := range map[string]int64{
		"1970-01-01T00:00:01.500": 1500, "1970-01-01T00:00:01.5Z": 1005, "1970-01-01T02:00:00.000+01": 3_600_000,
		"1970-01-01T00:00:00.000-00:30": 1_800_000, "1970-01-01T00:00:00": -1, "1970-02-30T00:00:00.000": -1, "1970-01-01": -1,
	} {
		if got, err := parseDatetime(text); (err != nil) != (want < 0) || err == nil && got != want {
			t.Errorf("%s: got %d, %v; want %d", text, got, err, want)
		}
	}
}
