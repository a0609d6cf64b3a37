package avro

import (
	"cmp"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"

	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/schema/jsontree"
)

// typeMember names the branch of a union, as in the output of package decode.
const typeMember = "@type"

// Encode implements schema.Compiled. It accepts both forms that package decode prints, and the {"TYPE": VALUE} of Avro's own
// JSON encoding for a union. A missing field gets its default value.
func (s *Schema) Encode(_ string, json []byte) ([]byte, error) { return s.encode(json, false) }

// EncodeAnyPrecision is Encode, but accepts decimals that exceed their precision, as some serializers write them.
func (s *Schema) EncodeAnyPrecision(json []byte) ([]byte, error) { return s.encode(json, true) }

func (s *Schema) encode(json []byte, anyPrecision bool) ([]byte, error) {
	v, err := jsontree.Parse(string(json))
	if err != nil {
		return nil, err
	}
	e := encoder{out: []byte{}, budget: schema.NewBudget(nil, schema.PayloadSteps(len(json))), anyPrecision: anyPrecision}
	err = e.value(s.root, v)
	if s.root.kind == bytes { // Confluent's serializer writes top-level bytes without a length
		_, prefix := binary.Varint(e.out)
		e.out = e.out[prefix:]
	}
	return e.out, cmp.Or(e.budget.Err(), err)
}

type encoder struct {
	out       []byte
	budget    *schema.Budget
	inDefault bool // a default value has bytes as ISO 8859-1 and no logical types

	anyPrecision bool
}

func mismatch(n *node, v *jsontree.Value) error {
	return fmt.Errorf("%.60s is not a value of the type %.200v", v, n)
}

func (e *encoder) long(n int64) { e.out = binary.AppendVarint(e.out, n) }

func (e *encoder) sized(data []byte) {
	e.budget.Spend(len(data) / 16)
	e.long(int64(len(data)))
	e.out = append(e.out, data...)
}

func (e *encoder) value(n *node, v *jsontree.Value) error {
	if !e.budget.Enter() {
		return e.budget.Err()
	}
	defer e.budget.Leave()
	if n.kind == record && n.fullName == qualify(VariableScaleDecimal, "") {
		v = v.AsDecimalRecord()
	}
	switch {
	case n.kind == union:
		return e.union(n, v)
	case n.kind == null && v.Kind() == jsontree.Null:
	case n.kind == boolean && v.IsTrue():
		e.out = append(e.out, 1)
	case n.kind == boolean && v.IsFalse():
		e.out = append(e.out, 0)
	case n.kind == integer || n.kind == long:
		return e.integer(n, v)
	case n.kind == float || n.kind == double:
		return e.float(n, v)
	case n.kind == text && v.Kind() == jsontree.String:
		e.sized([]byte(v.Str()))
	case n.kind == bytes || n.kind == fixed:
		return e.bytes(n, v)
	case n.kind == enum && slices.Contains(n.symbols, v.Str()):
		e.long(int64(n.position[v.Str()]))
	case n.kind == record && v.Kind() == jsontree.Object:
		return e.record(n, v)
	case n.kind == array && v.Kind() == jsontree.Array, n.kind == dictionary && v.Kind() == jsontree.Object:
		return e.block(n, v)
	default:
		return mismatch(n, v)
	}
	return nil
}

func (e *encoder) integer(n *node, v *jsontree.Value) error {
	i, ok := v.Int(n.bits())
	if v.Kind() == jsontree.String {
		i, ok = n.parseTime(v.Str())
	}
	if !ok || n.kind == integer && int64(int32(i)) != i {
		return mismatch(n, v)
	}
	e.long(i)
	return nil
}

func (e *encoder) float(n *node, v *jsontree.Value) error {
	x, ok := floatOf(v)
	if n.kind == float {
		x = float64(float32(x))
	}
	if special := math.IsNaN(x) || math.IsInf(x, 0); !ok || special != (v.Kind() == jsontree.String) && !e.inDefault {
		return mismatch(n, v)
	}
	if n.kind == float {
		e.out = binary.LittleEndian.AppendUint32(e.out, math.Float32bits(float32(x)))
	} else {
		e.out = binary.LittleEndian.AppendUint64(e.out, math.Float64bits(x))
	}
	return nil
}

