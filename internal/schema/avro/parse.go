package avro

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/schema/jsontree"
)

// A parser parses one text.
type parser struct {
	budget   *schema.Budget
	lenient  bool
	imported func(fullName) *node // returns a type of the references, or nil

	named   map[fullName]*node
	forward []*node        // the types that were used before their definition
	checks  []func() error // they need all types to be defined
	size    int            // of the nodes
	inField string         // the innermost field that is being parsed, for the errors of checks
}

func (p *parser) text(text string) (*node, error) {
	p.budget.Spend(len(text) / 16)
	p.budget.Take(len(text))
	tree, err := jsontree.ParseWithComments(text, p.budget)
	if err != nil {
		return nil, err
	}
	root, err := p.parse(tree, "")
	p.budget.Free(tree.Size())
	return root, cmp.Or(p.budget.Err(), err)
}

// keep charges the memory of a part of the result.
func (p *parser) keep(size int) {
	p.size += size
	p.budget.Take(size)
}

// propsOf returns the members of an object except the named ones, or nil if it has no others.
func (p *parser) propsOf(v *jsontree.Value, except ...string) *jsontree.Value {
	for name := range v.Members() {
		if !slices.Contains(except, name) {
			props := v.Without(except...)
			p.keep(props.Size())
			return props
		}
	}
	return nil
}

// find returns a named type, or nil.
func (p *parser) find(name fullName) *node {
	p.budget.Spend(name.steps())
	return cmp.Or(p.named[name], p.imported(name))
}

func (p *parser) parse(v *jsontree.Value, space string) (*node, error) {
	if !p.budget.Spend(4) {
		return nil, p.budget.Err()
	}
	switch v.Kind() {
	case jsontree.String:
		if k, ok := primitive(v.Str()); ok {
			return &primitives[k], nil
		}
		return p.use(v.Str(), space), nil
	case jsontree.Array:
		return p.union(v, space)
	case jsontree.Object:
		return p.object(v, space)
	}
	return nil, fmt.Errorf("a type must be a name, an object or an array, but it is %v", v.Kind())
}

// use returns a named type, which may be defined later. A short name that the namespace lacks may be in the null namespace.
func (p *parser) use(name, space string) *node {
	full := qualify(name, space)
	p.keep(full.printedExtra())
	n := cmp.Or(p.find(full), p.find(qualify(name, "")))
	if n == nil {
		p.keep(nodeSize + nameSize)
		n = &node{kind: undefined, fullName: full}
		p.named[full], p.forward = n, append(p.forward, n)
	}
	return n
}

func (p *parser) union(v *jsontree.Value, space string) (*node, error) {
	p.keep(nodeSize + 16*v.Len())
	n := &node{kind: union}
	inField := p.inField
	for _, item := range v.Items() {
		branch, err := p.parse(item, space)
		if err != nil {
			return nil, err
		}
		n.types = append(n.types, branch)
	}
	p.checks = append(p.checks, func() error {
		err := checkBranches(n)
		if err != nil && inField != "" {
			return fmt.Errorf("field %.100q: %w", inField, err)
		}
		return err
	})
	return n, nil
}

func checkBranches(n *node) error {
	seen := map[fullName]bool{}
	for _, branch := range n.types {
		if branch.kind == union {
			return errors.New("a union must not contain a union")
		}
		name := cmp.Or(branch.fullName, fullName{name: branch.kind.String()})
		if seen[name] {
			return fmt.Errorf("a union contains %.200s twice", branch.label())
		}
		seen[name] = true
	}
	return nil
}

var reserved = []string{"doc", "fields", "items", "name", "namespace", "size", "symbols", "values", "type", "aliases"}

func (p *parser) object(v *jsontree.Value, space string) (*node, error) {
	if v.Get("type").Kind() != jsontree.String {
		return nil, fmt.Errorf(`the attribute "type" must be a string, but it is %v in %.100s`, v.Get("type").Kind(), v)
	}
	p.keep(nodeSize)
	name, n := v.Get("type").Str(), &node{props: p.propsOf(v, reserved...)}
	attribute := "items"
	switch name {
	case "record", "error", "enum", "fixed":
		return p.define(v, space, n.props)
	case "array":
		n.kind = array
	case "map":
		n.kind, attribute = dictionary, "values"
	default:
		k, ok := primitive(name)
		if !ok {
			return p.use(name, space), nil
		}
		n.kind = k
		return n, nil
	}
	element, err := p.parse(v.Get(attribute), space)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", attribute, err)
	}
	n.types = []*node{element}
	return n, nil
}

