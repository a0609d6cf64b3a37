package console

import (
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"html"
	"math"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"google.golang.org/protobuf/encoding/protowire"
	"pgregory.net/rapid"

	"github.com/gregor-kafka/gregor/internal/client/decode"
	"github.com/gregor-kafka/gregor/internal/client/filter"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

const (
	findAvroSchema = `{"type":"record","name":"R","fields":[{"name":"a","type":"string"},{"name":"b","type":{"type":"long","logicalType":"timestamp-micros"}},
		{"name":"c","type":["int","long",{"type":"record","name":"X","fields":[{"name":"n","type":"int"}]},{"type":"enum","name":"E","symbols":["A","B"]}]},
		{"name":"d","type":{"type":"bytes","logicalType":"decimal","precision":40,"scale":3}},{"name":"e","type":{"type":"map","values":"bytes"}}]}`
	findProtoSchema = `syntax = "proto3"; import "google/protobuf/timestamp.proto";
		message M { string a = 1; google.protobuf.Timestamp b = 2; E c = 3; double d = 4; map<string, bytes> e = 5; enum E { A = 0; B = 1; } }`
)

// A recordGenerator draws data that is hard to show.
type recordGenerator struct{ *rapid.T }

func (g recordGenerator) pick(choices ...string) string {
	return rapid.SampledFrom(choices).Draw(g.T, "")
}
func (g recordGenerator) below(n int) int { return rapid.IntRange(0, n-1).Draw(g.T, "") }
func (g recordGenerator) bytes(low, high int) []byte {
	return append([]byte{}, rapid.SliceOfN(rapid.Byte(), low, high).Draw(g.T, "")...)
}

func (g recordGenerator) text() (s string) {
	for range g.below(6) {
		s += g.pick("a", "paid", " ", "  ", "ü", "😀", `"`, `\`, "/", "\n", "\t", "\r", "\x1b", "\x00", "\x7f", "\u202e", "\ufffd", "<", "&", ",", ": ", "{", "]", "1.10")
	}
	return s
}

// jsonString escapes what it must, and a random choice of the other characters.
func (g recordGenerator) jsonString() string {
	s := `"`
	for _, r := range g.text() {
		if r >= ' ' && r != '"' && r != '\\' && g.below(4) > 0 {
			s += string(r)
			continue
		}
		for _, unit := range utf16.AppendRune(nil, r) {
			s += fmt.Sprintf(`\u%04X`, unit)
		}
	}
	return s + `"`
}

func (g recordGenerator) json(depth int) string {
	space := func() string { return g.pick("", "", " ", " ", " ", "\n\t") }
	if depth == 0 || g.below(4) == 0 {
		return space() + g.pick(g.jsonString(), `"paid"`, "null", "true", "-1.50e+3", "15") + space()
	}
	brackets, children := g.pick("{}", "[]"), make([]string, g.below(4))
	for i := range children {
		children[i] = g.json(depth - 1)
		if brackets == "{}" {
			children[i] = space() + g.pick(`"a"`, `"b"`, g.jsonString()) + space() + ":" + children[i]
		}
	}
	return brackets[:1] + strings.Join(children, ",") + space() + brackets[1:]
}

func (g recordGenerator) connectEnvelope() []byte {
	return fmt.Appendf(nil, `{"schema":{"fields":[{"field":"a","name":"org.apache.kafka.connect.data.Decimal","parameters":{"scale":"2"}},`+
		`{"field":"b","name":"io.debezium.time.Date"}]},"payload":{"a":%q,"b":%d}}`, base64.StdEncoding.EncodeToString(g.bytes(1, 9)), g.below(30_000))
}

func (g recordGenerator) avro() []byte {
	sized := func(data []byte, s string) []byte { return append(binary.AppendVarint(data, int64(len(s))), s...) }
	data := binary.AppendVarint(sized(nil, g.text()), rapid.Int64().Draw(g.T, ""))
	data = sized(append(data, byte(2*g.below(4)), byte(2*g.below(2))), string(g.bytes(0, 10)))
	return append(sized(sized(append(data, 2), g.text()), string(g.bytes(0, 4))), 0)
}

func (g recordGenerator) protobuf() []byte {
	sized := func(data []byte, number protowire.Number, v []byte) []byte {
		return protowire.AppendBytes(protowire.AppendTag(data, number, protowire.BytesType), v)
	}
	data := sized(sized(nil, 1, []byte(g.text())), 2, protowire.AppendVarint([]byte{1 << 3}, uint64(g.below(math.MaxInt32))))
	data = append(append(data, 3<<3, byte(g.below(3)), 4<<3|1), g.bytes(8, 8)...)
	return sized(sized(data, 5, sized(sized(nil, 1, []byte(g.text())), 2, g.bytes(0, 4))), 9, g.bytes(0, 2))
}

// data returns a key or value, which usually fits the format.
func (g recordGenerator) data(format string) []byte {
	if format == "auto" || g.below(8) == 0 {
		format = g.pick("json", "json", "text", "bytes", "registry")
	}
	switch format {
	case "json":
		return []byte(g.pick(g.json(3), g.json(3), g.json(3), string(g.connectEnvelope())))
	case "text":
		return []byte(g.text())
	case "bytes":
		return g.bytes(0, 40)
	case "avro:R":
		return g.avro()
	case "protobuf:M":
		return g.protobuf()
	case "registry":
		id := g.below(3)
		return append([]byte{0, 0, 0, 0, byte(1 + id)}, [][]byte{g.avro(), append([]byte{0}, g.protobuf()...), []byte(g.json(2))}[id]...)
	}
	size := map[string]int{"int": 1, "int16": 2, "uint16": 2, "int32": 4, "uint32": 4, "float": 4, "int64": 8, "uint64": 8, "double": 8, "uuid": 16}[format]
	if size == 0 {
		g.Fatalf("the test has no data for the format %s", format)
	}
	return g.bytes(size, size)
}

func (g recordGenerator) record(keyFormat, valueFormat string) *kgo.Record {
	r := &kgo.Record{Topic: "t", Key: g.data(keyFormat), Value: g.data(valueFormat)}
	if valueFormat == "auto" && g.below(6) == 0 {
		r.Topic, r.Key = topic.ConsumerOffsets, (&kmsg.OffsetCommitKey{Version: 1, Group: g.text(), Topic: "t"}).AppendTo(nil)
		r.Value = (&kmsg.OffsetCommitValue{Version: 3, Metadata: g.text(), CommitTimestamp: int64(g.below(math.MaxInt32))}).AppendTo(nil)
	}
	for range g.below(3) {
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: g.pick("h", "h"+g.text()), Value: g.data("auto")})
	}
	return r
}

// findCatalog has every kind of format.
func findCatalog(t *testing.T) *decode.Catalog {
	registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_ = json.NewEncoder(w).Encode(map[string]map[string]string{
			"1": {"schema": findAvroSchema}, "2": {"schema": findProtoSchema, "schemaType": "PROTOBUF"}, "3": {"schema": "{}", "schemaType": "JSON"},
		}[strings.TrimPrefix(r.URL.Path, "/schemas/ids/")])
	}))
	t.Cleanup(registry.Close)
	dir := t.TempDir()
	for name, text := range map[string]string{"r.avsc": findAvroSchema, "m.proto": findProtoSchema} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	catalog, err := decode.Open(decode.Sources{Files: []string{dir}, RegistryURL: registry.URL})
	if err != nil {
		t.Fatal(err)
	}
	return catalog
}

