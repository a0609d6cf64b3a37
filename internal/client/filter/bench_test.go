package filter

import (
	"encoding/binary"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/gregor-kafka/gregor/internal/client/decode"
	"github.com/gregor-kafka/gregor/internal/testkit/cputime"
)

// schemaDecoder returns a decoder for values in a format. The schema files are pairs of a name and contents.
func schemaDecoder(t testing.TB, format string, files ...string) *decode.Decoder {
	t.Helper()
	var sources decode.Sources
	for i := 0; i < len(files); i += 2 {
		path := filepath.Join(t.TempDir(), files[i])
		if err := os.WriteFile(path, []byte(files[i+1]), 0o644); err != nil {
			t.Fatal(err)
		}
		sources.Files = append(sources.Files, path)
	}
	catalog, err := decode.Open(sources)
	if err != nil {
		t.Fatal(err)
	}
	d, err := catalog.Decoder("", format)
	if err != nil {
		t.Fatal(err)
	}
	return d
}

func avroString(data []byte, s string) []byte {
	return append(binary.AppendVarint(data, int64(len(s))), s...)
}

func protoString(data []byte, number int, s string) []byte {
	return protowire.AppendString(protowire.AppendTag(data, protowire.Number(number), protowire.BytesType), s)
}

func protoVarint(data []byte, number int, v int64) []byte {
	return protowire.AppendVarint(protowire.AppendTag(data, protowire.Number(number), protowire.VarintType), uint64(v))
}

// Each of the next functions returns an order of 1 KiB. It has a customer, as many pairs of a text and an integer as fit,
// a total and a status.
const paddedSize = 1000

func paddingText(i int) string { return fmt.Sprint("some words of text ", i) }

func jsonOrder(testing.TB) (*decode.Decoder, []byte) {
	data := []byte(`{"customer":{"id":48211,"name":"Alice Example","tags":["new","sale"]}`)
	for i := 0; len(data) < paddedSize-30; i++ {
		data = fmt.Appendf(data, `,"text%d":%q,"n%[1]d":%[3]d`, i, paddingText(i), i*7919)
	}
	return nil, append(data, `,"total":19.90,"status":"paid"}`...)
}

func avroOrder(t testing.TB) (*decode.Decoder, []byte) {
	schema := `{"type":"record","name":"Order","fields":[{"name":"customer","type":{"type":"record","name":"Customer","fields":[
		{"name":"id","type":"long"},{"name":"name","type":"string"},{"name":"tags","type":{"type":"array","items":"string"}}]}}`
	data := append(avroString(binary.AppendVarint(nil, 48211), "Alice Example"), 4)
	data = append(avroString(avroString(data, "new"), "sale"), 0)
	for i := 0; len(data) < paddedSize; i++ {
		schema += fmt.Sprintf(`,{"name":"text%d","type":"string"},{"name":"n%[1]d","type":"long"}`, i)
		data = binary.AppendVarint(avroString(data, paddingText(i)), int64(i*7919))
	}
	schema += `,{"name":"total","type":{"type":"bytes","logicalType":"decimal","precision":9,"scale":2}},{"name":"status","type":"string"}]}`
	return schemaDecoder(t, "avro:Order", "order.avsc", schema), avroString(avroString(data, "\x07\xc6"), "paid")
}

func protobufOrder(t testing.TB) (*decode.Decoder, []byte) {
	schema := `syntax = "proto3"; message Customer { int64 id = 1; string name = 2; repeated string tags = 3; } message Order { Customer customer = 1;`
	data := protoString(nil, 1, string(protoString(protoString(protoString(protoVarint(nil, 1, 48211), 2, "Alice Example"), 3, "new"), 3, "sale")))
	number := 2
	for i := 0; len(data) < paddedSize; i, number = i+1, number+2 {
		schema += fmt.Sprintf("string text%d = %d; int64 n%[1]d = %[3]d;", i, number, number+1)
		data = protoVarint(protoString(data, number, paddingText(i)), number+1, int64(i*7919))
	}
	schema += fmt.Sprintf("double total = %d; string status = %d; }", number, number+1)
	data = protowire.AppendFixed64(protowire.AppendTag(data, protowire.Number(number), protowire.Fixed64Type), math.Float64bits(19.9))
	return schemaDecoder(t, "protobuf:Order", "order.proto", schema), protoString(data, number+1, "paid")
}

// BenchmarkFilter filters records of 1 KiB by their last fields. It reports records for each second of CPU time, which
// includes the garbage collector.
func BenchmarkFilter(b *testing.B) {
	for _, format := range []struct {
		name  string
		order func(testing.TB) (*decode.Decoder, []byte)
	}{{"json", jsonOrder}, {"avro", avroOrder}, {"protobuf", protobufOrder}} {
		d, data := format.order(b)
		r := &kgo.Record{Topic: "t", Key: []byte("k"), Value: data}
		if got := outcome(b, "", `value.status == "paid" and value.total == 19.9`, d, r); got != "true" {
			b.Fatalf("%s: got %s", format.name, got)
		}
		for _, test := range [][3]string{{"string", "", `value.status == "open"`}, {"decimal", "", `value.total > 99.5`}, {"substring", "order-4711", ""}} {
			b.Run(format.name+"/"+test[0], func(b *testing.B) {
				f, err := New(test[1], test[2], d)
				if err != nil {
					b.Fatal(err)
				}
				b.ReportAllocs()
				used := cputime.Of(func() {
					for ctx := b.Context(); b.Loop(); {
						if matched, err := f.Match(ctx, r); matched || err != nil {
							b.Fatal(matched, err)
						}
					}
				})
				b.ReportMetric(float64(b.N)/used.Seconds(), "records/cpu-s")
			})
		}
	}
}
