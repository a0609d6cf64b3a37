package decode

import (
	"context"
	"fmt"
	"net/url"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// Limits for one schema with its direct and indirect references.
const (
	registryReferencesMax = 200
	registrySchemaSizeMax = 4 << 20
)

// A registryBundle is a schema with its direct and indirect references.
type registryBundle struct {
	id         int32
	root       *registryDocument
	references []registryReference // without duplicates
	documents  []*registryDocument // for each of references
	size       int
}

// schema fetches and compiles a schema.
func (c *registryClient) schema(ctx context.Context, id int32) (registrySchema, error) {
	root, err := c.get(ctx, fmt.Sprintf("/schemas/ids/%d", id))
	if err != nil {
		return registrySchema{}, err
	}
	b := &registryBundle{id: id, root: root, size: len(root.Schema)}
	if root.SchemaType != "JSON" { // JSON is not validated against its schema, so it needs no references
		if err := c.addReferences(ctx, b); err != nil {
			return registrySchema{}, err
		}
	}
	return b.compile()
}

// addReferences fetches the references breadth first.
func (c *registryClient) addReferences(ctx context.Context, b *registryBundle) error {
	seen := map[registryReference]bool{}
	for queue := b.root.References; len(queue) > 0; queue = queue[1:] {
		ref := queue[0]
		if seen[ref] {
			continue
		}
		seen[ref] = true
		if len(seen) > registryReferencesMax {
			return fmt.Errorf("the schema has more than %d references", registryReferencesMax)
		}
		// Records outlive their schemas, so a soft-deleted version is still needed.
		document, err := c.get(ctx, fmt.Sprintf("/subjects/%s/versions/%d?deleted=true", url.PathEscape(ref.Subject), ref.Version))
		if err != nil {
			return fmt.Errorf("reference to version %d of subject %.200q: %w", ref.Version, ref.Subject, err)
		}
		if b.size += len(document.Schema); b.size > registrySchemaSizeMax {
			return fmt.Errorf("the schema and its references are larger than %d bytes", registrySchemaSizeMax)
		}
		b.references, b.documents = append(b.references, ref), append(b.documents, document)
		queue = append(queue, document.References...)
	}
	return nil
}

func (b *registryBundle) compile() (registrySchema, error) {
	var decode func(data, payload []byte) Value
	var err error
	switch b.root.SchemaType {
	case "", "AVRO":
		decode, err = b.compileAvro()
	case "PROTOBUF":
		decode, err = b.compileProtobuf()
	case "JSON":
		name := withSchemaID("", b.id)
		decode = func(data, payload []byte) Value {
			v := decodeJSON(payload)
			if v.Error != "" {
				return failed(data, fmt.Errorf("cannot decode as json %s: %s", name, v.Error))
			}
			return decoded("json", name, data, v.JSON, nil)
		}
	default:
		err = fmt.Errorf("unsupported schema type %.40q", b.root.SchemaType)
	}
	if err != nil {
		return registrySchema{}, fmt.Errorf("%.500s", err) // the error is cached, and may quote the schema
	}
	return registrySchema{decode, b.size}, nil
}

func (b *registryBundle) compileAvro() (func(data, payload []byte) Value, error) {
	root, err := parseAvroSource("schema", []byte(b.root.Schema))
	if err != nil {
		return nil, err
	}
	others := make([]*avroSource, len(b.references))
	for i, ref := range b.references {
		if others[i], err = parseAvroSource(ref.Subject, []byte(b.documents[i].Schema)); err != nil {
			return nil, err
		}
	}
	t, _, err := root.compile(root.tree, others)
	if err != nil {
		return nil, err
	}
	name := withSchemaID(t.name, b.id)
	return func(data, payload []byte) Value {
		if t.kind == "bytes" { // Confluent's serializer writes top-level bytes without a length
			w := newJSONWriter(len(payload))
			w.bytes(payload)
			out, err := w.result()
			return decoded("avro", name, data, out, err)
		}
		out, err := t.toJSON(payload)
		return decoded("avro", name, data, out, err)
	}, nil
}

func (b *registryBundle) compileProtobuf() (func(data, payload []byte) Value, error) {
	// As in Confluent's client, an import path has one version in the whole schema. The nearest reference decides.
	imports := map[string]*protoSource{}
	find := func(path string) (*protoSource, error) { return imports[path], nil }
	for i, ref := range b.references {
		if imports[ref.Name] != nil || wellKnownFile(ref.Name) != nil {
			continue
		}
		source, err := parseProtoSource(ref.Name, []byte(b.documents[i].Schema))
		if err != nil {
			return nil, err
		}
		source.find, imports[ref.Name] = find, source
	}
	root, err := parseProtoSource("schema", []byte(b.root.Schema))
	if err != nil {
		return nil, err
	}
	root.find = find
	file, err := new(protoLinker).link(root)
	if err != nil {
		return nil, err
	}
	id, generated := b.id, root.generated
	return func(data, payload []byte) Value {
		d, payload, err := selectMessage(file, generated, payload)
		if err != nil {
			return decoded("protobuf", withSchemaID("", id), data, nil, err)
		}
		out, err := (&protoMessage{descriptor: d, types: file.types}).toJSON(payload)
		return decoded("protobuf", withSchemaID(string(d.FullName()), id), data, out, err)
	}, nil
}

// selectMessage reads the message indexes, and returns the message that they select and the bytes after them.
func selectMessage(file *protoFile, generated map[protoreflect.FullName]bool, data []byte) (protoreflect.MessageDescriptor, []byte, error) {
	indexes, payload, err := cutMessageIndexes(data)
	if err != nil {
		return nil, nil, err
	}
	var selected protoreflect.MessageDescriptor
	messages := file.Messages()
	for _, index := range indexes {
		if selected = messageAt(messages, generated, index); selected == nil || selected.IsMapEntry() {
			return nil, nil, fmt.Errorf("the schema has no message with the indexes %v", indexes)
		}
		messages = selected.Messages()
	}
	return selected, payload, nil
}

// messageAt returns the message with an index, or nil. Confluent's Java serializer counts the messages in the schema's
// text (ProtobufSchema.toMessageIndexes). If that finds none, the generated map entries count too, as in a descriptor.
func messageAt(messages protoreflect.MessageDescriptors, generated map[protoreflect.FullName]bool, index int64) protoreflect.MessageDescriptor {
	skip := index
	for i := range messages.Len() {
		if m := messages.Get(i); !generated[m.FullName()] {
			skip--
			if skip < 0 {
				return m
			}
		}
	}
	if index < int64(messages.Len()) {
		return messages.Get(int(index))
	}
	return nil
}
