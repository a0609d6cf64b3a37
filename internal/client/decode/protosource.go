package decode

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/walk"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/gregor-kafka/gregor/internal/client/typed"
	"github.com/gregor-kafka/gregor/internal/schema/protobuf"
)

// A protoSource is a Protobuf file whose imports and type names are not yet resolved.
type protoSource struct {
	origin string // names the source in errors
	file   *descriptorpb.FileDescriptorProto
	parsed parser.Result // has the positions; nil for a file of a descriptor set

	// generated has the entry types that the parser generated for map fields. They are not in the text.
	generated map[protoreflect.FullName]bool

	// find returns the source that an import refers to, or nil if there is none. It returns the same pointer each time.
	find func(path string) (*protoSource, error)

	linking bool
	linked  *protoFile
}

// parseProtoSource parses the text of a .proto file.
func parseProtoSource(origin string, text []byte) (*protoSource, error) {
	parsed, err := protobuf.ParseFile(origin, string(text))
	if err != nil {
		return nil, err
	}
	s := &protoSource{origin: origin, file: parsed.FileDescriptorProto(), parsed: parsed, generated: map[protoreflect.FullName]bool{}}
	if err := s.interpretOptions(s.file); err != nil {
		return nil, err
	}
	err = walk.DescriptorProtos(s.file, func(name protoreflect.FullName, element proto.Message) error {
		if m, ok := element.(*descriptorpb.DescriptorProto); ok && m.GetOptions().GetMapEntry() {
			s.generated[name] = true
		}
		return s.interpretOptions(element)
	})
	return s, err
}

// interpretOptions applies the options of an element that affect decoding, which are allow_alias, map_entry and the
// features of editions, and drops the others. The files that define custom options are therefore not needed.
func (s *protoSource) interpretOptions(element proto.Message) error {
	m := element.ProtoReflect()
	field := m.Descriptor().Fields().ByName("options")
	if !m.Has(field) {
		return nil
	}
	options := m.Mutable(field).Message()
	list := options.Mutable(options.Descriptor().Fields().ByName("uninterpreted_option")).List()
	defer list.Truncate(0)
	for i := range list.Len() {
		option := list.Get(i).Message().Interface().(*descriptorpb.UninterpretedOption)
		if slices.ContainsFunc(option.Name, (*descriptorpb.UninterpretedOption_NamePart).GetIsExtension) {
			continue
		}
		if name := option.Name[0].GetNamePart(); name != "features" && name != "allow_alias" && name != "map_entry" {
			continue
		}
		text := option.GetIdentifierValue()
		if option.AggregateValue != nil {
			text = "{" + option.GetAggregateValue() + "}"
		}
		for _, part := range slices.Backward(option.Name) {
			text = "{" + part.GetNamePart() + ":" + text + "}"
		}
		value := options.New().Interface()
		if (prototext.UnmarshalOptions{DiscardUnknown: true}).Unmarshal([]byte(text[1:len(text)-1]), value) != nil {
			return s.errorAt(option, fmt.Errorf("invalid value for the option %s", option.Name[0].GetNamePart()))
		}
		proto.Merge(options.Interface(), value)
	}
	return nil
}

// errorAt adds the origin, and the position of an element of the file if it is known.
func (s *protoSource) errorAt(element proto.Message, err error) error {
	if s.parsed != nil && element != nil {
		if node := s.parsed.Node(element); node != nil {
			return fmt.Errorf("%s: %w", s.parsed.FileNode().NodeInfo(node).Start(), err)
		}
	}
	return fmt.Errorf("%s: %w", s.origin, err)
}

// locate adds the position of the last element whose full name an error of the Protobuf library contains.
func (s *protoSource) locate(err error) error {
	// The library randomly follows its prefix with a non-breaking space.
	message := strings.TrimSpace(strings.TrimPrefix(err.Error(), "proto:"))
	var found proto.Message
	_ = walk.DescriptorProtos(s.file, func(name protoreflect.FullName, element proto.Message) error {
		if strings.Contains(message, `"`+string(name)+`"`) || strings.Contains(message, " "+string(name)+";") {
			found = element
		}
		return nil
	})
	return s.errorAt(found, errors.New(message))
}

// parseDescriptorSet parses the output of protoc --descriptor_set_out or buf build.
func parseDescriptorSet(data []byte) ([]*descriptorpb.FileDescriptorProto, error) {
	var set descriptorpb.FileDescriptorSet
	unnamed := func(f *descriptorpb.FileDescriptorProto) bool { return f.GetName() == "" }
	err := proto.UnmarshalOptions{RecursionLimit: typed.MaxDepth}.Unmarshal(data, &set)
	if err != nil || len(set.File) == 0 || slices.ContainsFunc(set.File, unnamed) {
		return nil, errors.New("not a Protobuf descriptor set; create one with protoc --include_imports --descriptor_set_out=FILE")
	}
	return set.File, nil
}
