package protogen

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
)

// Compare returns an error unless got has the same declarations and options as s, in any order and spelling. It ignores the
// empty messages by which the registry keeps the indexes of later ones.
func (s *Schema) Compare(got *Schema) error {
	want, have := s.meaning(), got.meaning()
	if err := errors.Join(want.err, have.err); err != nil {
		return err
	}
	names := slices.AppendSeq(slices.Sorted(maps.Keys(want.facts)), maps.Keys(have.facts))
	for _, name := range names {
		if have.facts[name] != want.facts[name] {
			return fmt.Errorf("%s differs:\n got %s\nwant %s", name, have.facts[name], want.facts[name])
		}
	}
	return nil
}

// A meaning describes each declaration of a schema.
type meaning struct {
	facts map[string]string // by full name, or by path for a file
	types *dynamicpb.Types
	err   error
}

func (s *Schema) meaning() *meaning {
	m := &meaning{facts: map[string]string{}, types: dynamicpb.NewTypes(s.files)}
	for f := range s.files.RangeFiles {
		if f.Package() != "google.protobuf" {
			m.addFile(f)
		}
	}
	return m
}

func (m *meaning) add(d protoreflect.Descriptor, facts ...any) {
	name := string(d.FullName())
	if d.Parent() == nil {
		name = d.ParentFile().Path()
	}
	// Custom options may be unknown fields, whose order and packing vary.
	options := d.Options().ProtoReflect().New().Interface()
	data, err := proto.Marshal(d.Options())
	m.err = errors.Join(m.err, err, proto.UnmarshalOptions{Resolver: m.types}.Unmarshal(data, options))
	m.facts[name] = fmt.Sprintf("%v options {%s}", facts, prototext.MarshalOptions{}.Format(options))
}

func (m *meaning) addFile(f protoreflect.FileDescriptor) {
	public := map[string]bool{}
	for _, i := range all(f.Imports()) {
		public[i.Path()] = i.IsPublic
	}
	m.add(f, f.Syntax(), f.Package(), "imports", public)
	m.addScope(f.Messages(), f.Enums(), all(f.Extensions()))
	for _, service := range all(f.Services()) {
		m.add(service, "service")
		for _, rpc := range all(service.Methods()) {
			m.add(rpc, "rpc", rpc.Input().FullName(), rpc.Output().FullName(), "streams", rpc.IsStreamingClient(), rpc.IsStreamingServer())
		}
	}
}

func (m *meaning) addScope(messages protoreflect.MessageDescriptors, enums protoreflect.EnumDescriptors, fields []protoreflect.FieldDescriptor) {
	for _, d := range all(messages) {
		if strings.HasSuffix(string(d.Name()), "_Placeholder") && d.Fields().Len() == 0 {
			continue
		}
		m.add(d, "message", "reserved", merged(all(d.ReservedRanges())), sorted(d.ReservedNames()), "extensions", merged(all(d.ExtensionRanges())))
		m.addScope(d.Messages(), d.Enums(), append(all(d.Fields()), all(d.Extensions())...))
	}
	for _, e := range all(enums) {
		m.add(e, "enum", "default", e.Values().Get(0).Name(), "reserved", merged(all(e.ReservedRanges())), sorted(e.ReservedNames()))
		for _, v := range all(e.Values()) {
			m.add(v, e.Name(), v.Number(), "printed as", e.Values().ByNumber(v.Number()).Name())
		}
	}
	for _, f := range fields {
		m.addField(f)
	}
}

func (m *meaning) addField(f protoreflect.FieldDescriptor) {
	facts := []any{f.ContainingMessage().FullName(), f.Number(), f.Cardinality(), "presence", f.HasPresence(), "JSON", f.JSONName(), f.Kind()}
	for _, d := range []protoreflect.Descriptor{f.Message(), f.Enum()} {
		if d != nil {
			facts = append(facts, d.FullName())
		}
	}
	if f.HasDefault() {
		facts = append(facts, fmt.Sprintf("default %q", f.Default()))
	}
	if oneof := f.ContainingOneof(); oneof != nil && !oneof.IsSynthetic() {
		facts = append(facts, "in", oneof.Name())
		m.add(oneof, "oneof")
	}
	m.add(f, facts...)
}

func sorted(names protoreflect.Names) []protoreflect.Name {
	return slices.Sorted(slices.Values(all(names)))
}

// merged sorts ranges, and joins a range with one that starts at its end.
func merged[N ~int32](ranges [][2]N) (list [][2]N) {
	slices.SortFunc(ranges, func(a, b [2]N) int { return slices.Compare(a[:], b[:]) })
	for _, r := range ranges {
		if last := len(list) - 1; last >= 0 && list[last][1] == r[0] {
			list[last][1] = r[1]
		} else {
			list = append(list, r)
		}
	}
	return list
}
