package avro

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"

	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/schema/jsontree"
)

// Compile parses a schema and the schemas that it refers to.
func Compile(source schema.Source) (*Schema, error) {
	p := &parser{named: map[fullName]*node{}, lenient: true, importing: true}
	for _, i := range source.Imports {
		if _, err := p.document(i.Text); err != nil {
			return nil, fmt.Errorf("reference %.200q: %w", i.Name, err)
		}
	}
	p.lenient, p.importing = source.Lenient, false
	root, err := p.document(source.Text)
	if err != nil {
		return nil, err
	}
	return &Schema{root}, nil
}

type parser struct {
	named     map[fullName]*node
	lenient   bool
	importing bool

	checks []func() error // of the current document; they need all its types to be defined
	budget *schema.Budget
}

func (p *parser) document(text string) (*node, error) {
	tree, err := jsontree.ParseWithComments(text)
	if err != nil {
		return nil, err
	}
	p.checks, p.budget = nil, schema.NewBudget(nil, schema.StepsMax)
	root, err := p.parse(tree, "")
	if err != nil {
		return nil, err
	}
	for _, name := range slices.SortedFunc(maps.Keys(p.named), compareNames) {
		if p.named[name].kind == undefined {
			return nil, fmt.Errorf("unknown type %.200q; define it, or add a reference to the subject that does", name)
		}
	}
	for _, check := range p.checks {
		err := check()
		if err = errors.Join(err, p.budget.Err()); err != nil {
			return nil, err
		}
	}
	return root, nil
}

func compareNames(a, b fullName) int { return strings.Compare(a.String(), b.String()) }

func (p *parser) parse(v *jsontree.Value, space string) (*node, error) {
	switch v.Kind() {
	case jsontree.String:
		if k, ok := primitive(v.Str()); ok {
			return &node{kind: k}, nil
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
	if n := p.named[qualify(name, "")]; p.named[full] == nil && n != nil {
		return n
	}
	if p.named[full] == nil {
		p.named[full] = &node{kind: undefined, fullName: full}
	}
	return p.named[full]
}

func (p *parser) union(v *jsontree.Value, space string) (*node, error) {
	n := &node{kind: union}
	for _, item := range v.Items() {
		branch, err := p.parse(item, space)
		if err != nil {
			return nil, err
		}
		n.types = append(n.types, branch)
	}
	p.checks = append(p.checks, func() error {
		seen := map[string]bool{}
		for _, branch := range n.types {
			if branch.kind == union {
				return errors.New("a union must not contain a union")
			}
			if seen[branch.label()] {
				return fmt.Errorf("a union contains %.200s twice", branch.label())
			}
			seen[branch.label()] = true
		}
		return nil
	})
	return n, nil
}

var reserved = []string{"doc", "fields", "items", "name", "namespace", "size", "symbols", "values", "type", "aliases"}

func (p *parser) object(v *jsontree.Value, space string) (*node, error) {
	if v.Get("type").Kind() != jsontree.String {
		return nil, fmt.Errorf(`the attribute "type" must be a string, but it is %v in %.100s`, v.Get("type").Kind(), v)
	}
	name, n := v.Get("type").Str(), &node{props: v.Without(reserved...)}
	attribute := "items"
	switch name {
	case "record", "error", "enum", "fixed":
		return p.define(v, space)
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
func (p *parser) define(v *jsontree.Value, space string) (*node, error) {
	if own := v.Get("namespace"); own.Kind() == jsontree.String {
		space = own.Str()
	}
	full := qualify(v.Get("name").Str(), space)
	if err := p.checkFullName(full); err != nil {
		return nil, fmt.Errorf("%s: %w", v.Get("type").Str(), err)
	}
	first, n := p.named[full], new(node)
	if first == nil {
		first, p.named[full] = n, n
	} else if first.kind == undefined {
		n = first
	}
	*n = node{kind: record, fullName: full, doc: docOf(v), props: v.Without(reserved...), imported: p.importing}
	aliases, err := stringsOf(v, "aliases")
	for _, alias := range unique(aliases) {
		n.aliases = append(n.aliases, qualify(alias, full.space))
	}
	if err == nil {
		err = p.fill(n, v)
	}
	if err != nil {
		return nil, fmt.Errorf("%s %.200s: %w", v.Get("type").Str(), full, err)
	}
	if n != first {
		p.checks = append(p.checks, func() error {
			if shallowText(n) != shallowText(first) {
				return fmt.Errorf("the type %.200s has two different definitions", full)
			}
			p.budget.Spend(len(first.fields) + len(first.symbols))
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
	f = &field{name: v.Get("name").Str(), doc: docOf(v), initial: v.Get("default"), props: v.Without("default", "doc", "name", "order", "type", "aliases")}
	if err := p.checkName(f.name); err != nil {
		return nil, err
	}
	if f.typ, err = p.parse(v.Get("type"), owner.space); err != nil {
		return nil, err
	}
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
	if !p.budget.Enter() {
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
		return v.Kind() == jsontree.Object && !slices.ContainsFunc(n.fields, func(f *field) bool { return !p.isDefault(f.typ, f.valueIn(v)) })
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
	if _, taken := primitive(n.String()); taken {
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
