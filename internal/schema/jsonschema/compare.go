package jsonschema

import (
	"fmt"
	"maps"
	"math/big"
	"slices"
	"strconv"
	"strings"

	"github.com/gregor-kafka/gregor/internal/schema"
)

// Compare implements schema.Compiled. The reader must accept all that the writer does, judged keyword by keyword.
func (s *Schema) Compare(writer schema.Compiled, shared *schema.Comparison) {
	c := &comparison{Comparison: shared, reader: s, writer: writer.(*Schema)}
	c.nodes(s.root, c.writer.root)
}

type comparison struct {
	*schema.Comparison
	reader, writer *Schema
	compared       schema.Memo[shape]
	reverse        *comparison // for the keyword not
}

func (c *comparison) nodes(reader, writer node) {
	c.Spend((len(c.reader.targets) + len(c.writer.targets)) / 256) // a chain of references
	c.shapes(c.reader.shapeOf(reader), c.writer.shapeOf(writer))
}

func (c *comparison) fits(r, w shape) bool { return c.Try(func() { c.shapes(r, w) }) }

// keep returns the remedy for a constraint that is stricter in the reader.
func (c *comparison) keep(keyword string) string {
	return fmt.Sprintf(c.Either("leave %q as it was, or loosen it", "leave %q as it was, or tighten it"), keyword)
}

func (c *comparison) shapes(r, w shape) {
	if r.kind == anything || w.kind == nothing || !c.Spend(1) {
		return
	}
	c.compared.Once(c.Comparison, r, w, func() {
		c.Spend(4) // a new pair takes several keyword lookups and an entry in the memo
		switch {
		case r.isSum() && w.isSum():
			c.sums(r, w)
		case r.isProduct() && w.isProduct():
			c.products(r, w)
		case r.isSum() || r.isProduct() || w.isSum() || w.isProduct():
			c.unlike(r, w)
		default:
			c.simple(r, w)
		}
	})
}

func (c *comparison) typeChanged(r, w shape) {
	c.Report("TYPE_CHANGED", c.Either("keep the type, or allow both with oneOf", "keep the type"), "{reader} has %v, and {writer} has %v", r, w)
}

// unlike compares a combination of schemas with a schema of another kind.
func (c *comparison) unlike(r, w shape) {
	var readers, writers []shape
	if r.isSum() || r.isProduct() {
		readers = c.reader.parts(r)
	}
	if w.isSum() || w.isProduct() {
		writers = c.writer.parts(w)
	}
	switch {
	case len(readers) == 1:
		c.shapes(readers[0], w)
	case len(writers) == 1:
		c.shapes(r, writers[0])
	case w.isProduct() && slices.ContainsFunc(writers, func(part shape) bool { return c.fits(r, part) }):
	case r.isSum() && slices.ContainsFunc(readers, func(part shape) bool { return c.fits(part, w) }):
	default:
		c.typeChanged(r, w)
	}
}

// explain lists the incompatibilities with the only candidate of the same kind, because they name the property.
func explain(candidates []shape, other shape, compare func(shape)) {
	alike := slices.DeleteFunc(slices.Clone(candidates), func(h shape) bool { return h.kind != other.kind })
	if len(alike) == 1 {
		compare(alike[0])
	}
}

func (c *comparison) sums(r, w shape) {
	readers, writers := c.reader.parts(r), c.writer.parts(w)
	switch {
	case r.kind == "oneOf" && w.kind == "anyOf" && len(readers) > 1:
		c.Report("COMBINED_TYPE_CHANGED", "keep the keyword", "{reader} has oneOf, and {writer} has anyOf")
		return
	case len(readers) < len(writers):
		c.Report("SUM_TYPE_NARROWED", c.Either("keep all alternatives", "add no alternative"), "{reader} has %d alternatives, and {writer} has %d", len(readers), len(writers))
		return
	}
	for i, part := range writers {
		if c.fits(readers[i], part) || slices.ContainsFunc(readers, func(candidate shape) bool { return c.fits(candidate, part) }) {
			continue
		}
		explain(readers, part, func(candidate shape) { c.shapes(candidate, part) })
		c.Report("COMBINED_TYPE_SUBSCHEMAS_CHANGED", c.Either("keep that alternative", "remove that alternative"),
			"no alternative of {reader} accepts alternative %d (%v) of {writer}", i+1, part)
	}
}

func (c *comparison) products(r, w shape) {
	readers, writers := c.reader.parts(r), c.writer.parts(w)
	if len(readers) > len(writers) {
		c.Report("PRODUCT_TYPE_EXTENDED", c.Either("add no constraint", "keep all constraints"), "{reader} combines %d constraints, and {writer} only %d", len(readers), len(writers))
		return
	}
	for i, part := range readers {
		if c.fits(part, writers[i]) || slices.ContainsFunc(writers, func(candidate shape) bool { return c.fits(part, candidate) }) {
			continue
		}
		explain(writers, part, func(candidate shape) { c.shapes(part, candidate) })
		c.Report("COMBINED_TYPE_SUBSCHEMAS_CHANGED", "leave that constraint as it was", "constraint %d (%v) of {reader} does not follow from {writer}", i+1, part)
	}
}

