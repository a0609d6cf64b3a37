package formats

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/schema"
)

func mustCompile(t testing.TB, format schema.Type, text string, imports ...schema.Import) schema.Compiled {
	t.Helper()
	s, err := Compile(format, schema.Source{Text: text, Imports: imports})
	if err != nil {
		t.Fatalf("%.300s: %v", text, err)
	}
	return s
}

func compare(reader, writer schema.Compiled) *schema.Comparison {
	c := &schema.Comparison{Budget: schema.NewBudget(nil, schema.StepsMax)}
	reader.Compare(writer, c)
	return c
}

func typesOf(c *schema.Comparison) (types []string) {
	for _, i := range c.Found {
		types = append(types, i.Type)
	}
	return types
}

func TestRecordedVerdicts(t *testing.T) {
	text, err := os.ReadFile("testdata/compatibility.jsonl")
	if err != nil {
		t.Fatal(err)
	}
	pairs := 0
	for line := range strings.Lines(string(text)) {
		var p struct {
			Name, Old, New     string
			SchemaType         schema.Type
			BackwardCompatible bool
			ErrorTypes         []string
		}
		if err := json.Unmarshal([]byte(line), &p); err != nil {
			t.Fatal(err)
		}
		c := compare(mustCompile(t, p.SchemaType, p.New), mustCompile(t, p.SchemaType, p.Old))
		if got := typesOf(c); !slices.Equal(got, p.ErrorTypes) || len(got) == 0 != p.BackwardCompatible {
			t.Errorf("%s: got %v, want %v", p.Name, c.Found, p.ErrorTypes)
		}
		pairs++
	}
	if pairs < 46 {
		t.Errorf("compared only %d pairs", pairs)
	}
}

// verdicts returns a function that compares the first incompatibility of a backward change, as "TYPE at PATH".
func verdicts(t *testing.T, format schema.Type, wrap string) func(old, updated, want string) {
	return func(old, updated, want string) {
		t.Helper()
		c, got := compare(mustCompile(t, format, fmt.Sprintf(wrap, updated)), mustCompile(t, format, fmt.Sprintf(wrap, old))), ""
		if len(c.Found) > 0 {
			got = strings.TrimSuffix(c.Found[0].Type+" at "+c.Found[0].Path, " at ")
			if c.Found[0].Remedy == "" || strings.ContainsAny(c.Found[0].Problem, "%") {
				t.Errorf("%s -> %s: bad explanation %+v", old, updated, c.Found[0])
			}
		}
		if got != want || c.Err() != nil {
			t.Errorf("%s -> %s: got %q (%v, %v), want %q", old, updated, got, c.Found, c.Err(), want)
		}
	}
}

func TestAvroChanges(t *testing.T) {
	f := verdicts(t, schema.Avro, `{"type":"record","name":"R","fields":[%s]}`)
	inner := func(fields string) string {
		return `{"name":"a","type":["null",{"type":"record","name":"I","fields":[` + fields + `]}]}`
	}
	f(inner(``), inner(`{"name":"b","type":"int"}`), "READER_FIELD_MISSING_DEFAULT_VALUE at a.b")
	f(inner(`{"name":"b","type":"int"}`), inner(`{"name":"c","type":"long","aliases":["b"]}`), "")
	f(`{"name":"a","type":"int"}`, `{"name":"a","type":"int","aliases":["a"]}`, "NAME_MISMATCH at a")
	f(`{"name":"a","type":"int"},{"name":"b","type":"int"}`, `{"name":"a","type":"int","aliases":["b"]}`, "NAME_MISMATCH at a")
	f(`{"name":"a","type":["null","R"]}`, `{"name":"a","type":["null","R","int"]}`, "")
	f(`{"name":"a","type":["null","int"]}`, `{"name":"a","type":["null","string"]}`, "MISSING_UNION_BRANCH at a")
	f(`{"name":"a","type":{"type":"fixed","name":"F","size":1}}`, `{"name":"a","type":{"type":"fixed","name":"F","size":2}}`, "FIXED_SIZE_MISMATCH at a")
	f(`{"name":"a","type":{"type":"map","values":"long"}}`, `{"name":"a","type":{"type":"map","values":"int"}}`, "TYPE_MISMATCH at a")
}

