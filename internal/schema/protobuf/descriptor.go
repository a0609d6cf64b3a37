package protobuf

import (
	"cmp"
	"fmt"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/gregor-kafka/gregor/internal/schema"
)

// descriptorNestingMax leaves room for the fields and options of the innermost message.
const descriptorNestingMax = 2 * messageNestingMax

// parseDescriptor converts an encoded FileDescriptorProto.
func parseDescriptor(origin string, data []byte, budget *schema.Budget) (*File, error) {
	d := new(descriptorpb.FileDescriptorProto)
	size, depth := measure(d.ProtoReflect().Descriptor(), data, 0)
	if depth > descriptorNestingMax {
		return nil, fmt.Errorf("%w: the messages have more than %d levels of nesting", schema.ErrLimit, messageNestingMax)
	}
	available := budget.Spend(size/32) && budget.Take(size)
	if !available {
		return nil, budget.Err()
	}
	defer budget.Free(size)
	if err := (proto.UnmarshalOptions{Resolver: new(protoregistry.Types)}).Unmarshal(data, d); err != nil {
		return nil, fmt.Errorf("the text is neither a .proto file nor a FileDescriptorProto in base64: %w", err)
	}
	b := newBuilder(origin, "", budget)
	b.charge(0, 2*len(data))
	return converter{b}.file(d)
}

// measure estimates the memory of a decoded message, and returns its deepest level.
func measure(m protoreflect.MessageDescriptor, data []byte, depth int) (size, deepest int) {
	size, deepest = 64+24*m.Fields().Len(), depth
	for len(data) > 0 && deepest <= descriptorNestingMax {
		number, _, content, rest := cutField(data)
		data = rest
		if f := m.Fields().ByNumber(protowire.Number(number)); f != nil && f.Message() != nil {
			inner, level := measure(f.Message(), content, depth+1)
			size, deepest = size+inner, max(deepest, level)
		} else {
			size += 32 + 4*len(content)
		}
	}
	return size, deepest
}

// FromDescriptor is Parse for a descriptor.
func FromDescriptor(origin string, d *descriptorpb.FileDescriptorProto) (*File, error) {
	return converter{newBuilder(origin, "", freeBudget())}.file(d)
}

// A converter makes the nodes for a descriptor.
type converter struct{ *builder }

// convert calls add for each item until there is an error.
func convert[T any](c converter, parent *node, items []T, add func(*node, T)) {
	for i := 0; i < len(items) && c.err == nil; i++ {
		add(parent, items[i])
	}
}

func (c converter) file(d *descriptorpb.FileDescriptorProto) (*File, error) {
	c.syntax, c.keepsOrder, c.root.options = d.GetSyntax(), true, c.options(d.Options)
	if d.GetPackage() != "" {
		c.root.fullName = c.checkName(0, d.GetPackage())
	}
	convert(c, c.root, d.Dependency, func(root *node, path string) { c.add(root, &node{kind: importNode, name: c.literal(path)}) })
	for _, i := range d.PublicDependency {
		if i >= 0 && int(i) < len(c.root.children) {
			c.root.children[i].public = true
		}
	}
	c.types(c.root, d.MessageType, d.EnumType, d.Extension)
	convert(c, c.root, d.Service, func(root *node, s *descriptorpb.ServiceDescriptorProto) {
		convert(c, c.named(root, serviceNode, s.GetName(), s.Options), s.Method, c.method)
	})
	return c.File, c.err
}

func (c converter) options(options proto.Message) []*option {
	data, _ := proto.MarshalOptions{AllowPartial: true}.Marshal(options) // what was decoded can be encoded
	if len(data) == 0 {
		return nil
	}
	return []*option{c.newOption(option{form: encodedForm, text: string(data)}, 0, 0)}
}

// literal charges a string that is printed in quotes.
func (c converter) literal(s string) string {
	c.charge(len(s)/8, literalBytes(s))
	return s
}

func (c converter) named(parent *node, kind nodeKind, name string, options proto.Message) *node {
	return c.add(parent, &node{kind: kind, name: c.checkName(0, name), options: c.options(options)})
}

