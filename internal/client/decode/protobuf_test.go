package decode

import (
	"bytes"
	"math"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"
)

// wire encodes pairs of a field number and a value: a varint, a float, or length-delimited bytes.
func wire(pairs ...any) []byte {
	data := []byte{}
	for i := 0; i < len(pairs); i += 2 {
		number := protowire.Number(pairs[i].(int))
		switch v := pairs[i+1].(type) {
		case int:
			data = protowire.AppendVarint(protowire.AppendTag(data, number, protowire.VarintType), uint64(v))
		case uint64:
			data = protowire.AppendVarint(protowire.AppendTag(data, number, protowire.VarintType), v)
		case float32:
			data = protowire.AppendFixed32(protowire.AppendTag(data, number, protowire.Fixed32Type), math.Float32bits(v))
		case float64:
			data = protowire.AppendFixed64(protowire.AppendTag(data, number, protowire.Fixed64Type), math.Float64bits(v))
		case string:
			data = protowire.AppendString(protowire.AppendTag(data, number, protowire.BytesType), v)
		case []byte:
			data = protowire.AppendBytes(protowire.AppendTag(data, number, protowire.BytesType), v)
		}
	}
	return data
}

const protoOrderJSON = `{"id":18446744073709551615,"state":"PAID","total":{"currency":"€","cents":-9223372036854775808},` +
	`"item_ids":[1,2,9007199254740993],"weights":{"a":0.5,"b":"Infinity"}}`

func protoOrder() []byte {
	return wire(1, uint64(math.MaxUint64), 2, 1, 3, wire(1, "€", 2, uint64(math.MaxUint64)), 4, []byte{1, 2},
		5, wire(1, "b", 2, math.Inf(1)), 5, wire(1, "a", 2, 0.5), 4, uint64(1<<53+1))
}

func TestProtobuf(t *testing.T) {
	c := openFiles(t, "testdata/proto")
	const order = "protobuf:shop.v1.Order"
	wantJSON(t, decodeAs(t, c, order, protoOrder()), protoOrderJSON)
	wantJSON(t, decodeAs(t, c, order, framed(7, zigzag(0), protoOrder())), protoOrderJSON)
	wantJSON(t, decodeAs(t, c, order, wire()), `{"id":0,"state":"NEW","item_ids":[],"weights":{}}`)
	wantJSON(t, decodeAs(t, c, order, wire(2, 9, 6, "", 1, "x", 20, 150, 21, float32(0))),
		`{"id":0,"state":9,"item_ids":[],"weights":{},"note":"",`+
			`"@unknown":[{"field":1,"bytes":"eA=="},{"field":20,"varint":150},{"field":21,"fixed32":0}]}`)
	wantFailure(t, decodeAs(t, c, order, protoOrder()[:5]), "cannot decode as protobuf shop.v1.Order: field 1 is truncated")
	wantFailure(t, decodeAs(t, c, order, wire(6, "\xff")), "invalid UTF-8")
	wantFailure(t, decodeAs(t, c, order, wire(5, wire(1, "a", 1, 7))), "invalid message") // a map key with two wire types
}

// protoEvents returns values of shop.v1.Event by their JSON.
func protoEvents(t testing.TB) map[string][]byte {
	object, err := structpb.NewStruct(map[string]any{"a": []any{nil, true, "s", 1.5, map[string]any{}}})
	if err != nil {
		t.Fatal(err)
	}
	encoded, err := proto.Marshal(object)
	if err != nil {
		t.Fatal(err)
	}
	return map[string][]byte{
		`{"time":"2023-11-14T22:13:20.000000001Z"}`:                  wire(1, wire(1, 1700000000, 2, 1)),
		`{"time":{"seconds":9223372036854775807,"nanos":0}}`:         wire(1, wire(1, uint64(math.MaxInt64))),
		`{"duration":"-0.5s"}`:                                       wire(2, wire(2, -500000000)),
		`{"duration":"100s"}`:                                        wire(2, wire(1, 100)),
		`{"any":{"@type":"x/common.Money","currency":"","cents":1}}`: wire(3, wire(1, "x/common.Money", 2, wire(2, 2))),
		`{"any":{"@type":"x/google.protobuf.Empty","value":{}}}`:     wire(3, wire(1, "x/google.protobuf.Empty")),
		`{"any":{"type_url":"x/Other","value":"YQ=="}}`:              wire(3, wire(1, "x/Other", 2, "a")),
		`{"struct":{"a":[null,true,"s",1.5,{}]}}`:                    wire(4, encoded),
		`{"count":9223372036854775808}`:                              wire(5, wire(1, uint64(1<<63))),
		`{"decimal":-1.28}`:                                          wire(6, wire(1, "\x80", 3, 2)),
		`{"decimal":1e2147483648}`:                                   wire(6, wire(1, "\x01", 3, math.MinInt32)),
		`{"cause":{"ratio":"NaN"}}`:                                  wire(10, "replaced", 7, wire(9, float32(math.NaN()))),
		`{"Batch":{"events":[{}],"flags":[true]}}`:                   wire(8, wire(1, wire()), 8, wire(2, 1)),
	}
}

func TestProtobufWellKnownTypes(t *testing.T) {
	c := openFiles(t, "testdata/proto/shop/v1/order.proto")
	for want, data := range protoEvents(t) {
		wantJSON(t, decodeAs(t, c, "protobuf:shop.v1.Event", data), want)
	}
}

