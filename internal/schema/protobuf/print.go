package protobuf

import (
	"cmp"
	"io"
	"slices"
	"strconv"
	"strings"
)

// A style says how a file is printed. The zero value keeps the spelling of names and options.
type style struct {
	resolved    bool // full names, map fields, and sorted imports, ranges and options
	folded      bool // merge the parts of an option even if its definition is missing
	sorted      bool // fields and constants by number
	skipEntries bool // map entries do not count in the message indexes

	// These give the input of a digest, which need not be a valid text.
	meaning     bool // one spelling for each value, and no layout
	asWire      bool // strings as Wire reads them, and no weak imports
	keptOnly    bool // only the options that Confluent's registry takes from a descriptor
	sortedFully bool // constants as Confluent's registry sorts them, which can change the default
	skipGroups  bool // groups do not count in the message indexes
	counting    int  // the order of the nested messages
}

// A printer writes the layout of Confluent's registry.
type printer struct {
	style
	out     io.StringWriter // cannot fail
	depth   int
	midLine bool
}

// write indents each line, even an empty one. Only the last byte of a part may be a newline.
func (p *printer) write(parts ...string) {
	for _, part := range parts {
		for i := 0; i < p.depth && !p.midLine && !p.meaning; i++ {
			_, _ = p.out.WriteString("  ")
		}
		_, _ = p.out.WriteString(part)
		p.midLine = !strings.HasSuffix(part, "\n")
	}
}

// section prints a newline and declarations, unless there are none.
func section[T any](p *printer, in *node, items []T, print func(T)) {
	if len(items) > 0 {
		p.write("\n")
	}
	indented(p, in, items, print)
}

func indented[T any](p *printer, in *node, items []T, print func(T)) {
	outer := p.depth
	if in.kind != fileNode {
		p.depth++
	}
	for _, item := range items {
		print(item)
	}
	p.depth = outer
}

func (p *printer) file(f *File) {
	root := f.root
	if f.syntax != "" && (f.syntax != "proto2" || !p.resolved || len(root.children) == 0) {
		p.write("syntax = ", quote(f.syntax), ";\n")
	}
	if root.fullName != "" {
		p.write("package ", root.fullName, ";\n")
	}
	var imports []string
	for _, public := range []string{"", "public "} {
		for _, n := range root.all(importNode) {
			if n.public == (public != "") && (!n.weak || !p.asWire) {
				imports = append(imports, public+quote(n.name))
			}
		}
	}
	if p.resolved {
		slices.Sort(imports)
		imports = slices.Compact(imports)
	}
	section(p, root, imports, func(path string) { p.write("import ", path, ";\n") })
	section(p, root, p.optionsOf(root), p.optionStatement)
	section(p, root, append(p.messagesOf(root), root.all(enumNode)...), p.declaration)
	section(p, root, p.extendsOf(root), p.declaration)
	section(p, root, root.all(serviceNode), p.declaration)
}

func (p *printer) declaration(n *node) {
	switch n.kind {
	case messageNode:
		switch {
		case p.meaning && n.inline && !n.isEntry: // unlike an entry, a group can be the type of a record
			p.write("placeholder for ", n.name, "\n")
		case p.meaning && (p.isInline(n) || n.isPlaceholder):
			p.write("placeholder\n")
		case p.isInline(n):
			p.write("message ", n.unusedPlaceholderName(), " {}\n")
		default:
			p.write("message ", n.name)
			p.messageBody(n)
		}
	case enumNode:
		p.enum(n)
	case fieldNode:
		p.field(n)
	case constantNode:
		p.numbered(n.name, n)
		p.write(";\n")
	case oneofNode:
		p.block("oneof ", n.name, n)
	case extendNode:
		p.block("extend ", p.typeOf(n), n)
	case serviceNode:
		p.block("service ", n.name, n)
	case methodNode:
		p.method(n)
	case reservedNode:
		p.ranges("reserved ", n)
	case extensionsNode:
		p.ranges("extensions ", n)
	}
}

func (p *printer) block(keyword, name string, n *node) {
	p.write(keyword, name, " {")
	section(p, n, p.optionsOf(n), p.optionStatement)
	section(p, n, p.fieldsOf(n, false), p.declaration)
	section(p, n, p.fieldsOf(n, true), p.declaration)
	section(p, n, n.all(methodNode), p.declaration)
	p.write("}\n")
}

// isInline reports whether a message is printed as part of its field.
func (p *printer) isInline(m *node) bool { return m.inline || m.isEntry && p.resolved }

// messagesOf returns the messages that need a declaration or a placeholder.
func (p *printer) messagesOf(scope *node) []*node {
	list := slices.DeleteFunc(slices.Clone(scope.messages[p.counting]), func(m *node) bool {
		return p.isInline(m) && (m.isEntry && p.skipEntries || !m.isEntry && p.skipGroups)
	})
	for len(list) > 0 && p.isInline(list[len(list)-1]) {
		list = list[:len(list)-1]
	}
	return list
}

