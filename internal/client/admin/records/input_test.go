package records

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kgo"
	"pgregory.net/rapid"

	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// listing describes each record as key=value and its headers, with - for null, and ends with any error.
func listing(records iter.Seq2[*kgo.Record, error]) string {
	show := func(data []byte) string {
		if data == nil {
			return "-"
		}
		return "<" + string(data) + ">"
	}
	var all []*kgo.Record // described at the end, to detect a buffer that is reused
	var parts, failure []string
	for r, err := range records {
		if err != nil {
			failure = append(failure, "error: "+err.Error())
		} else {
			all = append(all, r)
		}
	}
	for _, r := range all {
		text := show(r.Key) + "=" + show(r.Value)
		for _, h := range r.Headers {
			text += "," + h.Key + ":" + show(h.Value)
		}
		parts = append(parts, text)
	}
	return strings.Join(append(parts, failure...), " ")
}

func TestParseStream(t *testing.T) {
	f := func(p Parser, input, want string) {
		t.Helper()
		for _, in := range []io.Reader{strings.NewReader(input), iotest.OneByteReader(strings.NewReader(input))} {
			got := listing(p.Records(in))
			if got != want && !(strings.Contains(want, "error: ") && strings.HasPrefix(got, want)) {
				t.Errorf("%q:\n got %q\nwant %q", input, got, want)
			}
		}
	}
	f(Parser{}, "", "")
	f(Parser{KeySeparator: ":"}, "\ufeffk:1\n", "<k>=<1>")
	f(Parser{}, "\xff\xfea\x00\r\x00\n\x00", "-=<a>")
	f(Parser{}, "\xff\xfe\n", "error: input line 1: it starts with the byte order mark")
	f(Parser{Delimiter: "\n"}, "\ufeffa", "-=<\ufeffa>")
	f(Parser{}, "a\n\nb\r\n\xef\xbb\xbf\xff\x00\rc", "-=<a> -=<> -=<b> -=<\xef\xbb\xbf\xff\x00\rc>")
	f(Parser{Delimiter: "\n"}, "a\r\n", "-=<a\r>")
	f(Parser{Delimiter: "<>"}, "a<\n<>b><", "-=<a<\n> -=<b><>")
	f(Parser{Input: Whole, Key: []byte("k")}, "a\r\nb\n", "<k>=<a\r\nb\n>")
	f(Parser{Input: Whole}, "", "-=<>")
	f(Parser{KeySeparator: ":", NullMarker: "NULL", Headers: []kgo.RecordHeader{{Key: "h"}}}, "k:v:w\n:\nNULL:NULL", "<k>=<v:w>,h:- <>=<>,h:- -=-,h:-")
	f(Parser{KeySeparator: ":"}, "k:v\nx\nk:w", `<k>=<v> error: input line 2: no key separator ":" in "x"`)
	f(Parser{KeySeparator: ":", Tombstones: true}, "a:\n \nb:1\n\n", "<a>=- <b>=<1>")
	f(Parser{Tombstones: true}, "a\n\nb", "<a>=- <b>=-")

	text, encoded := Parser{Input: JSON}, Parser{Input: Base64JSON}
	f(text, `{"key":"user","value":"test"}`+"\r\n\r\n"+`{"key":7,"value":{"n": 12345678901234567890.0}}`, `<user>=<test> <7>=<{"n": 12345678901234567890.0}>`)
	f(text, "\xef\xbb\xbf"+`{"value":"\ud83d\ude00\\ud800","headers":{"a":"1","a":null}}`, `-=<😀\ud800>,a:<1>,a:-`)
	f(text, "{\n  \"value\": {\n    \"a\": 1\n  }\n}\n{\"value\":\"\"}", `-=<{"a":1}> -=<>`)
	f(text, "{\"key\":1,\n\"value\":[1,\n 2]}\r{\"value\":2}", `<1>=<[1,2]> -=<2>`)
	f(text, `[{"value":{"a": 1}}, {"value":2}]`+"\n[]\n[\n {\"value\": [\n 3]},\n {}\n]", `-=<{"a": 1}> -=<2> -=<[3]> error: input line 6, item 2 of the array: field "value"`)
	f(text, "[\n{\"value\":1},\n]\n{}", "error: input line 3: invalid JSON in the value that starts on line 1")
	f(text, `{"value":1,"timestamp":"1970-01-20T16:13:20Z"}`, `-=<1>`)
	f(text, `{"value":"a","valueEncoding":"json"}`, `-=<"a">`)
	f(encoded, `{"Key":"aw==","value":null,"headers":[["h","AP8="]]}`, "<k>=-,h:<\x00\xff>")
	f(encoded, `{"value":"AA==","control":{}}`, "")
	for _, p := range []Parser{text, encoded} {
		for input, want := range map[string]string{
			`{"id":1,"name":"Ann"}`:                  `unknown field "id"`,
			`{"key":"dXNlcg==","payload":"Qm9i"}`:    `unknown field "payload": rename it`,
			`{"key":"dXNlcg=="}`:                     `field "value" is missing`,
			`{}`:                                     `field "value" is missing`,
			`null`:                                   `want an object`,
			`[{"value":""}`:                          `invalid JSON record`,
			"{\"value\":\"caf\xe9\"}":                `the JSON is not in UTF-8`,
			`{"value":"","timestamp":1700000000}`:    `field "timestamp": 1700000000 seems to count seconds`,
			`{"value":""} x`:                         `invalid JSON record`,
			"{\n":                                    `invalid JSON record`,
			`{"value":"","value":null}`:              `field "value" appears twice`,
			`{"value":"*","valueEncoding":"base64"}`: `field "value": "*" is not base64`,
			`{"value":"","valueEncoding":"hex"}`:     `field "value": unknown encoding`,
			`{"value":"\ud800x","valueEncoding":"text"}`: `field "value": the string has half`,
			`{"value":"","headers":[["only name"]]}`:     `field "headers": want`,
			`{"value":"","headers":[{"key":"a"}]}`:       `field "headers": field "value" is missing`,
			`{"value":"","headers":[{"value":""}]}`:      `field "headers": the name`,
			`{"value":"","timestamp":1700000000000000}`:  `field "timestamp"`,
		} {
			f(p, "\n"+input, "error: input line 2: "+want)
		}
	}
	f(encoded, `{"value":"hello"}`, "error: input line 1: field \"value\": \"hello\" is not base64\nWith --json, keys and values are base64")
	f(text, string(AppendBase64JSON(nil, &kgo.Record{Value: []byte("a")})), `error: input line 1: the record has no "valueEncoding"`)
}

