package protobuf

import (
	"fmt"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/gregor-kafka/gregor/internal/schema"
)

// Compare implements schema.Compiled. It matches messages by name and fields by number.
func (s *Schema) Compare(writer schema.Compiled, shared *schema.Comparison) {
	other := writer.(*Schema).File
	c := &comparison{Comparison: shared, reader: s.File, writer: other}
	if s.Package() != other.Package() {
		c.Report("PACKAGE_CHANGED", "keep the package", "the package is %q in {reader} and %q in {writer}", s.Package(), other.Package())
	}
	c.messages(s.root, other.root)
}

// pairBytes is the memory that remembers a compared pair of messages.
const pairBytes = 96

type comparison struct {
	*schema.Comparison
	reader, writer *File
	compared       schema.Memo[*node]
}

func (c *comparison) messages(readers, writers *node) {
	for _, writer := range writers.messages[asWritten] {
		c.Spend(1 + len(readers.fullName)/64)
		if writer.isEntry || writer.isPlaceholder || writer.setting("map_entry", "") == "true" || c.Err() != nil {
			continue
		}
		c.Within(writer.name, func() {
			reader := c.reader.symbols[join(readers.fullName, writer.name)]
			if reader == nil || reader.kind != messageNode {
				c.Report("MESSAGE_REMOVED", c.Either("keep the message", "declare the message in an imported schema"), "the message of {writer} is missing in {reader}")
				return
			}
			c.message(reader, writer)
			c.messages(reader, writer)
		})
	}
}

func (c *comparison) message(reader, writer *node) {
	c.compared.Once(c.Comparison, reader, writer, func() {
		c.Spend(len(reader.children) + len(reader.byNumber) + len(writer.byNumber))
		oneofs := map[string]bool{}
		for _, o := range reader.all(oneofNode) {
			oneofs[o.name] = true
		}
		c.Take(pairBytes + 64*len(oneofs))
		for _, w := range writer.byNumber {
			c.Within(w.name, func() { c.field(reader.numbered(w.number), w, oneofs[w.oneof()]) })
		}
		for _, r := range reader.byNumber {
			if r.label == protoreflect.Required && writer.numbered(r.number) == nil {
				c.Within(r.name, func() {
					c.Report("REQUIRED_FIELD_ADDED", c.Either("make the field optional", "keep the field"), "field %d is required in {reader}, and is missing in {writer}", r.number)
				})
			}
		}
		for _, o := range reader.all(oneofNode) {
			c.Within(o.name, func() { c.oneof(o, writer) })
		}
	})
}

// field compares w with the reader's field of its number, which may be nil.
func (c *comparison) field(r, w *node, readerHasOneof bool) {
	if readerHasOneof && (r == nil || r.oneof() != w.oneof()) {
		c.Report("ONEOF_FIELD_REMOVED", c.Either("keep the field in the oneof, and mark it as deprecated", "add the field outside of the oneof"),
			"field %d is in the oneof %s of {writer}, but not in that of {reader}", w.number, w.oneof())
	}
	if r == nil {
		if w.label == protoreflect.Required {
			c.Report("REQUIRED_FIELD_REMOVED", c.Either("keep the field", "make the field optional"), "field %d is required in {writer}, and is missing in {reader}", w.number)
		}
		return
	}
	if r.label != 0 && w.label != 0 && r.label != w.label && r.isNumeric() && w.isNumeric() {
		c.Report("FIELD_NUMERIC_LABEL_CHANGED", newNumber("label"), "field %d is %v in {reader} and %v in {writer}", w.number, r.label, w.label)
	}
	c.types(r, w)
}

func newNumber(what string) string {
	return fmt.Sprintf("keep the %s, or give the field an unused number", what)
}

func (c *comparison) types(r, w *node) {
	report := func(kind string) {
		c.Report(kind, newNumber("type"), "the type is %s in {reader} and %s in {writer}", r.describeType(), w.describeType())
	}
	switch {
	case r.isMap() != w.isMap() || r.isMessage() != w.isMessage():
		report("FIELD_KIND_CHANGED")
	case r.isMap():
		c.types(r.target.numbered(1), w.target.numbered(1))
		c.types(r.target.numbered(2), w.target.numbered(2))
	case !r.isMessage():
		if encodingOf(r.valueKind) != encodingOf(w.valueKind) {
			report("FIELD_SCALAR_KIND_CHANGED")
		}
	case r.target.localName() != w.target.localName() || r.target.file != c.reader && r.target.fullName != w.target.fullName:
		report("FIELD_NAMED_TYPE_CHANGED")
	case r.target != w.target && (r.target.file != c.reader || w.target.file != c.writer): // a reference may name another version
		c.message(r.target, w.target)
	}
}

// localName returns a name within its package.
func (s *symbol) localName() string {
	return strings.TrimPrefix(s.fullName[len(s.file.Package()):], ".")
}

// oneof reports fields that the writer can set together, but of which the reader keeps only one.
func (c *comparison) oneof(reader, writer *node) {
	var free, all []string
	oneofs := map[string]bool{}
	c.Spend(len(reader.children))
	for _, r := range reader.children {
		w := writer.numbered(r.number)
		if w == nil {
			continue
		}
		all = append(all, w.name)
		if w.oneof() != "" {
			oneofs[w.oneof()] = true
		} else {
			free = append(free, w.name)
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
