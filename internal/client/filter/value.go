package filter

import (
	"bytes"
	"math/big"
	"slices"
	"strconv"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/typed"
)

type kind uint8

const (
	missing kind = iota // a field that does not exist, the result of an operation on one, or the result after an error
	null
	boolean
	number // including times
	text   // including enum symbols, and a key or value that is not decoded
	blob   // a field of bytes
	array
	object
	headers // the record's headers, which behave like an object
)

// A value is the result of an expression.
type value struct {
	kind    kind
	isJSON  bool          // a string is the text of an array or an object
	binary  bool          // a string is the binary form of integer; see HeaderNumber
	time    typed.Kind    // which time a number is, if unit is set
	unit    time.Duration // that a time counts
	data    []byte        // a string's content, or the digits of a number that is not parsed yet
	integer int64         // a number without data and exact; 1 for true
	exact   *big.Rat      // a parsed number that is not an int64; never modified
	list    []value       // a computed array
	field   typed.Value   // the part of the record that the value is, or the zero Value if it is computed
}

// valueSize is the memory that an element of a list takes.
const valueSize = 96

// String names the value's type.
func (v value) String() string {
	if v.unit != 0 {
		return timeName(v.time)
	}
	return [...]string{"nil", "nil", "a boolean", "a number", "a string", "bytes", "an array", "an object", "an object"}[v.kind]
}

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

func (v value) isField() bool { return v.field != typed.Value{} }

// fromTyped converts a part of a record.
func (e *evaluation) fromTyped(field typed.Value) value {
	v := value{field: field}
	switch field.Kind() {
	case typed.Null:
		v.kind = null
	case typed.Bool:
		v.kind, v.integer = boolean, booleanValue(field.Bool()).integer
	case typed.Number:
		var isInteger bool
		if v.integer, isInteger = field.Int(); isInteger {
			v.kind = number
		} else if v.kind, v.data = number, e.scalarText(field); !typed.IsNumber(v.data) {
			v.kind = text // NaN or an infinity
		}
	case typed.Text, typed.Enum:
		v.kind, v.data = text, e.scalarText(field)
	case typed.Bytes:
		v.kind = blob
		if field.IsRoot() {
			v.kind, v.data = text, field.Data()
		}
	case typed.Array:
		v.kind = array
	case typed.Object:
		v.kind = object
	default:
		t, _ := field.Time()
		v = e.timeValue(t)
		v.field = field
	}
	return v
}

func (e *evaluation) scalarText(field typed.Value) []byte {
	if data := field.Data(); data != nil {
		return data
	}
	e.work(2 * stepCost)
	return field.AppendText(nil)
}

// each calls visit for the elements of an array, until it returns false or the evaluation fails.
func (e *evaluation) each(v value, visit func(value) bool) {
	switch {
	case v.kind != array:
		e.failf("want an array, not %v", v)
	case v.isField():
		for _, element := range v.field.Children() {
			if !e.work(stepCost) || !visit(e.fromTyped(element)) {
				return
			}
		}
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
		for name, member := range v.field.Children() {
			if !e.work(stepCost) {
				return
			}
			visit(name, e.fromTyped(member))
		}
	case headers:
		for _, h := range e.record.Headers {
			if e.work(stepCost) && e.allocate(len(h.Key)) {
				visit([]byte(h.Key), headerValue(h))
			}
		}
	default:
		e.failf("want an object, not %v", v)
	}
}

// member returns a member of an object or an element of an array, or a missing value. The last of several members with
// one name counts, as in most JSON parsers and in Kafka's lastHeader.
//
// It fails instead if the member may exist but cannot be reached: in data that is not decoded, in the elements of an
// array, or in a time, which Protobuf declares as a message.
func (e *evaluation) member(v, property value) value {
	if v.kind == array && property.kind == number {
		if property = e.parsed(property); property.exact == nil {
			return e.element(v, property.integer)
		}
		return value{}
	}
	name := e.textOf(property) // the keys of a Protobuf map may be numbers or booleans
	switch branch := v.field.Branch(); {
	case v.kind == headers && e.work(len(e.record.Headers)*(1+len(name))):
		for _, h := range slices.Backward(e.record.Headers) {
			if h.Key == string(name) {
				return headerValue(h)
			}
		}
	case v.field.Stored().Kind() == typed.Object && e.work(v.field.Count()*(2+len(name)/8)):
		if member, found := v.field.Member(string(name)); found {
			return e.fromTyped(member)
		}
	case branch != nil && string(name) == typed.TypeMember:
		return textValue(branch)
	case branch != nil && string(name) == typed.ValueMember:
		return v
	case v.kind == array:
		return e.failf("an array has no field %.100q; use an index, or a function such as any", name)
	case v.unit != 0:
		return e.failf("%v has no field %.100q; compare it as a whole", v, name)
	case v.kind == blob || v.kind == text && (v.field.Kind() == typed.Bytes || v.field.IsRoot() && e.isBinary(v.data)):
		return e.failf("cannot read the field %.100q of binary data; choose its format or its schema registry", name)
	case v.kind == text && e.work(len(v.data)) && bytes.HasPrefix(bytes.TrimLeft(v.data, "\ufeff \t\r\n["), []byte("{")):
		return e.failf("cannot read the field %.100q of a string; it is invalid JSON, or needs fromJSON", name)
	}
	return value{}
}

// isBinary reports whether valid UTF-8 is more likely a binary format than text. Most Protobuf messages start with the
// byte of a line feed.
func (e *evaluation) isBinary(data []byte) bool {
	return e.work(len(data)) && (bytes.HasPrefix(data, []byte("\n")) || slices.ContainsFunc(data, func(c byte) bool {
		return c < ' ' && c != '\n' && c != '\r' && c != '\t' && c != '\x1b'
	}))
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

// textOf returns the content of a string, and the readable text of other values. So string operators also work on
// numbers, times and whole objects.
func (e *evaluation) textOf(v value) []byte {
	switch {
	case v.kind == text || v.data != nil:
		return v.data
	case v.isField():
		return e.fieldText(v.field)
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
	e.failf("want a string, not %v", v)
	return nil
}

func (e *evaluation) fieldText(field typed.Value) []byte {
	if field != e.converted {
		e.converted, e.convertedText = field, field.AppendText(nil)
		e.work(len(e.convertedText) * slowByteCost)
		e.allocate(len(e.convertedText))
	}
	return e.convertedText
}

// stringValue returns the text of v as a string.
func (e *evaluation) stringValue(v value) value {
	return value{kind: text, data: e.textOf(v), isJSON: v.isJSON || v.kind >= array}
}
