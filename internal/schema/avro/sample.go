package avro

import (
	"encoding/base64"
	"slices"

	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/schema/jsontree"
)

// Sample implements schema.Compiled.
func (s *Schema) Sample(string) ([]byte, error) {
	budget := schema.NewBudget(nil, schema.SampleStepsMax)
	v := (&sampler{budget: budget}).value(s.root)
	if v == nil || budget.Err() != nil {
		return nil, schema.ErrNoSample
	}
	return v.Append(nil), nil
}

type sampler struct {
	budget *schema.Budget
	open   []*node // the records whose fields are being filled, from the outermost
}

// value returns a value of a type, or nil if the type has none or would contain itself.
func (s *sampler) value(n *node) *jsontree.Value {
	if !s.budget.Enter() {
		return nil
	}
	defer s.budget.Leave()
	switch n.kind {
	case null:
		v, _ := jsontree.Parse("null") // valid JSON
		return v
	case boolean:
		return jsontree.NewBool(true)
	case integer, long:
		return sampleInteger(n)
	case float, double:
		return jsontree.NewNumber("1.5")
	case text:
		if n.logicalType() == "uuid" {
			return jsontree.NewString(schema.SampleUUID)
		}
		return jsontree.NewString(schema.SampleText)
	case bytes, fixed:
		return s.bytes(n)
	case enum:
		if len(n.symbols) > 0 && s.budget.Spend(len(n.symbols[0])) {
			return jsontree.NewString(n.symbols[0])
		}
	case record:
		return s.record(n)
	case array:
		if item := s.value(n.types[0]); item != nil {
			return jsontree.NewArray(item)
		}
		return jsontree.NewArray()
	case dictionary:
		if member := s.value(n.types[0]); member != nil {
			return jsontree.NewObject().Set("key", member)
		}
		return jsontree.NewObject()
	case union:
		return s.union(n)
	}
	return nil
}

// sampleInteger writes a time as text, which shows the form that Encode accepts for it.
func sampleInteger(n *node) *jsontree.Value {
	for _, text := range []string{schema.SampleTimestamp, schema.SampleDate + "T" + schema.SampleTimeOfDay, schema.SampleDate, schema.SampleTimeOfDay} {
		if i, ok := n.parseTime(text); ok && (n.kind == long || int64(int32(i)) == i) {
			return jsontree.NewString(text)
		}
	}
	return jsontree.NewInt(1)
}

func (s *sampler) bytes(n *node) *jsontree.Value {
	if !s.budget.Spend(n.size) {
		return nil
	}
	zero := jsontree.NewInt(0) // fits every precision and scale
	_, notDecimal := n.decimal(zero, false)
	switch {
	case notDecimal == nil && n.size <= decimalBytesMax:
		return zero
	case n.kind == bytes:
		return jsontree.NewString(schema.SampleBase64)
	case n.logicalType() == "uuid" && n.size == len(schema.GUID{}):
		return jsontree.NewString(schema.SampleUUID)
	}
	return jsontree.NewString(base64.StdEncoding.EncodeToString(make([]byte, n.size)))
}

func (s *sampler) record(n *node) *jsontree.Value {
	if slices.Contains(s.open, n) || len(s.open) >= schema.SampleDepthMax {
		return nil
	}
	s.open = append(s.open, n)
	defer func() { s.open = s.open[:len(s.open)-1] }()
	v := jsontree.NewObject()
	for _, f := range n.fields {
		member := s.value(f.typ)
		if member == nil || !s.budget.Spend(len(f.name)) {
			return nil
		}
		v.Set(f.name, member)
	}
	return v
}

// union prefers any branch to null, which would show nothing of the type.
func (s *sampler) union(n *node) *jsontree.Value {
	var last *jsontree.Value
	for _, branch := range n.types {
		switch v := s.value(branch); {
		case v.IsSet():
			return v
		case v != nil:
			last = v
		}
	}
	return last
}
