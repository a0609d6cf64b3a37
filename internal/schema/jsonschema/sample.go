package jsonschema

import (
	"slices"

	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/schema/jsontree"
)

// Sample implements schema.Compiled. Keywords can constrain a value in ways that no simple rule solves, so it proposes a few
// values for each subschema, and takes the first that passes validation. The schema's own examples come first.
func (s *Schema) Sample(string) ([]byte, error) {
	budget := schema.NewBudget(nil, schema.SampleStepsMax)
	v := (&sampler{Schema: s, budget: budget}).value(s.root)
	if v == nil || budget.Err() != nil {
		return nil, schema.ErrNoSample
	}
	return v.Append(nil), nil
}

type sampler struct {
	checker
	open []demands // of the objects and arrays that are being filled, from the outermost
}

// demands are the subschemas that one value must satisfy together.
type demands []node

// keyword returns the first value of a keyword, or nil.
func (d demands) keyword(name string) *jsontree.Value {
	for _, n := range d {
		if v := n.keyword(name); v != nil {
			return v
		}
	}
	return nil
}

// count returns the value of a keyword such as minItems, or 0.
func (d demands) count(name string) int {
	n, _ := d.keyword(name).Int(32)
	return int(max(n, 0))
}

// value returns a value that satisfies all subschemas, or nil.
func (s *sampler) value(subschemas ...node) *jsontree.Value {
	return s.choose(s.gather(nil, subschemas...), 0)
}

// gather adds subschemas to d, with those that they include by $ref and allOf.
func (s *sampler) gather(d demands, subschemas ...node) demands {
	for _, n := range subschemas {
		if n.missing() || !s.budget.Spend(1+len(d)) || slices.Contains(d, n) {
			continue
		}
		d = s.gather(append(slices.Clip(d), n), s.target(n, "$ref"))
		for _, part := range n.keyword("allOf").Items() {
			d = s.gather(d, n.child(part))
		}
	}
	return d
}

// choose tries the branches of each oneOf or anyOf from d[from] on. It returns null only if no branch has another value.
func (s *sampler) choose(d demands, from int) *jsontree.Value {
	for i := from; i < len(d); i++ {
		branches := slices.Concat(d[i].keyword("oneOf").Items(), d[i].keyword("anyOf").Items())
		if len(branches) == 0 {
			continue
		}
		var null *jsontree.Value
		for _, branch := range branches {
			if !s.budget.Spend(len(d)) {
				return nil
			}
			if v := s.choose(s.gather(d, d[i].child(branch)), i+1); v.IsSet() {
				return v
			} else if v != nil {
				null = v
			}
		}
		return null
	}
	return s.propose(d)
}

func (s *sampler) propose(d demands) *jsontree.Value {
	given := slices.Concat(d.keyword("examples").Items(), []*jsontree.Value{d.keyword("default"), d.keyword("const")}, d.keyword("enum").Items())
	if v := s.firstValid(d, given...); v.IsSet() {
		return v
	}
	for _, name := range d.typeNames() {
		if v := s.firstValid(d, s.ofType(d, name)...); v != nil {
			return v
		}
	}
	return nil
}

func (s *sampler) firstValid(d demands, proposals ...*jsontree.Value) *jsontree.Value {
	for _, v := range proposals {
		rejects := func(n node) bool { return s.check(n, v, nil) != nil }
		if v != nil && s.budget.Spend(1+v.Size()/jsontree.ValueSize) && !slices.ContainsFunc(d, rejects) {
			return v
		}
	}
	return nil
}

// typeNames returns the types to try, the most telling first.
func (d demands) typeNames() []string {
	names := []string{"string", "integer", "number", "boolean", "object", "array", "null"}
	switch {
	case d.keyword("properties") != nil || d.keyword("required") != nil:
		names = slices.Insert(slices.Delete(names, 4, 5), 0, "object")
	case d.keyword("items") != nil:
		names = slices.Insert(slices.Delete(names, 5, 6), 0, "array")
	}
	for _, n := range d {
		names = slices.DeleteFunc(names, func(name string) bool {
			allows := func(t *jsontree.Value) bool { return t.Str() == name || t.Str() == "number" && name == "integer" }
			return n.types() != nil && !slices.ContainsFunc(n.types(), allows)
		})
	}
	return names
}

func (s *sampler) ofType(d demands, name string) []*jsontree.Value {
	switch name {
	case "string":
		return sampleStrings(d)
	case "integer", "number":
		return sampleNumbers(d)
	case "boolean":
		return []*jsontree.Value{jsontree.NewBool(true), jsontree.NewBool(false)}
	case "null":
		null, _ := jsontree.Parse("null") // valid JSON
		return []*jsontree.Value{null}
	}
	recursive := len(d) > 0 && slices.ContainsFunc(s.open, func(outer demands) bool { return len(outer) > 0 && outer[len(outer)-1] == d[len(d)-1] })
	if recursive || len(s.open) >= schema.SampleDepthMax {
		return nil
	}
	s.open = append(s.open, d)
	defer func() { s.open = s.open[:len(s.open)-1] }()
	if name == "array" {
		return s.arrays(d)
	}
	return s.objects(d)
}

// objects proposes an object with all properties, and one with only the required ones.
func (s *sampler) objects(d demands) []*jsontree.Value {
	full, least := jsontree.NewObject(), jsontree.NewObject()
	add := func(name string) {
		if !s.budget.Spend(len(name)+len(d)) || full.Get(name) != nil {
			return
		}
		var subschemas []node
		for _, n := range d {
			if own := n.child(n.keyword("properties").Get(name)); !own.missing() {
				subschemas = append(subschemas, own)
			} else {
				subschemas = append(subschemas, n.sub("additionalProperties"))
			}
		}
		if member := s.value(subschemas...); member != nil {
			full.Set(name, member)
		}
	}
	for _, n := range d {
		for name := range n.keyword("properties").Members() {
			add(name)
		}
	}
	for _, n := range d {
		for _, name := range n.keyword("required").Items() {
			add(name.Str())
			if member := full.Get(name.Str()); member != nil {
				least.Set(name.Str(), member)
			}
		}
	}
	if isMap := full.Len() == 0 && d.keyword("additionalProperties").Kind() == jsontree.Object; isMap || full.Len() < d.count("minProperties") {
		add("key")
	}
	return []*jsontree.Value{full, least}
}

// arrays proposes an array with at least one item, and an empty one.
func (s *sampler) arrays(d demands) []*jsontree.Value {
	length := max(1, d.count("minItems"))
	for _, n := range d {
		first, _ := n.tuple()
		length = max(length, len(first))
	}
	var items []*jsontree.Value
	for i := 0; i < length && s.budget.Spend(1+len(d)); i++ {
		var subschemas []node
		for _, n := range d {
			first, item := n.tuple()
			if i < len(first) {
				item = n.child(first[i])
			}
			subschemas = append(subschemas, item, n.sub("contains"))
		}
		item := s.value(subschemas...)
		if item == nil {
			break
		}
		items = append(items, item)
	}
	return []*jsontree.Value{jsontree.NewArray(items...), jsontree.NewArray()}
}
