package protobuf

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/schema/jsontree"
)

// Sample implements schema.Compiled. It sets one field of each oneof.
func (s *Schema) Sample(message string) ([]byte, error) {
	m := s.indexed().findMessage(message)
	if m == nil {
		return nil, fmt.Errorf("the schema has no message %.200q", message)
	}
	d, err := descriptorOf[protoreflect.MessageDescriptor](m)
	if err != nil {
		return nil, err
	}
	budget := schema.NewBudget(nil, schema.SampleStepsMax)
	v := (&sampler{budget: budget}).message(d)
	if v == nil || budget.Err() != nil {
		return nil, schema.ErrNoSample
	}
	return v.Append(nil), nil
}

type sampler struct {
	budget *schema.Budget
	open   []protoreflect.FullName // the messages whose fields are being filled, from the outermost
}

// message returns a value of a message, or nil if it would contain itself.
func (s *sampler) message(d protoreflect.MessageDescriptor) *jsontree.Value {
	if v := s.wellKnown(d); v != nil {
		return v
	}
	if slices.Contains(s.open, d.FullName()) || len(s.open) >= schema.SampleDepthMax {
		return nil
	}
	s.open = append(s.open, d.FullName())
	defer func() { s.open = s.open[:len(s.open)-1] }()
	v, chosen := jsontree.NewObject(), map[protoreflect.FullName]bool{}
	for i := range d.Fields().Len() {
		f := d.Fields().Get(i)
		oneof := f.ContainingOneof()
		if !s.budget.Spend(len(f.TextName())) {
			return nil
		}
		if oneof != nil && chosen[oneof.FullName()] {
			continue
		}
		member := s.field(f)
		if member == nil && f.Cardinality() == protoreflect.Required {
			return nil
		} else if member == nil {
			continue
		}
		v.Set(f.TextName(), member)
		if oneof != nil {
			chosen[oneof.FullName()] = true
		}
	}
	return v
}

// wellKnown returns a value of a message that has a form of its own in Protobuf's JSON mapping, and otherwise nil.
func (s *sampler) wellKnown(d protoreflect.MessageDescriptor) *jsontree.Value {
	if d.FullName().Parent() != "google.protobuf" {
		return nil
	}
	switch d.Name() {
	case "Timestamp":
		return jsontree.NewString(schema.SampleTimestamp)
	case "Duration":
		return jsontree.NewString("1.5s")
	case "FieldMask", "Value":
		return jsontree.NewString(schema.SampleText)
	case "Any", "Struct":
		return jsontree.NewObject()
	case "ListValue":
		return jsontree.NewArray()
	case "BoolValue", "BytesValue", "DoubleValue", "FloatValue", "Int32Value", "Int64Value", "StringValue", "UInt32Value", "UInt64Value":
		if f := d.Fields().ByNumber(1); f != nil && f.Message() == nil {
			return s.single(f)
		}
	}
	return nil
}

func (s *sampler) field(f protoreflect.FieldDescriptor) *jsontree.Value {
	if f.IsMap() {
		key, member := s.single(f.MapKey()), s.single(f.MapValue())
		switch {
		case member == nil:
			return nil
		case key.Kind() == jsontree.String:
			return jsontree.NewObject().Set("key", member)
		}
		return jsontree.NewObject().Set(key.String(), member)
	}
	v := s.single(f)
	if v != nil && f.IsList() {
		return jsontree.NewArray(v)
	}
	return v
}

// single returns one value of a field's type, or nil.
func (s *sampler) single(f protoreflect.FieldDescriptor) *jsontree.Value {
	switch f.Kind() {
	case protoreflect.MessageKind, protoreflect.GroupKind:
		return s.message(f.Message())
	case protoreflect.EnumKind:
		values := f.Enum().Values()
		if values.Len() == 0 {
			return nil
		}
		name := values.Get(min(1, values.Len()-1)).Name() // by convention, the first value means "unspecified"
		s.budget.Spend(len(name))
		return jsontree.NewString(string(name))
	case protoreflect.BoolKind:
		return jsontree.NewBool(true)
	case protoreflect.StringKind:
		return jsontree.NewString(schema.SampleText)
	case protoreflect.BytesKind:
		return jsontree.NewString(schema.SampleBase64)
	case protoreflect.FloatKind, protoreflect.DoubleKind:
		return jsontree.NewNumber("1.5")
	}
	return jsontree.NewInt(1)
}
