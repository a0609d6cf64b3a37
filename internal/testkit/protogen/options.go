package protogen

import (
	"fmt"
	"strings"
)

// valueTypes are the types of the custom options, and of the fields of the message Rule.
var valueTypes = strings.Fields("int32 sint64 uint64 float double bool string bytes Level Rule")

// optionDefinitions returns a file that defines an option of each type for each kind of element, such as field_int32.
func (g *generator) optionDefinitions() File {
	g.custom = true
	fields := func(prefix string, first int) (list []string) {
		for i, kind := range valueTypes {
			list = append(list, fmt.Sprintf("optional %s %s_%[1]s = %[3]d;", kind, prefix, first+i))
		}
		return append(list, fmt.Sprintf("repeated int32 %s_list = %d;", prefix, first+len(list)))
	}
	lines := []string{
		`syntax = "proto2";`, "package " + g.root + ".rules;", `import "google/protobuf/descriptor.proto";`,
		"enum Level { LOW = 0; HIGH = 1; BELOW = -1; }",
		g.block("message Rule", append(fields("a", 1), "repeated Rule all = 20;", "map<string, int32> limits = 21;", "extensions 100;")),
		"extend Rule { optional int32 extra = 100; }",
	}
	for element := range strings.FieldsSeq("File Message Field Oneof Enum EnumValue Service Method") {
		lines = append(lines, g.block("extend google.protobuf."+element+"Options", fields(strings.ToLower(element), 50000)))
	}
	return File{Name: g.root + "_options.proto", Text: strings.Join(lines, "\n") + "\n"}
}

// options returns some of the standard options and some custom ones, as "NAME = VALUE".
func (g *generator) options(element string, standard ...string) []string {
	list := g.sometimes(6, standard...)
	if !g.custom || !g.oneIn(4) {
		return list
	}
	name := func(kind string) string {
		return "(" + g.pick("", g.root+".", "."+g.root+".") + "rules." + element + "_" + kind + ")"
	}
	kinds := g.shuffled(valueTypes[:len(valueTypes)-1])
	for _, kind := range kinds[:g.IntN(3)] {
		list = append(list, name(kind)+" = "+g.literal(kind))
	}
	switch g.IntN(5) {
	case 0:
		for range 3 {
			list = append(list, name("list")+" = "+g.literal("int32"))
		}
	case 1:
		for _, kind := range kinds[:2] {
			list = append(list, name("Rule")+g.pick(".a_", ".a_Rule.a_")+kind+" = "+g.literal(kind))
		}
	default:
		list = append(list, name("Rule")+g.pick("", "", ".a_Rule")+" = {"+g.ruleFields(2)+"}")
	}
	return g.shuffled(list)
}

// ruleFields returns the fields of a Rule in Protobuf's text format.
func (g *generator) ruleFields(depth int) string {
	fields := g.sometimes(8, "a_list: [3, -1, 2]", "a_list: -7", "a_list: []", `limits {key: "b" value: -1}`, `limits: [{key: "a", value: 2}]`,
		"["+g.root+".rules.extra]: -3")
	for _, kind := range g.shuffled(valueTypes[:len(valueTypes)-1])[:g.IntN(4)] {
		fields = append(fields, "a_"+kind+": "+g.literal(kind))
	}
	if depth > 0 {
		for _, format := range g.sometimes(6, g.pick("a_Rule {%s}", "a_Rule: {%s}", "a_Rule <%s>"), "all {%s}", "all: [{%s}, {}]") {
			fields = append(fields, fmt.Sprintf(format, g.ruleFields(depth-1)))
		}
	}
	return strings.Join(g.shuffled(fields), g.pick(", ", " ", "; ", "\n"))
}

var asciiLiterals = []string{
	`""`, `"plain"`, `'say "hi"'`, `"it's"`, `"^\\d+\\.\\w$"`, `"a\n\r\tb"`, `"\a\b\f\v\177"`, `"\0001\x01"`, `"joined " 'parts'`, `"- 1, {a: [b]}; // c /*"`,
	`"true"`, `"12"`, `"\\"`,
}

// literal returns a value of a scalar type or of the enum Level.
func (g *generator) literal(kind string) string {
	switch kind {
	case "string":
		return g.pick(g.pick(asciiLiterals...), g.pick(asciiLiterals...), g.pick(`"größer € 😀"`, `"\303\266"`, `"\u20ac\U0001F600"`))
	case "bytes": // only with bytes that no UTF-8 text has, because Wire does not distinguish a byte from a character
		return g.pick(g.pick(asciiLiterals...), `"\377\000\xfe"`)
	case "bool":
		return g.pick("true", "false")
	case "Level":
		return g.pick("LOW", "HIGH", "BELOW")
	case "float", "double":
		if !g.portable && g.oneIn(5) {
			return g.pick("inf", "-inf", "nan")
		}
		return g.pick("0", "-90", "1.5", "-0.25", ".5", "-.5", "2.", "0.1", "1e30", "1E+21", "-2.5e-7", "1000000.0")
	case "uint32", "fixed32":
		return g.pick("0", "7", "0xFFFFFFFF")
	case "uint64", "fixed64":
		return g.pick("0", "017", "18446744073709551615")
	case "int64", "sint64", "sfixed64":
		return g.pick("-1", "9223372036854775807", "-9223372036854775808")
	}
	return g.pick("0", "90", "-90", "- 5", "-0x10", "017", "-2147483648")
}

func statements(options []string) (list []string) {
	for _, option := range options {
		list = append(list, "option "+option+";")
	}
	return list
}

func inBrackets(options []string) string {
	if len(options) == 0 {
		return ""
	}
	return " [" + strings.Join(options, ", ") + "]"
}
