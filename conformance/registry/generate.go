package main

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
)

// An avroType is a generated type. All uses of a named type share one avroType, so recursion is a cycle.
type avroType struct {
	kind        string
	logical     map[string]any
	name, space string
	aliases     []string
	size        int
	symbols     []string
	hasDefault  bool // of an enum
	fields      []*avroField
	types       []*avroType // a union's branches, or the element type
}

type avroField struct {
	name       string
	aliases    []string
	typ        *avroType
	hasDefault bool
}

var (
	primitives   = []string{"null", "boolean", "int", "long", "float", "double", "bytes", "string"}
	promotions   = map[string][]string{"int": {"long", "float", "double"}, "long": {"float", "double"}, "float": {"double"}, "bytes": {"string"}, "string": {"bytes"}}
	namespaces   = []string{"a", "a", "a.b", "c"}
	logicalTypes = map[string][]string{
		"int": {"date", "time-millis"}, "long": {"time-micros", "timestamp-millis", "timestamp-micros", "local-timestamp-nanos"},
		"bytes": {"decimal"}, "string": {"uuid", "custom"}, "fixed": {"decimal", "duration"},
	}
)

type generator struct {
	*rand.Rand
	named []*avroType
	names int
}

// generatePairs returns different pairs. Each is a random schema and that schema after a few changes, in either order.
func generatePairs(seed uint64, count int) (pairs []pair) {
	random, seen := rand.New(rand.NewPCG(seed, 0)), map[pair]bool{}
	for len(pairs) < count {
		g := &generator{Rand: random}
		root := g.record(3)
		if g.oneIn(5) {
			root = g.anyType(3)
		}
		p := pair{writer: root.text()}
		for range 1 + g.IntN(4) {
			g.change(pick(g, root.reachable(nil)))
		}
		p.reader = root.text()
		if g.oneIn(3) {
			p.reader, p.writer = p.writer, p.reader
		}
		if p.reader != p.writer && !seen[p] {
			seen[p], pairs = true, append(pairs, p)
		}
	}
	return pairs
}

func pick[T any](g *generator, list []T) T { return list[g.IntN(len(list))] }

func (g *generator) oneIn(n int) bool { return g.IntN(n) == 0 }

func (g *generator) newName(prefix string) string {
	g.names++
	return fmt.Sprint(prefix, g.names)
}

// define sometimes repeats a name in another namespace, because Avro compares names without their namespaces.
func (g *generator) define(t *avroType) *avroType {
	t.name, t.space = g.newName("T"), pick(g, namespaces)
	if len(g.named) > 0 && g.oneIn(6) {
		t.name, t.space = pick(g, g.named).name, g.newName("n")
	}
	g.named = append(g.named, t)
	return t
}

func (g *generator) anyType(depth int) *avroType {
	switch n := g.IntN(14); {
	case n < 2:
		return g.define(&avroType{kind: "enum", symbols: []string{"A", "B", "C"}[:1+g.IntN(3)], hasDefault: g.oneIn(4)})
	case n < 3:
		return g.define(g.annotate(&avroType{kind: "fixed", size: 12}))
	case n < 5 && len(g.named) > 0:
		return pick(g, g.named)
	case n < 7 && depth > 0:
		return g.record(depth)
	case n < 8 && depth > 0:
		return &avroType{kind: pick(g, []string{"array", "map"}), types: []*avroType{g.anyType(depth - 1)}}
	case n < 11 && depth > 0:
		t := &avroType{kind: "union"}
		if g.oneIn(2) {
			t.types = []*avroType{{kind: "null"}}
		}
		for range 1 + g.IntN(3) {
			t.types = append(t.types, g.anyType(depth-1))
		}
		return t
	}
	return g.annotate(&avroType{kind: pick(g, primitives)})
}

// annotate replaces or removes the logical type.
func (g *generator) annotate(t *avroType) *avroType {
	t.logical = nil
	if names := logicalTypes[t.kind]; names != nil && g.oneIn(2) {
		t.logical = map[string]any{"logicalType": pick(g, names)}
		if t.logical["logicalType"] == "decimal" {
			t.logical["precision"], t.logical["scale"] = 4+g.IntN(3), g.IntN(3)
		}
	}
	return t
}

func (g *generator) record(depth int) *avroType {
	t := g.define(&avroType{kind: "record"})
	for range 1 + g.IntN(4) {
		t.fields = append(t.fields, g.field(depth-1))
	}
	return t
}

func (g *generator) field(depth int) *avroField {
	return &avroField{name: g.newName("f"), typ: g.anyType(depth), hasDefault: g.oneIn(2)}
}

func (g *generator) change(t *avroType) {
	switch {
	case t.name != "" && g.oneIn(4):
		g.rename(t)
	case t.kind == "record":
		g.changeRecord(t)
	case t.kind == "enum" && g.oneIn(4):
		t.hasDefault = !t.hasDefault
	case t.kind == "enum":
		t.symbols = append(slices.Clone(t.symbols[g.IntN(2):]), g.newName("S"))
	case t.kind == "fixed" && !g.oneIn(3):
		t.size++
	case t.kind == "union" && len(t.types) > 0 && g.oneIn(2):
		i := g.IntN(len(t.types))
		t.types = slices.Delete(t.types, i, i+1)
	case t.kind == "union":
		t.types = slices.Insert(t.types, g.IntN(len(t.types)+1), g.anyType(1))
	case t.kind == "array" || t.kind == "map":
		t.kind, t.types[0] = pick(g, []string{t.kind, "array", "map"}), g.replace(t.types[0])
	case promotions[t.kind] != nil && !g.oneIn(4):
		t.kind, t.logical = pick(g, promotions[t.kind]), nil
	default:
		g.annotate(t)
	}
}

