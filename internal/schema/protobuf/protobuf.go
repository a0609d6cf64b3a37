// Package protobuf implements Protobuf schemas for the registry. protocompile parses and links them. Printing and
// compatibility follow Confluent's registry.
//
// # Message indexes
//
// A record selects its message by position in the schema's text. A map field in a text has no position, whereas the entry
// message that stands for it in a descriptor has one. So the descriptor that is made from a text has its entry messages last.
// A schema that arrives as a descriptor is stored with map fields too, because protoc and the parser of Confluent's Go
// client reject an entry message that is written out.
package protobuf

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile"
	"github.com/bufbuild/protocompile/linker"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/schema/protobuf/standard"
)

// rootName is the file name of the schema itself.
const rootName = "default"

// A Schema is a compiled Protobuf schema. It implements schema.Compiled.
type Schema struct {
	source *descriptorpb.FileDescriptorProto // as written: its type names and options are not resolved
	file   linker.File
}

// Compile parses and links a schema. Each text is either a .proto file or a FileDescriptorProto in base64.
func Compile(source schema.Source) (*Schema, error) {
	descriptor, isDescriptor := decodeDescriptor(source.Text)
	if !isDescriptor {
		return compileText(source.Text, source.Imports)
	}
	// Custom options can be printed only once their definitions are linked.
	text, err := descriptorText(descriptor, nil)
	if err != nil {
		return nil, err
	}
	s, err := compileText(text, source.Imports)
	if err != nil {
		return nil, err
	}
	withOptions, err := descriptorText(descriptor, linker.ResolverFromFile(s.file))
	if err != nil || withOptions == text {
		return s, err
	}
	return compileText(withOptions, source.Imports)
}

func compileText(text string, imports []schema.Import) (*Schema, error) {
	source, err := parse(rootName, text)
	if err != nil {
		return nil, err
	}
	// Confluent's registry does not need the definitions of custom options, so a schema may lack them.
	file, err := link(source, imports, true)
	if err != nil {
		file, err = link(source, imports, false)
	}
	if err != nil {
		return nil, err
	}
	return &Schema{source, file}, nil
}

func link(root *descriptorpb.FileDescriptorProto, imports []schema.Import, customOptions bool) (linker.File, error) {
	texts := map[string]string{}
	for _, i := range imports { // a nearer reference comes later, and wins
		texts[i.Name] = i.Text
	}
	builtIn := protocompile.WithStandardImports(protocompile.CompositeResolver{})
	find := func(path string) (protocompile.SearchResult, error) {
		if path == rootName {
			return protocompile.SearchResult{Proto: linkable(root, customOptions)}, nil
		}
		if found, err := builtIn.FindFileByPath(path); err == nil {
			return found, nil
		}
		file, err := parseImport(path, texts)
		if err != nil {
			return protocompile.SearchResult{}, err
		}
		return protocompile.SearchResult{Proto: linkable(file, customOptions)}, nil
	}
	compiler := protocompile.Compiler{Resolver: protocompile.ResolverFunc(find), MaxParallelism: 1}
	files, err := compiler.Compile(context.Background(), rootName)
	if err != nil {
		return nil, errors.New(strings.TrimPrefix(err.Error(), rootName+": "))
	}
	return files[0], nil
}

func parseImport(path string, texts map[string]string) (_ *descriptorpb.FileDescriptorProto, err error) {
	text, ok := texts[path]
	if !ok {
		text = standard.Source(path)
	}
	if !ok && text == "" {
		return nil, fmt.Errorf("the import %.200q needs a reference with that name", path)
	}
	if descriptor, isDescriptor := decodeDescriptor(text); isDescriptor {
		if text, err = descriptorText(descriptor, nil); err != nil {
			return nil, err
		}
	}
	return parse(path, text)
}

// Serialized returns the FileDescriptorProto in base64.
func (s *Schema) Serialized() string {
	data, _ := proto.MarshalOptions{Deterministic: true}.Marshal(protodesc.ToFileDescriptorProto(s.file)) // a linked file is valid
	return base64.StdEncoding.EncodeToString(data)
}

// RecordName implements schema.Compiled.
func (s *Schema) RecordName(indexes []int) string {
	if candidates := s.messagesAt(indexes); len(candidates) > 0 {
		return string(candidates[0].FullName())
	}
	return ""
}

// messagesAt returns the messages that indexes can mean. The first is by position in the text. Serializers that count in their
// own generated code include map entries, which can give a second.
func (s *Schema) messagesAt(indexes []int) (candidates []protoreflect.MessageDescriptor) {
	for _, m := range []protoreflect.MessageDescriptor{s.messageInText(indexes), s.messageInCode(indexes)} {
		if m != nil && !m.IsMapEntry() && !slices.Contains(candidates, m) {
			candidates = append(candidates, m)
		}
	}
	return candidates
}

func (s *Schema) messageInText(indexes []int) (m protoreflect.MessageDescriptor) {
	list := s.file.Messages()
	for _, i := range indexes {
		if i >= list.Len() {
			return nil
		}
		m = list.Get(i)
		list = m.Messages()
	}
	return m
}

func (s *Schema) messageInCode(indexes []int) (m protoreflect.MessageDescriptor) {
	list, written := s.file.Messages(), s.source.MessageType
	for _, i := range indexes {
		if i >= len(written) {
			return nil
		}
		if m = list.ByName(protoreflect.Name(written[i].GetName())); m == nil {
			return nil
		}
		list, written = m.Messages(), written[i].NestedType
	}
	return m
}

// Meanings implements schema.Compiled.
func (s *Schema) Meanings(normalize bool) []schema.Digest {
	return []schema.Digest{schema.DigestOf(s.Canonical(normalize))}
}
