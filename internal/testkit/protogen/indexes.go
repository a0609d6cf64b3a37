package protogen

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// A Counting returns the index that a library gives to a message within its file or parent. A descriptor has an implicit nested
// message for each map and group, and libraries disagree about those.
type Counting func(protoreflect.MessageDescriptor) int

// All counts as the descriptor does.
func All(m protoreflect.MessageDescriptor) int { return m.Index() }

// WithoutEntries skips the entries of maps.
func WithoutEntries(m protoreflect.MessageDescriptor) int {
	return len(slices.DeleteFunc(siblings(m)[:m.Index()], protoreflect.MessageDescriptor.IsMapEntry))
}

// Declared skips all implicit messages.
func Declared(m protoreflect.MessageDescriptor) int {
	return len(slices.DeleteFunc(siblings(m)[:m.Index()], isImplicit))
}

// FieldsFirst counts as protoc does in a text that has the fields before the nested messages.
func FieldsFirst(m protoreflect.MessageDescriptor) int {
	return len(siblings(m)) - len(slices.DeleteFunc(siblings(m)[m.Index():], isImplicit))
}

func siblings(m protoreflect.MessageDescriptor) []protoreflect.MessageDescriptor {
	if parent, nested := m.Parent().(protoreflect.MessageDescriptor); nested {
		return all(parent.Messages())
	}
	return all(m.ParentFile().Messages())
}

func isImplicit(m protoreflect.MessageDescriptor) bool {
	parent, nested := m.Parent().(protoreflect.MessageDescriptor)
	return nested && slices.ContainsFunc(all(parent.Fields()), func(f protoreflect.FieldDescriptor) bool {
		return f.Message() == m && (f.IsMap() || f.Kind() == protoreflect.GroupKind)
	})
}

// Indexes returns the path to a message.
func (index Counting) Indexes(m protoreflect.MessageDescriptor) (path []int) {
	if parent, nested := m.Parent().(protoreflect.MessageDescriptor); nested {
		path = index.Indexes(parent)
	}
	return append(path, index(m))
}

// Messages returns the declared messages of the main file, at every depth.
func (s *Schema) Messages() []protoreflect.MessageDescriptor {
	list := all(s.Main.Messages())
	for i := 0; i < len(list); i++ {
		list = append(list, all(list[i].Messages())...)
	}
	return slices.DeleteFunc(list, isImplicit)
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
