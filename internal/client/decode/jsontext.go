package decode

import (
	"fmt"
	"unicode/utf8"

	"github.com/gregor-kafka/gregor/internal/client/typed"
)

func decodeJSON(b *typed.Builder, data []byte) Result {
	if !utf8.Valid(data) {
		return failed(b, data, invalidUTF8(data))
	}
	v, err := b.ParseJSON(data)
	if err != nil {
		return failed(b, data, err)
	}
	markConnectEnvelope(b, v)
	return Result{Format: "json", Value: v}
}

func decodeText(b *typed.Builder, data []byte) Result {
	if !utf8.Valid(data) {
		return failed(b, data, invalidUTF8(data))
	}
	return Result{Format: "text", Value: b.Whole(typed.Text, data)}
}

func decodeBytes(b *typed.Builder, data []byte) Result {
	return Result{Format: "bytes", Value: b.Whole(typed.Bytes, data)}
}

// decodeWithoutSchema returns JSON if data is valid JSON, text if it is valid UTF-8, and otherwise bytes. A number, true,
// false and null remain text, because the keys 1.1 and 1.10 differ, and "null" is no tombstone.
func decodeWithoutSchema(b *typed.Builder, data []byte) Result {
	if !utf8.Valid(data) {
		return decodeBytes(b, data)
	}
	v, err := b.ParseJSON(data)
	if err != nil {
		return Result{Format: "text", Value: b.Whole(typed.Text, data)}
	}
	switch v.Kind() {
	case typed.Null, typed.Bool, typed.Number:
		b.MarkText(v)
	case typed.Object:
		markConnectEnvelope(b, v)
	}
	return Result{Format: "json", Value: v}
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
