package jsonschema

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"

	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/schema/jsontree"
)

// Check implements schema.Compiled. It does not check format, or a pattern that compilePattern does not support.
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
	v, err := parse(json, budget)
	if err != nil {
		return nil, err
	}
	c := &checker{Schema: s, budget: budget}
	err = c.check(s.root, v, nil)
	return v, cmp.Or(c.budget.Err(), c.matcher.err, err)
}

type checker struct {
	*Schema
	matcher
	scope []*resource // through which the current subschema was reached, from the outermost
}

// evaluated tells for each item or member of a value whether a subschema has applied to it. It is nil if no keyword needs that.
type evaluated []bool

func (e evaluated) mark(i int) {
	if e != nil {
		e[i] = true
	}
}

// A violation is a keyword that a value does not satisfy. Its text is made on demand, because most are discarded by anyOf.
type violation struct {
	keyword      string
	limit, value *jsontree.Value
}

func (v *violation) Error() string {
	return fmt.Sprintf("%v does not satisfy %q: %v", excerpt{v.value}, v.keyword, excerpt{v.limit})
}

var (
	errForbidden = errors.New("the schema does not allow it")
	errMissing   = errors.New("it is required, but missing")
)

// check validates a value. Only if it is valid, check adds to outer what the subschema has evaluated.
func (c *checker) check(n node, v *jsontree.Value, outer evaluated) error {
	if !c.budget.Enter() {
		return c.budget.Err()
	}
	defer c.budget.Leave()
	if n.IsFalse() {
		return errForbidden
	}
	if n.Kind() != jsontree.Object {
		return nil
	}
	if depth := len(c.scope); depth == 0 || c.scope[depth-1] != n.resource {
		c.scope = append(c.scope, n.resource)
		defer func() { c.scope = c.scope[:depth] }()
	}
	if n.onlyRefers() {
		return c.check(c.target(n, "$ref"), v, outer)
	}
	if v.Len() == 0 || outer == nil && unevaluated(n, v).missing() {
		return c.keywords(n, v, nil)
	}
	if !c.budget.Spend(1+v.Len()/bytesPerStep) || !c.budget.Take(v.Len()) {
		return c.budget.Err()
	}
	defer c.budget.Free(v.Len())
	seen := make(evaluated, v.Len())
	if err := c.keywords(n, v, seen); err != nil {
		return err
	}
	for i := range outer {
		outer[i] = outer[i] || seen[i]
	}
	return nil
}

func unevaluated(n node, v *jsontree.Value) node {
	if v.Kind() == jsontree.Array {
		return n.sub("unevaluatedItems")
	}
	return n.sub("unevaluatedProperties")
}

func (c *checker) keywords(n node, v *jsontree.Value, seen evaluated) error {
	for keyword, value := range n.Members() {
		if !c.budget.Spend(1) {
			return c.budget.Err()
		}
		if !n.draft.has(keyword) || n.lacksValidation && !appliesSubschemas(keyword) {
			continue
		}
		if err := c.apply(n, keyword, value, v, seen); err != nil {
			return err
		}
	}
	switch v.Kind() {
	case jsontree.Object:
		return c.members(n, v, seen)
	case jsontree.Array:
		return c.items(n, v, seen)
	}
	return nil
}

// apply checks one keyword, except for those that assign subschemas to items and members.
func (c *checker) apply(n node, keyword string, value, v *jsontree.Value, seen evaluated) error {
	switch keyword {
	case "$ref", "$dynamicRef", "$recursiveRef":
		return c.check(c.follow(n, keyword), v, seen)
	case "allOf":
		for _, part := range value.Items() {
			if err := c.check(n.child(part), v, seen); err != nil {
				return err
			}
		}
	case "if":
		if c.check(n.child(value), v, seen) == nil {
			return c.check(n.sub("then"), v, seen)
		}
		return c.check(n.sub("else"), v, seen)
	case "required":
		return c.required(value, v)
	case "dependencies", "dependentRequired", "dependentSchemas":
		for name := range v.Members() {
			dependency := member(value, name, c.budget)
			if err := cmp.Or(c.required(dependency, v), c.check(n.child(dependency), v, seen)); err != nil {
				return err
			}
		}
	default:
		if !c.satisfies(n, keyword, value, v, seen) {
			return &violation{keyword, value, v}
		}
	}
	return nil
}

