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

// standardDeclarations returns the types of a file that Confluent's registry accepts as an import without a reference,
// or "" for other files.
func standardDeclarations(path string) string {
	switch path {
	case "confluent/type/decimal.proto":
		return `package confluent.type; message Decimal { bytes value = 1; uint32 precision = 2; int32 scale = 3; }`
	case "google/type/date.proto":
		return `package google.type; message Date { int32 year = 1; int32 month = 2; int32 day = 3; }`
	case "google/type/timeofday.proto":
		return `package google.type; message TimeOfDay { int32 hours = 1; int32 minutes = 2; int32 seconds = 3; int32 nanos = 4; }`
	case "google/type/money.proto":
		return `package google.type; message Money { string currency_code = 1; int64 units = 2; int32 nanos = 3; }`
	case "google/type/latlng.proto":
		return `package google.type; message LatLng { double latitude = 1; double longitude = 2; }`
	case "google/type/decimal.proto":
		return `package google.type; message Decimal { string value = 1; }`
	}
	return ""
}

// standardImport returns the source of standardDeclarations, or nil.
func (l *protoLinker) standardImport(path string) (*protoSource, error) {
	declarations := standardDeclarations(path)
	if declarations == "" || l.standard[path] != nil {
		return l.standard[path], nil
	}
	s, err := parseProtoSource(path, []byte(`syntax = "proto3"; `+declarations))
	if l.standard == nil {
		l.standard = map[string]*protoSource{}
	}
	l.standard[path] = s
	return s, err
}
