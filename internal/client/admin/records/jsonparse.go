package records

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf16"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/support/human"
)

// recordShape follows an error about a line that may not be meant as a record at all.
const recordShape = `A record is an object with "value" and optionally "key", "headers" and "timestamp", as gregor consume prints it.
To send each line unchanged as a value, leave out --json and --input-format`

// recordFields are the fields that a JSON record may have.
var recordFields = append([]string{"key", "keyEncoding", "value", "valueEncoding", "headers", "timestamp", "partition",
	"topic", "offset", "timestampType", "leaderEpoch", "deliveryCount", "decoded", "control"}, decodedFields...)

// A member is a field of a JSON object. The value is its exact source text.
type member struct {
	name  string
	value json.RawMessage
}

// members returns the fields of a valid JSON object in order, including duplicates.
func members(object []byte) (list []member, _ error) {
	d := json.NewDecoder(bytes.NewReader(object))
	if open, err := d.Token(); err != nil || open != json.Delim('{') {
		return nil, fmt.Errorf("want an object, found %s", excerpt(object))
	}
	for d.More() {
		name, err := d.Token()
		if err != nil {
			return nil, err
		}
		m := member{name: name.(string)}
		if err := d.Decode(&m.value); err != nil {
			return nil, err
		}
		list = append(list, m)
	}
	return list, nil
}

// fields holds the source text of each field of an object.
type fields map[string]json.RawMessage

// parseFields rejects unknown and repeated fields. Like encoding/json, it ignores the case of names.
func parseFields(object []byte, known ...string) (fields, error) {
	list, err := members(object)
	f := make(fields, len(list))
	for _, m := range list {
		i := slices.IndexFunc(known, func(name string) bool { return strings.EqualFold(name, m.name) })
		switch {
		case i < 0 && m.name == "payload":
			return nil, errors.New(`unknown field "payload": rename it to "value"`)
		case i < 0:
			return nil, fmt.Errorf("unknown field %.80q", m.name)
		case f[known[i]] != nil:
			return nil, fmt.Errorf("field %q appears twice", m.name)
		}
		f[known[i]] = m.value
	}
	if err == nil && f["value"] == nil {
		err = errors.New(`field "value" is missing; for a null value (a tombstone), write "value":null`)
	}
	return f, err
}

func isNull(value json.RawMessage) bool { return value == nil || string(value) == "null" }

// parseJSON converts one record in either JSON form. It returns nil for a transaction marker, which gregor dump prints.
// The record keeps no reference to line.
func (p *Parser) parseJSON(line []byte) (*kgo.Record, error) {
	if err := checkDownloadLine(line); err != nil {
		return nil, err
	}
	if !json.Valid(line) {
		return nil, fmt.Errorf("invalid JSON record: %w\n%s", json.Unmarshal(line, new(json.RawMessage)), recordShape)
	}
	if line[0] == '[' {
		return nil, fmt.Errorf("found an array: convert it to one record per line with jq -c '.[]'\n%s", recordShape)
	}
	f, err := parseFields(line, recordFields...)
	switch {
	case err != nil && p.Input == Base64JSON:
		return nil, fmt.Errorf("%w\nWith --json, keys and values are base64.\n%s", err, recordShape)
	case err != nil:
		return nil, fmt.Errorf("%w\n%s", err, recordShape)
	case f["control"] != nil:
		return nil, nil
	case p.Input == JSON && f.fromBase64Form() && (f.isString("key") || f.isString("value")):
		return nil, errors.New(`the record has no "valueEncoding", like the base64 output of gregor consume --json: read it with --json`)
	}
	if p.Notify != nil && p.order.reversed(f) {
		p.Notify("the offsets in the input decrease, so records are written in another order than they had; in the console, download them oldest first")
	}
	r, form := &kgo.Record{}, &unlabeled{base64: p.Input == Base64JSON}
	if r.Key, err = p.part(f, "key", form, p.EncodesKey); err != nil {
		return nil, err
	}
	if r.Value, err = p.part(f, "value", form, p.EncodesValue); err != nil {
		return nil, err
	}
	if r.Headers, err = parseJSONHeaders(f["headers"], form); err != nil {
		return nil, fmt.Errorf(`field "headers": %w`, err)
	}
	if r.Timestamp, err = parseTimestamp(f["timestamp"]); err != nil {
		return nil, err
	}
	if p.Input == Base64JSON && !f.hasEncoding() && r.Timestamp.UnixMilli() < 0 {
		r.Timestamp = time.Time{} // in the base64 form, a negative timestamp stands for the current time
	}
	if p.KeepPartition {
		n, err := strconv.ParseUint(string(f["partition"]), 10, 31)
		if err != nil {
			return nil, errors.New(`--keep-partition needs the field "partition", with a number of at least 0`)
		}
		r.Partition = int32(n)
	}
	if form.example != nil && !f.fromBase64Form() && p.Notify != nil && !p.toldBase64 {
		p.toldBase64 = true
		p.Notify(fmt.Sprintf("warning: --json reads %s as base64, so the record gets the decoded bytes and not that text\n"+
			`For text, use --input-format json. If base64 is intended, add "keyEncoding":"base64" or "valueEncoding":"base64"`, excerpt(form.example)))
	}
	return r, nil
}

