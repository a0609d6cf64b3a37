package protobuf

import (
	"math"
	"slices"
	"strconv"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// This file converts options to and from their encoding in a descriptor. Both directions omit an option that has no
// definition or does not fit it.

func appendOptions(b []byte, options []*option) []byte {
	for _, o := range options {
		f := o.field
		if f == nil || o.form == emptyListForm || o.hasMembers() != f.isMessage() {
			continue
		}
		bits, ok := o.bits()
		if f.isNumeric() && !ok {
			continue
		}
		wire := WireTypeOf(f.valueKind)
		b = protowire.AppendTag(b, protowire.Number(f.number), wire)
		switch start := len(b); {
		case f.isGroup():
			b = protowire.AppendTag(appendOptions(b, o.members), protowire.Number(f.number), protowire.EndGroupType)
		case f.isMessage():
			b = appendOptions(b, o.members)
			b = slices.Insert(b, start, protowire.AppendVarint(nil, uint64(len(b)-start))...)
		case f.isText():
			b = protowire.AppendString(b, o.text)
		case wire == protowire.Fixed32Type:
			b = protowire.AppendFixed32(b, uint32(bits))
		case wire == protowire.Fixed64Type:
			b = protowire.AppendFixed64(b, bits)
		default:
			b = protowire.AppendVarint(b, bits)
		}
	}
	return b
}

// bits returns the encoding of a value of a numeric field.
func (o *option) bits() (uint64, bool) {
	if o.field == nil || !o.field.isNumeric() {
		return 0, false
	}
	switch o.field.valueKind {
	case protoreflect.FloatKind:
		x, ok := parseFloat(o.text)
		return uint64(math.Float32bits(float32(x))), ok
	case protoreflect.DoubleKind:
		x, ok := parseFloat(o.text)
		return math.Float64bits(x), ok
	case protoreflect.BoolKind:
		x, err := strconv.ParseBool(o.text)
		return protowire.EncodeBool(x), err == nil
	case protoreflect.Sint32Kind, protoreflect.Sint64Kind:
		n, ok := parseInteger(o.text)
		return protowire.EncodeZigZag(int64(n)), ok
	case protoreflect.EnumKind:
		if constant := o.field.target.byName[o.text]; constant != nil {
			return uint64(constant.number), true
		}
	}
	return parseInteger(o.text)
}

// numberText is the inverse of option.bits.
func numberText(f *node, bits uint64) string {
	switch f.valueKind {
	case protoreflect.FloatKind:
		return floatText(float64(math.Float32frombits(uint32(bits))), 32)
	case protoreflect.DoubleKind:
		return floatText(math.Float64frombits(bits), 64)
	case protoreflect.BoolKind:
		return strconv.FormatBool(bits != 0)
	case protoreflect.Sint32Kind, protoreflect.Sint64Kind:
		bits = uint64(protowire.DecodeZigZag(bits))
	case protoreflect.Sfixed32Kind:
		bits = uint64(int32(bits))
	case protoreflect.Uint64Kind, protoreflect.Fixed64Kind:
		return strconv.FormatUint(bits, 10)
	case protoreflect.EnumKind:
		if constant := f.target.numbered(int32(bits)); constant != nil {
			return constant.name
		}
	}
	return strconv.FormatInt(int64(bits), 10)
}

func (l *linker) decodeOptions(message *node, data []byte, depth int) (options []*option) {
	singular := map[*node]*option{} // protoc encodes each of (a).b = 1 and (a).c = 2 as a value of its own
	for len(data) > 0 && l.charge(len(l.scope)*(1+len(message.fullName)/256), 0) {
		number, wire, content, rest := cutField(data)
		if number == 0 {
			l.failAt(0, "an option of the type %s is invalid: %w", message.fullName, errMalformed)
		}
		data = rest
		f := message.numbered(number)
		if f == nil {
			f = l.extension(message.fullName, number)
		}
		if f == nil || !f.accepts(wire) {
			continue
		}
		for more := len(content) > 0 || !f.isNumeric(); more && l.err == nil; more = len(content) > 0 {
			o := singular[f]
			if o == nil {
				o = l.newOption(optionFor(f), 0, depth)
				options = append(options, o)
			}
			if !f.isRepeated() {
				singular[f] = o
			}
			content = l.decodeValue(o, content)
		}
	}
	for _, o := range options {
		if o.field.isMessage() {
			o.form, o.text, o.members = messageForm, "", l.decodeOptions(o.field.target, []byte(o.text), depth+1)
		}
	}
	return options
}

func optionFor(f *node) option {
	o := option{name: f.name, field: f, listed: f.isRepeated(), extension: f.parent.kind == extendNode}
	if f.isGroup() {
		o.name = f.target.name
	}
	o.name = o.fullName()
	return o
}

// decodeValue sets the text of o, and returns the remaining values of a packed list. A message stays encoded.
func (l *linker) decodeValue(o *option, data []byte) (rest []byte) {
	if !o.field.isNumeric() {
		size := len(o.text) + len(data)
		l.charge(size/16, 4*size)
		if o.field.isText() {
			o.text = ""
		}
		o.form, o.text = stringForm, o.text+string(data)
		return nil
	}
	bits, n := protowire.ConsumeVarint(data)
	switch WireTypeOf(o.field.valueKind) {
	case protowire.Fixed32Type:
		small, size := protowire.ConsumeFixed32(data)
		bits, n = uint64(small), size
	case protowire.Fixed64Type:
		bits, n = protowire.ConsumeFixed64(data)
	}
	if n < 0 {
		l.failAt(0, "the option %s is invalid: %w", o.name, errMalformed)
		return nil
	}
	o.text = numberText(o.field, bits)
	l.charge(2, 2*len(o.text))
	return data[n:]
}