func TestLinesAcrossChunks(t *testing.T) {
	var input, want []string
	for _, n := range []int{chunkSize - 2, 0, 1, 3 * chunkSize, 5} {
		line := strings.Repeat(fmt.Sprint(len(input)), n)
		input, want = append(input, line), append(want, "-=<"+line+">")
	}
	if listing(new(Parser).Records(strings.NewReader(strings.Join(input, "\n")))) != strings.Join(want, " ") {
		t.Error("the records differ from the lines")
	}
}

func TestChunksAreReusedOnlyAfterAllRecords(t *testing.T) {
	const count, delay = 3000, 600
	line := func(i int) string { return fmt.Sprintf("%01000d", i) }
	var input strings.Builder
	for i := range count {
		input.WriteString(line(i) + "\n")
	}
	var list []*kgo.Record
	chunks := map[any]bool{}
	for r := range new(Parser).Records(strings.NewReader(input.String())) {
		list, chunks[r.Context] = append(list, r), true
		if i := len(list) - delay; i >= 0 {
			if string(list[i].Value) != line(i) {
				t.Fatalf("record %d was overwritten", i)
			}
			recycle(list[i])
		}
	}
	if len(list) != count || len(chunks) > 5 {
		t.Errorf("got %d records in %d chunks, want %d in at most 5", len(list), len(chunks), count)
	}
}

