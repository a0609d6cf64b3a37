package decode

import (
	"errors"
	"fmt"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
)

// The Protobuf library has no limit on memory, and two bytes of input can cost it hundreds. A record is therefore
// rejected if the estimate for its messages, values and strings exceeds protoMemoryMax.
const (
	protoMemoryMax   = 64 << 20
	protoMessageCost = 512
	protoValueCost   = 64
)

var errTooManyValues = fmt.Errorf("decoding would need more than %d MiB of memory", protoMemoryMax>>20)

// A protoMessage is a message type with what its decoding needs.
type protoMessage struct {
	descriptor protoreflect.MessageDescriptor
	types      *dynamicpb.Types                        // extensions, and payloads of google.protobuf.Any
	others     map[protoreflect.FullName]*protoMessage // payloads that the message's file does not import; may be nil
}

// decodeFile also accepts data with a registry's header, which is unambiguous because no message starts with a zero.
func (m *protoMessage) decodeFile(data []byte) Value {
	name, payload := string(m.descriptor.FullName()), data
	if id, rest, framed := cutSchemaID(data); framed {
		var err error
		if _, payload, err = cutMessageIndexes(rest); err != nil {
			return decoded("protobuf", name, data, nil, err)
		}
		name = withSchemaID(name, id)
	}
	out, err := m.toJSON(payload)
	return decoded("protobuf", name, data, out, err)
}

func (m *protoMessage) toJSON(data []byte) (out []byte, err error) {
	defer func() {
		// The library panics if a map entry repeats its key with another wire type.
		if p := recover(); p != nil {
			out, err = nil, fmt.Errorf("invalid message: %v", p)
		}
	}()
	w := protoWriter{jsonWriter: newJSONWriter(len(data)), schema: m, memory: protoMemoryMax}
	message, err := w.unmarshal(m.descriptor, data)
	if err != nil {
		return nil, err
	}
	w.message(message)
	return w.result()
}

// unmarshal decodes a message, and charges its estimated size to w.memory first.
func (w *protoWriter) unmarshal(d protoreflect.MessageDescriptor, data []byte) (protoreflect.Message, error) {
	if _, err := w.charge(d, data, 0, w.depth+1); err != nil {
		return nil, err
	}
	message := dynamicpb.NewMessage(d)
	if err := (proto.UnmarshalOptions{Resolver: w.schema.types}).Unmarshal(data, message); err != nil {
		return nil, errors.New(strings.TrimSpace(strings.TrimPrefix(err.Error(), "proto:")))
	}
	return message, nil
}

// charge checks the structure and the depth of a message, and subtracts its estimated size from w.memory. d is nil for
// an unknown group. If group is not 0, the message ends with that group's end tag, and charge returns the bytes after it.
func (w *protoWriter) charge(d protoreflect.MessageDescriptor, data []byte, group protowire.Number, depth int) ([]byte, error) {
	if depth > MaxDepth {
		return nil, errTooDeep
	}
	w.memory -= protoMessageCost
	for len(data) > 0 && w.memory >= 0 {
		number, wireType, n := protowire.ConsumeTag(data)
		if n < 0 || !number.IsValid() {
			return nil, errors.New("invalid field tag")
		}
		data = data[n:]
		w.memory -= protoValueCost
		field := w.field(d, number)
		var err error
		switch wireType {
		case protowire.EndGroupType:
			if number != group {
				return nil, fmt.Errorf("unexpected end of group %d", number)
			}
			return data, nil
		case protowire.StartGroupType:
			var nested protoreflect.MessageDescriptor
			if field != nil {
				nested = field.Message()
			}
			data, err = w.charge(nested, data, number, depth+1)
		default:
			if n = protowire.ConsumeFieldValue(number, wireType, data); n < 0 {
				return nil, fmt.Errorf("field %d is truncated or invalid", number)
			}
			if wireType == protowire.BytesType {
				payload, _ := protowire.ConsumeBytes(data)
				err = w.chargeBytes(field, payload, depth)
			}
			data = data[n:]
		}
		if err != nil {
			return nil, err
		}
	}
	switch {
	case w.memory < 0:
		return nil, errTooManyValues
	case group != 0:
		return nil, errTruncated
	}
	return nil, nil
}

// chargeBytes is charge for a length-delimited field. field is nil if it is unknown.
func (w *protoWriter) chargeBytes(field protoreflect.FieldDescriptor, payload []byte, depth int) (err error) {
	kind, size := protoreflect.BytesKind, int64(len(payload))
	if field != nil {
		kind = field.Kind()
	}
	switch kind {
	case protoreflect.MessageKind:
		_, err = w.charge(field.Message(), payload, 0, depth+1)
	case protoreflect.StringKind, protoreflect.BytesKind, protoreflect.GroupKind:
		w.memory -= size
	case protoreflect.Fixed32Kind, protoreflect.Sfixed32Kind, protoreflect.FloatKind:
		w.memory -= size / 4 * protoValueCost
	case protoreflect.Fixed64Kind, protoreflect.Sfixed64Kind, protoreflect.DoubleKind:
		w.memory -= size / 8 * protoValueCost
	default: // packed varints, each of which ends with a byte below 0x80
		for _, b := range payload {
			if b < 0x80 {
				w.memory -= protoValueCost
			}
		}
	}
	return err
}

// field returns a field or an extension of d, or nil.
func (w *protoWriter) field(d protoreflect.MessageDescriptor, number protowire.Number) protoreflect.FieldDescriptor {
	if d == nil {
		return nil
	}
	if field := d.Fields().ByNumber(number); field != nil || !d.ExtensionRanges().Has(number) {
		return field
	}
	if extension, err := w.schema.types.FindExtensionByNumber(d.FullName(), number); err == nil {
		return extension.TypeDescriptor()
	}
	return nil
}
