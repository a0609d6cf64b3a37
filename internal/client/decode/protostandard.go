package decode

import (
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	// These packages register the files of the well-known types.
	_ "google.golang.org/protobuf/types/known/anypb"
	_ "google.golang.org/protobuf/types/known/apipb"
	_ "google.golang.org/protobuf/types/known/durationpb"
	_ "google.golang.org/protobuf/types/known/emptypb"
	_ "google.golang.org/protobuf/types/known/fieldmaskpb"
	_ "google.golang.org/protobuf/types/known/structpb"
	_ "google.golang.org/protobuf/types/known/timestamppb"
	_ "google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/gregor-kafka/gregor/internal/schema/protobuf/standard"
)

// wellKnownFile returns the built-in file for an import such as google/protobuf/timestamp.proto, or nil.
func wellKnownFile(path string) protoreflect.FileDescriptor {
	if !strings.HasPrefix(path, "google/protobuf/") {
		return nil
	}
	file, _ := protoregistry.GlobalFiles.FindFileByPath(path)
	return file
}

// wellKnownMessage returns a built-in message such as google.protobuf.Timestamp, or nil.
func wellKnownMessage(name protoreflect.FullName) protoreflect.MessageDescriptor {
	if name.Parent() != "google.protobuf" {
		return nil
	}
	if t, err := protoregistry.GlobalTypes.FindMessageByName(name); err == nil {
		return t.Descriptor()
	}
	return nil
}

// standardImport returns a file that a schema may import without a reference, or nil.
func (l *protoLinker) standardImport(path string) (*protoSource, error) {
	declarations := standard.Source(path)
	if declarations == "" || l.standard[path] != nil {
		return l.standard[path], nil
	}
	s, err := parseProtoSource(path, []byte(declarations))
	if l.standard == nil {
		l.standard = map[string]*protoSource{}
	}
	l.standard[path] = s
	return s, err
}
