package decode

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/gregor-kafka/gregor/internal/client/typed"
)

// A protoReader reads Protobuf's binary encoding. It scans the entries of a message, and then adds its fields.
//
// The library's dynamic messages are not used, because they have no limit on memory, and allocate for each field. The
// result differs from Protobuf's canonical JSON so that filters are simple and nothing is hidden: fields have the names
// of the .proto file, 64-bit integers are numbers, fields without presence appear with their zero values, and unknown
// fields are listed in "@unknown". A value that a later entry replaces is not validated.
type protoReader struct {
	*typed.Builder
	schema *protoMessage
	stack  []protoEntry // of the messages that are being read
	memory int64        // what remains of protoMemoryMax
}

// read starts b, and adds the message that data encodes.
func (m *protoMessage) read(b *typed.Builder, data []byte) {
	const retainedMax = 4096
	r, ok := m.file.readers.Get().(*protoReader)
	if !ok {
		r = new(protoReader)
	}
	b.Start(len(data))
	*r = protoReader{b, m, r.stack[:0], protoMemoryMax}
	r.message(m.descriptor, data)
	if cap(r.stack) <= retainedMax {
		r.Builder = nil
		m.file.readers.Put(r)
	}
}

func (r *protoReader) message(d protoreflect.MessageDescriptor, data []byte) {
	p, height := r.schema.file.plan(d), len(r.stack)
	if m := r.scan(p, data); r.Err() == nil && !r.wellKnown(p, m) {
		v := r.Begin(typed.Object)
		r.members(p, m)
		r.End(v)
		if p.wellKnown == "VariableScaleDecimal" {
			markVariableScaleDecimal(r.Builder, v)
		}
	}
	r.stack = r.stack[:height]
}

// members adds the fields in the order of their declaration, then the extensions, then the unknown fields.
func (r *protoReader) members(p *protoPlan, m protoEntries) {
	for i := 0; i < len(p.fields) && r.Err() == nil; i++ {
		switch f := &p.fields[i]; {
		case !f.hasPresence || len(m.list) > 0 && m.list[0].rank == f.rank:
			r.Name(f.name)
			r.field(f, &m)
		case f.required:
			r.Fail(fmt.Errorf("required field %s not set", f.descriptor.FullName()))
		}
	}
	for len(m.list) > 0 && m.list[0].rank != unknownRank && r.Err() == nil {
		f := r.schema.file.field(p, m.list[0].number)
		r.Name(f.name)
		r.field(f, &m)
	}
	if len(m.list) > 0 && r.Name("@unknown") {
		r.unknownFields(m)
	}
}

// field removes the leading entries of a field from m, and adds the value that they make up.
func (r *protoReader) field(f *protoField, m *protoEntries) {
	switch {
	case f.isMap:
		r.mapField(f, m.cut(f.rank))
	case f.isList:
		r.listField(f, m.cut(f.rank))
	case f.kind == protoreflect.MessageKind || f.kind == protoreflect.GroupKind:
		r.singular(f, r.merged(m.cut(f.rank)))
	default:
		r.singular(f, m.cutLast(f.rank))
	}
}

func (r *protoReader) listField(f *protoField, m protoEntries) {
	v := r.Begin(typed.Array)
	for i := 0; i < len(m.list) && r.Err() == nil; i++ {
		data := m.value(i)
		if m.list[i].wire == f.wire {
			r.singular(f, data)
			continue
		}
		for len(data) > 0 && r.charge(protoEntryCost) { // packed
			if bits, size := wireNumber(f.wire, data); size >= 0 {
				r.number(f, bits)
				data = data[size:]
			} else {
				r.Fail(fmt.Errorf("field %d is truncated or invalid", f.descriptor.Number()))
			}
		}
	}
	r.End(v)
}

// A protoPair is an element of a map.
type protoPair struct {
	key   []byte // as text
	order uint64 // sorts keys that are numbers
	value protoEntries
}

