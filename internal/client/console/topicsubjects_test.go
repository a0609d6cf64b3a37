package console

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/schema"
)

func TestProduceUsesTheTopicsSubjects(t *testing.T) {
	withRegistry(t, func(f *brokerFixture) {
		const target = "produce?topic=orders"
		preview := func(pairs ...string) response { return f.post(target, changeFields(pairs...)).hasStatus(http.StatusOK) }
		preview("key", "k", "value", "v").hides("subject", "unknown")
		f.register("orders-Order", schema.Avro, orderV1)
		f.changeEqual(f.page(target).shows("the subject orders-Order").changeInputs().Get("value-schema"), "")
		preview("key", "k", "value", "v").shows("The value has no schema", "orders-Order").hides("The key has")
		preview("value", `{"id":7}`, "value-schema", "orders-Order").hides("fail")

		f.register("orders-value", schema.Avro, orderV1)
		f.register("orders-value", schema.Avro, orderV2)
		f.register("orders-key", schema.JSON, `{"type":"string"}`)
		form := f.page(target).changeInputs()
		form.Set("key", `"k"`)
		form.Set("value", `{"id":7}`)
		f.confirmChange(target, f.post(target, form).hides("fail").changeDigest()).hasStatus(http.StatusOK)
		f.changeEqual(f.page("record?topic=orders&partition=0&offset=0&raw=key").body, "\x00\x00\x00\x00\x03\"k\"")
		f.changeEqual(f.page("record?topic=orders&partition=0&offset=0&raw=value").body, "\x00\x00\x00\x00\x02\x0e\x00")

		digest := preview("key", "k", "value", "v", "value-schema", "").shows("The key has no schema", "The value has no schema").changeDigest()
		f.changeEqual(f.post(target, changeFields("digest", digest, "edit", "true")).changeInputs().Get("value-schema"), "")
		preview("key", "k", "value-encoding", "null").shows("The key has no schema").hides("The value has")
		preview("value", `{"id":7}`, "value-schema", "orders-value@1").hides("fail", "unknown")
		preview("value", `"v"`, "value-schema", "orders-key").shows("ID 3, which is not an active version of the subject orders-value")
		preview("value", "AAAAAGMO", "value-encoding", "base64").shows("ID 99, which is not")
		header := schema.ValueHeader + "=" + base64.StdEncoding.EncodeToString(schema.AppendID(nil, 1))
		preview("value", "Dg", "value-encoding", "base64", "headers", header, "headers-encoding", "base64").hides("fail")
		f.changeRejects(target, "headers", "already names", "value", `{"id":7}`, "value-schema", "orders-value", "headers", header, "headers-encoding", "base64")
		f.changeRejects(target, "key", "double quotes", "key", "k", "key-schema", "orders-key")
		f.changeRejects(target, "value", "For a tombstone", "value", "null", "value-schema", "orders-value")
		f.register("orders-key", schema.JSON, `{"type":"string","description":"2"}`)
		preview("key", `"k"`, "key-schema", "orders-key", "value-encoding", "null").shows("keys have another version")

		f.addTopic("plain", 1, nil)
		f.produce(&kgo.Record{Topic: "plain", Value: []byte("v")})
		f.post("replay?topic=plain&partition=0&offset=0", changeFields("to-topic", "orders")).shows("The value has no schema")
		f.post("replay?topic=orders&partition=0&offset=0", changeFields("to-topic", "orders")).hasStatus(http.StatusOK).hides("fail")
	})
}

func TestProduceWithUnknownSubjects(t *testing.T) {
	for _, status := range []int{http.StatusServiceUnavailable, http.StatusForbidden, http.StatusUnauthorized, http.StatusNotFound} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }))
		defer server.Close()
		withConsole(t, 1, "", func(f *fixture) {
			const target, unknown = "produce?topic=orders", "unknown which schemas"
			f.createTopic("orders", 1)
			f.page(target).hides(unknown)
			f.useRegistry(&mockRegistry{url: server.URL})
			f.page(target).shows(unknown, fmt.Sprint("HTTP ", status))
			f.confirmChange(target, f.post(target, changeFields("value", "v")).shows(unknown).changeDigest()).hasStatus(http.StatusOK)
			f.post("replay?topic=orders&partition=0&offset=0", changeFields("timestamp", "now")).shows(unknown)
		})
	}
}

