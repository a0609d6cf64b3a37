package jsonschema

import (
	"strings"

	"github.com/gregor-kafka/gregor/internal/schema/jsontree"
)

// An excerpt prints the beginning of a value for a message, at a cost that does not depend on the value's size.
type excerpt struct{ *jsontree.Value }

const excerptMax = 100 // bytes

func (e excerpt) String() string { return shorten(string(appendExcerpt(nil, e.Value))) }

func shorten(text string) string {
	if len(text) <= excerptMax {
		return text
	}
	return strings.ToValidUTF8(text[:excerptMax], "") + "..."
}

func appendExcerpt(dst []byte, v *jsontree.Value) []byte {
	switch {
	case v.Kind() == jsontree.String:
		return jsontree.AppendString(dst, shorten(v.Str()))
	case v.Kind() == jsontree.Number:
		return append(dst, shorten(v.Digits())...)
	case v.Len() == 0:
		return v.Append(dst)
	}
	separator, end := byte('['), byte(']')
	if v.Kind() == jsontree.Object {
		separator, end = '{', '}'
	}
	for i := 0; i < len(v.Items()) && len(dst) <= excerptMax; i++ {
		dst, separator = appendExcerpt(append(dst, separator), v.Items()[i]), ','
	}
	for name, member := range v.Members() {
		if len(dst) > excerptMax {
			break
		}
		dst = jsontree.AppendString(append(dst, separator), shorten(name))
		dst, separator = appendExcerpt(append(dst, ':'), member), ','
	}
	return append(dst, end)
}
