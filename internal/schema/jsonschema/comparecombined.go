package jsonschema

import "slices"

// unlike compares a combination of schemas with a schema of another kind.
func (c *comparison) unlike(r, w *shape) {
	readers, writers := c.reader.parts(r), c.writer.parts(w)
	switch {
	case len(readers) == 1:
		c.shapes(readers[0], w)
	case len(writers) == 1:
		c.shapes(r, writers[0])
	case w.kind == "allOf" && slices.ContainsFunc(writers, func(part *shape) bool { return c.fits(r, part) }):
	case r.kind != "allOf" && slices.ContainsFunc(readers, func(part *shape) bool { return c.fits(part, w) }):
	default:
		c.typeChanged(r, w)
	}
}

// combinations compares two of allOf, anyOf and oneOf.
func (c *comparison) combinations(r, w *shape) {
	readers, writers := c.reader.parts(r), c.writer.parts(w)
	optional := r.kind == "anyOf" && w.kind == "allOf" && r.n.draft >= draft2019 // Confluent rejects this in earlier drafts
	if optional && slices.ContainsFunc(readers, func(part *shape) bool { return c.fits(part, w) }) {
		return
	}
	widened := r.kind == "anyOf" || len(writers) == 1 && (len(readers) == 1 || r.kind == "oneOf") || len(readers) == 1 && w.kind == "allOf"
	if r.kind != w.kind && !widened {
		c.Report("COMBINED_TYPE_CHANGED", "combine the subschemas as before", "{reader} has %s (%v), and {writer} has %s (%v)", r.kind, r, w.kind, w)
	} else if !c.Try(func() { c.pairParts(r, w, readers, writers) }) {
		c.pairParts(r, w, c.reader.distinct(r), c.writer.distinct(w))
	}
}

// pairParts requires that each part of the shorter list has a compatible part of its own in the other.
func (c *comparison) pairParts(r, w *shape, readers, writers []*shape) {
	switch {
	case len(readers) > len(writers) && r.kind == "allOf":
		c.Report("PRODUCT_TYPE_EXTENDED", c.Either("add no constraint", "keep all constraints"), "{reader} combines %d constraints, and {writer} only %d", len(readers), len(writers))
		return
	case len(readers) < len(writers) && w.kind != "allOf":
		c.Report("SUM_TYPE_NARROWED", c.Either("keep all alternatives", "add no alternative"), "{reader} has %d alternatives, and {writer} has %d", len(readers), len(writers))
		return
	}
	p := pairing{comparison: c, few: writers, many: readers, compare: func(w, r *shape) { c.shapes(r, w) }}
	problem := "subschema %d (%v) of {writer} has no compatible counterpart in {reader}"
	if len(readers) < len(writers) {
		p.few, p.many, p.compare = readers, writers, c.shapes
		problem = "subschema %d (%v) of {reader} has no compatible counterpart in {writer}"
	}
	const partSize = 16
	if !c.Spend(2+len(p.many)/8) || !c.Take(partSize*len(p.many)) {
		return
	}
	defer c.Free(partSize * len(p.many))
	p.partner, p.tried = make([]int, len(p.many)), make([]int, len(p.many))
	for i, part := range p.few {
		if !p.assign(i, i+1) {
			p.explain(part)
			c.Report("COMBINED_TYPE_SUBSCHEMAS_CHANGED", "leave that subschema as it was", problem, i+1, part)
			return
		}
	}
}

// A pairing is a bipartite matching.
type pairing struct {
	*comparison
	few, many []*shape
	compare   func(ofFew, ofMany *shape)
	partner   []int // for each of many: 1 + its index in few, or 0
	tried     []int // for each of many: the last round that tried to replace its partner
}

// assign finds a partner for few[i]. It prefers a free one near the same index, and otherwise reassigns others.
func (p *pairing) assign(i, round int) bool {
	if !p.Enter() {
		return false
	}
	defer p.Leave()
	for _, taken := range []bool{false, true} {
		for k := 0; k < len(p.many) && p.Spend(1); k++ {
			j := (i + k) % len(p.many)
			if (p.partner[j] > 0) != taken || p.tried[j] == round || !p.Try(func() { p.compare(p.few[i], p.many[j]) }) {
				continue
			}
			p.tried[j] = round
			if !taken || p.assign(p.partner[j]-1, round) {
				p.partner[j] = i + 1
				return true
			}
		}
	}
	return false
}

// explain lists the incompatibilities with the only candidate of the same kind, because they name the property.
func (p *pairing) explain(part *shape) {
	alike := func(h *shape) bool { return h.kind == part.kind }
	if i := slices.IndexFunc(p.many, alike); i >= 0 && !slices.ContainsFunc(p.many[i+1:], alike) {
		p.compare(part, p.many[i])
	}
}
