package console

import (
	"net/http"
	"testing"

	"github.com/gregor-kafka/gregor/internal/schema"
)

func TestProduceOffersSamples(t *testing.T) {
	withRegistry(t, func(f *brokerFixture) {
		const target = "produce?topic=orders"
		f.page(target).hides("Fill in a sample")
		f.register("orders-value", schema.Avro, orderV1)
		f.register("json", schema.JSON, `{"properties":{"sku":{"type":"string","pattern":"^TEA-[0-9]$"}},"required":["sku"]}`)
		f.register("events", schema.Protobuf, `syntax = "proto3"; message First {} message Second { bool paid = 1; }`)
		f.register("nothing", schema.JSON, `{"not":{}}`)
		f.page(target).shows("Fill in a sample value").hides("sample key")
		accepts := func(want string, pairs ...string) {
			f.Helper()
			filled := f.post(target, f.page(target).browserForm(append(pairs, "headers", "kept=1")...)).hasStatus(http.StatusOK).browserForm()
			f.changeEqual(filled.Get("headers"), "kept=1")
			f.applyChange(target, filled).hasStatus(http.StatusOK).shows("Wrote the record")
			f.page("messages?topic=orders&limit=1").shows(want)
		}
		accepts(`{"id":1}`, "help", "sample-value", "value-encoding", "null")
		accepts(`{"sku":"TEA-1"}`, "help", "sample-value", "value-schema", "json")
		accepts(`"paid":true`, "help", "sample-key", "key-schema", "events", "key-message", "Second", "value-schema", "")
		f.changeEqual(f.changeTopic("orders").Partitions[0].End, int64(3)) // the button writes nothing
		f.changeRejects(target, "value-schema", "found no value", "help", "sample-value", "value-schema", "nothing", "value", "kept")
		f.changeRejects(target, "value-schema", "needs a schema", "help", "sample-value")
	})
}
