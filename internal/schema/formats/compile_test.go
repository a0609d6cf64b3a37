package formats

import (
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/schema/protobuf"
)

const (
	avroSample = `{"aliases":["Z","Y"],"z":1,"b":2,"name":"n.s.N","type":"record","doc":"d","fields":[
		{"y":2,"name":"a","aliases":["q","p"],"default":1,"doc":"f","type":{"type":"int"},"order":"ascending"}, // a comment
		{"name":"t","type":{"z":1,"logicalType":"date","type":"int"}}]}`
	protoSample = `syntax = "proto3"; option java_package = "x"; import "google/protobuf/timestamp.proto"; package p;
		// a comment
		message M { message N {} N n = 2; map<string, int32> m = 3; google.protobuf.Timestamp t = 1; optional int32 o = 4; }`
	protoHeader = "syntax = \"proto3\";\npackage p;\n\nimport \"google/protobuf/timestamp.proto\";\n\noption java_package = \"x\";\n\n"
	protoAll    = `syntax = "proto2"; package p; import public "confluent/meta.proto"; import "google/type/money.proto";
		option (confluent.file_meta).doc = "a\n\"b\"";
		enum E { option allow_alias = true; reserved 5 to max, -3; reserved "Z"; A = 0; B = 0 [deprecated = true]; }
		message M {
			reserved 10, 12 to 14; reserved "x"; extensions 100 to max;
			required string s = 1 [default = "\x01é", json_name = "S", (confluent.field_meta) = { tags: ["PII", "X"] params: {key: "k" value: "v"} }];
			optional double d = 2 [default = -inf]; optional bytes b = 3 [default = "\xff"]; optional E e = 4 [default = B];
			repeated group G = 5 { optional int32 x = 1; }
			oneof o { int32 i = 6; google.type.Money m = 7; }
			map<int64, M> children = 8;
			message After { repeated sint32 n = 1 [packed = true]; }
		}
		extend M { optional float f = 100 [default = 1]; }
		service S { rpc A (M) returns (stream M); rpc B (stream M) returns (M) { option deprecated = true; } }`
	jsonSample = `{"type": "object", "properties": {"b": {"maximum": 1.50}, "a": {"const": 12345678901234567890123}}}`
)

// The expected texts are those that Confluent Schema Registry 8.3.1 has stored.
func TestCanonicalTexts(t *testing.T) {
	f := func(format schema.Type, text string, normalize bool, want string) {
		t.Helper()
		if got := mustCompile(t, format, text).Canonical(normalize); got != want {
			t.Errorf("got\n%s\nwant\n%s", got, want)
		}
	}
	f(schema.Avro, avroSample, false, `{"type":"record","name":"N","namespace":"n.s","doc":"d","fields":[{"name":"a","type":"int","doc":"f","default":1,"aliases":["q","p"],"y":2},`+
		`{"name":"t","type":{"type":"int","z":1,"logicalType":"date"}}],"z":1,"b":2,"aliases":["Z","Y"]}`)
	f(schema.Avro, avroSample, true, `{"type":"record","name":"N","namespace":"n.s","doc":"d","fields":[{"name":"a","type":"int","doc":"f","default":1,"aliases":["p","q"],"y":2},`+
		`{"name":"t","type":{"type":"int","logicalType":"date","z":1}}],"b":2,"z":1,"aliases":["Y","Z"]}`)
	f(schema.Protobuf, protoSample, false, protoHeader+
		"message M {\n  N n = 2;\n  map<string, int32> m = 3;\n  google.protobuf.Timestamp t = 1;\n  optional int32 o = 4;\n\n  message N {}\n}\n")
	f(schema.Protobuf, protoSample, true, protoHeader+
		"message M {\n  .google.protobuf.Timestamp t = 1;\n  .p.M.N n = 2;\n  map<string, int32> m = 3;\n  optional int32 o = 4;\n\n  message N {}\n}\n")
	withEntry := protoHeader + "message M {\n  N n = 2;\n  repeated mEntry m = 3;\n  google.protobuf.Timestamp t = 1;\n  optional int32 o = 4;\n\n  message N {}\n" +
		"  message mEntry {\n    option map_entry = true;\n  \n    string key = 1;\n    int32 value = 2;\n  }\n}\n"
	f(schema.Protobuf, withEntry, false, withEntry)
	f(schema.Protobuf, withEntry, true, mustCompile(t, schema.Protobuf, protoSample).Canonical(true))
	f(schema.JSON, jsonSample, false, `{"type":"object","properties":{"b":{"maximum":1.50},"a":{"const":12345678901234567890123}}}`)
	f(schema.JSON, jsonSample, true, `{"properties":{"a":{"const":12345678901234567890123},"b":{"maximum":1.50}},"type":"object"}`)
}