func writeInput(t *testing.T, content string) string {
	path := filepath.Join(t.TempDir(), "input")
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestFileGivesTheSameRecordsAsStandardInput(t *testing.T) {
	for content, want := range map[string]string{
		"é\nb\n":                            "-=<é> -=<b>",
		"\xef\xbb\xbfé\r\nb":                "-=<é> -=<b>",
		"\xff\xfe\xe9\x00\r\x00\n\x00b\x00": "-=<é> -=<b>",
		"5 \x80\ncafé \xff":                 "-=<5 \x80> -=<café \xff>",
		"a\x00\rb\n":                        "-=<a\x00\rb>",
	} {
		path := writeInput(t, content)
		if got := listing(new(Parser).Files([]string{path, "-"}, strings.NewReader(content))); got != want+" "+want {
			t.Errorf("%q: got %q, want %q twice", content, got, want)
		}
		if got := listing((&Parser{Input: Whole}).Files([]string{path}, nil)); got != "-=<"+content+">" {
			t.Errorf("%q as a whole: got %q", content, got)
		}
	}
}

func TestMalformedInputYieldsNoRecord(t *testing.T) {
	const good, bad = "a:1\n", "b:2\nc\n"
	redirected, err := os.Open(writeInput(t, bad))
	if err != nil {
		t.Fatal(err)
	}
	defer redirected.Close()
	f := func(stdin io.Reader, paths ...string) {
		t.Helper()
		got := listing((&Parser{KeySeparator: ":"}).Files(paths, stdin))
		if !strings.HasPrefix(got, "error: ") || !strings.Contains(got, "line 2: no key separator") {
			t.Errorf("%v: got %q", paths, got)
		}
	}
	f(strings.NewReader(good), "-", writeInput(t, good), writeInput(t, bad))
	f(strings.NewReader(bad), "-")
	f(redirected, "-")
}

func TestSlowPipeIsSentBeforeItEnds(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		in, out := io.Pipe()
		go io.WriteString(out, `{"value":1}`+"\n"+`{"val`)
		got := ""
		for r, err := range (&Parser{Input: JSON}).Files([]string{"-"}, in) {
			if err != nil {
				t.Fatal(err)
			}
			if got += string(r.Value); got == "1" {
				go func() { io.WriteString(out, `ue":2}`); out.Close() }()
			}
		}
		if got != "12" {
			t.Errorf("got the values %q", got)
		}
	})
}

func TestValuesForASchema(t *testing.T) {
	f := func(firstCharacters, input, want string) {
		t.Helper()
		p := Parser{EncodesValue: true, NullMarker: "NULL", Encode: func(r *kgo.Record) error {
			if r.Value != nil && (!json.Valid(r.Value) || !strings.Contains(firstCharacters, string(r.Value[:1]))) {
				return errors.New("no match")
			}
			return nil
		}}
		if got := listing(p.Records(strings.NewReader(input))); !strings.HasPrefix(got, want) || !strings.Contains(want, "error") && got != want {
			t.Errorf("%q:\n got %q\nwant %q", input, got, want)
		}
	}
	f("{", "{}\n\n{\n  \"a\": 1\n}\nNULL\n \n", `-=<{}> -=<{"a":1}> -=-`)
	f("{", "[{},\n{},\n7]", "-=<{}> -=<{}> error: input line 3, item 3 of the array: no match")
	f("[", "[{},{}]\n[]", "-=<[{},{}]> -=<[]>")
	f("[{1", "[1,1]\n[{}]", "-=<[1,1]> error: input line 2: the schema accepts both")
	f("07", "007", "error: input line 1: no match")
}

