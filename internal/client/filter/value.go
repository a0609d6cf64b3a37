package filter

import (
	"bytes"
	"math/big"
	"slices"
	"strconv"
)

type kind uint8

const (
	missing kind = iota // a field that does not exist, the result of an operation on one, or the result after an error
	null
	boolean
	number
	text
	array
	object
	headers // the record's headers, which behave like an object
)

func (k kind) String() string {
	return [...]string{"nil", "nil", "a boolean", "a number", "a string", "an array", "an object", "an object"}[k]
}

// A value is the result of an expression.
type value struct {
	kind    kind
	data    []byte   // a string's content; the JSON source of a number, array or object from a record
	integer int64    // a number without data and exact; 1 for true
	exact   *big.Rat // a computed number that is not an int64; never modified
	list    []value  // an array without data
}

// valueSize is the memory that an element of a list takes.
const valueSize = 72

func integerValue(n int64) value  { return value{kind: number, integer: n} }
func textValue(data []byte) value { return value{kind: text, data: data} }

func booleanValue(b bool) value {
	if b {
		return value{kind: boolean, integer: 1}
	}
	return value{kind: boolean}
}

func (v value) isNil() bool   { return v.kind <= null }
func (v value) isTrue() bool  { return v.kind == boolean && v.integer != 0 }
func (v value) isFalse() bool { return v.kind == boolean && v.integer == 0 }

// fromJSON converts valid JSON without surrounding white space. It parses no more than the first byte of a number, an
// array or an object.
func (e *evaluation) fromJSON(data []byte) value {
	switch data[0] {
	case 'n':
		return value{kind: null}
	case 't', 'f':
		return booleanValue(data[0] == 't')
	case '"':
		return textValue(e.unescape(data[1 : len(data)-1]))
	case '[':
		return value{kind: array, data: data}
	case '{':
		return value{kind: object, data: data}
	}
	return value{kind: number, data: data}
}

func (e *evaluation) unescape(data []byte) []byte {
	if bytes.IndexByte(data, '\\') < 0 || !e.allocate(len(data)) || !e.work(len(data)*slowByteCost) {
		return data
	}
	return unescape(data)
}

// each calls visit for the elements of an array, until it returns false or the evaluation fails.
func (e *evaluation) each(v value, visit func(value) bool) {
	switch {
	case v.kind != array:
		e.failf("want an array, not %v", v.kind)
	case v.data != nil:
		eachChild(v.data, func(_, child []byte) bool { return e.work(stepCost+len(child)) && visit(e.fromJSON(child)) })
		e.work(len(v.data) / 2) // white space
	default:
		for _, element := range v.list {
			if !e.work(stepCost) || !visit(element) {
				return
			}
		}
	}
}

// eachMember calls visit for the members of an object, including duplicates.
func (e *evaluation) eachMember(v value, visit func(name []byte, member value)) {
	switch v.kind {
	case object:
		e.work(len(v.data))
		eachChild(v.data, func(name, child []byte) bool {
			visit(e.unescape(name), e.fromJSON(child))
			return e.work(stepCost)
		})
	case headers:
		for _, h := range e.record.Headers {
			if e.work(stepCost) && e.allocate(len(h.Key)) {
				visit([]byte(h.Key), headerValue(h.Value))
			}
		}
	default:
		e.failf("want an object, not %v", v.kind)
	}
}

func headerValue(data []byte) value {
	if data == nil {
		return value{kind: null}
	}
	return textValue(data)
}

// member returns a member of an object or an element of an array, or a missing value. The last of several members with
// one name counts, as in most JSON parsers and in Kafka's lastHeader.
func (e *evaluation) member(v, property value) value {
	switch {
	case v.kind == object && property.kind == text && e.work(len(v.data)):
		var found []byte
		eachChild(v.data, func(name, child []byte) bool {
			if len(name) >= len(property.data) && bytes.Equal(e.unescape(name), property.data) {
				found = child
			}
			return true
		})
		if found != nil {
			return e.fromJSON(found)
		}
	case v.kind == headers && property.kind == text && e.work(len(e.record.Headers)*(1+len(property.data))):
		for _, h := range slices.Backward(e.record.Headers) {
			if h.Key == string(property.data) {
				return headerValue(h.Value)
			}
		}
	case v.kind == array && property.kind == number:
		if property = e.parsed(property); property.exact == nil {
			return e.element(v, property.integer)
		}
	}
	return value{}
}

// element returns an element of an array. A negative index counts from the end.
func (e *evaluation) element(v value, index int64) (found value) {
	if index < 0 {
		e.each(v, func(value) bool { index++; return true })
	}
	e.each(v, func(element value) bool {
		if index == 0 {
			found = element
		}
		index--
		return index >= 0
	})
	return found
}

// push appends to a computed array.
func (e *evaluation) push(list *value, element value) bool {
	size := 2 * valueSize // the slice has spare capacity
	if element.exact != nil {
		size += valueSize + bits(element.exact)/8
	}
	if !e.allocate(size) {
		return false
	}
	list.list = append(list.list, element)
	return true
}

// textOf returns the content of a string, and the JSON text of other values. So string operators also work on a key
// that looks like a number, and on a whole JSON value.
func (e *evaluation) textOf(v value) []byte {
	switch {
	case v.kind == text || v.data != nil:
		return v.data
	case v.kind == boolean:
		return strconv.AppendBool(nil, v.isTrue())
	case v.kind == number && v.exact == nil:
		return strconv.AppendInt(nil, v.integer, 10)
	case v.kind == number:
		const repeatingDigits = 20
		e.work(exactCost(bits(v.exact)))
		digits, finite := v.exact.FloatPrec()
		if !finite {
			digits = repeatingDigits
		}
		e.allocate(digits + bits(v.exact))
		return []byte(v.exact.FloatString(digits))
	}
	e.failf("want a string, not %v", v.kind)
	return nil
}
