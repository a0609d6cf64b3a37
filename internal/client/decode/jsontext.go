package decode

import (
	"fmt"
	"unicode/utf8"
)

var errTooDeep = fmt.Errorf("the data is nested more than %d levels deep", MaxDepth)

// decodeJSON returns data as JSON without copying it.
func decodeJSON(data []byte) Value {
	s := jsonScanner{data: data}
	switch {
	case s.valid():
		if utf8.Valid(data) {
			return Value{Format: "json", JSON: data}
		}
		return failed(data, invalidUTF8(data))
	case s.depth > MaxDepth:
		return failed(data, errTooDeep)
	case s.pos >= len(data):
		return failed(data, fmt.Errorf("invalid JSON: unexpected end after %d bytes", len(data)))
	}
	return failed(data, fmt.Errorf("invalid JSON: unexpected %q at byte %d", data[s.pos:s.pos+1], s.pos))
}

func decodeText(data []byte) Value {
	if !utf8.Valid(data) {
		return failed(data, invalidUTF8(data))
	}
	return Value{Format: "text", Text: string(data)}
}

func decodeBytes(data []byte) Value { return Value{Format: "bytes", Bytes: data} }

// decodeWithoutSchema returns JSON if data is valid JSON, text if it is valid UTF-8, and otherwise bytes.
func decodeWithoutSchema(data []byte) Value {
	if !utf8.Valid(data) {
		return decodeBytes(data)
	}
	if s := (jsonScanner{data: data}); s.valid() {
		return Value{Format: "json", JSON: data}
	}
	return Value{Format: "text", Text: string(data)}
}

// invalidUTF8 returns an error with the position of the first invalid byte.
func invalidUTF8(data []byte) error {
	pos := 0
	for pos < len(data) {
		r, size := utf8.DecodeRune(data[pos:])
		if r == utf8.RuneError && size == 1 {
			break
		}
		pos += size
	}
	return fmt.Errorf("invalid UTF-8 at byte %d", pos)
}
