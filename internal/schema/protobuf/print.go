package protobuf

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/bufbuild/protocompile/linker"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// Canonical implements schema.Compiled. The text has no comments, and a fixed layout and order of declarations. With
// normalize, fields are sorted by number, type names are fully qualified, and all maps are written as map fields.
func (s *Schema) Canonical(normalize bool) string {
	return (&printer{normalize: normalize, linked: s.file}).file(s.source)
}

type printer struct {
	normalize      bool
	linked         linker.File // resolves names for normalize
	fromDescriptor bool        // the input is not validated
	proto3         bool
}

// A scope is a file or a message.
type scope struct {
	name     protoreflect.FullName
	messages map[string]*descriptorpb.DescriptorProto
	inlined  map[*descriptorpb.DescriptorProto]bool // the messages that were printed as part of a field
}

func newScope(name protoreflect.FullName, messages []*descriptorpb.DescriptorProto) *scope {
	s := &scope{name, map[string]*descriptorpb.DescriptorProto{}, map[*descriptorpb.DescriptorProto]bool{}}
	for _, m := range messages {
		s.messages[m.GetName()] = m
	}
	return s
}

// sections joins the groups of declarations that are not empty with blank lines.
func sections(groups ...[]string) string {
	var texts []string
	for _, group := range groups {
		if len(group) > 0 {
			texts = append(texts, strings.Join(group, ""))
		}
	}
	return strings.Join(texts, "\n")
}

// block returns a declaration with a body. Blank lines within a nested declaration are indented too.
func block(head string, groups ...[]string) string {
	for _, group := range groups {
		for i, declaration := range group {
			group[i] = "  " + strings.ReplaceAll(strings.TrimSuffix(declaration, "\n"), "\n", "\n  ") + "\n"
		}
	}
	if body := sections(groups...); body != "" {
		return head + " {\n" + body + "}\n"
	}
	return head + " {}\n"
}

func statements(keyword string, items []string) []string {
	for i, item := range items {
		items[i] = keyword + " " + item + ";\n"
	}
	return items
}

func (p *printer) file(f *descriptorpb.FileDescriptorProto) string {
	var header, imports, services []string
	p.proto3 = f.GetSyntax() == "proto3"
	if f.Syntax != nil {
		header = append(header, "syntax = "+quote(f.GetSyntax())+";\n")
	}
	if f.GetPackage() != "" {
		header = append(header, "package "+f.GetPackage()+";\n")
	}
	public := map[int32]string{}
	for _, i := range f.PublicDependency {
		public[i] = "public "
	}
	for i, path := range f.Dependency {
		imports = append(imports, public[int32(i)]+quote(path))
	}
	slices.SortStableFunc(imports, func(a, b string) int {
		if p.normalize {
			return strings.Compare(a, b)
		}
		return cmp.Compare(a[0], b[0]) // public ones last
	})
	s := newScope(protoreflect.FullName(f.GetPackage()), f.MessageType)
	extensions := p.extensions(s, f.Extension)
	for _, service := range f.Service {
		services = append(services, p.service(s, service))
	}
	return sections(header, statements("import", imports), statements("option", p.optionsOf(f.GetOptions())), p.types(s, f.MessageType, f.EnumType), extensions, services)
}

// types must be called after the scope's fields have been printed.
func (p *printer) types(s *scope, messages []*descriptorpb.DescriptorProto, enums []*descriptorpb.EnumDescriptorProto) (list []string) {
	for _, m := range messages {
		if !s.inlined[m] {
			list = append(list, p.message("message "+m.GetName(), s, m))
		}
	}
	for _, e := range enums {
		list = append(list, p.enum(e))
	}
	return list
}

