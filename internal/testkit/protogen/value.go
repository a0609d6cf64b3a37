package protogen

import "google.golang.org/protobuf/reflect/protoreflect"

// Value returns a message in Protobuf's JSON mapping, for encoding/json. It sets one field of each oneof, and all other fields,
// except for those with a message type below the given depth. No field has its zero value, which libraries omit.
func Value(m protoreflect.MessageDescriptor, depth int) any {
	if m.FullName() == "google.protobuf.Timestamp" {
		return "2026-01-02T03:04:05Z"
	}
	object := map[string]any{}
	for _, f := range all(m.Fields()) {
		oneof, value := f.ContainingOneof(), element(f, depth)
		switch {
		case value == nil || oneof != nil && oneof.Fields().Get(0) != f:
		case f.IsList():
			object[f.JSONName()] = []any{value, value}
		case f.IsMap() && f.MapKey().Kind() == protoreflect.BoolKind:
			object[f.JSONName()] = map[string]any{"true": value}
		case f.IsMap():
			object[f.JSONName()] = map[string]any{"7": value}
		default:
			object[f.JSONName()] = value
		}
	}
	return object
}

// element returns one value of a field, list or map, or nil.
func element(f protoreflect.FieldDescriptor, depth int) any {
	switch f.Kind() {
	case protoreflect.MessageKind, protoreflect.GroupKind:
		if f.IsMap() {
			return element(f.MapValue(), depth)
		}
		if depth > 0 {
			return Value(f.Message(), depth-1)
		}
	case protoreflect.EnumKind:
		// Only the first constant may have an alias, and libraries differ in the name that they print for one.
		for _, v := range all(f.Enum().Values()) {
			if v.Number() != f.Enum().Values().Get(0).Number() {
				return v.Name()
			}
		}
	case protoreflect.StringKind:
		return "größer"
	case protoreflect.BytesKind:
		return []byte{0, 0xff}
	case protoreflect.BoolKind:
		return true
	case protoreflect.FloatKind, protoreflect.DoubleKind:
		return -1.5
	case protoreflect.Int32Kind, protoreflect.Sint32Kind, protoreflect.Sfixed32Kind:
		return -f.Number()
	case protoreflect.Uint32Kind, protoreflect.Fixed32Kind:
		return uint32(4_000_000_000)
	case protoreflect.Int64Kind, protoreflect.Sint64Kind, protoreflect.Sfixed64Kind:
		return "-9007199254740993"
	case protoreflect.Uint64Kind, protoreflect.Fixed64Kind:
		return "18446744073709551615"
	}
	return nil
}
