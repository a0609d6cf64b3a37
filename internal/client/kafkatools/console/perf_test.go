package console

import (
	"testing"
	"time"
)

func TestDateFormat(t *testing.T) {
	at := time.Date(2031, time.March, 4, 15, 6, 7, 8e6, time.FixedZone("CET", 3600))
	for pattern, want := range map[string]string{
		"yyyy-MM-dd HH:mm:ss:SSS":    "2031-03-04 15:06:07:008",
		"yyyy-MM-dd'T'HH:mm:ss.SXXX": "2031-03-04T15:06:07.8+01:00",
		"EEE, d MMMM ''yy D z Z":     "Tue, 4 March '31 63 CET +0100",
		"h 'o''clock' a":             "3 o'clock PM",
		"q":                          "java.lang.IllegalArgumentException: Illegal pattern character 'q'",
		"'open":                      "java.lang.IllegalArgumentException: Unterminated quote",
		"ww":                         "--date-format with ww is not supported by gregor: use the letters y, M, d, D, E, a, H, h, m, s, S, z, Z and X",
	} {
		f, err := parseDateFormat(pattern)
		got := f.format(at)
		if err != nil {
			got = err.Error()
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", pattern, got, want)
		}
	}
}