func TestProtobufChanges(t *testing.T) {
	f := verdicts(t, schema.Protobuf, `syntax="proto3"; message A{} message B{} message M{%s}`)
	f(`A a=1;`, `bytes a=1;`, "FIELD_KIND_CHANGED at M.a")
	f(`A a=1;`, `B a=1;`, "FIELD_NAMED_TYPE_CHANGED at M.a")
	f(`optional int32 a=1;`, `repeated int32 a=1;`, "FIELD_NUMERIC_LABEL_CHANGED at M.a")
	f(`int32 a=1;`, `repeated int32 a=1;`, "")
	f(`int32 a=1; oneof o{int32 b=2;}`, `oneof o{int32 a=1; int32 b=2;}`, "FIELD_MOVED_TO_EXISTING_ONEOF at M.o")
	f(`oneof o{int32 a=1; int32 b=2;}`, `oneof p{int32 a=1; int32 b=2;}`, "")
	f(`message N{fixed64 x=1;}`, `message N{double x=1;}`, "FIELD_SCALAR_KIND_CHANGED at M.N.x")
	f(`map<string,A> m=1;`, ``, "")
	f(`map<string,A> m=1;`, `repeated mEntry m=1; message mEntry{option map_entry=true; string key=1; A value=2;}`, "")
	verdicts(t, schema.Protobuf, `syntax="proto2"; message M{%s}`)(`required int32 a=1;`, ``, "REQUIRED_FIELD_REMOVED at M.a")

	withImport := func(fields string) schema.Compiled {
		return mustCompile(t, schema.Protobuf, `syntax="proto3"; import "i.proto"; message M{I i=1;}`,
			schema.Import{Name: "i.proto", Text: `syntax="proto3"; message I{` + fields + `}`})
	}
	if c := compare(withImport(`string x=1;`), withImport(`int32 x=1;`)); len(c.Found) != 1 || c.Found[0].Path != "M.i.x" {
		t.Errorf("a changed reference: got %v", c.Found)
	}
}

