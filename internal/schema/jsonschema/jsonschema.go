// Package jsonschema implements JSON Schema, from draft 4 to 2020-12, for the registry. A schema without $schema is read as
// draft 7 with the keywords of the later drafts. Compatibility follows Confluent's registry.
//
// Each referenced document is compiled by itself, and each list of documents is linked once, so that schemas share both.
package jsonschema

import (
	"cmp"
	"fmt"
	"math"
	"strconv"

	"github.com/gregor-kafka/gregor/internal/schema"
)

// A Schema is a compiled JSON Schema. It implements schema.Compiled.
type Schema struct {
	root    node
	imports *index
}

// Compile parses a schema and the schemas that it refers to.
func Compile(source schema.Source) (*Schema, error) {
	c := newCompiler(schema.NewBudget(source.Account, schema.CompileStepsMax), source.Lenient)
	root, err := c.document("", source.Text, undeclared)
	if err != nil {
		return nil, err
	}
	if len(source.Imports) > 0 {
		if c.imports, err = compileImports(source.Imports, root.draft, c.budget); err != nil {
			return nil, err
		}
		c.postpone(c.imports.unresolved...)
		root.adopt(c.imports.located[root.Get("$schema").Str()])
	}
	if err := c.link(); err != nil {
		return nil, err
	}
	if len(c.unresolved) > 0 {
		return nil, fmt.Errorf("the $ref %.200q is not in the schema or its references; a file or URL is never loaded, so add a reference with that name", c.unresolved[0].Str())
	}
	return &Schema{root, c.imports}, nil
}

// compileImports returns the names of the documents, and the targets of the references between them.
func compileImports(imports []schema.Import, d draft, budget *schema.Budget) (*index, error) {
	keys, all := make([]schema.Digest, len(imports)), []string{"JSON imports"}
	for i, imported := range imports {
		if !budget.Spend(len(imported.Text) / bytesPerStep) {
			return nil, budget.Err()
		}
		keys[i] = documentKey(imported, d)
		all = append(all, string(keys[i][:]))
	}
	return schema.Shared(budget.Account, schema.DigestOf(all...), func() (*index, error) {
		c := newCompiler(budget, true)
		for i, imported := range imports {
			root, err := sharedDocument(keys[i], imported, d, budget)
			if err != nil {
				return nil, fmt.Errorf("reference %.200q: %w", imported.Name, err)
			}
			for name, n := range root.document.located {
				c.locate(name, n)
			}
			c.postpone(root.document.unresolved...)
		}
		return c.index, c.link()
	})
}

func documentKey(i schema.Import, d draft) schema.Digest {
	return schema.DigestOf("JSON document", strconv.Itoa(int(d)), i.Name, i.Text)
}

// sharedDocument compiles a referenced document. Without $schema, it has the draft d.
func sharedDocument(key schema.Digest, i schema.Import, d draft, budget *schema.Budget) (node, error) {
	return schema.Shared(budget.Account, key, func() (node, error) {
		c := newCompiler(budget, true)
		c.alone = true
		root, err := c.document(i.Name, i.Text, d)
		if err != nil {
			return node{}, err
		}
		return root, c.link()
	})
}

// target returns the subschema that a keyword such as $ref names. It is missing if n lacks the keyword.
func (s *Schema) target(n node, keyword string) node {
	ref := n.keyword(keyword)
	if ref == nil {
		return node{}
	}
	return cmp.Or(n.document.targets[ref], s.imports.targets[ref], s.root.document.targets[ref])
}

// allowed returns the values of the keyword enum or const.
func (s *Schema) allowed(n node, keyword string) *valueSet {
	v := n.Get(keyword)
	return cmp.Or(n.document.values[v], s.imports.values[v], s.root.document.values[v])
}

// Canonical implements schema.Compiled.
func (s *Schema) Canonical(normalize bool) string {
	if normalize {
		return s.root.Sorted().String()
	}
	return s.root.String()
}

// Meanings implements schema.Compiled.
func (s *Schema) Meanings(normalize bool) []schema.Digest {
	return []schema.Digest{digestOf(s.root.Value, normalize, schema.NewBudget(nil, math.MaxInt))}
}

// RecordName implements schema.Compiled.
func (s *Schema) RecordName([]int) string { return s.root.Get("title").Str() }
