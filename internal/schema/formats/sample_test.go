package formats

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/schema"
)

// samples returns a function that compares the sample of a schema, and checks that it can be encoded. "" stands for no sample.
func samples(t *testing.T, format schema.Type) func(text, want string) {
	return func(text, want string) {
		t.Helper()
		s := mustCompile(t, format, text)
		got, err := s.Sample("")
		if string(got) != want || errors.Is(err, schema.ErrNoSample) != (want == "") {
			t.Errorf("%.300s: got %.300s, %v, want %s", text, got, err, want)
		}
		if _, invalid := s.Encode("", got); err == nil && invalid != nil {
			t.Errorf("%.300s: the sample %.300s is invalid: %v", text, got, invalid)
		}
	}
}

func TestAvroSamples(t *testing.T) {
	f := samples(t, schema.Avro)
	f(`"string"`, `"text"`)
	f(`["null","bytes"]`, `"AQID"`)
	f(`{"type":"map","values":{"type":"array","items":"double"}}`, `{"key":[1.5]}`)
	f(`{"type":"enum","name":"E","symbols":["A","B"]}`, `"A"`)
	f(`{"type":"fixed","name":"F","size":2}`, `"AAA="`)
	f(`{"type":"fixed","name":"F","size":4,"logicalType":"decimal","precision":2,"scale":2}`, `0`)
	f(`{"type":"long","logicalType":"timestamp-micros"}`, `"2026-01-31T12:00:00Z"`)
	f(`{"type":"int","logicalType":"date"}`, `"2026-01-31"`)
	f(`{"type":"string","logicalType":"uuid"}`, `"`+schema.SampleUUID+`"`)
	f(`{"type":"record","name":"R","fields":[{"name":"n","type":"int"},{"name":"next","type":["null","R"]},{"name":"all","type":{"type":"array","items":"R"}}]}`,
		`{"n":1,"next":null,"all":[]}`)
	f(`{"type":"record","name":"R","fields":[{"name":"next","type":"R"}]}`, "")
	f(`{"type":"fixed","name":"F","size":2000000000}`, "")

	doubling := `{"type":"record","name":"R0","fields":[]}`
	for i := 1; i < 30; i++ {
		doubling = fmt.Sprintf(`{"type":"record","name":"R%d","fields":[{"name":"a","type":%s},{"name":"b","type":"R%d"}]}`, i, doubling, i-1)
	}
	f(doubling, "")
}

func TestProtobufSamples(t *testing.T) {
	f := samples(t, schema.Protobuf)
	f(`syntax="proto3"; message M { int64 order_id=1; repeated string tags=2; map<int32,bool> flags=3; oneof o { M self=4; bytes b=5; float x=6; } E e=7; }
		enum E { UNSPECIFIED=0; PAID=1; }`, `{"order_id":1,"tags":["text"],"flags":{"1":true},"b":"AQID","e":"PAID"}`)
	f(`syntax="proto3"; import "google/protobuf/timestamp.proto"; import "google/protobuf/wrappers.proto"; import "google/protobuf/any.proto";
		import "google/protobuf/struct.proto"; import "google/protobuf/duration.proto"; message M { google.protobuf.Timestamp t=1;
		google.protobuf.Int32Value n=2; google.protobuf.Any a=3; google.protobuf.Struct s=4; google.protobuf.Duration d=5; }`,
		`{"t":"2026-01-31T12:00:00Z","n":1,"a":{},"s":{},"d":"1.5s"}`)
	f(`syntax="proto2"; message M { required double x=1; optional group G=2 { required bool b=3; } }`, `{"x":1.5,"G":{"b":true}}`)
	f(`syntax="proto2"; message M { required M m=1; }`, "")

	s := mustCompile(t, schema.Protobuf, `syntax="proto3"; message A {} message B { bool b=1; }`)
	if got, err := s.Sample("B"); string(got) != `{"b":true}` {
		t.Errorf("the second message: got %s, %v", got, err)
	}
	if _, err := s.Sample("C"); err == nil || !strings.Contains(err.Error(), "no message") {
		t.Errorf("a missing message: got %v", err)
	}
}

func TestJSONSchemaSamples(t *testing.T) {
	f := samples(t, schema.JSON)
	f(`true`, `"text"`)
	f(`{"properties":{"a":{"type":["null","integer"],"minimum":10},"b":{"enum":["x","y"]},"c":{"type":"string","format":"date"}},"required":["d"]}`,
		`{"a":10,"b":"x","c":"2026-01-31","d":"text"}`)
	f(`{"type":"string","examples":[7,"seven"]}`, `"seven"`)
	f(`{"type":"string","minLength":6}`, `"xxxxxx"`)
	f(`{"type":"string","pattern":"^(TEA|PIE)-\\d{4}[A-Z]+$"}`, `"TEA-1111A"`)
	f(`{"type":"string","pattern":"^[0-9]+$","minLength":3}`, `"111"`)
	f(`{"type":"number","exclusiveMinimum":0,"exclusiveMaximum":1}`, `0.5`)
	f(`{"type":"number","multipleOf":0.1,"minimum":2.25}`, `2.3`)
	f(`{"type":"array","items":{"type":"boolean"},"minItems":2}`, `[true,true]`)
	f(`{"type":"array","items":[{"const":3},{"type":"null"}]}`, `[3,null]`)
	f(`{"type":"object","additionalProperties":{"type":"integer"}}`, `{"key":1}`)
	f(`{"oneOf":[{"type":"null"},{"$ref":"#/definitions/a"}],"definitions":{"a":{"allOf":[{"properties":{"x":{"type":"integer"}}},{"properties":{"x":{"minimum":5}}}]}}}`, `{"x":5}`)
	f(`{"type":"object","properties":{"next":{"$ref":"#"},"all":{"type":"array","items":{"$ref":"#"}}}}`, `{"all":[]}`)
	f(`{"type":"object","properties":{"a":{},"b":{}},"required":["b"],"maxProperties":1}`, `{"b":"text"}`)
	f(`false`, "")
	f(`{"type":"object","properties":{"next":{"$ref":"#"}},"required":["next"]}`, "")
	f(`{"type":"array","minItems":2000000000}`, "")
	f(`{"anyOf":[{"$ref":"#"}]}`, "")
}
