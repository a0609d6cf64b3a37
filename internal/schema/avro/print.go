package avro

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/schema/jsontree"
)

// Canonical implements schema.Compiled. The text is that of Java's Schema.toString, with the types of references as
// names. It is not Avro's Parsing Canonical Form, which drops docs and defaults.
func (s *Schema) Canonical(normalize bool) string {
	return textOf(s.root, normalize, func(n *node) bool { return s.own[n.fullName] == nil })
}

// Resolved is like Canonical, but includes the definitions from references.
func (s *Schema) Resolved() string { return textOf(s.root, false, noneKnown) }

// Meanings implements schema.Compiled. It does not matter which types come from references, because serializers write them out.
func (s *Schema) Meanings(normalize bool) []schema.Digest {
	return []schema.Digest{schema.DigestOf(textOf(s.root, normalize, noneKnown))}
}

func noneKnown(*node) bool { return false }

// shallowText returns a definition with all other named types as names, in order to compare it with another.
func shallowText(root *node) string {
	return textOf(root, true, func(n *node) bool { return n != root })
}

func textOf(root *node, normalize bool, isKnown func(*node) bool) string {
	p := printer{normalize: normalize, isKnown: isKnown, printed: map[*node]bool{}}
	p.print(root, "")
	return string(p.out)
}

type printer struct {
	normalize bool
	isKnown   func(*node) bool // the reader of the text has the definition
	printed   map[*node]bool
	out       []byte
}

func (p *printer) raw(json string) { p.out = append(p.out, json...) }

// quoted writes some JSON, and then a string.
func (p *printer) quoted(json, s string) { p.out = jsontree.AppendString(append(p.out, json...), s) }

// member continues an object, unless v is nil.
func (p *printer) member(name string, v *jsontree.Value) {
	if v != nil {
		p.quoted(",", name)
		p.out = v.Append(append(p.out, ':'))
	}
}

// list writes some JSON, and then an array.
func list[T any](p *printer, json string, items []T, write func(T)) {
	p.raw(json + "[")
	for i, item := range items {
		if i > 0 {
			p.raw(",")
		}
		write(item)
	}
	p.raw("]")
}

// print writes a type as it is written within a namespace.
func (p *printer) print(n *node, space string) {
	switch {
	case n.kind.isNamed() && (p.printed[n] || p.isKnown(n)):
		p.quoted("", n.within(space))
	case n.kind.isNamed():
		p.define(n, space)
	case n.kind == union:
		list(p, "", n.types, func(branch *node) { p.print(branch, space) })
	case n.types == nil && n.props.Len() == 0:
		p.quoted("", n.kind.String())
	default:
		p.quoted(`{"type":`, n.kind.String())
		switch n.kind {
		case array:
			p.raw(`,"items":`)
			p.print(n.types[0], space)
		case dictionary:
			p.raw(`,"values":`)
			p.print(n.types[0], space)
		}
		p.props(n.props)
		p.raw("}")
	}
}

func (p *printer) define(n *node, space string) {
	p.printed[n] = true
	kind := n.kind.String()
	if n.isError {
		kind = "error"
	}
	p.quoted(`{"type":`, kind)
	p.quoted(`,"name":`, n.name)
	if n.space != space {
		p.quoted(`,"namespace":`, n.space)
	}
	p.member("doc", n.doc)
	switch n.kind {
	case fixed:
		p.member("size", jsontree.NewInt(n.size))
	case enum:
		list(p, `,"symbols":`, n.symbols, func(symbol string) { p.quoted("", symbol) })
		p.member("default", n.fallback)
	default:
		list(p, `,"fields":`, n.fields, func(f *field) { p.field(f, n.space) })
	}
	var aliases []string
	for _, alias := range n.aliases {
		if alias.space == "" && n.space != "" {
			aliases = append(aliases, "."+alias.name)
		} else {
			aliases = append(aliases, alias.within(n.space))
		}
	}
	p.props(n.props)
	p.aliases(unique(aliases))
	p.raw("}")
}

// within returns the name without its namespace, unless that would change its meaning.
func (n fullName) within(space string) string {
	if n.space == space && !slices.Contains(kindNames[:], n.name) {
		return n.name
	}
	return n.String()
}

// printedExtra returns by how much the result of within can exceed the name as it was written.
func (n fullName) printedExtra() int {
	if slices.Contains(kindNames[:], n.name) {
		return len(n.space)
	}
	return 0
}

func (p *printer) field(f *field, space string) {
	p.quoted(`{"name":`, f.name)
	p.raw(`,"type":`)
	p.print(f.typ, space)
	p.member("doc", f.doc)
	initial := f.initial
	if initial.Kind() == jsontree.String && (f.typ.kind == float || f.typ.kind == double) {
		if x, ok := floatOf(initial); ok {
			initial = javaDouble(x)
		}
	}
	p.member("default", p.value(initial))
	if f.order != "" && f.order != "ascending" {
		p.quoted(`,"order":`, f.order)
	}
	p.aliases(f.aliases)
	p.props(f.props)
	p.raw("}")
}

func (p *printer) aliases(names []string) {
	if len(names) == 0 {
		return
	}
	if p.normalize {
		names = slices.Sorted(slices.Values(names))
	}
	list(p, `,"aliases":`, names, func(name string) { p.quoted("", name) })
}

func (p *printer) props(props *jsontree.Value) {
	for name, member := range p.value(props).Members() {
		p.member(name, member)
	}
}

// value returns a default or a property as Java prints it after it has read fractions as doubles.
func (p *printer) value(v *jsontree.Value) *jsontree.Value {
	if p.normalize {
		v = v.Sorted()
	}
	return v.Transform(func(c *jsontree.Value) *jsontree.Value {
		if !strings.ContainsAny(c.Digits(), ".eE") {
			return c
		}
		x, _ := floatOf(c)
		return javaDouble(x)
	})
}

// floatOf returns a number, or a string that holds a number, NaN or Infinity.
func floatOf(v *jsontree.Value) (_ float64, ok bool) {
	x, err := strconv.ParseFloat(v.Digits()+v.Str(), 64)
	return x, err == nil || v.Kind() == jsontree.Number // a number out of range is infinite
}

// javaDouble returns x in the notation of Double.toString.
func javaDouble(x float64) *jsontree.Value {
	switch size := math.Abs(x); {
	case math.IsNaN(x):
		return jsontree.NewString("NaN")
	case math.IsInf(x, 1):
		return jsontree.NewString("Infinity")
	case math.IsInf(x, -1):
		return jsontree.NewString("-Infinity")
	case size == 0 || 1e-3 <= size && size < 1e7:
		return jsontree.NewNumber(withFraction(strconv.FormatFloat(x, 'f', -1, 64)))
	}
	mantissa, exponent, _ := strings.Cut(strconv.FormatFloat(x, 'e', -1, 64), "e")
	power, _ := strconv.Atoi(exponent)
	return jsontree.NewNumber(withFraction(mantissa) + "E" + strconv.Itoa(power))
}

func withFraction(digits string) string {
	if strings.Contains(digits, ".") {
		return digits
	}
	return digits + ".0"
}
