package jsonschema

import (
	"cmp"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/schema/jsontree"
)

// Check implements schema.Compiled. It does not check format, unevaluatedItems, unevaluatedProperties, or a pattern that
// compilePattern rejects.
func (s *Schema) Check(_ []int, payload []byte, budget *schema.Budget) error {
	_, err := s.validate(payload, budget)
	return err
}

// Encode implements schema.Compiled.
func (s *Schema) Encode(_ string, json []byte) ([]byte, error) {
	v, err := s.validate(json, schema.NewBudget(nil, schema.PayloadSteps(len(json))))
	return v.Append(nil), err
}

func (s *Schema) validate(json []byte, budget *schema.Budget) (*jsontree.Value, error) {
	v, err := jsontree.ParseWithin(string(json), budget)
	if err != nil {
		return nil, err
	}
	c := &checker{s, budget}
	err = c.check(s.root, v)
	return v, cmp.Or(c.budget.Err(), err)
}

type checker struct {
	*Schema
	budget *schema.Budget
}

// A violation is a keyword that a value does not satisfy. Its text is made on demand, because most are discarded by anyOf.
type violation struct {
	n       node
	keyword string
	value   *jsontree.Value
}

func (v *violation) Error() string {
	return fmt.Sprintf("%.60s does not satisfy %q: %.100s", v.value, v.keyword, v.n.Get(v.keyword))
}

var errForbidden = errors.New("the schema does not allow it")

func (c *checker) accepts(n node, v *jsontree.Value) bool { return c.check(n, v) == nil }

func (c *checker) check(n node, v *jsontree.Value) error {
	if n.IsFalse() {
		return errForbidden
	}
	if n.Kind() != jsontree.Object {
		return nil
	}
	if !c.budget.Enter() {
		return c.budget.Err()
	}
	defer c.budget.Leave()
	if target := c.targets[n]; target != nil {
		if err := c.check(target, v); err != nil || c.ignoring[n] {
			return err
		}
	}
	for keyword, value := range n.Members() {
		c.budget.Spend(1)
		if !c.satisfies(n, keyword, value, v) {
			return &violation{n, keyword, v}
		}
	}
	for _, part := range n.Get("allOf").Items() {
		if err := c.check(part, v); err != nil {
			return err
		}
	}
	if condition := n.Get("if"); condition != nil {
		branch := "else"
		if c.accepts(condition, v) {
			branch = "then"
		}
		if err := c.check(n.Get(branch), v); err != nil {
			return err
		}
	}
	if v.Kind() == jsontree.Object {
		return c.object(n, v)
	}
	return c.items(n, v)
}

// satisfies checks a keyword whose failure concerns the value as a whole.
func (c *checker) satisfies(n node, keyword string, value, v *jsontree.Value) bool {
	switch keyword {
	case "type":
		return slices.ContainsFunc(typesOf(n), func(name string) bool { return hasType(v, name) })
	case "enum", "const":
		identity := v.Identity()
		return c.budget.Spend(len(identity)/4) && (c.values[n] == nil || c.values[n][identity])
	case "anyOf":
		return slices.ContainsFunc(value.Items(), func(part node) bool { return c.accepts(part, v) })
	case "oneOf":
		return count(value.Items(), func(part node) bool { return c.accepts(part, v) }) == 1
	case "not":
		return !c.accepts(value, v)
	}
	switch v.Kind() {
	case jsontree.Number:
		return c.number(n, keyword, value, v)
	case jsontree.String:
		if keyword == "pattern" {
			return c.patterns[value.Str()] == nil || c.matches(value.Str(), v.Str())
		}
		return !strings.HasSuffix(keyword, "Length") || c.budget.Spend(len(v.Str())/64) && c.sized(keyword, "Length", value, utf8.RuneCountInString(v.Str()))
	case jsontree.Array:
		return c.array(n, keyword, value, v)
	case jsontree.Object:
		return c.sized(keyword, "Properties", value, v.Len())
	}
	return true
}

func (c *checker) matches(pattern, text string) bool {
	return c.budget.Spend(len(text)/4) && c.patterns[pattern].MatchString(text)
}

func count(list []*jsontree.Value, holds func(*jsontree.Value) bool) (n int) {
	for _, item := range list {
		if holds(item) {
			n++
		}
	}
	return n
}

