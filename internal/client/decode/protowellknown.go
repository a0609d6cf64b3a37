package decode

import (
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/gregor-kafka/gregor/internal/client/typed"
)

// wellKnownName returns the short name of a well-known type, of confluent.type.Decimal or of Debezium's
// VariableScaleDecimal. It returns "" for other types.
func wellKnownName(d protoreflect.MessageDescriptor) protoreflect.Name {
	// A schema could reuse a well-known name with other fields, so the descriptor must be the built-in one.
	file := d.ParentFile()
	if file.Package() == "google.protobuf" && wellKnownFile(file.Path()) == file || isConfluentDecimal(d) || d.Name() == "VariableScaleDecimal" {
		return d.Name()
	}
	return ""
}

func isConfluentDecimal(d protoreflect.MessageDescriptor) bool {
	if d.FullName() != "confluent.type.Decimal" || d.Fields().Len() != 3 {
		return false
	}
	value, scale := d.Fields().Get(0), d.Fields().Get(2)
	return value.Kind() == protoreflect.BytesKind && !value.IsList() && scale.Kind() == protoreflect.Int32Kind && !scale.IsList()
}

// wellKnown adds the short form of a well-known type. It adds nothing and returns false for other types, and for values
// that the short form cannot represent.
func (r *protoReader) wellKnown(p *protoPlan, m protoEntries) bool {
	if p.wellKnown == "" || m.hasUnknown() {
		return false
	}
	varint := func(rank int32) int64 {
		bits, _ := wireNumber(protowire.VarintType, m.cutLast(rank))
		return int64(bits)
	}
	switch p.wellKnown {
	case "Decimal":
		unscaled, precision, scale := m.cutLast(0), varint(1), varint(2)
		if r.Lossless && precision != 0 { // a number has no place for it
			return false
		}
		r.Decimal(unscaled, int64(int32(scale)))
	case "Timestamp":
		t := &timestamppb.Timestamp{Seconds: varint(0), Nanos: int32(varint(1))}
		if !t.IsValid() {
			return false
		}
		r.time(typed.Timestamp, t.Seconds, t.Nanos)
	case "Duration":
		t := &durationpb.Duration{Seconds: varint(0), Nanos: int32(varint(1))}
		if !t.IsValid() {
			return false
		}
		r.time(typed.Duration, t.Seconds, t.Nanos)
	case "BoolValue", "StringValue", "BytesValue", "FloatValue", "DoubleValue", "Int32Value", "Int64Value", "UInt32Value",
		"UInt64Value", "Struct", "ListValue":
		r.field(&p.fields[0], &m)
	case "Value": // all fields are in one oneof
		if len(m.list) == 0 {
			return false
		}
		r.field(&p.fields[m.list[0].rank], &m)
	case "Any":
		return r.any(m.cutLast(0), m.cutLast(1))
	default:
		return false
	}
	return true
}

// time adds a timestamp or a duration as the text of Protobuf's JSON. It counts milliseconds, like Kafka's timestamps.
func (r *protoReader) time(kind typed.Kind, seconds int64, nanos int32) {
	const unit = int32(time.Millisecond)
	t := typed.Time{Kind: kind, Unit: time.Millisecond, Count: seconds*1000 + int64(nanos/unit), Nanos: nanos % unit}
	text, _ := t.Append(nil) // the caller has checked the range
	r.MarkTime(r.Text(text), t)
}

// any adds the payload of a google.protobuf.Any with its "@type". It returns false if the type is unknown.
func (r *protoReader) any(url, payload []byte) bool {
	outer := r.schema
	defer func() { r.schema = outer }()
	name := protoreflect.FullName(url[strings.LastIndexByte(string(url), '/')+1:])
	var d protoreflect.MessageDescriptor
	if imported, err := outer.file.types.FindMessageByName(name); err == nil {
		d = imported.Descriptor()
	} else if other := outer.others[name]; other != nil {
		d, r.schema = other.descriptor, other
	} else if d = wellKnownMessage(name); d == nil {
		return false
	}
	v := r.Begin(typed.Object)
	r.Name(typed.TypeMember)
	r.Text(url)
	if name.Parent() != "google.protobuf" {
		p := r.schema.file.plan(d)
		r.members(p, r.scan(p, payload))
	} else if r.Name(typed.ValueMember) {
		r.message(d, payload)
	}
	r.End(v)
	return true
}
