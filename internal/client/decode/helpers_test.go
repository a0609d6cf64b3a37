package decode

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/typed"
)

func openFiles(t testing.TB, files ...string) *Catalog {
	t.Helper()
	c, err := Open(Sources{Files: files})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// writeFiles writes pairs of a relative path and contents, and returns their folder.
func writeFiles(t testing.TB, pairs ...string) string {
	t.Helper()
	dir := t.TempDir()
	for i := 0; i < len(pairs); i += 2 {
		path := filepath.Join(dir, pairs[i])
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(pairs[i+1]), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func readFile(t testing.TB, path string) string {
	t.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

// decodeAs decodes a value of an ordinary topic, and checks the invariants of the result.
func decodeAs(t testing.TB, c *Catalog, format string, data []byte) Result {
	t.Helper()
	d, err := c.Decoder("", format)
	if err != nil {
		t.Fatal(err)
	}
	return checked(t, data, decodeValue(d, "orders", nil, data))
}

func decodeKey(d *Decoder, topic string, key []byte) Result {
	return d.Decode(context.Background(), new(typed.Builder), &kgo.Record{Topic: topic, Key: key}, Key)
}

func decodeValue(d *Decoder, topic string, key, value []byte) Result {
	return d.Decode(context.Background(), new(typed.Builder), &kgo.Record{Topic: topic, Key: key, Value: value}, Value)
}

// plainJSON returns the plain form, or nil for null, text and bytes.
func plainJSON(r Result) []byte {
	if !r.Structured() {
		return nil
	}
	return r.Value.AppendJSON(nil, typed.Plain)
}

// checked fails the test if v breaks a guarantee in the comments of Result or of package typed.
func checked(t testing.TB, input []byte, v Result) Result {
	t.Helper()
	switch kind, data := v.Value.Kind(), v.Value.Data(); v.Format {
	case "null":
		if input != nil || kind != typed.Null {
			t.Fatalf("%.100q is shown as null", input)
		}
	case "bytes":
		if !bytes.Equal(data, input) || kind != typed.Bytes {
			t.Fatalf("%.100q is not returned unchanged", input)
		}
	case "text":
		if !bytes.Equal(data, input) || !utf8.Valid(data) || kind != typed.Text {
			t.Fatalf("%.100q is shown as the text %.100q", input, data)
		}
	default:
		// A branch adds a level to the readable form.
		for form, depthMax := range map[typed.Form]int{typed.Plain: typed.MaxDepth, typed.Readable: typed.MaxDepth + 1} {
			if text := v.Value.AppendJSON(nil, form); !json.Valid(text) || !utf8.Valid(text) || nesting(text) > depthMax {
				t.Fatalf("%.100q is shown as the invalid JSON %.200q", input, text)
			}
		}
	}
	if v.Error != "" && v.Format != "bytes" {
		t.Fatalf("format %s with the error %s", v.Format, v.Error)
	}
	return v
}

func wantReadable(t testing.TB, v Result, want string) {
	t.Helper()
	if got := v.Value.AppendJSON(nil, typed.Readable); string(got) != want {
		t.Errorf("got %s %.500s, error %q\nwant %.500s", v.Format, got, v.Error, want)
	}
}

// nesting returns the depth of valid JSON.
func nesting(data []byte) (deepest int) {
	depth, inString := 0, false
	for i := 0; i < len(data); i++ {
		switch c := data[i]; {
		case c == '\\':
			i++
		case c == '"':
			inString = !inString
		case inString:
		case c == '[' || c == '{':
			depth++
			deepest = max(deepest, depth)
		case c == ']' || c == '}':
			depth--
		}
	}
	return deepest
}

func wantJSON(t testing.TB, v Result, want string) {
	t.Helper()
	if string(plainJSON(v)) != want {
		t.Errorf("got %s %.500s, error %q\nwant %.500s", v.Format, plainJSON(v), v.Error, want)
	}
}

func wantFailure(t testing.TB, v Result, want string) {
	t.Helper()
	if !strings.Contains(v.Error, want) {
		t.Errorf("got %s %.200s, error %q; want an error with %q", v.Format, plainJSON(v), v.Error, want)
	}
}

// zigzag encodes numbers as Avro and the message indexes do, and strings with their length.
func zigzag(values ...any) (data []byte) {
	for _, v := range values {
		switch v := v.(type) {
		case int:
			data = binary.AppendVarint(data, int64(v))
		case int64:
			data = binary.AppendVarint(data, v)
		case string:
			data = append(binary.AppendVarint(data, int64(len(v))), v...)
		case []byte:
			data = append(data, v...)
		}
	}
	return data
}

// framed adds the magic byte and a schema ID.
func framed(id int, parts ...[]byte) []byte {
	return append(binary.BigEndian.AppendUint32([]byte{0}, uint32(id)), bytes.Join(parts, nil)...)
}
