package protobuf

import (
	"encoding/base64"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// Serialized returns the FileDescriptorProto in base64. Its messages are in the order of their indexes. It omits missing imports,
// because a client would fail to load them.
func (s *Schema) Serialized() string {
	root := s.root
	d := &descriptorpb.FileDescriptorProto{
		Name: new("default"), Package: unlessZero(root.fullName), Options: encodeOptions[descriptorpb.FileOptions](root.options),
		MessageType: each(root.messages[asWritten], serializeMessage), EnumType: each(root.all(enumNode), serializeEnum),
		Extension: each(root.within(extendNode), serializeField), Service: each(root.all(serviceNode), serializeService),
	}
	if s.syntax == "proto3" {
		d.Syntax = &s.syntax
	}
	listed := map[string]bool{}
	for _, n := range root.all(importNode) {
		if s.imported[n.name] == nil || listed[n.name] {
			continue
		}
		if n.public {
			d.PublicDependency = append(d.PublicDependency, int32(len(d.Dependency)))
		}
		d.Dependency, listed[n.name] = append(d.Dependency, n.name), true
	}
	data, _ := proto.Marshal(d) // it has no required fields
	return base64.StdEncoding.EncodeToString(data)
}

func each[T any](nodes []*node, convert func(*node) T) []T {
	list := make([]T, len(nodes))
	for i, n := range nodes {
		list[i] = convert(n)
	}
	return list
}

func unlessZero[T comparable](value T) *T {
	if value == *new(T) {
		return nil
	}
	return &value
}

// encodeOptions returns a message of the type T that has the options as unknown fields, or nil.
func encodeOptions[T any](options []*option) *T {
	data := appendOptions(nil, slices.DeleteFunc(slices.Clone(options), func(o *option) bool { return o.is("default") || o.is("map_entry") }))
	if len(data) == 0 {
		return nil
	}
	m := new(T)
	any(m).(proto.Message).ProtoReflect().SetUnknown(data)
	return m
}

func serializeMessage(m *node) *descriptorpb.DescriptorProto {
	fields := m.members()
	d := &descriptorpb.DescriptorProto{
		Name: new(m.declaredName()), Options: encodeOptions[descriptorpb.MessageOptions](m.options), Field: each(fields, serializeField),
		NestedType: each(m.messages[asWritten], serializeMessage), EnumType: each(m.all(enumNode), serializeEnum),
		Extension: each(m.within(extendNode), serializeField),
	}
	if m.isEntry {
		d.Options = &descriptorpb.MessageOptions{MapEntry: new(true)}
	}
	oneofs := map[string]bool{}
	for i, f := range fields {
		if f.oneof() == "" {
			continue
		}
		if f == f.parent.children[0] {
			oneofs[f.oneof()] = true
			d.OneofDecl = append(d.OneofDecl, &descriptorpb.OneofDescriptorProto{Name: &f.parent.name, Options: encodeOptions[descriptorpb.OneofOptions](f.parent.options)})
		}
		d.Field[i].OneofIndex = new(int32(len(d.OneofDecl) - 1))
	}
	for i, f := range d.Field {
		if f.GetProto3Optional() { // it has a oneof of its own
			name := "_" + strings.TrimPrefix(f.GetName(), "_")
			isDuplicate := m.byName[f.GetName()] != fields[i]
			for !isDuplicate && (m.byName[name] != nil || oneofs[name]) {
				name = "X" + name
			}
			oneofs[name], f.OneofIndex = true, new(int32(len(d.OneofDecl)))
			d.OneofDecl = append(d.OneofDecl, &descriptorpb.OneofDescriptorProto{Name: &name})
		}
	}
	for _, n := range m.within(reservedNode) {
		if n.kind == rangeNode {
			d.ReservedRange = append(d.ReservedRange, &descriptorpb.DescriptorProto_ReservedRange{Start: &n.number, End: new(n.last + 1)})
		} else {
			d.ReservedName = append(d.ReservedName, n.name)
		}
	}
	d.ExtensionRange = each(m.within(extensionsNode), func(n *node) *descriptorpb.DescriptorProto_ExtensionRange {
		options := encodeOptions[descriptorpb.ExtensionRangeOptions](n.parent.options)
		return &descriptorpb.DescriptorProto_ExtensionRange{Start: &n.number, End: new(n.last + 1), Options: options}
	})
	return d
}

// bareField returns the descriptor of a field without its options.
func bareField(f *node) *descriptorpb.FieldDescriptorProto {
	d := &descriptorpb.FieldDescriptorProto{
		Name: &f.name, Number: &f.number, JsonName: new(f.setting("json_name", jsonName(f.name))),
		Label: new(descriptorpb.FieldDescriptorProto_Label(f.cardinality())), Type: new(descriptorpb.FieldDescriptorProto_Type(f.valueKind)),
	}
	if f.target != nil {
		d.TypeName = new("." + join(f.target.parent.fullName, f.target.declaredName()))
	}
	if f.parent.kind == extendNode {
		d.Extendee = new(f.parent.fullTypeName())
	}
	return d
}

func serializeField(f *node) *descriptorpb.FieldDescriptorProto {
	d := bareField(f)
	d.Options = encodeOptions[descriptorpb.FieldOptions](f.options)
	d.Proto3Optional = unlessZero(f.label == protoreflect.Optional && f.inProto3() && !f.scope().isEntry)
	for _, o := range f.options {
		switch {
		case !o.is("default") || f.inProto3():
		case f.valueKind == protoreflect.BytesKind:
			d.DefaultValue = new(escape(o.text, true))
		case f.valueKind == protoreflect.StringKind:
			d.DefaultValue = &o.text
		default:
			d.DefaultValue = new(normalNumber(o.text))
		}
	}
	return d
}

func serializeEnum(e *node) *descriptorpb.EnumDescriptorProto {
	d := &descriptorpb.EnumDescriptorProto{Name: &e.name, Options: encodeOptions[descriptorpb.EnumOptions](e.options)}
	d.Value = each(e.members(), func(n *node) *descriptorpb.EnumValueDescriptorProto {
		return &descriptorpb.EnumValueDescriptorProto{Name: &n.name, Number: &n.number, Options: encodeOptions[descriptorpb.EnumValueOptions](n.options)}
	})
	for _, n := range e.within(reservedNode) {
		if n.kind == rangeNode {
			d.ReservedRange = append(d.ReservedRange, &descriptorpb.EnumDescriptorProto_EnumReservedRange{Start: &n.number, End: &n.last})
		} else {
			d.ReservedName = append(d.ReservedName, n.name)
		}
	}
	return d
}

func serializeService(s *node) *descriptorpb.ServiceDescriptorProto {
	methods := each(s.children, func(m *node) *descriptorpb.MethodDescriptorProto {
		request, response := m.children[0], m.children[1]
		return &descriptorpb.MethodDescriptorProto{
			Name: &m.name, Options: encodeOptions[descriptorpb.MethodOptions](m.options),
			InputType: new(request.fullTypeName()), ClientStreaming: unlessZero(request.stream),
			OutputType: new(response.fullTypeName()), ServerStreaming: unlessZero(response.stream),
		}
	})
	return &descriptorpb.ServiceDescriptorProto{Name: &s.name, Method: methods, Options: encodeOptions[descriptorpb.ServiceOptions](s.options)}
}
