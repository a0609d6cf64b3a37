package jsonschema

import (
	"cmp"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/schema/jsontree"
)

// A shape is one aspect of a subschema. Compatibility compares like with like: {"type": "string", "enum": ["a"]} is allOf
// a string and an enum, and {"type": ["string", "null"]} is anyOf a string and a null.
type shape struct {
	kind  string // a type name, one of the constants below, or a keyword such as enum, not, if or oneOf
	n     node
	parts []*shape // of a combination; see side.parts

	distinct bool // repeated parts have been removed
}

const (
	anything = "any value"
	nothing  = "no value"

	shapeSize = 80
)

// typeKeywords lists the keywords that imply an aspect.
var typeKeywords = []struct {
	kind     string
	keywords []string
}{
	{"object", []string{"properties", "required", "minProperties", "maxProperties", "dependencies", "dependentRequired", "dependentSchemas", "patternProperties", "additionalProperties", "propertyNames", "unevaluatedProperties"}},
	{"array", []string{"items", "prefixItems", "additionalItems", "minItems", "maxItems", "uniqueItems", "contains", "unevaluatedItems"}},
	{"number", numberKeywords},
	{"string", []string{"minLength", "maxLength", "pattern", "format"}},
	{"if", []string{"if", "then", "else"}},
}

// A side is one of the two schemas in a comparison.
type side struct {
	*Schema
	budget *schema.Budget
	shapes map[*jsontree.Value]*shape
}

var anyShape = &shape{kind: anything}

// shapeOf returns the shape of a whole subschema, after following its references. A dynamic reference counts as a static one.
func (s *side) shapeOf(n node) *shape {
	if known := s.shapes[n.Value]; known != nil || n.missing() || !s.budget.Spend(8) || !s.budget.Enter() {
		return cmp.Or(known, anyShape)
	}
	defer s.budget.Leave()
	s.budget.Take(entrySize)
	s.shapes[n.Value] = anyShape // if the references form a cycle
	var aspects []*shape
	if !n.onlyRefers() {
		aspects = s.aspects(n)
	}
	for _, keyword := range referenceKeywords {
		if target := s.target(n, keyword); !target.missing() {
			aspects = append(aspects, s.shapeOf(target))
		}
	}
	if len(aspects) == 1 {
		s.shapes[n.Value] = aspects[0]
	} else if len(aspects) > 1 {
		s.shapes[n.Value] = s.newShape("allOf", n, aspects...)
	}
	return s.shapes[n.Value]
}

func (s *side) newShape(kind string, n node, parts ...*shape) *shape {
	s.budget.Take(shapeSize)
	return &shape{kind: kind, n: n, parts: parts}
}

func (s *side) aspects(n node) (list []*shape) {
	if n.IsFalse() {
		return []*shape{s.newShape(nothing, n)}
	}
	var types []string
	s.budget.Spend(len(n.types()))
	for _, name := range n.types() {
		if slices.Contains(typeNames, name.Str()) && !slices.Contains(types, name.Str()) {
			types, list = append(types, name.Str()), append(list, s.newShape(name.Str(), n))
		}
	}
	if n.Get("type").Kind() == jsontree.Array && len(list) > 0 {
		list = []*shape{s.newShape("anyOf", n, list...)}
	}
	has := func(keyword string) bool {
		v := n.keyword(keyword)
		idle := keyword == "format" || keyword == "properties" && v.Len() == 0
		return v != nil && (!idle || n.draft < draft2019)
	}
	for _, t := range typeKeywords {
		declared := slices.Contains(types, t.kind) || t.kind == "number" && slices.Contains(types, "integer")
		if !declared && slices.ContainsFunc(t.keywords, has) {
			list = append(list, s.newShape(t.kind, n))
		}
	}
	for _, keyword := range []string{"enum", "const", "allOf", "anyOf", "oneOf", "not"} {
		if has(keyword) {
			list = append(list, s.newShape(keyword, n))
		}
	}
	return list
}

func (h *shape) isCombined() bool { return h.kind == "allOf" || h.kind == "anyOf" || h.kind == "oneOf" }

// parts returns the alternatives or constraints of a combination, and nothing for other shapes.
func (s *side) parts(h *shape) []*shape {
	if h.parts == nil && h.isCombined() {
		for _, item := range h.n.Get(h.kind).Items() {
			h.parts = append(h.parts, s.shapeOf(h.n.child(item)))
		}
	}
	return h.parts
}

// distinct returns the parts without repetitions.
func (s *side) distinct(h *shape) []*shape {
	type identity struct {
		kind   string
		digest schema.Digest
	}
	if !h.distinct {
		var seen map[identity]bool
		h.distinct, h.parts = true, slices.DeleteFunc(slices.Clone(s.parts(h)), func(part *shape) bool {
			id := identity{kind: part.kind}
			if part.n != h.n {
				id.digest = digestOf(part.n.Value, true, s.budget)
			}
			repeated := seen[id]
			put(s.budget, &seen, id, true)
			return repeated
		})
	}
	return h.parts
}

// String describes the shape for a message.
func (h *shape) String() string {
	if len(h.parts) == 0 || len(h.parts) > len(typeNames) {
		return h.kind
	}
	var names []string
	for _, part := range h.parts {
		names = append(names, part.kind)
	}
	if h.kind == "allOf" {
		return strings.Join(names, " with ")
	}
	return strings.Join(names, " or ")
}
