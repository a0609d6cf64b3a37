package decode

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/typed"
)

func TestAuto(t *testing.T) {
	for data, want := range map[string]string{
		`{"id": 18446744073709551617, "x": 0.10}`: "json", "42": "json", ` "a" `: "json",
		"": "text", "007": "text", `{"a":1} {}`: "text", "NaN": "text", "Zoë": "text",
		"\xff": "bytes", "\"\xff\"": "bytes",
		"\x00\x00\x00\x00\x01{}": "text", // no registry is configured
	} {
		v := decodeAs(t, nil, "auto", []byte(data))
		if v.Format != want || v.Error != "" || want == "json" && string(v.Value.Source()) != data {
			t.Errorf("%q: got %+v, want %s", data, v, want)
		}
	}
	if v := decodeAs(t, nil, "int", nil); v.Format != "null" {
		t.Errorf("null: got %+v", v)
	}
}

func TestKeyAndValueHaveTheirOwnFormats(t *testing.T) {
	d, err := (*Catalog)(nil).Decoder("int", "text")
	if err != nil {
		t.Fatal(err)
	}
	wantJSON(t, decodeKey(d, "t", []byte("12")), "12594")
	if v := decodeValue(d, "t", nil, []byte("12")); v.Format != "text" || string(v.Value.Data()) != "12" {
		t.Errorf("got %+v", v)
	}
	wantJSON(t, decodeKey(nil, "t", []byte("12")), "12")
}

func TestUnknownFormats(t *testing.T) {
	c := openFiles(t, "testdata")
	for _, name := range c.Formats() {
		if _, err := c.Decoder(name, name); err != nil {
			t.Error(err)
		}
	}
	for name, want := range map[string]string{
		"avro:order": "use one of: avro:shop.Order, protobuf:shop.v1.Order",
		"yaml":       `unknown format "yaml"; use one of: auto, json,`,
		"registry":   "needs the URL of a schema registry",
	} {
		if _, err := c.Decoder("", name); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", name, err, want)
		}
	}
}

func TestFailuresGiveTheReason(t *testing.T) {
	for _, c := range [][3]string{
		{"json", `{"a":}`, `unexpected "}" at byte 5`},
		{"json", `[1,`, "unexpected end after 3 bytes"},
		{"json", "\"a\xff\"", "invalid UTF-8 at byte 2"},
		{"text", "ë\xc3", "invalid UTF-8 at byte 2"},
		{"int", "abc", "1, 2, 4 or 8 bytes, not 3"},
		{"int", "", "not 0"},
		{"uint64", "abcd", "a 64-bit integer has 8 bytes, not 4"},
		{"float", "12345678", "not 8"},
		{"double", "1234", "not 4"},
		{"uuid", "123e4567e-89b-12d3-a456-426614174000", "8-4-4-4-12"},
	} {
		wantFailure(t, decodeAs(t, nil, c[0], []byte(c[1])), c[2])
	}
}

func TestNumbersAreExact(t *testing.T) {
	for _, c := range [][3]string{
		{"int", "ff", "-1"},
		{"int", "0020000000000001", "9007199254740993"},
		{"int16", "8000", "-32768"},
		{"uint16", "8000", "32768"},
		{"int32", "fffffffe", "-2"},
		{"uint32", "fffffffe", "4294967294"},
		{"int64", "7fffffffffffffff", "9223372036854775807"},
		{"int64", "8000000000000000", "-9223372036854775808"},
		{"uint64", "ffffffffffffffff", "18446744073709551615"},
		{"float", "3dcccccd", "0.1"},
		{"float", "7fc00000", `"NaN"`},
		{"double", "7ff0000000000000", `"Infinity"`},
		{"double", "fff0000000000000", `"-Infinity"`},
		{"double", "8000000000000000", "-0"},
		{"double", "433fffffffffffff", "9007199254740991"},
		{"double", "43f0000000000000", "1.8446744073709552e+19"},
		{"uuid", "123e4567e89b12d3a456426614174000", `"123e4567-e89b-12d3-a456-426614174000"`},
		{"uuid", hex.EncodeToString([]byte("123E4567-E89B-12D3-A456-426614174000")), `"123e4567-e89b-12d3-a456-426614174000"`},
	} {
		data, _ := hex.DecodeString(c[1])
		wantJSON(t, decodeAs(t, nil, c[0], data), c[2])
	}
}

