package records

import (
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/support/human"
)

// encodingDecoded marks a key or value that was converted from a binary format. A Parser needs the original bytes
// for it, or a schema to encode it again.
const encodingDecoded = "decoded"

// Decoded is the result of decoding a key or value.
type Decoded struct {
	Format string // "json", "avro" and so on
	Schema string // optional
	JSON   []byte // valid JSON in valid UTF-8, or nil if the data is null, text or not decoded
	Error  string // why decoding failed

	Readable []byte // optional; JSON that also shows what the values mean, such as a date for a number of days
	Warning  string // why the decoded data may be wrong
}

// AppendDecodedJSON is like AppendJSON, but shows the decoded key and value. It adds the fields keyFormat and
// valueFormat and, if they apply, keySchema, keyError, keyWarning and keyReadable, and the same for the value. JSON that
// is nested too deeply for common parsers appears as a string.
func AppendDecodedJSON(dst []byte, r *kgo.Record, key, value Decoded) []byte {
	dst = appendMetadata(dst, r)
	dst = key.appendFields(append(dst, ','), "key", r.Key)
	dst = value.appendFields(append(dst, ','), "value", r.Value)
	return appendHeaders(dst, r)
}

func (d Decoded) appendFields(dst []byte, name string, data []byte) []byte {
	field := func(suffix, text string) {
		if text != "" {
			dst = human.AppendJSONString(append(append(append(append(dst, `,"`...), name...), suffix...), `":`...), []byte(text))
		}
	}
	open := func() []byte { return append(append(append(dst, '"'), name...), `":`...) }
	switch deep := nesting(d.JSON) > nestingMax; {
	case d.JSON != nil && !deep && d.Format == "json":
		dst = AppendCompact(open(), d.JSON)
		field("Encoding", encodingJSON)
	case d.JSON != nil && !deep:
		dst = AppendCompact(open(), d.JSON)
		field("Encoding", encodingDecoded)
	case d.Format == "bytes":
		dst = appendData(dst, name, data, encodingBase64)
	case data == nil || d.Format == "json" || d.Format == "text":
		dst = appendData(dst, name, data, encodingText)
	default:
		dst = human.AppendJSONString(open(), AppendCompact(nil, d.JSON))
		field("Encoding", encodingDecoded)
	}
	field("Format", d.Format)
	field("Schema", d.Schema)
	field("Error", d.Error)
	field("Warning", d.Warning)
	if nesting(d.Readable) > nestingMax {
		field("Readable", string(d.Readable))
	} else if d.Readable != nil {
		dst = AppendCompact(append(append(append(dst, `,"`...), name...), `Readable":`...), d.Readable)
	}
	return dst
}

// AppendCompact appends valid JSON without white space, and escapes the characters that are unsafe on a terminal.
func AppendCompact(dst, data []byte) []byte {
	inString := false
	for i := 0; i < len(data); i++ {
		switch c := data[i]; {
		case c >= 0x7f:
			r, size := utf8.DecodeRune(data[i:])
			if human.Unsafe(r) {
				dst = human.AppendSafeJSON(dst, data[i:i+size])
			} else {
				dst = utf8.AppendRune(dst, r)
			}
			i += size - 1
		case c == '\\':
			dst = append(dst, c, data[i+1])
			i++
		case inString || c > ' ':
			dst, inString = append(dst, c), inString != (c == '"')
		}
	}
	return dst
}
