package jsonschema

import (
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/gregor-kafka/gregor/internal/schema/jsontree"
)

// satisfies checks a keyword whose failure concerns the value as a whole.
func (c *checker) satisfies(n node, keyword string, value, v *jsontree.Value, seen evaluated) bool {
	switch keyword {
	case "type":
		return c.budget.Spend(value.Len()/4) && slices.ContainsFunc(n.types(), func(name *jsontree.Value) bool { return c.hasType(v, name.Str()) })
	case "enum", "const":
		set := c.allowed(n, keyword)
		return set == nil || v.Len() <= set.longest && set.has(digestOf(v, true, c.budget))
	case "anyOf", "oneOf":
		found := 0
		for _, part := range value.Items() {
			if c.check(n.child(part), v, seen) == nil {
				found++
			}
			if found > 0 && keyword == "anyOf" && seen == nil || c.budget.Err() != nil {
				break
			}
		}
		return found == 1 || found > 1 && keyword == "anyOf"
	case "not":
		return c.check(n.child(value), v, nil) != nil
	case "minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum", "multipleOf":
		return v.Kind() != jsontree.Number || value.Kind() != jsontree.Number || c.number(n, keyword, decimalOf(value, c.budget), decimalOf(v, c.budget))
	case "minLength", "maxLength":
		return v.Kind() != jsontree.String || c.budget.Spend(len(v.Str())/bytesPerStep) && c.sized(n, keyword, utf8.RuneCountInString(v.Str()))
	case "minItems", "maxItems":
		return v.Kind() != jsontree.Array || c.sized(n, keyword, v.Len())
	case "minProperties", "maxProperties":
		return v.Kind() != jsontree.Object || c.sized(n, keyword, v.Len())
	case "uniqueItems":
		return !value.IsTrue() || areUnique(v.Items(), c.budget)
	case "contains":
		return v.Kind() != jsontree.Array || c.contains(n, v, seen)
	case "pattern":
		if v.Kind() == jsontree.String {
			matches, supported := c.match(value.Str(), v.Str())
			return matches || !supported
		}
	}
	return true
}

func (c *checker) hasType(v *jsontree.Value, name string) bool {
	if name == "integer" {
		return v.Kind() == jsontree.Number && decimalOf(v, c.budget).exponent >= 0
	}
	return name == [...]string{"", "null", "boolean", "number", "string", "array", "object"}[v.Kind()]
}

// sized checks one of countKeywords.
func (c *checker) sized(n node, keyword string, size int) bool {
	limit := n.keyword(keyword)
	if limit.Kind() != jsontree.Number {
		return true
	}
	order := parseDecimal(strconv.Itoa(size)).compare(decimalOf(limit, c.budget))
	return order == 0 || order > 0 == strings.HasPrefix(keyword, "min")
}

func (c *checker) number(n node, keyword string, limit, x decimal) bool {
	switch order := x.compare(limit); keyword {
	case "minimum":
		return order > 0 || order == 0 && !n.Get("exclusiveMinimum").IsTrue()
	case "maximum":
		return order < 0 || order == 0 && !n.Get("exclusiveMaximum").IsTrue()
	case "exclusiveMinimum":
		return order > 0
	case "exclusiveMaximum":
		return order < 0
	}
	return x.isMultipleOf(limit, c.budget)
}

func (c *checker) contains(n node, v *jsontree.Value, seen evaluated) bool {
	if n.draft == draft2019 { // its unevaluatedItems disregards contains
		seen = nil
	}
	found, wanted := 0, n.sub("contains")
	for i, item := range v.Items() {
		if c.check(wanted, item, nil) == nil {
			found++
			seen.mark(i)
		}
	}
	return (found > 0 || n.keyword("minContains") != nil) && c.sized(n, "minContains", found) && c.sized(n, "maxContains", found)
}