func nestedArrays(depth int) []byte {
	return []byte(strings.Repeat("[", depth) + strings.Repeat("]", depth))
}

func TestDeepJSON(t *testing.T) {
	wantJSON(t, decodeAs(t, nil, "auto", nestedArrays(typed.MaxDepth)), string(nestedArrays(typed.MaxDepth)))
	for _, depth := range []int{typed.MaxDepth + 1, 10_000, 1_000_000} {
		wantFailure(t, decodeAs(t, nil, "json", nestedArrays(depth)), "nested more than 200 levels")
		if v := decodeAs(t, nil, "auto", nestedArrays(depth)); v.Format != "text" {
			t.Errorf("%d levels: got %s, want text", depth, v.Format)
		}
	}
}

// sampleJSON returns about 1 KiB of typical JSON.
func sampleJSON() []byte {
	text := `{"id":9007199254740993,"customer":{"name":"Zoë \"Z\" Miller","vip":true},"items":[`
	for i := range 12 {
		text += fmt.Sprintf(`{"sku":"A-%06d","title":"Stainless steel bottle","quantity":%d,"price":19.90},`, i, i)
	}
	return []byte(text + `null]}`)
}

func TestJSONWithReusedBuilderDoesNotAllocate(t *testing.T) {
	r, d, b := &kgo.Record{Value: sampleJSON()}, &Decoder{}, new(typed.Builder)
	if n := testing.AllocsPerRun(10, func() { d.Decode(context.Background(), b, r, Value) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

// The parser accepts what encoding/json accepts, apart from invalid UTF-8 and the depth.
func FuzzJSON(f *testing.F) {
	f.Add(sampleJSON())
	f.Add(nestedArrays(typed.MaxDepth + 1))
	for _, s := range []string{
		"", " ", "-", "-0", "01", "1.", ".1", "1e", "1E+2", "1e+-2", "1.5e-3", "tru", "nulll", "[1,]", "[,]", "[1 2]", "[}", "{]", "[ ]", "{ }",
		`{"a" : 1 , "b":[ false ] }`, `{"a":1,}`, `{"a"}`, `{1:1}`, `"\u12aF"`, `"\u12g4"`, `"\u12`, `"\x"`, `"\`, "\"\n\"", "1\x00", "\ufeff1", "\"\xff\"",
	} {
		f.Add([]byte(s))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		want := json.Valid(data) && utf8.Valid(data) && nesting(data) <= typed.MaxDepth
		for _, format := range []string{"json", "auto"} {
			if v := decodeAs(t, nil, format, data); (v.Format == "json") != want {
				t.Fatalf("%s: %q gives %+v", format, data, v)
			}
		}
	})
}

func FuzzBuiltinFormats(f *testing.F) {
	for _, s := range []string{"", "\xff", "ab", "\x7f\xc0\x00\x00", "\xff\xf0\x00\x00\x00\x00\x00\x00", "123e4567-e89b-12d3-a456-426614174000"} {
		f.Add([]byte(s))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		for _, format := range (*Catalog)(nil).Formats() {
			decodeAs(t, nil, format, data)
		}
	})
}

func benchmarkValue(b *testing.B, c *Catalog, format string, data []byte) {
	d, err := c.Decoder("", format)
	if err != nil {
		b.Fatal(err)
	}
	b.SetBytes(int64(len(data)))
	b.ReportAllocs()
	for r, tree := (&kgo.Record{Value: data}), new(typed.Builder); b.Loop(); {
		if v := d.Decode(context.Background(), tree, r, Value); !v.Structured() {
			b.Fatal(v.Error)
		}
	}
}

func BenchmarkJSON(b *testing.B) { benchmarkValue(b, nil, "auto", sampleJSON()) }
