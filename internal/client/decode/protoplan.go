package decode

import (
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/gregor-kafka/gregor/internal/schema/protobuf"
)

// protoTableSize is the number of field numbers that a plan finds without a search.
const protoTableSize = 128

// A protoPlan holds what decoding needs to know about a message type, because descriptors are slow to query.
type protoPlan struct {
	descriptor protoreflect.MessageDescriptor
	fields     []protoField // in the order of their declaration
	byNumber   [protoTableSize]*protoField
	oneofs     int
	wellKnown  protoreflect.Name // see wellKnownName
}

// A protoField is a field or an extension.
type protoField struct {
	descriptor protoreflect.FieldDescriptor
	name       string
	rank       int32 // orders the members of the result: the fields by their index, and then the extensions by number
	oneof      int   // -1 if the field has no alternatives
	kind       protoreflect.Kind
	wire       protowire.Type // of one value

	isList, isMap, hasPresence, required bool
}

// plan returns the plan for a message of the file's scope.
func (f *protoFile) plan(d protoreflect.MessageDescriptor) *protoPlan {
	if p, ok := f.plans.Load(d); ok {
		return p.(*protoPlan)
	}
	p := &protoPlan{descriptor: d, fields: make([]protoField, d.Fields().Len()), wellKnown: wellKnownName(d)}
	for i := range p.fields {
		field := d.Fields().Get(i)
		p.fields[i] = newProtoField(field, string(field.Name()), int32(i))
		p.oneofs = max(p.oneofs, p.fields[i].oneof+1)
		if field.Number() < protoTableSize {
			p.byNumber[field.Number()] = &p.fields[i]
		}
	}
	f.plans.Store(d, p)
	return p
}

// field returns the field or the extension with a number, or nil.
func (f *protoFile) field(p *protoPlan, number protowire.Number) *protoField {
	if number < protoTableSize && p.byNumber[number] != nil {
		return p.byNumber[number]
	}
	if field := p.descriptor.Fields().ByNumber(number); field != nil {
		return &p.fields[field.Index()]
	}
	if !p.descriptor.ExtensionRanges().Has(number) {
		return nil
	}
	extension, err := f.types.FindExtensionByNumber(p.descriptor.FullName(), number)
	if err != nil {
		return nil
	}
	d := extension.TypeDescriptor()
	return new(newProtoField(d, "["+string(d.FullName())+"]", int32(len(p.fields))+int32(number)))
}

func newProtoField(d protoreflect.FieldDescriptor, name string, rank int32) protoField {
	f := protoField{descriptor: d, name: name, rank: rank, oneof: -1, kind: d.Kind(), wire: protobuf.WireTypeOf(d.Kind()),
		isList: d.IsList(), isMap: d.IsMap(), hasPresence: d.HasPresence(), required: d.Cardinality() == protoreflect.Required}
	if oneof := d.ContainingOneof(); oneof != nil && oneof.Fields().Len() > 1 {
		f.oneof = oneof.Index()
	}
	return f
}

// accepts reports whether data of a wire type is a value of the field, or a packed list of values. Other data counts as an
// unknown field.
func (f *protoField) accepts(wire protowire.Type) bool {
	return wire == f.wire || wire == protowire.BytesType && f.isList && f.wire != protowire.StartGroupType
}
