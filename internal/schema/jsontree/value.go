// Package jsontree parses and prints JSON without changing the order of members or the digits of numbers. A registry
// needs both, because a schema's ID and GUID depend on its text. The output is that of Java's Jackson library.
package jsontree

import (
	"iter"
	"math/big"
	"slices"
	"strconv"
	"strings"
)

// A Kind is a type of JSON.
type Kind uint8

// The kinds. A nil *Value is Missing.
const (
	Missing Kind = iota
	Null
	Bool
	Number
	String
	Array
	Object
)

func (k Kind) String() string {
	return [...]string{"missing", "null", "a boolean", "a number", "a string", "an array", "an object"}[k]
}

// indexFrom is the number of members from which an object has an index.
const indexFrom = 16

// A Value is a node of a tree. Its methods that only read accept nil, so lookups can be chained.
type Value struct {
	kind  Kind
	text  string // a string's content, a number's digits, or "true" or "false"
	items []*Value
	keys  []string // of an object's items
	index map[string]int
}

// NewString returns a string.
func NewString(s string) *Value { return &Value{kind: String, text: s} }

// NewNumber returns a number with the given digits, which must be valid JSON.
func NewNumber(digits string) *Value { return &Value{kind: Number, text: digits} }

// NewInt returns a number.
func NewInt[T int | int32 | int64](n T) *Value { return NewNumber(strconv.FormatInt(int64(n), 10)) }

// NewBool returns a boolean.
func NewBool(b bool) *Value { return &Value{kind: Bool, text: strconv.FormatBool(b)} }

// NewArray returns an array.
func NewArray(items ...*Value) *Value { return &Value{kind: Array, items: items} }

// NewStrings returns an array of strings.
func NewStrings(list []string) *Value {
	v := NewArray()
	for _, s := range list {
		v.items = append(v.items, NewString(s))
	}
	return v
}

// NewObject returns an empty object.
func NewObject() *Value { return &Value{kind: Object} }

// Kind returns the type of v.
func (v *Value) Kind() Kind {
	if v == nil {
		return Missing
	}
	return v.kind
}

// IsSet reports whether v is neither missing nor null.
func (v *Value) IsSet() bool { return v.Kind() > Null }

// Str returns the content of a string, and "" for other kinds.
func (v *Value) Str() string {
	if v.Kind() != String {
		return ""
	}
	return v.text
}

// Digits returns the text of a number, and "" for other kinds.
func (v *Value) Digits() string {
	if v.Kind() != Number {
		return ""
	}
	return v.text
}

// IsTrue reports whether v is the boolean true.
func (v *Value) IsTrue() bool { return v.Kind() == Bool && v.text == "true" }

// IsFalse reports whether v is the boolean false.
func (v *Value) IsFalse() bool { return v.Kind() == Bool && v.text == "false" }

// Int returns a number that is written as an integer and fits into so many bits.
func (v *Value) Int(bits int) (n int64, ok bool) {
	if v.Kind() != Number { // ParseInt would allocate an error
		return 0, false
	}
	n, err := strconv.ParseInt(v.text, 10, bits)
	if err != nil {
		return 0, false
	}
	return n, true
}

// Rat returns the exact value of a number. It returns nil for other kinds, and for a number that is too long for that.
func (v *Value) Rat() *big.Rat {
	digits := v.Digits()
	if i := strings.IndexAny(digits, "eE"); len(digits) > 1000 || i >= 0 && len(strings.TrimLeft(digits[i+1:], "+-0")) > 3 {
		return nil
	}
	r, _ := new(big.Rat).SetString(digits)
	return r
}

// Len returns the number of items or members.
func (v *Value) Len() int {
	if v == nil {
		return 0
	}
	return len(v.items)
}

// Items returns the items of an array, and nil for other kinds. The caller must not modify the slice.
func (v *Value) Items() []*Value {
	if v.Kind() != Array {
		return nil
	}
	return v.items
}

// Members yields the members of an object in order, and nothing for other kinds.
func (v *Value) Members() iter.Seq2[string, *Value] {
	return func(yield func(string, *Value) bool) {
		if v.Kind() != Object {
			return
		}
		for i, key := range v.keys {
			if !yield(key, v.items[i]) {
				return
			}
		}
	}
}

func (v *Value) find(key string) int {
	if v.index == nil {
		return slices.Index(v.keys, key)
	}
	return v.index[key] - 1
}

// Get returns a member of an object, or nil.
func (v *Value) Get(key string) *Value {
	if v.Kind() != Object {
		return nil
	}
	if i := v.find(key); i >= 0 {
		return v.items[i]
	}
	return nil
}

// Set adds a member to an object or replaces it in its place, and returns the object. It does nothing for a nil member.
func (v *Value) Set(key string, member *Value) *Value {
	if member == nil {
		return v
	}
	if i := v.find(key); i >= 0 {
		v.items[i] = member
		return v
	}
	v.keys, v.items = append(v.keys, key), append(v.items, member)
	if v.index == nil && len(v.keys) == indexFrom {
		v.index = map[string]int{}
		for i, k := range v.keys {
			v.index[k] = i + 1
		}
	} else if v.index != nil {
		v.index[key] = len(v.keys)
	}
	return v
}

// Without returns a new object with the members of v except the named ones.
func (v *Value) Without(keys ...string) *Value {
	rest := NewObject()
	for key, member := range v.Members() {
		if !slices.Contains(keys, key) {
			rest.Set(key, member)
		}
	}
	return rest
}

// Transform returns a copy of v in which change has replaced each value, from the leaves up.
func (v *Value) Transform(change func(*Value) *Value) *Value {
	if v == nil {
		return nil
	}
	c := &Value{kind: v.kind, text: v.text}
	for _, item := range v.Items() {
		c.items = append(c.items, item.Transform(change))
	}
	for key, member := range v.Members() {
		c.Set(key, member.Transform(change))
	}
	return change(c)
}

// Sorted returns a copy of v in which the members of all objects are sorted by name.
func (v *Value) Sorted() *Value {
	return v.Transform(func(c *Value) *Value {
		if c.kind != Object {
			return c
		}
		sorted := NewObject()
		for _, key := range slices.Sorted(slices.Values(c.keys)) {
			sorted.Set(key, c.Get(key))
		}
		return sorted
	})
}

// Identity returns a text that two values share exactly if they mean the same, whatever the order of their members and the
// notation of their numbers.
func (v *Value) Identity() string {
	if v.Kind() != Number && v.Len() == 0 {
		return v.String()
	}
	return v.Sorted().Transform(func(c *Value) *Value {
		if c.kind != Number {
			return c
		}
		if r := c.Rat(); r != nil {
			c.text = r.RatString()
		}
		return c
	}).String()
}

// Size returns the memory of a tree, without its text.
func (v *Value) Size() int {
	if v == nil {
		return 0
	}
	size := ValueSize
	for _, item := range v.items {
		size += item.Size()
		if v.kind == Array {
			size -= item.savedInArray()
		}
	}
	return size
}
