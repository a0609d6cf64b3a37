package protobuf

import (
	"strings"
	"sync"

	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/apipb"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/fieldmaskpb"
	"google.golang.org/protobuf/types/known/sourcecontextpb"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/timestamppb"
	"google.golang.org/protobuf/types/known/typepb"
	"google.golang.org/protobuf/types/known/wrapperspb"
	"google.golang.org/protobuf/types/pluginpb"

	"github.com/gregor-kafka/gregor/internal/schema/protobuf/standard"
)

// builtInFiles returns the files that need no reference, by path. They are linked at their first use, and are immutable.
var builtInFiles = sync.OnceValue(linkBuiltInFiles)

func linkBuiltInFiles() map[string]*File {
	files := map[string]*File{}
	add := func(f *File, err error) *File {
		for n := range f.nodes() { // descriptor.proto, which defines options, is one of these files
			n.options = nil
		}
		l := linker{builder: builder{f, freeBudget(), err}, find: func(path string) (*File, error) { return files[path], nil }}
		if err := l.link(); err != nil {
			panic("BUG: " + err.Error())
		}
		files[f.origin] = f
		return f
	}
	for _, d := range []protoreflect.FileDescriptor{ // each after its imports
		descriptorpb.File_google_protobuf_descriptor_proto, anypb.File_google_protobuf_any_proto, durationpb.File_google_protobuf_duration_proto,
		emptypb.File_google_protobuf_empty_proto, fieldmaskpb.File_google_protobuf_field_mask_proto, structpb.File_google_protobuf_struct_proto,
		sourcecontextpb.File_google_protobuf_source_context_proto, timestamppb.File_google_protobuf_timestamp_proto,
		typepb.File_google_protobuf_type_proto, apipb.File_google_protobuf_api_proto, wrapperspb.File_google_protobuf_wrappers_proto,
		pluginpb.File_google_protobuf_compiler_plugin_proto,
	} {
		add(FromDescriptor(d.Path(), protodesc.ToFileDescriptorProto(d))).builtIn = d
	}
	for path, text := range standard.Sources() {
		add(Parse(path, text))
	}
	return files
}

// isWellKnown reports whether an import is a file of Protobuf itself, which a reference cannot replace.
func isWellKnown(path string) bool {
	return strings.HasPrefix(path, "google/protobuf/") && builtInFiles()[path] != nil
}

func withStandardFiles(find func(path string) (*File, error)) func(path string) (*File, error) {
	return func(path string) (f *File, err error) {
		if !isWellKnown(path) {
			f, err = find(path)
		}
		if f == nil && err == nil {
			f = builtInFiles()[path]
		}
		return f, err
	}
}