func TestDescriptorKeepsEverything(t *testing.T) {
	s := mustCompile(t, schema.Protobuf, protoAll).(*protobuf.Schema)
	for _, text := range []string{s.Canonical(false), s.Canonical(true), s.Serialized()} {
		again := mustCompile(t, schema.Protobuf, text).(*protobuf.Schema)
		if got, want := mustCompile(t, schema.Protobuf, again.Serialized()).Canonical(true), mustCompile(t, schema.Protobuf, s.Serialized()).Canonical(true); got != want {
			t.Errorf("got\n%s\nwant\n%s", got, want)
		}
	}
	text := mustCompile(t, schema.Protobuf, s.Serialized()).Canonical(false)
	for _, part := range []string{`"PII",`, `json_name = "S"`, "default = -inf", "group G = 5", "map<int64, .p.M> children = 8", "(stream .p.M)"} {
		if !strings.Contains(text, part) {
			t.Errorf("%s is missing in\n%s", part, text)
		}
	}
}

func TestInvalidSchemas(t *testing.T) {
	f := func(format schema.Type, text, want string) {
		t.Helper()
		if _, err := Compile(format, schema.Source{Text: text}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.100s: got %.300v, want %q", text, err, want)
		}
	}
	record := func(fields string) string { return `{"type":"record","name":"R","fields":[` + fields + `]}` }
	f("XML", "<a/>", `unknown schema type "XML"`)
	f(schema.Avro, "{\n  \"type\" 1}", "line 2, column 10: want a colon")
	f(schema.Avro, record(`{"name":"a-b","type":"int"}`), `the name "a-b"`)
	f(schema.Avro, record(`{"name":"a","type":"int","default":"x"}`), `field "a": the default "x"`)
	f(schema.Avro, record(`{"name":"a","type":"x.Y"}`), `unknown type "x.Y"`)
	f(schema.Avro, record(`{"name":"a","type":"int"},{"name":"a","type":"int"}`), "used twice")
	f(schema.Avro, `{"type":"fixed","name":"F","namespace":"a-b","size":1}`, "namespace")
	f(schema.Avro, `["int","int"]`, "int twice")
	f(schema.Avro, record(`{"name":"a","type":{"type":"fixed","name":"F","size":1}},{"name":"b","type":{"type":"fixed","name":"F","size":2}}`), "two different definitions")
	f(schema.Avro, strings.Repeat(`{"type":"array","items":`, 600), "levels of nesting")
	f(schema.Protobuf, `edition = "2023"; message M {}`, "editions are not supported")
	f(schema.Protobuf, `syntax="proto3"; message M { X x = 1; }`, `unknown type "X"`)
	f(schema.Protobuf, `syntax="proto3"; message M { int32 x = 1 }`, "line 1:")
	f(schema.Protobuf, `syntax="proto3"; import "/etc/passwd"; message M { X x = 1; }`, "needs a reference")
	f(schema.Protobuf, `syntax="proto3"; import "compile_test.go"; message M { X x = 1; }`, "needs a reference")
	f(schema.Protobuf, "option (a) = "+strings.Repeat("{a ", 100_000), "levels of nesting")
	f(schema.Protobuf, "message "+strings.Repeat("A", 1000)+" {}", "a name of more than")
	f(schema.JSON, `{"properties":{"a":{"type":"text"}}}`, `properties.a.type: "text" is not one of`)
	f(schema.JSON, `{"minimum":"1"}`, "not a usable number")
	f(schema.JSON, `{"$ref":"file:///etc/passwd"}`, "never loaded")
	f(schema.JSON, `{"$ref":"http://127.0.0.1:1/s.json"}`, "never loaded")
	f(schema.JSON, `{"$ref":"#/definitions/missing"}`, "is not in the schema")

	if _, err := Compile(schema.Avro, schema.Source{Text: record(`{"name":"a-b","type":"int","default":"x"}`), Lenient: true}); err != nil {
		t.Errorf("a stored schema with an old mistake: %v", err)
	}
	mustCompile(t, schema.Protobuf, `syntax="proto3"; message M { int32 x = 1 [(undeclared.option) = 1]; }`)
}

