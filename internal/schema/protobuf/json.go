package protobuf

import (
	"cmp"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/schema/jsontree"
)

// unmarshalJSON reads Protobuf's JSON mapping, or else the form that package decode prints.
func (f *File) unmarshalJSON(json []byte, m proto.Message) error {
	options := protojson.UnmarshalOptions{Resolver: f, RecursionLimit: schema.NestingMax}
	err := options.Unmarshal(json, m)
	if err == nil {
		return nil
	}
	v, _ := jsontree.Parse(string(json)) // err describes invalid JSON
	entered := v.String()
	standard := f.standardJSON(m.ProtoReflect().Descriptor(), v).String()
	if standard == entered {
		return err // its position refers to the caller's text
	}
	return options.Unmarshal([]byte(standard), m)
}

// standardJSON converts the values that package decode prints differently from Protobuf's JSON mapping: a decimal as a
// number, and a FieldMask as an object. It modifies v. d is nil for a scalar.
func (f *File) standardJSON(d protoreflect.MessageDescriptor, v *jsontree.Value) *jsontree.Value {
	switch {
	case d == nil:
		return v
	case v.Kind() == jsontree.Array:
		var items []*jsontree.Value
		for _, item := range v.Items() {
			items = append(items, f.standardJSON(d, item))
		}
		return jsontree.NewArray(items...)
	case d.FullName() == "confluent.type.Decimal" || d.Name() == "VariableScaleDecimal":
		return v.AsDecimalRecord()
	case d.FullName() == "google.protobuf.FieldMask" && v.Len() == 1 && v.Get("paths").Kind() == jsontree.Array:
		return standardFieldMask(v)
	case d.FullName() == "google.protobuf.Any":
		payload, err := f.FindMessageByURL(v.Get("@type").Str())
		if err != nil {
			return v
		}
		d = payload.Descriptor()
		if d.FullName().Parent() == "google.protobuf" {
			return v.Set("value", f.standardJSON(d, v.Get("value")))
		}
	}
	for name, member := range v.Members() {
		field := cmp.Or(d.Fields().ByJSONName(name), d.Fields().ByTextName(name))
		if d.IsMapEntry() {
			field = d.Fields().ByName("value")
		}
		if field != nil {
			v.Set(name, f.standardJSON(field.Message(), member))
		}
	}
	return v
}

// standardFieldMask converts {"paths":["a_b","c"]} to "aB,c". It returns v if a path is invalid.
func standardFieldMask(v *jsontree.Value) *jsontree.Value {
	var mask fieldmaskpb.FieldMask
	for _, path := range v.Get("paths").Items() {
		mask.Paths = append(mask.Paths, path.Str())
	}
	text, err := protojson.Marshal(&mask)
	if err != nil {
		return v
	}
	return jsontree.NewString(strings.Trim(string(text), `"`))
}
