package decode

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/schema"
)

// An origin says where data comes from.
type origin struct {
	topic string
	part  Part
}

// subject returns the subject of the default naming strategy.
func (o origin) subject() string { return schema.SubjectOf(o.topic, o.part.String()) }

// An input is a key or a value to decode.
type input struct {
	origin
	data   []byte
	header []byte // the value of the record's header that names the schema, or nil
}

func inputOf(r *kgo.Record, part Part) input {
	in := input{origin: origin{r.Topic, part}, data: part.Of(r)}
	for _, h := range r.Headers { // the last one counts
		if h.Key == [...]string{Key: schema.KeyHeader, Value: schema.ValueHeader}[part] {
			in.header = h.Value
		}
	}
	return in
}

// cutSchemaID returns the schema that the header or else the data names. For Protobuf, payload starts with the message indexes.
func (in input) cutSchemaID() (id schema.Identifier, payload []byte, ok bool) {
	if id, indexes, ok := schema.CutHeader(in.header); ok {
		return id, slices.Concat(indexes, in.data), true
	}
	id.ID, payload, ok = schema.CutID(in.data)
	return id, payload, ok
}

// HasSchemaID reports whether a part is not null and names a schema, in its first bytes or in a header of the record.
func HasSchemaID(r *kgo.Record, part Part) bool {
	in := inputOf(r, part)
	_, _, inHeader := schema.CutHeader(in.header)
	_, _, inData := schema.CutID(in.data)
	return in.data != nil && (inHeader || inData)
}

// SchemaID returns the schema that a part names, in its first bytes or in a header of the record.
func SchemaID(r *kgo.Record, part Part) (_ schema.Identifier, ok bool) {
	id, _, ok := inputOf(r, part).cutSchemaID()
	return id, ok
}

// SchemaPayload returns the data that follows the SchemaID of a part. For Protobuf, it starts with the message indexes.
func SchemaPayload(r *kgo.Record, part Part) []byte {
	_, payload, _ := inputOf(r, part).cutSchemaID()
	return payload
}
