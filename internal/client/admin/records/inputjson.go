package records

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/support/textfile"
)

// This file divides JSON input into values. It leaves an invalid line for the parser or the encoder to report.

// unicodeLines returns the lines of JSON input. It rejects a line in another encoding, because no reader can tell which it is.
func unicodeLines(in io.Reader) partReader {
	s, number := bufio.NewScanner(textfile.NewReader(in)), 0
	s.Buffer(make([]byte, 0, chunkSize), recordSizeMax+len("\r\n"))
	s.Split(textfile.SplitLines())
	return func() ([]byte, place, error) {
		found := s.Scan()
		number++
		at := place{number: number}
		switch {
		case errors.Is(s.Err(), bufio.ErrTooLong):
			return nil, at, errTooLong()
		case s.Err() != nil || !found: // after an error, the line is incomplete
			return nil, at, cmp.Or(s.Err(), io.EOF)
		case !utf8.Valid(s.Bytes()) || bytes.IndexByte(s.Bytes(), 0) >= 0:
			return nil, at, errors.New("the JSON is not in UTF-8: save it as UTF-8, or convert it with iconv")
		}
		return bytes.Clone(bytes.TrimPrefix(s.Bytes(), []byte("\ufeff"))), at, nil // concatenating files leaves byte order marks
	}
}

// jsonValues skips blank lines, and joins the lines of an object or array. A value must end its last line, because 007 or
// 2026-11-30 would otherwise be several numbers.
func jsonValues(lines partReader) partReader {
	return func() (value []byte, at place, err error) {
		for len(value) == 0 && err == nil {
			value, at, err = lines()
			value = bytes.TrimSpace(value)
		}
		if err != nil {
			return nil, at, err
		}
		mayContinue := value[0] == '{' || value[0] == '['
		if !mayContinue || json.Valid(value) {
			return value, at, nil
		}
		joined := &lineJoiner{lines: lines, text: value}
		err = json.NewDecoder(joined).Decode(new(json.RawMessage)) // reads to the end of the value, or to its first mistake
		switch {
		case joined.err == io.EOF:
		case joined.err != nil:
			return nil, joined.last, joined.err
		case err != nil && joined.last.number > at.number:
			return nil, joined.last, fmt.Errorf("invalid JSON in the value that starts on line %d: %w", at.number, err)
		}
		return joined.text, at, nil
	}
}

// A lineJoiner is a reader that takes another line only when the earlier ones are read.
type lineJoiner struct {
	lines partReader
	text  []byte // all lines so far
	read  int    // bytes of text
	err   error
	last  place // of the last line that was requested
}

func (j *lineJoiner) Read(p []byte) (int, error) {
	if j.read == len(j.text) && j.err == nil {
		var line []byte
		line, j.last, j.err = j.lines()
		if j.err == nil && len(j.text)+len(line) > recordSizeMax {
			j.err = errTooLong()
		}
		if j.err == nil {
			j.text = append(append(j.text, '\n'), line...)
		}
	}
	if j.err != nil {
		return 0, j.err
	}
	n := copy(p, j.text[j.read:])
	j.read += n
	return n, nil
}

// unindented compacts a value of several lines, because its indentation is not part of the data.
func unindented(value []byte) []byte {
	var compact bytes.Buffer
	if bytes.IndexByte(value, '\n') < 0 || json.Compact(&compact, value) != nil {
		return value
	}
	return compact.Bytes()
}

// An arrayItem is an element of an array at the top of the input.
type arrayItem struct {
	value []byte
	at    place
}

// arrayItems returns the values of JSON input, with the items in place of each array that isList accepts.
func arrayItems(values partReader, isList func(array []byte, items []arrayItem) (bool, error)) partReader {
	var pending []arrayItem
	return func() ([]byte, place, error) {
		for len(pending) == 0 {
			value, at, err := values()
			if err != nil || value[0] != '[' || !json.Valid(value) {
				return unindented(value), at, err
			}
			items := splitArray(value, at.number)
			if list, err := isList(value, items); err != nil || !list {
				return unindented(value), at, err
			}
			pending = items
		}
		next := pending[0]
		pending = pending[1:]
		return next.value, next.at, nil
	}
}

// splitArray returns the items of a valid array that starts on a line.
func splitArray(array []byte, line int) (items []arrayItem) {
	d, counted := json.NewDecoder(bytes.NewReader(array)), 0
	_, _ = d.Token() // the opening bracket
	for d.More() {
		var value json.RawMessage
		_ = d.Decode(&value)
		start := int(d.InputOffset()) - len(value)
		line, counted = line+bytes.Count(array[counted:start], []byte("\n")), start
		items = append(items, arrayItem{unindented(value), place{line, len(items) + 1}})
	}
	return items
}

// isListOfValues reports whether an array has the values of several records. It is a single value if the schema accepts it
// whole. It is an error if the schema also accepts each of its objects.
func (p *Parser) isListOfValues(array []byte, items []arrayItem) (bool, error) {
	matches := func(value []byte) bool { return p.Encode(&kgo.Record{Value: value}) == nil }
	isRecord := func(item arrayItem) bool { return item.value[0] == '{' && matches(item.value) }
	if !matches(array) {
		// With a schema for arrays, the mistake is in the value, and its items are not meant as records.
		return !matches([]byte("[]")) || len(items) > 0 && isRecord(items[0]), nil
	}
	couldBeList := len(items) > 0 && !slices.ContainsFunc(items, func(item arrayItem) bool { return !isRecord(item) })
	if couldBeList {
		return false, errors.New(`the schema accepts both the array and its items: for one record per item, convert the input with jq -c '.[]'; ` +
			`for one record per line, add --delimiter '\n'`)
	}
	return false, nil
}
