package jsonschema

import (
	"github.com/gregor-kafka/gregor/internal/schema/jsontree"
)

func (c *comparison) objects(r, w node) {
	c.bounds(r, w, "minProperties", "maxProperties")
	c.dependencies(r, w)
	readers, writers := r.Get("properties"), w.Get("properties")
	required, before := c.namesIn(r.Get("required")), c.namesIn(w.Get("required"))
	defer c.Free(entrySize * (r.Get("required").Len() + w.Get("required").Len()))
	for name, writer := range writers.Members() {
		reader := member(readers, name, c.Budget)
		if c.Err() != nil {
			return
		}
		c.Within(shorten(name), func() {
			if reader == nil {
				allowed, open := c.undeclared(c.reader, r, name)
				c.removed("PROPERTY", w.child(writer), allowed, open || c.Lenient && allowed.missing())
				return
			}
			if required[name] && !before[name] && reader.Get("default") == nil {
				c.newlyRequired("REQUIRED_ATTRIBUTE_ADDED")
			}
			c.nodes(r.child(reader), w.child(writer))
		})
	}
	for name, reader := range readers.Members() {
		if c.Err() != nil {
			return
		}
		if member(writers, name, c.Budget) == nil {
			c.Within(shorten(name), func() { c.addedProperty(r.child(reader), w, name, required[name]) })
		}
	}
	c.contents("Properties", propertiesOf(r), propertiesOf(w), c.Lenient)
}

func propertiesOf(n node) content {
	return content{n.sub("additionalProperties"), n.sub("unevaluatedProperties"), n.Get("patternProperties").Len() > 0}
}

// namesIn returns the strings of a list, and takes entrySize for each item.
func (c *comparison) namesIn(list *jsontree.Value) (names map[string]bool) {
	if !c.Take(entrySize * list.Len()) {
		return nil
	}
	names = make(map[string]bool, len(list.Items()))
	for _, item := range list.Items() {
		c.Spend(1 + len(item.Str())/bytesPerStep)
		names[item.Str()] = true
	}
	return names
}

// undeclared is side.rest for a property that an object does not name.
func (c *comparison) undeclared(s *side, object node, name string) (allowed node, open bool) {
	for pattern, matching := range object.Get("patternProperties").Members() {
		if matches, _ := c.patterns.match(pattern, name); matches {
			return object.child(matching), false
		}
	}
	return s.rest(propertiesOf(object))
}

func (c *comparison) addedProperty(reader, w node, name string, required bool) {
	allowed, open := c.undeclared(c.writer, w, name)
	kind, needed := "OPTIONAL_PROPERTY", required && reader.Get("default") == nil
	if needed {
		kind = "REQUIRED_PROPERTY"
	} else if required {
		kind = "REQUIRED_PROPERTY_WITH_DEFAULT"
	}
	c.added(kind, reader, allowed, open && (needed || !c.Lenient))
	if needed && !open {
		c.newlyRequired("REQUIRED_PROPERTY_ADDED_TO_UNOPEN_CONTENT_MODEL")
	}
}

func (c *comparison) newlyRequired(kind string) {
	c.Report(kind, c.Either("make the property optional, or give it a default", "keep the property required"), "the property is required in {reader}, but not in {writer}")
}

var dependencyKeywords = []string{"dependencies", "dependentRequired", "dependentSchemas"}

func (c *comparison) dependencies(r, w node) {
	for _, keyword := range dependencyKeywords {
		for name, dependency := range r.keyword(keyword).Members() {
			if !c.Spend(4) {
				return
			}
			var before *jsontree.Value
			for _, other := range dependencyKeywords { // the draft may have changed
				if v := member(w.keyword(other), name, c.Budget); v != nil && (v.Kind() == jsontree.Array) == (dependency.Kind() == jsontree.Array) && (before == nil || other == keyword) {
					before = v
				}
			}
			c.Within(shorten(name), func() { c.dependency(keyword, r.child(dependency), w.child(before)) })
		}
	}
}

func (c *comparison) dependency(keyword string, r, w node) {
	switch {
	case r.Kind() != jsontree.Array && w.missing():
		c.Report("DEPENDENCY_SCHEMA_ADDED", c.keep(keyword), "only {reader} has a schema that depends on the property")
	case r.Kind() != jsontree.Array:
		c.nodes(r, w)
	case w.missing() && r.Len() > 0:
		c.Report("DEPENDENCY_ARRAY_ADDED", c.keep(keyword), "the property requires %v in {reader}, and nothing in {writer}", excerpt{r.Value})
	default:
		readers, writers, kind := newValueSet(r.Items(), c.Budget), newValueSet(w.Items(), c.Budget), "DEPENDENCY_ARRAY_CHANGED"
		if readers.includes(writers, c.Budget) {
			kind = "DEPENDENCY_ARRAY_EXTENDED"
		}
		if !writers.includes(readers, c.Budget) {
			c.Report(kind, c.keep(keyword), "the property requires %v in {reader}, and %v in {writer}", excerpt{r.Value}, excerpt{w.Value})
		}
	}
}