func TestJSONShowsDataReadably(t *testing.T) {
	deep := strings.Repeat("[", nestingMax+1) + strings.Repeat("]", nestingMax+1)
	for data, want := range map[string]string{
		"":                 `"","valueEncoding":"text"`,
		"é <b>":            `"é <b>","valueEncoding":"text"`,
		"null":             `"null","valueEncoding":"text"`,
		"\x1b\u009b\n":     `"\u001b\u009b\n","valueEncoding":"text"`,
		`{"a": 1.0e400}`:   `{"a": 1.0e400},"valueEncoding":"json"`,
		"{}\n":             `"{}\n","valueEncoding":"text"`,
		deep:               `"` + deep + `","valueEncoding":"text"`,
		"\x00\x00\x00\x2a": `"AAAAKg==","valueEncoding":"base64"`,
		"\xff":             `"/w==","valueEncoding":"base64"`,
	} {
		if got := string(AppendJSON(nil, &kgo.Record{Value: []byte(data)})); !strings.HasSuffix(got, `"key":null,"value":`+want+`,"headers":[]}`+"\n") {
			t.Errorf("%q: got %s, want %s", data, got, want)
		}
	}
}

// checkRoundTrip checks that each JSON form of a record is one safe line from which the record is restored.
func checkRoundTrip(t rapid.TB, r *kgo.Record) {
	check := func(encode Encoder, form InputForm) {
		line := encode(nil, r)
		if !json.Valid(line) || bytes.Count(line, []byte("\n")) != 1 || human.PrintableLines(string(line)) != string(line) {
			t.Fatalf("not one printable line of JSON: %q", line)
		}
		var got []any
		for back, err := range (&Parser{Input: form, KeepPartition: true}).Records(bytes.NewReader(line)) {
			if err != nil {
				t.Fatalf("%s: %v", line, err)
			}
			got = append(got, back.Key, back.Value, back.Headers, back.Timestamp, back.Partition)
		}
		if diff := cmp.Diff([]any{r.Key, r.Value, r.Headers, r.Timestamp, r.Partition}, got); diff != "" {
			t.Fatalf("%s (-want +got):\n%s", line, diff)
		}
	}
	check(AppendJSON, JSON)
	check(AppendJSON, Base64JSON)
	for i, h := range r.Headers { // the base64 form has only text for names
		r.Headers[i].Key = strings.ToValidUTF8(h.Key, "")
	}
	check(AppendBase64JSON, Base64JSON)
}

func TestJSONRoundTrip(t *testing.T) {
	tokens := rapid.SampledFrom([]string{"{", "}", "[", "]", `"a":`, ",", " ", "\t", "\n", "\r", "null", "true", `"\ud800"`, `"<\u00e9>"`, "\"\u2028\"",
		"123456789012345678901234567890", "-0.0", "1E400", "\ufeff", "\ufffd", "test", `\`, `"`})
	almostJSON := rapid.Map(rapid.SliceOfN(tokens, 0, 4), func(list []string) string { return strings.Join(list, "") })
	data := rapid.OneOf(rapid.Just[[]byte](nil), rapid.SliceOf(rapid.Byte()), rapid.Map(rapid.OneOf(rapid.String(), almostJSON,
		rapid.Map(almostJSON, func(s string) string { return "[" + s + "]" })), func(s string) []byte { return []byte(s) }))
	rapid.Check(t, func(t *rapid.T) {
		r := &kgo.Record{Key: data.Draw(t, "key"), Value: data.Draw(t, "value"), Partition: rapid.Int32Min(0).Draw(t, "partition"),
			Timestamp: time.UnixMilli(rapid.Int64Range(0, 1<<43).Draw(t, "timestamp"))}
		for range rapid.IntRange(0, 3).Draw(t, "headers") {
			r.Headers = append(r.Headers, kgo.RecordHeader{Key: string(data.Draw(t, "name")), Value: data.Draw(t, "header")})
		}
		checkRoundTrip(t, r)
	})
}

func FuzzJSON(f *testing.F) {
	f.Add([]byte(`{"key":"\ud83d\ude00", "value":[1e999],"headers":[{"key":"h","value":null}],"timestamp":-1}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		h := kgo.RecordHeader{Key: string(data), Value: data}
		checkRoundTrip(t, &kgo.Record{Key: data, Value: data, Headers: []kgo.RecordHeader{h, h}, Timestamp: time.UnixMilli(0)})
		for _, form := range []InputForm{JSON, Base64JSON} {
			listing((&Parser{Input: form}).Records(bytes.NewReader(data))) // must not panic
		}
	})
}
