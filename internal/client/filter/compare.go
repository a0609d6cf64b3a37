package filter

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/gregor-kafka/gregor/internal/client/typed"
)

// textAs converts v to the type of other, if v is a string that holds a time, a number or a boolean of that type.
// Headers are always strings, and many producers write times and 64-bit integers as strings.
func (e *evaluation) textAs(v, other value) value {
	v = e.textAsTime(v, other)
	switch {
	case v.kind == text && other.kind == number && e.numeric(v):
		return e.parsed(v)
	case other.kind == boolean:
		return textAsBoolean(v)
	}
	return v
}

func textAsBoolean(v value) value {
	if word := bytes.TrimSpace(v.data); v.kind == text && (string(word) == "true" || string(word) == "false") {
		return booleanValue(string(word) == "true")
	}
	return v
}

// equal fails if the types do not fit, because "not equal" would hide that the expression can never match.
func (e *evaluation) equal(a, b value) bool {
	if a.isNil() || b.isNil() {
		return a.isNil() && b.isNil()
	}
	a, b = e.textAs(a, b), e.textAs(b, a)
	switch {
	case a.kind == text && b.kind == text:
		return e.work(min(len(a.data), len(b.data))) && (bytes.Equal(a.data, b.data) || sourceIs(a, b.data) || sourceIs(b, a.data))
	case a.kind == text && isWrittenAsText(b):
		return e.hasText(b, a.data)
	case b.kind == text && isWrittenAsText(a):
		return e.hasText(a, b.data)
	case a.kind >= object && b.kind >= object:
		e.failf("cannot compare two objects; compare their fields")
	case a.kind != b.kind:
		e.failf("cannot compare %v with %v", a, b)
	case a.kind == number:
		return e.compare(a, b) == 0
	case a.kind == boolean:
		return a.integer == b.integer
	case a.kind == blob:
		return e.work(len(a.field.Data())) && bytes.Equal(a.field.Data(), b.field.Data())
	case a.kind == array:
		var x, y value
		e.each(a, func(v value) bool { return e.push(&x, v) })
		e.each(b, func(v value) bool { return e.push(&y, v) })
		return e.err == nil && slices.EqualFunc(x.list, y.list, e.equal)
	}
	return false
}

// sourceIs reports whether a whole key or value is a JSON string whose bytes, with the quotes, are data.
func sourceIs(v value, data []byte) bool { return len(data) > 0 && bytes.Equal(v.field.Source(), data) }

// isWrittenAsText reports whether a value that is no string can be equal to one: a whole key or value in JSON, and what
// the plain form writes in quotes.
func isWrittenAsText(v value) bool {
	stored := v.field.Stored().Kind()
	return stored == typed.Text || stored == typed.Bytes || v.field.IsRoot() && v.field.Source() != nil
}

func (e *evaluation) hasText(v value, want []byte) bool {
	return e.anyText(v, func(data []byte, _ bool) bool { return bytes.Equal(data, want) })
}

// compare orders two numbers, times or strings.
func (e *evaluation) compare(a, b value) int {
	a, b = e.textAs(a, b), e.textAs(b, a)
	switch {
	case a.kind == number && b.kind == number:
		e.checkTimes(a, b)
		e.checkTimes(b, a)
		return e.compareNumbers(e.inOneUnit(a, b))
	case a.kind == text && b.kind == text && e.work(min(len(a.data), len(b.data))):
		return bytes.Compare(a.data, b.data)
	}
	e.failf("cannot compare %v with %v", a, b)
	return 0
}

// in reports whether an array has an element, or an object has a member with a name.
func (e *evaluation) in(v, container value) value {
	switch {
	case v.kind == missing || container.isNil():
		return value{}
	case container.kind == array:
		return e.anyElement(container, func(element value) bool { return e.equal(v, element) })
	case container.kind >= object:
		return booleanValue(!v.isNil() && e.member(container, v).kind != missing)
	}
	return e.failf(`"in" needs an array or an object, not %v; for strings, use "contains"`, container)
}

// anyElement reports whether match accepts an element of an array. Because an array may mix types, it fails only if match
// fails for all elements that are not nil.
func (e *evaluation) anyElement(list value, match func(element value) bool) value {
	var found, compared bool
	var failure error
	e.each(list, func(element value) bool {
		found = match(element) && e.err == nil
		compared = compared || e.err == nil && !element.isNil()
		failure = cmp.Or(e.takeFailure(), failure)
		return !found
	})
	if !found && !compared && failure != nil {
		return e.fail(failure)
	}
	return booleanValue(found)
}
