package decode

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// A protoWriter writes a message as JSON.
//
// It differs from Protobuf's canonical JSON so that filters are simple and nothing is hidden: fields have the names of
// the .proto file, 64-bit integers are numbers, fields without presence appear with their zero values, and unknown
// fields are listed in "@unknown".
type protoWriter struct {
	jsonWriter
	schema *protoMessage
	memory int64 // what remains of protoMemoryMax
}

func (w *protoWriter) message(m protoreflect.Message) {
	if !w.wellKnown(m) {
		w.open('{')
		w.members(m)
		w.close('}')
	}
}

// members writes the fields in the order of their declaration, then the extensions, then the unknown fields.
func (w *protoWriter) members(m protoreflect.Message) {
	fields := m.Descriptor().Fields()
	for i := 0; i < fields.Len() && w.err == nil; i++ {
		if field := fields.Get(i); (!field.HasPresence() || m.Has(field)) && w.member(string(field.Name())) {
			w.fieldValue(field, m.Get(field))
		}
	}
	if m.Descriptor().ExtensionRanges().Len() > 0 {
		var extensions []protoreflect.FieldDescriptor
		for field := range m.Range {
			if field.IsExtension() {
				extensions = append(extensions, field)
			}
		}
		slices.SortFunc(extensions, func(a, b protoreflect.FieldDescriptor) int { return cmp.Compare(a.Number(), b.Number()) })
		for _, field := range extensions {
			if w.member("[" + string(field.FullName()) + "]") {
				w.fieldValue(field, m.Get(field))
			}
		}
	}
	if unknown := m.GetUnknown(); len(unknown) > 0 && w.member("@unknown") {
		w.unknownFields(unknown)
	}
}

func (w *protoWriter) fieldValue(field protoreflect.FieldDescriptor, v protoreflect.Value) {
	switch {
	case field.IsMap():
		w.mapValue(field, v.Map())
	case field.IsList():
		w.open('[')
		for i, list := 0, v.List(); i < list.Len() && w.next(); i++ {
			w.singular(field, list.Get(i))
		}
		w.close(']')
	default:
		w.singular(field, v)
	}
}

// mapValue writes the entries sorted by key, because the library does not keep their order.
func (w *protoWriter) mapValue(field protoreflect.FieldDescriptor, entries protoreflect.Map) {
	keys := make([]protoreflect.MapKey, 0, entries.Len())
	for key := range entries.Range {
		keys = append(keys, key)
	}
	slices.SortFunc(keys, func(a, b protoreflect.MapKey) int {
		switch a.Interface().(type) {
		case int32, int64:
			return cmp.Compare(a.Int(), b.Int())
		case uint32, uint64:
			return cmp.Compare(a.Uint(), b.Uint())
		}
		return cmp.Compare(a.String(), b.String())
	})
	w.open('{')
	for i := 0; i < len(keys) && w.member(keys[i].String()); i++ {
		w.singular(field.MapValue(), entries.Get(keys[i]))
	}
	w.close('}')
}

func (w *protoWriter) singular(field protoreflect.FieldDescriptor, v protoreflect.Value) {
	switch field.Kind() {
	case protoreflect.BoolKind:
		w.bool(v.Bool())
	case protoreflect.StringKind:
		w.string([]byte(v.String()))
	case protoreflect.BytesKind:
		w.bytes(v.Bytes())
	case protoreflect.FloatKind:
		w.float(v.Float(), 32)
	case protoreflect.DoubleKind:
		w.float(v.Float(), 64)
	case protoreflect.Uint32Kind, protoreflect.Uint64Kind, protoreflect.Fixed32Kind, protoreflect.Fixed64Kind:
		w.uint(v.Uint())
	case protoreflect.MessageKind, protoreflect.GroupKind:
		w.message(v.Message())
	case protoreflect.EnumKind:
		switch symbol := field.Enum().Values().ByNumber(v.Enum()); {
		case symbol == nil:
			w.int(int64(v.Enum()))
		case field.Enum().FullName() == "google.protobuf.NullValue":
			w.raw("null")
		default:
			w.string([]byte(symbol.Name()))
		}
	default:
		w.int(v.Int())
	}
}

// unknownFields writes an array of objects such as {"field":7,"varint":150}. unmarshal has validated data.
func (w *protoWriter) unknownFields(data []byte) {
	w.open('[')
	for len(data) > 0 && w.next() {
		number, wireType, tagSize := protowire.ConsumeTag(data)
		value := data[tagSize:]
		size := protowire.ConsumeFieldValue(number, wireType, value)
		data = value[size:]
		w.open('{')
		w.raw(`"field":`)
		w.int(int64(number))
		switch wireType {
		case protowire.VarintType:
			v, _ := protowire.ConsumeVarint(value)
			w.raw(`,"varint":`)
			w.uint(v)
		case protowire.Fixed32Type:
			v, _ := protowire.ConsumeFixed32(value)
			w.raw(`,"fixed32":`)
			w.uint(uint64(v))
		case protowire.Fixed64Type:
			v, _ := protowire.ConsumeFixed64(value)
			w.raw(`,"fixed64":`)
			w.uint(v)
		case protowire.BytesType:
			v, _ := protowire.ConsumeBytes(value)
			w.raw(`,"bytes":`)
			w.bytes(v)
		default:
			v, _ := protowire.ConsumeGroup(number, value)
			w.raw(`,"group":`)
			w.bytes(v)
		}
		w.close('}')
	}
	w.close(']')
}