// define parses the definition of a named type. A second definition must equal the first, and stands for it.
func (p *parser) define(v *jsontree.Value, space string, props *jsontree.Value) (*node, error) {
	if own := v.Get("namespace"); own.Kind() == jsontree.String {
		space = own.Str()
	}
	full := qualify(v.Get("name").Str(), space)
	if err := p.checkFullName(full); err != nil {
		return nil, fmt.Errorf("%s: %w", v.Get("type").Str(), err)
	}
	first, n := p.find(full), new(node)
	if first == nil {
		first, p.named[full] = n, n
	} else if first.kind == undefined {
		n = first
	}
	*n = node{kind: record, fullName: full, doc: docOf(v), props: props}
	p.keep(nodeSize + n.doc.Size() + nameSize*(1+v.Get("aliases").Len()+v.Get("symbols").Len()))
	aliases, err := stringsOf(v, "aliases")
	for _, alias := range unique(aliases) {
		name := qualify(alias, full.space)
		p.keep(name.printedExtra())
		n.aliases = append(n.aliases, name)
	}
	if err == nil {
		err = p.fill(n, v)
	}
	if err != nil {
		return nil, fmt.Errorf("%s %.200s: %w", v.Get("type").Str(), full, err)
	}
	if n != first {
		p.checks = append(p.checks, func() error {
			text := shallowText(first)
			if shallowText(n) != text {
				return fmt.Errorf("the type %.200s has two different definitions", full)
			}
			p.budget.Spend(len(text) / 8)
			return nil
		})
	}
	return first, nil
}

func (p *parser) fill(n *node, v *jsontree.Value) error {
	switch v.Get("type").Str() {
	case "enum":
		n.kind, n.props = enum, n.props.Without("default")
		return p.symbols(n, v)
	case "fixed":
		size, ok := v.Get("size").Int(32)
		if !ok || size < 0 {
			return errors.New(`"size" must be an integer that is not negative`)
		}
		n.kind, n.size = fixed, int(size)
		return nil
	}
	n.isError, n.position = v.Get("type").Str() == "error", map[string]int{}
	if v.Get("fields").Kind() != jsontree.Array {
		return errors.New(`"fields" must be an array`)
	}
	for i, item := range v.Get("fields").Items() {
		f, err := p.field(n, item)
		if _, repeated := n.position[item.Get("name").Str()]; repeated {
			err = errors.New("the name is used twice")
		}
		if err != nil {
			return fmt.Errorf("field %.100q: %w", item.Get("name").Str(), err)
		}
		n.fields, n.position[f.name] = append(n.fields, f), i
	}
	return nil
}

func (p *parser) symbols(n *node, v *jsontree.Value) (err error) {
	if n.symbols, err = stringsOf(v, "symbols"); err != nil || v.Get("symbols") == nil {
		return errors.New(`"symbols" must be an array of strings`)
	}
	n.position = map[string]int{}
	for i, symbol := range n.symbols {
		if err := p.checkName(symbol); err != nil {
			return err
		}
		if _, repeated := n.position[symbol]; repeated {
			return fmt.Errorf("the symbol %.100q is used twice", symbol)
		}
		n.position[symbol] = i
	}
	if initial := v.Get("default"); initial.Kind() == jsontree.String {
		if _, known := n.position[initial.Str()]; !known && !p.lenient {
			return fmt.Errorf("the default %.100s is not one of the symbols", initial)
		}
		n.fallback = initial
	}
	return nil
}

