package decode

import (
	"encoding/binary"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/known/timestamppb"
)

func wantSchemas(t *testing.T, c *Catalog, want ...string) {
	t.Helper()
	if got := c.Formats()[1+len(builtinFormats()):]; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestSchemaFilesAsEditorsSaveThem(t *testing.T) {
	for name, save := range map[string]func(string) string{
		"BOM and CRLF": func(s string) string { return "\ufeff" + strings.ReplaceAll(s, "\n", "\r\n") },
		"CR":           func(s string) string { return strings.ReplaceAll(s, "\n", "\r") },
		"UTF-16": func(s string) string {
			data, _ := binary.Append(nil, binary.LittleEndian, utf16.Encode([]rune("\ufeff"+s)))
			return string(data)
		},
	} {
		t.Run(name, func(t *testing.T) {
			files := []string{"._order.avsc", "\x00\x05", ".git/x.proto", "?", "README.md", "?"}
			for _, path := range []string{"avro/order.avsc", "avro/customer.avsc", "proto/common/money.proto", "proto/shop/v1/order.proto"} {
				files = append(files, strings.Replace(path, "order.avsc", "ORDER.AVSC", 1), save(readFile(t, "testdata/"+path)))
			}
			c := openFiles(t, writeFiles(t, files...))
			wantJSON(t, decodeAs(t, c, "avro:shop.Order", avroOrder()), avroOrderJSON)
			wantJSON(t, decodeAs(t, c, "protobuf:shop.v1.Order", protoOrder()), protoOrderJSON)
		})
	}
}

func TestSchemaFileInLatin1IsRejected(t *testing.T) {
	path := filepath.Join(writeFiles(t, "e.avsc", `{"type":"enum","name":"E","doc":"`+"\xeb"+`","symbols":["A"]}`), "e.avsc")
	if _, err := loadAvroFiles([]string{path}); err == nil || !strings.HasPrefix(err.Error(), path+": line 1: the text is not in UTF-8") {
		t.Errorf("got %v", err)
	}
}

func TestNamesOfFormats(t *testing.T) {
	const a, b = `{"type":"enum","name":"E","symbols":["A"]}`, `{"type":"enum","name":"E","symbols":["B"]}`
	dir := writeFiles(t, "v1.avsc", a, "v1-copy.avsc", a, "v2.avsc", b, "key.avsc", `"long"`,
		"all.avsc", `[{"type":"fixed","name":"F","size":1},{"type":"record","name":"R","fields":[{"name":"f","type":"F"}]}]`,
		"one.proto", `syntax="proto3"; message M { map<int32,int32> m = 1; message N {} }`, "two.proto", `syntax="proto3"; message M {}`)
	c := openFiles(t, dir, filepath.Join(dir, "key.avsc"))
	wantSchemas(t, c, "avro:E@v1-copy.avsc", "avro:E@v2.avsc", "avro:F", "avro:R", "avro:all", "avro:key",
		"protobuf:M.N", "protobuf:M@one.proto", "protobuf:M@two.proto")
	wantJSON(t, decodeAs(t, c, "avro:E@v2.avsc", zigzag(0)), `"B"`)
	wantJSON(t, decodeAs(t, c, "avro:R", []byte("a")), `{"f":"YQ=="}`)
}

func TestAvroFileWithAnotherExtension(t *testing.T) {
	dir := writeFiles(t, "key.json", "// The key.\n\"long\"")
	wantSchemas(t, openFiles(t, filepath.Join(dir, "key.json")), "avro:key")
}

func TestDescriptorSet(t *testing.T) {
	const text = `syntax = "proto3"; import "google/protobuf/timestamp.proto"; message M { google.protobuf.Timestamp t = 1; }`
	set, err := proto.Marshal(&descriptorpb.FileDescriptorSet{File: []*descriptorpb.FileDescriptorProto{{
		Name: new("m.proto"), Syntax: new("proto3"), Dependency: []string{"google/protobuf/timestamp.proto"},
		MessageType: []*descriptorpb.DescriptorProto{{Name: new("M"), Field: []*descriptorpb.FieldDescriptorProto{{
			Name: new("t"), Number: new(int32(1)), TypeName: new(".google.protobuf.Timestamp"),
			Label: descriptorpb.FieldDescriptorProto_LABEL_OPTIONAL.Enum(), Type: descriptorpb.FieldDescriptorProto_TYPE_MESSAGE.Enum(),
		}}}},
	}, protodesc.ToFileDescriptorProto(timestamppb.File_google_protobuf_timestamp_proto)}})
	if err != nil {
		t.Fatal(err)
	}
	dir := writeFiles(t, "all.binpb", string(set), "no-extension", string(set), "src/m.proto", text)
	for _, path := range []string{dir, filepath.Join(dir, "no-extension")} {
		c := openFiles(t, path)
		wantSchemas(t, c, "protobuf:M")
		wantJSON(t, decodeAs(t, c, "protobuf:M", wire(1, wire())), `{"t":"1970-01-01T00:00:00Z"}`)
	}
}

func TestErrorsNameTheFileAndPlace(t *testing.T) {
	const record = "{\"type\":\"record\",\"name\":\"a.R\",\"fields\":[\n{\"name\":\"x\",\"type\":\"int\"},\n"
	const inFieldY = `a.avsc: invalid Avro schema: record a.R: field "y": `
	const header = "syntax = \"proto3\";\nimport \"gone.proto\";\nmessage M {\n"
	for _, c := range []struct {
		files []string
		want  string
	}{
		{[]string{"a.avsc", record + `]}`}, "a.avsc: invalid JSON at line 3, column 1: want a value, not ']'"},
		{[]string{"a.avsc", record}, "a.avsc: invalid JSON at line 3, column 1: want a value, but the text ends"},
		{[]string{"a.avsc", record + "\u00a0]}"}, `a.avsc: invalid JSON at line 3, column 1: want a value, not '\u00a0'`},
		{[]string{"a.proto", "\n"}, "a.proto: the file is empty"},
		{[]string{"a.avsc", ""}, "a.avsc: the Avro schema is empty"},
		{[]string{"a.avsc", "\"int\"\n\"long\""}, "a.avsc: invalid JSON at line 2, column 1: want the end of the text"},
		{[]string{"a.avsc", record + `{"name":"y","type":"Missing"}]}`}, `a.avsc: unknown type "a.Missing"`},
		{[]string{"a.avsc", record + `{"name":"y","type":{"type":"enum","name":"E","symbols":["A","A"]}}]}`}, inFieldY + `enum a.E: the symbol "A" is used twice`},
		{[]string{"a.avsc", record + `{"name":"y","type":{"type":"array"}}]}`}, inFieldY + "items: a type must be"},
		{[]string{"a.avsc", record + `{"name":"y"}]}`}, inFieldY + "a type must be"},
		{[]string{"a.avsc", record + `{"name":"y","type":["int","int"]}]}`}, `a.avsc: invalid Avro schema: field "y": a union contains int twice`},
		{[]string{"a.avsc", record + `{"name":"y","type":"B"}]}`, "b.avsc", "\n" + `{"type":"fixed","name":"a.B"}`}, `b.avsc: invalid Avro schema: fixed a.B: "size" must be`},
		{[]string{"a.avsc", `["E"]`, "b.avsc", `{"type":"fixed","name":"E","size":1}`, "c.avsc", `{"type":"fixed","name":"E","size":2}`},
			`a.avsc: the type "E" is ambiguous`},
		{[]string{"a.avsc", string(nestedArrays(20_000))}, "a.avsc: invalid JSON at line 1"},
		{[]string{"a.proto", header + "int32 a = ;\n}"}, "a.proto:4:11: syntax error"},
		{[]string{"a.proto", header + "Gone g = 1;\n}"}, `a.proto:4:1: field M.g: unknown type "Gone"; these imports were not found: gone.proto`},
		{[]string{"a.proto", header + "int32 a = 1;\nint32 b = 1;\n}"}, "a.proto:5:"},
		{[]string{"a.proto", header + "int32 a = 1;\nint32 a = 2;\n}"}, "a.proto:5:"},
		{[]string{"a.proto", header + "}", "gone.proto", `import "a.proto";`}, "a.proto: the file imports itself"},
		{[]string{"a.proto", strings.Repeat("message M {", 1000) + strings.Repeat("}", 1000)}, "a.proto:1:"},
		{[]string{"a.desc", "text"}, "a.desc: not a Protobuf descriptor set"},
		{[]string{"notes.txt", "text"}, "the folder has no .avsc file"},
	} {
		if _, err := Open(Sources{Files: []string{writeFiles(t, c.files...)}}); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("got %.300v, want %s", err, c.want)
		}
	}
	for _, path := range []string{"testdata/absent.avsc", "doc.go"} {
		if _, err := Open(Sources{Files: []string{path}}); err == nil || !strings.Contains(err.Error(), path) {
			t.Errorf("%s: got %v", path, err)
		}
	}
}
