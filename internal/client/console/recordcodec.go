package console

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/decode"
	"github.com/gregor-kafka/gregor/internal/client/typed"
	"github.com/gregor-kafka/gregor/internal/schema"
)

// indentedBytesMax limits the JSON that a form indents, because indentation can multiply the size of deeply nested data.
const indentedBytesMax = 16 << 10

// A recordCodec encodes JSON in the way in which a stored key or value is encoded: with the same schema, and with the schema's
// ID in the same place.
type recordCodec struct {
	json string // of the stored data

	id       schema.Identifier
	format   schema.Type
	compiled schema.Compiled
	message  string // of Protobuf
	prefix   []byte // the ID and the message indexes; empty if a header has them
}

// codecOf returns the codec of a part that has a schema ID. It fails unless the part's JSON encodes to the stored data again,
// because an edit would otherwise also change what the user has not touched.
func (a registryAccess) codecOf(record *kgo.Record, p decode.Part) (*recordCodec, error) {
	decoded := a.decode(record, p)
	if problem := decoded.Error + decoded.Warning; problem != "" {
		return nil, errors.New(problem)
	}
	c := new(recordCodec)
	c.id, _ = decode.SchemaID(record, p)
	s, err := a.Find(a.r.ctx, c.id, schema.SubjectOf(record.Topic, p.String()))
	if err != nil {
		return nil, err
	}
	if c.compiled, err = a.Compile(a.r.ctx, s); err != nil {
		return nil, err
	}
	c.format = s.Type
	data, payload := p.Of(record), decode.SchemaPayload(record, p)
	if c.format == schema.Protobuf {
		var indexes []int
		if indexes, payload, err = schema.CutIndexes(nil, payload); err != nil {
			return nil, err
		}
		c.message = c.compiled.RecordName(indexes)
	}
	c.prefix = data[:max(len(data)-len(payload), 0)]
	texts := [][]byte{payload}
	if c.format != schema.JSON {
		texts = [][]byte{decoded.Value.AppendJSON(nil, typed.Readable), decoded.Value.AppendJSON(nil, typed.Plain)}
	}
	for _, text := range texts {
		c.json = indentForForm(text)
		if again, err := c.encode(c.json); err == nil && c.equivalent(again, data) && survivesForm(c.json) {
			return c, nil
		}
	}
	return nil, errors.New("its JSON does not encode to the same data again")
}

// decode returns a part as consumers with the registry's schemas read it.
func (a registryAccess) decode(record *kgo.Record, p decode.Part) decode.Result {
	decoder, _ := a.r.catalog().Decoder("auto", "auto") // every catalog has this format
	return decoder.Decode(a.r.ctx, new(typed.Builder), record, p)
}

func (c *recordCodec) String() string {
	if c.message != "" {
		return fmt.Sprintf("the schema with %v (%s, message %.200s)", c.id, c.format, c.message)
	}
	return fmt.Sprintf("the schema with %v (%s)", c.id, c.format)
}

func (c *recordCodec) encode(text string) ([]byte, error) {
	payload, err := c.compiled.Encode(c.message, []byte(text))
	if err == nil && c.format == schema.Protobuf {
		_, payload, err = schema.CutIndexes(nil, payload)
	}
	return append(append([]byte{}, c.prefix...), payload...), err
}

// equivalent reports whether encoding the JSON of stored data has lost nothing.
func (c *recordCodec) equivalent(again, stored []byte) bool {
	switch c.format {
	case schema.JSON: // the payload is the JSON itself, so only white space and escapes can differ
		return true
	case schema.Protobuf: // serializers write fields and map entries in any order
		return bytes.Equal(slices.Sorted(slices.Values(again)), slices.Sorted(slices.Values(stored)))
	}
	return bytes.Equal(again, stored)
}

// indentForForm indents JSON unless it is large. It keeps the digits of numbers.
func indentForForm(text []byte) string {
	var b bytes.Buffer
	if len(text) > indentedBytesMax || json.Indent(&b, text, "", "  ") != nil || b.Len() > 8*indentedBytesMax {
		return string(text)
	}
	return b.String()
}
