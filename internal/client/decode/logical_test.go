package decode

import (
	"fmt"
	"math"
	"testing"
)

func logical(kind, name string) string {
	return fmt.Sprintf(`{"type":%q,"logicalType":%q}`, kind, name)
}

func TestAvroLogicalTypes(t *testing.T) {
	const variable = `{"type":"record","name":"VariableScaleDecimal","namespace":"io.debezium.data",
		"fields":[{"name":"scale","type":"int"},{"name":"value","type":"bytes"}]}`
	for _, c := range []struct {
		schema          string
		data            []byte
		plain, readable string
	}{
		{logical("int", "date"), zigzag(7305), "7305", `"1990-01-01"`},
		{logical("int", "date"), zigzag(-1), "-1", `"1969-12-31"`},
		{logical("int", "date"), zigzag(math.MaxInt32), "2147483647", "2147483647"},
		{logical("int", "time-millis"), zigzag(3_723_500), "3723500", `"01:02:03.5"`},
		{logical("long", "time-micros"), zigzag(-1), "-1", "-1"},
		{logical("long", "timestamp-millis"), zigzag(-1), "-1", `"1969-12-31T23:59:59.999Z"`},
		{logical("long", "timestamp-millis"), zigzag(int64(math.MaxInt64)), "9223372036854775807", "9223372036854775807"},
		{logical("long", "timestamp-micros"), zigzag(int64(1588291200000001)), "1588291200000001", `"2020-05-01T00:00:00.000001Z"`},
		{logical("long", "local-timestamp-nanos"), zigzag(1), "1", `"1970-01-01T00:00:00.000000001"`},
		{logical("bytes", "big-decimal"), zigzag(string(zigzag("\x07\xd0", 2))), `"BAfQBA=="`, "20.00"},
		{`{"type":"long","connect.name":"io.debezium.time.MicroTimestamp"}`, zigzag(1_000_000), "1000000", `"1970-01-01T00:00:01"`},
		{`{"type":"long","connect.name":"io.debezium.time.MicroDuration"}`, zigzag(-1_500_000), "-1500000", `"-1.5s"`},
		{variable, zigzag(3, "\xff"), `{"scale":3,"value":"/w=="}`, "-0.001"},
		{`{"type":"bytes","logicalType":"decimal","precision":9,"scale":-2,"connect.parameters":{"scale":"-2"},
			"connect.name":"org.apache.kafka.connect.data.Decimal"}`, zigzag("\x07"), `"Bw=="`, "7e2"},
	} {
		v := decodeAvro(t, c.schema, c.data)
		wantJSON(t, v, c.plain)
		wantReadable(t, v, c.readable)
	}
}

// The specification asks readers to use the underlying type of an invalid logical type.
func TestInvalidAvroLogicalTypes(t *testing.T) {
	for _, attributes := range []string{
		`"logicalType":"decimal","precision":9,"scale":-2`, `"logicalType":"decimal","precision":3,"scale":5`, `"logicalType":"decimal","scale":2`,
		`"logicalType":"decimal","precision":0`, `"logicalType":"decimal","precision":"many"`, `"logicalType":"decimal","precision":9,"scale":1.5`,
		`"logicalType":"decimal","precision":99999999999999999999`, `"logicalType":"date"`, `"logicalType":"uuid"`, `"logicalType":"duration"`,
		`"logicalType":7`, `"logicalType":null`, `"logicalType":"unknown","precision":{}`, `"gregor.meaning":"decimal 2"`,
	} {
		wantReadable(t, decodeAvro(t, `{"type":"bytes",`+attributes+`}`, zigzag("\x07")), `"Bw=="`)
		wantReadable(t, decodeAvro(t, `["null",{"type":"fixed","name":"F","size":1,`+attributes+`}]`, []byte{2, 7}), `"Bw=="`)
		wantReadable(t, decodeAvro(t, `{"type":"long",`+attributes+`}`, zigzag(7)), "7")
	}
	wantReadable(t, decodeAvro(t, `{"type":"fixed","name":"F","size":1,"logicalType":"decimal","precision":3}`, []byte{7}), `"Bw=="`)
	wantReadable(t, decodeAvro(t, `{"type":"fixed","name":"F","size":1,"logicalType":"decimal","precision":2}`, []byte{7}), "7")
}

