package jsontree

import "strings"

// String returns v without white space. A missing value is null.
func (v *Value) String() string { return string(v.Append(nil)) }

// Append appends the text of String.
func (v *Value) Append(dst []byte) []byte {
	switch v.Kind() {
	case Missing, Null:
		return append(dst, "null"...)
	case Bool, Number:
		return append(dst, v.text...)
	case String:
		return AppendString(dst, v.text)
	}
	brackets := "[]"
	if v.kind == Object {
		brackets = "{}"
	}
	dst = append(dst, brackets[0])
	for i, item := range v.items {
		if i > 0 {
			dst = append(dst, ',')
		}
		if v.kind == Object {
			dst = append(AppendString(dst, v.keys[i]), ':')
		}
		dst = item.Append(dst)
	}
	return append(dst, brackets[1])
}

// The characters that have a short escape, and the letters of those escapes.
const (
	shortEscaped = "\"\\\b\f\n\r\t"
	shortEscapes = `"\bfnrt`
)

// AppendString appends s in quotes. It escapes only quotes, backslashes and control characters. Unlike
// jsontext.AppendQuote it writes \u001F in upper case, as Java's Jackson does, and stored schemas have that form.
func AppendString[Text string | []byte](dst []byte, s Text) []byte {
	const digits = "0123456789ABCDEF"
	dst = append(dst, '"')
	start := 0
	for i := range len(s) {
		c := s[i]
		if isPlain(c) {
			continue
		}
		dst, start = append(dst, s[start:i]...), i+1
		if c == '"' {
			dst = append(dst, '\\', c)
		} else if short := strings.IndexByte(shortEscaped, c); short >= 0 {
			dst = append(dst, '\\', shortEscapes[short])
		} else {
			dst = append(dst, '\\', 'u', '0', '0', digits[c>>4], digits[c&15])
		}
	}
	return append(append(dst, s[start:]...), '"')
}
