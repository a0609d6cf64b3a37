package model

import (
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/registry/store"
	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/schema/protobuf"
)

// An equivalence decides whether two versions of a referenced subject mean the same. A serializer refers to the version that
// its lookup of an import returns, while the stored schema may refer to another spelling of it. A nil equivalence accepts
// only the same version.
type equivalence struct {
	registry  *Registry
	candidate *candidate
	known     map[[2]*store.Version]bool
}

// The cost of comparing two versions, for each of them and each of their references.
const (
	referenceSteps = 16
	referenceBytes = 64
)

// hasReferencesOf ignores the order of the references, and whether they name their context.
func (c *candidate) hasReferencesOf(v *store.Version, e *equivalence) bool {
	writtenOut := c.Type == schema.Avro && len(c.References) == 0 // as serializers send it
	return writtenOut || e.sameReferences(store.ContextOf(c.subject), c.References, v.References, 0)
}

func (e *equivalence) sameReferences(context string, sent, stored []schema.Reference, depth int) bool {
	sorted := func(list []schema.Reference) []schema.Reference {
		list = slices.Clone(list)
		for i := range list {
			list[i].Subject = store.Qualify(context, list[i].Subject)
		}
		slices.SortStableFunc(list, func(a, b schema.Reference) int { return strings.Compare(a.Name, b.Name) })
		return list
	}
	return slices.EqualFunc(sorted(sent), sorted(stored), func(a, b schema.Reference) bool {
		if e == nil || a == b || a.Name != b.Name || a.Subject != b.Subject {
			return a == b
		}
		state := e.registry.State
		return e.sameVersions(state.Version(a.Subject, a.Version), state.Version(b.Subject, b.Version), depth)
	})
}

// sameVersions compares each pair only once. It returns false if the task is stopped, which keeps the error.
func (e *equivalence) sameVersions(sent, stored *store.Version, depth int) bool {
	if sent == nil || stored == nil || depth >= schema.NestingMax {
		return false
	}
	pair := [2]*store.Version{sent, stored}
	if same, ok := e.known[pair]; ok {
		return same
	}
	e.known[pair] = false // ends a cycle
	count := 2 + len(sent.References) + len(stored.References)
	err := e.registry.Compiler.Charge(count*referenceSteps, count*referenceBytes)
	e.known[pair] = err == nil && sent.Metadata == stored.Metadata && sent.RuleSet == stored.RuleSet && e.sameMeaning(sent, stored) &&
		e.sameReferences(store.ContextOf(sent.Subject), sent.References, stored.References, depth+1)
	return e.known[pair]
}

func (e *equivalence) sameMeaning(sent, stored *store.Version) (same bool) {
	compiler, state := e.registry.Compiler, e.registry.State
	a, b := compiler.meaning(state, sent), compiler.meaning(state, stored)
	if a == nil || b == nil {
		return false
	}
	importer, ok := e.candidate.compiled.(*protobuf.Schema)
	if !ok || a.Normalized == b.Normalized {
		return a.Normalized == b.Normalized
	}
	defer compiler.Rewind(compiler.Mark())
	s, _ := compiler.stored(state, sent) // the task keeps both errors
	if imported, ok := s.Compiled.(*protobuf.Schema); ok {
		_ = compiler.print(s, func() { same = slices.Contains(importer.LooseMeaningsOf(imported), b.Normalized) })
	}
	return same
}