var (
	rowLabels = regexp.MustCompile(`<i class="muted"[^>]*>[^<]*</i> ?|<span class="badge warn">[^<]*</span> `)
	rowData   = regexp.MustCompile(`(?s)<div class="mono">(.*?)</div>|<summary>(.*?)</summary>|<pre class="code"><code>(.*?)</code>|<dt>(.*?)</dt>|<dd>(.*?)</dd>`)
	hexLines  = regexp.MustCompile(`(?m)(?:^|<code>)[0-9a-f]{4}  ([0-9a-f ]{48})`)
)

// rowTexts returns the data in the HTML of a row: previews, cells, the opened key and value, and headers.
func rowTexts(row string) (texts []string) {
	row = rowLabels.ReplaceAllString(row, "")
	for _, m := range append(rowData.FindAllStringSubmatch(row, -1), hexLines.FindAllStringSubmatch(row, -1)...) {
		text := html.UnescapeString(markup.ReplaceAllString(strings.Join(m[1:], ""), ""))
		for part := range strings.SplitSeq(text, "…") {
			if strings.TrimSpace(part) != "" {
				texts = append(texts, part)
			}
		}
	}
	return texts
}

// A search is not plainly complete if it could not compare records, or has read them with a schema that may be wrong.
func TestMessagesReportDoubtfulDecoding(t *testing.T) {
	path := filepath.Join(t.TempDir(), "state.avsc")
	if err := os.WriteFile(path, []byte(`{"type":"record","name":"Job","fields":[{"name":"due","type":{"type":"int","logicalType":"date"}}]}`), 0o644); err != nil {
		t.Fatal(err)
	}
	withConsole(t, 1, "", func(f *fixture) {
		catalog, err := decode.Open(decode.Sources{Files: []string{path}})
		f.must(err)
		f.open(func(o *Options) { o.Schemas = catalog })
		f.createTopic("jobs", 1)
		const avro, warning = "topic=jobs&value-format=avro:Job", "the value may be wrong: it was read with a schema file"
		stream := messageLink(f.page("tail?q=1990&"+avro).body, messageEventsURL)
		f.produce(&kgo.Record{Topic: "jobs", Value: []byte{0, 0, 0, 0, 1, 2}})
		tail, _ := joinMessageEvents(f.messageEvents(stream, "", 3*time.Second))
		tail.shows(warning)
		f.page("messages?topic=jobs&filter=value.due>0").shows("Not complete 0 matches", "1 record not evaluated", "choose its format")
		f.page("messages?" + avro).shows(`schema not verified {"due":"1970-01-02"}`)
		f.page("messages?q=1990&"+avro).shows("0 matches in 1 record schema not verified", warning)
		f.page("messages?format=json&q=1990&" + avro).shows(`"warning": "jobs-0 offset 0: ` + warning)
	})
}

