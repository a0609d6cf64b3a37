package console

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/schema"
)

const (
	editedAvro = `{"type":"record","name":"R","fields":[{"name":"n","type":"int"},{"name":"v","type":%s}]}`
	editedJSON = `{"type":"object","properties":{"n":{"maximum":100},"s":{"type":"string"}}}`

	editedProtobuf = `syntax = "proto3"; import "confluent/type/decimal.proto"; import "google/protobuf/any.proto";
		message M { int32 n = 1; int32 zero = 2; optional int32 set = 3; repeated int32 list = 4; map<string, int32> stock = 5;
			confluent.type.Decimal amount = 6; google.protobuf.Any any = 7; }`
)

func avroWith(fieldType string) string { return strings.Replace(editedAvro, "%s", fieldType, 1) }

// Each payload has a field n with the value 7, which the user changes to 8.
func TestEditKeepsTheMeaningOfOtherFields(t *testing.T) {
	const base64Only = ""
	cases := []struct {
		name         string
		format       schema.Type
		text         string
		stored, want string
	}{
		{"array with block sizes", schema.Avro, avroWith(`{"type":"array","items":"int"}`), "\x0e\x03\x04\x02\x04\x00", "\x10\x04\x02\x04\x00"},
		{"array in two blocks", schema.Avro, avroWith(`{"type":"array","items":"int"}`), "\x0e\x02\x02\x02\x04\x00", "\x10\x04\x02\x04\x00"},
		{"map with block sizes", schema.Avro, avroWith(`{"type":"map","values":"int"}`), "\x0e\x01\x06\x02k\x02\x00", "\x10\x02\x02k\x02\x00"},
		{"padded decimal", schema.Avro, avroWith(`{"type":"bytes","logicalType":"decimal","precision":4}`), "\x0e\x04\x00\x01", "\x10\x02\x01"},
		{"second numeric branch", schema.Avro, avroWith(`["int","long"]`), "\x0e\x02\x02", "\x10\x02\x02"},
		{"NaN that would become text", schema.Avro, avroWith(`["string","float"]`), "\x0e\x02\x00\x00\xc0\x7f", base64Only},
		{"duplicate map keys", schema.Avro, avroWith(`{"type":"map","values":"int"}`), "\x0e\x04\x02k\x02\x02k\x04\x00", base64Only},

		{"explicit zero", schema.Protobuf, editedProtobuf, "\x00\x08\x07\x10\x00", "\x00\x08\x08"},
		{"zero with presence", schema.Protobuf, editedProtobuf, "\x00\x08\x07\x18\x00", "\x00\x08\x08\x18\x00"},
		{"unpacked list", schema.Protobuf, editedProtobuf, "\x00\x08\x07\x20\x01\x20\x02", "\x00\x08\x08\x22\x02\x01\x02"},
		{"replaced value", schema.Protobuf, editedProtobuf, "\x00\x08\x01\x08\x07", "\x00\x08\x08"},
		{"map entry without a value", schema.Protobuf, editedProtobuf, "\x00\x08\x07\x2a\x03\x0a\x01k", "\x00\x08\x08\x2a\x05\x0a\x01k\x10\x00"},
		{"decimal with a precision", schema.Protobuf, editedProtobuf, "\x00\x08\x07\x32\x07\x0a\x01\x0c\x10\x02\x18\x01", "\x00\x08\x08\x32\x07\x0a\x01\x0c\x10\x02\x18\x01"},
		{"explicit zero in an Any", schema.Protobuf, editedProtobuf, "\x00\x08\x07\x3a\x09\x0a\x03x/M\x12\x02\x10\x00", "\x00\x08\x08\x3a\x05\x0a\x03x/M"},
		{"unknown field", schema.Protobuf, editedProtobuf, "\x00\x08\x07\x48\x00", base64Only},
		{"unknown field in a map entry", schema.Protobuf, editedProtobuf, "\x00\x08\x07\x2a\x05\x0a\x01k\x18\x01", base64Only},
		{"unknown field in an Any", schema.Protobuf, editedProtobuf, "\x00\x08\x07\x3a\x09\x0a\x03x/M\x12\x02\x48\x00", base64Only},

		{"characters that a form changes", schema.JSON, editedJSON, "{\"n\":7,\r\n\"s\":\"\u0085\"}\r\n", `{"n":8,"s":"\u0085"}`},
		{"duplicates and a surrogate", schema.JSON, editedJSON, `{"n":7,"s":"a","s":"\ud800"}`, `{"n":8,"s":"a","s":"\ud800"}`},
	}
	withRegistry(t, func(f *brokerFixture) {
		for _, c := range cases {
			f.Log(c.name)
			id := string(schema.AppendID(nil, f.register(c.name, c.format, c.text).ID))
			record := kgo.Record{Topic: "orders", Key: []byte(id + c.stored), Value: []byte(id + c.stored)}
			target := f.replayOf(record)
			f.replays(target, record)
			page := f.page(target)
			form := page.browserForm()
			if c.want == base64Only {
				page.shows("cannot be edited as JSON")
				f.changeEqual(form.Get("value-encoding"), "base64")
				continue
			}
			f.changeEqual(form.Get("value-encoding"), "schema")
			record.Value = []byte(id + c.want)
			f.replays(target, record, "value", strings.Replace(form.Get("value"), ": 7", ": 8", 1))
		}
	})
}

func TestEditOfRecordThatViolatesItsJSONSchema(t *testing.T) {
	withRegistry(t, func(f *brokerFixture) {
		id := string(schema.AppendID(nil, f.register("orders-value", schema.JSON, editedJSON).ID))
		record := kgo.Record{Topic: "orders", Value: []byte(id + `{"n": 700, "s":"tea"}`)}
		target := f.replayOf(record)
		form := f.page(target).shows("It does not match the schema with ID 1", `700 does not satisfy "maximum"`).browserForm()
		f.changeEqual(form.Get("value-encoding"), "schema")
		f.replays(target, record)

		record.Key = []byte("k") // another part can be edited without fixing the value
		f.replays(target, record, "key", "k", "key-encoding", "text")

		f.changeRejects(target, "value", `600 does not satisfy "maximum"`, "value", `{"n":600,"s":"pie"}`)
		f.changeRejects(target, "value", "invalid JSON at line 1", "value", `{"n":70,`)
		f.replays(target, kgo.Record{Topic: "orders", Value: []byte(id + `{"n":70,"s":"tea"}`)}, "value", strings.Replace(form.Get("value"), "700", "70", 1))
	})
}

func TestEditOfDecimalThatExceedsItsPrecision(t *testing.T) {
	withRegistry(t, func(f *brokerFixture) {
		text := avroWith(`["null",{"type":"bytes","logicalType":"decimal","precision":2,"scale":1}]`)
		id := string(schema.AppendID(nil, f.register("orders-value", schema.Avro, text).ID))
		record := kgo.Record{Topic: "orders", Value: []byte(id + "\x0e\x02\x02\x7b")}
		target := f.replayOf(record)
		f.page(target).shows("It does not match the schema with ID 1", "12.3 does not fit into a decimal with precision 2")
		f.replays(target, record)
		f.changeRejects(target, "value", "12.4 does not fit", "value", `{"n":7,"v":12.4}`)
		f.replays(target, kgo.Record{Topic: "orders", Value: []byte(id + "\x0e\x02\x02\x0c")}, "value", `{"n":7,"v":1.2}`)
	})
}