func hasType(v *jsontree.Value, name string) bool {
	if name != "integer" {
		return name == [...]string{"", "null", "boolean", "number", "string", "array", "object"}[v.Kind()]
	}
	if v.Kind() != jsontree.Number || !strings.ContainsAny(v.Digits(), ".eE") {
		return v.Kind() == jsontree.Number
	}
	x := v.Rat()
	return x != nil && x.IsInt()
}

// sized checks the keywords minWHAT and maxWHAT.
func (c *checker) sized(keyword, what string, value *jsontree.Value, size int) bool {
	limit := c.numbers[value]
	if limit == nil || keyword[3:] != what {
		return true
	}
	order := big.NewRat(int64(size), 1).Cmp(limit)
	return order == 0 || order > 0 == strings.HasPrefix(keyword, "min")
}

func (c *checker) number(n node, keyword string, value, v *jsontree.Value) bool {
	limit := c.numbers[value]
	if limit == nil || !strings.HasSuffix(keyword, "imum") && keyword != "multipleOf" {
		return true
	}
	x := v.Rat()
	if x == nil || !c.budget.Spend(len(v.Digits())) {
		return false
	}
	switch order := x.Cmp(limit); keyword {
	case "minimum":
		return order > 0 || order == 0 && !n.Get("exclusiveMinimum").IsTrue()
	case "maximum":
		return order < 0 || order == 0 && !n.Get("exclusiveMaximum").IsTrue()
	case "exclusiveMinimum":
		return order > 0
	case "exclusiveMaximum":
		return order < 0
	}
	return x.Quo(x, limit).IsInt()
}

func (c *checker) array(n node, keyword string, value, v *jsontree.Value) bool {
	switch {
	case keyword == "contains":
		found := count(v.Items(), func(item *jsontree.Value) bool { return c.accepts(value, item) })
		return (found > 0 || n.Get("minContains") != nil) &&
			c.sized("minContains", "Contains", n.Get("minContains"), found) && c.sized("maxContains", "Contains", n.Get("maxContains"), found)
	case keyword == "uniqueItems" && value.IsTrue():
		seen := map[string]bool{}
		for _, item := range v.Items() {
			identity := item.Identity()
			if seen[identity] || !c.budget.Spend(len(identity)) {
				return false
			}
			seen[identity] = true
		}
	}
	return c.sized(keyword, "Items", value, v.Len())
}

// itemsOf returns the schemas of the first items of an array, and that of the others.
func itemsOf(n node) (first []node, rest node) {
	if n.Get("items").Kind() == jsontree.Array {
		return n.Get("items").Items(), n.Get("additionalItems")
	}
	return n.Get("prefixItems").Items(), n.Get("items")
}

func itemAt(n node, i int) node {
	first, rest := itemsOf(n)
	if i < len(first) {
		return first[i]
	}
	return rest
}

func (c *checker) items(n node, v *jsontree.Value) error {
	for i, item := range v.Items() {
		if err := c.check(itemAt(n, i), item); err != nil {
			return schema.InField(strconv.Itoa(i), err)
		}
	}
	return nil
}

func (c *checker) required(names, v *jsontree.Value) error {
	c.budget.Spend(names.Len())
	for _, name := range names.Items() {
		if v.Get(name.Str()) == nil {
			return schema.InField(name.Str(), errors.New("it is required, but missing"))
		}
	}
	return nil
}

func (c *checker) object(n node, v *jsontree.Value) error {
	if err := c.required(n.Get("required"), v); err != nil {
		return err
	}
	for name, member := range v.Members() {
		if err := c.property(n, name, member); err != nil {
			return schema.InField(name, err)
		}
		for _, keyword := range dependencyKeywords {
			dependency, check := n.Get(keyword).Get(name), c.check
			if dependency.Kind() == jsontree.Array {
				check = c.required
			}
			if err := check(dependency, v); err != nil {
				return err
			}
		}
	}
	return nil
}

var dependencyKeywords = []string{"dependencies", "dependentRequired", "dependentSchemas"}

func (c *checker) property(n node, name string, v *jsontree.Value) error {
	declared := n.Get("properties").Get(name)
	err := c.check(declared, v)
	if names := n.Get("propertyNames"); names != nil && err == nil {
		err = c.check(names, jsontree.NewString(name))
	}
	additional := declared == nil
	for pattern, matching := range n.Get("patternProperties").Members() {
		if c.patterns[pattern] == nil {
			additional = false // it may match
		} else if err == nil && c.budget.Spend(1) && c.matches(pattern, name) {
			additional, err = false, c.check(matching, v)
		}
	}
	if additional && err == nil {
		return c.check(n.Get("additionalProperties"), v)
	}
	return err
}
