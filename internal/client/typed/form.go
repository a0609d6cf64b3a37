package typed

import (
	"encoding/base64"
	"math"
	"slices"
	"strconv"

	"github.com/gregor-kafka/gregor/internal/support/human"
)

// A Form is a way to write a Value as JSON on one line. Bytes are base64 in all forms.
type Form uint8

const (
	// Readable shows the meaning of each value. It is the form for people.
	Readable Form = iota

	// Plain shows the stored values. It is the form for scripts.
	Plain

	// Unescaped is Readable without escape sequences in strings. It is not valid JSON, and exists only to be searched.
	Unescaped
)

// The members of the object that the Readable form makes of a scalar with a Branch. Decoders also use TypeMember for
// the type of a record or message.
const (
	TypeMember  = "@type"
	ValueMember = "value"
)

// HasTwoForms reports whether the Readable form of the whole key or value may differ from the Plain form.
func (v Value) HasTwoForms() bool {
	return v.tree != nil && slices.ContainsFunc(v.tree.annotations, func(a annotation) bool { return a.kind != Text || a.branch != 0 })
}

// AppendJSON appends the value in a form. Except in the form Unescaped, the result is safe to show on a terminal.
func (v Value) AppendJSON(dst []byte, form Form) []byte {
	if form == Plain {
		v = v.Stored()
	}
	switch kind, branch := v.Kind(), v.Branch(); {
	case kind >= Array:
		return v.appendChildren(dst, form)
	case branch != nil:
		dst = appendString(append(dst, `{"`+TypeMember+`":`...), branch, form)
		return append(v.appendScalar(append(dst, `,"`+ValueMember+`":`...), form), '}')
	}
	return v.appendScalar(dst, form)
}

func (v Value) appendChildren(dst []byte, form Form) []byte {
	object, brackets := v.Kind() == Object, "[]"
	if object {
		brackets = "{}"
	}
	dst = append(dst, brackets[0])
	for name, child := range v.Children() {
		if child.index > v.index+1 {
			dst = append(dst, ',')
		}
		if object {
			dst = append(appendString(dst, name, form), ':')
		}
		dst = child.AppendJSON(dst, form)
	}
	return append(dst, brackets[1])
}

func (v Value) appendScalar(dst []byte, form Form) []byte {
	if kind := v.Kind(); kind == Text || kind == Enum {
		if v = v.Stored(); v.Kind() == kind {
			return appendString(dst, v.Data(), form)
		}
	}
	start := len(dst)
	dst, quoted := v.appendUnquoted(dst)
	if quoted {
		return append(slices.Insert(dst, start, '"'), '"')
	}
	return dst
}

// AppendText appends a scalar in the Readable form without quotes, escape sequences and branch, and an array or an
// object in the Readable form.
func (v Value) AppendText(dst []byte) []byte {
	if v.Kind() >= Array {
		return v.appendChildren(dst, Readable)
	}
	dst, _ = v.appendUnquoted(dst)
	return dst
}

// appendUnquoted appends a scalar, and reports whether it is a string in JSON.
func (v Value) appendUnquoted(dst []byte) (_ []byte, quoted bool) {
	if t, ok := v.Time(); ok {
		if dst, ok := t.Append(dst); ok {
			return dst, true
		}
		v = v.Stored()
	}
	switch n, kind, data := v.node(), v.Kind(), v.Data(); {
	case kind == Null:
		return append(dst, "null"...), false
	case kind == Bool:
		return strconv.AppendBool(dst, v.Bool()), false
	case kind == Bytes:
		return base64.StdEncoding.AppendEncode(dst, data), true
	case data != nil || n.encoding == asSpan:
		return append(dst, data...), kind != Number
	case n.encoding == asInt:
		return strconv.AppendInt(dst, int64(n.payload), 10), false
	case n.encoding == asFloat32:
		return appendFloat(dst, math.Float64frombits(n.payload), 32)
	default:
		return appendFloat(dst, math.Float64frombits(n.payload), 64)
	}
}

// appendString appends valid UTF-8 in quotes. It escapes only what JSON requires and what could control a terminal.
func appendString(dst, text []byte, form Form) []byte {
	if form == Unescaped {
		return append(append(append(dst, '"'), text...), '"')
	}
	return human.AppendJSONString(dst, text)
}
