package decode

import (
	"encoding/json"
	"errors"
	"fmt"
	"unicode/utf8"
)

var errTooDeep = fmt.Errorf("the data is nested more than %d levels deep", MaxDepth)

// decodeJSON returns data as JSON without copying it.
func decodeJSON(data []byte) Value {
	if !json.Valid(data) || !utf8.Valid(data) {
		return failed(data, errors.New("invalid JSON"))
	}
	return Value{Format: "json", JSON: data}
}

func decodeText(data []byte) Value {
	if !utf8.Valid(data) {
		return failed(data, errors.New("invalid UTF-8"))
	}
	return Value{Format: "text", Text: string(data)}
}