func (c *comparison) simple(r, w shape) {
	switch {
	case r.kind == "integer" && w.kind == "number":
		c.Report("TYPE_NARROWED", "keep the type", "{reader} has integer, and {writer} has number")
	case r.kind != w.kind && (r.kind != "number" || w.kind != "integer"):
		c.typeChanged(r, w)
	case r.kind == "number" || r.kind == "integer":
		c.numbers(r.n, w.n)
	case r.kind == "string":
		c.bounds(r.n, w.n, "minLength", "maxLength")
		c.unchanged(r.n, w.n, "pattern", "PATTERN")
	case r.kind == "array":
		c.arrays(r.n, w.n)
	case r.kind == "object":
		c.objects(r.n, w.n)
	case r.kind == "enum":
		c.enums(r.n, w.n)
	case r.kind == "not":
		if !c.Try(func() { c.reversed().nodes(w.n.Get("not"), r.n.Get("not")) }) {
			c.Report("NOT_TYPE_EXTENDED", `leave "not" as it was`, `"not" excludes more in {reader} than in {writer}`)
		}
	case r.kind == "if":
		if r.n.Get("if").Identity() != w.n.Get("if").Identity() {
			c.Report("TYPE_CHANGED", `leave "if" as it was`, `"if" differs between {reader} and {writer}`)
		}
		c.nodes(r.n.Get("then"), w.n.Get("then"))
		c.nodes(r.n.Get("else"), w.n.Get("else"))
	}
}

func (c *comparison) reversed() *comparison {
	if c.reverse == nil {
		c.reverse = &comparison{Comparison: c.Comparison, reader: c.writer, writer: c.reader, reverse: c}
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
	limit, before := c.reader.numbers[r.Get(keyword)], c.writer.numbers[w.Get(keyword)]
	switch {
	case limit != nil && before == nil, r.Get(keyword).IsTrue() && !w.Get(keyword).IsTrue():
		c.Report(errorType(keyword)+"_ADDED", c.keep(keyword), "%q is %v in {reader}, and is missing in {writer}", keyword, r.Get(keyword))
	case limit != nil && limit.Cmp(before) == stricter:
		c.Report(errorType(keyword)+change, c.keep(keyword), "%q is %v in {reader} and %v in {writer}", keyword, r.Get(keyword), w.Get(keyword))
	}
}

// unchanged reports a keyword that the reader has, unless the writer has the same value.
func (c *comparison) unchanged(r, w node, keyword, kind string) {
	switch value := r.Get(keyword); {
	case value == nil:
	case w.Get(keyword) == nil:
		c.Report(kind+"_ADDED", c.keep(keyword), "%q is %v in {reader}, and is missing in {writer}", keyword, value)
	case value.Identity() != w.Get(keyword).Identity():
		c.Report(kind+"_CHANGED", c.keep(keyword), "%q is %v in {reader} and %v in {writer}", keyword, value, w.Get(keyword))
	}
}

func (c *comparison) numbers(r, w node) {
	c.bounds(r, w, "minimum", "maximum")
	c.bounds(r, w, "exclusiveMinimum", "exclusiveMaximum")
	step, before := c.reader.numbers[r.Get("multipleOf")], c.writer.numbers[w.Get("multipleOf")]
	switch {
	case step == nil || before != nil && new(big.Rat).Quo(before, step).IsInt():
	case before != nil && new(big.Rat).Quo(step, before).IsInt():
		c.Report("MULTIPLE_OF_EXPANDED", c.keep("multipleOf"), `"multipleOf" is %v in {reader} and %v in {writer}`, r.Get("multipleOf"), w.Get("multipleOf"))
	default:
		c.unchanged(r, w, "multipleOf", "MULTIPLE_OF")
	}
}

func (c *comparison) enums(r, w node) {
	readers, writers := c.reader.values[r], c.writer.values[w]
	c.Spend(len(writers))
	missing := slices.DeleteFunc(slices.Sorted(maps.Keys(writers)), func(value string) bool { return readers[value] })
	if len(missing) == 0 {
		return
	}
	kind := "ENUM_ARRAY_CHANGED"
	if len(readers)+len(missing) == len(writers) {
		kind = "ENUM_ARRAY_NARROWED"
	}
	c.Report(kind, c.Either("keep the values", "add no value"), "{reader} lacks the values %s of {writer}", strings.Join(missing, ", "))
}

func (c *comparison) arrays(r, w node) {
	c.bounds(r, w, "minItems", "maxItems")
	c.bounds(r, w, "minContains", "maxContains")
	c.unchanged(r, w, "contains", "CONTAINS")
	if r.Get("uniqueItems").IsTrue() && !w.Get("uniqueItems").IsTrue() {
		c.Report("UNIQUE_ITEMS_ADDED", c.keep("uniqueItems"), "the items must be unique in {reader}, but not in {writer}")
	}
	readers, readerRest := itemsOf(r)
	writers, writerRest := itemsOf(w)
	for i := range max(len(readers), len(writers)) {
		c.Within(strconv.Itoa(i), func() {
			switch {
			case i >= len(writers):
				c.added("ITEM", readers[i], writerRest)
			case i >= len(readers):
				c.removed("ITEM", readerRest, writers[i])
			default:
				c.nodes(readers[i], writers[i])
			}
		})
	}
	if len(readers)+len(writers) == 0 {
		c.Within("items", func() { c.nodes(readerRest, writerRest) })
	} else {
		c.additional("additionalItems", readerRest, writerRest)
	}
}