func TestJSONSchemaChanges(t *testing.T) {
	f := verdicts(t, schema.JSON, `%s`)
	// loosens checks that a change is compatible, and that its opposite is not.
	loosens := func(strict, loose, want string) {
		t.Helper()
		f(strict, loose, "")
		f(loose, strict, want)
	}
	loosens(`{"type":"string","maxLength":1}`, `{"type":"string","maxLength":2}`, "MAX_LENGTH_DECREASED")
	loosens(`{"type":"string","minLength":1}`, `{"type":"string"}`, "MIN_LENGTH_ADDED")
	loosens(`{"type":"string","pattern":"^(?!a)"}`, `{"type":"string"}`, "PATTERN_ADDED")
	loosens(`{"type":"number","minimum":1.5}`, `{"type":"number","minimum":1}`, "MINIMUM_INCREASED")
	loosens(`{"type":"number","exclusiveMaximum":1}`, `{"type":"number"}`, "EXCLUSIVE_MAXIMUM_ADDED")
	loosens(`{"type":"number","multipleOf":0.3}`, `{"type":"number","multipleOf":0.1}`, "MULTIPLE_OF_EXPANDED")
	loosens(`{"type":"array","uniqueItems":true}`, `{"type":"array"}`, "UNIQUE_ITEMS_ADDED")
	loosens(`{"type":"array","items":{"type":"integer"}}`, `{"type":"array","items":{"type":"number"}}`, "TYPE_NARROWED at items")
	loosens(`{"items":[{"type":"null"},{"type":"null"}]}`, `{"items":[{"type":"null"}]}`, "ITEM_ADDED_TO_OPEN_CONTENT_MODEL at 1")
	loosens(`{"prefixItems":[true],"items":false}`, `{"prefixItems":[true,true],"items":false}`, "ITEM_REMOVED_FROM_CLOSED_CONTENT_MODEL at 1")
	loosens(`{"enum":["a"]}`, `{"enum":["b","a"]}`, "ENUM_ARRAY_NARROWED")
	loosens(`{"type":"string","enum":["a"]}`, `{"type":"string","enum":["b","a"]}`, "ENUM_ARRAY_NARROWED")
	loosens(`{"type":"string","enum":["a"]}`, `{"type":"string"}`, "TYPE_CHANGED")
	loosens(`{"oneOf":[{"type":"null"},{"type":"string"}]}`, `{"oneOf":[{"type":"string"},{"type":"number"},{"type":"null"}]}`, "SUM_TYPE_NARROWED")
	loosens(`{"allOf":[{"minLength":1},{"maxLength":3},{"pattern":"a"}]}`, `{"allOf":[{"maxLength":3},{"minLength":1}]}`, "PRODUCT_TYPE_EXTENDED")
	loosens(`{"not":{"type":"number"}}`, `{"not":{"type":"integer"}}`, "NOT_TYPE_EXTENDED")
	loosens(`{"type":"object","dependencies":{"a":["b"]}}`, `{"type":"object"}`, "DEPENDENCY_ARRAY_ADDED at a")
	loosens(`{"properties":{"a":{}},"required":["a"]}`, `{"properties":{"a":{}}}`, "REQUIRED_ATTRIBUTE_ADDED at a")
	loosens(`{"additionalProperties":false}`, `{"properties":{"a":{}},"additionalProperties":false}`, "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL at a")
	loosens(`{"patternProperties":{"^x":{"type":"integer"}}}`, `{"properties":{"x1":{"type":"number"}},"patternProperties":{"^x":{"type":"integer"}}}`,
		"PROPERTY_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL at x1")
	loosens(`{"$ref":"#/definitions/a","definitions":{"a":{"type":["object","null"],"properties":{"b":{"type":"integer"},"c":{"$ref":"#"}}}}}`,
		`{"type":["object","null"],"properties":{"b":{"type":"number"},"c":{"$ref":"#"}}}`, "TYPE_NARROWED at b")
	f(`{"type":"string","pattern":"a"}`, `{"type":"string","pattern":"b"}`, "PATTERN_CHANGED")
	f(`{"$ref":"#"}`, `{"$ref":"#"}`, "")
	f(`{"type":"string","title":"a","default":"a"}`, `{"type":"string","description":"b"}`, "")

	open, closed := mustCompile(t, schema.JSON, `{"properties":{"a":{"type":"string"}}}`), mustCompile(t, schema.JSON, `{"properties":{"b":{"type":"string"}},"additionalProperties":false}`)
	c := &schema.Comparison{Budget: schema.NewBudget(nil, 100), Lenient: true}
	closed.Compare(open, c)
	if len(c.Found) > 0 {
		t.Errorf("the lenient policy: got %v", c.Found)
	}
}

func TestComparisonsAreLimited(t *testing.T) {
	alternatives := func(from, step int) schema.Compiled {
		parts := make([]string, 5000)
		for i := range parts {
			parts[i] = fmt.Sprintf(`{"const":%d}`, from+i*step)
		}
		return mustCompile(t, schema.JSON, `{"anyOf":[`+strings.Join(parts, ",")+`]}`)
	}
	if err := compare(alternatives(1, 1), alternatives(5000, -1)).Err(); !errors.Is(err, schema.ErrLimit) {
		t.Errorf("got %v, want the limit", err)
	}
	if c := compare(alternatives(1, 1), alternatives(1, 1)); c.Err() != nil || len(c.Found) > 0 {
		t.Errorf("the same order: got %v and %v", c.Err(), c.Found)
	}
}
