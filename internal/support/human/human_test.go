package human

import (
	"testing"
	"time"
)

func TestWords(t *testing.T) {
	f := func(got, want string) {
		t.Helper()
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	f(Bytes(0), "0 B")
	f(Bytes(1023), "1023 B")
	f(Bytes(1024), "1.0 KiB")
	f(Bytes(1536<<20), "1.5 GiB")
	f(Bytes(5<<50), "5.0 PiB")
	f(Duration(-1), "0s")
	f(Duration(1500*time.Microsecond), "2ms")
	f(Duration(90*time.Second), "1m30s")
	f(Duration(25*time.Hour+30*time.Minute), "1d1h")
	f(Ago(-time.Second), "in the future")
	f(Ago(90*time.Minute), "1h30m ago")
}

func TestPrintable(t *testing.T) {
	for text, want := range map[string]string{
		"plain é 日本 \ufffd": "plain é 日本 \ufffd",
		"a\x1b[2Jb\x7f":     `a\x1b[2Jb\x7f`,
		"a\r\n\tb":          `a\r\n\tb`,
		"\u009b\u202ex":     `\u009b\u202ex`,
		"\x9b\xff":          `\x9b\xff`,
	} {
		if got := Printable(text); got != want {
			t.Errorf("Printable(%q) = %s, want %s", text, got, want)
		}
	}
	if got, want := PrintableLines("a\r\n\tb\a"), "a\\r\n\tb\\x07"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestNearest(t *testing.T) {
	for word, want := range map[string]string{"helth": "health", "lsit": "list", "x": "", "rebalance": ""} {
		if got, _ := Nearest(word, []string{"health", "list", "y"}); got != want {
			t.Errorf("Nearest(%q) = %q, want %q", word, got, want)
		}
	}
}

func TestParseBytes(t *testing.T) {
	for text, want := range map[string]int64{
		"0": 0, "4096": 4096, "10e6": 10e6, "10MB": 10e6, "10 mb": 10e6, "2k": 2000, "1.5GiB": 3 << 29, "1Ki": 1024, "7B": 7,
		"": -1, "MB": -1, "-1": -1, "1.5": -1, "1iB": -1, "nan": -1, "inf": -1, "9e9TB": -1, "10 Mbit": -1,
	} {
		if got, err := ParseBytes(text); (err != nil) != (want < 0) || err == nil && got != want {
			t.Errorf("ParseBytes(%q) = %d, %v, want %d", text, got, err, want)
		}
	}
}
