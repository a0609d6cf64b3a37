package decode

import (
	"bytes"
	"fmt"
	"math"
	"math/big"
	"runtime"
	"strings"
	"testing"

	library "github.com/twmb/avro"

	"github.com/gregor-kafka/gregor/internal/client/typed"
	"github.com/gregor-kafka/gregor/internal/schema/avro"
)

const avroOrderJSON = `{"id":9223372036854775807,"customer":{"name":"Zoë","lastOrder":null},"state":"PAID",` +
	`"total":184467440737095516.17,"note":"a\"b","tags":["x","y"],"weights":{"w":"NaN"}}`

func avroOrder() []byte {
	return zigzag(int64(math.MaxInt64), "Zoë", 0, 1, "\x01\x00\x00\x00\x00\x00\x00\x00\x01", 1, `a"b`,
		1, "x", -1, 2, "y", 0, 1, "w", []byte{0, 0, 0, 0, 0, 0, 0xf8, 0x7f}, 0)
}

func compileAvro(schema string) (*avro.Type, string, error) {
	text, err := avro.ParseText("test.avsc", schema)
	if err != nil {
		return nil, "", err
	}
	t, err := linkAvro(text, nil)
	if err != nil {
		return nil, "", err
	}
	return t, t.Definition(), nil
}

func decodeAvro(t *testing.T, schema string, data []byte) Result {
	t.Helper()
	compiled, _, err := compileAvro(schema)
	if err != nil {
		t.Fatal(err)
	}
	return checked(t, data, avroFile{compiled, "test"}.decode(new(typed.Builder), data))
}

func TestAvroFromFilesThatReferToEachOther(t *testing.T) {
	c := openFiles(t, "testdata/avro")
	v := decodeAs(t, c, "avro:shop.Order", avroOrder())
	wantJSON(t, v, avroOrderJSON)
	withHeader := decodeAs(t, c, "avro:shop.Order", framed(7, avroOrder()))
	wantJSON(t, withHeader, avroOrderJSON)
	if v.Format != "avro" || v.Schema != "shop.Order" || withHeader.Schema != "shop.Order (ID 7)" {
		t.Errorf("format %q, schemas %q and %q", v.Format, v.Schema, withHeader.Schema)
	}
	wantJSON(t, decodeAs(t, c, "avro:shop.Customer", zigzag("A", 1, avroOrder())), `{"name":"A","lastOrder":`+avroOrderJSON+`}`)
	for n := range avroOrder() {
		wantFailure(t, decodeAs(t, c, "avro:shop.Order", avroOrder()[:n]), "cannot decode as avro shop.Order")
	}
	wantFailure(t, decodeAs(t, c, "avro:shop.Order", append(avroOrder(), 0)), "1 unexpected bytes")
}

// The values are encoded by the Avro library.
func TestAvroTypes(t *testing.T) {
	const decimal = `{"type":"bytes","logicalType":"decimal","precision":30,"scale":3}`
	for _, c := range []struct {
		schema string
		value  any
		want   string
	}{
		{`"boolean"`, true, "true"},
		{`"int"`, int32(math.MinInt32), "-2147483648"},
		{`"long"`, int64(1<<53 + 1), "9007199254740993"},
		{`"long"`, int64(math.MinInt64), "-9223372036854775808"},
		{`"float"`, float32(0.1), "0.1"},
		{`"double"`, math.Inf(-1), `"-Infinity"`},
		{`"bytes"`, []byte{0xff, 0}, `"/wA="`},
		{`{"type":"string","avro.java.string":"String"}`, "<\n>", `"<\n>"`},
		{`{"type":"long","logicalType":"timestamp-nanos"}`, int64(1700000000123456789), "1700000000123456789"},
		{decimal, big.NewRat(-1, 200), "-0.005"},
		{decimal, big.NewRat(0, 1), "0.000"},
		{decimal, big.NewRat(-128, 1000), "-0.128"},
		{decimal, big.NewRat(math.MinInt64, 1), "-9223372036854775808.000"},
		{`{"type":"fixed","name":"D","size":4,"logicalType":"decimal","precision":9}`, big.NewRat(-5, 1), "-5"},
		{`{"type":"fixed","name":"U","size":16,"logicalType":"uuid"}`, [16]byte{15: 1}, `"00000000-0000-0000-0000-000000000001"`},
		{`{"type":"array","items":"null"}`, []any{nil, nil}, "[null,null]"},
		{`{"type":"map","values":["null","long"]}`, map[string]any{"{": int64(1)}, `{"{":1}`},
		{`{"type":"error","name":"E","fields":[]}`, map[string]any{}, "{}"},
		{`{"type":"record","name":"a.R","fields":[
			{"name":"x","type":{"type":"enum","name":"E","namespace":"","symbols":["A"]}},{"name":"y","type":"E"},
			{"name":"z","type":{"type":"enum","name":"b.E","symbols":["B"]}},{"name":"w","type":{"type":"b.E"}}]}`,
			map[string]any{"x": "A", "y": "A", "z": "B", "w": "B"}, `{"x":"A","y":"A","z":"B","w":"B"}`},
	} {
		data, err := library.MustParse(c.schema).Encode(c.value)
		if err != nil {
			t.Fatal(c.schema, err)
		}
		wantJSON(t, decodeAvro(t, c.schema, append([]byte{}, data...)), c.want)
	}
}

