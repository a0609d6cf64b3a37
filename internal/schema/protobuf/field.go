package protobuf

import (
	"cmp"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// This file has the properties of a linked field.

// scalarKind returns the scalar type with a name, or 0.
func scalarKind(name string) protoreflect.Kind {
	for k := protoreflect.DoubleKind; k <= protoreflect.Sint64Kind; k++ {
		if k.String() == name && k != protoreflect.GroupKind && k != protoreflect.MessageKind && k != protoreflect.EnumKind {
			return k
		}
	}
	return 0
}

func isMapKey(typeName string) bool {
	return scalarKind(typeName) != 0 && typeName != "bytes" && typeName != "float" && typeName != "double"
}

func (n *node) isRepeated() bool { return n.label == protoreflect.Repeated }
func (n *node) isMessage() bool  { return n.target != nil && n.target.kind == messageNode }
func (n *node) isMap() bool      { return n.isMessage() && n.target.isEntry && n.target.owner == n }
func (n *node) isGroup() bool    { return n.valueKind == protoreflect.GroupKind }
func (n *node) isText() bool     { return encodingOf(n.valueKind) == protoreflect.BytesKind }
func (n *node) isNumeric() bool  { return !n.isMessage() && !n.isText() }
func (n *node) inProto3() bool   { return n.scope().file.syntax == "proto3" }

func (n *node) cardinality() protoreflect.Cardinality { return cmp.Or(n.label, protoreflect.Optional) }

// hasImplicitPresence reports whether the zero value of a field is the same as no value.
func (n *node) hasImplicitPresence() bool {
	return n.label == 0 && n.parent.kind == messageNode && !n.isMessage() && n.inProto3()
}

// oneof returns the name of a field's oneof, or "".
func (n *node) oneof() string {
	if n.parent.kind != oneofNode {
		return ""
	}
	return n.parent.name
}

// fullTypeName returns a scalar type, or a full name with a leading dot.
func (n *node) fullTypeName() string {
	if n.target == nil {
		return n.typeName
	}
	return "." + n.target.fullName
}

func (n *node) describeType() string {
	if n.isMap() {
		return "map<" + n.target.numbered(1).describeType() + ", " + n.target.numbered(2).describeType() + ">"
	}
	return strings.TrimPrefix(n.fullTypeName(), ".")
}

// setting returns the value of a standard option, or otherwise.
func (n *node) setting(name, otherwise string) string {
	for _, o := range slices.Backward(n.options) {
		if o.is(name) {
			return o.text
		}
	}
	return otherwise
}

// entryName returns the name that protoc gives the entries of a map field.
func entryName(field string) string { return jsonName("_"+field) + "Entry" }

// jsonName returns a field's default name in JSON.
func jsonName(field string) string {
	name := make([]byte, 0, len(field))
	for i, c := range []byte(field) {
		if i > 0 && field[i-1] == '_' && 'a' <= c && c <= 'z' {
			c -= 'a' - 'A'
		}
		if c != '_' {
			name = append(name, c)
		}
	}
	return string(name)
}

// encodingOf returns the same kind for all kinds that can read each other's values.
func encodingOf(k protoreflect.Kind) protoreflect.Kind {
	switch k {
	case protoreflect.Int32Kind, protoreflect.Uint32Kind, protoreflect.Uint64Kind, protoreflect.BoolKind, protoreflect.EnumKind:
		return protoreflect.Int64Kind
	case protoreflect.Sint32Kind:
		return protoreflect.Sint64Kind
	case protoreflect.Sfixed32Kind:
		return protoreflect.Fixed32Kind
	case protoreflect.Sfixed64Kind:
		return protoreflect.Fixed64Kind
	case protoreflect.StringKind:
		return protoreflect.BytesKind
	}
	return k
}

// WireTypeOf returns the wire type of a value that is not packed.
func WireTypeOf(k protoreflect.Kind) protowire.Type {
	switch encodingOf(k) {
	case protoreflect.Int64Kind, protoreflect.Sint64Kind:
		return protowire.VarintType
	case protoreflect.Fixed32Kind, protoreflect.FloatKind:
		return protowire.Fixed32Type
	case protoreflect.Fixed64Kind, protoreflect.DoubleKind:
		return protowire.Fixed64Type
	case protoreflect.GroupKind:
		return protowire.StartGroupType
	}
	return protowire.BytesType
}
