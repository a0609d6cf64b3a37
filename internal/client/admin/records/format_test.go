package records

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestFormat(t *testing.T) {
	r := &kgo.Record{Topic: "t", Partition: 3, Offset: 42, Key: []byte("k"), Timestamp: time.UnixMilli(1700000000000).UTC(), LeaderEpoch: 7,
		Headers: []kgo.RecordHeader{{Key: "a", Value: []byte("1")}, {Key: "b"}}}
	f := func(pattern, want string) {
		t.Helper()
		format, err := ParseFormat(pattern)
		if err != nil {
			t.Fatal(err)
		}
		var b strings.Builder
		if err := NewWriter(&b, format.Append).Write([]*kgo.Record{r}); err != nil || b.String() != want {
			t.Errorf("format %q wrote %q, %v, want %q", pattern, b.String(), err, want)
		}
	}
	f(`%t-%p@%o\n`, "t-3@42\n")
	f(`%k=%v (%K/%S)\t%%\\`, "k= (1/-1)\t%\\")
	f(`%h %e`, "a=1,b=NULL 7")
	f(`%T %d`, "1700000000000 2023-11-14T22:13:20Z")
	for _, bad := range []string{"%", `\`, "%x", `\q`} {
		if _, err := ParseFormat(bad); err == nil {
			t.Errorf("ParseFormat(%q) succeeded", bad)
		}
	}
}

func TestFormatEscapesOnlyOnRequest(t *testing.T) {
	r := &kgo.Record{Key: []byte("\x1b[2J"), Value: []byte("é\r\n\xff"), Headers: []kgo.RecordHeader{{Key: "\a", Value: []byte("\u009b")}}}
	format, err := ParseFormat(`%k %v %h\0`)
	if err != nil {
		t.Fatal(err)
	}
	for escape, want := range map[bool]string{false: "\x1b[2J é\r\n\xff \a=\u009b\x00", true: `\x1b[2J é\r` + "\n" + `\xff \x07=\u009b` + "\x00"} {
		format.Escape = escape
		if string(format.Append(nil, r)) != want {
			t.Errorf("escape %v: got %q, want %q", escape, format.Append(nil, r), want)
		}
	}
}

func TestParseRate(t *testing.T) {
	for text, want := range map[string]Rate{"100": {100, false}, "0.5/s": {0.5, false}, "30/m": {0.5, false}, "10 MB": {1e7, true}, "1KiB/s": {1024, true}} {
		if got, err := ParseRate(text); got != want || err != nil {
			t.Errorf("%s: got %v, %v, want %v", text, got, err, want)
		}
	}
	for _, bad := range []string{"", "0", "-1", "10m", "NaN", "Inf", "5/d", "fast"} {
		if _, err := ParseRate(bad); err == nil {
			t.Errorf("ParseRate(%q) succeeded", bad)
		}
	}
}