func (p *printer) message(head string, outer *scope, m *descriptorpb.DescriptorProto) string {
	s := newScope(outer.name.Append(protoreflect.Name(m.GetName())), m.NestedType)
	fields := slices.Clone(m.Field)
	if p.normalize {
		slices.SortFunc(fields, func(a, b *descriptorpb.FieldDescriptorProto) int { return cmp.Compare(a.GetNumber(), b.GetNumber()) })
	}
	var plain, oneofs, reserved, ranges []string
	var order []int32
	members := map[int32][]string{}
	for _, f := range fields {
		i := f.GetOneofIndex()
		if f.OneofIndex == nil || f.GetProto3Optional() || i < 0 || int(i) >= len(m.OneofDecl) {
			plain = append(plain, p.field(s, f, true))
			continue
		}
		if members[i] == nil {
			order = append(order, i)
		}
		members[i] = append(members[i], p.field(s, f, false))
	}
	for _, i := range order {
		oneofs = append(oneofs, block("oneof "+m.OneofDecl[i].GetName(), statements("option", p.optionsOf(m.OneofDecl[i].GetOptions())), members[i]))
	}
	for _, r := range m.ReservedRange {
		reserved = append(reserved, rangeText(r.GetStart(), r.GetEnd()-1, int32(protowire.MaxValidNumber)))
	}
	for _, r := range m.ExtensionRange {
		ranges = append(ranges, rangeText(r.GetStart(), r.GetEnd()-1, int32(protowire.MaxValidNumber))+inBrackets(p.optionsOf(r.GetOptions())))
	}
	extensions := p.extensions(s, m.Extension)
	return block(head, reservations(reserved, m.ReservedName), statements("option", p.optionsOf(m.GetOptions())), plain, oneofs,
		statements("extensions", ranges), p.types(s, m.NestedType, m.EnumType), extensions)
}

func rangeText(first, last, highest int32) string {
	switch {
	case first == last:
		return strconv.Itoa(int(first))
	case last >= highest:
		return fmt.Sprint(first, " to max")
	}
	return fmt.Sprint(first, " to ", last)
}

func reservations(numbers, names []string) []string {
	for _, name := range names {
		numbers = append(numbers, quote(name))
	}
	return statements("reserved", numbers)
}

func inBrackets(options []string) string {
	switch len(options) {
	case 0:
		return ""
	case 1:
		return " [" + options[0] + "]"
	}
	return " [\n  " + strings.Join(options, ",\n  ") + "\n]"
}

func (p *printer) field(s *scope, f *descriptorpb.FieldDescriptorProto, labeled bool) string {
	label := ""
	if labeled && (!p.proto3 || f.GetProto3Optional() || f.GetLabel() == descriptorpb.FieldDescriptorProto_LABEL_REPEATED) {
		label = strings.ToLower(strings.TrimPrefix(f.GetLabel().String(), "LABEL_")) + " "
	}
	number := fmt.Sprintf(" = %d%s", f.GetNumber(), inBrackets(p.fieldOptions(f)))
	var linked protoreflect.FieldDescriptor
	if p.normalize {
		linked, _ = p.linked.FindDescriptorByName(s.name.Append(protoreflect.Name(f.GetName()))).(protoreflect.FieldDescriptor)
	}
	switch nested := s.messages[shortName(f.GetTypeName())]; {
	case nested == nil || s.inlined[nested]:
	case f.GetType() == descriptorpb.FieldDescriptorProto_TYPE_GROUP:
		s.inlined[nested] = true
		return p.message(label+"group "+nested.GetName()+number, s, nested)
	case linked != nil && linked.IsMap() && len(nested.Field) == 2:
		s.inlined[nested] = true
		return fmt.Sprintf("map<%s, %s> %s%s;\n", linked.MapKey().Kind(), typeName(nested.Field[1], linked.MapValue()), f.GetName(), number)
	case p.isMap(s, f, nested):
		s.inlined[nested] = true
		return fmt.Sprintf("map<%s, %s> %s%s;\n", typeName(nested.Field[0], nil), typeName(nested.Field[1], nil), f.GetName(), number)
	}
	return label + typeName(f, linked) + " " + f.GetName() + number + ";\n"
}

