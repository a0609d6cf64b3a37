package model

import (
	"cmp"
	"errors"
	"math"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/registry/store"
	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/schema/protobuf"
)

// This file decides which stored version a submitted schema is.

// meanings are what a compiled candidate is found by.
type meanings struct {
	ordered, normalized []schema.Digest
	anyOrder            bool // otherwise another order is another schema, unless it is the normalized one
}

// compile sets the canonical text and the meanings, or else the reason why the candidate is invalid.
func (r *Registry) compile(c *candidate, request Submission, lenient bool) {
	config := r.Config(c.subject)
	var s sized
	source, err := sourceOf(r.State, store.ContextOf(c.subject), &c.Content)
	if err == nil {
		source.Lenient = lenient || config.Get("validateNewSchemas").IsFalse()
		s, err = r.Compiler.compile(c.Type, source)
		if err != nil && !source.Lenient && !errors.Is(err, schema.ErrLimit) { // it may still be a version that was stored earlier
			source.Lenient = true
			s, _ = r.Compiler.compile(c.Type, source)
		}
	}
	subjectNormalizes := config.Get("normalize").IsTrue()
	if p, ok := s.Compiled.(*protobuf.Schema); ok && !lenient { // an import has records whose indexes must stay
		s.Compiled = p.For(protobuf.Request{Normalize: request.Normalize, SubjectNormalizes: subjectNormalizes, SkipsEntries: request.SkipsMapEntries})
	}
	normalize := request.Normalize || subjectNormalizes
	if s.Compiled != nil {
		err = cmp.Or(err, r.Compiler.print(s, func() {
			c.compiled, c.size, c.Text = s.Compiled, s.size, s.Canonical(normalize)
			c.meanings = meanings{s.Meanings(false), s.Meanings(true), c.anyOrder || normalize}
		}))
	}
	if err != nil {
		c.invalid = Errorf(InvalidSchema, "Invalid schema of type %.40s: %.2000v", c.Type, err)
	}
}

func (c *candidate) hasTextOf(v *store.Version) bool {
	return (v.Text == c.Text || v.Text == c.submitted) && slices.Equal(v.References, c.References) && c.hasDetailsOf(v)
}

// distance is 0 if a version differs from the candidate only in spelling, more for a looser match, and -1 for another schema.
// It does not compare the references.
func (r *Registry) distance(c *candidate, v *store.Version) int {
	if c.compiled == nil || c.Type != v.Type {
		return -1
	}
	m := r.Compiler.meaning(r.State, v)
	if m == nil {
		return -1
	}
	ordered, normalized := slices.Index(c.ordered, m.Ordered), slices.Index(c.normalized, m.Ordered)
	if normalized < 0 && c.anyOrder {
		normalized = slices.Index(c.normalized, m.Normalized)
	}
	switch {
	case max(ordered, normalized) < 0 || !c.hasDetailsOf(v):
		return -1
	case ordered >= 0:
		return 2 * ordered
	}
	return 2*normalized + 1
}

// means reports whether a version has the same schema in another spelling, as another registry may have stored it.
// The references must name the same versions.
func (r *Registry) means(c *candidate, v *store.Version) bool {
	return r.distance(c, v) >= 0 && c.hasReferencesOf(v, nil)
}

// find returns the newest of the versions that are closest to the submitted schema, or nil. It compiles the candidate only if necessary.
func (r *Registry) find(c *candidate, s Submission, versions []*store.Version) *store.Version {
	if s.Normalize && c.Type == schema.Protobuf && strings.Contains(c.submitted, "map_entry") {
		c.submitted = "" // the client does not count the map entries of its text; see protobuf.Request
	} else if v := c.newestWithText(versions); v != nil {
		return v
	}
	r.compile(c, s, s.ID > 0)
	if v := c.newestWithText(versions); v != nil {
		return v
	}
	return r.findByMeaning(c, versions)
}

// findLoosely is for a client that would otherwise fail, after find has returned nil. It accepts a Protobuf schema whose map
// entries have other message indexes, because that is still the file that the client has sent.
func (r *Registry) findLoosely(c *candidate, versions []*store.Version) *store.Version {
	p, ok := c.compiled.(*protobuf.Schema)
	if !ok || !p.DependsOnCounting() && len(c.References) == 0 {
		return nil
	}
	p = p.ForLookup()
	c.compiled = p
	if r.Compiler.print(sized{p, c.size}, func() { c.ordered, c.normalized = p.Meanings(false), p.Meanings(true) }) != nil {
		return nil // the task keeps the error
	}
	return r.findByMeaning(c, versions)
}

// findByMeaning prefers a version with the same references to one with equivalent ones.
func (r *Registry) findByMeaning(c *candidate, versions []*store.Version) *store.Version {
	if v := r.closest(c, versions, nil); v != nil || len(c.References) == 0 {
		return v
	}
	return r.closest(c, versions, &equivalence{registry: r, candidate: c, known: map[[2]*store.Version]bool{}})
}

func (r *Registry) closest(c *candidate, versions []*store.Version, e *equivalence) (closest *store.Version) {
	least := math.MaxInt
	for i := len(versions) - 1; i >= 0 && least > 0; i-- {
		if d := r.distance(c, versions[i]); d >= 0 && d < least && c.hasReferencesOf(versions[i], e) {
			closest, least = versions[i], d
		}
	}
	return closest
}

func (c *candidate) newestWithText(versions []*store.Version) *store.Version {
	sum := store.SumOf(c.Text)
	for _, v := range slices.Backward(versions) {
		if v.Sum == sum && c.hasTextOf(v) {
			return v
		}
	}
	return nil
}
