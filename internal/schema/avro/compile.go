package avro

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/gregor-kafka/gregor/internal/schema"
)

// The memory of the parts of a schema, with their entries in lists and maps.
const nodeSize, fieldSize, nameSize = 256, 192, 96

// A document is the parsed text of a schema or a reference.
type document struct {
	key   schema.Digest // of a reference
	root  *node
	named map[fullName]*node // the types that it defines
}

// A compiler compiles one schema with its references.
type compiler struct {
	budget   *schema.Budget
	imported map[fullName]*document // by the types that they define
}

// Compile parses a schema and the schemas that it refers to.
func Compile(source schema.Source) (*Schema, error) {
	c := &compiler{schema.NewBudget(source.Account, schema.CompileStepsMax), map[fullName]*document{}}
	for _, i := range source.Imports {
		if err := c.addImport(i.Text); err != nil {
			return nil, fmt.Errorf("reference %.200q: %w", i.Name, err)
		}
	}
	d, err := c.document(source.Text, source.Lenient)
	if err != nil {
		return nil, err
	}
	s := &Schema{d.root, d.named}
	c.checkDepth(s.root, map[*node]bool{})
	c.budget.Free(nameSize * len(c.imported))
	return s, c.budget.Err()
}

// addImport adds the types of a reference. Schemas share them if their earlier references agree on all names that the text has.
func (c *compiler) addImport(text string) error {
	c.budget.Spend(len(text) / 32)
	account, textKey := c.budget.Account, schema.DigestOf("Avro", text)
	names, err := schema.Shared(account, textKey, func() ([]fullName, error) { return c.namesIn(text) })
	if err != nil {
		return err
	}
	var needs []*document
	keys := []string{string(textKey[:])}
	for _, name := range names {
		c.budget.Spend(name.steps() + len(needs)/64)
		if d := c.imported[name]; d != nil && !slices.Contains(needs, d) {
			needs, keys = append(needs, d), append(keys, string(d.key[:]))
		}
	}
	key := schema.DigestOf(keys...)
	d, err := schema.Shared(account, key, func() (*document, error) {
		for _, needed := range needs { // so that they stay as long as this one
			if _, err := schema.Shared(account, needed.key, func() (*document, error) { return needed, nil }); err != nil {
				return nil, err
			}
		}
		d, err := c.document(text, true)
		if err == nil {
			d.key = key
		}
		return d, err
	})
	if err != nil || !c.budget.Take(nameSize*len(d.named)) {
		return cmp.Or(err, c.budget.Err())
	}
	for name := range d.named {
		c.imported[name] = d
	}
	return nil
}

// namesIn returns the names of the types that a text defines or may use.
func (c *compiler) namesIn(text string) (names []fullName, err error) {
	seen := map[fullName]bool{}
	p := &parser{budget: c.budget, lenient: true, named: map[fullName]*node{}, imported: func(name fullName) *node {
		if !seen[name] && c.budget.Take(nameSize) {
			seen[name], names = true, append(names, name)
		}
		return nil
	}}
	_, err = p.text(text)
	c.budget.Free(p.size)
	return names, err
}

func (c *compiler) document(text string, lenient bool) (*document, error) {
	p := &parser{budget: c.budget, lenient: lenient, named: map[fullName]*node{}, imported: func(name fullName) *node {
		if d := c.imported[name]; d != nil {
			return d.named[name]
		}
		return nil
	}}
	root, err := p.text(text)
	if err != nil {
		return nil, err
	}
	for _, n := range p.forward {
		if n.kind == undefined {
			return nil, fmt.Errorf("unknown type %.200q; define it, or add a reference to the subject that does", n.fullName)
		}
	}
	for _, check := range p.checks {
		if err := check(); err != nil || c.budget.Err() != nil {
			return nil, cmp.Or(c.budget.Err(), err)
		}
	}
	return &document{root: root, named: p.named}, nil
}

// checkDepth visits the types as Resolved does, so that the budget limits its recursion. Names can chain types to any depth.
func (c *compiler) checkDepth(n *node, seen map[*node]bool) {
	if seen[n] || !c.budget.Enter() {
		return
	}
	defer c.budget.Leave()
	if n.kind == record {
		seen[n] = true
	}
	for _, f := range n.fields {
		c.checkDepth(f.typ, seen)
	}
	for _, t := range n.types {
		c.checkDepth(t, seen)
	}
}
