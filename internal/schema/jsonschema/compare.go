package jsonschema

import (
	"fmt"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/schema/jsontree"
)

// Compare implements schema.Compiled. The reader must accept all that the writer does, judged keyword by keyword. Like Confluent's
// registry, it disregards changes within if, then, else, contains, propertyNames and patternProperties.
func (s *Schema) Compare(writer schema.Compiled, shared *schema.Comparison) {
	sideOf := func(s *Schema) *side { return &side{s, shared.Budget, map[*jsontree.Value]*shape{}} }
	c := &comparison{Comparison: shared, reader: sideOf(s), writer: sideOf(writer.(*Schema)), patterns: &matcher{budget: shared.Budget}}
	c.nodes(s.root, c.writer.root)
	if c.patterns.err != nil && c.Take(0) { // unless the Account has failed, a pattern has exceeded a limit
		c.Spend(schema.StepsMax)
	}
}

type comparison struct {
	*schema.Comparison
	reader, writer *side
	patterns       *matcher
	compared       schema.Memo[*shape]
	reverse        *comparison // for the keyword not
}

func (c *comparison) nodes(reader, writer node) {
	c.shapes(c.reader.shapeOf(reader), c.writer.shapeOf(writer))
}

func (c *comparison) fits(r, w *shape) bool { return c.Try(func() { c.shapes(r, w) }) }

// keep returns the remedy for a constraint that is stricter in the reader.
func (c *comparison) keep(keyword string) string {
	return fmt.Sprintf(c.Either("leave %q as it was, or loosen it", "leave %q as it was, or tighten it"), keyword)
}

func (c *comparison) shapes(r, w *shape) {
	compare := c.simple
	switch {
	case !c.Spend(2) || r.kind == anything || w.kind == nothing:
		return
	case r.isCombined() && w.isCombined():
		compare = c.combinations
	case r.isCombined() || w.isCombined():
		compare = c.unlike
	case r.kind != w.kind || !slices.Contains([]string{"object", "array", "not", "enum"}, r.kind): // not worth remembering
		c.simple(r, w)
		return
	}
	c.compared.Once(c.Comparison, r, w, func() {
		c.Spend(8) // a new pair takes many keyword lookups
		compare(r, w)
	})
}

func (c *comparison) typeChanged(r, w *shape) {
	if r.n.Get("connect.type").Str() == "bytes" && w.n.Get("connect.type").Str() == "bytes" {
		return // Kafka Connect has written decimals both as strings and as numbers
	}
	c.Report("TYPE_CHANGED", c.Either("keep the type, or allow both with oneOf", "keep the type"), "{reader} has %v, and {writer} has %v", r, w)
}

func (c *comparison) simple(r, w *shape) {
	switch {
	case r.kind == "integer" && w.kind == "number":
		c.Report("TYPE_NARROWED", "keep the type", "{reader} has integer, and {writer} has number")
	case r.kind != w.kind && (r.kind != "number" || w.kind != "integer"):
		c.typeChanged(r, w)
	case r.kind == "number" || r.kind == "integer":
		c.numbers(r.n, w.n)
	case r.kind == "string":
		c.strings(r.n, w.n)
	case r.kind == "array":
		c.arrays(r.n, w.n)
	case r.kind == "object":
		c.objects(r.n, w.n)
	case r.kind == "enum" || r.kind == "const":
		c.enums(r.n, w.n, r.kind)
	case r.kind == "not":
		if !c.Try(func() { c.reversed().nodes(w.n.sub("not"), r.n.sub("not")) }) {
			c.Report("NOT_TYPE_EXTENDED", `leave "not" as it was`, `"not" excludes more in {reader} than in {writer}`)
		}
	}
}

func (c *comparison) reversed() *comparison {
	if c.reverse == nil {
		c.reverse = &comparison{Comparison: c.Comparison, reader: c.writer, writer: c.reader, patterns: c.patterns, reverse: c}
	}
	return c.reverse
}

// errorType converts minLength to MIN_LENGTH.
func errorType(keyword string) string {
	var b strings.Builder
	for _, r := range keyword {
		if r < 'a' {
			b.WriteByte('_')
		}
		b.WriteRune(r)
	}
	return strings.ToUpper(b.String())
}

// bounds compares a lower and an upper limit.
func (c *comparison) bounds(r, w node, lower, upper string) {
	c.bound(r, w, lower, 1, "_INCREASED")
	c.bound(r, w, upper, -1, "_DECREASED")
}

func (c *comparison) bound(r, w node, keyword string, stricter int, change string) {
	switch limit, before := r.keyword(keyword), w.keyword(keyword); {
	case limit.Kind() != jsontree.Number:
	case before.Kind() != jsontree.Number:
		c.changed(r, w, keyword, "_ADDED")
	case decimalOf(limit, c.Budget).compare(decimalOf(before, c.Budget)) == stricter:
		c.changed(r, w, keyword, change)
	}
}

// changed reports a keyword that is stricter in the reader.
func (c *comparison) changed(r, w node, keyword, change string) {
	c.Spend(8)
	if w.Get(keyword) == nil {
		c.Report(errorType(keyword)+"_ADDED", c.keep(keyword), "%q is %v in {reader}, and is missing in {writer}", keyword, excerpt{r.Get(keyword)})
		return
	}
	c.Report(errorType(keyword)+change, c.keep(keyword), "%q is %v in {reader} and %v in {writer}", keyword, excerpt{r.Get(keyword)}, excerpt{w.Get(keyword)})
}

func (c *comparison) strings(r, w node) {
	c.bounds(r, w, "minLength", "maxLength")
	pattern := r.Get("pattern").Str()
	if c.Spend(len(pattern)/bytesPerStep) && pattern != "" && pattern != w.Get("pattern").Str() {
		c.changed(r, w, "pattern", "_CHANGED")
	}
}

func (c *comparison) numbers(r, w node) {
	c.bounds(r, w, "minimum", "maximum")
	c.bounds(r, w, "exclusiveMinimum", "exclusiveMaximum")
	step, before := r.Get("multipleOf"), w.Get("multipleOf")
	divides := func(a, b *jsontree.Value) bool {
		return decimalOf(b, c.Budget).isMultipleOf(decimalOf(a, c.Budget), c.Budget)
	}
	switch {
	case step.Kind() != jsontree.Number:
	case before.Kind() != jsontree.Number:
		c.changed(r, w, "multipleOf", "_ADDED")
	case divides(step, before):
	case divides(before, step):
		c.changed(r, w, "multipleOf", "_EXPANDED")
	default:
		c.changed(r, w, "multipleOf", "_CHANGED")
	}
}

func (c *comparison) enums(r, w node, keyword string) {
	readers, writers := c.reader.allowed(r, keyword), c.writer.allowed(w, keyword)
	if readers == nil || writers == nil || readers.includes(writers, c.Budget) {
		return
	}
	kind, missing := "ENUM_ARRAY_CHANGED", w.Get(keyword)
	if writers.includes(readers, c.Budget) {
		kind = "ENUM_ARRAY_NARROWED"
	}
	if keyword == "enum" {
		kept := func(v *jsontree.Value) bool { return readers.has(digestOf(v, true, c.Budget)) }
		missing = jsontree.NewArray(slices.DeleteFunc(slices.Clone(missing.Items()), kept)...)
	}
	c.Report(kind, c.Either("keep the values", "add no value"), "{reader} lacks the values %v of {writer}", excerpt{missing})
}
