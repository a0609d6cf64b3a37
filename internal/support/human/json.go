package human

import (
	"encoding/json/jsontext"
	"fmt"
	"slices"
	"unicode/utf8"
)

// AppendJSONString appends text as a JSON string that is safe on a terminal. Bytes that are not UTF-8 become U+FFFD.
func AppendJSONString(dst, text []byte) []byte {
	start := len(dst)
	dst, _ = jsontext.AppendQuote(dst, text) // the error only reports a replaced byte
	if i := indexUnsafe(dst[start:]); i >= 0 {
		return AppendSafeJSON(dst[:start+i], slices.Clone(dst[start+i:]))
	}
	return dst
}

// AppendSafeJSON appends JSON, and escapes the characters that JSON allows but that are unsafe on a terminal. They can
// occur only inside strings, so the meaning does not change.
func AppendSafeJSON(dst, json []byte) []byte {
	for i := indexUnsafe(json); i >= 0; i = indexUnsafe(json) {
		r, size := utf8.DecodeRune(json[i:])
		dst = fmt.Appendf(append(dst, json[:i]...), `\u%04x`, r)
		json = json[i+size:]
	}
	return append(dst, json...)
}

// indexUnsafe returns the index of the first Unsafe character from DEL upwards, or -1. Those below it are escaped in
// JSON's strings, and are white space elsewhere.
func indexUnsafe(json []byte) int {
	for i, c := range json {
		if c < 0x7f || !utf8.RuneStart(c) {
			continue
		}
		if r, _ := utf8.DecodeRune(json[i:]); Unsafe(r) {
			return i
		}
	}
	return -1
}
