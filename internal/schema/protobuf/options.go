package protobuf

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// optionsOf returns the options of an element as "NAME = VALUE". A parsed text has them uninterpreted, and a descriptor has
// them as fields.
func (p *printer) optionsOf(options interface {
	proto.Message
	GetUninterpretedOption() []*descriptorpb.UninterpretedOption
}) (list []string) {
	for _, o := range options.GetUninterpretedOption() {
		list = append(list, optionName(o)+" = "+optionValue(o))
	}
	for _, f := range setFields(options.ProtoReflect()) {
		name := string(f.Name())
		if f.IsExtension() {
			name = "(" + string(f.FullName()) + ")"
		}
		for _, value := range valueTexts(f, options.ProtoReflect().Get(f)) {
			if name != "uninterpreted_option" {
				list = append(list, name+" = "+value)
			}
		}
	}
	if p.normalize {
		slices.SortStableFunc(list, func(a, b string) int { return strings.Compare(a[:strings.Index(a, " =")], b[:strings.Index(b, " =")]) })
	}
	return list
}

func optionName(o *descriptorpb.UninterpretedOption) string {
	parts := make([]string, len(o.Name))
	for i, part := range o.Name {
		parts[i] = part.GetNamePart()
		if part.GetIsExtension() {
			parts[i] = "(" + parts[i] + ")"
		}
	}
	return strings.Join(parts, ".")
}

func optionValue(o *descriptorpb.UninterpretedOption) string {
	switch {
	case o.IdentifierValue != nil:
		return o.GetIdentifierValue()
	case o.PositiveIntValue != nil:
		return strconv.FormatUint(o.GetPositiveIntValue(), 10)
	case o.NegativeIntValue != nil:
		return strconv.FormatInt(o.GetNegativeIntValue(), 10)
	case o.DoubleValue != nil:
		return floatText(o.GetDoubleValue(), 64)
	case o.AggregateValue != nil:
		return "{ " + o.GetAggregateValue() + " }"
	}
	return quote(string(o.StringValue))
}

// setFields returns the fields that a message has, by number.
func setFields(m protoreflect.Message) (fields []protoreflect.FieldDescriptor) {
	m.Range(func(f protoreflect.FieldDescriptor, _ protoreflect.Value) bool {
		fields = append(fields, f)
		return true
	})
	slices.SortFunc(fields, func(a, b protoreflect.FieldDescriptor) int { return cmp.Compare(a.Number(), b.Number()) })
	return fields
}

// valueTexts returns a field's values in Protobuf's text format. Package prototext varies its output on purpose.
func valueTexts(f protoreflect.FieldDescriptor, v protoreflect.Value) (texts []string) {
	switch {
	case f.IsMap():
		v.Map().Range(func(key protoreflect.MapKey, value protoreflect.Value) bool {
			texts = append(texts, fmt.Sprintf("{ key : %s value : %s }", valueText(f.MapKey(), key.Value()), valueText(f.MapValue(), value)))
			return true
		})
		slices.Sort(texts)
	case f.IsList():
		for i := range v.List().Len() {
			texts = append(texts, valueText(f, v.List().Get(i)))
		}
	default:
		texts = append(texts, valueText(f, v))
	}
	return texts
}

func valueText(f protoreflect.FieldDescriptor, v protoreflect.Value) string {
	switch f.Kind() {
	case protoreflect.StringKind:
		return quote(v.String())
	case protoreflect.BytesKind:
		return quote(string(v.Bytes()))
	case protoreflect.FloatKind:
		return floatText(v.Float(), 32)
	case protoreflect.DoubleKind:
		return floatText(v.Float(), 64)
	case protoreflect.EnumKind:
		if constant := f.Enum().Values().ByNumber(v.Enum()); constant != nil {
			return string(constant.Name())
		}
	case protoreflect.MessageKind, protoreflect.GroupKind:
		parts := []string{"{"}
		for _, inner := range setFields(v.Message()) {
			for _, value := range valueTexts(inner, v.Message().Get(inner)) {
				parts = append(parts, inner.TextName(), ":", value)
			}
		}
		return strings.Join(append(parts, "}"), " ")
	}
	return v.String()
}

func floatText(x float64, bits int) string {
	text := strconv.FormatFloat(x, 'g', -1, bits)
	switch {
	case math.IsNaN(x) || math.IsInf(x, 0):
		return strings.ToLower(strings.TrimPrefix(text, "+"))
	case !strings.ContainsAny(text, ".e"):
		return text + ".0"
	}
	return text
}

// quote returns a string literal.
func quote(s string) string {
	var b strings.Builder
	b.WriteByte('"')
	valid := utf8.ValidString(s)
	for _, c := range []byte(s) {
		switch short := strings.IndexByte("\"\\\n\r\t", c); {
		case short >= 0:
			b.WriteString(`\` + `"\nrt`[short:short+1])
		case c < ' ' || c >= 0x7f && (!valid || c == 0x7f):
			fmt.Fprintf(&b, `\%03o`, c)
		default:
			b.WriteByte(c)
		}
	}
	return b.String() + `"`
}
