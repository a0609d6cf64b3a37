package decode

import (
	"context"
	"fmt"
	"slices"

	"github.com/gregor-kafka/gregor/internal/client/schemas"
	"github.com/gregor-kafka/gregor/internal/client/typed"
	"github.com/gregor-kafka/gregor/internal/registry/store"
	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/schema/avro"

	"github.com/gregor-kafka/gregor/internal/schema/protobuf"
)

// A registryBundle is a schema with its direct and indirect references.
type registryBundle struct {
	id           schema.Identifier
	root         *schemas.Schema
	dependencies []schemas.Dependency // the nearest first
}

// fetchFrom returns a function that fetches and compiles a schema.
func fetchFrom(client *schemas.Client, schemaContext string) func(context.Context, schemaKey) (registrySchema, error) {
	return func(ctx context.Context, key schemaKey) (registrySchema, error) {
		root, err := client.Find(ctx, key.id, store.Join(schemaContext, key.from.subject()))
		if err != nil {
			return registrySchema{}, err
		}
		b := &registryBundle{id: key.id, root: root}
		if root.Type != schema.JSON { // JSON is not validated against its schema, so it needs no references
			if b.dependencies, err = client.Dependencies(ctx, root); err != nil {
				return registrySchema{}, err
			}
		}
		return b.compile()
	}
}

func (b *registryBundle) compile() (registrySchema, error) {
	var decode payloadDecoder
	var err error
	switch b.root.Type {
	case "", schema.Avro:
		decode, err = b.compileAvro()
	case schema.Protobuf:
		decode, err = b.compileProtobuf()
	case schema.JSON:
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
		err = fmt.Errorf("unsupported schema type %.40q", b.root.Type)
	}
	if err != nil {
		return registrySchema{}, fmt.Errorf("%.500s", err) // the error is cached, and may quote the schema
	}
	size := len(b.root.Text)
	for _, d := range b.dependencies {
		size += len(d.Schema.Text)
	}
	return registrySchema{decode, size}, nil
}

func (b *registryBundle) compileAvro() (payloadDecoder, error) {
	root, err := avro.ParseText("schema", b.root.Text)
	if err != nil {
		return nil, err
	}
	others := make([]*avro.Text, len(b.dependencies))
	for i, ref := range b.dependencies {
		if others[i], err = avro.ParseText(ref.Subject, ref.Schema.Text); err != nil {
			return nil, err
		}
	}
	t, err := linkAvro(root, others)
	if err != nil {
		return nil, err
	}
	name := withSchemaID(t.Name, b.id)
	return func(tree *typed.Builder, data, payload []byte) Result {
		readAvroPayload(tree, t, payload)
		return built(tree, "avro", name, data)
	}, nil
}

func (b *registryBundle) compileProtobuf() (payloadDecoder, error) {
	// As in Confluent's client, an import path has one version in the whole schema. The nearest reference decides.
	source := schema.Source{Text: b.root.Text}
	for _, ref := range slices.Backward(b.dependencies) {
		source.Imports = append(source.Imports, schema.Import{Name: ref.Name, Text: ref.Schema.Text})
	}
	file, err := protobuf.CompileFile(source)
	if err != nil {
		return nil, err
	}
	id, m := b.id, &protoMessage{file: &protoFile{types: file}}
	return func(tree *typed.Builder, data, payload []byte) Result {
		return m.decodePayload(tree, id, data, payload)
	}, nil
}
