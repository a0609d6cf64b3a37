package jsontree

// recycledMax limits the nodes that a Recycler keeps.
const recycledMax = 64

// A Recycler parses many small texts without allocating a tree for each. The zero value is ready to use.
type Recycler struct {
	nodes   [recycledMax]Value
	scratch []byte
}

// Parse is like the function Parse, but the tree is valid only until the next call. Its strings stay valid.
func (r *Recycler) Parse(text string) (*Value, error) {
	p := parser{text: text, free: r.nodes[:], scratch: r.scratch}
	v, err := p.document()
	if p.values > recycledMax { // the nodes would keep a large tree alive
		clear(r.nodes[:])
		return Parse(text)
	}
	r.scratch = p.scratch
	return v, err
}

// node returns an empty Value, which is a recycled one if any is free.
func (p *parser) node(kind Kind, text string) *Value {
	if len(p.free) == 0 {
		return &Value{kind: kind, text: text}
	}
	v := &p.free[0]
	p.free = p.free[1:]
	v.kind, v.text, v.items, v.keys, v.index = kind, text, v.items[:0], v.keys[:0], nil
	return v
}
