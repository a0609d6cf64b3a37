package decode

import (
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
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
