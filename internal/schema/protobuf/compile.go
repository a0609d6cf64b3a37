package protobuf

import (
	"encoding/base64"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/gregor-kafka/gregor/internal/schema"
)

// A compiler compiles one schema with its imports.
type compiler struct {
	budget *schema.Budget
	texts  map[string]string        // of the references, by path
	keys   map[string]schema.Digest // zero while the key is being computed
	files  map[string]*File
}

// Compile parses and links a schema. Each text is either a .proto file or a FileDescriptorProto in base64.
func Compile(source schema.Source) (*Schema, error) {
	c := newCompiler(source)
	f, err := c.compile("", source.Text, source.Lenient)
	switch {
	case err != nil:
		return nil, err
	case f.syntax == "editions":
		return nil, errors.New(`editions are not supported; use syntax = "proto3" or "proto2"`)
	case f.text != "" || source.Text == "" && source.Lenient: // the canonical text of a file of comments is empty
		return &Schema{File: f}, nil
	}
	// A descriptor is valid if the text that will be stored for it is.
	available := c.budget.Spend(f.size/32) && c.budget.Take(f.size)
	if !available {
		return nil, c.budget.Err()
	}
	text := f.print(style{})
	c.budget.Free(2 * f.size)
	if text == "" {
		return nil, errors.New("the text is neither a .proto file nor a FileDescriptorProto with declarations")
	}
	f, err = c.compile("", text, source.Lenient)
	if err != nil {
		return nil, err
	}
	return &Schema{File: f, fromDescriptor: true}, nil
}

// CompileFile is Compile for a client that decodes records. It also accepts editions, which other registries may have stored.
func CompileFile(source schema.Source) (*File, error) {
	return newCompiler(source).compile("", source.Text, true)
}

func newCompiler(source schema.Source) *compiler {
	c := &compiler{schema.NewBudget(source.Account, schema.CompileStepsMax), map[string]string{}, map[string]schema.Digest{}, map[string]*File{}}
	for _, i := range source.Imports { // a nearer reference comes later, and wins
		if !isWellKnown(i.Name) {
			c.texts[i.Name] = i.Text
		}
	}
	return c
}

func (c *compiler) parse(path, text string) (*File, error) {
	if !strings.ContainsAny(text, ";{") {
		if data, err := base64.StdEncoding.DecodeString(text); err == nil && len(data) > 0 {
			return parseDescriptor(path, data, c.budget)
		}
	}
	return parse(path, text, c.budget)
}

// compile compiles an import, or the schema itself if path is empty.
func (c *compiler) compile(path, text string, lenient bool) (*File, error) {
	f, err := c.parse(path, text)
	if err != nil {
		return nil, err
	}
	l := linker{File: f, budget: c.budget, lenient: lenient, find: withStandardFiles(c.reference)}
	l.others = sync.OnceValue(func() (files []*File) { // Confluent's registry finds these types without an import
		if path == "" {
			for _, name := range slices.Sorted(maps.Keys(c.texts)) {
				if file, err := c.reference(name); file != nil && err == nil {
					files = append(files, file)
				}
			}
		}
		return slices.AppendSeq(files, maps.Values(builtInFiles()))
	})
	return f, l.link()
}

// reference returns the linked file of a reference, or nil if there is none with that name.
func (c *compiler) reference(path string) (*File, error) {
	text, ok := c.texts[path]
	if !ok || path == "" {
		return nil, nil
	}
	key, err := c.key(path)
	if err != nil {
		return nil, err
	}
	// The account must see each use, even if this compilation already has the file.
	return schema.Shared(c.budget.Account, key, func() (*File, error) {
		if c.files[path] == nil {
			f, err := c.compile(path, text, true)
			if err != nil {
				return nil, err
			}
			c.files[path] = f
		}
		return c.files[path], nil
	})
}

// key identifies a reference together with the references that it imports.
func (c *compiler) key(path string) (schema.Digest, error) {
	key, known := c.keys[path]
	text, exists := c.texts[path]
	switch {
	case known && key == schema.Digest{}:
		return key, importCycle(path)
	case known || !exists:
		return key, nil
	}
	c.keys[path] = key
	c.budget.Spend(len(text) / 32)
	own := schema.DigestOf("protobuf imports", text)
	imports, err := schema.Shared(c.budget.Account, own, func() ([]string, error) { return c.importsOf(path, text) })
	parts := []string{"protobuf file", path, string(own[:])}
	for i := 0; i < len(imports) && err == nil; i++ {
		c.budget.Spend(5)
		key, err = c.key(imports[i])
		parts = append(parts, string(key[:]))
	}
	if err != nil {
		return key, err
	}
	c.keys[path] = schema.DigestOf(parts...)
	return c.keys[path], c.budget.Err()
}

func (c *compiler) importsOf(path, text string) (paths []string, _ error) {
	f, err := c.parse(path, text)
	if err != nil {
		return nil, err
	}
	for _, n := range f.root.all(importNode) {
		paths = append(paths, n.name)
		c.budget.Take(48 + len(n.name))
	}
	c.budget.Free(f.size)
	return paths, c.budget.Err()
}