func (p *printer) messageBody(m *node) {
	p.write(" {")
	section(p, m, p.rangesOf(m, reservedNode), p.declaration)
	section(p, m, p.optionsOf(m), p.optionStatement)
	nested := p.messagesOf(m)
	if !p.meaning && (slices.ContainsFunc(nested, p.isInline) || m.file.keepsOrder && len(nested) > 0 && len(nested) < len(m.messages[asWritten])) {
		p.write("\n", "  ", orderComment)
		indented(p, m, nested, p.declaration)
		nested = nil
	}
	oneofs := m.all(oneofNode)
	if p.sorted {
		oneofs = nil
		seen := map[*node]bool{m: true}
		for _, f := range slices.SortedStableFunc(slices.Values(m.members()), compareNumbers) {
			if !seen[f.parent] {
				seen[f.parent], oneofs = true, append(oneofs, f.parent)
			}
		}
	}
	for _, group := range [][]*node{
		p.fieldsOf(m, false), oneofs, p.fieldsOf(m, true), p.rangesOf(m, extensionsNode), p.extendsOf(m), append(nested, m.all(enumNode)...),
	} {
		section(p, m, group, p.declaration)
	}
	p.write("}\n")
}

// fieldsOf returns either the groups or the other fields.
func (p *printer) fieldsOf(n *node, groups bool) []*node {
	fields := slices.DeleteFunc(n.all(fieldNode), func(f *node) bool { return f.isGroup() != groups })
	if p.sorted {
		slices.SortStableFunc(fields, compareNumbers)
	}
	return fields
}

// keywords have another meaning at the start of a type name. A descriptor may still have them there.
var keywords = []string{
	"enum", "extend", "extensions", "group", "message", "oneof", "option", "optional", "repeated", "required", "reserved", "stream",
}

func (p *printer) typeOf(n *node) string {
	first, _, _ := strings.Cut(n.typeName, ".")
	if p.resolved || slices.Contains(keywords, first) && n.scope().file.text == "" {
		return n.fullTypeName()
	}
	return n.typeName
}

func (p *printer) field(f *node) {
	isMap := f.isMap() && p.isInline(f.target)
	if f.label != 0 && !isMap {
		p.write(f.label.String(), " ")
	}
	switch {
	case isMap:
		for i, before := range []string{"map<", ", "} {
			p.write(before, p.typeOf(f.target.byNumber[i]))
			if p.meaning && !p.skipEntries { // a written-out entry can have options
				p.optionsInBrackets(f.target.byNumber[i])
			}
		}
		p.write("> ")
	case f.isGroup() && f.target.owner == f:
		p.numbered("group "+f.target.name, f)
		p.messageBody(f.target)
		return
	default:
		p.write(p.typeOf(f), " ")
	}
	p.numbered(f.name, f)
	p.write(";\n")
}

func (p *printer) numbered(name string, n *node) {
	p.write(name, " = ", strconv.Itoa(int(n.number)))
	p.optionsInBrackets(n)
}

// extendsOf returns the extend blocks of a scope. The resolved style has one for each extended message.
func (p *printer) extendsOf(scope *node) (blocks []*node) {
	if !p.resolved {
		return scope.all(extendNode)
	}
	merged := map[*node]*node{}
	for _, f := range scope.within(extendNode) {
		extended := f.parent.target
		if merged[extended] == nil {
			merged[extended] = &node{kind: extendNode, target: extended}
			blocks = append(blocks, merged[extended])
		}
		merged[extended].children = append(merged[extended].children, f)
	}
	return blocks
}

// rangesOf returns the reserved or extensions statements. The resolved style has one for each range or name.
func (p *printer) rangesOf(n *node, kind nodeKind) []*node {
	if !p.resolved {
		return n.all(kind)
	}
	list := n.within(kind)
	slices.SortStableFunc(list, func(a, b *node) int {
		return cmp.Or(cmp.Compare(a.kind, b.kind), compareNumbers(a, b), cmp.Compare(a.name, b.name))
	})
	for i, item := range list {
		list[i] = &node{kind: kind, parent: n, children: []*node{item}, options: item.parent.options}
	}
	return list
}

func (p *printer) ranges(before string, list *node) {
	for _, n := range list.children {
		switch first := strconv.Itoa(int(n.number)); {
		case n.kind == reservedNameNode:
			p.write(before, quote(n.name))
		case n.number == n.last:
			p.write(before, first)
		case n.last >= list.parent.highestNumber() && list.parent.kind != enumNode: // for Wire, max is always the highest field number
			p.write(before, first, " to max")
		default:
			p.write(before, first, " to ", strconv.Itoa(int(n.last)))
		}
		before = ", "
	}
	p.optionsInBrackets(list)
	p.write(";\n")
}

func (p *printer) enum(e *node) {
	constants, options := e.members(), p.optionsOf(e)
	if p.sortedFully {
		slices.SortFunc(constants, func(a, b *node) int { return cmp.Or(compareNumbers(a, b), cmp.Compare(a.name, b.name)) })
	} else if p.sorted && len(constants) > 0 {
		slices.SortStableFunc(constants[1:], compareNumbers) // the first one is the default
	}
	p.write("enum ", e.name, " {")
	if len(e.children)+len(options) > 0 {
		p.write("\n")
	}
	indented(p, e, p.rangesOf(e, reservedNode), p.declaration)
	indented(p, e, options, p.optionStatement)
	indented(p, e, constants, p.declaration)
	p.write("}\n")
}

func (p *printer) method(m *node) {
	for i, before := range []string{"rpc " + m.name, " returns"} {
		p.write(before, " (")
		if m.children[i].stream {
			p.write("stream ")
		}
		p.write(p.typeOf(m.children[i]), ")")
	}
	if options := p.optionsOf(m); len(options) > 0 {
		p.write(" {")
		section(p, m, options, p.optionStatement)
		p.write("}")
	}
	p.write(";\n")
}
