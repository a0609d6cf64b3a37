package filter

import (
	"bytes"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// The functions in this file walk JSON without building a tree. Except for unescape, they need valid JSON.

func skipSpace(data []byte, i int) int {
	for i < len(data) && data[i] <= ' ' {
		i++
	}
	return i
}

// skipString returns the index after the string that starts at i.
func skipString(data []byte, i int) int {
	for {
		i += 1 + bytes.IndexByte(data[i+1:], '"')
		backslashes := 0
		for data[i-1-backslashes] == '\\' {
			backslashes++
		}
		if backslashes%2 == 0 {
			return i + 1
		}
	}
}

// skipValue returns the index after the value that starts at i.
func skipValue(data []byte, i int) int {
	switch data[i] {
	case '"':
		return skipString(data, i)
	case '{', '[':
		for depth := 0; ; {
			switch data[i] {
			case '"':
				i = skipString(data, i)
				continue
			case '{', '[':
				depth++
			case '}', ']':
				depth--
				if depth == 0 {
					return i + 1
				}
			}
			i++
		}
	}
	for i < len(data) && data[i] > ' ' && data[i] != ',' && data[i] != '}' && data[i] != ']' {
		i++
	}
	return i
}

// eachChild calls visit with the source text of each element of an array or member of an object, until visit returns
// false. A name has no quotes, and still has its escape sequences.
func eachChild(data []byte, visit func(name, child []byte) bool) {
	for i := skipSpace(data, 1); data[i] != '}' && data[i] != ']'; {
		var name []byte
		if data[0] == '{' {
			end := skipString(data, i)
			name, i = data[i+1:end-1], skipSpace(data, skipSpace(data, end)+1)
		}
		end := skipValue(data, i)
		if !visit(name, data[i:end]) {
			return
		}
		if i = skipSpace(data, end); data[i] == ',' {
			i = skipSpace(data, i+1)
		}
	}
}

// unescape returns text with JSON's escape sequences replaced. It keeps invalid sequences, and returns text itself if
// there is nothing to replace.
func unescape(text []byte) []byte {
	i := bytes.IndexByte(text, '\\')
	if i < 0 {
		return text
	}
	result := make([]byte, 0, len(text))
	for ; i >= 0 && i+1 < len(text); i = bytes.IndexByte(text, '\\') {
		result, text = append(result, text[:i]...), text[i:]
		r, size := rune('\\'), 1
		if simple := strings.IndexByte(`"\/bfnrt`, text[1]); simple >= 0 {
			r, size = rune("\"\\/\b\f\n\r\t"[simple]), 2
		} else if first, ok := unicodeEscape(text); ok {
			second, _ := unicodeEscape(text[6:])
			if r, size = utf16.DecodeRune(first, second), 12; r == utf8.RuneError {
				r, size = first, 6
			}
		}
		result, text = utf8.AppendRune(result, r), text[size:]
	}
	return append(result, text...)
}

// unicodeEscape parses \uXXXX at the start of text.
func unicodeEscape(text []byte) (rune, bool) {
	if len(text) < 6 || text[0] != '\\' || text[1] != 'u' {
		return 0, false
	}
	n, err := strconv.ParseUint(string(text[2:6]), 16, 16)
	return rune(n), err == nil
}
