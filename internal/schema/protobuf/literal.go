package protobuf

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"unicode/utf8"
)

// The bytes that have a short escape sequence, and the letters of those sequences.
const (
	escapedBytes  = "\a\b\f\n\r\t\v\\'\""
	escapeLetters = `abfnrtv\'"`
)

// appendUnescaped appends the value of a string literal. Wire reads a numeric escape as a character instead of a byte, and does
// not know \u.
func appendUnescaped(b []byte, s string, asWire bool) []byte {
	for {
		plain, rest, _ := strings.Cut(s, `\`)
		b = append(b, plain...)
		if rest == "" {
			return b
		}
		c, digits, base, width := rest[0], rest[1:], 16, 0
		switch {
		case '0' <= c && c <= '7':
			digits, base, width = rest, 8, 3
		case c == 'x' || c == 'X':
			width = 2
		case c == 'u' && !asWire:
			width = 4
		case c == 'U' && !asWire:
			width = 8
		}
		code, size := leadingDigits(digits[:min(width, len(digits))], base)
		s = digits[size:]
		switch short := strings.IndexByte(escapeLetters, c); {
		case short >= 0:
			b = append(b, escapedBytes[short])
		case size == 0:
			b = append(b, c)
		case asWire || width > 3:
			b = utf8.AppendRune(b, code)
		default:
			b = append(b, byte(code))
		}
	}
}

// hasEmptyHexEscape reports whether a string literal has the only escape sequence that Wire rejects.
func hasEmptyHexEscape(s string) bool {
	for {
		_, rest, _ := strings.Cut(s, `\`)
		if rest == "" {
			return false
		}
		s = rest[1:]
		if rest[0]|0x20 == 'x' && !strings.ContainsAny(s[:min(1, len(s))], "0123456789abcdefABCDEF") {
			return true
		}
	}
}

// hasGoSyntax reports whether an integer has a spelling that only package strconv accepts, such as 1_0 or 0b1.
func hasGoSyntax(word string) bool {
	return strings.ContainsAny(word, "_oO") || strings.ContainsAny(word, "bB") && !strings.ContainsAny(word, "xX")
}

func leadingDigits(s string, base int) (value rune, size int) {
	for ; size < len(s); size++ {
		digit, err := strconv.ParseUint(s[size:size+1], base, 8)
		if err != nil {
			break
		}
		value = value*rune(base) + rune(digit)
	}
	return value, size
}

// escape returns the content of a string literal. With ascii, it escapes all other bytes.
func escape(s string, ascii bool) string {
	var b strings.Builder
	b.Grow(len(s))
	for _, c := range []byte(s) {
		switch short := strings.IndexByte(escapedBytes, c); {
		case short >= 0:
			b.Write([]byte{'\\', escapeLetters[short]})
		case c < ' ' || c == 0x7f || c > 0x7f && ascii:
			fmt.Fprintf(&b, `\%03o`, c)
		default:
			b.WriteByte(c)
		}
	}
	return b.String()
}

// literalBytes returns the charge for a string literal: its two values, and its share of the canonical text.
func literalBytes(literal string) int {
	size := 4 * len(literal)
	for _, c := range []byte(literal) {
		if c < ' ' || c >= 0x7f { // it may be escaped
			size += 4
		}
	}
	return size
}

func quote(s string) string { return `"` + escape(s, !utf8.ValidString(s)) + `"` }

// parseInteger returns a negative number in two's complement.
func parseInteger(word string) (uint64, bool) {
	if n, err := strconv.ParseInt(word, 0, 64); err == nil {
		return uint64(n), true
	}
	n, err := strconv.ParseUint(word, 0, 64)
	return n, err == nil
}

func parseFloat(word string) (float64, bool) {
	if n, err := strconv.ParseInt(word, 0, 64); err == nil && n != 0 {
		return float64(n), true
	}
	if isNumber(word) {
		word = strings.TrimRight(word, "fF")
	}
	x, err := strconv.ParseFloat(strings.Replace(strings.ToLower(word), "-nan", "nan", 1), 64)
	return x, err == nil || math.IsInf(x, 0) // protoc reads 1e999 as infinity
}

// floatText avoids the plus sign, which Wire cannot read.
func floatText(x float64, bits int) string {
	switch size := math.Abs(x); {
	case x == 0 && math.Signbit(x):
		return "-0.0"
	case size > 1e-7 && size < math.MaxInt64:
		return strconv.FormatFloat(x, 'f', -1, bits)
	}
	return strings.ToLower(strings.ReplaceAll(strconv.FormatFloat(x, 'g', -1, bits), "+", ""))
}

// normalNumber returns one spelling for each number, and other words unchanged.
func normalNumber(word string) string {
	if !isNumber(word) {
		return word
	}
	if n, ok := parseInteger(word); ok && word[0] == '-' {
		return strconv.FormatInt(int64(n), 10)
	} else if ok {
		return strconv.FormatUint(n, 10)
	}
	if x, ok := parseFloat(word); ok {
		return floatText(x, 64)
	}
	return word
}