// unlabeled says how to read a record's data that has no encoding field. Many words are valid base64, so the data
// itself cannot show which is meant.
type unlabeled struct {
	base64  bool
	example json.RawMessage // the last such string that was decoded from base64 and was not empty
}

func (f fields) hasEncoding() bool { return f["keyEncoding"] != nil || f["valueEncoding"] != nil }

func (f fields) isString(name string) bool { return bytes.HasPrefix(f[name], []byte(`"`)) }

// fromBase64Form reports whether the record has the fields that AppendBase64JSON writes.
func (f fields) fromBase64Form() bool {
	return f["timestampType"] != nil && f["leaderEpoch"] != nil && !f.hasEncoding()
}

// data decodes the key or the value.
func (f fields) data(name string, form *unlabeled) ([]byte, error) {
	value, encoding := f[name], encodingText
	if form.base64 {
		encoding = encodingBase64
	}
	given := f[name+"Encoding"]
	if !isNull(given) {
		encoding = strings.Trim(string(given), `"`)
	}
	data, err := decodeData(value, encoding)
	switch {
	case err != nil && encoding == encodingBase64 && isNull(given):
		return nil, fmt.Errorf("field %q: %w\nWith --json, keys and values are base64, even if they look like words. For text and JSON, use --input-format json", name, err)
	case err != nil:
		return nil, fmt.Errorf("field %q: %w", name, err)
	case form.base64 && isNull(given) && len(data) > 0:
		form.example = value
	}
	return data, nil
}

func decodeData(value json.RawMessage, encoding string) ([]byte, error) {
	switch {
	case encoding != encodingText && encoding != encodingJSON && encoding != encodingBase64:
		return nil, fmt.Errorf("unknown encoding %.80q: want text, json or base64", encoding)
	case isNull(value):
		return nil, nil
	case encoding == encodingBase64:
		var text string
		if json.Unmarshal(value, &text) == nil {
			if data, err := base64.StdEncoding.DecodeString(text); err == nil {
				return data, nil
			}
		}
		return nil, fmt.Errorf("%s is not base64", excerpt(value))
	case encoding == encodingJSON || value[0] != '"':
		return value, nil
	case bytes.IndexByte(value, '\\') < 0:
		return value[1 : len(value)-1], nil
	case hasLoneSurrogate(value):
		return nil, errors.New(`the string has half of a surrogate pair (\ud800 to \udfff), which UTF-8 cannot represent; use base64`)
	}
	var text string
	err := json.Unmarshal(value, &text)
	return []byte(text), err
}