// follow returns the target of a reference. A dynamic one leads to the outermost resource that has the same anchor.
func (c *checker) follow(n node, keyword string) node {
	target := c.target(n, keyword)
	if keyword == "$ref" || !c.budget.Spend(len(c.scope)*(1+len(n.Get(keyword).Str())/bytesPerStep)) {
		return target
	}
	_, name := splitURI(n.Get(keyword).Str())
	recursive := keyword == "$recursiveRef" && target.Get("$recursiveAnchor").IsTrue()
	dynamic := keyword == "$dynamicRef" && name != "" && target.Get("$dynamicAnchor").Str() == name
	for _, r := range c.scope {
		if recursive && r.top.Get("$recursiveAnchor").IsTrue() {
			return node{r.top, r}
		}
		if outer := r.document.anchors[anchor{r, name}]; dynamic && outer.Get("$dynamicAnchor").Str() == name {
			return outer
		}
	}
	return target
}

// member is Get for a name that can be long.
func member(object *jsontree.Value, name string, budget *schema.Budget) *jsontree.Value {
	if !budget.Spend(1 + len(name)/bytesPerStep) {
		return nil
	}
	return object.Get(name)
}

func (c *checker) required(names, v *jsontree.Value) error {
	if v.Kind() != jsontree.Object {
		return nil
	}
	for _, name := range names.Items() {
		if member(v, name.Str(), c.budget) == nil {
			return schema.InField(shorten(name.Str()), errMissing)
		}
	}
	return nil
}

func (c *checker) items(n node, v *jsontree.Value, seen evaluated) error {
	first, rest := n.tuple()
	for i, item := range v.Items() {
		applied := rest
		switch {
		case i < len(first):
			applied = n.child(first[i])
		case rest.missing() && seen == nil:
			return nil
		case rest.missing() && !seen[i]:
			applied = unevaluated(n, v)
		}
		if err := c.part(applied, item, seen, i); err != nil {
			return schema.InField(strconv.Itoa(i), err)
		}
	}
	return nil
}

// part checks item or member i.
func (c *checker) part(n node, v *jsontree.Value, seen evaluated, i int) error {
	if !n.missing() {
		seen.mark(i)
	}
	return c.check(n, v, nil)
}

func (c *checker) members(n node, v *jsontree.Value, seen evaluated) error {
	i := 0
	for name, value := range v.Members() {
		err := c.property(n, name, value, seen, i)
		if err == nil && seen != nil && !seen[i] {
			err = c.part(unevaluated(n, v), value, seen, i)
		}
		if err != nil {
			return schema.InField(shorten(name), err)
		}
		i++
	}
	return nil
}

func (c *checker) property(n node, name string, v *jsontree.Value, seen evaluated, i int) error {
	if names := n.sub("propertyNames"); !names.missing() {
		if err := c.check(names, jsontree.NewString(name), nil); err != nil {
			return err
		}
	}
	applied := n.child(member(n.Get("properties"), name, c.budget))
	for pattern, matching := range n.Get("patternProperties").Members() {
		matches, supported := c.match(pattern, name)
		if applied.missing() && (matches || !supported) {
			applied = acceptAll
		}
		if !matches {
			continue
		}
		if err := c.check(n.child(matching), v, nil); err != nil {
			return err
		}
	}
	if applied.missing() {
		applied = n.sub("additionalProperties")
	}
	return c.part(applied, v, seen, i)
}
