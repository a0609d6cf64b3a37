package source

import "testing"

func TestTranslate(t *testing.T) {
	for _, c := range [][3]string{
		{"delete.retention.ms", "-1", "3153600000000"},
		{"delete.retention.ms", "0", "0"},
		{"segment.ms", "0", "3153600000000"},
		{"retention.ms", "9223372036854775807", "9223372036854775807"},
		{"retention.ms", "-2", "-1"},
		{"retention.bytes", "18446744073709551615", "-1"},
		{"segment.bytes", "4294967296", "2147483647"},
		{"segment.bytes", "100", "1048576"},
		{"max.message.bytes", "100", "100"},
		{"min.cleanable.dirty.ratio", "0.2", "0.2"},
		{"cleanup.policy", "Compact", "compact"},
	} {
		if got := translate(c[0], c[1]); got != c[2] {
			t.Errorf("%s=%s: got %s, want %s", c[0], c[1], got, c[2])
		}
	}
}
