package typed

import (
	"bytes"
	"iter"
	"strconv"
)

// A Kind is the type of a Value.
type Kind uint8

// The kinds from Timestamp to Duration are times, which Value.Time describes.
const (
	Null Kind = iota
	Bool
	Number // an integer, a float or an exact decimal
	Text   // valid UTF-8
	Enum
	Bytes
	Timestamp
	Date
	TimeOfDay
	Duration
	Array
	Object // a record, a message or a map; its members keep their order and their duplicates
)

// An encoding says what the payload of a node is.
type encoding uint8

const (
	asSpan encoding = iota // the content, the digits of a number, or the JSON source of an array or object
	asInt
	asFloat32 // the bits of the equal float64
	asFloat64
)

// A span is a range of Builder.text, with the start in the upper 32 bits and the end in the lower ones.
type span uint64

func spanOf(start, end int) span { return span(start)<<32 | span(end) }
func (s span) length() int       { return int(uint32(s) - uint32(s>>32)) }

// NodeSize is the memory that one value of a tree takes, without its name and its text.
const NodeSize = 32

// A node is one stored value.
type node struct {
	kind       Kind
	encoding   encoding
	count      uint32 // of the nodes in the subtree, which starts with this one
	annotation uint32 // an index of Builder.annotations plus 1, or 0
	name       span   // in the parent, if that is an object
	payload    uint64
}

// An annotation is the meaning of a stored value.
type annotation struct {
	kind   Kind
	text   span // of a Number, Text or Enum; empty if it is the stored value's
	branch span
	time   Time
}

// A Value is a decoded key or value, or a part of one. It is valid until its Builder starts another value. The zero
// Value is null.
type Value struct {
	tree   *Builder
	index  uint32
	stored bool // the annotation is ignored
}

func (v Value) node() node {
	if v.tree == nil {
		return node{count: 1}
	}
	return v.tree.nodes[v.index]
}

// annotation returns nil if there is none.
func (v Value) annotation() *annotation {
	if i := v.node().annotation; i != 0 && !v.stored {
		return &v.tree.annotations[i-1]
	}
	return nil
}

// Kind returns the type of the value.
func (v Value) Kind() Kind {
	if a := v.annotation(); a != nil {
		return a.kind
	}
	return v.node().kind
}

// Stored returns the value without its annotation, such as the integer of a date.
func (v Value) Stored() Value {
	v.stored = true
	return v
}

// IsRoot reports whether v is a whole key or value.
func (v Value) IsRoot() bool { return v.tree != nil && v.index == 0 }

// Bool reports whether the value is true.
func (v Value) Bool() bool { return v.Kind() == Bool && v.node().payload != 0 }

// Int returns a Number that is written as an integer and fits in 64 bits.
func (v Value) Int() (_ int64, ok bool) {
	const digitsMax = len("-9223372036854775808")
	switch n := v.node(); {
	case v.Kind() != Number:
		return 0, false
	case n.encoding == asInt:
		return int64(n.payload), true
	case n.kind != Number || n.encoding != asSpan || len(v.Data()) > digitsMax:
		return 0, false
	}
	for _, c := range v.Data() {
		if c > '9' || c == '.' {
			return 0, false
		}
	}
	n, err := strconv.ParseInt(string(v.Data()), 10, 64)
	return n, err == nil
}

// Data returns the content of Text or Bytes, the symbol of an Enum, or the digits of an exact Number that has them. It
// returns nil for other values. The caller must not modify the result.
func (v Value) Data() []byte {
	if a := v.annotation(); a != nil && a.text != 0 {
		return v.tree.slice(a.text)
	}
	if n := v.node(); n.encoding == asSpan && Number <= v.Kind() && v.Kind() <= Bytes {
		return v.tree.slice(span(n.payload))
	}
	return nil
}

// Time returns the time that the value stands for, if it is one.
func (v Value) Time() (_ Time, ok bool) {
	if a := v.annotation(); a != nil && a.time.Unit != 0 {
		return a.time, true
	}
	return Time{}, false
}

// Branch returns the name of the union's branch that a scalar belongs to. It returns nil if the value is in no union, or
// if no other branch can be mistaken for it.
func (v Value) Branch() []byte {
	if a := v.annotation(); a != nil && a.branch != 0 {
		return v.tree.slice(a.branch)
	}
	return nil
}

// Source returns the JSON text that a root, an array or an object was parsed from, with its white space and its escape
// sequences. It returns nil for other values.
func (v Value) Source() []byte {
	switch n := v.node(); {
	case v.IsRoot() && v.tree.source != 0:
		return v.tree.slice(v.tree.source)
	case n.kind >= Array && n.payload != 0:
		return v.tree.slice(span(n.payload))
	}
	return nil
}

// Count returns the number of values in the tree that starts at v.
func (v Value) Count() int { return int(v.node().count) }

// Children yields the members of a stored object with their names, or the elements of an array with empty names.
func (v Value) Children() iter.Seq2[[]byte, Value] {
	return func(yield func([]byte, Value) bool) {
		for i, end := v.index+1, v.index+v.node().count; i < end; i += v.tree.nodes[i].count {
			if !yield(v.tree.slice(v.tree.nodes[i].name), Value{tree: v.tree, index: i}) {
				return
			}
		}
	}
}

// Member returns a member of a stored object. The last of several members with one name counts, as in most JSON parsers.
func (v Value) Member(name string) (member Value, found bool) {
	if v.node().kind != Object {
		return Value{}, false
	}
	for i, end, nodes := v.index+1, v.index+v.node().count, v.tree.nodes; i < end; i += nodes[i].count {
		if s := nodes[i].name; s.length() == len(name) && string(v.tree.slice(s)) == name {
			member, found = Value{tree: v.tree, index: i}, true
		}
	}
	return member, found
}

// Equal reports whether two trees have the same names, stored values, kinds and branches in the same order. Equal JSON does not
// show that: for example, the float NaN and the text "NaN" are written alike.
func (v Value) Equal(w Value) bool {
	if v.Count() != w.Count() {
		return false
	}
	for i := range v.node().count {
		a, b := Value{tree: v.tree, index: v.index + i}, Value{tree: w.tree, index: w.index + i}
		sameName := i == 0 || bytes.Equal(a.tree.slice(a.node().name), b.tree.slice(b.node().name))
		if !sameName || !a.equalNode(b) {
			return false
		}
	}
	return true
}

// equalNode is Equal without the names and the children.
func (v Value) equalNode(w Value) bool {
	sameKind := v.Kind() == w.Kind() && v.Stored().Kind() == w.Stored().Kind()
	if !sameKind || !bytes.Equal(v.Branch(), w.Branch()) {
		return false
	}
	if v.Stored().Kind() >= Array {
		return v.Count() == w.Count()
	}
	return bytes.Equal(v.Stored().AppendText(nil), w.Stored().AppendText(nil))
}

// Size estimates the length of the JSON of the whole key or value that v belongs to.
func (v Value) Size() int {
	if v.tree == nil {
		return 0
	}
	if source := v.tree.slice(v.tree.source); len(source) > 0 {
		return len(source)
	}
	return v.tree.size()
}