func (c converter) types(scope *node, messages []*descriptorpb.DescriptorProto, enums []*descriptorpb.EnumDescriptorProto, extensions []*descriptorpb.FieldDescriptorProto) {
	convert(c, scope, messages, c.message)
	convert(c, scope, enums, c.enum)
	blocks := map[string]*node{}
	convert(c, scope, extensions, func(scope *node, f *descriptorpb.FieldDescriptorProto) {
		if blocks[f.GetExtendee()] == nil {
			blocks[f.GetExtendee()] = c.add(scope, &node{kind: extendNode, typeName: c.checkName(0, f.GetExtendee())})
		}
		c.field(blocks[f.GetExtendee()], f)
	})
}

func (c converter) message(scope *node, d *descriptorpb.DescriptorProto) {
	m, oneofs := c.named(scope, messageNode, d.GetName(), d.Options), make([]*node, len(d.OneofDecl))
	convert(c, m, d.Field, func(parent *node, f *descriptorpb.FieldDescriptorProto) {
		if i := int(f.GetOneofIndex()); f.OneofIndex != nil && !f.GetProto3Optional() && i >= 0 && i < len(oneofs) {
			if oneofs[i] == nil {
				oneofs[i] = c.named(m, oneofNode, d.OneofDecl[i].GetName(), d.OneofDecl[i].Options)
			}
			parent = oneofs[i]
		}
		c.field(parent, f)
	})
	convert(c, m, d.ReservedRange, func(m *node, r *descriptorpb.DescriptorProto_ReservedRange) {
		c.numbers(m, reservedNode, r.GetStart(), r.GetEnd()-1)
	})
	convert(c, m, d.ReservedName, c.reservedName)
	convert(c, m, d.ExtensionRange, func(m *node, r *descriptorpb.DescriptorProto_ExtensionRange) {
		c.numbers(m, extensionsNode, r.GetStart(), r.GetEnd()-1).options = c.options(r.Options)
	})
	c.types(m, d.NestedType, d.EnumType, d.Extension)
}

func (c converter) numbers(parent *node, kind nodeKind, first, last int32) *node {
	return c.add(c.add(parent, &node{kind: kind}), &node{kind: rangeNode, number: first, last: last}).parent
}

func (c converter) reservedName(parent *node, name string) {
	c.add(c.add(parent, &node{kind: reservedNode}), &node{kind: reservedNameNode, name: c.literal(name)})
}

func (c converter) field(parent *node, d *descriptorpb.FieldDescriptorProto) {
	f := c.named(parent, fieldNode, d.GetName(), d.Options)
	f.number, f.valueKind = d.GetNumber(), protoreflect.Kind(d.GetType())
	f.typeName = c.checkName(0, cmp.Or(d.GetTypeName(), f.valueKind.String()))
	label := protoreflect.Cardinality(d.GetLabel())
	if parent.kind != oneofNode && (c.syntax != "proto3" || d.GetProto3Optional() || label == protoreflect.Repeated) {
		f.label = label
	}
	if d.DefaultValue != nil {
		value := d.GetDefaultValue()
		if f.valueKind == protoreflect.BytesKind {
			value = string(appendUnescaped(nil, value, false))
		} else if !f.isText() {
			value = strings.ReplaceAll(value, "+", "")
		}
		f.options = append(f.options, c.newOption(option{name: "default", form: stringForm, text: c.literal(value)}, 0, 0))
	}
	if d.JsonName != nil && parent.kind != extendNode && !f.isGroup() { // protoc rejects it for an extension, and Wire for a group
		f.options = append(f.options, c.newOption(option{name: "json_name", form: stringForm, text: c.literal(d.GetJsonName())}, 0, 0))
	}
}

func (c converter) enum(scope *node, d *descriptorpb.EnumDescriptorProto) {
	e := c.named(scope, enumNode, d.GetName(), d.Options)
	convert(c, e, d.Value, func(e *node, v *descriptorpb.EnumValueDescriptorProto) {
		c.named(e, constantNode, v.GetName(), v.Options).number = v.GetNumber()
	})
	convert(c, e, d.ReservedRange, func(e *node, r *descriptorpb.EnumDescriptorProto_EnumReservedRange) {
		c.numbers(e, reservedNode, r.GetStart(), r.GetEnd())
	})
	convert(c, e, d.ReservedName, c.reservedName)
}

func (c converter) method(service *node, d *descriptorpb.MethodDescriptorProto) {
	m := c.named(service, methodNode, d.GetName(), d.Options)
	c.add(m, &node{kind: argumentNode, typeName: c.checkName(0, d.GetInputType()), stream: d.GetClientStreaming()})
	c.add(m, &node{kind: argumentNode, typeName: c.checkName(0, d.GetOutputType()), stream: d.GetServerStreaming()})
}
