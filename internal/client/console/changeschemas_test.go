package console

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/gregor-kafka/gregor/internal/schema"
)

func TestProduceWithSchema(t *testing.T) {
	withRegistry(t, func(f *brokerFixture) {
		const target = "produce?topic=orders"
		f.register("orders-value", schema.Avro, orderV1)
		f.register("orders-value", schema.Avro, orderV2)
		f.register("orders-key", schema.JSON, `{"type":"string"}`)
		f.register("events", schema.Protobuf, `syntax = "proto3"; message First {} message Second { int32 n = 1; map<string, bool> flags = 2; }`)
		offset := 0
		produces := func(key, value string, pairs ...string) {
			f.Helper()
			f.applyChange(target, changeFields(pairs...)).hasStatus(http.StatusOK)
			record := fmt.Sprint("record?topic=orders&partition=0&offset=", offset)
			offset++
			for part, want := range map[string]string{"key": key, "value": value} {
				if want != "" {
					f.changeEqual(f.page(record+"&raw="+part).body, want)
				}
			}
		}
		produces("", "\x00\x00\x00\x00\x02\x0e\x02x", "value", `{"id":7,"note":"x"}`, "value-schema", "orders-value", "key-schema", "orders-key")
		produces("\x00\x00\x00\x00\x03\"k\"", "\x00\x00\x00\x00\x01\x0e", "key", `"k"`, "key-schema", "orders-key", "value", `{"id":7}`, "value-schema", "orders-value@1")
		produces("", "\x00\x00\x00\x00\x04\x02\x02\x08\x05", "value", `{"n":5}`, "value-schema", "events", "value-message", "Second")
		// The confirmation encodes again, and must get the preview's bytes for a map too.
		produces("", "", "value", `{"flags":{"a":true,"b":true,"c":true,"d":true,"e":true,"f":true,"g":true,"h":true,"i":true}}`, "value-schema", "events", "value-message", "Second")
		produces("k", "", "key", "k", "value-encoding", "null", "value-schema", "orders-value")
		f.page("messages?topic=orders").shows(`{"id":7,"note":"x"}`, `"n":5`)

		form := changeFields("value", `{"id":7,"note":""}`, "value-schema", "orders-value")
		preview := f.post(target, form).shows("orders-value, version 2 (AVRO, ID 2)",
			`printf %s '{"id":7,"note":""}' | gregor produce orders --partition 0 --value-schema orders-value@2 --whole`)
		f.register("orders-value", schema.Avro, `{"type":"record","name":"Order","doc":"3","fields":[{"name":"id","type":"long"},{"name":"note","type":"string"}]}`)
		f.confirmChange(target, preview.changeDigest()).hasStatus(http.StatusConflict).shows("version 3")

		f.changeRejects(target, "value", "does not match version 3", "value", `{"id":"seven"}`, "value-schema", "orders-value")
		f.changeRejects(target, "key", "does not match version 1", "key", "7", "key-schema", "orders-key")
		f.changeRejects(target, "value-schema", "not found", "value", "{}", "value-schema", "missing")
		f.changeRejects(target, "value-schema", "versions start at 1", "value", "{}", "value-schema", "orders-value@0")
		f.changeRejects(target, "value-schema", "only Protobuf", "value", "{}", "value-schema", "orders-value", "value-message", "Second")
		f.changeRejects(target, "value-schema", "needs a schema", "value", "{}", "value-message", "Second")
		f.changeRejects(target, "value-encoding", "JSON text", "value", "e30", "value-encoding", "base64", "value-schema", "orders-value")
	})
}

func TestProduceExplainsSchemaValidation(t *testing.T) {
	withRegistry(t, func(f *brokerFixture) {
		f.register("checked-value", schema.Avro, orderV1)
		f.addTopic("checked", 1, map[string]string{"confluent.value.schema.validation": "true"})
		f.applyChange("produce?topic=checked", changeFields("value", `{"id":7}`)).hasStatus(http.StatusBadRequest).shows("validates schemas").hides("compacted")
		f.applyChange("produce?topic=checked", changeFields("value", `{"id":7}`, "value-schema", "checked-value")).hasStatus(http.StatusOK)
	})
}
