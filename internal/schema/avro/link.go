package avro

import (
	"cmp"
	"fmt"

	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/schema/jsontree"
)

// A Kind is a type of the specification.
type Kind = kind

// The kinds of a Type.
const (
	Null    = null
	Boolean = boolean
	Int     = integer
	Long    = long
	Float   = float
	Double  = double
	Bytes   = bytes
	String  = text
	Fixed   = fixed
	Enum    = enum
	Record  = record
	Array   = array
	Map     = dictionary
	Union   = union
)

// A Type is what a decoder needs to know of a schema. The uses of a named type share one Type, so a recursive schema is a
// cyclic graph.
type Type struct {
	Kind Kind
	Name string // the full name of a record, enum or fixed
	Size int    // of a fixed

	// Logical is a name that TimeType knows, "decimal", "big-decimal", "uuid" or ConnectDecimal, if it is valid for the type.
	Logical string
	Scale   int64 // of a decimal

	Names []string // a record's field names, or an enum's symbols
	Types []*Type  // a record's field types, a union's branches, or the one element type of an array or map

	node *node
}

// Definition returns a self-contained schema. It is equal for types that are decoded alike.
func (t *Type) Definition() string { return textOf(t.node, true, noneKnown) }

// Link returns the type of a text. It takes each type that the text does not define from the others, which may be in any
// order and may refer to each other. An error starts with the origin of the text that has the fault.
func (t *Text) Link(others []*Text) (*Type, error) {
	l := &linker{root: t, others: others, users: map[*node]*Text{}, types: map[*node]*Type{}}
	l.parser = &parser{
		budget:   schema.NewBudget(nil, schema.CompileStepsMax),
		lenient:  true, // names do not affect decoding, and libraries differ in which they allow
		imported: l.declare,
		named:    map[fullName]*node{},
	}
	root, err := l.parse(t, t.tree)
	if err != nil {
		return nil, err
	}
	linked, err := l.typeOf(root)
	if err != nil {
		return nil, err
	}
	for i, check := range l.parser.checks {
		if err := cmp.Or(check(), l.parser.budget.Err()); err != nil {
			return nil, l.checked[i].invalid(err)
		}
	}
	return linked, nil
}

// A linker parses the definitions that one text needs. It parses no other, so that a fault in them does not matter.
type linker struct {
	parser *parser
	root   *Text
	others []*Text

	current *Text           // the text that is being parsed
	users   map[*node]*Text // the text that has last used each type
	checked []*Text         // the text of each of the parser's checks
	types   map[*node]*Type
}

// declare returns the node for a name that one of the texts defines, or nil.
func (l *linker) declare(name fullName) *node {
	p := l.parser
	if p.named[name] == nil && l.defines(name) {
		p.named[name] = &node{kind: undefined, fullName: name}
	}
	n := p.named[name]
	if n != nil {
		l.users[n] = l.current
	}
	return n
}

func (l *linker) defines(name fullName) bool {
	for _, t := range l.others {
		if t.defines[name] != nil {
			return true
		}
	}
	return l.root.defines[name] != nil
}

// parse parses a part of a text.
func (l *linker) parse(t *Text, part *jsontree.Value) (*node, error) {
	p := l.parser
	l.current = t
	n, err := p.parse(part, "")
	if err != nil {
		return nil, t.invalid(err)
	}
	for _, unknown := range p.forward {
		l.users[unknown] = t
	}
	p.forward = nil
	for len(l.checked) < len(p.checks) {
		l.checked = append(l.checked, t)
	}
	return n, nil
}

// define parses the definition of a type that has only been used so far.
func (l *linker) define(n *node) error {
	user := l.users[n]
	owner, err := l.owner(n.fullName, user)
	if err != nil {
		return fmt.Errorf("%s: %w", user.origin, err)
	}
	_, err = l.parse(owner, owner.defines[n.fullName])
	return err
}

// owner returns the text whose definition of a name applies in user. A folder often has several versions of a schema, so
// a text's own definition comes first.
func (l *linker) owner(name fullName, user *Text) (owner *Text, _ error) {
	if user.defines[name] != nil {
		return user, nil
	}
	for _, t := range l.others {
		switch {
		case t.defines[name] == nil:
		case owner == nil:
			owner = t
		case owner.defines[name].Identity() != t.defines[name].Identity():
			return nil, fmt.Errorf("the type %.200q is ambiguous: %s and %s define it differently", name, owner.origin, t.origin)
		}
	}
	if owner == nil {
		return nil, fmt.Errorf("unknown type %.200q", name)
	}
	return owner, nil
}

// typeOf converts a node, after it has defined the types that it lacks.
func (l *linker) typeOf(n *node) (*Type, error) {
	if t := l.types[n]; t != nil {
		return t, nil
	}
	budget := l.parser.budget
	if !budget.Enter() { // names can chain types to any depth
		return nil, l.root.invalid(budget.Err())
	}
	defer budget.Leave()
	if n.kind == undefined {
		if err := l.define(n); err != nil {
			return nil, err
		}
	}
	t := &Type{
		Kind:    n.kind,
		Name:    n.fullName.String(),
		Size:    n.size,
		Logical: n.props.Get(meaningKey).Str(),
		Scale:   integerOf(n.props.Get(meaningScaleKey)),
		Names:   n.symbols,
		node:    n,
	}
	l.types[n] = t
	children := n.types
	for _, f := range n.fields {
		t.Names = append(t.Names, f.name)
		children = append(children, f.typ)
	}
	for _, child := range children {
		converted, err := l.typeOf(child)
		if err != nil {
			return nil, err
		}
		t.Types = append(t.Types, converted)
	}
	return t, nil
}
