package records

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/support/human"
)

// recordShape follows an error about a line that may not be meant as a record at all.
const recordShape = `A record is an object with "value" and optionally "key", "headers" and "timestamp", as gregor consume prints it.
To send each line unchanged as a value, leave out --json and --input-format`

// recordFields are the fields that a JSON record may have.
var recordFields = append([]string{"key", "keyEncoding", "value", "valueEncoding", "headers", "timestamp", "partition",
	"topic", "offset", "timestampType", "leaderEpoch", "deliveryCount", "transaction", "decoded", "control"}, decodedFields...)

// A member is a field of a JSON object. The value is its exact source text.
type member struct {
	name  string
	value json.RawMessage
}

// asWritten lets repeated names and lone surrogates pass, because headers may repeat, and a value is the user's data.
var asWritten = jsonv2.JoinOptions(jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))

// members returns the fields of a JSON object in order, including duplicates. It fails for any text that is not one valid
// object. It resets d, which only saves allocations.
func members(d *jsontext.Decoder, object []byte) (list []member, _ error) {
	d.Reset(bytes.NewBuffer(object), asWritten) // the decoder reads a Buffer in place
	if open, err := d.ReadToken(); err != nil || open.Kind() != '{' {
		return nil, fmt.Errorf("want an object, found %s", excerpt(object))
	}
	for {
		token, err := d.ReadToken()
		if err != nil {
			return nil, err
		}
		if token.Kind() == '}' {
			break
		}
		name := token.String()
		value, err := d.ReadValue()
		if err != nil {
			return nil, err
		}
		list = append(list, member{name, bytes.Clone(value)})
	}
	if rest := bytes.TrimLeft(object[d.InputOffset():], " \t\r\n"); len(rest) > 0 {
		return nil, fmt.Errorf("found %s after the object", excerpt(rest))
	}
	return list, nil
}

// fields holds the source text of each field of an object.
type fields map[string]json.RawMessage