// mapField adds a map sorted by key, because its order in the data means nothing. The last of equal keys counts.
func (r *protoReader) mapField(f *protoField, m protoEntries) {
	p, v := r.schema.file.plan(f.descriptor.Message()), r.Begin(typed.Object)
	var pairs []protoPair
	for i := 0; i < len(m.list) && r.charge(2*protoEntryCost); i++ {
		entries := r.scan(p, m.value(i))
		if r.Lossless && entries.hasUnknown() {
			r.Fail(fmt.Errorf("an entry of the map %s has unknown fields", f.name))
		}
		key, order := mapKey(&p.fields[0], entries.cutLast(0))
		pairs = append(pairs, protoPair{key, order, entries})
	}
	slices.SortStableFunc(pairs, func(a, b protoPair) int { return cmp.Or(cmp.Compare(a.order, b.order), bytes.Compare(a.key, b.key)) })
	for i, pair := range pairs {
		if last := i+1 == len(pairs) || !bytes.Equal(pair.key, pairs[i+1].key); last && r.Key(pair.key) {
			r.field(&p.fields[1], &pair.value)
		}
	}
	r.End(v)
}

// mapKey returns the text of a key, and a number that sorts it among the keys of its type.
func mapKey(f *protoField, data []byte) (text []byte, order uint64) {
	if f.kind == protoreflect.StringKind {
		return data, 0
	}
	bits, _ := wireNumber(f.wire, data)
	switch n, signed := protoInteger(f.kind, bits); {
	case f.kind == protoreflect.BoolKind:
		return strconv.AppendBool(nil, bits != 0), 0
	case signed:
		return strconv.AppendInt(nil, int64(n), 10), n ^ 1<<63
	default:
		return strconv.AppendUint(nil, n, 10), n
	}
}

// singular adds one value. data is nil for the zero value.
func (r *protoReader) singular(f *protoField, data []byte) {
	switch f.kind {
	case protoreflect.StringKind:
		r.Text(data)
	case protoreflect.BytesKind:
		r.Bytes(data)
	case protoreflect.MessageKind, protoreflect.GroupKind:
		r.message(f.descriptor.Message(), data)
	default:
		bits, _ := wireNumber(f.wire, data)
		r.number(f, bits)
	}
}

// number adds a value that is encoded as a varint or a fixed number.
func (r *protoReader) number(f *protoField, bits uint64) {
	switch n, signed := protoInteger(f.kind, bits); {
	case f.kind == protoreflect.BoolKind:
		r.Bool(bits != 0)
	case f.kind == protoreflect.FloatKind:
		r.Float32(math.Float32frombits(uint32(bits)))
	case f.kind == protoreflect.DoubleKind:
		r.Float64(math.Float64frombits(bits))
	case f.kind == protoreflect.EnumKind:
		r.enum(f.descriptor.Enum(), protoreflect.EnumNumber(bits))
	case signed:
		r.Int(int64(n))
	default:
		r.Uint(n)
	}
}

// protoInteger converts the bits of an integer to those of an int64 or a uint64.
func protoInteger(kind protoreflect.Kind, bits uint64) (_ uint64, signed bool) {
	switch kind {
	case protoreflect.Int32Kind, protoreflect.Sfixed32Kind:
		return uint64(int32(bits)), true
	case protoreflect.Int64Kind, protoreflect.Sfixed64Kind:
		return bits, true
	case protoreflect.Sint32Kind:
		return uint64(protowire.DecodeZigZag(bits & math.MaxUint32)), true
	case protoreflect.Sint64Kind:
		return uint64(protowire.DecodeZigZag(bits)), true
	case protoreflect.Uint32Kind:
		return bits & math.MaxUint32, false
	}
	return bits, false
}

func (r *protoReader) enum(d protoreflect.EnumDescriptor, number protoreflect.EnumNumber) {
	switch symbol := d.Values().ByNumber(number); {
	case symbol == nil:
		r.MarkEnum(r.Int(int64(number)))
	case d.FullName() == "google.protobuf.NullValue":
		r.Null()
	default:
		r.Enum(string(symbol.Name()))
	}
}

// unknownFields adds an array of objects such as {"field":7,"varint":150}.
func (r *protoReader) unknownFields(m protoEntries) {
	names := [...]string{protowire.VarintType: "varint", protowire.Fixed64Type: "fixed64", protowire.BytesType: "bytes",
		protowire.StartGroupType: "group", protowire.Fixed32Type: "fixed32"}
	list := r.Begin(typed.Array)
	for i := 0; i < len(m.list) && r.Err() == nil; i++ {
		e, v := m.list[i], r.Begin(typed.Object)
		r.Name("field")
		r.Int(int64(e.number))
		r.Name(names[e.wire])
		if e.wire == protowire.BytesType || e.wire == protowire.StartGroupType {
			r.Bytes(m.value(i))
		} else {
			bits, _ := wireNumber(e.wire, m.value(i))
			r.Uint(bits)
		}
		r.End(v)
	}
	r.End(list)
}
