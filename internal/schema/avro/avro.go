// Package avro implements Avro schemas. Parsing, printing and compatibility follow Apache Avro's Java library 1.12
// (classes Schema and SchemaCompatibility), because Confluent's registry uses it.
//
// The registry calls Compile. The decoders of records call ParseText and Text.Link, which use the same parser but ignore
// whatever does not affect decoding.
package avro

import (
	"fmt"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/schema/jsontree"
)

// A kind is a type of the specification.
type kind uint8

const (
	null kind = iota
	boolean
	integer
	long
	float
	double
	bytes
	text
	fixed
	enum
	record
	array
	dictionary
	union
	undefined // a name that is used before its definition
)

var kindNames = [...]string{"null", "boolean", "int", "long", "float", "double", "bytes", "string", "fixed", "enum", "record", "array", "map", "union"}

func (k kind) String() string { return kindNames[k] }

func (k kind) isNamed() bool { return k == fixed || k == enum || k == record }

func primitive(name string) (_ kind, ok bool) {
	i := slices.Index(kindNames[:fixed], name)
	return kind(i), i >= 0
}

// A fullName is a name with its namespace.
type fullName struct{ space, name string }

// qualify resolves a name that may lack a namespace.
func qualify(name, space string) fullName {
	if ownSpace, short, found := strings.CutLast(name, "."); found {
		return fullName{ownSpace, short}
	}
	return fullName{space, name}
}

func (n fullName) String() string {
	if n.space == "" {
		return n.name
	}
	return n.space + "." + n.name
}

// steps returns the cost of checking or finding the name. All types of a schema can inherit one long namespace.
func (n fullName) steps() int { return 1 + (len(n.space)+len(n.name))/8 }

// primitives are the types without attributes, which all schemas share.
var primitives = [fixed]node{{kind: null}, {kind: boolean}, {kind: integer}, {kind: long}, {kind: float}, {kind: double}, {kind: bytes}, {kind: text}}

// A node is a type. The uses of a named type share one node, so a recursive schema is a cyclic graph.
type node struct {
	kind  kind
	props *jsontree.Value // the attributes that the specification does not reserve, such as logicalType

	// Of named types.
	fullName
	aliases []fullName
	doc     *jsontree.Value
	isError bool

	size     int
	symbols  []string
	fallback *jsontree.Value // an enum's default symbol
	fields   []*field
	position map[string]int // of each symbol or field
	types    []*node        // a union's branches, or the one element type of an array or map
}

type field struct {
	name         string
	typ          *node
	doc, initial *jsontree.Value // initial is the default value
	order        string
	aliases      []string
	props        *jsontree.Value
}

// label returns the name by which a union knows the type.
func (n *node) label() string {
	if n.kind.isNamed() {
		return n.fullName.String()
	}
	return n.kind.String()
}

// String describes the type for a message, in a limited length.
func (n *node) String() string {
	const branchesMax, nameMax = 12, 200
	switch {
	case n.kind == union:
	case len(n.space)+len(n.name) > nameMax:
		return fmt.Sprintf("%.*s", nameMax, n.name)
	default:
		return n.label()
	}
	var labels []string
	for _, branch := range n.types[:min(len(n.types), branchesMax)] {
		labels = append(labels, branch.String())
	}
	if len(n.types) > branchesMax {
		labels = append(labels, "...")
	}
	return "[" + strings.Join(labels, ", ") + "]"
}

// A Schema is a compiled Avro schema. It implements schema.Compiled.
type Schema struct {
	root *node
	own  map[fullName]*node // the named types that no reference defines
}

// RecordName implements schema.Compiled.
func (s *Schema) RecordName([]int) string { return s.root.fullName.String() }