func TestAvroSchemasThatJavaAccepts(t *testing.T) {
	const schema = `/* License: "x" */ {"type":"record","name":"R", // comment
		"doc":"http://example.com/*", "fields":[{"name":"größe","type":"int","default":null}]}`
	wantJSON(t, decodeAvro(t, schema, zigzag(1)), `{"größe":1}`)
}

// Other libraries and older registries accept these, so records may have been written with them.
func TestAvroSchemasThatJavaRejects(t *testing.T) {
	for _, fields := range []string{
		`{"name":"a-b","type":{"type":{"type":"int"}}}`,
		`{"name":"a-b","type":{"type":["int"]}},{"name":"c","type":"null"}`,
		`{"name":"a-b","type":"int","order":"up","aliases":"x","doc":1}`,
	} {
		data, want := zigzag(1), `{"a-b":1}`
		if strings.Contains(fields, `["int"]`) {
			data, want = zigzag(0, 1), `{"a-b":1,"c":null}`
		}
		wantJSON(t, decodeAvro(t, `{"type":"record","name":"1.R","aliases":7,"fields":[`+fields+`]}`, data), want)
	}
	wantJSON(t, decodeAvro(t, `{"type":"fixed","name":"F","size":"1"}`, []byte("a")), `"YQ=="`)
}

func TestAvroDefinitionsAcrossFiles(t *testing.T) {
	const user = `{"type":"record","name":"a.R","fields":[{"name":"s","type":"S"},{"name":"e","type":"E"}]}`
	const inner = `{"type":"enum","name":"a.E","doc":"%s","symbols":["%s"]}`
	c := openFiles(t, writeFiles(t,
		"user.avsc", user,
		"one.avsc", fmt.Sprintf(inner, "one", "A"),
		"two.avsc", fmt.Sprintf(inner, "differs only in its doc", "A"),
		"null-namespace.avsc", `[{"type":"fixed","name":"S","size":1},{"type":"enum","name":"E","symbols":["B"]}]`))
	wantJSON(t, decodeAs(t, c, "avro:a.R", zigzag([]byte("a"), 0)), `{"s":"YQ==","e":"A"}`)
}

// Y is ambiguous for the first file, but the file that supplies X has its own.
func TestAvroPrefersDefinitionsOfTheUsingFile(t *testing.T) {
	c := openFiles(t, writeFiles(t,
		"a.avsc", `{"type":"record","name":"R","fields":[{"name":"x","type":"X"},{"name":"y","type":"Y"}]}`,
		"b.avsc", `[{"type":"enum","name":"Y","symbols":["B"]},{"type":"record","name":"X","fields":[{"name":"y","type":"Y"}]}]`,
		"c.avsc", `{"type":"enum","name":"Y","symbols":["C"]}`))
	wantJSON(t, decodeAs(t, c, "avro:R", zigzag(0, 0)), `{"x":{"y":"B"},"y":"B"}`)
}

// The registry would reject this schema as too deep.
func TestDeepAvroSchema(t *testing.T) {
	schema := `"int"`
	for i := range 450 {
		schema = fmt.Sprintf(`{"type":"record","name":"R%d","fields":[{"name":"a","type":["null",%s]}]}`, i, schema)
	}
	wantJSON(t, decodeAvro(t, schema, zigzag(1, 0)), `{"a":{"a":null}}`)
}

