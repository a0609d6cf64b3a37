package protobuf

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"text/scanner"

	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"github.com/bufbuild/protocompile/walk"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/gregor-kafka/gregor/internal/schema"
)

// nameMax limits an identifier, because the linker copies it into the full name of everything that it encloses.
const nameMax = 255

// ParseFile parses the text of a .proto file without linking it. A syntax error starts with name.
func ParseFile(name, text string) (_ parser.Result, err error) {
	defer func() {
		if p := recover(); p != nil { // protocompile's compiler also guards against panics of its parser
			err = fmt.Errorf("cannot parse %s: %v", name, p)
		}
	}()
	tree, err := parser.Parse(name, strings.NewReader(text), reporter.NewHandler(nil))
	if err != nil {
		return nil, err
	}
	// protoc rejects a handwritten map entry, but Confluent's serializer registers map fields in that form.
	allowMapEntry := reporter.NewReporter(func(err reporter.ErrorWithPos) error {
		if strings.Contains(err.Error(), "map_entry option should not be set explicitly") {
			return nil
		}
		return err
	}, nil)
	parsed, err := parser.ResultFromAST(tree, true, reporter.NewHandler(allowMapEntry))
	if err != nil && !errors.Is(err, reporter.ErrInvalidSource) {
		return nil, err
	}
	return parsed, nil
}

// parse returns the unlinked descriptor of a .proto file that is within the registry's limits.
func parse(name, text string) (*descriptorpb.FileDescriptorProto, error) {
	if err := checkSize(text); err != nil {
		return nil, err
	}
	parsed, err := ParseFile(name, text)
	switch {
	case err != nil && name == rootName:
		return nil, errors.New(strings.Replace(err.Error(), rootName+":", "line ", 1))
	case err != nil:
		return nil, err
	case parsed.AST().Edition != nil:
		return nil, errors.New(`editions are not supported; use syntax = "proto3" or "proto2"`)
	}
	file := parsed.FileDescriptorProto()
	if syntax := parsed.AST().Syntax; syntax != nil {
		file.Syntax = new(syntax.Syntax.AsString())
	}
	return file, nil
}

// checkSize limits the nesting and the names of a text before it is parsed.
func checkSize(text string) error {
	var s scanner.Scanner
	s.Init(strings.NewReader(text))
	s.Error = func(*scanner.Scanner, string) {} // the parser has better messages
	s.Mode = scanner.ScanIdents | scanner.ScanChars | scanner.ScanStrings | scanner.ScanComments | scanner.SkipComments
	depth := 0
	for token := s.Scan(); token != scanner.EOF; token = s.Scan() {
		switch token {
		case '{', '[', '<':
			depth++
		case '}', ']', '>':
			depth--
		}
		if depth > schema.NestingMax {
			return fmt.Errorf("%w: more than %d levels of nesting", schema.ErrLimit, schema.NestingMax)
		}
		if token == scanner.Ident && len(s.TokenText()) > nameMax {
			return fmt.Errorf("%w: line %d has a name of more than %d bytes", schema.ErrLimit, s.Line, nameMax)
		}
	}
	return nil
}

// linkable returns a copy of a parsed file that protoc's rules accept, with its messages in the order of the message indexes.
func linkable(source *descriptorpb.FileDescriptorProto, customOptions bool) *descriptorpb.FileDescriptorProto {
	file := proto.CloneOf(source)
	if !customOptions {
		dropCustomOptions(file)
	}
	_ = walk.DescriptorProtos(file, func(_ protoreflect.FullName, element proto.Message) error {
		if m, ok := element.(*descriptorpb.DescriptorProto); ok {
			arrangeEntries(m)
		}
		if !customOptions {
			dropCustomOptions(element)
		}
		return nil
	})
	return file
}

// isGenerated reports whether the parser has made a message for a map field.
func isGenerated(m *descriptorpb.DescriptorProto) bool { return m.GetOptions().GetMapEntry() }

func marksEntry(o *descriptorpb.UninterpretedOption) bool {
	return optionName(o) == "map_entry" && o.GetIdentifierValue() == "true"
}

// isEntry reports whether a message is a map entry, generated or written out.
func isEntry(m *descriptorpb.DescriptorProto) bool {
	return isGenerated(m) || slices.ContainsFunc(m.GetOptions().GetUninterpretedOption(), marksEntry)
}

// shortName returns the last part of a type name.
func shortName(name string) string { return name[strings.LastIndexByte(name, '.')+1:] }

// arrangeEntries moves the generated map entries of a message to the end, and makes those that are written out look generated.
func arrangeEntries(m *descriptorpb.DescriptorProto) {
	var written, generated []*descriptorpb.DescriptorProto
	entries := map[string]*descriptorpb.DescriptorProto{}
	for _, nested := range m.NestedType {
		if isGenerated(nested) {
			generated = append(generated, nested)
			continue
		}
		written = append(written, nested)
		if isEntry(nested) {
			entries[nested.GetName()] = nested
			nested.Options.MapEntry, nested.Options.UninterpretedOption = new(true), slices.DeleteFunc(nested.Options.UninterpretedOption, marksEntry)
		}
	}
	m.NestedType = append(written, generated...)
	for _, f := range m.Field {
		if entry := entries[shortName(f.GetTypeName())]; entry != nil {
			entry.Name = new(entryName(f.GetName()))
			f.TypeName = entry.Name
		}
	}
}

// entryName returns the name that protoc gives the entries of a map field.
func entryName(field string) string {
	return jsonName("_"+field) + "Entry"
}

// jsonName returns a field's default name in JSON.
func jsonName(field string) string {
	parts := strings.Split(field, "_")
	for i, part := range parts {
		if i > 0 && part != "" {
			parts[i] = strings.ToUpper(part[:1]) + part[1:]
		}
	}
	return strings.Join(parts, "")
}

func dropCustomOptions(element proto.Message) {
	m := element.ProtoReflect()
	field := m.Descriptor().Fields().ByName("options")
	if !m.Has(field) {
		return
	}
	options := m.Mutable(field).Message()
	list, kept := options.Mutable(options.Descriptor().Fields().ByName("uninterpreted_option")).List(), 0
	for i := range list.Len() {
		if o := list.Get(i).Message().Interface().(*descriptorpb.UninterpretedOption); !o.Name[0].GetIsExtension() {
			list.Set(kept, list.Get(i))
			kept++
		}
	}
	list.Truncate(kept)
}