func TestAvroUnionBranchesDiffer(t *testing.T) {
	record := func(name string) string {
		return `{"type":"record","name":"` + name + `","fields":[{"name":"cents","type":"long"}]}`
	}
	mixed := `["null",` + record("a.In") + `,` + record("a.Out") + `,{"type":"map","values":"long"},"int","long","string",
		{"type":"enum","name":"E","symbols":["A"]},"boolean"]`
	for _, c := range []struct {
		schema          string
		data            []byte
		plain, readable string
	}{
		{mixed, zigzag(0), "null", "null"},
		{mixed, zigzag(1, 5), `{"@type":"a.In","cents":5}`, `{"@type":"a.In","cents":5}`},
		{mixed, zigzag(2, 5), `{"@type":"a.Out","cents":5}`, `{"@type":"a.Out","cents":5}`},
		{mixed, zigzag(3, 1, "cents", 5, 0), `{"cents":5}`, `{"cents":5}`},
		{mixed, zigzag(4, 5), "5", `{"@type":"int","value":5}`},
		{mixed, zigzag(5, 5), "5", `{"@type":"long","value":5}`},
		{mixed, zigzag(6, "A"), `"A"`, `{"@type":"string","value":"A"}`},
		{mixed, zigzag(7, 0), `"A"`, `{"@type":"E","value":"A"}`},
		{mixed, zigzag(8, []byte{1}), "true", "true"},
		{`["null","string",` + record("R") + `]`, zigzag(2, 5), `{"cents":5}`, `{"cents":5}`},
		{`["string",` + logical("int", "date") + `]`, zigzag(1, 0), "0", `{"@type":"int","value":"1970-01-01"}`},
	} {
		v := decodeAvro(t, c.schema, c.data)
		wantJSON(t, v, c.plain)
		wantReadable(t, v, c.readable)
	}
}

func TestConnectEnvelope(t *testing.T) {
	const (
		decimal = `"type":"bytes","name":"org.apache.kafka.connect.data.Decimal","parameters":{"scale":"2"}`
		schema  = `"schema":{"type":"struct","fields":[{"field":"after","type":"struct","name":"db.Value","fields":[` +
			`{"field":"price",` + decimal + `},{"field":"numeric",` + decimal + `},{"field":"none",` + decimal + `},` +
			`{"field":"born","type":"int32","name":"io.debezium.time.Date"},` +
			`{"field":"rate","type":"struct","name":"io.debezium.data.VariableScaleDecimal"},` +
			`{"field":"list","type":"array","items":{` + decimal + `}},` +
			`{"field":"map","type":"map","keys":{"type":"string"},"values":{` + decimal + `}},{"field":"note","type":"string"}]}]}`
		stored = `"payload":{"after":{"price":"B9A=","numeric":1.5,"none":null,"born":7305,"rate":{"scale":1,"value":"Dw=="},` +
			`"list":["/w==","not base64"],"map":{"k":"AQ=="},"note":"B9A="}}`
		readable = `"payload":{"after":{"price":20.00,"numeric":1.5,"none":null,"born":"1990-01-01","rate":1.5,` +
			`"list":[-0.01,"not base64"],"map":{"k":0.01},"note":"B9A="}}`
	)
	for _, format := range []string{"auto", "json"} {
		v := decodeAs(t, nil, format, []byte(" { "+schema+", "+stored+"}"))
		wantJSON(t, v, "{"+schema+","+stored+"}")
		wantReadable(t, v, "{"+schema+","+readable+"}")
		wantReadable(t, decodeAs(t, nil, format, []byte("{"+stored+","+schema+"}")), "{"+readable+","+schema+"}")
	}
}

func TestDebeziumDecimalInProtobuf(t *testing.T) {
	c := openFiles(t, writeFiles(t, "row.proto", `syntax = "proto3";
		message Row { VariableScaleDecimal rate = 1; message VariableScaleDecimal { int32 scale = 1; bytes value = 2; } }`))
	v := decodeAs(t, c, "protobuf:Row", wire(1, wire(1, 1, 2, "\x0f")))
	wantJSON(t, v, `{"rate":{"scale":1,"value":"Dw=="}}`)
	wantReadable(t, v, `{"rate":1.5}`)
}

func TestOnlyUnsafeCharactersAreEscaped(t *testing.T) {
	v := decodeAs(t, nil, "auto", []byte(`{"M\u00fcller \ud83d\ude00": "\/\u0041\"\n\u001b`+"\u202e\x7f"+`"}`))
	wantReadable(t, v, `{"Müller 😀":"/A\"\n\u001b\u202e\u007f"}`)
}
