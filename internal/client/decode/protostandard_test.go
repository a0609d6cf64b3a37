package decode

import (
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/types/known/structpb"
)

func TestStructFileMatchesTheLibrary(t *testing.T) {
	got := protodesc.ToFileDescriptorProto(wellKnownFile(structPath))
	want := protodesc.ToFileDescriptorProto(structpb.File_google_protobuf_struct_proto)
	got.SourceCodeInfo, want.Options = nil, nil
	if !proto.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	// This test links structpb, so the global registry has these types, but the binary's does not.
	if d := wellKnownMessage("google.protobuf.ListValue"); d == nil || d.ParentFile() != structFile() {
		t.Errorf("google.protobuf.ListValue is %v, want the message of structFile", d)
	}
}
