package decode

import (
	"context"
	"errors"
	"strings"
	"testing"
)

// withRegistry gives a catalog a registry without a network.
func withRegistry(c *Catalog, documents map[int32]registryDocument) *Catalog {
	c.registry = newRegistry(func(_ context.Context, key schemaKey) (registrySchema, error) {
		document, ok := documents[key.id.ID]
		if !ok {
			return registrySchema{}, errors.New("HTTP 404 Not Found")
		}
		return document.compile(key)
	})
	return c
}

func wantWarning(t *testing.T, v Result, want string) {
	t.Helper()
	if !strings.Contains(v.Warning, want) || want == "" && v.Warning != "" {
		t.Errorf("%s has the warning %q, want %q", plainJSON(v), v.Warning, want)
	}
}

func TestAvroIsReadWithWritersSchema(t *testing.T) {
	const (
		old = `{"type":"record","name":"T","fields":[{"name":"payer","type":"string"},{"name":"payee","type":"string"}]}`
		new = `{"type":"record","name":"T","fields":[{"name":"payee","type":"string"},{"name":"payer","type":"string"}]}`

		asOld, asNew = `{"payer":"ann","payee":"bob"}`, `{"payee":"ann","payer":"bob"}`
	)
	dir, payload := writeFiles(t, "t.avsc", new, "zeros.avsc", `{"type":"fixed","name":"Z","size":6}`), zigzag("ann", "bob")
	alone, both := openFiles(t, dir), withRegistry(openFiles(t, dir), map[int32]registryDocument{1: {Schema: old}, 2: {Schema: `"int"`}})
	for _, test := range []struct {
		catalog       *Catalog
		data          []byte
		want, warning string
	}{
		{both, framed(1, payload), asOld, ""},
		{both, payload, asNew, ""},
		{both, framed(9, payload), asNew, "instead of its writer's schema, ID 9: HTTP 404"},
		{alone, framed(1, payload), asNew, "ID 1: no schema registry is configured"},
	} {
		v := decodeAs(t, test.catalog, "avro:T", test.data)
		wantJSON(t, v, test.want)
		wantWarning(t, v, test.warning)
	}
	wantFailure(t, decodeAs(t, both, "avro:T", framed(2, payload)), "cannot decode as avro ID 2")
	wantJSON(t, decodeAs(t, both, "avro:Z", framed(1, []byte{0xff})), `"AAAAAAH/"`) // only starts like a schema ID

	d, err := alone.Decoder("", "avro:T")
	if err != nil {
		t.Fatal(err)
	}
	for _, data := range [][]byte{payload, framed(1, payload), framed(2, payload)} {
		decodeValue(d, "transfers", nil, data)
	}
	if got := d.Warning(); !strings.HasPrefix(got, "transfers-0 offset 0: the value may be wrong") || !strings.Contains(got, "ID 1") {
		t.Errorf("the decoder has the warning %q", got)
	}
}

func TestProtobufIsReadWithWritersMessage(t *testing.T) {
	const payment, refund = `message Payment { int64 paid = 1; }`, `message Refund { int64 refunded = 1; }`
	dir := writeFiles(t, "shop.proto", `syntax = "proto3";`+payment+refund)
	alone := openFiles(t, dir)
	both := withRegistry(openFiles(t, dir), map[int32]registryDocument{1: {Schema: `syntax = "proto3";` + refund, SchemaType: "PROTOBUF"}})
	for _, test := range []struct {
		catalog               *Catalog
		data                  []byte
		schema, want, warning string
	}{
		{alone, wire(1, 3), "Payment", `{"paid":3}`, ""},
		{alone, framed(1, zigzag(1, 1), wire(1, 3)), "Refund (ID 1)", `{"refunded":3}`, "no schema registry"},
		{alone, framed(1, zigzag(1, 7), wire(1, 3)), "Payment (ID 1)", `{"paid":3}`, "no schema registry"},
		{both, framed(1, zigzag(0), wire(1, 3)), "Refund (ID 1)", `{"refunded":3}`, ""},
	} {
		v := decodeAs(t, test.catalog, "protobuf:Payment", test.data)
		wantJSON(t, v, test.want)
		wantWarning(t, v, test.warning)
		if v.Schema != test.schema {
			t.Errorf("got the schema %s, want %s", v.Schema, test.schema)
		}
	}
}
