package decode

import "testing"

// Schemas can import the types for JSON values.
func TestStructTypesAreBuiltIn(t *testing.T) {
	file := wellKnownFile("google/protobuf/struct.proto")
	if d := wellKnownMessage("google.protobuf.ListValue"); d == nil || d.ParentFile() != file {
		t.Errorf("google.protobuf.ListValue is %v, want the message of %v", d, file)
	}
}
