package render

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.yaml.in/yaml/v3"
	"pgregory.net/rapid"

	"github.com/gregor-kafka/gregor/internal/support/human"
)

// Every format gives a reader the same strings, and sends no control character to a terminal.
func TestFormatsKeepText(t *testing.T) {
	text := rapid.OneOf(rapid.String(), rapid.SampledFrom([]string{"", "on", "null", "1e3", "1:30", "a: b", "a #b", "a\n", "\u009b", "x\u202e", "\x7f", "~"}))
	rapid.Check(t, func(t *rapid.T) {
		want := rapid.SliceOfN(rapid.MapOf(text, text), 0, 3).Draw(t, "result")
		var jsonLines strings.Builder
		if err := Write(&jsonLines, JSONLines, want, nil); err != nil {
			t.Fatal(err)
		}
		for format, decode := range map[Format]func([]byte, any) error{JSON: json.Unmarshal, YAML: yaml.Unmarshal} {
			var whole, streamed strings.Builder
			if err := Write(&whole, format, want, nil); err != nil {
				t.Fatal(err)
			}
			s, cut := NewStream(&streamed, format), rapid.IntRange(0, jsonLines.Len()).Draw(t, "cut")
			s.Write([]byte(jsonLines.String()[:cut]))
			s.Write([]byte(jsonLines.String()[cut:]))
			if err := s.Close(); err != nil {
				t.Fatal(err)
			}
			for _, out := range []string{whole.String(), streamed.String()} {
				var got []map[string]string
				if err := decode([]byte(out), &got); err != nil || !cmp.Equal(got, want) || human.PrintableLines(out) != out {
					t.Fatalf("%v: got %q (%v) from %q, want %q", format, got, err, out, want)
				}
			}
		}
	})
}

func TestYAML(t *testing.T) {
	var b strings.Builder
	result := struct {
		Z    int64    `json:"z"`
		A    []string `json:"a"`
		None *int     `json:"none"`
	}{1 << 62, []string{"plain", "off", "12", "1:30"}, nil}
	if err := Write(&b, YAML, result, nil); err != nil {
		t.Fatal(err)
	}
	wantText(t, b.String(), "z: 4611686018427387904", "a:", "  - plain", `  - "off"`, `  - "12"`, `  - "1:30"`, "none: null")
}