func (g *generator) rename(t *avroType) {
	name, space := t.name, t.space
	if g.oneIn(2) {
		t.space = g.newName("n")
	}
	if !g.oneIn(4) {
		t.name = g.newName("T")
	}
	if !g.oneIn(4) {
		t.aliases = append(t.aliases, pick(g, []string{name, space + "." + name, space + "." + name, "other." + name}))
	}
}

func (g *generator) changeRecord(t *avroType) {
	if len(t.fields) == 0 || g.oneIn(3) {
		t.fields = slices.Insert(t.fields, g.IntN(len(t.fields)+1), g.field(1))
		return
	}
	i := g.IntN(len(t.fields))
	switch f := t.fields[i]; g.IntN(8) {
	case 0:
		t.fields = slices.Delete(t.fields, i, i+1)
	case 1:
		f.name = g.newName("f")
	case 2:
		f.name, f.aliases = g.newName("f"), append(f.aliases, f.name)
	case 3:
		f.aliases = append(f.aliases, pick(g, t.fields).name)
	case 4:
		f.hasDefault = !f.hasDefault
		slices.Reverse(t.fields)
	default:
		f.typ = g.replace(f.typ)
	}
}

// replace returns a branch of t, a union that includes t, or an unrelated type.
func (g *generator) replace(t *avroType) *avroType {
	switch {
	case t.kind == "union" && len(t.types) > 0:
		return pick(g, t.types)
	case g.oneIn(3):
		return g.anyType(1)
	}
	return &avroType{kind: "union", types: []*avroType{g.anyType(0), t}}
}

// reachable appends t and the types that it contains.
func (t *avroType) reachable(list []*avroType) []*avroType {
	if slices.Contains(list, t) {
		return list
	}
	list = append(list, t)
	for _, f := range t.fields {
		list = f.typ.reachable(list)
	}
	for _, inner := range t.types {
		list = inner.reachable(list)
	}
	return list
}

// branches omits what a union must not contain: unions, and a type twice.
func (t *avroType) branches() (valid []*avroType) {
	for _, b := range t.types {
		repeats := func(o *avroType) bool { return o == b || b.name == "" && o.kind == b.kind }
		if b.kind != "union" && !slices.ContainsFunc(valid, repeats) {
			valid = append(valid, b)
		}
	}
	return valid
}

func (t *avroType) text() string { return jsonText(t.tree("", map[*avroType]bool{})) }

func jsonText(v any) string {
	text, err := json.Marshal(v)
	if err != nil {
		panic("BUG: " + err.Error())
	}
	return string(text)
}

// tree returns the schema as a JSON value, within a namespace. defined has each named type whose definition has begun,
// and whether that definition is complete.
func (t *avroType) tree(space string, defined map[*avroType]bool) any {
	object := map[string]any{"type": t.kind}
	if t.name != "" {
		name := t.name
		if t.space != space {
			name = t.space + "." + t.name
		}
		if _, begun := defined[t]; begun {
			return name
		}
		defined[t], object["name"] = false, name
	}
	maps.Copy(object, t.logical)
	if t.aliases != nil {
		object["aliases"] = t.aliases
	}
	switch t.kind {
	case "union":
		list := []any{}
		for _, b := range t.branches() {
			list = append(list, b.tree(space, defined))
		}
		return list
	case "array":
		object["items"] = t.types[0].tree(space, defined)
	case "map":
		object["values"] = t.types[0].tree(space, defined)
	case "fixed":
		object["size"] = t.size
	case "enum":
		object["symbols"] = t.symbols
		if t.hasDefault {
			object["default"] = t.symbols[0]
		}
	case "record":
		fields := []any{}
		for _, f := range t.fields {
			fields = append(fields, f.tree(t.space, defined))
		}
		object["fields"], defined[t] = fields, true
	}
	if len(object) == 1 {
		return t.kind
	}
	return object
}

func (f *avroField) tree(space string, defined map[*avroType]bool) any {
	object := map[string]any{"name": f.name, "type": f.typ.tree(space, defined)}
	if f.aliases != nil {
		object["aliases"] = f.aliases
	}
	if value, ok := f.typ.example(3, defined); ok && f.hasDefault {
		object["default"] = value
	}
	return object
}

// example returns a default value, unless the type has none within that depth of records. Java cannot parse a
// default value of a record whose definition is not yet complete, although the specification allows it.
func (t *avroType) example(depth int, complete map[*avroType]bool) (_ any, ok bool) {
	switch t.kind {
	case "null":
		return nil, true
	case "boolean":
		return true, true
	case "int", "long":
		return 1, true
	case "float", "double":
		return 1.5, true
	case "enum":
		return t.symbols[0], true
	case "array":
		return []any{}, true
	case "map":
		return map[string]any{}, true
	case "union":
		if branches := t.branches(); len(branches) > 0 {
			return branches[0].example(depth, complete)
		}
		return nil, false
	case "record":
		if depth == 0 || !complete[t] {
			return nil, false
		}
		object := map[string]any{}
		for _, f := range t.fields {
			if object[f.name], ok = f.typ.example(depth-1, complete); !ok {
				return nil, false
			}
		}
		return object, true
	}
	return fmt.Sprintf("%0*d", t.size, 0), true
}
