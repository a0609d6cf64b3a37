// Package jsonschema implements JSON Schema, from draft 4 to 2020-12, for the registry. A schema without $schema is read as
// draft 7. Compatibility follows Confluent's registry.
package jsonschema

import (
	"errors"
	"fmt"
	"math/big"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/schema/jsontree"
)

// A node is a schema or subschema: an object or a boolean. nil stands for a missing one, which accepts everything.
type node = *jsontree.Value

// Limits for the regular expressions of one schema. Repetition makes the compiled form much larger than the text.
const (
	patternsMax    = 2000
	patternSizeMax = 4096
)

// A Schema is a compiled JSON Schema. It implements schema.Compiled.
type Schema struct {
	root     node
	targets  map[node]node             // of each node with $ref
	ignoring map[node]bool             // the nodes whose draft ignores all keywords beside $ref
	patterns map[string]*regexp.Regexp // nil for a pattern that Go cannot compile, such as one with lookahead
	values   map[node]map[string]bool  // of each node with enum or const: the identities of the allowed values
	numbers  map[*jsontree.Value]*big.Rat
}

// Compile parses a schema and the schemas that it refers to.
func Compile(source schema.Source) (*Schema, error) {
	s := &Schema{
		targets: map[node]node{}, ignoring: map[node]bool{}, patterns: map[string]*regexp.Regexp{}, values: map[node]map[string]bool{},
		numbers: map[*jsontree.Value]*big.Rat{},
	}
	c := &compiler{Schema: s, located: map[string]node{}, places: map[node]place{}, lenient: true}
	for _, i := range source.Imports {
		if _, err := c.document(i.Name, i.Text); err != nil {
			return nil, fmt.Errorf("reference %.200q: %w", i.Name, err)
		}
	}
	c.lenient = source.Lenient
	var err error
	if s.root, err = c.document("", source.Text); err != nil {
		return nil, err
	}
	for i := 0; i < len(c.referrers); i++ { // resolving can add referrers
		if err := c.resolve(c.referrers[i]); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// Canonical implements schema.Compiled.
func (s *Schema) Canonical(normalize bool) string {
	if normalize {
		return s.root.Sorted().String()
	}
	return s.root.String()
}

// RecordName implements schema.Compiled.
func (s *Schema) RecordName([]int) string { return s.root.Get("title").Str() }

type compiler struct {
	*Schema
	located   map[string]node // by the name of a reference, by $id, or by either with an anchor
	places    map[node]place
	referrers []node
	lenient   bool
}

// A place is what a subschema inherits from the schemas around it.
type place struct {
	base     *url.URL
	resource node // that base names
	modern   bool // draft 2019-09 or later
}

// uriMax limits $id, because each subschema's is resolved against it.
const uriMax = 2048

func (c *compiler) document(name, text string) (node, error) {
	root, err := jsontree.Parse(text)
	if err != nil {
		return nil, err
	}
	at := place{base: new(url.URL), resource: root, modern: strings.Contains(root.Get("$schema").Str(), "/draft/20")}
	if u, err := url.Parse(name); err == nil {
		at.base = u
	}
	if name != "" {
		c.located[name], c.located[at.base.ResolveReference(new(url.URL)).String()] = root, root
	}
	return root, c.visit(root, at)
}

// The keywords whose values are a schema, a list of schemas, or schemas by name.
var (
	singleKeywords = []string{"additionalItems", "additionalProperties", "contains", "else", "if", "items", "not", "propertyNames", "then", "unevaluatedItems", "unevaluatedProperties"}
	listKeywords   = []string{"allOf", "anyOf", "items", "oneOf", "prefixItems"}
	namedKeywords  = []string{"$defs", "definitions", "dependencies", "dependentSchemas", "patternProperties", "properties"}

	typeNames = []string{"array", "boolean", "integer", "null", "number", "object", "string"}
)

// visit validates a subschema, and records its identifiers and references.
func (c *compiler) visit(n node, at place) error {
	if _, seen := c.places[n]; seen || n.Kind() == jsontree.Bool {
		return nil
	}
	if n.Kind() != jsontree.Object {
		return c.unlessLenient(fmt.Errorf("a schema must be an object or a boolean, but it is %v", n.Kind()))
	}
	at = c.identify(n, at)
	c.places[n] = at
	if referenceOf(n) != nil {
		c.referrers, c.ignoring[n] = append(c.referrers, n), !at.modern
	}
	for keyword, value := range n.Members() {
		if err := c.keyword(n, keyword, value, at); err != nil {
			return schema.InField(keyword, err)
		}
	}
	return nil
}

func (c *compiler) unlessLenient(err error) error {
	if c.lenient && !errors.Is(err, schema.ErrLimit) {
		return nil
	}
	return err
}

// referenceOf returns the value of $ref. A dynamic reference is treated like a static one.
func referenceOf(n node) *jsontree.Value {
	for _, keyword := range []string{"$ref", "$dynamicRef", "$recursiveRef"} {
		if ref := n.Get(keyword); ref.Kind() == jsontree.String {
			return ref
		}
	}
	return nil
}

func (c *compiler) identify(n node, at place) place {
	id := n.Get("$id").Str()
	if id == "" && !at.modern {
		id = n.Get("id").Str()
	}
	anchors := []string{n.Get("$anchor").Str(), n.Get("$dynamicAnchor").Str()}
	if u, err := at.base.Parse(id); id != "" && err == nil && len(u.String()) <= uriMax {
		anchors = append(anchors, u.Fragment)
		u.Fragment = ""
		if !strings.HasPrefix(id, "#") {
			at.base, at.resource, c.located[u.String()] = u, n, n
		}
	}
	for _, anchor := range anchors {
		if anchor != "" {
			c.located[fmt.Sprintf("%p#%s", at.resource, anchor)] = n
		}
	}
	return at
}

func (c *compiler) keyword(n node, keyword string, value *jsontree.Value, at place) error {
	switch {
	case slices.Contains(listKeywords, keyword) && value.Kind() == jsontree.Array:
		for i, item := range value.Items() {
			if err := c.visit(item, at); err != nil {
				return schema.InField(strconv.Itoa(i), err)
			}
		}
	case slices.Contains(singleKeywords, keyword):
		return c.visit(value, at)
	case slices.Contains(namedKeywords, keyword) && value.Kind() == jsontree.Object:
		for name, member := range value.Members() {
			var err error
			if keyword == "patternProperties" {
				err = c.addPattern(name)
			}
			if err == nil && (keyword != "dependencies" || member.Kind() != jsontree.Array) {
				err = c.visit(member, at)
			}
			if err != nil {
				return schema.InField(name, err)
			}
		}
	default:
		return c.unlessLenient(c.constraint(n, keyword, value))
	}
	return nil
}

// constraint validates a keyword whose value is not a schema.
func (c *compiler) constraint(n node, keyword string, value *jsontree.Value) error {
	want := value.Kind()
	switch keyword {
	case "type":
		if names := typesOf(n); len(names) == 0 || slices.ContainsFunc(names, func(name string) bool { return !slices.Contains(typeNames, name) }) {
			return fmt.Errorf("%.100s is not one of %s, or a list of them", value, strings.Join(typeNames, ", "))
		}
	case "enum":
		want = jsontree.Array
		if n.Get("const") == nil {
			c.addValues(n, value.Items()...)
		}
	case "const":
		c.addValues(n, value)
	case "pattern":
		if value.Kind() == jsontree.String {
			return c.addPattern(value.Str())
		}
		want = jsontree.String
	case "required", "allOf", "anyOf", "oneOf", "prefixItems":
		want = jsontree.Array
	case "properties", "patternProperties", "dependencies", "dependentRequired", "dependentSchemas":
		want = jsontree.Object
	case "uniqueItems":
		want = jsontree.Bool
	case "exclusiveMinimum", "exclusiveMaximum", "minimum", "maximum", "multipleOf",
		"minLength", "maxLength", "minItems", "maxItems", "minProperties", "maxProperties", "minContains", "maxContains":
		if value.Kind() == jsontree.Bool && strings.HasPrefix(keyword, "exclusive") { // draft 4
			return nil
		}
		x := value.Rat()
		if x == nil || keyword == "multipleOf" && x.Sign() <= 0 {
			return fmt.Errorf("%.100s is not a usable number", value)
		}
		c.numbers[value] = x
	}
	if value.Kind() != want {
		return fmt.Errorf("it must be %v, but it is %v", want, value.Kind())
	}
	return nil
}

func (c *compiler) addValues(n node, values ...*jsontree.Value) {
	c.values[n] = map[string]bool{}
	for _, v := range values {
		c.values[n][v.Identity()] = true
	}
}

func (c *compiler) addPattern(pattern string) error {
	if _, known := c.patterns[pattern]; known {
		return nil
	}
	if len(c.patterns) >= patternsMax {
		return fmt.Errorf("%w: more than %d patterns", schema.ErrLimit, patternsMax)
	}
	c.patterns[pattern] = compilePattern(pattern)
	return nil
}

// typesOf returns the names in the keyword type.
func typesOf(n node) (names []string) {
	if n.Get("type").Kind() == jsontree.String {
		return []string{n.Get("type").Str()}
	}
	for _, item := range n.Get("type").Items() {
		names = append(names, item.Str())
	}
	return names
}

// resolve finds the target of a node's $ref.
func (c *compiler) resolve(n node) error {
	ref, at := referenceOf(n).Str(), c.places[n]
	name, fragment, _ := strings.Cut(ref, "#")
	target := at.resource
	if name != "" {
		target = c.located[name]
		if u, err := at.base.Parse(name); err == nil && c.located[u.String()] != nil {
			target = c.located[u.String()]
		}
	}
	if target == nil && (strings.HasPrefix(name, "http://json-schema.org/") || strings.HasPrefix(name, "https://json-schema.org/")) {
		c.targets[n] = jsontree.NewBool(true) // a metaschema
		return nil
	}
	if known, ok := c.places[target]; ok {
		at = known
	}
	if target = c.within(target, fragment); target == nil {
		return fmt.Errorf("the $ref %.200q is not in the schema or its references; a file or URL is never loaded, so add a reference with that name", ref)
	}
	c.targets[n] = target
	return c.visit(target, at)
}

// within returns the part of a schema that a JSON pointer or an anchor names, or nil.
func (c *compiler) within(n node, fragment string) node {
	if decoded, err := url.PathUnescape(fragment); err == nil {
		fragment = decoded
	}
	if fragment != "" && fragment[0] != '/' {
		return c.located[fmt.Sprintf("%p#%s", n, fragment)]
	}
	for _, step := range strings.Split(fragment, "/")[1:] {
		if i, err := strconv.Atoi(step); err == nil && 0 <= i && i < len(n.Items()) {
			n = n.Items()[i]
		} else {
			n = n.Get(strings.ReplaceAll(strings.ReplaceAll(step, "~1", "/"), "~0", "~"))
		}
	}
	return n
}

// Meanings implements schema.Compiled.
func (s *Schema) Meanings(normalize bool) []schema.Digest {
	return []schema.Digest{schema.DigestOf(s.Canonical(normalize))}
}
