package protogen

import (
	"context"
	"slices"

	"github.com/bufbuild/protocompile"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
)

// A Schema is a compiled file with its imports.
type Schema struct {
	Set   *descriptorpb.FileDescriptorSet // each file comes after its imports
	Main  protoreflect.FileDescriptor     // the last file
	files *protoregistry.Files
}

// Compile compiles the last of the files as protoc would.
func Compile(files []File) (*Schema, error) {
	sources := map[string]string{}
	for _, f := range files {
		sources[f.Name] = f.Text
	}
	resolver := protocompile.WithStandardImports(&protocompile.SourceResolver{Accessor: protocompile.SourceAccessorFromMap(sources)})
	compiled, err := (&protocompile.Compiler{Resolver: resolver}).Compile(context.Background(), files[len(files)-1].Name)
	if err != nil {
		return nil, err
	}
	return link(&descriptorpb.FileDescriptorSet{File: appendWithImports(nil, compiled[0])})
}

func appendWithImports(list []*descriptorpb.FileDescriptorProto, f protoreflect.FileDescriptor) []*descriptorpb.FileDescriptorProto {
	if slices.ContainsFunc(list, func(d *descriptorpb.FileDescriptorProto) bool { return d.GetName() == f.Path() }) {
		return list
	}
	for _, imported := range all(f.Imports()) {
		list = appendWithImports(list, imported)
	}
	return append(list, protodesc.ToFileDescriptorProto(f))
}

// Unmarshal reads the output of protoc --include_imports.
func Unmarshal(data []byte) (*Schema, error) {
	set := new(descriptorpb.FileDescriptorSet)
	if err := proto.Unmarshal(data, set); err != nil {
		return nil, err
	}
	return link(set)
}

func link(set *descriptorpb.FileDescriptorSet) (*Schema, error) {
	files, err := protodesc.NewFiles(set)
	if err != nil {
		return nil, err
	}
	main, err := files.FindFileByPath(set.File[len(set.File)-1].GetName())
	return &Schema{set, main, files}, err
}

func all[T any](list interface {
	Len() int
	Get(int) T
}) []T {
	items := make([]T, list.Len())
	for i := range items {
		items[i] = list.Get(i)
	}
	return items
}
