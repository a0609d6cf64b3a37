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
	p := printer{normalize: normalize, isKnown: func(n *node) bool { return n.imported }, printed: map[*node]bool{}}
	return p.print(s.root, "").String()
}

// Resolved is like Canonical, but includes the definitions from references.
func (s *Schema) Resolved() string {
	p := printer{isKnown: func(*node) bool { return false }, printed: map[*node]bool{}}
	return p.print(s.root, "").String()
}

// shallowText returns a definition with all other named types as names, in order to compare it with another.
func shallowText(root *node) string {
	p := printer{normalize: true, isKnown: func(n *node) bool { return n != root }, printed: map[*node]bool{}}
	return p.print(root, "").String()
}

type printer struct {
	normalize bool
	isKnown   func(*node) bool // the reader of the text has the definition
	printed   map[*node]bool
}

// print returns a type as it is written within a namespace.
func (p *printer) print(n *node, space string) *jsontree.Value {
	if n.kind.isNamed() {
		return p.named(n, space)
	}
	name := jsontree.NewString(n.kind.String())
	v := jsontree.NewObject().Set("type", name)
	switch {
	case n.kind == union:
		var branches []*jsontree.Value
		for _, branch := range n.types {
			branches = append(branches, p.print(branch, space))
		}
		return jsontree.NewArray(branches...)
	case n.kind == array:
		v.Set("items", p.print(n.types[0], space))
	case n.kind == dictionary:
		v.Set("values", p.print(n.types[0], space))
	case n.props.Len() == 0:
		return name
	}
	return p.addProps(v, n.props)
}

func (p *printer) named(n *node, space string) *jsontree.Value {
	if p.isKnown(n) || p.printed[n] {
		return jsontree.NewString(n.within(space))
	}
	p.printed[n] = true
	kind := n.kind.String()
	if n.isError {
		kind = "error"
	}
	v := jsontree.NewObject().Set("type", jsontree.NewString(kind)).Set("name", jsontree.NewString(n.name))
	if n.space != space {
		v.Set("namespace", jsontree.NewString(n.space))
	}
	v.Set("doc", n.doc)
	switch n.kind {
	case fixed:
		v.Set("size", jsontree.NewInt(n.size))
	case enum:
		v.Set("symbols", jsontree.NewStrings(n.symbols)).Set("default", n.fallback)
	default:
		fields := make([]*jsontree.Value, len(n.fields))
		for i, f := range n.fields {
			fields[i] = p.field(f, n.space)
		}
		v.Set("fields", jsontree.NewArray(fields...))
	}
	var aliases []string
	for _, alias := range n.aliases {
		if alias.space == "" && n.space != "" {
			aliases = append(aliases, "."+alias.name)
		} else {
			aliases = append(aliases, alias.within(n.space))
		}
	}
	return p.addProps(v, n.props).Set("aliases", p.aliases(unique(aliases)))
}

// within returns the name without its namespace, unless that would change its meaning.
func (n fullName) within(space string) string {
	if n.space == space && !slices.Contains(kindNames[:], n.name) {
		return n.name
	}
	return n.String()
}

func (p *printer) field(f *field, space string) *jsontree.Value {
	v := jsontree.NewObject().Set("name", jsontree.NewString(f.name)).Set("type", p.print(f.typ, space)).Set("doc", f.doc)
	initial := f.initial
	if x, ok := floatOf(initial); ok && initial.Kind() == jsontree.String && (f.typ.kind == float || f.typ.kind == double) {
		initial = javaDouble(x)
	}
	v.Set("default", p.value(initial))
	if f.order != "" && f.order != "ascending" {
		v.Set("order", jsontree.NewString(f.order))
	}
	return p.addProps(v.Set("aliases", p.aliases(f.aliases)), f.props)
}

func (p *printer) aliases(list []string) *jsontree.Value {
	if len(list) == 0 {
		return nil
	}
	if p.normalize {
		list = slices.Sorted(slices.Values(list))
	}
	return jsontree.NewStrings(list)
}

func (p *printer) addProps(v, props *jsontree.Value) *jsontree.Value {
	for key, member := range p.value(props).Members() {
		v.Set(key, member)
	}
	return v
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

// Meanings implements schema.Compiled.
func (s *Schema) Meanings(normalize bool) []schema.Digest {
	return []schema.Digest{schema.DigestOf(s.Canonical(normalize))}
}
