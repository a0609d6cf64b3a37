package protogen

import (
	"reflect"
	"strings"
	"testing"
)

func mustCompile(t *testing.T, files ...File) *Schema {
	t.Helper()
	s, err := Compile(files)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestGenerate(t *testing.T) {
	var texts strings.Builder
	for seed := range uint64(30) {
		files := Generate(seed)
		mustCompile(t, files...)
		if !reflect.DeepEqual(files, Generate(seed)) {
			t.Errorf("seed %d gives other files the second time", seed)
		}
		texts.WriteString(files[len(files)-1].Text)
	}
	for _, feature := range []string{"map<", "    message ", "oneof ", "group ", "required ", "extend ", "reserved ", "default = -", ": -90", `\377`, "rpc ", "facade"} {
		if !strings.Contains(texts.String(), feature) {
			t.Errorf("no file has %q", feature)
		}
	}
}

func TestCompareFindsChanges(t *testing.T) {
	const text = `import "google/protobuf/descriptor.proto";
		extend google.protobuf.FieldOptions { optional M rule = 50000; }
		message M { reserved 7, 8; optional int32 a = 1 [default = 5, (rule) = {a: -90}]; map<int32, E> m = 2; message N {} }
		enum E { A = 0; B = 1; }`
	want := mustCompile(t, File{Name: "a", Text: text})
	f := func(old, new string, same bool) {
		t.Helper()
		got := mustCompile(t, File{Name: "a", Text: strings.Replace(text, old, new, 1)})
		meaning, indexes := want.Compare(got), want.CompareIndexes(All, got, All)
		if same != (meaning == nil && indexes == nil) {
			t.Errorf("%q for %q: got %v and %v, want equality = %t", new, old, meaning, indexes, same)
		}
	}
	f("(rule) = {a: -90}", `(.rule).a = -0x5a, json_name = "a"`, true)
	f("7, 8", "7 to 8", true)
	f("7, 8", "7 to 9", false)
	f("-90", "90", false)
	f("default = 5", "default = 6", false)
	f("default = 5", `default = 5, json_name = "b"`, false)
	f("int32, E", "sint32, E", false)
	f("B = 1;", "B = 1; C = 2;", false)
	f("map<int32, E> m = 2; message N {}", "message N {} map<int32, E> m = 2;", false)
}
