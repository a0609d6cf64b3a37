package decode

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Decoder decodes keys and values. It is safe for concurrent use. A nil *Decoder uses "auto" without a registry.
type Decoder struct {
	key, value format // nil means "auto"
	registry   *registry
}

// A format decodes a key or value that is not null.
type format func(ctx context.Context, data []byte) Value

type builtinFormat struct {
	name   string
	decode func([]byte) Value
}

// builtinFormats returns the formats that need no schema, except "auto".
func builtinFormats() []builtinFormat {
	return []builtinFormat{
		{"json", decodeJSON}, {"text", decodeText}, {"bytes", decodeBytes},
		{"int", integer(0, true)}, {"int16", integer(2, true)}, {"int32", integer(4, true)}, {"int64", integer(8, true)},
		{"uint16", integer(2, false)}, {"uint32", integer(4, false)}, {"uint64", integer(8, false)},
		{"float", decodeFloat}, {"double", decodeDouble}, {"uuid", decodeUUID},
	}
}

// Formats lists the formats that Decoder accepts: "auto", the built-in formats, "registry" if there is one, and
// "avro:NAME" or "protobuf:NAME" for each schema from a file.
func (c *Catalog) Formats() []string {
	names := []string{"auto"}
	for _, f := range builtinFormats() {
		names = append(names, f.name)
	}
	if c == nil {
		return names
	}
	if c.registry != nil {
		names = append(names, "registry")
	}
	return append(names, slices.Sorted(maps.Keys(c.schemas))...)
}

// Decoder returns a decoder for two of Formats. An empty format means "auto".
//
// "auto" uses the schemas of Kafka's internal topics, and the registry, if there is one, for data that starts with its
// header. Other data is JSON if it is valid JSON, text if it is valid UTF-8, and otherwise bytes. "auto" never guesses a
// number format or a schema from a file, because most bytes are valid in several of them.
func (c *Catalog) Decoder(keyFormat, valueFormat string) (*Decoder, error) {
	if c == nil {
		c = &Catalog{}
	}
	key, err := c.format(keyFormat)
	if err != nil {
		return nil, err
	}
	value, err := c.format(valueFormat)
	if err != nil {
		return nil, err
	}
	return &Decoder{key: key, value: value, registry: c.registry}, nil
}

func (c *Catalog) format(name string) (format, error) {
	switch {
	case name == "" || name == "auto":
		return nil, nil
	case name == "registry" && c.registry == nil:
		return nil, errors.New(`the format "registry" needs the URL of a schema registry`)
	case name == "registry":
		return c.registry.decode, nil
	}
	for _, f := range builtinFormats() {
		if f.name == name {
			return func(_ context.Context, data []byte) Value { return f.decode(data) }, nil
		}
	}
	if s, ok := c.schemas[name]; ok {
		return func(_ context.Context, data []byte) Value { return s.decode(data) }, nil
	}
	return nil, c.unknownFormat(name)
}

// unknownFormat returns an error that suggests the schemas with a similar name, or else lists the formats.
func (c *Catalog) unknownFormat(name string) error {
	const listed = 30
	all := c.Formats()
	kind, schemaName, hasSchema := strings.Cut(name, ":")
	if (kind == "avro" || kind == "protobuf") && len(c.schemas) == 0 {
		return fmt.Errorf(`the format %.100q needs a schema file; for a schema registry, use "auto"`, name)
	}
	if !hasSchema {
		schemaName = name
	}
	choices := slices.DeleteFunc(slices.Clone(all), func(f string) bool {
		return !strings.Contains(f, ":") || !strings.Contains(strings.ToLower(f), strings.ToLower(schemaName))
	})
	if len(choices) == 0 {
		choices = all
	}
	if len(choices) > listed {
		choices = append(choices[:listed], fmt.Sprintf("and %d more", len(choices)-listed))
	}
	return fmt.Errorf("unknown format %.100q; use one of: %s", name, strings.Join(choices, ", "))
}

// Key decodes the key of a record of topic. ctx limits the wait for the registry.
func (d *Decoder) Key(ctx context.Context, topic string, key []byte) Value {
	if key == nil {
		return Value{Format: "null"}
	}
	if d != nil && d.key != nil {
		return d.key(ctx, key)
	}
	if v, ok := internalKey(topic, key); ok {
		return v
	}
	return d.auto(ctx, key)
}

// Value decodes the value of a record of topic. In Kafka's internal topics, the key determines the value's schema.
func (d *Decoder) Value(ctx context.Context, topic string, key, value []byte) Value {
	if value == nil {
		return Value{Format: "null"}
	}
	if d != nil && d.value != nil {
		return d.value(ctx, value)
	}
	if v, ok := internalValue(topic, key, value); ok {
		return v
	}
	return d.auto(ctx, value)
}

func (d *Decoder) auto(ctx context.Context, data []byte) Value {
	if d != nil && d.registry != nil {
		if _, _, framed := cutSchemaID(data); framed {
			return d.registry.decode(ctx, data)
		}
	}
	return decodeWithoutSchema(data)
}

// ConvertsKey reports whether Key may return text that is not in the key itself, as it does for Avro. It parses nothing,
// so that a substring search need not decode JSON and text.
func (d *Decoder) ConvertsKey(topicName string, key []byte) bool {
	return d != nil && d.key != nil || d.autoConverts(topicName, key)
}

// ConvertsValue is ConvertsKey for a value.
func (d *Decoder) ConvertsValue(topicName string, value []byte) bool {
	return d != nil && d.value != nil || d.autoConverts(topicName, value)
}

func (d *Decoder) autoConverts(topicName string, data []byte) bool {
	_, _, framed := cutSchemaID(data)
	return framed && d != nil && d.registry != nil || strings.HasPrefix(topicName, "__") // as all internal topics do
}