func (e *encoder) bytes(n *node, v *jsontree.Value) (err error) {
	var data []byte
	switch {
	case v.Kind() == jsontree.Number:
		data, err = n.decimal(v, e.anyPrecision)
	case v.Kind() != jsontree.String:
		err = mismatch(n, v)
	case e.inDefault:
		for _, r := range v.Str() {
			data = append(data, byte(r))
		}
	case n.isDecimal():
		data, err = n.quotedDecimal(v.Str())
	default:
		data, err = n.binary(v.Str())
	}
	switch {
	case err != nil:
		return err
	case n.kind == bytes:
		e.sized(data)
	case len(data) != n.size:
		return fmt.Errorf("%.200v needs %d bytes, not %d", n, n.size, len(data))
	default:
		e.out = append(e.out, data...)
	}
	return nil
}

// binary decodes the text of bytes or a fixed.
func (n *node) binary(text string) ([]byte, error) {
	if id, ok := schema.ParseGUID(text); ok && n.logicalType() == "uuid" {
		return id[:], nil
	}
	data, err := base64.StdEncoding.DecodeString(text)
	if err != nil {
		return nil, fmt.Errorf("%.60q is not base64", text)
	}
	return data, nil
}

func (e *encoder) record(n *node, v *jsontree.Value) error {
	for name, member := range v.Members() {
		_, known := n.position[name]
		if !known && !e.inDefault && (name != typeMember || member.Str() != n.label()) {
			return fmt.Errorf("%.200v has no field %.100q", n, name)
		}
	}
	for _, f := range n.fields {
		member, outer := f.valueIn(v), e.inDefault
		if member == nil {
			return schema.InField(f.name, errors.New("it is missing, and has no default value"))
		}
		e.inDefault = outer || v.Get(f.name) == nil
		err := e.value(f.typ, member)
		e.inDefault = outer
		if err != nil {
			return schema.InField(f.name, err)
		}
	}
	return nil
}

func (e *encoder) block(n *node, v *jsontree.Value) error {
	if v.Len() > 0 {
		e.long(int64(v.Len()))
	}
	for i, item := range v.Items() {
		if err := e.value(n.types[0], item); err != nil {
			return schema.InField(strconv.Itoa(i), err)
		}
	}
	for key, member := range v.Members() {
		e.sized([]byte(key))
		if err := e.value(n.types[0], member); err != nil {
			return schema.InField(key, err)
		}
	}
	e.long(0)
	return nil
}

// union writes the branch that v names, or else the first branch that v fits.
func (e *encoder) union(n *node, v *jsontree.Value) error {
	start := len(e.out)
	branch := func(i int, v *jsontree.Value) error {
		e.out = e.out[:start]
		e.long(int64(i))
		return e.value(n.types[i], v)
	}
	var failure error
	for i, t := range n.types {
		switch named := v.Get(typeMember).Str() == t.label(); {
		case named && t.kind == record:
			return branch(i, v)
		case named:
			return branch(i, v.Get("value"))
		case v.Len() == 1 && v.Get(t.label()) != nil && !e.inDefault:
			if failure = branch(i, v.Get(t.label())); failure == nil {
				return nil
			}
		}
	}
	for i, t := range n.types {
		if t.kind == float && !fitsFloat(v) && slices.ContainsFunc(n.types, func(other *node) bool { return other.kind == double }) {
			continue
		}
		if t.isDecimal() && v.Kind() == jsontree.String && n.hasText(v.Str()) && !e.inDefault && isNumeral(v.Str()) {
			continue // the decimal would be a number
		}
		err := branch(i, v)
		if err == nil {
			return e.checkUnambiguous(n, v)
		}
		if t.kind != null && len(n.types) <= 2 { // an optional value, whose own error says more
			failure = cmp.Or(failure, err)
		}
	}
	return cmp.Or(failure, mismatch(n, v))
}

// hasText reports whether a branch of a union takes a string as it is.
func (n *node) hasText(s string) bool {
	return slices.ContainsFunc(n.types, func(t *node) bool { return t.kind == text || t.kind == enum && slices.Contains(t.symbols, s) })
}

// checkUnambiguous rejects a string that one branch of a union takes as text, and another as base64.
func (e *encoder) checkUnambiguous(n *node, v *jsontree.Value) error {
	if v.Str() == "" || e.inDefault || !n.hasText(v.Str()) {
		return nil
	}
	for _, t := range n.types {
		if t.kind != bytes && t.kind != fixed || t.logicalType() != "" || t.isDecimal() {
			continue
		}
		if data, err := t.binary(v.Str()); err == nil && (t.kind == bytes || len(data) == t.size) {
			return fmt.Errorf(`%.60s may be text or base64: name the branch of the union, as in {"string":%.60[1]s} or {%[2]q:%.60[1]s}`, v, t.label())
		}
	}
	return nil
}

func fitsFloat(v *jsontree.Value) bool {
	x, _ := floatOf(v)
	return float64(float32(x)) == x
}
