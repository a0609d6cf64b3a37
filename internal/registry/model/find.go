package model

import (
	"slices"

	"github.com/gregor-kafka/gregor/internal/registry/store"
	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/schema/avro"
)

// compile sets the canonical text, or else the reason why the candidate is invalid.
func (r *Registry) compile(c *candidate, normalize, lenient bool) {
	config := r.Config(c.subject)
	source, err := sourceOf(r.State, store.ContextOf(c.subject), &c.Content)
	if err == nil {
		source.Lenient = lenient || config.Get("validateNewSchemas").IsFalse()
		c.compiled, err = r.Compiler.compile(c.Type, source)
	}
	if err != nil && c.Type == schema.Avro && !source.Lenient {
		source.Lenient = true
		c.compiled, _ = r.Compiler.compile(c.Type, source)
	}
	if err != nil {
		c.invalid = Errorf(InvalidSchema, "Invalid schema of type %.40s: %.2000v", c.Type, err)
	}
	if c.compiled == nil {
		return
	}
	c.normalized = c.compiled.Canonical(true)
	c.Text = c.normalized
	if !normalize && !config.Get("normalize").IsTrue() {
		c.Text = c.compiled.Canonical(false)
	}
}

func (c *candidate) hasTextOf(v *store.Version) bool {
	return c.hasDetailsOf(v) && (v.Text == c.Text || v.Text == c.submitted) && slices.Equal(v.References, c.References)
}

// means reports whether a version has the same schema in another spelling, as another registry may have stored it.
func (r *Registry) means(c *candidate, v *store.Version) bool {
	sameReferences := slices.Equal(v.References, c.References)
	if c.compiled == nil || !c.hasDetailsOf(v) || !sameReferences && (c.Type != schema.Avro || len(c.References) > 0) {
		return false
	}
	stored, err := r.Compiler.Stored(r.State, v)
	switch {
	case err != nil:
		return false
	case !sameReferences: // serializers send the types of references written out
		return stored.(*avro.Schema).Resolved() == c.compiled.Canonical(false)
	}
	printed := stored.Canonical(false)
	return printed == c.Text || printed == c.normalized && c.Type != schema.Protobuf // normalizing can change message indexes
}

// find returns the newest of the versions that has the submitted schema, or nil. It compiles the candidate only if necessary.
func (r *Registry) find(c *candidate, s Submission, versions []*store.Version) *store.Version {
	newest := func(matches func(*store.Version) bool) *store.Version {
		for _, v := range slices.Backward(versions) {
			if matches(v) {
				return v
			}
		}
		return nil
	}
	if v := newest(c.hasTextOf); v != nil {
		return v
	}
	r.compile(c, s.Normalize, s.ID > 0)
	if v := newest(c.hasTextOf); v != nil {
		return v
	}
	return newest(func(v *store.Version) bool { return r.means(c, v) })
}
