package protobuf

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/gregor-kafka/gregor/internal/schema"
)

var errMalformed = errors.New("the data is truncated or is not Protobuf")

// cutField returns the first field of an encoded message, without its tags and length. All results are zero if it is malformed.
func cutField(data []byte) (_ int32, _ protowire.Type, content, rest []byte) {
	number, wire, n := protowire.ConsumeTag(data)
	if n < 0 {
		return 0, 0, nil, nil
	}
	data = data[n:]
	switch wire {
	case protowire.BytesType:
		content, n = protowire.ConsumeBytes(data)
	case protowire.StartGroupType:
		content, n = protowire.ConsumeGroup(number, data)
	default:
		n = protowire.ConsumeFieldValue(number, wire, data)
		content = data[:max(n, 0)]
	}
	if n < 0 {
		return 0, 0, nil, nil
	}
	return int32(number), wire, content, data[n:]
}

// accepts reports whether data of a wire type is a value of a field, or a packed list of values.
func (n *node) accepts(wire protowire.Type) bool {
	return wire == WireTypeOf(n.valueKind) || wire == protowire.BytesType && n.isRepeated() && n.isNumeric()
}

// Check implements schema.Compiled. Fields that the schema lacks are valid, because applications pass them on.
func (s *Schema) Check(indexes []int, payload []byte, budget *schema.Budget) (first error) {
	for _, m := range s.messagesAt(indexes, budget) {
		err := checker{Budget: budget}.message(m, payload)
		if err == nil {
			return nil
		}
		first = cmp.Or(first, err)
	}
	if first == nil {
		return cmp.Or(budget.Err(), noMessage(indexes))
	}
	return first
}

type checker struct {
	*schema.Budget
	knownOnly bool // rejects the fields that the schema lacks
}

func (c checker) message(m *node, data []byte) error {
	if !c.Enter() {
		return c.Err()
	}
	defer c.Leave()
	seen := make([]bool, 64) // by position in byNumber, for required fields
	if size := len(m.byNumber); m.hasRequired && size > len(seen) {
		c.Spend(size / 16)
		c.Take(size)
		defer c.Free(size)
		seen = make([]bool, size)
	}
	for len(data) > 0 && c.Spend(1) {
		number, wire, content, rest := cutField(data)
		f, i := m.find(number)
		if number == 0 || f == nil && c.knownOnly {
			return errMalformed
		}
		data = rest
		if wire == protowire.StartGroupType {
			c.Spend(len(content) / 16) // each level of groups scans its content again
		}
		if f == nil {
			continue
		}
		if err := c.field(f, wire, content); err != nil {
			return schema.InField(f.name, err)
		}
		if m.hasRequired {
			seen[i] = true
		}
	}
	for i := 0; m.hasRequired && len(data) == 0 && i < len(m.byNumber); i++ {
		if f := m.byNumber[i]; f.label == protoreflect.Required && !seen[i] {
			return schema.InField(f.name, errors.New("it is required, but missing"))
		}
	}
	return c.Err()
}

func (c checker) field(f *node, wire protowire.Type, content []byte) error {
	switch want := WireTypeOf(f.valueKind); {
	case !f.accepts(wire):
		return fmt.Errorf("the wire type is %d, but %s has %d", wire, f.describeType(), want)
	case wire != want:
		c.Spend(len(content) / 16)
		for len(content) > 0 {
			n := protowire.ConsumeFieldValue(1, want, content)
			if n < 0 {
				return errMalformed
			}
			content = content[n:]
		}
	case f.isMessage():
		return c.message(f.target, content)
	case f.valueKind == protoreflect.StringKind && f.inProto3():
		c.Spend(len(content) / 256)
		if !utf8.Valid(content) {
			return errors.New("the string is not UTF-8")
		}
	}
	return nil
}

// Encode implements schema.Compiled. It accepts Protobuf's JSON mapping.
func (s *Schema) Encode(message string, json []byte) ([]byte, error) {
	m := s.indexed().findMessage(message)
	if m == nil {
		return nil, fmt.Errorf("the schema has no message %.200q", message)
	}
	value, err := dynamicType(m, dynamicpb.NewMessage)
	if err != nil {
		return nil, err
	}
	if err := s.unmarshalJSON(json, value); err != nil {
		return nil, libraryError(err)
	}
	var indexes []int
	for ; m.parent != nil; m = m.parent {
		indexes = slices.Insert(indexes, 0, slices.Index(m.parent.messages[asWritten], m))
	}
	return proto.MarshalOptions{Deterministic: true}.MarshalAppend(schema.AppendIndexes(nil, indexes), value)
}

// findMessage returns the message with a name, which may lack the package, or the first one. It returns nil if there is none.
func (f *File) findMessage(name string) *node {
	if top := f.root.messages[asWritten]; name == "" && len(top) > 0 {
		return top[0]
	}
	for _, full := range []string{strings.TrimPrefix(name, "."), join(f.Package(), name)} {
		if m := f.symbols[full]; m != nil && m.kind == messageNode && !m.isEntry {
			return m
		}
	}
	return nil
}
