package decode

import (
	"context"
	"fmt"
	"net/url"

	"github.com/gregor-kafka/gregor/internal/client/typed"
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
	var decode payloadDecoder
	var err error
	switch b.root.SchemaType {
	case "", "AVRO":
		decode, err = b.compileAvro()
	case "PROTOBUF":
		decode, err = b.compileProtobuf()
	case "JSON":
		name := withSchemaID("", b.id)
		decode = func(tree *typed.Builder, data, payload []byte) Result {
			result := decodeJSON(tree, payload)
			if result.Error != "" {
				return failed(tree, data, fmt.Errorf("cannot decode as json %s: %s", name, result.Error))
			}
			result.Schema = name
			return result
		}
	default:
		err = fmt.Errorf("unsupported schema type %.40q", b.root.SchemaType)
	}
	if err != nil {
		return registrySchema{}, fmt.Errorf("%.500s", err) // the error is cached, and may quote the schema
	}
	return registrySchema{decode, b.size}, nil
}

func (b *registryBundle) compileAvro() (payloadDecoder, error) {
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
	return func(tree *typed.Builder, data, payload []byte) Result {
		t.readPayload(tree, payload)
		return built(tree, "avro", name, data)
	}, nil
}

func (b *registryBundle) compileProtobuf() (payloadDecoder, error) {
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
	id, m := b.id, &protoMessage{file: file}
	return func(tree *typed.Builder, data, payload []byte) Result {
		return m.decodePayload(tree, id, data, payload)
	}, nil
}
