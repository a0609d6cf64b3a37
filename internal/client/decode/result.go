package decode

import (
	"fmt"

	"github.com/gregor-kafka/gregor/internal/client/typed"
)

// A Result is a decoded key or value.
type Result struct {
	Value typed.Value
	// Format is "null", "json", "text", "bytes", a number format such as "int", "uuid", "avro", "protobuf" or "internal".
	Format string
	// Schema is the name or the registry ID of the schema, if there is one.
	Schema string
	// Error says why decoding failed. Format is then "bytes".
	Error string
	// Warning says why Value may be wrong.
	Warning string
}

// Structured reports whether the value is shown as JSON. Otherwise it is null, or the unchanged text or bytes.
func (r Result) Structured() bool {
	return r.Format != "null" && r.Format != "text" && r.Format != "bytes"
}

// failed returns data undecoded, with the reason.
func failed(b *typed.Builder, data []byte, err error) Result {
	return Result{Format: "bytes", Value: b.Whole(typed.Bytes, data), Error: err.Error()}
}

// built returns the value that b has built from data with a schema. If b has failed, it returns data with the reason.
func built(b *typed.Builder, format, schema string, data []byte) Result {
	v, err := b.Result()
	if err != nil {
		return failed(b, data, fmt.Errorf("cannot decode as %s %s: %w", format, schema, err))
	}
	return Result{Format: format, Schema: schema, Value: v}
}
