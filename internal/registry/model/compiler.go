package model

import (
	"fmt"
	"sync"

	"github.com/gregor-kafka/gregor/internal/registry/store"
	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/schema/formats"
)

const (
	// cachedTextMax limits the text of the cached schemas. Their compiled form is about ten times as large.
	cachedTextMax = 8 << 20
	// compilationsMax limits the memory of concurrent compilations.
	compilationsMax = 2
)

// A Compiler compiles schemas, and caches the stored ones. It is safe for concurrent use.
type Compiler struct {
	slots chan struct{}

	mu struct {
		sync.Mutex
		cached map[*store.Schema]cachedSchema
		size   int
	}
}

type cachedSchema struct {
	compiled schema.Compiled
	size     int
}

// NewCompiler returns a Compiler with an empty cache.
func NewCompiler() *Compiler {
	c := &Compiler{slots: make(chan struct{}, compilationsMax)}
	c.mu.cached = map[*store.Schema]cachedSchema{}
	return c
}

func (c *Compiler) compile(t schema.Type, source schema.Source) (schema.Compiled, error) {
	c.slots <- struct{}{}
	defer func() { <-c.slots }()
	return formats.Compile(t, source)
}

// Stored returns the compiled schema of a version.
func (c *Compiler) Stored(state *store.State, v *store.Version) (schema.Compiled, error) {
	c.mu.Lock()
	found, ok := c.mu.cached[v.Schema]
	c.mu.Unlock()
	if ok {
		return found.compiled, nil
	}
	source, err := sourceOf(state, store.ContextOf(v.Subject), &v.Content)
	if err != nil {
		return nil, err
	}
	source.Lenient = true
	if found.compiled, err = c.compile(v.Type, source); err != nil {
		return nil, err
	}
	found.size = 1024 + len(source.Text)
	for _, i := range source.Imports {
		found.size += len(i.Text)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for other, entry := range c.mu.cached { // in random order
		if c.mu.size+found.size <= cachedTextMax {
			break
		}
		delete(c.mu.cached, other)
		c.mu.size -= entry.size
	}
	c.mu.size += found.size - c.mu.cached[v.Schema].size
	c.mu.cached[v.Schema] = found
	return found.compiled, nil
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
