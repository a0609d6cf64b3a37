package schemas

import (
	"context"
	"fmt"

	"github.com/gregor-kafka/gregor/internal/registry/store"
	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/schema/formats"
)

// A Dependency is a schema that another one refers to, directly or indirectly.
type Dependency struct {
	schema.Reference // its subject includes the context
	Schema           *Schema
}

// QualifiedReferences returns the references of s. A subject that names no context gets the one of s.
func (s *Schema) QualifiedReferences() []schema.Reference {
	references := make([]schema.Reference, len(s.References))
	for i, r := range s.References {
		r.Subject = store.Qualify(store.ContextOf(s.Subject), r.Subject)
		references[i] = r
	}
	return references
}

// Dependencies fetches the references of s breadth first, each once.
func (c *Client) Dependencies(ctx context.Context, s *Schema) ([]Dependency, error) {
	var all []Dependency
	seen, size := map[schema.Reference]bool{}, len(s.Text)
	enqueue := func(of *Schema) {
		for _, r := range of.QualifiedReferences() {
			if !seen[r] {
				seen[r] = true
				all = append(all, Dependency{Reference: r})
			}
		}
	}
	enqueue(s)
	for i := 0; i < len(all); i++ {
		if len(all) > schema.ReferencesMax {
			return nil, fmt.Errorf("the schema has more than %d references", schema.ReferencesMax)
		}
		r := all[i].Reference
		found, err := c.Version(ctx, r.Subject, r.Version)
		if err != nil {
			return nil, fmt.Errorf("reference to version %d of subject %.200q: %w", r.Version, r.Subject, err)
		}
		if size += len(found.Text); size > schema.TotalTextMax {
			return nil, fmt.Errorf("the schema and its references are larger than %d bytes", schema.TotalTextMax)
		}
		all[i].Schema = found
		enqueue(found)
	}
	return all, nil
}

// Compile fetches the references of s and parses it. It accepts what older registries have stored.
func (c *Client) Compile(ctx context.Context, s *Schema) (schema.Compiled, error) {
	dependencies, err := c.Dependencies(ctx, s)
	if err != nil {
		return nil, err
	}
	pending := map[schema.Reference]*Schema{}
	for _, d := range dependencies {
		pending[d.Reference] = d.Schema
	}
	source := schema.Source{Text: s.Text, Lenient: true}
	var addImports func(of *Schema)
	addImports = func(of *Schema) {
		for _, r := range of.QualifiedReferences() {
			if imported := pending[r]; imported != nil {
				delete(pending, r)
				addImports(imported)
				source.Imports = append(source.Imports, schema.Import{Name: r.Name, Text: imported.Text})
			}
		}
	}
	addImports(s)
	return formats.Compile(s.Type, source)
}
