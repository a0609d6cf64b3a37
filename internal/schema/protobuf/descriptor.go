package protobuf

import (
	"encoding/base64"
	"fmt"

	"github.com/bufbuild/protocompile/linker"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
)

// descriptorNestingMax is above the 31 levels of messages that protoc allows.
const descriptorNestingMax = 64

// decodeDescriptor returns the bytes of a text in base64. No .proto file is such a text.
func decodeDescriptor(text string) (data []byte, ok bool) {
	data, err := base64.StdEncoding.DecodeString(text)
	return data, err == nil && len(data) > 0
}

// descriptorText prints an encoded FileDescriptorProto. It omits the custom options that types, which may be nil, lacks.
func descriptorText(data []byte, types linker.Resolver) (string, error) {
	o := proto.UnmarshalOptions{Resolver: new(protoregistry.Types), RecursionLimit: descriptorNestingMax}
	if types != nil {
		o.Resolver = types
	}
	file := new(descriptorpb.FileDescriptorProto)
	if err := o.Unmarshal(data, file); err != nil {
		return "", fmt.Errorf("the text is neither a .proto file nor a FileDescriptorProto in base64: %w", err)
	}
	if file.GetSyntax() == "editions" {
		return `edition = "2023";`, nil // for the parser's error
	}
	return (&printer{fromDescriptor: true}).file(file), nil
}
