package protogen

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// A Counting reports whether a library counts a message when it computes the message indexes of a record.
type Counting func(protoreflect.MessageDescriptor) bool

// All counts as a descriptor does.
func All(protoreflect.MessageDescriptor) bool { return true }

// WithoutEntries skips the entries of map fields.
func WithoutEntries(m protoreflect.MessageDescriptor) bool { return !m.IsMapEntry() }

// Declared counts what the keyword "message" declares, so it skips groups too.
func Declared(m protoreflect.MessageDescriptor) bool {
	parent, nested := m.Parent().(protoreflect.MessageDescriptor)
	return !nested || !m.IsMapEntry() && !slices.ContainsFunc(all(parent.Fields()), func(f protoreflect.FieldDescriptor) bool {
		return f.Kind() == protoreflect.GroupKind && f.Message() == m
	})
}

// Indexes returns the path to a message.
func (counts Counting) Indexes(m protoreflect.MessageDescriptor) (path []int) {
	siblings := m.ParentFile().Messages()
	if parent, nested := m.Parent().(protoreflect.MessageDescriptor); nested {
		siblings, path = parent.Messages(), counts.Indexes(parent)
	}
	index := 0
	for _, sibling := range all(siblings)[:m.Index()] {
		if counts(sibling) {
			index++
		}
	}
	return append(path, index)
}

// Messages returns the declared messages of the main file, at every depth.
func (s *Schema) Messages() []protoreflect.MessageDescriptor {
	list := all(s.Main.Messages())
	for i := 0; i < len(list); i++ {
		list = append(list, all(list[i].Messages())...)
	}
	return slices.DeleteFunc(list, func(m protoreflect.MessageDescriptor) bool { return !Declared(m) })
}

// CompareIndexes returns an error unless a reader of got finds each message at the indexes that a writer of s gives it.
func (s *Schema) CompareIndexes(writer Counting, got *Schema, reader Counting) error {
	for _, m := range s.Messages() {
		found, _ := got.files.FindDescriptorByName(m.FullName())
		other, ok := found.(protoreflect.MessageDescriptor)
		if !ok {
			return fmt.Errorf("message %s is missing", m.FullName())
		}
		if !slices.Equal(reader.Indexes(other), writer.Indexes(m)) {
			return fmt.Errorf("message %s has the indexes %v, want %v", m.FullName(), reader.Indexes(other), writer.Indexes(m))
		}
	}
	return nil
}
