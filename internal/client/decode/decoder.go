package decode

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/typed"
)

// Decoder decodes keys and values. It is safe for concurrent use. A nil *Decoder uses "auto" without a registry.
type Decoder struct {
	formats  [2]format // by Part; nil means "auto"
	registry *registry
	warning  atomic.Pointer[string] // the first
}

// A Part is the key or the value of a record.
type Part uint8

// The parts of a record.
const (
	Key Part = iota
	Value
)

func (p Part) String() string { return [...]string{"key", "value"}[p] }

// Of returns the part's bytes.
func (p Part) Of(r *kgo.Record) []byte {
	if p == Key {
		return r.Key
	}
	return r.Value
}

// A format decodes a key or value that is not null.
type format func(ctx context.Context, b *typed.Builder, in input) Result

type builtinFormat struct {
	name   string
	decode func(*typed.Builder, []byte) Result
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
// "auto" uses the schemas of Kafka's internal topics, and the registry, if there is one, for data that has a
// schema ID. Other data is JSON if it is valid JSON, text if it is valid UTF-8, and otherwise bytes. "auto" never guesses a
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
	return &Decoder{formats: [2]format{key, value}, registry: c.registry}, nil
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
			return func(_ context.Context, b *typed.Builder, in input) Result { return f.decode(b, in.data) }, nil
		}
	}
	if s, ok := c.schemas[name]; ok {
		return fileFormat(s.decoder, c.registry), nil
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

// Decode decodes a part of a record with b, so the result is valid until b's next use. ctx limits the wait for the
// registry.
func (d *Decoder) Decode(ctx context.Context, b *typed.Builder, r *kgo.Record, part Part) Result {
	in := inputOf(r, part)
	if in.data == nil {
		return Result{Format: "null"}
	}
	if d != nil && d.formats[part] != nil {
		result := d.formats[part](ctx, b, in)
		if result.Warning != "" && d.warning.Load() == nil {
			d.warning.CompareAndSwap(nil, new(fmt.Sprintf("%s-%d offset %d: the %v may be wrong: %s", r.Topic, r.Partition, r.Offset, part, result.Warning)))
		}
		return result
	}
	if result, ok := decodeInternalTopic(b, r, part); ok {
		return result
	}
	if d.usesRegistry(r, part) {
		if result, exists := d.registry.tryDecode(ctx, b, in); exists {
			return result
		}
	}
	return decodeWithoutSchema(b, in.data)
}

// Record decodes the key and the value of a record into new memory.
func (d *Decoder) Record(ctx context.Context, r *kgo.Record) (key, value Result) {
	return d.Decode(ctx, new(typed.Builder), r, Key), d.Decode(ctx, new(typed.Builder), r, Value)
}

// Warning returns the first warning of all results so far, with the position of its record, or "". It tells the user of
// a filter about the records that were not shown.
func (d *Decoder) Warning() string {
	if d == nil || d.warning.Load() == nil {
		return ""
	}
	return *d.warning.Load()
}

func (d *Decoder) usesRegistry(r *kgo.Record, part Part) bool {
	return d != nil && d.registry != nil && HasSchemaID(r, part)
}

// Converts reports whether Decode may do more with a part than recognize it as JSON, text or bytes. It parses nothing, so
// that a search for text can skip most records without decoding them.
func (d *Decoder) Converts(r *kgo.Record, part Part) bool {
	return d != nil && d.formats[part] != nil || d.usesRegistry(r, part) || mayBeConnectEnvelope(part.Of(r)) ||
		strings.HasPrefix(r.Topic, "__") // as all internal topics do
}
