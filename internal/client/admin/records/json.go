package records

import (
	"encoding/base64"
	"encoding/json"
	"strconv"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/support/human"
)

// The encodings of a key or value in a JSON record.
const (
	encodingText   = "text"   // a JSON string whose UTF-8 form is the data
	encodingJSON   = "json"   // a JSON value whose source text, including its white space, is the data
	encodingBase64 = "base64" // a JSON string with the data in base64
)

// nestingMax limits the depth of embedded JSON, so that jq and other parsers accept the record around it.
const nestingMax = 100

// AppendJSON appends a record as one line of JSON, from which a Parser restores every byte. Each key and value that is
// not null has an encoding field: JSON objects and arrays are embedded unchanged, text is a string, and all other data
// is base64. The line has no control characters other than tabs, so it is safe to show on a terminal.
func AppendJSON(dst []byte, r *kgo.Record) []byte {
	dst = appendMetadata(dst, r)
	dst = appendData(append(dst, ','), "key", r.Key, encodingOf(r.Key))
	dst = appendData(append(dst, ','), "value", r.Value, encodingOf(r.Value))
	return appendHeaders(dst, r)
}

// appendHeaders appends the headers and ends the line.
func appendHeaders(dst []byte, r *kgo.Record) []byte {
	dst = append(dst, `,"headers":[`...)
	for i, h := range r.Headers {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = appendHeader(dst, h, encodingOf(h.Value))
	}
	return append(dst, "]}\n"...)
}

// appendHeader appends a header as an object whose value has the given encoding.
func appendHeader(dst []byte, h kgo.RecordHeader, encoding string) []byte {
	if name := []byte(h.Key); utf8.Valid(name) { // Kafka defines the name as a string, so it needs no encoding field
		dst = human.AppendJSONString(append(dst, `{"key":`...), name)
	} else {
		dst = appendData(append(dst, '{'), "key", name, encodingBase64)
	}
	return append(appendData(append(dst, ','), "value", h.Value, encoding), '}')
}

// AppendBase64JSON appends a record as one line of JSON in which keys, values and header values are base64 or null, and
// each header is an array of its name and its value. A header whose name is not UTF-8 is an object as in AppendJSON,
// because a JSON string cannot hold that name.
func AppendBase64JSON(dst []byte, r *kgo.Record) []byte {
	dst = appendBase64(append(appendMetadata(dst, r), `,"key":`...), r.Key)
	dst = appendBase64(append(dst, `,"value":`...), r.Value)
	dst = append(dst, `,"headers":[`...)
	for i, h := range r.Headers {
		if i > 0 {
			dst = append(dst, ',')
		}
		if !utf8.ValidString(h.Key) {
			dst = appendHeader(dst, h, encodingBase64)
			continue
		}
		dst = human.AppendJSONString(append(dst, '['), []byte(h.Key))
		dst = append(appendBase64(append(dst, ','), h.Value), ']')
	}
	return append(dst, "]}\n"...)
}

// appendMetadata opens the object and appends the fields that both JSON forms share.
func appendMetadata(dst []byte, r *kgo.Record) []byte {
	dst = human.AppendJSONString(append(dst, `{"topic":`...), []byte(r.Topic))
	dst = strconv.AppendInt(append(dst, `,"partition":`...), int64(r.Partition), 10)
	dst = strconv.AppendInt(append(dst, `,"offset":`...), r.Offset, 10)
	if n := DeliveryCount(r); n > 0 {
		dst = strconv.AppendInt(append(dst, `,"deliveryCount":`...), int64(n), 10)
	}
	if mark := Uncommitted(r); mark != "" {
		dst = human.AppendJSONString(append(dst, `,"transaction":`...), []byte(mark))
	}
	dst = strconv.AppendInt(append(dst, `,"timestamp":`...), r.Timestamp.UnixMilli(), 10)
	dst = append(append(dst, `,"timestampType":"`...), timestampType(r)...)
	dst = append(dst, `","leaderEpoch":`...)
	if r.LeaderEpoch < 0 {
		return append(dst, "null"...)
	}
	return strconv.AppendInt(dst, int64(r.LeaderEpoch), 10)
}

func timestampType(r *kgo.Record) string {
	switch r.Attrs.TimestampType() {
	case 0:
		return "CreateTime"
	case 1:
		return "LogAppendTime"
	}
	return "NoTimestampType"
}

// appendData appends the field name and, unless data is null, the field nameEncoding.
func appendData(dst []byte, name string, data []byte, encoding string) []byte {
	dst = append(append(append(dst, '"'), name...), `":`...)
	switch {
	case data == nil:
		return append(dst, "null"...)
	case encoding == encodingJSON:
		dst = append(dst, data...)
	case encoding == encodingText:
		dst = human.AppendJSONString(dst, data)
	default:
		dst = appendBase64(dst, data)
	}
	dst = append(append(append(dst, `,"`...), name...), `Encoding":"`...)
	return append(append(dst, encoding...), '"')
}

// encodingOf chooses the most readable encoding that keeps every byte. JSON that has line breaks or surrounding white
// space is text, because embedding it would lose them. So are JSON scalars, so that the keys 7 and 007 have one type.
func encodingOf(data []byte) string {
	embeddable := len(data) >= 2 && (data[0] == '{' && data[len(data)-1] == '}' || data[0] == '[' && data[len(data)-1] == ']')
	for i := 0; i < len(data); {
		if c := data[i]; ' ' <= c && c <= '~' || c == '\t' {
			i++
			continue
		}
		r, size := utf8.DecodeRune(data[i:])
		switch {
		case r == '\n' || r == '\r' || r == '\x1b' || r >= 0x7f && human.Unsafe(r):
			embeddable = false
		case r < ' ' || r == utf8.RuneError && size == 1:
			return encodingBase64
		}
		i += size
	}
	if embeddable && nesting(data) <= nestingMax && json.Valid(data) {
		return encodingJSON
	}
	return encodingText
}

// nesting returns the greatest depth of objects and arrays in a JSON text.
func nesting(data []byte) (deepest int) {
	depth, inString := 0, false
	for i := 0; i < len(data); i++ {
		switch c := data[i]; {
		case c == '"':
			inString = !inString
		case c == '\\':
			i++
		case inString:
		case c == '{' || c == '[':
			depth++
			deepest = max(deepest, depth)
		case c == '}' || c == ']':
			depth--
		}
	}
	return deepest
}

func appendBase64(dst, data []byte) []byte {
	if data == nil {
		return append(dst, "null"...)
	}
	return append(base64.StdEncoding.AppendEncode(append(dst, '"'), data), '"')
}
