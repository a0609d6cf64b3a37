package decode

import (
	"bytes"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/dynamicpb"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/gregor-kafka/gregor/internal/client/typed"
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
	wantFailure(t, decodeAs(t, c, order, wire(6, "\xff")), "not valid UTF-8")
	// A map key with two wire types makes the Protobuf library panic.
	wantJSON(t, decodeAs(t, c, order, wire(5, wire(1, "a", 1, 7))), `{"id":0,"state":"NEW","item_ids":[],"weights":{"a":0}}`)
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
	merged := func(data []byte, depth int) []byte { // each level has two entries, which are copied in order to merge them
		for range depth {
			data = wire(7, data, 7, wire())
		}
		return data
	}
	for i, h := range []struct {
		data []byte
		want string
	}{
		{nestedMessages(7, 10_000), "nested more than"},
		{nestedMessages(7, 1_000_000), "nested more than"},
		{bytes.Repeat([]byte{15<<3 | 3}, 1_000_000), "field 15 is truncated or invalid"},
		{inAny(nil, 300), "nested more than"},
		{merged(wire(10, make([]byte, 10<<20)), 8), "MiB of memory"},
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
	if v := decodeAs(t, c, "protobuf:shop.v1.Event", nestedMessages(7, typed.MaxDepth-1)); nesting(plainJSON(v)) != typed.MaxDepth {
		t.Errorf("%d levels: %s", typed.MaxDepth, v.Error)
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
			checkAgainstLibrary(t, c, "protobuf:"+name, data)
		}
	})
}

// checkAgainstLibrary has the Protobuf library parse data and encode it again. That applies the rules for repeated, merged
// and replaced fields, and must not change the result.
func checkAgainstLibrary(t testing.TB, c *Catalog, format string, data []byte) {
	t.Helper()
	got, m := decodeAs(t, c, format, data), c.schemas[format].decoder.(*protoMessage)
	defer func() { _ = recover() }() // the library panics if a map key has two wire types
	message := dynamicpb.NewMessage(m.descriptor)
	if (proto.UnmarshalOptions{Resolver: m.file.types}).Unmarshal(data, message) != nil {
		return
	}
	canonical, err := proto.MarshalOptions{Deterministic: true}.MarshalAppend([]byte{}, message)
	if err != nil {
		t.Fatal(err)
	}
	if want := decodeAs(t, c, format, canonical); !bytes.Equal(plainJSON(got), plainJSON(want)) {
		t.Errorf("%x: got %s %s\nwant %s %s", data, plainJSON(got), got.Error, plainJSON(want), want.Error)
	}
}

const protoScalarsSchema = `syntax = "proto3";
message S {
  sfixed64 o = 200; int32 a = 1; int64 b = 2; uint32 c = 3; sint32 d = 4; bool e = 5; fixed32 f = 6; sfixed32 g = 7; string h = 8;
  repeated sint32 i = 9; repeated float j = 10; map<sint32, S> k = 11; map<bool, string> l = 12; S m = 13;
  oneof first { S x = 14; int32 y = 15; S z = 16; }
}`

func TestProtobufScalars(t *testing.T) {
	c := openFiles(t, writeFiles(t, "s.proto", protoScalarsSchema))
	minusOne := math.Float32frombits(math.MaxUint32)
	data := wire(1, -1, 2, -1, 3, -1, 4, 3, 5, 2, 6, minusOne, 7, minusOne, 9, []byte{1, 2}, 9, 3, 10, float32(0.1), 200, math.Float64frombits(1<<63),
		12, wire(1, 1, 2, "old"), 12, wire(), 12, wire(2, "new", 1, 1))
	wantJSON(t, decodeAs(t, c, "protobuf:S", data), `{"o":-9223372036854775808,"a":-1,"b":-1,"c":4294967295,"d":-2,"e":true,"f":4294967295,"g":-1,`+
		`"h":"","i":[-1,1,-2],"j":[0.1],"k":{},"l":{"false":"","true":"new"}}`)
	wantFailure(t, decodeAs(t, c, "protobuf:S", wire(10, "abc")), "field 10 is truncated")
}

// Fields may come in any order, any number of times, and with any wire type.
func TestProtobufAgreesWithLibrary(t *testing.T) {
	c, rng := openFiles(t, writeFiles(t, "s.proto", protoScalarsSchema)), rand.New(rand.NewPCG(1, 2))
	var message func(depth int) []byte
	message = func(depth int) []byte {
		var pairs []any
		for range rng.IntN(4 * depth) {
			number := []int{1, 2, 11, 13, 14, 15, 16, 200, 1 + rng.IntN(17), 1 + rng.IntN(17)}[rng.IntN(10)]
			value := []any{rng.IntN(4), rng.Uint64(), rng.Float32(), rng.Float64(), "", "abcd"}[rng.IntN(6)]
			if number >= 11 && depth > 1 && rng.IntN(4) > 0 {
				value = message(depth - 1)
			}
			pairs = append(pairs, number, value)
		}
		return wire(pairs...)
	}
	for range 2000 {
		checkAgainstLibrary(t, c, "protobuf:S", message(3))
	}
}

func BenchmarkProtobuf(b *testing.B) {
	benchmarkValue(b, openFiles(b, "testdata/proto"), "protobuf:shop.v1.Order", protoOrder())
}
