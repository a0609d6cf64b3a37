package decode

import (
	"fmt"
	"strings"
	"time"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"
)

// wellKnown writes the short form of a well-known type or of confluent.type.Decimal. It writes nothing and returns false
// for other types, and for values that the short form cannot represent.
func (w *protoWriter) wellKnown(m protoreflect.Message) bool {
	d := m.Descriptor()
	fields := d.Fields()
	if len(m.GetUnknown()) > 0 {
		return false
	}
	if isConfluentDecimal(d) {
		w.decimal(m.Get(fields.Get(0)).Bytes(), m.Get(fields.Get(2)).Int())
		return true
	}
	// A schema could reuse a well-known name with other fields, so the descriptor must be the built-in one.
	if file := d.ParentFile(); file.Package() != "google.protobuf" || wellKnownFile(file.Path()) != file {
		return false
	}
	switch d.Name() {
	case "Timestamp":
		t := &timestamppb.Timestamp{Seconds: m.Get(fields.Get(0)).Int(), Nanos: int32(m.Get(fields.Get(1)).Int())}
		if !t.IsValid() {
			return false
		}
		w.raw(`"` + t.AsTime().Format(time.RFC3339Nano) + `"`)
	case "Duration":
		t := &durationpb.Duration{Seconds: m.Get(fields.Get(0)).Int(), Nanos: int32(m.Get(fields.Get(1)).Int())}
		if !t.IsValid() {
			return false
		}
		w.raw(`"` + formatSeconds(t.Seconds, t.Nanos) + `s"`)
	case "BoolValue", "StringValue", "BytesValue", "FloatValue", "DoubleValue", "Int32Value", "Int64Value", "UInt32Value",
		"UInt64Value", "Struct", "ListValue":
		w.fieldValue(fields.Get(0), m.Get(fields.Get(0)))
	case "Value":
		field := m.WhichOneof(d.Oneofs().Get(0))
		if field == nil {
			return false
		}
		w.singular(field, m.Get(field))
	case "Any":
		return w.any(m.Get(fields.Get(0)).String(), m.Get(fields.Get(1)).Bytes())
	default:
		return false
	}
	return true
}

func isConfluentDecimal(d protoreflect.MessageDescriptor) bool {
	if d.FullName() != "confluent.type.Decimal" || d.Fields().Len() != 3 {
		return false
	}
	value, scale := d.Fields().Get(0), d.Fields().Get(2)
	return value.Kind() == protoreflect.BytesKind && !value.IsList() && scale.Kind() == protoreflect.Int32Kind && !scale.IsList()
}

// formatSeconds returns a decimal number without trailing zeros. seconds and nanos must not have opposite signs.
func formatSeconds(seconds int64, nanos int32) string {
	sign := ""
	if seconds < 0 || nanos < 0 {
		sign, seconds, nanos = "-", -seconds, -nanos
	}
	return strings.TrimSuffix(strings.TrimRight(fmt.Sprintf("%s%d.%09d", sign, seconds, nanos), "0"), ".")
}

// any writes the payload of a google.protobuf.Any with its "@type". It returns false if the type is unknown.
func (w *protoWriter) any(url string, payload []byte) bool {
	outer := w.schema
	defer func() { w.schema = outer }()
	name := protoreflect.FullName(url[strings.LastIndexByte(url, '/')+1:])
	var d protoreflect.MessageDescriptor
	if imported, err := outer.types.FindMessageByName(name); err == nil {
		d = imported.Descriptor()
	} else if other := outer.others[name]; other != nil {
		d, w.schema = other.descriptor, other
	} else if d = wellKnownMessage(name); d == nil {
		return false
	}
	m, err := w.unmarshal(d, payload)
	if err != nil {
		w.fail(err)
		return true
	}
	w.open('{')
	if w.member("@type") {
		w.string([]byte(url))
	}
	if name.Parent() != "google.protobuf" {
		w.members(m)
	} else if w.member("value") {
		w.message(m)
	}
	w.close('}')
	return true
}