// allocated returns the bytes that f allocates.
func allocated(f func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

func TestHostileAvro(t *testing.T) {
	const (
		list  = `{"type":"record","name":"L","fields":[{"name":"next","type":["null","L"]}]}`
		nulls = `{"type":"array","items":"null"}`
	)
	doubling := `{"type":"record","name":"R0","fields":[]}`
	for i := 1; i <= 60; i++ {
		doubling = fmt.Sprintf(`{"type":"record","name":"R%d","fields":[{"name":"a","type":%s},{"name":"b","type":"R%d"}]}`, i, doubling, i-1)
	}
	for _, c := range []struct {
		schema string
		data   []byte
		want   string
	}{
		{list, append(bytes.Repeat([]byte{2}, 10_000), 0), "nested more than"},
		{list, append(bytes.Repeat([]byte{2}, 1_000_000), 0), "nested more than"},
		{`{"type":"record","name":"L","fields":[{"name":"self","type":"L"}]}`, []byte{}, "nested more than"},
		{doubling, []byte{}, "larger than 262144 bytes"},
		{nulls, zigzag(int64(math.MaxInt64), 0), "too many"},
		{nulls, zigzag(int64(math.MinInt64), 0, 0), "too many"},
		{nulls, zigzag(200_000, 0), "larger than"},
		{`{"type":"array","items":` + nulls + `}`, zigzag(2<<20, bytes.Repeat(zigzag(1<<20, 0), 2<<20), 0), "more than 2097152 values"},
		{`"string"`, zigzag(strings.Repeat("a", 33<<20)), "larger than 33554432 bytes"},
		{`"string"`, zigzag("\xff"), "not valid UTF-8"},
		{`"bytes"`, zigzag(int64(math.MaxInt64)), "ends inside a value"},
		{`"bytes"`, zigzag(-1), "negative length"},
		{`"long"`, bytes.Repeat([]byte{0xff}, 11), "more than 64 bits"},
		{`"int"`, zigzag(int64(1 << 31)), "out of range"},
		{`"boolean"`, []byte{2}, "invalid boolean"},
		{`["null","int"]`, zigzag(2), "union index 2"},
		{`{"type":"enum","name":"E","symbols":["A"]}`, zigzag(-1), "enum index -1"},
		{`{"type":"bytes","logicalType":"decimal","precision":9}`, zigzag(strings.Repeat("\x7f", 10<<20)), "a decimal has"},
	} {
		// The slices for 64 MiB of values and 32 MiB of text allocate a multiple of that while they grow.
		if n := allocated(func() { wantFailure(t, decodeAvro(t, c.schema, c.data), c.want) }); n > 256<<20 {
			t.Errorf("%.60s: allocated %d bytes", c.schema, n)
		}
	}
	large := strings.Repeat("a", 10<<20)
	wantJSON(t, decodeAvro(t, `"string"`, zigzag(large)), `"`+large+`"`)
}

// Any schema and data give valid JSON or an error, and the Avro library finds the end of a value at the same byte.
func FuzzAvro(f *testing.F) {
	_, order, err := compileAvro("[" + readFile(f, "testdata/avro/order.avsc") + "," + readFile(f, "testdata/avro/customer.avsc") + "]")
	if err != nil {
		f.Fatal(err)
	}
	f.Add(order, zigzag(0, avroOrder()))
	f.Add(`{"type":"array","items":["null","float",{"type":"fixed","name":"F","size":2}]}`, zigzag(2, 0, 2, []byte("ab"), 0))
	f.Add(`/**/{"type":"map","values":"boolean"}//`, zigzag(1, "k", []byte{1}, 0))
	f.Fuzz(func(t *testing.T, schema string, data []byte) {
		compiled, linked, err := compileAvro(schema)
		if err != nil {
			return
		}
		result := checked(t, data, avroFile{compiled, ""}.decode(new(typed.Builder), data))
		// The library has a limit of its own on the length of arrays, and validates block sizes.
		if result.Error != "" || strings.Contains(linked, "items") || strings.Contains(linked, "values") {
			return
		}
		var v any
		if rest, err := library.MustParse(linked, library.WithLaxNames(nil)).Decode(data, &v); len(rest) > 0 {
			t.Fatalf("got %s, but the library leaves %d bytes: %v", plainJSON(result), len(rest), err)
		}
	})
}

func BenchmarkAvro(b *testing.B) {
	benchmarkValue(b, openFiles(b, "testdata/avro"), "avro:shop.Order", avroOrder())
}
