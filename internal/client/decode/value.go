package decode

import "encoding/json"

// MaxDepth is the deepest nesting of arrays and objects in Value.JSON. Callers may walk and indent it recursively.
const MaxDepth = 200

// Value is a decoded key or value. Exactly one of JSON, Text and Bytes is set, except for a null or an empty input.
type Value struct {
	// Format is "null", "json", "text", "bytes", a number format such as "int", "uuid", "avro", "protobuf" or "internal".
	Format string
	// Schema is the name or the registry ID of the schema, if there is one.
	Schema string
	// JSON is valid JSON in valid UTF-8, with exact numbers and at most MaxDepth levels. It may alias the input.
	JSON json.RawMessage
	// Text is valid UTF-8.
	Text string
	// Bytes is the input, if it was not decoded.
	Bytes []byte
	// Error says why decoding failed. Format is then "bytes".
	Error string
}

// failed returns data undecoded, with the reason.
func failed(data []byte, err error) Value {
	return Value{Format: "bytes", Bytes: data, Error: err.Error()}
}
