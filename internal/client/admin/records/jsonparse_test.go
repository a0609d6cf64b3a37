package records

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestUnlabeledBase64CausesOneWarning(t *testing.T) {
	f := func(form InputForm, line, value string, want int) {
		t.Helper()
		warnings := 0
		p := Parser{Input: form, Notify: func(text string) { warnings += strings.Count(text, "as base64") }}
		for r, err := range p.Records(strings.NewReader(line + "\n" + line)) {
			if err != nil || string(r.Value) != value {
				t.Errorf("%s: got %+v, %v, want the value %q", line, r, err, value)
			}
		}
		if warnings != want {
			t.Errorf("%s: got %d warnings, want %d", line, warnings, want)
		}
	}
	const decoded = "\xb5\xeb\x2d"
	f(Base64JSON, `{"key":"user","value":"test"}`, decoded, 1)
	f(Base64JSON, `{"key":"user","value":"a","valueEncoding":"text"}`, "a", 1)
	for _, headers := range []string{`{"h":"paid"}`, `[["h","paid"]]`, `[{"key":"h","value":"paid"}]`} {
		f(Base64JSON, `{"value":null,"headers":`+headers+`}`, "", 1)
	}
	f(Base64JSON, `{"key":"","value":"test","valueEncoding":"base64"}`, decoded, 0)
	f(JSON, `{"value":"test"}`, "test", 0)
	for _, value := range [][]byte{nil, []byte(decoded)} {
		r := &kgo.Record{Timestamp: time.UnixMilli(1), Value: value, Headers: []kgo.RecordHeader{{Key: "name", Value: []byte("v")}}}
		f(Base64JSON, string(AppendBase64JSON(nil, r)), string(value), 0)
		f(Base64JSON, string(AppendJSON(nil, r)), string(value), 0)
	}
}
