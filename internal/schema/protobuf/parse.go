package protobuf

import (
	"math"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/gregor-kafka/gregor/internal/schema"
)

// Limits of a file. docs/schema-formats.md lists them.
const (
	nameMax           = 255 // bytes of an identifier
	messageNestingMax = 31  // as in protoc
)

// A parser accepts the grammars of both protoc and Wire.
type parser struct{ lexer }

// Parse parses the text of a .proto file without linking it. An error starts with origin and the position.
func Parse(origin, text string) (*File, error) { return parse(origin, text, freeBudget()) }

func freeBudget() *schema.Budget { return schema.NewBudget(nil, schema.CompileStepsMax) }

func parse(origin, text string, budget *schema.Budget) (*File, error) {
	p := parser{lexer{builder: newBuilder(origin, text, budget), rest: strings.TrimPrefix(text, "\ufeff")}}
	p.keepsOrder = strings.Contains(text, orderComment)
	p.next()
	if p.token == "syntax" || p.token == "edition" {
		p.header()
	}
	for p.token != "" {
		p.declaration(p.root)
	}
	return p.File, p.err
}

func (p *parser) header() {
	start := p.start
	keyword := p.next()
	p.expect("=")
	p.syntax, _ = p.literal()
	p.expect(";")
	switch keyword + " " + p.syntax {
	case "syntax proto2", "syntax proto3":
	case "edition 2023":
		p.syntax = "editions"
	default:
		p.failAt(start, "the %s %.40q is not supported", keyword, p.syntax)
	}
}

func (p *parser) body(n *node) {
	p.expect("{")
	for p.until("}") {
		p.declaration(n)
	}
}

func (p *parser) declaration(in *node) {
	start := p.start
	add := func(kind nodeKind, name string) *node {
		return p.add(in, &node{kind: kind, name: name, position: start})
	}
	inFile, inMessage := in.kind == fileNode, in.kind == messageNode
	switch {
	case in.kind != oneofNode && p.accept(";"):
	case p.accept("option"):
		in.options = append(in.options, p.option()...)
		p.expect(";")
	case inFile && p.accept("package"):
		in.fullName = p.name()
		p.expect(";")
	case inFile && p.accept("import"):
		n := add(importNode, "")
		n.weak = p.accept("weak")
		n.public = !n.weak && p.accept("public")
		if p.atWord() {
			n.name = p.next()
		} else {
			n.name, _ = p.literal()
		}
		p.expect(";")
	case inFile && p.accept("service"):
		p.body(add(serviceNode, p.name()))
	case (inFile || inMessage) && p.accept("message"):
		p.body(add(messageNode, p.name()))
	case (inFile || inMessage) && p.accept("enum"):
		p.body(add(enumNode, p.name()))
	case (inFile || inMessage) && p.keyword("extend"):
		n := add(extendNode, "")
		n.typeName = p.name()
		p.body(n)
	case inMessage && p.accept("oneof"):
		p.body(add(oneofNode, p.name()))
	case inMessage && p.accept("extensions"):
		p.ranges(add(extensionsNode, ""))
	case inMessage && p.accept("reserved"), in.kind == enumNode && p.keyword("reserved"):
		p.ranges(add(reservedNode, ""))
	case in.kind == serviceNode && p.accept("rpc"):
		p.method(add(methodNode, p.name()))
	case in.kind == enumNode:
		p.numberAndOptions(add(constantNode, p.name()))
		p.expect(";")
	case inMessage || in.kind == oneofNode || in.kind == extendNode:
		p.field(add(fieldNode, ""))
	default:
		p.unexpected("a declaration")
	}
}

func (p *parser) numberAndOptions(n *node) {
	p.expect("=")
	n.number = p.integer()
	n.options = p.optionsInBrackets()
}

func (p *parser) field(f *node) {
	switch {
	case f.parent.kind == oneofNode:
	case p.keyword("optional"):
		f.label = protoreflect.Optional
	case p.keyword("required"):
		f.label = protoreflect.Required
	case p.keyword("repeated"):
		f.label = protoreflect.Repeated
	}
	f.typeName = p.name()
	switch {
	case f.typeName == "map" && f.label == 0 && p.accept("<"):
		p.mapField(f)
		return
	case f.label == 0 && f.parent.kind != oneofNode && (p.syntax == "" || p.syntax == "proto2"):
		p.failAt(f.position, `a field of proto2 needs the label optional, required or repeated; or start the file with syntax = "proto3";`)
	case f.label == protoreflect.Required && p.syntax == "proto3":
		p.failAt(f.position, "a field of proto3 cannot be required")
	}
	f.name = p.name()
	p.numberAndOptions(f)
	if f.typeName != "group" {
		p.expect(";")
		return
	}
	p.body(p.inlineMessage(f, f.name))
	f.name, f.valueKind = strings.ToLower(f.name), protoreflect.GroupKind
}

func (p *parser) mapField(f *node) {
	if !isMapKey(p.token) {
		p.unexpected("an integer type, bool or string")
	}
	key := p.next()
	p.expect(",")
	value := p.name()
	p.expect(">")
	f.name, f.label = p.name(), protoreflect.Repeated
	p.numberAndOptions(f)
	p.expect(";")
	entry := p.inlineMessage(f, entryName(f.name))
	entry.isEntry = true
	p.add(entry, &node{kind: fieldNode, name: "key", number: 1, typeName: key, position: f.position})
	p.add(entry, &node{kind: fieldNode, name: "value", number: 2, typeName: value, position: f.position})
}

// inlineMessage adds the message that a map field or a group declares.
func (p *parser) inlineMessage(f *node, name string) *node {
	m := p.add(f.scope(), &node{kind: messageNode, name: name, position: f.position})
	m.owner, m.inline, m.hasIndex = f, true, false
	f.typeName, f.target = name, m
	return m
}

// highestNumber returns the value of max in the ranges of a message or an enum.
func (n *node) highestNumber() int32 {
	if n.kind == enumNode {
		return math.MaxInt32
	}
	return int32(protowire.MaxValidNumber)
}

func (p *parser) ranges(list *node) {
	for more := true; more; more = p.accept(",") {
		n := p.add(list, &node{kind: reservedNameNode})
		switch {
		case list.kind == reservedNode && p.atString():
			n.name, _ = p.literal()
		case list.kind == reservedNode && p.syntax == "editions" && !isNumber(p.token):
			n.name = p.name()
		default:
			n.kind, n.number = rangeNode, p.integer()
			switch {
			case !p.keyword("to"):
				n.last = n.number
			case p.accept("max"):
				n.last = list.parent.highestNumber()
			default:
				n.last = p.integer()
			}
		}
	}
	if list.kind == extensionsNode {
		list.options = p.optionsInBrackets()
	}
	p.expect(";")
}

func (p *parser) method(m *node) {
	argument := func() {
		p.expect("(")
		p.add(m, &node{kind: argumentNode, position: m.position, stream: p.keyword("stream"), typeName: p.name()})
		p.expect(")")
	}
	argument()
	p.expect("returns")
	argument()
	if p.token == "{" {
		p.body(m)
	} else {
		p.expect(";")
	}
}
