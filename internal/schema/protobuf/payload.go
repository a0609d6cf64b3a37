package protobuf

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/bufbuild/protocompile/linker"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/gregor-kafka/gregor/internal/schema"
)

var errMalformed = errors.New("the data is truncated or is not Protobuf")

// Check implements schema.Compiled. Fields that the schema lacks are valid, because applications pass them on.
func (s *Schema) Check(indexes []int, payload []byte, budget *schema.Budget) error {
	var errs []error
	for _, m := range s.messagesAt(indexes) {
		err := checkMessage(m, payload, budget)
		if err == nil {
			return nil
		}
		errs = append(errs, err)
	}
	if errs == nil {
		return fmt.Errorf("the schema has no message with the indexes %v", slices.Clone(indexes))
	}
	return errs[0]
}

func checkMessage(m protoreflect.MessageDescriptor, data []byte, budget *schema.Budget) error {
	if !budget.Enter() {
		return budget.Err()
	}
	defer budget.Leave()
	var missing []protowire.Number
	for i := range m.RequiredNumbers().Len() {
		missing = append(missing, m.RequiredNumbers().Get(i))
	}
	for len(data) > 0 && budget.Spend(1+len(missing)) {
		number, wire, n := protowire.ConsumeTag(data)
		if n < 0 {
			return errMalformed
		}
		size := protowire.ConsumeFieldValue(number, wire, data[n:])
		if size < 0 {
			return errMalformed
		}
		if f := m.Fields().ByNumber(number); f != nil {
			if err := checkField(f, wire, data[n:n+size], budget); err != nil {
				return schema.InField(string(f.Name()), err)
			}
		}
		data, missing = data[n+size:], slices.DeleteFunc(missing, func(required protowire.Number) bool { return required == number })
	}
	if len(missing) > 0 && len(data) == 0 {
		return schema.InField(string(m.Fields().ByNumber(missing[0]).Name()), errors.New("it is required, but missing"))
	}
	return budget.Err()
}

func checkField(f protoreflect.FieldDescriptor, wire protowire.Type, value []byte, budget *schema.Budget) error {
	want := wireTypeOf(f.Kind())
	switch {
	case wire == protowire.BytesType && f.IsList() && isNumeric(f):
		packed, _ := protowire.ConsumeBytes(value)
		for len(packed) > 0 {
			n := protowire.ConsumeFieldValue(f.Number(), want, packed)
			if n < 0 {
				return errMalformed
			}
			packed = packed[n:]
		}
	case wire != want:
		return fmt.Errorf("the wire type is %d, but %s has %d", wire, describeType(f), want)
	case wire == protowire.StartGroupType:
		budget.Spend(len(value) / 16) // each level of groups scans its content again
		content, _ := protowire.ConsumeGroup(f.Number(), value)
		return checkMessage(f.Message(), content, budget)
	case f.Message() != nil:
		content, _ := protowire.ConsumeBytes(value)
		return checkMessage(f.Message(), content, budget)
	case f.Kind() == protoreflect.StringKind && f.Syntax() == protoreflect.Proto3:
		if content, _ := protowire.ConsumeBytes(value); !utf8.Valid(content) {
			return errors.New("the string is not UTF-8")
		}
	}
	return nil
}

func wireTypeOf(k protoreflect.Kind) protowire.Type {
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

// Encode implements schema.Compiled. It accepts Protobuf's JSON mapping.
func (s *Schema) Encode(message string, json []byte) ([]byte, error) {
	m, err := s.findMessage(message)
	if err != nil {
		return nil, err
	}
	value := dynamicpb.NewMessage(m)
	if err := (protojson.UnmarshalOptions{Resolver: linker.ResolverFromFile(s.file), RecursionLimit: schema.NestingMax}).Unmarshal(json, value); err != nil {
		return nil, errors.New(strings.TrimSpace(strings.TrimPrefix(err.Error(), "proto:"))) // a non-breaking space may follow
	}
	var indexes []int
	for d := protoreflect.Descriptor(m); d.Parent() != nil; d = d.Parent() {
		indexes = slices.Insert(indexes, 0, d.Index())
	}
	return proto.MarshalOptions{Deterministic: true}.MarshalAppend(schema.AppendIndexes(nil, indexes), value)
}

// findMessage returns the message with a name, which may lack the package, or the first one.
func (s *Schema) findMessage(name string) (protoreflect.MessageDescriptor, error) {
	if name == "" && s.file.Messages().Len() > 0 {
		return s.file.Messages().Get(0), nil
	}
	for _, full := range []string{name, string(s.file.Package()) + "." + name} {
		if m, ok := s.file.FindDescriptorByName(protoreflect.FullName(full)).(protoreflect.MessageDescriptor); ok && !m.IsMapEntry() {
			return m, nil
		}
	}
	return nil, fmt.Errorf("the schema has no message %.200q", name)
}
