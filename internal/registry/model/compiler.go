package model

import (
	"fmt"

	"github.com/gregor-kafka/gregor/internal/registry/store"
	"github.com/gregor-kafka/gregor/internal/registry/work"
	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/schema/formats"
)

// A Compiler compiles schemas at the expense of a task.
type Compiler struct{ *work.Task }

// printFactor is the memory that printing a schema may take, relative to its compiled form.
const printFactor = 2

// A sized is a compiled schema with its memory, apart from its references.
type sized struct {
	schema.Compiled
	size int
}

func (c Compiler) compile(t schema.Type, source schema.Source) (sized, error) {
	mark, before := c.Mark(), c.Size()
	source.Account = c.Task
	compiled, err := formats.Compile(t, source)
	if err != nil {
		c.Rewind(mark)
		return sized{}, err
	}
	return sized{compiled, c.Size() - before}, nil
}

// print charges a function that prints a schema, and calls it unless the task is stopped.
func (c Compiler) print(s sized, print func()) error {
	defer c.Rewind(c.Mark())
	err := c.Charge(s.size/32, printFactor*s.size)
	if err == nil {
		print()
	}
	return err
}

func (c Compiler) stored(state *store.State, v *store.Version) (sized, error) {
	cached, err := c.Cached(v.Schema, func() (any, error) {
		source, err := sourceOf(state, store.ContextOf(v.Subject), &v.Content)
		if err != nil {
			return nil, err
		}
		source.Lenient = true
		return c.compile(v.Type, source)
	})
	s, _ := cached.(sized)
	return s, err
}

// Stored returns the compiled schema of a version.
func (c Compiler) Stored(state *store.State, v *store.Version) (schema.Compiled, error) {
	s, err := c.stored(state, v)
	return s.Compiled, err
}

// Convert returns the text that print makes of a version.
func (c Compiler) Convert(state *store.State, v *store.Version, print func(schema.Compiled) string) (text string, _ error) {
	defer c.Rewind(c.Mark())
	s, err := c.stored(state, v)
	if err == nil {
		err = c.print(s, func() { text = print(s.Compiled) })
	}
	return text, err
}

// meaning returns the Meaning of a version, or nil if it is invalid. Each version is compiled for that only once.
func (c Compiler) meaning(state *store.State, v *store.Version) *store.Meaning {
	if m := v.Meaning.Load(); m != nil {
		return m
	}
	defer c.Rewind(c.Mark())
	if s, err := c.stored(state, v); err == nil {
		_ = c.print(s, func() { // the task keeps the error
			v.Meaning.Store(&store.Meaning{Ordered: s.Meanings(false)[0], Normalized: s.Meanings(true)[0]})
		})
	}
	return v.Meaning.Load()
}

// sourceOf collects the texts of a schema's direct and indirect references.
func sourceOf(state *store.State, context string, c *store.Content) (schema.Source, error) {
	source, seen := schema.Source{Text: c.Text}, map[schema.Reference]bool{}
	var add func(context string, references []schema.Reference, depth int) error
	add = func(context string, references []schema.Reference, depth int) error {
		for _, r := range references {
			r.Subject = store.Qualify(context, r.Subject)
			if seen[r] {
				continue
			}
			seen[r] = true
			v := state.Version(r.Subject, r.Version)
			switch {
			case len(seen) > schema.ReferencesMax || depth >= schema.NestingMax:
				return fmt.Errorf("%w: more than %d references, or more than %d levels of them", schema.ErrLimit, schema.ReferencesMax, schema.NestingMax)
			case v == nil:
				return fmt.Errorf("the reference %.200q names version %d of subject %.200q, which does not exist", r.Name, r.Version, r.Subject)
			case v.Type != c.Type:
				return fmt.Errorf("the reference %.200q names a schema of the type %s", r.Name, v.Type)
			}
			if err := add(store.ContextOf(v.Subject), v.References, depth+1); err != nil {
				return err
			}
			source.Imports = append(source.Imports, schema.Import{Name: r.Name, Text: v.Text})
		}
		return nil
	}
	err := add(context, c.References, 0)
	return source, err
}
