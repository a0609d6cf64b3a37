package jsonschema

import "strings"

// A content is what an object or an array allows in addition to the properties or items that it declares.
type content struct {
	additional, unevaluated node
	patterned               bool // patternProperties is not empty
}

// rest returns the schema for an undeclared property or item, and whether the content model is open. The schema is missing
// if it is open or closed.
func (s *side) rest(c content) (n node, open bool) {
	n = c.additional
	if unrestricted(n) {
		n = c.unevaluated
		if s.shapeOf(n).kind == anything {
			return node{}, !c.patterned
		}
	}
	if n.IsFalse() {
		return node{}, false
	}
	return n, false
}

func unrestricted(n node) bool { return n.missing() || n.IsTrue() }

// added compares a property or an item that only the reader declares with what the writer allows in its place.
func (c *comparison) added(kind string, reader, allowed node, open bool) {
	c.Spend(4)
	what := "property"
	if kind == "ITEM" {
		what = "item"
	}
	switch {
	case open && c.reader.shapeOf(reader).kind != anything:
		remedy := "give the " + what + " the schema {}"
		if kind != "ITEM" {
			remedy += ", or leave it optional and set the subject's compatibilityPolicy to LENIENT"
		}
		c.Report(kind+"_ADDED_TO_OPEN_CONTENT_MODEL", c.Either(remedy, "keep the "+what+", or forbid additional ones"),
			"only {reader} declares the %s, and {writer} allows additional ones", what)
	case !allowed.missing() && !c.Try(func() { c.nodes(reader, allowed) }):
		c.Report(strings.ToUpper(what)+"_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL", c.Either("let it accept the values that were allowed before", "keep the "+what),
			"only {reader} declares the %s, and {writer} allows other values for it", what)
	}
}

// removed compares a property or an item that only the writer declares with what the reader allows in its place.
func (c *comparison) removed(kind string, writer, allowed node, open bool) {
	c.Spend(4)
	what := strings.ToLower(kind)
	switch {
	case open || writer.IsFalse():
	case allowed.missing():
		c.Report(kind+"_REMOVED_FROM_CLOSED_CONTENT_MODEL", c.Either("keep the "+what+", or allow additional ones", "do not add the "+what),
			"only {writer} declares the %s, and {reader} restricts additional ones", what)
	case !c.Try(func() { c.nodes(allowed, writer) }):
		c.Report(kind+"_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL", c.Either("keep the "+what, "give it a schema that the old schema allows"),
			"only {writer} declares the %s, and {reader} allows other values for it", what)
	}
}

// contents compares the keywords additionalWHAT and unevaluatedWHAT. With lenient, the reader may add them or set them to false,
// but two schemas must still be compatible.
func (c *comparison) contents(what string, r, w content, lenient bool) {
	compare := func(keyword string, r, w node, narrowed bool) {
		switch {
		case w.IsFalse() || lenient && (r.IsFalse() || narrowed):
		case r.IsFalse():
			c.Report(errorType(keyword)+"_REMOVED", c.keep(keyword), "%q is false in {reader}, but not in {writer}", keyword)
		case narrowed:
			c.Report(errorType(keyword)+"_NARROWED", c.keep(keyword), "%q has a schema in {reader}, but not in {writer}", keyword)
		default:
			c.Within(keyword, func() { c.nodes(r, w) })
		}
	}
	if !unrestricted(r.additional) {
		compare("additional"+what, r.additional, w.additional, unrestricted(w.additional))
	}
	if r, w := r.unevaluated, w.unevaluated; !r.missing() {
		compare("unevaluated"+what, r, w, w.missing() || c.writer.shapeOf(w).kind == anything && c.reader.shapeOf(r).kind != anything)
	}
}
