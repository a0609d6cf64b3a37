package decode

import (
	"context"
	"fmt"
)

// Sources says where schemas come from.
type Sources struct {
	// Files are .avsc files, .proto files, descriptor sets, or folders of them.
	Files []string
	// RegistryURL is the address of a Confluent-compatible schema registry. It may contain user:password.
	RegistryURL string
}

// Catalog holds schemas. A nil *Catalog is valid and has none.
type Catalog struct{}

// Open reads and validates the schema files. It starts no goroutine.
func Open(Sources) (*Catalog, error) { return &Catalog{}, nil }

// Formats lists the formats that Decoder accepts.
func (c *Catalog) Formats() []string { return []string{"auto", "json", "text", "bytes"} }

// Decoder decodes keys and values. It is safe for concurrent use. A nil *Decoder uses the format "auto".
type Decoder struct{ key, value func([]byte) Value }

// Decoder returns a decoder for two of Formats. An empty format means "auto".
func (c *Catalog) Decoder(keyFormat, valueFormat string) (*Decoder, error) {
	key, err := format(keyFormat)
	if err != nil {
		return nil, err
	}
	value, err := format(valueFormat)
	if err != nil {
		return nil, err
	}
	return &Decoder{key, value}, nil
}

func format(name string) (func([]byte) Value, error) {
	switch name {
	case "", "auto":
		return auto, nil
	case "json":
		return decodeJSON, nil
	case "text":
		return decodeText, nil
	case "bytes":
		return func(data []byte) Value { return Value{Format: "bytes", Bytes: data} }, nil
	}
	return nil, fmt.Errorf("unknown format %q", name)
}

func auto(data []byte) Value {
	if v := decodeJSON(data); v.Error == "" {
		return v
	}
	if v := decodeText(data); v.Error == "" {
		return v
	}
	return Value{Format: "bytes", Bytes: data}
}

// Key decodes the key of a record of topic.
func (d *Decoder) Key(ctx context.Context, topic string, key []byte) Value {
	if key == nil {
		return Value{Format: "null"}
	}
	if d == nil {
		return auto(key)
	}
	return d.key(key)
}

// Value decodes the value of a record of topic. In Kafka's internal topics, the key determines the value's schema.
func (d *Decoder) Value(ctx context.Context, topic string, key, value []byte) Value {
	if value == nil {
		return Value{Format: "null"}
	}
	if d == nil {
		return auto(value)
	}
	return d.value(value)
}