// parseFields rejects unknown and repeated fields. Like encoding/json, it ignores the case of names.
func parseFields(d *jsontext.Decoder, object []byte, known ...string) (fields, error) {
	list, err := members(d, object)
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

// parseJSON converts one record in either JSON form. It returns nil for a commit marker, which gregor dump prints.
// The record keeps no reference to line.
func (p *Parser) parseJSON(line []byte) (*kgo.Record, error) {
	if err := checkDownloadLine(line); err != nil {
		return nil, err
	}
	f, err := parseFields(&p.decoder, line, recordFields...)
	switch {
	case err != nil && !json.Valid(line):
		return nil, fmt.Errorf("invalid JSON record: %w\n%s", json.Unmarshal(line, new(json.RawMessage)), recordShape)
	case err != nil && p.Input == Base64JSON:
		return nil, fmt.Errorf("%w\nWith --json, keys and values are base64.\n%s", err, recordShape)
	case err != nil:
		return nil, fmt.Errorf("%w\n%s", err, recordShape)
	case !isNull(f["transaction"]):
		return nil, fmt.Errorf(`the record's transaction is %s, but its copy would count as committed: leave the record out, or remove the field "transaction"`,
			excerpt(f["transaction"]))
	case bytes.Contains(f["control"], []byte(`"ABORT"`)):
		return nil, errors.New("this marker aborts a transaction, but the copies of its records would count as committed: " +
			"read the topic with gregor consume, or remove those records and the marker")
	case f["control"] != nil:
		return nil, nil
	case p.Input == JSON && f.fromBase64Form() && (f.isString("key") || f.isString("value")):
		return nil, errors.New(`the record has no "valueEncoding", like the base64 output of gregor consume --json: read it with --json`)
	}
	if p.Notify != nil && p.order.reversed(f) {
		p.Notify("the offsets in the input decrease, so records are written in another order than they had; in the console, download them oldest first")
	}
	r, form := &kgo.Record{}, p.unlabeledIn(f)
	if r.Key, err = p.part(f, "key", form, p.EncodesKey); err != nil {
		return nil, err
	}
	if r.Value, err = p.part(f, "value", form, p.EncodesValue); err != nil {
		return nil, err
	}
	if r.Headers, err = parseJSONHeaders(&p.decoder, f["headers"], form); err != nil {
		return nil, fmt.Errorf(`field "headers": %w`, err)
	}
	if r.Timestamp, err = f.timestamp(); err != nil {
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
	return r, nil
}

// unlabeled says how to read a record's data that has no encoding field.
type unlabeled int

const (
	asText            unlabeled = iota
	asBase64                    // in a record that gregor has printed
	asBase64IfEvident           // in a record that a person or another program has written, who may have meant text
)

func (p *Parser) unlabeledIn(f fields) unlabeled {
	switch {
	case p.Input != Base64JSON:
		return asText
	case f.fromBase64Form():
		return asBase64
	}
	return asBase64IfEvident
}

// mayBeText reports whether valid base64 may also be a word, a name or an ID, such as "user" or "1200". That is unlikely if it
// has padding, or decodes to a schema ID or to text.
func mayBeText(quoted json.RawMessage, data []byte) bool {
	const framingSize, groupSize = 5, 3
	padded := bytes.HasSuffix(quoted, []byte(`="`))
	framed := len(data) >= framingSize && data[0] == 0 && data[1] == 0
	readable := human.PrintableLines(string(data)) == string(data)
	if len(data) == groupSize { // too short to be evidence otherwise: "bill" decodes to "n)e"
		readable = !bytes.ContainsFunc(data, func(c rune) bool { return !strings.ContainsRune(nameCharacters, c) })
	}
	return !padded && !framed && !readable
}

const nameCharacters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789 .:_-"

func (f fields) hasEncoding() bool { return f["keyEncoding"] != nil || f["valueEncoding"] != nil }

func (f fields) isString(name string) bool { return bytes.HasPrefix(f[name], []byte(`"`)) }

// fromBase64Form reports whether the record has the fields that AppendBase64JSON writes.
func (f fields) fromBase64Form() bool {
	return f["timestampType"] != nil && f["leaderEpoch"] != nil && !f.hasEncoding()
}

// data decodes the key or the value.
func (f fields) data(name string, form unlabeled) ([]byte, error) {
	value, encoding := f[name], encodingText
	if form != asText {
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
	case form == asBase64IfEvident && isNull(given) && mayBeText(value, data):
		return nil, fmt.Errorf("field %q: %s may be text or base64\n"+
			`For text, use --input-format json. For base64, add "keyEncoding":"base64" or "valueEncoding":"base64"`, name, excerpt(value))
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
	}
	text, err := jsontext.AppendUnquote(nil, value)
	if err != nil { // the string is valid JSON in UTF-8, which leaves one cause
		return nil, errors.New(`the string has half of a surrogate pair (\ud800 to \udfff), which UTF-8 cannot represent; use base64`)
	}
	return text, nil
}

// parseJSONHeaders reads an array of headers, or an object that maps names to values.
func parseJSONHeaders(d *jsontext.Decoder, value json.RawMessage, form unlabeled) (headers []kgo.RecordHeader, _ error) {
	if isNull(value) {
		return nil, nil
	}
	if list, err := members(d, value); err == nil {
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
		h, err := parseJSONHeader(d, item, form)
		if err != nil {
			return nil, err
		}
		headers = append(headers, h)
	}
	return headers, nil
}

// parseJSONHeader reads {"key":name,"value":value} or, in the base64 form, [name,value].
func parseJSONHeader(d *jsontext.Decoder, item json.RawMessage, form unlabeled) (h kgo.RecordHeader, err error) {
	var f fields
	var pair []json.RawMessage
	switch {
	case item[0] == '{':
		f, err = parseFields(d, item, "key", "keyEncoding", "value", "valueEncoding")
	case form != asText && json.Unmarshal(item, &pair) == nil && len(pair) == 2:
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
	name, err := f.data("key", asText)
	if err != nil {
		return h, err
	}
	h.Key = string(name)
	h.Value, err = f.data("value", form)
	return h, err
}

// timestamp returns the time of a record, or the zero time if it has none. It rejects a number that may count seconds, because
// retention would delete a record of 1970 at once. The timestamp of a record that gregor has printed is exact.
func (f fields) timestamp() (time.Time, error) {
	const secondsMin, secondsMax = 1e7, 1e11 // as milliseconds, they end in March 1973
	if isNull(f["timestamp"]) {
		return time.Time{}, nil
	}
	n, err := strconv.ParseInt(string(f["timestamp"]), 10, 64)
	mayBeSeconds := err == nil && secondsMin <= n && n < secondsMax
	if mayBeSeconds && f["timestampType"] == nil {
		return time.Time{}, fmt.Errorf(`field "timestamp": %d seems to count seconds, but the unit is milliseconds: write %[1]d000 for %s, or %q if you mean that time`,
			n, time.Unix(n, 0).UTC().Format(time.RFC3339), time.UnixMilli(n).UTC().Format(time.RFC3339Nano))
	}
	return parseTimestamp(f["timestamp"])
}

// parseTimestamp reads milliseconds or an RFC 3339 time.
func parseTimestamp(value json.RawMessage) (time.Time, error) {
	const millisMax = math.MaxInt64 / int64(time.Millisecond) // the client library computes in nanoseconds
	millis, err := strconv.ParseInt(string(value), 10, 64)
	if err != nil {
		var t time.Time
		t, err = time.Parse(`"`+time.RFC3339+`"`, string(value))
		millis = t.UnixMilli()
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