func (p *parser) field(owner *node, v *jsontree.Value) (f *field, err error) {
	f = &field{name: v.Get("name").Str(), doc: docOf(v), initial: v.Get("default"), props: p.propsOf(v, "default", "doc", "name", "order", "type", "aliases")}
	p.keep(fieldSize + f.doc.Size() + f.initial.Size() + nameSize*v.Get("aliases").Len())
	if err := p.checkName(f.name); err != nil {
		return nil, err
	}
	outer := p.inField
	p.inField = f.name
	if f.typ, err = p.parse(v.Get("type"), owner.space); err != nil {
		return nil, err
	}
	p.inField = outer
	if f.aliases, err = stringsOf(v, "aliases"); err != nil {
		return nil, err
	}
	f.aliases, f.order = unique(f.aliases), strings.ToLower(v.Get("order").Str())
	if v.Get("order") != nil && !slices.Contains([]string{"ascending", "descending", "ignore"}, f.order) {
		return nil, errors.New(`"order" must be ascending, descending or ignore`)
	}
	if f.initial != nil && !p.lenient {
		p.checks = append(p.checks, func() error {
			if !p.isDefault(f.typ, f.initial) {
				return fmt.Errorf("record %.200s: field %.100q: the default %.100s is not a value of the type %.200s", owner.fullName, f.name, f.initial, f.typ)
			}
			return nil
		})
	}
	return f, nil
}

// isDefault reports whether v may be the default value of a type.
func (p *parser) isDefault(n *node, v *jsontree.Value) bool {
	if !p.budget.Spend((len(v.Str())+len(v.Digits()))/16) || !p.budget.Enter() {
		return false
	}
	defer p.budget.Leave()
	switch n.kind {
	case null:
		return v.Kind() == jsontree.Null
	case boolean:
		return v.Kind() == jsontree.Bool
	case integer, long:
		_, ok := v.Int(n.bits())
		return ok
	case float, double:
		_, ok := floatOf(v)
		return ok
	case array:
		return v.Kind() == jsontree.Array && !slices.ContainsFunc(v.Items(), func(item *jsontree.Value) bool { return !p.isDefault(n.types[0], item) })
	case dictionary:
		for _, member := range v.Members() {
			if !p.isDefault(n.types[0], member) {
				return false
			}
		}
		return v.Kind() == jsontree.Object
	case union:
		return slices.ContainsFunc(n.types, func(branch *node) bool { return p.isDefault(branch, v) })
	case record:
		return v.Kind() == jsontree.Object && !slices.ContainsFunc(n.fields, func(f *field) bool {
			return !p.budget.Spend(len(f.name)/256) || !p.isDefault(f.typ, f.valueIn(v))
		})
	}
	return v.Kind() == jsontree.String
}

// bits returns the size of an int or a long.
func (n *node) bits() int {
	if n.kind == integer {
		return 32
	}
	return 64
}

// valueIn returns the field's member of an object, or else its default, or nil.
func (f *field) valueIn(object *jsontree.Value) *jsontree.Value {
	if v := object.Get(f.name); v != nil {
		return v
	}
	return f.initial
}

func (p *parser) checkFullName(n fullName) error {
	if _, taken := primitive(n.name); taken && n.space == "" {
		return fmt.Errorf("the name %q belongs to a primitive type", n)
	}
	err := p.checkName(n.name)
	for part := range strings.SplitSeq(n.space, ".") {
		if err == nil && n.space != "" && !p.lenient && p.checkName(part) != nil {
			err = fmt.Errorf("the namespace %.200q must consist of names with dots between them; a name has only letters, digits and _", n.space)
		}
	}
	return err
}

func (p *parser) checkName(name string) error {
	if name == "" {
		return errors.New("a name is missing or empty")
	}
	for i, r := range name {
		if r != '_' && !unicode.IsLetter(r) && (i == 0 || !unicode.IsDigit(r)) && !p.lenient {
			return fmt.Errorf("the name %.100q must have only letters, digits and _, and must not start with a digit", name)
		}
	}
	return nil
}

func docOf(v *jsontree.Value) *jsontree.Value {
	if doc := v.Get("doc"); doc.Kind() == jsontree.String {
		return doc
	}
	return nil
}

// stringsOf returns an optional attribute that is an array of strings.
func stringsOf(v *jsontree.Value, attribute string) (list []string, _ error) {
	items := v.Get(attribute)
	for _, item := range items.Items() {
		if item.Kind() == jsontree.String {
			list = append(list, item.Str())
		}
	}
	if items != nil && (items.Kind() != jsontree.Array || len(list) != items.Len()) {
		return nil, fmt.Errorf("%q must be an array of strings", attribute)
	}
	return list, nil
}

// unique removes repetitions, and keeps the order.
func unique(list []string) []string {
	seen := map[string]bool{}
	return slices.DeleteFunc(list, func(s string) bool {
		repeated := seen[s]
		seen[s] = true
		return repeated
	})
}
