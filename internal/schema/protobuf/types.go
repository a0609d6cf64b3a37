package protobuf

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/gregor-kafka/gregor/internal/schema"
)

// Package returns the name of the file's package.
func (f *File) Package() string { return f.root.fullName }

// Messages returns the messages of a linked file, including nested ones, but no map entries.
func (f *File) Messages() (list []protoreflect.MessageDescriptor, _ error) {
	for n := range f.nodes() {
		if n.kind == messageNode && !n.isEntry && f.symbols[n.fullName] == n {
			d, err := descriptorOf[protoreflect.MessageDescriptor](n)
			if err != nil {
				return nil, err
			}
			list = append(list, d)
		}
	}
	return list, nil
}

// lookup returns a symbol of the file or its imports, or nil.
func (f *File) lookup(name protoreflect.FullName) *node {
	for _, file := range f.scope {
		if n := file.symbols[string(name)]; n != nil {
			return n
		}
	}
	return nil
}

func dynamicType[D protoreflect.Descriptor, T any](n *node, newType func(D) T) (none T, _ error) {
	if n == nil {
		return none, protoregistry.NotFound
	}
	d, err := descriptorOf[D](n)
	if err != nil {
		return none, err
	}
	return newType(d), nil
}

// FindMessageByName implements protoregistry.MessageTypeResolver for the file and its imports.
func (f *File) FindMessageByName(name protoreflect.FullName) (protoreflect.MessageType, error) {
	return dynamicType(f.lookup(name), dynamicpb.NewMessageType)
}

// FindMessageByURL implements protoregistry.MessageTypeResolver.
func (f *File) FindMessageByURL(url string) (protoreflect.MessageType, error) {
	return f.FindMessageByName(protoreflect.FullName(url[strings.LastIndexByte(url, '/')+1:]))
}

// FindExtensionByName implements protoregistry.ExtensionTypeResolver.
func (f *File) FindExtensionByName(name protoreflect.FullName) (protoreflect.ExtensionType, error) {
	return dynamicType(f.lookup(name), dynamicpb.NewExtensionType)
}

// FindExtensionByNumber implements protoregistry.ExtensionTypeResolver.
func (f *File) FindExtensionByNumber(message protoreflect.FullName, number protoreflect.FieldNumber) (protoreflect.ExtensionType, error) {
	return dynamicType(f.extension(string(message), int32(number)), dynamicpb.NewExtensionType)
}

// Fingerprint identifies the types of a linked file and those that its fields use, whether they came from texts or descriptors.
// known has the fingerprints that are already computed.
func (f *File) Fingerprint(known map[*File]schema.Digest) schema.Digest {
	if sum, ok := known[f]; ok {
		return sum
	}
	var lines []string
	for _, name := range slices.Sorted(maps.Keys(f.symbols)) {
		n := f.symbols[name]
		for _, m := range append([]*node{n}, n.byNumber...) {
			lines = append(lines, fmt.Sprintln(name, m.name, m.number, m.cardinality(), m.fullTypeName(), m.oneof(), m.hasImplicitPresence()))
			if m.target != nil && m.target.file != f {
				lines = append(lines, fmt.Sprintf("%x", m.target.file.Fingerprint(known)))
			}
		}
	}
	known[f] = schema.DigestOf(lines...)
	return known[f]
}
