package records

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestUnlabeledTextThatMayBeBase64IsRejected(t *testing.T) {
	f := func(form InputForm, line, want string) {
		t.Helper()
		if got := listing((&Parser{Input: form}).Records(strings.NewReader(line))); !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
	const decoded, ambiguous = "\xb5\xeb\x2d", "may be text or base64"
	for _, text := range []string{"test", "bill", "1200", "AAPL", "customer", "/api/v1/", "d41d8cd98f00b204e9800998ecf8427e"} {
		f(Base64JSON, `{"value":"`+text+`"}`, ambiguous)
	}
	f(Base64JSON, `{"key":"user","value":"a","valueEncoding":"text"}`, ambiguous)
	for _, headers := range []string{`{"h":"paid"}`, `[["h","paid"]]`, `[{"key":"h","value":"paid"}]`} {
		f(Base64JSON, `{"value":null,"headers":`+headers+`}`, ambiguous)
	}
	for text, data := range map[string]string{"/w==": "\xff", "b25l": "one", "eyJhIjoxMjN9": `{"a":123}`, "AAAAAAEC": "\x00\x00\x00\x00\x01\x02"} {
		f(Base64JSON, `{"value":"`+text+`"}`, "-=<"+data+">")
	}
	f(Base64JSON, `{"key":"","value":"test","valueEncoding":"base64"}`, "<>=<"+decoded+">")
	f(JSON, `{"value":"test"}`, "-=<test>")
	r := &kgo.Record{Timestamp: time.UnixMilli(1e9), Value: []byte(decoded), Headers: []kgo.RecordHeader{{Key: "h", Value: []byte(decoded)}}}
	f(Base64JSON, string(AppendBase64JSON(nil, r)), "-=<"+decoded+">,h:<"+decoded+">")
	f(Base64JSON, string(AppendJSON(nil, r)), "-=<"+decoded+">,h:<"+decoded+">")
}