func TestReferences(t *testing.T) {
	avro := mustCompile(t, schema.Avro, `{"type":"record","name":"R","fields":[{"name":"e","type":"n.E"}]}`, schema.Import{Name: "n.E", Text: `{"type":"enum","name":"n.E","symbols":["A"]}`})
	if got := avro.Canonical(false); !strings.Contains(got, `"type":"n.E"`) {
		t.Errorf("got %s, want the reference as a name", got)
	}
	for _, ref := range []string{"a.json#/$defs/n", "https://example.com/a.json#number", "./a.json#/%24defs/n"} {
		s := mustCompile(t, schema.JSON, fmt.Sprintf(`{"items":{"$ref":%q}}`, ref),
			schema.Import{Name: "a.json", Text: `{"$id":"https://example.com/a.json","$defs":{"n":{"$anchor":"number","type":"number"}}}`})
		if s.Check(nil, []byte(`[1]`), payloadBudget()) != nil || s.Check(nil, []byte(`["1"]`), payloadBudget()) == nil {
			t.Errorf("%s does not resolve to the number", ref)
		}
	}
}

func TestEncode(t *testing.T) {
	f := func(s schema.Compiled, message, json, want string) {
		t.Helper()
		data, err := s.Encode(message, []byte(json))
		if err != nil && !strings.Contains(err.Error(), want) || err == nil && hex.EncodeToString(data) != want {
			t.Errorf("%s: got %x and %v, want %s", json, data, err, want)
		}
	}
	avro := func(text string) schema.Compiled { return mustCompile(t, schema.Avro, text) }
	order := avro(`{"type":"record","name":"O","fields":[{"name":"id","type":"long"},{"name":"note","type":["null","string"],"default":null},
		{"name":"raw","type":"bytes","default":"\u00ff"}]}`)
	f(order, "", `{"id":-1}`, "010002ff")
	f(order, "", `{"id":1,"note":"a","raw":"AQ=="}`, "020202610201")
	f(order, "", `{"id":1,"note":{"string":"a"}}`, "0202026102ff")
	f(order, "", `{"note":"a"}`, "field id: it is missing")
	f(order, "", `{"id":1,"nte":"a"}`, `O has no field "nte"`)
	f(order, "", `{"id":1.5}`, "field id: 1.5 is not a value of the type long")
	f(avro(`["int","long"]`), "", `{"@type":"long","value":5}`, "020a")
	f(avro(`["int","long"]`), "", `4294967296`, "028080808020")
	f(avro(`["float","double"]`), "", `0.1`, "029a9999999999b93f")
	f(avro(`"float"`), "", `1e39`, "not a value")
	f(avro(`{"type":"int","logicalType":"date"}`), "", `"1970-01-03"`, "04")
	f(avro(`{"type":"long","logicalType":"timestamp-millis"}`), "", `"1970-01-01T01:00:00.002+01:00"`, "04")
	f(avro(`{"type":"long","logicalType":"timestamp-millis"}`), "", `"1970-01-01T00:00:00.0021Z"`, "not a value")
	decimal := avro(`{"type":"bytes","logicalType":"decimal","precision":4,"scale":2}`)
	f(decimal, "", `-1.28`, "80")
	f(decimal, "", `1.28`, "0080")
	f(decimal, "", `1.281`, "does not fit")
	f(decimal, "", `"1.28"`, "0080")
	f(decimal, "", `"0012"`, "04b0")
	f(decimal, "", `"1200"`, "does not fit")
	f(decimal, "", `"AIA="`, "0080")
	f(decimal, "", `"fwA="`, "does not fit")
	for _, word := range []string{`""`, `"null"`, `"1,20"`} {
		f(decimal, "", word, "is not a number")
	}
	f(avro(`["null",{"type":"fixed","name":"F","size":3,"logicalType":"decimal","precision":6,"scale":2}]`), "", `"1200"`, "0201d4c0")
	f(avro(`[{"type":"bytes","logicalType":"decimal","precision":4},"string"]`), "", `"1"`, "020231")
	big := avro(`{"type":"bytes","logicalType":"big-decimal"}`)
	f(big, "", `"20.00"`, "0407d004")
	f(big, "", `"BAfQBA=="`, "0407d004")
	f(big, "", `"1200"`, "may be a number or base64")
	f(avro(`["bytes","string"]`), "", `"test"`, `may be text or base64: name the branch of the union, as in {"string":"test"} or {"bytes":"test"}`)
	f(avro(`["bytes","string"]`), "", `{"string":"test"}`, "020874657374")
	f(avro(`["bytes","string"]`), "", `"a"`, "020261")
	f(avro(`{"type":"map","values":{"type":"array","items":"boolean"}}`), "", `{"a":[true]}`, "02026102010000")

	proto := mustCompile(t, schema.Protobuf, `syntax="proto3"; package p; message A { map<string,int32> m = 1; message N { int32 n = 1; } } message B { string s = 1; }`)
	f(proto, "", `{"m":{"a":1}}`, "000a050a01611001")
	f(proto, "B", `{"s":"a"}`, "02020a0161")
	f(proto, "p.A.N", `{"n":1}`, "0400000801")
	f(proto, "B", `{"t":"a"}`, `unknown field "t"`)
	f(proto, "C", `{}`, `no message "C"`)
}

