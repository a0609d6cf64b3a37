package jsonschema

import (
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/schema/jsontree"
)

func (c *comparison) objects(r, w node) {
	c.bounds(r, w, "minProperties", "maxProperties")
	c.unchanged(r, w, "propertyNames", "PROPERTY_NAMES")
	c.dependencies(r, w)
	c.required(r, w)
	readers, writers := r.Get("properties"), w.Get("properties")
	c.Spend((readers.Len() + writers.Len()) * (1 + r.Get("patternProperties").Len() + w.Get("patternProperties").Len()))
	if c.Err() != nil {
		return
	}
	for name, writer := range writers.Members() {
		c.Within(name, func() {
			if reader := readers.Get(name); reader != nil {
				c.nodes(reader, writer)
			} else if !c.Lenient {
				c.removed("PROPERTY", c.reader.undeclared(r, name), writer)
			}
		})
	}
	required := namesIn(r.Get("required"))
	for name, reader := range readers.Members() {
		kind := "OPTIONAL_PROPERTY"
		if required[name] {
			kind = "REQUIRED_PROPERTY"
		}
		if writers.Get(name) == nil && !c.Lenient {
			c.Within(name, func() { c.added(kind, reader, c.writer.undeclared(w, name)) })
		}
	}
	for pattern, writer := range w.Get("patternProperties").Members() {
		c.Within(pattern, func() { c.nodes(r.Get("patternProperties").Get(pattern), writer) })
	}
	if !c.Lenient {
		c.additional("additionalProperties", r.Get("additionalProperties"), w.Get("additionalProperties"))
	}
}

func namesIn(list *jsontree.Value) map[string]bool {
	names := map[string]bool{}
	for _, item := range list.Items() {
		names[item.Str()] = true
	}
	return names
}

// undeclared returns the schema that an object has for a property that it does not name.
func (s *Schema) undeclared(object node, name string) node {
	for pattern, matching := range object.Get("patternProperties").Members() {
		if compiled := s.patterns[pattern]; compiled != nil && compiled.MatchString(name) {
			return matching
		}
	}
	return object.Get("additionalProperties")
}

// added compares a property or an item that only the reader declares with what the writer allows in its place.
func (c *comparison) added(kind string, reader, allowed node) {
	what := strings.ToLower(kind[strings.LastIndexByte(kind, '_')+1:])
	switch {
	case c.Try(func() { c.nodes(reader, allowed) }):
	case c.writer.shapeOf(allowed).kind == anything:
		c.Report(kind+"_ADDED_TO_OPEN_CONTENT_MODEL",
			c.Either("give the "+what+" the schema {}, or set the subject's compatibilityPolicy to LENIENT", "keep the "+what+", or forbid additional ones"),
			"only {reader} declares the %s, and {writer} allows any value for it", what)
	default:
		c.Report(strings.ToUpper(what)+"_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL", c.Either("let it accept the values that were allowed before", "keep the "+what),
			"only {reader} declares the %s, and {writer} allows other values for it", what)
	}
}

// removed compares a property or an item that only the writer declares with what the reader allows in its place.
func (c *comparison) removed(kind string, allowed, writer node) {
	what := strings.ToLower(kind)
	switch {
	case c.Try(func() { c.nodes(allowed, writer) }):
	case allowed.IsFalse():
		c.Report(kind+"_REMOVED_FROM_CLOSED_CONTENT_MODEL", c.Either("keep the "+what+", or allow additional ones", "do not add the "+what),
			"only {writer} declares the %s, and {reader} allows no additional ones", what)
	default:
		c.Report(kind+"_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL", c.Either("keep the "+what, "give it a schema that the old schema allows"),
			"only {writer} declares the %s, and {reader} allows other values for it", what)
	}
}

// additional compares additionalProperties or additionalItems.
func (c *comparison) additional(keyword string, r, w node) {
	switch {
	case c.Try(func() { c.nodes(r, w) }):
	case r.IsFalse():
		c.Report(errorType(keyword)+"_REMOVED", c.keep(keyword), "%q is false in {reader}, but not in {writer}", keyword)
	case c.writer.shapeOf(w).kind == anything:
		c.Report(errorType(keyword)+"_NARROWED", c.keep(keyword), "%q has a schema in {reader}, and allows any value in {writer}", keyword)
	default:
		c.Within(keyword, func() { c.nodes(r, w) })
	}
}

func (c *comparison) required(r, w node) {
	before := namesIn(w.Get("required"))
	c.Spend(len(before) + r.Get("required").Len())
	for _, item := range r.Get("required").Items() {
		name := item.Str()
		property := r.Get("properties").Get(name)
		if before[name] || property.Get("default") != nil || c.reader.shapeOf(property).n.Get("default") != nil {
			continue
		}
		kind := "REQUIRED_ATTRIBUTE_ADDED"
		if property != nil && w.Get("properties").Get(name) == nil && w.Get("additionalProperties").IsFalse() {
			kind = "REQUIRED_PROPERTY_ADDED_TO_UNOPEN_CONTENT_MODEL"
		}
		c.Within(name, func() {
			c.Report(kind, c.Either("make the property optional, or give it a default", "keep the property required"), "the property is required in {reader}, but not in {writer}")
		})
	}
}

func (c *comparison) dependencies(r, w node) {
	for _, keyword := range dependencyKeywords {
		for name, dependency := range r.Get(keyword).Members() {
			before := w.Get(keyword).Get(name)
			known := namesIn(before)
			c.Spend(1 + len(known) + dependency.Len())
			c.Within(name, func() {
				switch {
				case dependency.Kind() != jsontree.Array && before == nil:
					c.Report("DEPENDENCY_SCHEMA_ADDED", c.keep(keyword), "only {reader} has a schema that depends on the property")
				case dependency.Kind() != jsontree.Array:
					c.nodes(dependency, before)
				case !slices.ContainsFunc(dependency.Items(), func(item *jsontree.Value) bool { return !known[item.Str()] }):
				case before == nil:
					c.Report("DEPENDENCY_ARRAY_ADDED", c.keep(keyword), "the property requires %v in {reader}, and nothing in {writer}", dependency)
				default:
					c.Report("DEPENDENCY_ARRAY_EXTENDED", c.keep(keyword), "the property requires %v in {reader}, and %v in {writer}", dependency, before)
				}
			})
		}
	}
}