// isMap reports whether a field is a map, and nested the message that was generated for it.
func (p *printer) isMap(s *scope, f *descriptorpb.FieldDescriptorProto, nested *descriptorpb.DescriptorProto) bool {
	if !p.fromDescriptor {
		return isGenerated(nested) && f.GetTypeName() == entryName(f.GetName())
	}
	refersToNested := f.GetTypeName() == nested.GetName() || f.GetTypeName() == "."+string(s.name)+"."+nested.GetName()
	return isGenerated(nested) && refersToNested && f.GetLabel() == descriptorpb.FieldDescriptorProto_LABEL_REPEATED &&
		len(nested.Field) == 2 && nested.Field[0].GetNumber() == 1 && nested.Field[1].GetNumber() == 2
}

// typeName returns a field's type as it was written, or fully qualified if linked is not nil.
func typeName(f *descriptorpb.FieldDescriptorProto, linked protoreflect.FieldDescriptor) string {
	switch {
	case linked != nil && linked.Message() != nil:
		return "." + string(linked.Message().FullName())
	case linked != nil && linked.Enum() != nil:
		return "." + string(linked.Enum().FullName())
	case linked != nil:
		return linked.Kind().String()
	case f.TypeName != nil:
		return f.GetTypeName()
	}
	return strings.ToLower(strings.TrimPrefix(f.GetType().String(), "TYPE_"))
}

// fieldOptions includes the default value and the JSON name, which a descriptor has outside of its options.
func (p *printer) fieldOptions(f *descriptorpb.FieldDescriptorProto) []string {
	options := p.optionsOf(f.GetOptions())
	if p.fromDescriptor && f.JsonName != nil && f.GetJsonName() != jsonName(f.GetName()) {
		options = append(options, "json_name = "+quote(f.GetJsonName()))
	}
	switch {
	case f.DefaultValue == nil:
		return options
	case f.GetType() == descriptorpb.FieldDescriptorProto_TYPE_STRING:
		return append(options, "default = "+quote(f.GetDefaultValue()))
	case f.GetType() == descriptorpb.FieldDescriptorProto_TYPE_BYTES: // already escaped
		return append(options, `default = "`+f.GetDefaultValue()+`"`)
	}
	return append(options, "default = "+f.GetDefaultValue())
}

func (p *printer) extensions(s *scope, fields []*descriptorpb.FieldDescriptorProto) (blocks []string) {
	var body []string
	for i, f := range fields {
		body = append(body, p.field(s, f, true))
		if i+1 == len(fields) || fields[i+1].GetExtendee() != f.GetExtendee() {
			blocks, body = append(blocks, block("extend "+f.GetExtendee(), body)), nil
		}
	}
	return blocks
}

func (p *printer) enum(e *descriptorpb.EnumDescriptorProto) string {
	var reserved, constants []string
	for _, r := range e.ReservedRange {
		reserved = append(reserved, rangeText(r.GetStart(), r.GetEnd(), math.MaxInt32))
	}
	for _, v := range e.Value { // never sorted, because the first one is the default
		constants = append(constants, fmt.Sprintf("%s = %d%s;\n", v.GetName(), v.GetNumber(), inBrackets(p.optionsOf(v.GetOptions()))))
	}
	return block("enum "+e.GetName(), reservations(reserved, e.ReservedName), append(statements("option", p.optionsOf(e.GetOptions())), constants...))
}

func (p *printer) service(s *scope, service *descriptorpb.ServiceDescriptorProto) string {
	var methods []string
	streaming := map[bool]string{true: "stream "}
	for _, m := range service.Method {
		input, output := m.GetInputType(), m.GetOutputType()
		if p.normalize {
			name := s.name.Append(protoreflect.Name(service.GetName())).Append(protoreflect.Name(m.GetName()))
			linked := p.linked.FindDescriptorByName(name).(protoreflect.MethodDescriptor)
			input, output = "."+string(linked.Input().FullName()), "."+string(linked.Output().FullName())
		}
		head := fmt.Sprintf("rpc %s (%s%s) returns (%s%s)", m.GetName(), streaming[m.GetClientStreaming()], input, streaming[m.GetServerStreaming()], output)
		if options := p.optionsOf(m.GetOptions()); len(options) > 0 {
			methods = append(methods, block(head, statements("option", options)))
		} else {
			methods = append(methods, head+";\n")
		}
	}
	return block("service "+service.GetName(), statements("option", p.optionsOf(service.GetOptions())), methods)
}
