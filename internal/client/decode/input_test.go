package decode

import (
	"context"
	"fmt"
	"net/http"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/schemas"
	"github.com/gregor-kafka/gregor/internal/schema"
)

func builtInDecoder(t *testing.T, send schemas.Transport) *Decoder {
	d, err := (*Catalog)(nil).WithBuiltIn(schemas.New(send)).Decoder("", "")
	if err != nil {
		t.Fatal(err)
	}
	return d
}

func TestSchemaIDsInHeadersAndContexts(t *testing.T) {
	guid := schema.GUID{1, 2, 3}
	documents := map[string]string{
		"/schemas/guids/" + guid.String():         `{"schemaType":"PROTOBUF","schema":"syntax='proto3'; message A {} message B { int32 b = 1; }"}`,
		"/schemas/ids/1?subject=a-value":          `{"schema":"\"int\""}`,
		"/schemas/ids/1?subject=b-value":          `{"subject":":.x:b-value","schema":"\"E\"","references":[{"name":"E","subject":"e","version":1}]}`,
		"/subjects/:.x:e/versions/1?deleted=true": `{"schema":"{\"type\":\"enum\",\"name\":\"E\",\"symbols\":[\"NO\",\"YES\"]}"}`,
		"/schemas/ids/2":                          `{"schema":"\"long\""}`, // from a registry that refuses another subject
	}
	d := builtInDecoder(t, func(_ context.Context, r schemas.Request) (schemas.Response, error) {
		if document, ok := documents[r.Target]; ok {
			return schemas.Response{Status: http.StatusOK, Body: []byte(document)}, nil
		}
		return schemas.Response{Status: http.StatusNotFound}, nil
	})
	wantJSON(t, decodeValue(d, "a", nil, framed(1, zigzag(1))), "1")
	wantJSON(t, decodeValue(d, "b", nil, framed(1, zigzag(1))), `"YES"`)
	wantJSON(t, decodeValue(d, "a", nil, framed(2, zigzag(5))), "5")

	r := &kgo.Record{Topic: "a", Key: []byte("k"), Value: wire(1, 7), Headers: []kgo.RecordHeader{
		{Key: schema.ValueHeader, Value: framed(1)},
		{Key: schema.ValueHeader, Value: append(append([]byte{1}, guid[:]...), zigzag(1, 1)...)},
	}}
	key, value := d.Record(t.Context(), r)
	wantJSON(t, value, `{"b":7}`)
	if want := fmt.Sprintf("B (GUID %v)", guid); value.Schema != want || key.Format != "text" || !d.Converts(r, Value) || d.Converts(r, Key) {
		t.Errorf("got the schema %q and the key format %q", value.Schema, key.Format)
	}
}

func TestClusterWithoutARegistryIsAskedOnce(t *testing.T) {
	requests := 0
	d := builtInDecoder(t, func(context.Context, schemas.Request) (schemas.Response, error) {
		requests++
		return schemas.Response{}, schemas.UnavailableError{Err: schemas.ErrNoRegistry}
	})
	for id := range 3 {
		if v := decodeValue(d, "a", nil, framed(id+1, []byte{0xff})); v.Format != "bytes" || v.Error != "" {
			t.Errorf("got %s, error %q", v.Format, v.Error)
		}
	}
	if requests != 1 {
		t.Errorf("%d requests", requests)
	}
}
