package protogen

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// A File is the source of a .proto file.
type File struct {
	Name, Text string
	Imports    []string // without Protobuf's standard files
}

// Generate returns a file after the files that it imports. The names of files and packages contain the seed. Field 1 of each
// declared message is a string with a unique name, so a record that is read as another message has another JSON value.
func Generate(seed uint64) []File {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 0)), root: fmt.Sprint("s", seed)}
	options := g.optionDefinitions()
	files := []File{options, g.file("common", 1, options.Name)}
	if g.oneIn(3) {
		text := fmt.Sprintf("syntax = 'proto3';\npackage %s;\nimport public %q;\nmessage Facade {}\n", g.root, files[1].Name)
		files = append(files, File{g.root + "_facade.proto", text, []string{files[1].Name}})
	}
	return append(files, g.file(g.pick("shop", "shop.v1"), 3, options.Name, files[len(files)-1].Name))
}

// GeneratePortable is Generate without the features that Confluent's libraries cannot handle with any registry. The JavaScript
// deserializer fails on indirect imports. The Go serializer prints wrong type names if an inner type hides an outer one, and
// misspells infinity and NaN.
func GeneratePortable(seed uint64) []File {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 1)), root: fmt.Sprint("p", seed), portable: true}
	common, options := g.file("common", 1), g.optionDefinitions()
	return []File{common, options, g.file("shop", 3, common.Name, options.Name)}
}

type generator struct {
	*rand.Rand
	root     string         // the first part of all packages
	types    []*declaration // of this file and the earlier ones
	serial   int            // the last number in a unique name
	proto3   bool           // of this file
	portable bool           // see GeneratePortable
	custom   bool           // the custom options have been defined
}

// A declaration is a message or an enum. All are named before any is written, so that fields can refer to later ones.
type declaration struct {
	name      protoreflect.FullName
	proto3    bool
	nested    []*declaration
	constants []string // nil for a message
}

func (g *generator) oneIn(n int) bool { return g.IntN(n) == 0 }

func (g *generator) pick(choices ...string) string { return choices[g.IntN(len(choices))] }

// sometimes returns each of the choices with a probability of 1/n.
func (g *generator) sometimes(n int, choices ...string) []string {
	return slices.DeleteFunc(choices, func(string) bool { return !g.oneIn(n) })
}

func (g *generator) shuffled(lists ...[]string) []string {
	list := slices.Concat(lists...)
	g.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	return list
}

func (g *generator) unique(formats ...string) string {
	g.serial++
	return fmt.Sprintf(g.pick(formats...), g.serial)
}

func (g *generator) block(head string, body []string) string {
	comment := g.pick("", "", "// message Comment {\n", "/* } \" */\n")
	return comment + strings.ReplaceAll(head+" {\n"+strings.Join(body, "\n"), "\n", "\n  ") + "\n}"
}

func (g *generator) file(name string, depth int, imports ...string) File {
	g.proto3 = !g.oneIn(3)
	scope := protoreflect.FullName(g.root + "." + name)
	lines := []string{`syntax = "proto3";`, "package " + string(scope) + ";"}
	if !g.proto3 {
		lines[0] = g.pick(`syntax = "proto2";`, `syntax = 'proto2';`, "")
	}
	for _, path := range g.shuffled(imports, []string{"google/protobuf/timestamp.proto"}) {
		lines = append(lines, fmt.Sprintf("import %q;", path))
	}
	body := statements(g.options("file", `java_package = "com.example"`, "java_multiple_files = true", "optimize_for = CODE_SIZE", `go_package = "a/b;c"`))
	declared := g.declare(scope, 1+g.IntN(3), depth)
	if g.oneIn(3) {
		body = append(body, g.service(scope, declared[0]))
	}
	lines = append(lines, g.shuffled(body, g.definitions(declared))...)
	return File{g.root + "_" + name + ".proto", strings.Join(lines, "\n") + "\n", imports}
}

// declare names some messages, and then some enums.
func (g *generator) declare(scope protoreflect.FullName, messages, depth int) (list []*declaration) {
	names := g.shuffled([]string{"Order", "Paid", "Item", "LogEntry", "Timestamp", "line_item", "Z9"})
	for i, name := range names[:messages+g.IntN(2)] {
		if g.portable {
			name = g.unique("T%d") + name
		}
		d := &declaration{name: scope.Append(protoreflect.Name(name)), proto3: g.proto3}
		if i < messages {
			d.nested = g.declare(d.name, max(g.IntN(depth), depth-2), depth-1)
		} else {
			for range 1 + g.IntN(4) {
				d.constants = append(d.constants, g.unique("OPEN_%d", "A%d", "closed%d"))
			}
		}
		list = append(list, d)
	}
	g.types = append(g.types, list...)
	return list
}

// reference returns one of the names by which a scope can refer to a type.
func (g *generator) reference(scope protoreflect.FullName, target *declaration) string {
	parts := strings.Split(string(target.name), ".")
	start := g.IntN(len(parts))
	short := strings.Join(parts[start:], ".")
	if start < 2 { // nothing hides a package
		return short
	}
	for ; scope != ""; scope = scope.Parent() {
		if string(scope)+"."+short == string(target.name) {
			return short
		}
		first := scope.Append(protoreflect.Name(parts[start]))
		if slices.ContainsFunc(g.types, func(d *declaration) bool { return d.name == first }) {
			break
		}
	}
	return "." + string(target.name)
}

