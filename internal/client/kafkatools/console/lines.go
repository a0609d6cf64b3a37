package console

import (
	"bytes"
	"regexp"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
)

// A lineFormat splits a line into headers, key and value, as Kafka's LineMessageReader does.
type lineFormat struct {
	keys, headers, lenient bool

	keyEnd, headersEnd, headerKeyEnd []byte
	betweenHeaders                   *regexp.Regexp
	null                             *string
}

func newLineFormat(s *settings) (*lineFormat, error) {
	marks := map[string]string{"key.separator": "\t", "headers.delimiter": "\t", "headers.separator": ",", "headers.key.separator": ":"}
	for key, otherwise := range marks {
		marks[key] = s.text(key, otherwise)
	}
	f := &lineFormat{
		keys: s.flag("parse.key", false), headers: s.flag("parse.headers", false), lenient: s.flag("ignore.error", false),
		keyEnd: []byte(marks["key.separator"]), headersEnd: []byte(marks["headers.delimiter"]), headerKeyEnd: []byte(marks["headers.key.separator"]),
	}
	var err error
	if f.betweenHeaders, err = regexp.Compile(marks["headers.separator"]); err != nil {
		return nil, tool.Throw("java.util.regex.PatternSyntaxException", "headers.separator is a regular expression: %v", err)
	}
	if null, ok := s.values["null.marker"]; ok {
		f.null, marks["null.marker"] = &null, null
	}
	for _, pair := range [][2]string{
		{"headers.delimiter", "headers.separator"}, {"headers.delimiter", "headers.key.separator"}, {"headers.separator", "headers.key.separator"},
		{"null.marker", "key.separator"}, {"null.marker", "headers.separator"}, {"null.marker", "headers.delimiter"}, {"null.marker", "headers.key.separator"},
	} {
		if mark, ok := marks[pair[0]]; ok && mark == marks[pair[1]] {
			return nil, tool.Throw(tool.KafkaException, "%s and %s may not be equal", pair[0], pair[1])
		}
	}
	return f, nil
}

// parse returns the record of a line. The record refers to the line's bytes.
func (f *lineFormat) parse(line []byte, number int) (*kgo.Record, error) {
	rest := line
	var err error
	field := func(enabled bool, end []byte, name string) []byte {
		if !enabled || err != nil {
			return nil
		}
		before, after, found := bytes.Cut(rest, end)
		if found {
			rest = after
			return f.nullable(before)
		}
		if !f.lenient {
			err = tool.Throw(tool.KafkaException, "No %s found on line number %d: '%s'", name, number, line)
		}
		return nil
	}
	headers := field(f.headers, f.headersEnd, "headers delimiter")
	r := &kgo.Record{Key: field(f.keys, f.keyEnd, "key separator")}
	r.Value = f.nullable(rest)
	if err == nil && headers != nil {
		r.Headers, err = f.parseHeaders(string(headers), number)
	}
	return r, err
}

func (f *lineFormat) parseHeaders(text string, number int) (headers []kgo.RecordHeader, _ error) {
	pairs := f.betweenHeaders.Split(text, -1)
	for text != "" && len(pairs) > 0 && pairs[len(pairs)-1] == "" { // as Java's split does
		pairs = pairs[:len(pairs)-1]
	}
	for _, pair := range pairs {
		key, value, found := bytes.Cut([]byte(pair), f.headerKeyEnd)
		switch {
		case !found && !f.lenient:
			return nil, tool.Throw(tool.KafkaException, "No header key separator found in pair '%s' on line number %d", pair, number)
		case found && f.nullable(key) == nil:
			return nil, tool.Throw(tool.KafkaException, "Header keys should not be equal to the null marker '%s' as they can't be null", key)
		case found:
			value = f.nullable(value)
		}
		headers = append(headers, kgo.RecordHeader{Key: string(key), Value: value})
	}
	return headers, nil
}

// nullable returns nil for the null marker, and otherwise a slice that is not nil.
func (f *lineFormat) nullable(field []byte) []byte {
	switch {
	case f.null != nil && string(field) == *f.null:
		return nil
	case field == nil:
		return []byte{}
	}
	return field
}
