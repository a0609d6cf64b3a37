package filter

import (
	"encoding/binary"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/decode"
)

// wantOutcomes checks expressions. want is "true", "false", or a part of an error.
func wantOutcomes(t *testing.T, d *decode.Decoder, r *kgo.Record, want string, expressions ...string) {
	t.Helper()
	for _, expression := range expressions {
		if got := outcome(t, "", expression, d, r); got != want && (want == "true" || want == "false" || !strings.Contains(got, want)) {
			t.Errorf("%s with the key %q: got %s, want %s", expression, r.Key, got, want)
		}
	}
}

func typedAvro(t *testing.T) (*decode.Decoder, *kgo.Record) {
	d := schemaDecoder(t, "avro:User", "user.avsc", `{"type":"record","name":"User","fields":[
		{"name":"created","type":{"type":"long","logicalType":"timestamp-micros"}},
		{"name":"born","type":{"type":"int","logicalType":"date"}},
		{"name":"alarm","type":{"type":"int","logicalType":"time-millis"}},
		{"name":"seconds","type":"long"},
		{"name":"state","type":{"type":"enum","name":"State","symbols":["DONE","FAILED"]}},
		{"name":"size","type":["int","long"]},
		{"name":"event","type":[{"type":"record","name":"In","fields":[]},{"type":"record","name":"Out","fields":[]}]},
		{"name":"raw","type":"bytes"},
		{"name":"price","type":{"type":"bytes","connect.name":"org.apache.kafka.connect.data.Decimal","connect.parameters":{"scale":"2"}}}]}`)
	var data []byte
	for _, n := range []int64{1588291200_000001, 7305, 7 * 3600_000, 1588291200, 1, 1, 5, 1} {
		data = binary.AppendVarint(data, n)
	}
	return d, &kgo.Record{Value: avroString(avroString(data, "\xd7\x6d\xf8"), "\x07\xd0"), Timestamp: time.Date(2020, 5, 1, 1, 0, 0, 0, time.UTC)}
}

func TestAvroValuesKeepTheirTypes(t *testing.T) {
	d, r := typedAvro(t)
	wantOutcomes(t, d, r, "true",
		`value.created < date("2026-01-01")`, `value.created > date("2020-05-01")`, `value.created == date("2020-05-01T00:00:00.000001Z")`,
		`value.created == "2020-05-01T02:00:00.000001+02:00"`, `value.created startsWith "2020-05"`, `date(value.created) < timestamp`,
		`timestamp - value.created < duration("1h")`, `value.created + duration("30m") * 2 > timestamp`, `value.created > value.born`,
		`value.born > date("1980-01-01")`, `value.born == "1990-01-01"`, `value.born + duration("24h") == date("1990-01-02")`,
		`value.alarm == "07:00"`, `value.alarm > duration("6h")`, `value.seconds * 1000 == date("2020-05-01")`,
		`value.state == "FAILED"`, `value contains "FAILED"`, `value.size == 5`, `value.size["@type"] == "long"`, `value.size.value == 5`,
		`value.event["@type"] == "Out"`, `value.raw == "1234"`, `value.raw == b"\xd7\x6d\xf8"`, `value.price == 20`, `value.price > 19.99`,
		// A number without a unit counts in the unit of the field.
		`value.created == 1588291200000001`, `value.born == 7305`, `value.created - duration("1s") == 1588291199000001`,
		`value.created / 1000 > date("2020-05-01")`, `value.created < date("2020-05-02") * 1000`, `value.created startsWith "1588"`, `value.price == "B9A="`)
	wantOutcomes(t, d, r, "false", `value.created > date("2026-01-01")`, `value.born < "1990-01-01"`, `value.event["@type"] == "In"`, `value.raw == "12"`)
	wantOutcomes(t, d, r, "cannot compare", `value.raw > 0`, `value.raw == 1234`, `value.state == 1`, `value.created > "soon"`, `value.alarm < timestamp`)
	wantOutcomes(t, d, r, "looks like seconds; multiply it by 1000", `value.seconds > date("2020-01-01")`, `now() > value.seconds`, `timestamp < 1767225600`)
	wantOutcomes(t, d, r, "looks like seconds; multiply it by 1000", `timestamp - value.seconds < duration("2h")`, `value.seconds - timestamp < 0`,
		`value.seconds + duration("1h") > now()`, `duration("1h") + value.seconds > now()`, `value.seconds - duration("1h") > timestamp`)
	wantOutcomes(t, d, r, "true", `timestamp - value.seconds * 1000 < duration("2h")`, `timestamp - 2592000000 < value.created`,
		`timestamp + value.seconds > timestamp`, `timestamp - value.seconds * duration("1ms") < timestamp`)
	wantOutcomes(t, d, r, "a time in days, but looks like seconds; divide it by 86400", `value.seconds > value.born`)
	wantOutcomes(t, nil, r, "of binary data; choose its format", `value.state == "FAILED"`, `value.state != "FAILED"`, `value?.state == nil`)
}

