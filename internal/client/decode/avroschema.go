package decode

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/twmb/avro"

	"github.com/gregor-kafka/gregor/internal/client/typed"
	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/support/textfile"
)

// An avroKind is a type of the specification.
type avroKind uint8

const (
	avroNull avroKind = iota
	avroBoolean
	avroInt
	avroLong
	avroFloat
	avroDouble
	avroBytes
	avroString
	avroFixed
	avroEnum
	avroRecord
	avroArray
	avroMap
	avroUnion
)

// avroKindNames returns the name of each avroKind.
func avroKindNames() []string {
	return []string{"null", "boolean", "int", "long", "float", "double", "bytes", "string", "fixed", "enum", "record", "array", "map", "union"}
}

func (k avroKind) String() string { return avroKindNames()[k] }

// An avroType is a validated Avro schema with resolved references, so a recursive schema is a cyclic graph.
type avroType struct {
	kind avroKind
	name string // the full name of a record, enum or fixed
	size int    // of a fixed

	logical string     // see avroMeaning
	scale   int64      // of a decimal
	time    typed.Time // that an integer counts, if its Unit is set

	names []string    // a record's field names, an enum's symbols, or the branchLabels of a union
	types []*avroType // a record's field types, a union's branches, or the one element type of an array or map
}

// compile validates tree, which is s.tree or a part of it, and returns its type and its self-contained JSON. The schema
// may use the types of others.
func (s *avroSource) compile(tree any, others []*avroSource) (*avroType, string, error) {
	linked, err := (&avroLinker{root: s, others: others}).link(tree)
	if err != nil {
		return nil, "", err
	}
	parsed, err := parseAvro(linked)
	if err != nil {
		return nil, "", locateAvroError(err, append([]*avroSource{s}, others...))
	}
	t, err := newAvroType(parsed.Root(), map[string]*avroType{})
	if err != nil {
		return nil, "", fmt.Errorf("%s: %w", s.origin, err)
	}
	return t, string(linked), nil
}

// parseAvro validates a self-contained schema. Each enclosing type adds a prefix to the error.
func parseAvro(linked []byte) (*avro.Schema, error) {
	// Names do not affect decoding, and libraries differ in which they allow.
	parsed, err := avro.Parse(string(linked), avro.WithLaxNames(nil))
	if err != nil {
		return nil, errors.New(strings.TrimPrefix(err.Error(), "avro: "))
	}
	return parsed, nil
}

// newAvroType converts a schema whose names are full names, and whose types are defined before their use.
func newAvroType(node *avro.SchemaNode, named map[string]*avroType) (*avroType, error) {
	if t := named[node.Type]; t != nil && node.Name == "" && node.Items == nil && node.Values == nil && node.Branches == nil {
		return t, nil
	}
	t := &avroType{kind: avroKind(slices.Index(avroKindNames(), node.Type)), size: node.Size, names: node.Symbols}
	if meaning, ok := node.Props[avroMeaningKey].(string); ok {
		t.setMeaning(meaning)
	}
	if isAvroNamed(node.Type) {
		t.name = avroFullName(node.Name, node.Namespace)
		named[t.name] = t
	}
	var children []avro.SchemaNode
	switch {
	case node.Type == "record" || node.Type == "error":
		t.kind, t.names = avroRecord, nil
		for _, field := range node.Fields {
			t.names, children = append(t.names, field.Name), append(children, field.Type)
		}
	case node.Type == "array" && node.Items != nil:
		children = append(children, *node.Items)
	case node.Type == "map" && node.Values != nil:
		children = append(children, *node.Values)
	case node.Type == "union" && node.Branches != nil:
		children = node.Branches
	case isAvroNamed(node.Type) || isAvroPrimitive(node.Type):
	default:
		return nil, fmt.Errorf("unknown type %q", node.Type)
	}
	for i := range children {
		child, err := newAvroType(&children[i], named)
		if err != nil {
			return nil, err
		}
		t.types = append(t.types, child)
	}
	if t.kind == avroUnion {
		t.names = branchLabels(t.types)
	}
	return t, nil
}

// loadAvroFiles returns the top-level schema of each file. A schema without a name is named after its file. Because a
// top-level union is the usual way to keep several schemas in one file, its named branches are returned too.
func loadAvroFiles(paths []string) ([]fileSchema, error) {
	var sources []*avroSource
	for _, path := range paths {
		text, err := textfile.ReadFile(path)
		if err != nil {
			return nil, err
		}
		source, err := parseAvroSource(path, text)
		if err != nil {
			return nil, err
		}
		sources = append(sources, source)
	}
	var schemas []fileSchema
	for _, source := range sources {
		branches, _ := source.tree.([]any)
		for i, tree := range append([]any{source.tree}, branches...) {
			t, definition, err := source.compile(tree, sources)
			if err != nil {
				return nil, err
			}
			name := t.name
			if name == "" && i > 0 {
				continue
			}
			if name == "" {
				name = strings.TrimSuffix(filepath.Base(source.origin), filepath.Ext(source.origin))
			}
			schemas = append(schemas, fileSchema{"avro", name, source.origin, definition, avroFile{t, name}})
		}
	}
	return schemas, nil
}

// An avroFile decodes with a type from a file.
type avroFile struct {
	*avroType
	name string
}

func (f avroFile) decode(b *typed.Builder, data []byte) Result {
	f.read(b, data)
	return built(b, "avro", f.name, data)
}

func (f avroFile) decodePayload(b *typed.Builder, id schema.Identifier, data, payload []byte) Result {
	f.readPayload(b, payload)
	return built(b, "avro", withSchemaID(f.name, id), data)
}
