package protobuf

import (
	"fmt"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/gregor-kafka/gregor/internal/schema"
)

// Compare implements schema.Compiled. It matches messages by name and fields by number.
func (s *Schema) Compare(writer schema.Compiled, shared *schema.Comparison) {
	c, other := &comparison{Comparison: shared}, writer.(*Schema).file
	if s.file.Package() != other.Package() {
		c.Report("PACKAGE_CHANGED", "keep the package", "the package is %q in {reader} and %q in {writer}", s.file.Package(), other.Package())
	}
	c.messages(s.file.Messages(), other.Messages())
}

type comparison struct {
	*schema.Comparison
	compared schema.Memo[protoreflect.MessageDescriptor]
}

func (c *comparison) messages(readers, writers protoreflect.MessageDescriptors) {
	for i := range writers.Len() {
		writer := writers.Get(i)
		if writer.IsMapEntry() {
			continue
		}
		c.Within(string(writer.Name()), func() {
			reader := readers.ByName(writer.Name())
			if reader == nil {
				c.Report("MESSAGE_REMOVED", c.Either("keep the message", "declare the message in an imported schema"), "the message of {writer} is missing in {reader}")
				return
			}
			c.message(reader, writer)
			c.messages(reader.Messages(), writer.Messages())
		})
	}
}

func (c *comparison) message(reader, writer protoreflect.MessageDescriptor) {
	c.compared.Once(c.Comparison, reader, writer, func() {
		c.Spend(reader.Fields().Len() + writer.Fields().Len())
		for i := range writer.Fields().Len() {
			w := writer.Fields().Get(i)
			c.Within(string(w.Name()), func() { c.field(reader, w) })
		}
		for i := range reader.Fields().Len() {
			if r := reader.Fields().Get(i); r.Cardinality() == protoreflect.Required && writer.Fields().ByNumber(r.Number()) == nil {
				c.Within(string(r.Name()), func() {
					c.Report("REQUIRED_FIELD_ADDED", c.Either("make the field optional", "keep the field"), "field %d is required in {reader}, and is missing in {writer}", r.Number())
				})
			}
		}
		for i := range reader.Oneofs().Len() {
			if o := reader.Oneofs().Get(i); !o.IsSynthetic() {
				c.Within(string(o.Name()), func() { c.oneof(o, writer) })
			}
		}
	})
}

func (c *comparison) field(reader protoreflect.MessageDescriptor, w protoreflect.FieldDescriptor) {
	r := reader.Fields().ByNumber(w.Number())
	if o := oneofOf(w); o != nil && reader.Oneofs().ByName(o.Name()) != nil && (r == nil || oneofOf(r) == nil || oneofOf(r).Name() != o.Name()) {
		c.Report("ONEOF_FIELD_REMOVED", c.Either("keep the field in the oneof, and mark it as deprecated", "add the field outside of the oneof"),
			"field %d is in the oneof %s of {writer}, but not in that of {reader}", w.Number(), o.Name())
	}
	if r == nil {
		if w.Cardinality() == protoreflect.Required {
			c.Report("REQUIRED_FIELD_REMOVED", c.Either("keep the field", "make the field optional"), "field %d is required in {writer}, and is missing in {reader}", w.Number())
		}
		return
	}
	if hasLabel(r) && hasLabel(w) && r.Cardinality() != w.Cardinality() && isNumeric(r) && isNumeric(w) {
		c.Report("FIELD_NUMERIC_LABEL_CHANGED", newNumber("label"), "field %d is %v in {reader} and %v in {writer}", w.Number(), r.Cardinality(), w.Cardinality())
	}
	c.types(r, w)
}

func newNumber(what string) string {
	return fmt.Sprintf("keep the %s, or give the field an unused number", what)
}

func (c *comparison) types(r, w protoreflect.FieldDescriptor) {
	report := func(kind string) {
		c.Report(kind, newNumber("type"), "the type is %s in {reader} and %s in {writer}", describeType(r), describeType(w))
	}
	switch {
	case r.IsMap() != w.IsMap() || (r.Message() == nil) != (w.Message() == nil):
		report("FIELD_KIND_CHANGED")
	case r.IsMap():
		c.types(r.MapKey(), w.MapKey())
		c.types(r.MapValue(), w.MapValue())
	case r.Message() == nil:
		if encodingOf(r.Kind()) != encodingOf(w.Kind()) {
			report("FIELD_SCALAR_KIND_CHANGED")
		}
	case localName(r.Message()) != localName(w.Message()) || isImported(r.Message()) && r.Message().FullName() != w.Message().FullName():
		report("FIELD_NAMED_TYPE_CHANGED")
	case isImported(r.Message()) || isImported(w.Message()): // a reference may name another version
		c.message(r.Message(), w.Message())
	}
}

func isImported(m protoreflect.MessageDescriptor) bool { return m.ParentFile().Path() != rootName }

// localName returns a message's name within its package.
func localName(m protoreflect.MessageDescriptor) string {
	return strings.TrimPrefix(string(m.FullName()), string(m.ParentFile().Package())+".")
}

func describeType(f protoreflect.FieldDescriptor) string {
	if f.IsMap() {
		return fmt.Sprintf("map<%s, %s>", describeType(f.MapKey()), describeType(f.MapValue()))
	}
	return strings.TrimPrefix(typeName(nil, f), ".")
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

func isNumeric(f protoreflect.FieldDescriptor) bool {
	return f.Message() == nil && encodingOf(f.Kind()) != protoreflect.BytesKind
}

// hasLabel reports whether a field is written with optional, required or repeated.
func hasLabel(f protoreflect.FieldDescriptor) bool {
	return f.Cardinality() != protoreflect.Optional || f.HasOptionalKeyword()
}

// oneofOf returns a field's oneof, unless that only stands for the label optional.
func oneofOf(f protoreflect.FieldDescriptor) protoreflect.OneofDescriptor {
	if o := f.ContainingOneof(); o != nil && !o.IsSynthetic() {
		return o
	}
	return nil
}

// oneof reports fields that the writer can set together, but of which the reader keeps only one.
func (c *comparison) oneof(reader protoreflect.OneofDescriptor, writer protoreflect.MessageDescriptor) {
	var free, all []string
	oneofs := map[protoreflect.Name]bool{}
	for i := range reader.Fields().Len() {
		w := writer.Fields().ByNumber(reader.Fields().Get(i).Number())
		if w == nil {
			continue
		}
		all = append(all, string(w.Name()))
		if o := oneofOf(w); o != nil {
			oneofs[o.Name()] = true
		} else {
			free = append(free, string(w.Name()))
		}
	}
	kind := "FIELD_MOVED_TO_EXISTING_ONEOF"
	if len(free) > 1 {
		kind = "MULTIPLE_FIELDS_MOVED_TO_ONEOF"
	}
	if len(free)+len(oneofs) > 1 {
		c.Report(kind, c.Either("move only one existing field, and only into a new oneof", "keep the fields in their oneof"),
			"the fields %s can be set together in {writer}, but not in {reader}", strings.Join(all, ", "))
	}
}