func TestProtobufValuesKeepTheirTypes(t *testing.T) {
	d := schemaDecoder(t, "protobuf:Job", "job.proto", `syntax = "proto3"; import "google/protobuf/timestamp.proto"; import "google/protobuf/duration.proto";
		message Job { google.protobuf.Timestamp at = 1; google.protobuf.Duration took = 2; map<int32, string> names = 3; E e = 4; enum E { A = 0; } }`)
	data := protoString(nil, 1, string(protoVarint(protoVarint(nil, 1, 1588291200), 2, 1)))
	data = protoString(protoString(data, 2, string(protoVarint(nil, 1, 90))), 3, string(protoString(protoVarint(nil, 1, 7), 2, "x")))
	r := &kgo.Record{Value: protoVarint(data, 4, 9)}
	wantOutcomes(t, d, r, "true", `value.at > date("2020-05-01")`, `value.at == "2020-05-01T00:00:00.000000001Z"`, `date(value.at) < now()`,
		`value.at < "2021"`, `value.at startsWith "2020"`, `value.took > duration("1m")`, `value.took > "100ms"`, `value.took == "90s"`,
		`value.names[7] == "x"`, `value.names["7"] == "x"`, `7 in value.names`, `value.e != "A"`, `value.e == 9`)
	wantOutcomes(t, d, r, "has no field", `value.at.seconds > 0`, `value.took.nanos == 0`)
}

func TestTextThatLooksLikeJSONStaysText(t *testing.T) {
	for key, equal := range map[string][]string{
		"1.1": {`"1.1"`, "1.1", "1.10"}, "1.10": {`"1.10"`, "1.1", "1.10"}, "1e3": {`"1e3"`, "1000"}, "true": {`"true"`, "true"}, "null": {`"null"`},
		`"a"`: {`"a"`, `'"a"'`}, "[1]": {`"[1]"`, "[1]"}, `{"a": 1}`: {`'{"a": 1}'`},
	} {
		r := &kgo.Record{Key: []byte(key)}
		for _, other := range []string{`"1.1"`, `"1.10"`, `"1000"`, `"true"`, `"null"`, "nil", `"a"`, `"[1]"`} {
			if !strings.Contains(" "+strings.Join(equal, " ")+" ", " "+other+" ") {
				wantOutcomes(t, nil, r, "false", "key == "+other)
			}
		}
		for _, other := range equal {
			wantOutcomes(t, nil, r, "true", "key == "+other)
		}
	}
}

// A field of plain text is missing. A field of data in a format that was not decoded may exist.
func TestFieldOfUndecodedData(t *testing.T) {
	for data, want := range map[string]string{
		"tea": "false", "": "false", "[INFO] started\n": "false", "7": "false",
		"\x00\x00\x00\x00\x01\x02": "binary data", "\xff": "binary data", "\n a long enough name for a length": "binary data",
		`{"a": NaN}`: "invalid JSON", `[{"a": 1`: "invalid JSON", "\ufeff{\"a\": 1}": "invalid JSON", `"{\"a\": 1}"`: "needs fromJSON",
	} {
		wantOutcomes(t, nil, &kgo.Record{Key: []byte(data)}, want, "key.a == 1")
	}
}

// The search text, a pattern and the operator contains find the same records.
func TestMatchersAgree(t *testing.T) {
	avro, user := typedAvro(t)
	spaced := &kgo.Record{Value: []byte(`{"status": "paid", "name": "M\u00fcller", "n":15,"list":[1,2], "note": "a,b \"c\""}`)}
	for _, test := range []struct {
		d              *decode.Decoder
		r              *kgo.Record
		found, missing []string
	}{
		{nil, spaced, []string{`"status":"paid"`, `"status": "paid"`, "Müller", `u00fc`, `ller","n":15`, "15,\n  \"list\": [\n    1,", " 15", `b "c"`, `b \"c\"" }`},
			[]string{"müller", " 5", "1 5", "a, b", `"pa id"`}},
		{avro, user, []string{"FAILED", `"born": "1990-01-01"`, `"born":7305`, `"price":20.00`, `"@type":"Out"`}, []string{"DONE", "1991"}},
	} {
		for want, texts := range map[string][]string{"true": test.found, "false": test.missing} {
			for _, text := range texts {
				if got := outcome(t, text, "", test.d, test.r); got != want {
					t.Errorf("the text %q: got %s, want %s", text, got, want)
				}
				wantOutcomes(t, test.d, test.r, want, "value contains `"+text+"`")
				if strings.Contains(text, " ") && regexp.QuoteMeta(text) != text {
					continue // a real pattern must match the white space of one form
				}
				matched, err := (*Filter)(nil).WithPattern(regexp.MustCompile(regexp.QuoteMeta(text)), test.d).Match(t.Context(), test.r)
				if matched != (want == "true") || err != nil {
					t.Errorf("the pattern %q: got %t and %v, want %s", text, matched, err, want)
				}
			}
		}
	}
}

func TestPatternsMatchWholeParts(t *testing.T) {
	r := &kgo.Record{Key: []byte("\xff\n"), Value: []byte(`{"a": "b"}`), Headers: []kgo.RecordHeader{{Key: "h", Value: []byte("v")}}}
	for pattern, want := range map[string]bool{`^h=v$`: true, `^\{"a":"b"\}$`: true, `^b$`: false, `^v$`: false, `ff`: false, `n`: false, `\n$`: true} {
		if got, err := (*Filter)(nil).WithPattern(regexp.MustCompile(pattern), nil).Match(t.Context(), r); got != want || err != nil {
			t.Errorf("%s: got %t and %v", pattern, got, err)
		}
	}
}
