package protobuf

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
)

// This file makes the descriptors with which clients convert records to and from JSON. The Protobuf library applies all of protoc's
// rules, so it gets only what affects the encoding, as a file of the edition 2023, which can express both proto2 and proto3.

// reflectedPath is the path of every such file, which lets them use each other's types without imports.
const reflectedPath = "schema"

// descriptorOf returns the descriptor of a message, an enum or an extension.
func descriptorOf[D protoreflect.Descriptor](n *node) (D, error) {
	r := &n.file.reflected
	r.Do(func() { r.descriptors, r.err = reflectFile(n.file) })
	d, ok := r.descriptors[n].(D)
	if !ok && r.err == nil {
		return d, protoregistry.NotFound
	}
	return d, r.err
}

// A reflector implements protodesc.Resolver for one file.
type reflector struct {
	file     *descriptorpb.FileDescriptorProto
	known    map[*node]protoreflect.Descriptor
	external map[protoreflect.FullName]protoreflect.Descriptor
	ranges   map[*node][]*descriptorpb.DescriptorProto_ExtensionRange
	err      error
}

func (r *reflector) FindFileByPath(path string) (protoreflect.FileDescriptor, error) {
	return protoregistry.GlobalFiles.FindFileByPath(path)
}

func (r *reflector) FindDescriptorByName(name protoreflect.FullName) (protoreflect.Descriptor, error) {
	if d := r.external[name]; d != nil {
		return d, nil
	}
	return nil, protoregistry.NotFound
}

func reflectFile(f *File) (map[*node]protoreflect.Descriptor, error) {
	r := &reflector{known: map[*node]protoreflect.Descriptor{}, external: map[protoreflect.FullName]protoreflect.Descriptor{}}
	r.ranges = map[*node][]*descriptorpb.DescriptorProto_ExtensionRange{}
	files := protoregistry.GlobalFiles
	if f.builtIn == nil {
		r.file = &descriptorpb.FileDescriptorProto{
			Name: new(reflectedPath), Package: new(legalName(f.root.fullName)), Syntax: new("editions"), Edition: new(descriptorpb.Edition_EDITION_2023),
			Options: &descriptorpb.FileOptions{Features: featuresOf(f.root)},
		}
		for _, n := range f.symbols {
			if n.kind == enumNode {
				r.enum(n)
			}
		}
		top := r.message(f.root)
		r.file.MessageType, r.file.Extension = top.NestedType, top.Extension
		file, err := protodesc.NewFile(r.file, r)
		if err == nil {
			files = new(protoregistry.Files)
			err = files.RegisterFile(file)
		}
		if failure := cmp.Or(r.err, err); failure != nil {
			return nil, fmt.Errorf("%s: %w", cmp.Or(f.origin, "schema"), libraryError(failure))
		}
	}
	for name, n := range f.symbols {
		if r.known[n] == nil {
			r.known[n], _ = files.FindDescriptorByName(protoreflect.FullName(legalName(name))) // descriptorOf reports a missing one
		}
	}
	return r.known, nil
}

// libraryError removes the prefix of the Protobuf library, which a non-breaking space may follow.
func libraryError(err error) error {
	return errors.New(strings.TrimSpace(strings.TrimPrefix(err.Error(), "proto:")))
}

// legalName replaces what only Wire accepts in a name.
func legalName(name string) string {
	parts := strings.Split(strings.ReplaceAll(name, "-", "_"), ".")
	for i, part := range parts {
		if isNumber(part) {
			parts[i] = "_" + part
		}
	}
	return strings.Join(parts, ".")
}

// A nameSet has the names that are taken in one scope.
type nameSet map[string]bool

// take returns name, with a suffix if it is taken.
func (s nameSet) take(name string) *string {
	name = legalName(strings.ReplaceAll(name, ".", "_"))
	for s[name] {
		name = fmt.Sprint(name, "_", len(s))
	}
	s[name] = true
	return &name
}

func featuresOf(n *node) *descriptorpb.FeatureSet {
	features := new(descriptorpb.FeatureSet)
	if n.scope().file.syntax == "editions" {
		for _, o := range n.options {
			if o.is("features") {
				_ = proto.UnmarshalOptions{Merge: true, DiscardUnknown: true}.Unmarshal(appendOptions(nil, o.members), features) // the encoding is valid
			}
		}
	} else if n.kind == fieldNode {
		if n.hasImplicitPresence() {
			features.FieldPresence = new(descriptorpb.FeatureSet_IMPLICIT)
		}
		if n.setting("packed", fmt.Sprint(n.inProto3())) != "true" {
			features.RepeatedFieldEncoding = new(descriptorpb.FeatureSet_EXPANDED)
		}
		if !n.inProto3() {
			features.Utf8Validation = new(descriptorpb.FeatureSet_NONE)
		}
	}
	return features
}

// An openEnum is an enum of proto2, whose constants have the fewest rules, that every field may use.
type openEnum struct{ protoreflect.EnumDescriptor }

func (openEnum) IsClosed() bool { return false }