// Each value is written as the console shows it, so it must come back unchanged.
func TestProduceAcceptsWhatTheConsoleShows(t *testing.T) {
	withRegistry(t, func(f *brokerFixture) {
		offset := 0
		check := func(kind schema.Type, text, value string) {
			f.Helper()
			subject := fmt.Sprint("case", offset)
			f.register(subject, kind, text)
			f.applyChange("produce?topic=orders", changeFields("value", value, "value-schema", subject)).hasStatus(http.StatusOK)
			var got struct{ Value, ValueReadable json.RawMessage }
			f.must(json.Unmarshal([]byte(f.page(fmt.Sprint("record?format=json&topic=orders&partition=0&offset=", offset)).body), &got))
			f.changeEqual(cmp.Or(string(got.ValueReadable), string(got.Value)), value)
			offset++
		}
		items := func(text, values string) {
			f.Helper()
			check(schema.Avro, `{"type":"array","items":`+text+`}`, "["+values+"]")
		}
		check(schema.Avro, `"bytes"`, `"AQI="`)
		items(`["null","int","long"]`, `null,{"@type":"long","value":5}`)
		items(`["string","float"]`, `"a",0.1`)
		items(`"double"`, `"NaN","-Infinity",0.1`)
		items(`{"type":"long","logicalType":"timestamp-millis"}`, `"1969-12-31T23:59:59.999Z"`)
		items(`{"type":"int","connect.name":"io.debezium.time.Date"}`, `"1990-01-01"`)
		items(`{"type":"long","connect.name":"io.debezium.time.NanoTime"}`, `"01:02:03.000000005"`)
		items(`{"type":"long","connect.name":"io.debezium.time.MicroTimestamp"}`, `"1970-01-01T00:00:01"`)
		items(`{"type":"long","connect.name":"io.debezium.time.MicroDuration"}`, `"-1.5s"`)
		items(`{"type":"bytes","logicalType":"big-decimal"}`, `20.00,-128,7e2`)
		items(`{"type":"fixed","name":"F","size":4,"logicalType":"decimal","precision":"6","scale":"2"}`, `-1.29`)
		items(`{"type":"bytes","connect.name":"org.apache.kafka.connect.data.Decimal","connect.parameters":{"scale":"2"}}`, `1.28`)
		items(`{"type":"bytes","logicalType":"decimal","precision":9,"scale":-2,"connect.parameters":{"scale":"-2"},
			"connect.name":"org.apache.kafka.connect.data.Decimal"}`, `7e2`)
		items(`["null",{"type":"record","name":"io.debezium.data.VariableScaleDecimal","fields":[{"name":"scale","type":"int"},{"name":"value","type":"bytes"}]}]`, `-0.001,null`)
		check(schema.JSON, `{"type":"object"}`, `{"n":12345678901234567890.10,"s":"\u202e"}`)
		check(schema.Protobuf, `syntax = "proto3"; import "confluent/type/decimal.proto"; import "google/protobuf/any.proto";
			import "google/protobuf/field_mask.proto"; import "google/protobuf/timestamp.proto";
			message Row { int64 big_id = 1; map<string, confluent.type.Decimal> prices = 2; repeated google.protobuf.Any any = 3; google.protobuf.Timestamp at = 4; }
			message Rate { VariableScaleDecimal rate = 1; } message VariableScaleDecimal { int32 scale = 1; bytes value = 2; }`,
			`{"big_id":9007199254740993,"prices":{"key":-20.50},"any":[{"@type":"x/Rate","rate":1.5},`+
				`{"@type":"x/google.protobuf.FieldMask","value":{"paths":["big_id","at"]}}],"at":"2020-05-01T00:00:00.5Z"}`)
	})
}