// hasLoneSurrogate reports whether a valid JSON string has an escape that encoding/json would replace with U+FFFD.
func hasLoneSurrogate(s []byte) bool {
	escapeAt := func(i int) rune {
		if !bytes.HasPrefix(s[i:], []byte(`\u`)) {
			return 0
		}
		n, _ := strconv.ParseUint(string(s[i+2:i+6]), 16, 16)
		return rune(n)
	}
	for i := 0; i < len(s); i++ {
		if s[i] != '\\' {
			continue
		}
		if first := escapeAt(i); utf16.IsSurrogate(first) {
			if i += 6; utf16.DecodeRune(first, escapeAt(i)) == '\uFFFD' {
				return true
			}
		}
		i++
	}
	return false
}

// parseJSONHeaders reads an array of headers, or an object that maps names to values.
func parseJSONHeaders(value json.RawMessage, form *unlabeled) (headers []kgo.RecordHeader, _ error) {
	if isNull(value) {
		return nil, nil
	}
	if list, err := members(value); err == nil {
		for _, m := range list {
			data, err := fields{m.name: m.value}.data(m.name, form)
			if err != nil {
				return nil, err
			}
			headers = append(headers, kgo.RecordHeader{Key: m.name, Value: data})
		}
		return headers, nil
	}
	var list []json.RawMessage
	if json.Unmarshal(value, &list) != nil {
		return nil, fmt.Errorf("want an array or an object, found %s", excerpt(value))
	}
	for _, item := range list {
		h, err := parseJSONHeader(item, form)
		if err != nil {
			return nil, err
		}
		headers = append(headers, h)
	}
	return headers, nil
}

// parseJSONHeader reads {"key":name,"value":value} or, in the base64 form, [name,value].
func parseJSONHeader(item json.RawMessage, form *unlabeled) (h kgo.RecordHeader, err error) {
	var f fields
	var pair []json.RawMessage
	switch {
	case item[0] == '{':
		f, err = parseFields(item, "key", "keyEncoding", "value", "valueEncoding")
	case form.base64 && json.Unmarshal(item, &pair) == nil && len(pair) == 2:
		f = fields{"key": pair[0], "value": pair[1]}
	default:
		err = fmt.Errorf(`want {"key":NAME,"value":VALUE} or, with --json, [NAME,BASE64]; found %s`, excerpt(item))
	}
	if err != nil {
		return h, err
	}
	if !f.isString("key") {
		return h, fmt.Errorf("the name of the header %s is not a string", excerpt(item))
	}
	name, err := f.data("key", new(unlabeled))
	if err != nil {
		return h, err
	}
	h.Key = string(name)
	h.Value, err = f.data("value", form)
	return h, err
}

// parseTimestamp reads milliseconds or an RFC 3339 time. It returns the zero time if there is no timestamp.
func parseTimestamp(value json.RawMessage) (time.Time, error) {
	const millisMax = math.MaxInt64 / int64(time.Millisecond) // the client library computes in nanoseconds
	if isNull(value) {
		return time.Time{}, nil
	}
	t, err := time.Parse(`"`+time.RFC3339+`"`, string(value))
	millis := t.UnixMilli()
	if err != nil {
		millis, err = strconv.ParseInt(string(value), 10, 64)
	}
	if err != nil || millis > millisMax || millis < -millisMax {
		return time.Time{}, fmt.Errorf(`field "timestamp": want milliseconds since 1970 or a time such as "2026-11-30T08:00:00Z", `+
			"before the year 2262; found %s", excerpt(value))
	}
	return time.UnixMilli(millis), nil
}

// excerpt returns the start of the user's input for an error message.
func excerpt(text []byte) string {
	const lengthMax = 60
	if len(text) > lengthMax {
		return human.Printable(string(text[:lengthMax])) + "..."
	}
	return human.Printable(string(text))
}
