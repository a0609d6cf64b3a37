package decode

import (
	"fmt"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/gregor-kafka/gregor/internal/client/typed"
	"github.com/gregor-kafka/gregor/internal/schema"
)

// A protoMessage is a message type with what its decoding needs.
type protoMessage struct {
	descriptor protoreflect.MessageDescriptor          // nil for a file from a registry, where each record selects its message
	file       *protoFile                              // has the extensions, and the payloads of google.protobuf.Any
	others     map[protoreflect.FullName]*protoMessage // payloads that the file does not import; may be nil
}

func (m *protoMessage) decode(b *typed.Builder, data []byte) Result {
	m.read(b, data)
	return built(b, "protobuf", string(m.descriptor.FullName()), data)
}

// decodePayload decodes the message of m's file that the message indexes select. If they select none, the file is not
// the writer's, and m is the best guess.
func (m *protoMessage) decodePayload(b *typed.Builder, id schema.Identifier, data, payload []byte) Result {
	indexes, payload, err := schema.CutIndexes(nil, payload)
	if err != nil {
		return failed(b, data, fmt.Errorf("cannot decode as protobuf %s: %w", withSchemaID("", id), err))
	}
	selected := *m
	if d := m.file.selectMessage(indexes); d != nil {
		selected.descriptor = d
	} else if m.descriptor == nil {
		return failed(b, data, fmt.Errorf("cannot decode as protobuf %s: the schema has no message with the indexes %v", withSchemaID("", id), indexes))
	}
	selected.read(b, payload)
	return built(b, "protobuf", withSchemaID(string(selected.descriptor.FullName()), id), data)
}

// selectMessage returns the message that the message indexes select, or nil.
func (f *protoFile) selectMessage(indexes []int) (selected protoreflect.MessageDescriptor) {
	messages := f.Messages()
	for _, index := range indexes {
		if selected = f.messageAt(messages, index); selected == nil || selected.IsMapEntry() {
			return nil
		}
		messages = selected.Messages()
	}
	return selected
}

// messageAt returns the message with an index, or nil. Confluent's Java serializer counts the messages in the schema's
// text (ProtobufSchema.toMessageIndexes). If that finds none, the generated map entries count too, as in a descriptor.
func (f *protoFile) messageAt(messages protoreflect.MessageDescriptors, index int) protoreflect.MessageDescriptor {
	skip := index
	for i := range messages.Len() {
		if m := messages.Get(i); !f.generated[m.FullName()] {
			skip--
			if skip < 0 {
				return m
			}
		}
	}
	if index < messages.Len() {
		return messages.Get(index)
	}
	return nil
}
