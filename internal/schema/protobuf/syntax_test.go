package protobuf

import (
	"encoding/base64"
	"errors"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/testkit/protogen"
)

// FuzzProtocompile checks that a text which protocompile accepts is accepted, with the same types as its descriptor.
func FuzzProtocompile(f *testing.F) {
	for _, text := range []string{
		rules, message(mapField + messageA + `oneof o { A a = 2; } optional M . A b = 0xb [json_name = 'a' "\x62"];`),
		"\ufeffsyntax = 'proto3';\r\n// a\r\nmessage/**/M{;repeated.M m=010;}\r\nservice S{rpc R(stream.M)returns(.M){;}}",
		`message M{extensions 5 to max;required group G=1{optional float f=1[default=-.5e+3];}}extend.M{optional.M m=5;}`,
		`enum E{A=0;B=- 9;reserved-5 to-1;reserved"C";}`,
		withOptions(`(r.rule) = {min: -inf; in: [1, 2] r <b: "\\x\0"> [r.x]: t any {[type.googleapis.com/r.R] {}}}`),
	} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		text += " " // a comment such as //00 is also base64
		s, err := Compile(schema.Source{Text: text, Imports: []schema.Import{{Name: "rules.proto", Text: rules}}})
		_, invalid := protogen.Compile([]protogen.File{{Name: "rules.proto", Text: rules}, {Name: "main.proto", Text: text}})
		if invalid != nil || errors.Is(err, schema.ErrLimit) || strings.Contains(text, "edition") {
			t.Skip(invalid)
		}
		if err != nil {
			t.Fatal(err)
		}
		types := func(text string) schema.Digest {
			file, err := CompileFile(schema.Source{Text: text, Imports: []schema.Import{{Name: "rules.proto", Text: rules}}})
			if err == nil {
				_, err = file.Messages()
			}
			if err != nil {
				t.Fatalf("%s: %v", text, err)
			}
			return file.Fingerprint(map[*File]schema.Digest{})
		}
		want := types(descriptor(t, text))
		for _, form := range []string{text, s.Serialized(), descriptor(t, s.Canonical(false)), descriptor(t, s.Canonical(true))} {
			if types(form) != want {
				t.Errorf("%s\nhas other types than the descriptor of\n%s", form, text)
			}
		}
	})
}

func TestInvalidTexts(t *testing.T) {
	f := func(text, want string) {
		t.Helper()
		if _, err := Compile(schema.Source{Text: text}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", text, err, want)
		}
	}
	for _, number := range []string{"1_0", "0b1", "0o7", "0x_1"} {
		f(message(`int32 a = `+number+`;`), "not an integer")
	}
	f(`import weak public "a";`, `want ";"`)
	f(`option a = "\xZ";`, "without a digit")
	f(`option (a) = { [a.com/Gone] {} };`, "a.com/Gone")
	f(`service S {} service S {}`, "declared twice")
	f(message(`oneof o { int32 a = 1;; }`), `got ";"`)
	f(message(`message group {} group G = 1;`), `want "{"`)
	f(message(mapField+`MEntry e = 2;`), "entry of a map field")
	f(message(`oneof `+repeated(nameMax, "a.")+`a {}`), "more than 255 bytes")
}

func TestUnusualTextsThatEarlierReleasesStored(t *testing.T) {
	mustCompile(t, `message M { option message_set_wire_format = true; extensions 4 to max; } extend M { optional M m = 536870912; }`)
	for _, text := range []string{"", `option (a) = { [ a . com / Gone ] { } };`} {
		if _, err := Compile(schema.Source{Text: text, Lenient: true}); err != nil {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func TestDescriptorStringsAddNoDeclarations(t *testing.T) {
	compile := func(name, field string) (*Schema, error) {
		d := new(descriptorpb.FileDescriptorProto)
		err := prototext.Unmarshal([]byte(`syntax: "proto3" message_type { name: "`+name+`" field { number: 1 `+field+` } }`), d)
		if err != nil {
			t.Fatal(err)
		}
		data, _ := proto.Marshal(d)
		return Compile(schema.Source{Text: base64.StdEncoding.EncodeToString(data)})
	}
	keepsOneField := func(name, field string) {
		t.Helper()
		if s, err := compile(name, `name: "a" `+field); err != nil || len(s.symbols[name].byNumber) != 1 {
			t.Errorf("%s: got %v, want one field", field, err)
		}
	}
	for _, name := range keywords {
		keepsOneField(name, `type_name: "`+name+`"`)
	}
	keepsOneField("M", `type: TYPE_INT32 default_value: "1]; int32 b = 2 [default = 1"`)
	keepsOneField("M", `type: TYPE_BYTES default_value: '"]; bytes b = 2 [default = "'`)
	keepsOneField("M", `json_name: '"]; bytes b = 2 [default = "'`)
	for _, field := range []string{`name: "b = 2; M a"`, `name: "a" type_name: "M b = 2; M"`} {
		if _, err := compile("M", field); err == nil {
			t.Errorf("%s was accepted", field)
		}
	}
}

func TestSerializedKeepsUnusualFloats(t *testing.T) {
	got := mustCompile(t, mustCompile(t, withOptions(`(r.rule) = {min: 1e999 max: -NaN}`)).Serialized()).Canonical(false)
	if !strings.Contains(got, "min: inf") || !strings.Contains(got, "max: nan") {
		t.Errorf("got %s, want inf and nan", got)
	}
}
