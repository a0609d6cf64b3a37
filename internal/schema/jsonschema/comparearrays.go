package jsonschema

import (
	"cmp"
	"strconv"

	"github.com/gregor-kafka/gregor/internal/schema/jsontree"
)

// itemsOf separates the schema for every item from those of a tuple, because the two are never compared with each other.
func itemsOf(n node) (every node, first []*jsontree.Value, others content) {
	first, rest := n.tuple()
	others = content{additional: rest, unevaluated: n.sub("unevaluatedItems")}
	switch {
	case len(first) > 0 || n.Get("items").Kind() == jsontree.Array:
	case n.draft < draft2019 && rest.missing():
		others.additional = n.sub("additionalItems")
	case n.draft < draft2019 || rest.Kind() != jsontree.Bool:
		every, others.additional = rest, node{}
	}
	return every, first, others
}

func (c *comparison) arrays(r, w node) {
	c.bounds(r, w, "minItems", "maxItems")
	c.contains(r, w)
	if r.Get("uniqueItems").IsTrue() && !w.Get("uniqueItems").IsTrue() {
		c.Report("UNIQUE_ITEMS_ADDED", c.keep("uniqueItems"), "the items must be unique in {reader}, but not in {writer}")
	}
	reader, readers, readerContent := itemsOf(r)
	writer, writers, writerContent := itemsOf(w)
	c.Within("items", func() {
		if !reader.missing() && writer.missing() {
			c.Report("SCHEMA_ADDED", `leave "items" as it was`, "only {reader} has one schema for all items")
		} else {
			c.nodes(reader, writer)
		}
	})
	for i := 0; i < max(len(readers), len(writers)) && c.Spend(1); i++ {
		c.Within(strconv.Itoa(i), func() {
			switch {
			case i >= len(writers):
				allowed, open := c.writer.rest(writerContent)
				c.added("ITEM", r.child(readers[i]), allowed, open)
			case i >= len(readers):
				allowed, open := c.reader.rest(readerContent)
				c.removed("ITEM", w.child(writers[i]), allowed, open)
			default:
				c.nodes(r.child(readers[i]), w.child(writers[i]))
			}
		})
	}
	c.contents("Items", readerContent, writerContent, false)
}

// contains compares how many items must match. From draft 2019-09 on, contains implies a minContains of 1.
func (c *comparison) contains(r, w node) {
	counts := func(n node) node {
		if n.draft < draft2019 {
			return n
		}
		if n.Get("contains") == nil {
			return node{}
		}
		least := cmp.Or(n.Get("minContains"), jsontree.NewInt(1))
		return node{jsontree.NewObject().Set("minContains", least).Set("maxContains", n.Get("maxContains")), n.resource}
	}
	c.bounds(counts(r), counts(w), "minContains", "maxContains")
}
