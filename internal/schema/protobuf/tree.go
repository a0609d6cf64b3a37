package protobuf

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"strings"
	"sync"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/gregor-kafka/gregor/internal/schema"
)

// A File is a .proto file. Once it is linked, it is immutable and safe for concurrent use.
type File struct {
	origin string // names the file in errors; empty for the schema itself
	text   string // empty for a descriptor
	syntax string // "proto2", "proto3", "editions", or "" if it is not stated
	root   *node  // its full name is the package
	size   int    // the bytes that were charged

	keepsOrder      bool // see orderComment
	hasPlaceholders bool // a map entry or a group has taken the index of one
	fixesIndexes    bool // a map entry or a group has an index before that of a declared message; see messagesAt
	needsRepair     bool // an option has a spelling that Wire cannot read

	linking, linked bool
	imported        map[string]*File // by path, without the missing ones
	scope           []*File          // the file, and its direct and indirect imports
	symbols         map[string]*node // messages, enums and extensions, by full name
	extensions      map[extensionKey]*node

	builtIn   protoreflect.FileDescriptor // of a file in google/protobuf/
	reflected struct {
		sync.Once
		descriptors map[*node]protoreflect.Descriptor
		err         error
	}
}

type extensionKey struct {
	message string
	number  int32
}

type nodeKind uint8

const (
	fileNode nodeKind = iota
	importNode
	messageNode
	fieldNode
	oneofNode
	enumNode
	constantNode
	extendNode
	reservedNode
	extensionsNode
	rangeNode        // in a reservedNode or an extensionsNode
	reservedNameNode // in a reservedNode
	serviceNode
	methodNode
	argumentNode // the request or the response of a method
)

// A node is a declaration, as it was written.
type node struct {
	kind         nodeKind
	label        protoreflect.Cardinality // of a field; 0 if it has none
	valueKind    protoreflect.Kind        // of a field
	public, weak bool                     // of an import
	stream       bool                     // of an argument
	depth        uint8                    // the number of messages that are or enclose the node

	position     int32 // in the text
	number, last int32 // only a range has last
	name         string
	typeName     string // of a field, an argument or an extend block
	target       *node  // what typeName refers to; nil for a scalar type

	parent   *node
	children []*node
	options  []*option
	*symbol  // only for a file, a message, an enum or an extension
}

// A symbol is a declaration that others can refer to.
type symbol struct {
	file     *File
	fullName string

	byNumber []*node            // the fields or constants, sorted, with the first one for each number
	byName   map[string]*node   // the fields or constants
	messages [countings][]*node // the nested ones, by index

	hasRequired bool // one of the fields is required

	owner    *node // the field whose map entry or group this message is
	isEntry  bool  // the owner is a map
	inline   bool  // the owner declares the message, with the keyword map or group
	hasIndex bool  // the message counts in message indexes

	isPlaceholder bool // the message is empty, unused, and named like a placeholder; its map field may be gone
}

// Bytes that are charged, including the slices and maps that hold the value.
const (
	fileBytes   = 1024
	nodeBytes   = 224
	symbolBytes = 448
	optionBytes = 128

	optionLevelBytes = 16 // the indentation of a value in the canonical text, for each level of nesting
)

// all returns a new slice of the children of one kind.
func (n *node) all(kind nodeKind) (found []*node) {
	for _, child := range n.children {
		if child.kind == kind {
			found = append(found, child)
		}
	}
	return found
}

// within returns the children of all children of one kind.
func (n *node) within(kind nodeKind) (found []*node) {
	for _, child := range n.all(kind) {
		found = append(found, child.children...)
	}
	return found
}

// members returns the fields of a message, including those in oneofs, or the constants of an enum.
func (n *node) members() (found []*node) {
	for _, child := range n.children {
		switch child.kind {
		case fieldNode, constantNode:
			found = append(found, child)
		case oneofNode:
			found = append(found, child.children...)
		}
	}
	return found
}

// nodes yields each node before its children.
func (f *File) nodes() iter.Seq[*node] { return func(yield func(*node) bool) { f.root.walk(yield) } }

func (n *node) walk(yield func(*node) bool) bool {
	return yield(n) && !slices.ContainsFunc(n.children, func(child *node) bool { return !child.walk(yield) })
}

// scope returns the nearest message or file that is or encloses n.
func (n *node) scope() *node {
	for n.kind != messageNode && n.kind != fileNode {
		n = n.parent
	}
	return n
}

func compareNumbers(a, b *node) int { return cmp.Compare(a.number, b.number) }

// find returns the field or constant with a number and its position in byNumber, or nil.
func (s *symbol) find(number int32) (*node, int) {
	i, ok := slices.BinarySearchFunc(s.byNumber, number, func(n *node, number int32) int { return cmp.Compare(n.number, number) })
	if !ok {
		return nil, 0
	}
	return s.byNumber[i], i
}

func (s *symbol) numbered(number int32) *node {
	n, _ := s.find(number)
	return n
}

func join(scope, name string) string {
	if scope == "" {
		return name
	}
	return scope + "." + name
}

// A builder adds nodes to a file and charges them. It keeps its first error.
type builder struct {
	*File
	budget *schema.Budget
	err    error
}

func newBuilder(origin, text string, budget *schema.Budget) *builder {
	b := &builder{File: &File{origin: origin, text: text}, budget: budget}
	b.root = &node{symbol: &symbol{file: b.File}}
	b.charge(len(text)/16, fileBytes+len(text))
	return b
}

// charge reports whether the work may continue.
func (b *builder) charge(steps, bytes int) bool {
	b.size += bytes
	available := b.budget.Spend(steps) && (bytes == 0 || b.budget.Take(bytes))
	if !available && b.err == nil {
		b.err = b.budget.Err()
	}
	return b.err == nil
}

func (b *builder) failAt(position int32, format string, args ...any) {
	if b.err != nil {
		return
	}
	before := b.text[:position]
	place := fmt.Sprintf("%d:%d", 1+strings.Count(before, "\n"), len(before)-strings.LastIndexByte(before, '\n'))
	switch {
	case b.text == "":
		place = cmp.Or(b.origin, "descriptor")
	case b.origin == "":
		place = "line " + place
	default:
		place = b.origin + ":" + place
	}
	b.err = fmt.Errorf("%s: %w", place, fmt.Errorf(format, args...))
}

// add makes n the last child of parent.
func (b *builder) add(parent, n *node) *node {
	n.parent, n.depth, parent.children = parent, parent.depth, append(parent.children, n)
	b.charge(10, nodeBytes+4*int(n.depth)) // including the indentation in the canonical text
	if n.kind == messageNode || n.kind == enumNode || parent.kind == extendNode {
		b.charge(10, symbolBytes)
		n.symbol = &symbol{file: b.File, hasIndex: true}
	}
	if n.kind == messageNode {
		n.depth++
	}
	if n.depth > messageNestingMax {
		b.failAt(n.position, "%w: the message %s has more than %d levels of nesting", schema.ErrLimit, n.name, messageNestingMax)
	}
	return n
}
