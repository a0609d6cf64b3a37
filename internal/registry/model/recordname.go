package model

import (
	"slices"

	"github.com/gregor-kafka/gregor/internal/registry/store"
	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/schema/protobuf"
)

// HasRecord reports whether name is a record name of a version. known is false if its schema cannot be parsed. The result is
// cached, because permissions need it for each request.
func (r *Registry) HasRecord(v *store.Version, name string) (has, known bool) {
	type key struct {
		schema *store.Schema
		name   string
	}
	defer r.Compiler.Rewind(r.Compiler.Mark())
	result, _ := r.Compiler.Cached(key{v.Schema, name}, func() (any, error) {
		return r.declares(store.ContextOf(v.Subject), &v.Content, name)
	})
	has, known = result.(bool)
	return has, known
}

// SubmitsRecord is HasRecord for a schema in a request. The result is unknown if the client may not read its references.
func (r *Registry) SubmitsRecord(subject string, c store.Content, name string) (has, known bool) {
	context := store.ContextOf(subject)
	if c.Type != schema.JSON { // a title does not depend on references
		c.References = slices.Clone(c.References)
		for i, reference := range c.References {
			v, err := r.Version(store.Qualify(context, reference.Subject), reference.Version, Live)
			if err != nil || !r.MayReadAny(v) {
				return false, false
			}
			c.References[i].Version = v.Number
		}
	}
	has, err := r.declares(context, &c, name)
	return has, err == nil
}

// declares reports whether name is the title of a JSON Schema, or the full name of an Avro schema or of any Protobuf message.
func (r *Registry) declares(context string, c *store.Content, name string) (bool, error) {
	defer r.Compiler.Rewind(r.Compiler.Mark())
	if c.Type == schema.JSON {
		if err := r.Compiler.Charge(len(c.Text)/4, 4*len(c.Text)); err != nil {
			return false, err
		}
		if title, known := schema.TitleOf(c.Type, c.Text); known {
			return title == name, nil
		}
	}
	source, err := sourceOf(r.State, context, c)
	if err != nil {
		return false, err
	}
	source.Lenient = true
	s, err := r.Compiler.compile(c.Type, source)
	if err != nil {
		return false, err
	}
	if file, ok := s.Compiled.(*protobuf.Schema); ok {
		return file.HasMessage(name), nil
	}
	return s.RecordName(nil) == name, nil
}