// Any text that the list shows for a record finds that record, in every format.
func TestShownTextFindsRecord(t *testing.T) {
	catalog, pages := findCatalog(t), new(renderer)
	fields, err := parseColumns("value.a, value.b, value.c, value.d, value.e, value[0], value.payload.a, key.group, headers.h")
	if err != nil {
		t.Fatal(err)
	}
	formats := catalog.Formats()
	formats = append(formats, "auto", "auto", "auto", "auto", "auto", "auto", "json", "avro:R", "protobuf:M")
	check := func(t *rapid.T) {
		g := recordGenerator{t}
		f := &messageForm{Key: formatChoice{Chosen: g.pick(formats...)}, Value: formatChoice{Chosen: g.pick(formats...)}, Fields: fields}
		if f.decoder, err = catalog.Decoder(f.Key.Chosen, f.Value.Chosen); err != nil {
			t.Fatal(err)
		}
		r := g.record(f.Key.Chosen, f.Value.Chosen)
		row, err := pages.render("messages", "message-rows", f.showRows(t.Context(), []*kgo.Record{r}))
		if err != nil {
			t.Fatal(err)
		}
		texts := rowTexts(string(row))
		if len(texts) == 0 && strings.TrimSpace(string(r.Value)) != "" {
			t.Fatalf("the row shows nothing: %s", row)
		}
		for _, text := range texts {
			runes := []rune(text)
			start := g.below(len(runes))
			part := string(runes[start : start+1+g.below(len(runes)-start)])
			for _, q := range []string{text, part} {
				selected, err := filter.New(q, "", f.decoder)
				if err != nil {
					t.Fatal(err)
				}
				if found, err := selected.Match(t.Context(), r); !found && strings.TrimSpace(q) != "" {
					t.Fatalf("%q of %q does not find the key %q (%s), the value %q (%s) or the headers %q: %v",
						q, text, r.Key, f.Key.Chosen, r.Value, f.Value.Chosen, r.Headers, err)
				}
			}
		}
	}
	rapid.Check(t, func(t *rapid.T) {
		for range 5 {
			check(t)
		}
	})
}
