package decode

import (
	"fmt"
	"sync"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/gregor-kafka/gregor/internal/client/typed"
	"github.com/gregor-kafka/gregor/internal/schema"

	"github.com/gregor-kafka/gregor/internal/schema/protobuf"
)

// A protoFile is a linked Protobuf file. Each has its own scope, so that unrelated files may define the same names.
type protoFile struct {
	types   *protobuf.File
	plans   sync.Map  // the *protoPlan of each message descriptor that has been decoded
	readers sync.Pool // of *protoReader, for their stacks
}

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
	d, other, err := m.file.types.Select(indexes, payload)
	if err == nil {
		selected.descriptor = d
	} else if m.descriptor == nil {
		return failed(b, data, fmt.Errorf("cannot decode as protobuf %s: %w", withSchemaID("", id), err))
	}
	selected.read(b, payload)
	result := built(b, "protobuf", withSchemaID(string(selected.descriptor.FullName()), id), data)
	if other != "" {
		result.Warning = fmt.Sprintf("decoded as %s, but the message is %s if its producer counts map entries in another way in the message indexes, as Confluent's clients for Python and Go do", result.Schema, other)
	}
	return result
}