// enum puts an enum into a file of its own, because its constants would conflict with those of its siblings.
func (r *reflector) enum(e *node) {
	names, constants := nameSet{}, e.members()
	if len(constants) == 0 {
		constants = []*node{{name: "UNSPECIFIED"}}
	}
	d := &descriptorpb.EnumDescriptorProto{Options: &descriptorpb.EnumOptions{AllowAlias: new(len(constants) > max(1, len(e.byNumber)))}}
	for _, n := range constants {
		d.Value = append(d.Value, &descriptorpb.EnumValueDescriptorProto{Name: names.take(n.name), Number: &n.number})
	}
	if zero := slices.Index(constants, e.numbered(0)); zero > 0 && e.inProto3() { // Confluent's registry sorts negative numbers first
		d.Value[0], d.Value[zero] = d.Value[zero], d.Value[0]
	}
	d.Name = names.take(e.name)
	file, err := protodesc.NewFile(&descriptorpb.FileDescriptorProto{
		Name: new(reflectedPath), Package: new(legalName(e.parent.fullName)), EnumType: []*descriptorpb.EnumDescriptorProto{d},
	}, nil)
	r.err = cmp.Or(r.err, err)
	if err == nil {
		r.known[e] = openEnum{file.Enums().Get(0)}
	}
}

func (r *reflector) message(m *node) *descriptorpb.DescriptorProto {
	d, names := &descriptorpb.DescriptorProto{Name: new(legalName(m.declaredName()))}, nameSet{}
	for _, nested := range m.messages[asWritten] {
		if name := legalName(nested.declaredName()); !names[name] {
			names[name], d.NestedType = true, append(d.NestedType, r.message(nested))
		}
	}
	var oneofs []*node
	for _, f := range m.members() {
		if m.numbered(f.number) != f || !protowire.Number(f.number).IsValid() {
			continue
		}
		field := r.field(f, names)
		d.Field = append(d.Field, field)
		if f.oneof() != "" && !f.isRepeated() {
			if len(oneofs) == 0 || oneofs[len(oneofs)-1] != f.parent {
				oneofs = append(oneofs, f.parent)
			}
			field.OneofIndex = new(int32(len(oneofs) - 1))
		}
	}
	for _, f := range m.within(extendNode) {
		_, inRange := slices.BinarySearchFunc(r.extensionRanges(f.parent.target), f.number, func(r *descriptorpb.DescriptorProto_ExtensionRange, n int32) int {
			return cmp.Compare(min(max(n, *r.Start), *r.End-1), n)
		})
		reserved := f.number >= int32(protowire.FirstReservedNumber) && f.number <= int32(protowire.LastReservedNumber)
		if inRange && !reserved && f.label != protoreflect.Required {
			field := r.field(f, names)
			field.JsonName, field.Extendee = nil, r.refer(m.file, f.parent.target)
			d.Extension = append(d.Extension, field)
		}
	}
	for _, o := range oneofs {
		d.OneofDecl = append(d.OneofDecl, &descriptorpb.OneofDescriptorProto{Name: names.take(o.name)})
	}
	d.ExtensionRange = r.extensionRanges(m)
	if m.isEntry {
		r.markEntry(m, d)
	}
	return d
}

// markEntry makes d a map entry, unless the library would reject it. The map is then a list of messages.
func (r *reflector) markEntry(m *node, d *descriptorpb.DescriptorProto) {
	enum, isEnum := r.external[protoreflect.FullName(strings.TrimPrefix(d.Field[1].GetTypeName(), "."))].(protoreflect.EnumDescriptor)
	regular := m.children[0].number == 1 && m.children[0].name == "key" && m.children[1].name == "value" && !m.hasRequired &&
		m.owner.parent.kind == messageNode && protoreflect.Name(m.owner.name).IsValid()
	d.Options = &descriptorpb.MessageOptions{MapEntry: new(regular && (!isEnum || enum.Values().Get(0).Number() == 0))}
}

// extensionRanges omits the ranges that overlap a field or another range.
func (r *reflector) extensionRanges(m *node) []*descriptorpb.DescriptorProto_ExtensionRange {
	ranges, known := r.ranges[m]
	if known {
		return ranges
	}
	end := int32(1)
	for _, n := range slices.SortedFunc(slices.Values(m.within(extensionsNode)), compareNumbers) {
		last := min(n.last, m.highestNumber())
		next, _ := slices.BinarySearchFunc(m.byNumber, n, compareNumbers)
		if end <= n.number && n.number <= last && (next == len(m.byNumber) || m.byNumber[next].number > last) {
			end, ranges = last+1, append(ranges, &descriptorpb.DescriptorProto_ExtensionRange{Start: &n.number, End: new(last + 1)})
		}
	}
	r.ranges[m] = ranges
	return ranges
}

func (r *reflector) field(f *node, names nameSet) *descriptorpb.FieldDescriptorProto {
	d := bareField(f)
	d.Name, d.Options = names.take(f.name), &descriptorpb.FieldOptions{Features: featuresOf(f)}
	if f.target != nil {
		d.TypeName = r.refer(f.scope().file, f.target)
	}
	return d
}

// refer returns a name by which the library finds a type.
func (r *reflector) refer(from *File, n *node) *string {
	if n.file == from && n.kind == messageNode {
		return new("." + legalName(join(n.parent.fullName, n.declaredName())))
	}
	d := r.known[n]
	if n.file != from {
		var err error
		d, err = descriptorOf[protoreflect.Descriptor](n)
		r.err = cmp.Or(r.err, err)
	}
	if file := n.file.builtIn; file != nil && !slices.Contains(r.file.Dependency, file.Path()) {
		r.file.Dependency = append(r.file.Dependency, file.Path())
	}
	if e, ok := d.(protoreflect.EnumDescriptor); ok && e.IsClosed() {
		d = openEnum{e}
	}
	alias := fmt.Sprint("_external._", len(r.external)) // the real name may also be that of a field
	r.external[protoreflect.FullName(alias)] = d
	return new("." + alias)
}
