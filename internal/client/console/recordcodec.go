package console

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/admin/records"
	"github.com/gregor-kafka/gregor/internal/client/decode"
	"github.com/gregor-kafka/gregor/internal/client/typed"
	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/schema/avro"
	"github.com/gregor-kafka/gregor/internal/schema/protobuf"
)

// indentedBytesMax limits the JSON that a form indents, because indentation can multiply the size of deeply nested data.
const indentedBytesMax = 16 << 10

// A recordCodec encodes JSON in the way in which a stored key or value is encoded: with the same schema, and with the schema's
// ID in the same place.
type recordCodec struct {
	json      string // of the stored data
	violation error  // why the stored data does not satisfy its schema, or nil

	id       schema.Identifier
	format   schema.Type
	compiled schema.Compiled
	message  string // of Protobuf
	prefix   []byte // the ID and the message indexes; empty if a header has them
}

// codecOf returns the codec of a part that has a schema ID. It fails if JSON would lose information of the stored data, because
// an edit would then also change what the user has not touched.
func (a registryAccess) codecOf(record *kgo.Record, p decode.Part) (*recordCodec, error) {
	decoded := a.decodeLosslessly(record, p)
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
	if file, ok := c.compiled.(*protobuf.Schema); ok {
		if c.message, payload, err = cutMessage(file, payload); err != nil {
			return nil, err
		}
	}
	c.prefix = data[:max(len(data)-len(payload), 0)]
	if c.format == schema.JSON { // the payload is the JSON itself, so nothing is lost even if it violates the schema
		c.json = indentForForm(records.AppendCompact(nil, payload))
		_, c.violation = c.encode(c.json)
		return c, nil
	}
	for _, form := range []typed.Form{typed.Readable, typed.Plain} {
		c.json = indentForForm(decoded.Value.AppendJSON(nil, form))
		if err = a.checkRoundTrip(c, *record, p, decoded.Value); err == nil {
			_, c.violation = c.encode(c.json)
			return c, nil
		}
	}
	return nil, err
}

// cutMessage returns the name of the message that the decoder reads a payload as, and the payload without its message indexes.
func cutMessage(file *protobuf.Schema, payload []byte) (name string, rest []byte, _ error) {
	indexes, rest, err := schema.CutIndexes(nil, payload)
	if err != nil {
		return "", nil, err
	}
	message, _, err := file.Select(indexes, rest)
	if err != nil {
		return "", nil, err
	}
	return string(message.FullName()), rest, nil
}

// checkRoundTrip returns an error unless c.json encodes to data that decodes to the stored value. It does not compare bytes,
// because serializers differ in the order of fields, in the blocks of arrays, and in whether they write default values.
func (a registryAccess) checkRoundTrip(c *recordCodec, record kgo.Record, p decode.Part, stored typed.Value) error {
	data, err := c.encodeStored()
	if err != nil {
		return fmt.Errorf("its JSON cannot be encoded again: %w", err)
	}
	record.Key, record.Value = data, data // only p is decoded
	if again := a.decodeLosslessly(&record, p); again.Error != "" || !again.Value.Equal(stored) {
		return errors.New("its JSON does not encode to the same data again")
	}
	return nil
}

// decode returns a part as consumers with the registry's schemas read it.
func (a registryAccess) decode(record *kgo.Record, p decode.Part) decode.Result {
	return a.decodeWith(new(typed.Builder), record, p)
}

func (a registryAccess) decodeLosslessly(record *kgo.Record, p decode.Part) decode.Result {
	return a.decodeWith(&typed.Builder{Lossless: true}, record, p)
}

func (a registryAccess) decodeWith(b *typed.Builder, record *kgo.Record, p decode.Part) decode.Result {
	decoder, _ := a.r.catalog().Decoder("auto", "auto") // every catalog has this format
	return decoder.Decode(a.r.ctx, b, record, p)
}

func (c *recordCodec) String() string {
	if c.message != "" {
		return fmt.Sprintf("the schema with %v (%s, message %.200s)", c.id, c.format, c.message)
	}
	return fmt.Sprintf("the schema with %v (%s)", c.id, c.format)
}

// encode returns the key or value for a text, which must satisfy the schema.
func (c *recordCodec) encode(text string) ([]byte, error) {
	payload, err := c.compiled.Encode(c.message, []byte(text))
	if err != nil {
		return nil, err
	}
	switch c.format {
	case schema.Protobuf:
		_, payload, err = schema.CutIndexes(nil, payload)
	case schema.JSON: // Encode drops duplicate members and unpaired surrogates
		var compact bytes.Buffer
		err = json.Compact(&compact, []byte(text))
		payload = compact.Bytes()
	}
	return append(append([]byte{}, c.prefix...), payload...), err
}

// encodeStored is encode for c.json. It accepts what decodes but violates the schema, so that the user can fix that.
func (c *recordCodec) encodeStored() ([]byte, error) {
	s, ok := c.compiled.(*avro.Schema)
	if !ok {
		return c.encode(c.json)
	}
	payload, err := s.EncodeAnyPrecision([]byte(c.json))
	return append(append([]byte{}, c.prefix...), payload...), err
}

// indentForForm indents JSON unless it is large. It keeps the digits of numbers.
func indentForForm(text []byte) string {
	var b bytes.Buffer
	if len(text) > indentedBytesMax || json.Indent(&b, text, "", "  ") != nil || b.Len() > 8*indentedBytesMax {
		return string(text)
	}
	return b.String()
}