const proto2Schema = `syntax = "proto2";
message M {
  required int32 id = 1 [default = 5];
  optional group G = 2 { optional M m = 1; }
  map<int32, M> children = 3;
  optional string s = 4;
  extensions 100 to 200;
}
extend M { repeated M more = 100; }`

func TestProto2AndEditions(t *testing.T) {
	c := openFiles(t, writeFiles(t, "two.proto", proto2Schema,
		"edition.proto", `edition = "2023"; option features.field_presence = IMPLICIT;
			message E { int32 a = 1; E e = 2 [features.message_encoding = DELIMITED]; int32 b = 3 [features = {field_presence: EXPLICIT}]; }`,
		"envelope.proto", `syntax = "proto3"; import "google/protobuf/any.proto"; message Envelope { google.protobuf.Any a = 1; }`,
		"fake.proto", `syntax = "proto3"; package google; message protobuf { message Timestamp {} }`))
	group := func(body []byte) []byte { return slices.Concat([]byte{2<<3 | 3}, body, []byte{2<<3 | 4}) }
	wantJSON(t, decodeAs(t, c, "protobuf:M", slices.Concat(wire(1, 1, 100, wire(1, 2)), group(nil))),
		`{"id":1,"g":{},"children":{},"[more]":[{"id":2,"children":{}}]}`)
	wantFailure(t, decodeAs(t, c, "protobuf:M", wire()), "required field M.id not set")
	wantFailure(t, decodeAs(t, c, "protobuf:M", wire(1, 1, 4, "\xff")), "not valid UTF-8")
	wantJSON(t, decodeAs(t, c, "protobuf:E", group(wire(1, 3))), `{"a":0,"e":{"a":3}}`)
	wantJSON(t, decodeAs(t, c, "protobuf:Envelope", wire(1, wire(1, "x/E", 2, wire(1, 4)))), `{"a":{"@type":"x/E","a":4}}`)
	wantJSON(t, decodeAs(t, c, "protobuf:google.protobuf.Timestamp", wire()), `{}`)
}

// nestedMessages returns a message that contains itself depth times in a field, in linear time.
func nestedMessages(field protowire.Number, depth int) (data []byte) {
	for range depth {
		header := protowire.AppendVarint(protowire.AppendTag(nil, field, protowire.BytesType), uint64(len(data)))
		slices.Reverse(header)
		data = append(data, header...)
	}
	slices.Reverse(data)
	return data
}

func TestHostileProtobuf(t *testing.T) {
	c := openFiles(t, "testdata/proto")
	inAny := func(data []byte, depth int) []byte {
		for range depth {
			data = wire(3, wire(1, "x/shop.v1.Event", 2, data))
		}
		return data
	}
	for i, h := range []struct {
		data []byte
		want string
	}{
		{nestedMessages(7, 10_000), "nested more than"},
		{nestedMessages(7, 1_000_000), "nested more than"},
		{bytes.Repeat([]byte{15<<3 | 3}, 1_000_000), "nested more than"},
		{inAny(nil, 300), "nested more than"},
		{inAny(wire(10, make([]byte, 10<<20)), 8), "MiB of memory"},
		{wire(8, bytes.Repeat(wire(1, wire()), 5<<20)), "MiB of memory"},
		{wire(8, wire(2, make([]byte, 10<<20))), "MiB of memory"},
		{[]byte{10<<3 | 2, 0xff, 0xff, 0xff, 0xff, 0x7f}, "truncated"},
		{[]byte{15<<3 | 4}, "unexpected end of group"},
		{[]byte{0}, "invalid field tag"},
	} {
		if n := allocated(func() { wantFailure(t, decodeAs(t, c, "protobuf:shop.v1.Event", h.data), h.want) }); n > 2*protoMemoryMax {
			t.Errorf("case %d: allocated %d bytes", i, n)
		}
	}
	large := strings.Repeat("a", 10<<20)
	wantJSON(t, decodeAs(t, c, "protobuf:shop.v1.Event", wire(11, large)), `{"text":"`+large+`"}`)
	if v := decodeAs(t, c, "protobuf:shop.v1.Event", nestedMessages(7, MaxDepth-1)); nesting(v.JSON) != MaxDepth {
		t.Errorf("%d levels: %s", MaxDepth, v.Error)
	}
}

func FuzzProtobuf(f *testing.F) {
	c := openFiles(f, "testdata/proto", writeFiles(f, "two.proto", proto2Schema))
	f.Add(protoOrder())
	f.Add(framed(1, zigzag(1, 1), wire(1, 1, 3, wire(1, 1, 2, wire(1, 1)), 100, wire(1, 2))))
	f.Add([]byte{8, 1, 2<<3 | 3, 2<<3 | 4, 15<<3 | 3, 15<<3 | 4})
	for _, data := range protoEvents(f) {
		f.Add(data)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		for _, name := range []string{"shop.v1.Order", "shop.v1.Event", "M"} {
			decodeAs(t, c, "protobuf:"+name, data)
		}
	})
}

func BenchmarkProtobuf(b *testing.B) {
	benchmarkValue(b, openFiles(b, "testdata/proto"), "protobuf:shop.v1.Order", protoOrder())
}
