package jsonschema

import (
	"slices"
	"strings"
)

// A shape is one aspect of a subschema. Compatibility compares like with like: {"type": "string", "enum": ["a"]} is all of
// a string and an enum, and {"type": ["string", "null"]} is any of a string and a null.
type shape struct {
	kind string // a type name, one of the constants below, or a keyword such as enum, not, if or oneOf
	n    node
}

const (
	anything = "any value"
	nothing  = "no value"
	product  = "all of several constraints"
	typeList = "a list of types"
)

// typeKeywords lists the keywords that imply a type in a subschema without one.
var typeKeywords = []struct {
	kind     string
	keywords []string
}{
	{"object", []string{"properties", "required", "minProperties", "maxProperties", "dependencies", "dependentRequired", "dependentSchemas", "patternProperties", "additionalProperties", "propertyNames"}},
	{"array", []string{"items", "prefixItems", "additionalItems", "minItems", "maxItems", "uniqueItems", "contains"}},
	{"number", []string{"minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum", "multipleOf"}},
	{"string", []string{"minLength", "maxLength", "pattern"}},
}

// shapeOf returns the shape of a whole subschema, after following its references.
func (s *Schema) shapeOf(n node) shape {
	for range len(s.targets) + 1 {
		aspects := ownAspects(n)
		switch target := s.targets[n]; {
		case n.IsFalse():
			return shape{nothing, n}
		case target != nil && (s.ignoring[n] || len(aspects) == 0):
			n = target
		case target != nil || len(aspects) > 1:
			return shape{product, n}
		case len(aspects) == 1:
			return aspects[0]
		default:
			return shape{anything, n}
		}
	}
	return shape{anything, n} // the references form a cycle
}

func ownAspects(n node) (list []shape) {
	switch types := typesOf(n); {
	case len(types) == 1:
		list = append(list, shape{types[0], n})
	case len(types) > 1:
		list = append(list, shape{typeList, n})
	default:
		for _, t := range typeKeywords {
			if slices.ContainsFunc(t.keywords, func(keyword string) bool { return n.Get(keyword) != nil }) {
				list = append(list, shape{t.kind, n})
			}
		}
	}
	if n.Get("enum") != nil || n.Get("const") != nil {
		list = append(list, shape{"enum", n})
	}
	for _, keyword := range []string{"allOf", "anyOf", "oneOf", "not", "if"} {
		if n.Get(keyword) != nil {
			list = append(list, shape{keyword, n})
		}
	}
	return list
}

func (h shape) isSum() bool { return h.kind == typeList || h.kind == "anyOf" || h.kind == "oneOf" }

func (h shape) isProduct() bool { return h.kind == product || h.kind == "allOf" }

// parts returns the alternatives of a sum, or the constraints of a product.
func (s *Schema) parts(h shape) (list []shape) {
	switch h.kind {
	case product:
		if target := s.targets[h.n]; target != nil {
			return append(ownAspects(h.n), s.shapeOf(target))
		}
		return ownAspects(h.n)
	case typeList:
		for _, name := range typesOf(h.n) {
			list = append(list, shape{name, h.n})
		}
	default:
		for _, item := range h.n.Get(h.kind).Items() {
			list = append(list, s.shapeOf(item))
		}
	}
	return list
}

// String describes the shape for a message.
func (h shape) String() string {
	var names []string
	switch h.kind {
	case typeList:
		return strings.Join(typesOf(h.n), " or ")
	case product:
		for _, aspect := range ownAspects(h.n) {
			names = append(names, aspect.String())
		}
		return strings.Join(names, " with ")
	}
	return h.kind
}