func TestCheck(t *testing.T) {
	f := func(s schema.Compiled, indexes []int, payload, want string) {
		t.Helper()
		if err := s.Check(indexes, []byte(payload), payloadBudget()); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", payload, err, want)
		}
	}
	avro := mustCompile(t, schema.Avro, `{"type":"record","name":"R","fields":[{"name":"a","type":["null","string"]},{"name":"l","type":{"type":"array","items":"null"}}]}`)
	f(avro, nil, "\x02\x02a\x03\x00\x00", "")
	f(avro, nil, "\x02\x04a", "field a: the data ends too early")
	f(avro, nil, "\x02\x02\xff\x00", "field a: a string is not UTF-8")
	f(avro, nil, "\x04\x00", "out of range")
	f(avro, nil, "\x00\x00\x00", "1 bytes follow")
	f(avro, nil, "\x00\xfe\xff\xff\xff\x0f\x00", "limit exceeded")

	proto := mustCompile(t, schema.Protobuf, `syntax="proto3"; message A { map<string,int32> m = 1; repeated fixed32 r = 2; message N { string n = 1; } }`)
	f(proto, []int{0}, "\x0a\x05\x0a\x01a\x10\x01\x12\x04abcd\x18\x01", "")
	f(proto, []int{0}, "\x0a\x02\x08\x01", "field m.key: the wire type is 0")
	f(proto, []int{0}, "\x12\x03abc", "field r: the data is truncated")
	f(proto, []int{0, 0}, "\x0a\x01a", "")
	f(proto, []int{0, 1}, "\x0a\x01a", "") // as counted in generated code
	f(proto, []int{0, 1}, "\x0a\x01\xff", "not UTF-8")
	f(proto, []int{1}, "", "no message with the indexes [1]")
	f(mustCompile(t, schema.Protobuf, protoAll), []int{0}, "\x2b\x08\x01\x2c", "field s: it is required")

	json := mustCompile(t, schema.JSON, `{"type":"object","required":["id"],"additionalProperties":false,"patternProperties":{"^x-":{"type":"string"}},
		"properties":{"id":{"type":"integer","minimum":1,"multipleOf":2},"tags":{"items":{"maxLength":1},"uniqueItems":true},"next":{"$ref":"#"},
		"kind":{"oneOf":[{"const":1.0},{"type":"null"}]}},"if":{"required":["kind"]},"then":{"required":["tags"]}}`)
	f(json, nil, `{"id":2.0,"tags":["é","b"],"kind":1,"x-a":"","next":{"id":4}}`, "")
	f(json, nil, `{"id":2,"next":{}}`, "field next.id: it is required")
	f(json, nil, `{"id":0}`, `field id: 0 does not satisfy "minimum": 1`)
	f(json, nil, `{"id":3}`, "multipleOf")
	f(json, nil, `{"id":2,"tags":["a","ab"]}`, "field tags.1:")
	f(json, nil, `{"id":2,"tags":["a","a"]}`, "uniqueItems")
	f(json, nil, `{"id":2,"kind":null}`, "field tags: it is required")
	f(json, nil, `{"id":2,"other":1}`, "field other: the schema does not allow it")
	f(json, nil, `{"id":2} x`, "invalid JSON")
	if err := mustCompile(t, schema.JSON, `{"anyOf":[{"$ref":"#"},{"$ref":"#"}]}`).Check(nil, []byte("1"), payloadBudget()); !errors.Is(err, schema.ErrLimit) {
		t.Errorf("an endless schema: got %v", err)
	}
}

