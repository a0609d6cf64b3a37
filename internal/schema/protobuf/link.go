package protobuf

import (
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// A linker resolves the names in a file.
type linker struct {
	builder
	lenient bool                             // see reject
	find    func(path string) (*File, error) // returns a linked import, or nil
	others  func() []*File                   // has types that the file uses without an import; may be nil

	visible  []*File       // the files in which protoc would look for a type
	missing  []string      // imports
	users    map[*node]int // how many declarations refer to a type
	services map[string]bool

	candidate []byte // the buffer of resolve
}

// Link resolves the names in f, unless that was done before. find returns the linked file for an import, or nil. Standard files
// need not be found, and another missing import is an error only if f needs a type from it.
func (f *File) Link(find func(path string) (*File, error)) error {
	return (&linker{File: f, budget: freeBudget(), find: withStandardFiles(find)}).link()
}

func importCycle(origin string) error {
	return fmt.Errorf("%s: the file imports itself, directly or through other files", origin)
}

func (l *linker) link() error {
	switch {
	case l.linked:
		return nil
	case l.linking:
		return importCycle(l.origin)
	}
	l.linking, l.symbols, l.extensions = true, map[string]*node{}, map[extensionKey]*node{}
	l.linkImports()
	l.users, l.services = map[*node]int{}, map[string]bool{}
	for _, pass := range []func(*node){l.declare, l.linkType, l.linkOptions, l.adopt, l.assignIndexes} {
		for n := range l.nodes() {
			if l.err != nil {
				return l.err
			}
			pass(n)
		}
	}
	l.linked = l.err == nil
	return l.err
}

func (l *linker) linkImports() {
	l.imported, l.scope, l.visible = map[string]*File{}, []*File{l.File}, []*File{l.File}
	var direct []*File
	for _, n := range l.root.all(importNode) {
		f, err := l.find(n.name)
		switch {
		case err != nil:
			l.err = err
			return
		case f == nil:
			l.missing = append(l.missing, n.name)
		default:
			l.imported[n.name], direct = f, append(direct, f)
		}
	}
	l.scope, l.visible = append(l.scope, l.closure(direct, false)...), append(l.visible, l.closure(direct, true)...)
}

// closure returns files with their direct and indirect imports, each once.
func (l *linker) closure(files []*File, publicOnly bool) (all []*File) {
	seen := map[*File]bool{nil: true}
	add := func(f *File) {
		if !seen[f] {
			seen[f], all = true, append(all, f)
		}
	}
	for _, f := range files {
		add(f)
	}
	for i := 0; i < len(all) && l.charge(1+len(all[i].root.children), 8); i++ {
		for _, n := range all[i].root.children {
			if n.kind == importNode && (n.public || !publicOnly) {
				add(all[i].imported[n.name])
			}
		}
	}
	return all
}

// reject reports a mistake that Confluent's registry stores, but with which no Protobuf library can use the schema. In a lenient
// compilation, the first of two conflicting declarations counts.
func (l *linker) reject(n *node, format string, args ...any) {
	if !l.lenient {
		l.failAt(n.position, format, args...)
	}
}

func (l *linker) declare(n *node) {
	// Wire accepts dots in a declared name, and the lexer limits only the parts between them.
	if len(n.name) > nameMax && strings.Contains(n.name, ".") && n.kind != importNode && n.kind != reservedNameNode {
		l.nameTooLong(n.position, n.name)
	}
	if n.kind == serviceNode {
		if l.services[n.name] {
			l.reject(n, "the service %s is declared twice", n.name)
		}
		l.services[n.name] = true
	}
	// The extensions of a MessageSet may have higher numbers.
	if n.kind == fieldNode && (n.number < 1 || n.number > int32(protowire.MaxValidNumber) && n.parent.kind != extendNode) {
		l.reject(n, "the field %s has the number %d; want 1 to %d", n.name, n.number, protowire.MaxValidNumber)
	}
	if n.symbol == nil || n.kind == fileNode {
		return
	}
	n.fullName = join(n.parent.scope().fullName, n.name)
	l.charge(len(n.fullName)/64, len(n.fullName)*5/4)
	if l.symbols[n.fullName] != nil {
		l.reject(n, "%s is declared twice", n.fullName)
	} else {
		l.symbols[n.fullName] = n
	}
	members := n.members()
	n.byName = make(map[string]*node, len(members))
	for _, m := range members {
		if n.byName[m.name] != nil {
			l.reject(m, "%s.%s is declared twice", n.fullName, m.name)
		} else {
			n.byName[m.name] = m
		}
	}
	slices.SortStableFunc(members, compareNumbers)
	for i, m := range members {
		if i == 0 || members[i-1].number != m.number {
			n.byNumber = append(n.byNumber, m)
			n.hasRequired = n.hasRequired || m.label == protoreflect.Required
		} else if m.kind == fieldNode {
			l.reject(m, "the fields %s and %s of %s both have the number %d", members[i-1].name, m.name, n.fullName, m.number)
		}
	}
}

func (l *linker) linkType(n *node) {
	if n.typeName == "" || n.kind == extendNode && len(n.children) == 0 {
		return
	}
	if n.parent.kind == extendNode {
		l.chargeUse(n.parent.target) // a descriptor names it in each field
		l.extensions[extensionKey{n.parent.target.fullName, n.number}] = n
	}
	if kind := scalarKind(n.typeName); kind != 0 && n.kind == fieldNode && n.target == nil {
		n.valueKind = kind
		return
	}
	for _, files := range []func() []*File{func() []*File { return l.visible }, func() []*File { return l.scope }, l.others} {
		if n.target == nil && files != nil {
			n.target = l.resolve(files(), n.scope(), n.typeName, false)
		}
	}
	switch {
	case n.target == nil && l.lenient && n.scope().isEntry: // Confluent's registry does not resolve the values of a map
		n.valueKind = protoreflect.BytesKind
		return
	case n.target == nil:
		l.unknownType(n)
		return
	case n.target.kind == enumNode:
		n.valueKind = protoreflect.EnumKind
	case n.target.isEntry && n.target.inline && n.target.owner != n:
		l.reject(n, "%s is the entry of a map field, and cannot be used as a type", n.target.fullName)
		fallthrough
	case !n.isGroup():
		n.valueKind = protoreflect.MessageKind
	}
	l.users[n.target]++
	l.chargeUse(n.target)
}

// chargeUse pays for the full name of a type in the normalized text or the descriptor.
func (l *linker) chargeUse(target *node) { l.charge(len(target.fullName)/16, 2*len(target.fullName)) }

func (l *linker) unknownType(n *node) {
	field, hint := "", ""
	if n.kind == fieldNode {
		field = "field " + join(n.scope().fullName, n.name) + ": "
	}
	if len(l.missing) > 0 {
		hint = fmt.Sprintf("; these imports were not found: %.1000s", escape(strings.Join(l.missing, ", "), false))
		if l.origin == "" {
			hint += "; an import needs a reference with its name"
		}
	}
	l.failAt(n.position, "%sunknown type %.300q%s", field, strings.TrimPrefix(n.typeName, "."), hint)
}

// resolve returns the type or the extension with a name, or nil. It searches from the innermost scope outwards.
func (l *linker) resolve(files []*File, from *node, name string, extension bool) *node {
	scope := from.fullName
	if name[0] == '.' {
		scope, name = "", name[1:]
	}
	for l.charge((1+len(files)/4)*(1+(len(scope)+len(name))/64), 0) {
		l.candidate = append(append(append(l.candidate[:0], scope...), '.'), name...)
		full := l.candidate
		if scope == "" {
			full = full[1:]
		}
		for _, f := range files {
			if n := f.symbols[string(full)]; n != nil && (n.kind == fieldNode) == extension {
				return n
			}
		}
		if scope == "" {
			break
		}
		scope = scope[:max(0, strings.LastIndexByte(scope, '.'))]
	}
	return nil
}

// extension returns the field that f or an import adds to a message, or nil.
func (f *File) extension(message string, number int32) *node {
	for _, file := range f.scope {
		if n := file.extensions[extensionKey{message, number}]; n != nil {
			return n
		}
	}
	return nil
}

// adopt makes f the owner of its message, if that is a written-out map entry or a descriptor's group.
func (l *linker) adopt(f *node) {
	m := f.target
	if f.kind != fieldNode || !f.isMessage() || l.users[m] != 1 && !f.isGroup() || m.owner != nil || m.parent != f.scope() {
		return
	}
	key, value := m.numbered(1), m.numbered(2)
	isPlain := func(n *node) bool { return n != nil && n.parent == m && !n.isRepeated() }
	m.isEntry = m.setting("map_entry", "") == "true" && f.isRepeated() && !f.isGroup() && f.parent.kind == messageNode &&
		len(m.children) == 2 && isPlain(key) && isPlain(value) && isMapKey(key.typeName)
	if m.isEntry || f.isGroup() {
		m.owner, m.inline = f, l.text == ""
	}
}