func (g *generator) definitions(list []*declaration) (texts []string) {
	for _, d := range list {
		if d.constants == nil {
			texts = append(texts, g.message(d))
		} else {
			texts = append(texts, g.enum(d))
		}
	}
	return texts
}

func (g *generator) message(d *declaration) string {
	numbers := g.shuffled(strings.Fields("2 3 4 5 6 7 010 9 10 0xf 16 2047 2048 18999 20000"))
	singular := []string{"optional "}
	if g.proto3 {
		singular = append(singular, "", "")
	}
	body := []string{g.pick(singular...) + g.unique("string id%d = 1;")}
	for pair := range slices.Chunk(numbers[:2*g.IntN(7)], 2) {
		switch kind := g.IntN(16); {
		case kind < 3:
			body = append(body, g.field(d.name, "map", pair[0]))
		case kind < 5:
			members := append(statements(g.options("oneof")), g.field(d.name, "", pair[0]), g.field(d.name, "", pair[1]))
			body = append(body, g.block(g.unique("oneof choice_%d"), members))
		case kind < 8:
			body = append(body, g.field(d.name, "repeated ", pair[0]))
		case kind == 8 && !g.proto3:
			body = append(body, "required bool "+g.unique("needed%d")+" = "+pair[0]+";")
		case kind == 9 && !g.proto3 && g.oneIn(2):
			body = append(body, g.block(g.unique("optional group Group%d = ")+pair[0], []string{g.field(d.name, "optional ", pair[1])}))
		default:
			body = append(body, g.field(d.name, g.pick(singular...), pair[0]))
		}
	}
	if !g.proto3 && g.oneIn(4) {
		extension := g.unique("optional sint32 extra%d = 1000 [default = -1];")
		body = append(body, g.pick("extensions 1000 to 1999;", "extensions 1500 to 1600, 1000;"), g.block("extend ."+string(d.name), []string{extension}))
	}
	reserved := g.sometimes(8, "reserved 120, 100 to 110;", "reserved 111;", "reserved 30000 to max;", `reserved "old", 'ancient';`)
	options := statements(g.options("message", "deprecated = true"))
	return g.block("message "+string(d.name.Name()), g.shuffled(body, reserved, options, g.definitions(d.nested)))
}

var (
	keyTypes    = strings.Fields("string int32 int64 uint32 uint64 sint32 sint64 fixed32 fixed64 sfixed32 sfixed64 bool")
	scalarTypes = append(strings.Fields("string bytes bytes float double"), keyTypes...)
)

// field returns a field with the label, or a map field if the label is "map".
func (g *generator) field(scope protoreflect.FullName, label, number string) string {
	kind := g.pick(scalarTypes...)
	value := g.literal(kind) // empty for a message
	switch d := g.types[g.IntN(len(g.types))]; {
	case g.oneIn(12):
		kind, value = "google.protobuf.Timestamp", ""
	case g.oneIn(2):
	case d.constants == nil:
		kind, value = g.reference(scope, d), ""
	case d.proto3 || !g.proto3 && label != "map": // a proto2 enum may begin with another number than 0
		kind, value = g.reference(scope, d), g.pick(d.constants...)
	}
	options := g.options("field", "deprecated = "+g.pick("true", "false"), g.unique(`json_name = "json_%d"`, `json_name = "a-%d"`))
	switch {
	case label == "map":
		label, kind = "", "map<"+g.pick(keyTypes...)+", "+kind+">"
	case value == "" || g.oneIn(3):
	case label != "repeated " && !g.proto3:
		options = append(options, "default = "+value)
	case label == "repeated " && kind != "string" && kind != "bytes":
		options = append(options, "packed = "+g.pick("true", "false"))
	}
	name := g.unique("name%d", "unit_price_%d", "camelCase%d", "HTTP_code%d", "a__b%d", "x_%dy", "_hidden%d")
	return label + kind + " " + name + " = " + number + inBrackets(g.shuffled(options)) + ";"
}

func (g *generator) enum(d *declaration) string {
	numbers := g.shuffled(strings.Fields("1 2 0x10 -1 -2147483648 1000"))
	if g.proto3 || g.oneIn(2) {
		numbers[0] = "0"
	}
	body := statements(g.options("enum", "deprecated = true"))
	if len(d.constants) > 1 && g.oneIn(4) {
		body, numbers[len(d.constants)-1] = append(body, "option allow_alias = true;"), numbers[0]
	}
	for i, name := range d.constants {
		body = append(body, name+" = "+numbers[i]+inBrackets(g.options("enumvalue", "deprecated = true"))+";")
	}
	reserved := g.sometimes(6, "reserved 40 to 50, 30;", "reserved -9 to -5;", "reserved 2000 to max;", `reserved "OLD";`)
	return g.block("enum "+string(d.name.Name()), append(body, reserved...))
}

func (g *generator) service(scope protoreflect.FullName, message *declaration) string {
	argument := func() string { return "(" + g.pick("", "stream ") + g.reference(scope, message) + ")" }
	body := statements(g.options("service", "deprecated = true"))
	for range g.IntN(3) {
		head := g.unique("rpc Put%d", "rpc Get%d") + argument() + " returns " + argument()
		body = append(body, g.pick(head+";", g.block(head, statements(g.options("method", "idempotency_level = IDEMPOTENT")))))
	}
	return g.block("service Shop", body)
}