// fuzzFormat checks that the canonical texts of a valid schema are valid, stable and compatible with it.
func fuzzFormat(f *testing.F, format schema.Type, seeds ...string) {
	for _, seed := range seeds {
		f.Add(seed, []byte("{}"))
	}
	f.Fuzz(func(t *testing.T, text string, payload []byte) {
		s, err := Compile(format, schema.Source{Text: text})
		if err != nil {
			return
		}
		_ = s.Check([]int{0}, payload, payloadBudget())
		if data, err := s.Encode("", payload); err == nil && format == schema.Avro && s.Check(nil, data, payloadBudget()) != nil && len(data) < 100 && !errors.Is(s.Check(nil, data, payloadBudget()), schema.ErrLimit) {
			t.Errorf("%s is encoded as %x: %v", payload, data, s.Check(nil, data, payloadBudget()))
		}
		for _, normalize := range []bool{false, true} {
			printed := s.Canonical(normalize)
			again, err := Compile(format, schema.Source{Text: printed})
			if err != nil && printed != "" {
				t.Fatalf("%s: %v", printed, err)
			}
			if err == nil && again.Canonical(normalize) != printed {
				t.Errorf("%s\nis printed as\n%s", printed, again.Canonical(normalize))
			}
			if err == nil {
				compare(again, s)
			}
		}
	})
}

func FuzzAvro(f *testing.F) {
	fuzzFormat(f, schema.Avro, avroSample, `["null",{"type":"enum","name":"a.E","symbols":["A"],"default":"A"},{"type":"map","values":"a.E"}]`,
		`{"type":"record","name":"R","fields":[{"name":"a","type":"F","default":"a"},{"name":"b","type":{"type":"fixed","name":"F","size":1}},{"name":"d","type":"double","default":1e21}]}`)
}

func FuzzProtobuf(f *testing.F) {
	fuzzFormat(f, schema.Protobuf, protoSample, protoAll, mustCompile(f, schema.Protobuf, protoAll).(*protobuf.Schema).Serialized())
}

func FuzzJSONSchema(f *testing.F) {
	fuzzFormat(f, schema.JSON, jsonSample, `{"$id":"a","oneOf":[{"not":{"$ref":"#"}},{"items":[{"pattern":"a+"}],"enum":[[1e3]]}],"dependencies":{"a":["b"]}}`)
}

func payloadBudget() *schema.Budget { return schema.NewBudget(nil, schema.PayloadSteps(100)) }
