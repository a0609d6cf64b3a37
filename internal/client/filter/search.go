package filter

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/decode"
	"github.com/gregor-kafka/gregor/internal/client/typed"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// A search looks for text in the key, the value and the headers of a record, both in their bytes and in their forms.
type search struct {
	match textMatcher

	// words are parts of the text that a form can have only if the bytes have them, provided that the bytes are verbatim.
	// A regular expression has none.
	words   [][]byte
	oneWord bool // is all of the text, so white space in JSON cannot hide it

	// The console escapes control characters and shows bytes in hexadecimal. A pattern can name such bytes itself, so these
	// fields are set only for a substring.
	escapes bool
	hex     []byte // the text with single spaces, if it can be a part of hexadecimal bytes
}

func newTextSearch(text string) *search {
	s := newSubstring([]byte(text))
	separates := func(r rune) bool { return strings.ContainsRune(jsonSpace+jsonPunctuation, r) }
	return &search{match: s.in, words: bytes.FieldsFunc(s.text, separates), oneWord: !strings.ContainsFunc(text, separates)}
}

func newSubstringSearch(text string) *search {
	s := newTextSearch(text)
	s.escapes = true
	if digits := strings.Join(strings.Fields(text), " "); digits != "" && strings.Trim(digits, "0123456789abcdef ") == "" {
		s.hex = []byte(digits)
	}
	return s
}

// newPatternSearch treats a pattern without special characters as text, which may differ from JSON in white space.
func newPatternSearch(pattern *regexp.Regexp) *search {
	if source := pattern.String(); source != "" && regexp.QuoteMeta(source) == source {
		return newTextSearch(source)
	}
	return &search{match: func(data []byte, _ bool) bool { return pattern.Match(data) }}
}

// in searches the record of e. If the text is not found and decoding has failed, it returns that failure.
func (s *search) in(e *evaluation) (found bool, failure error) {
	r := e.record
	if r.Value != nil && s.match(r.Value, false) || r.Key != nil && s.match(r.Key, false) {
		return true, nil
	}
	for _, h := range r.Headers {
		if s.inHeader(e, h) {
			return true, nil
		}
	}
	for _, part := range []decode.Part{decode.Value, decode.Key} {
		if data := part.Of(r); data != nil && (e.decoder.Converts(r, part) || s.mayBeInForms(data)) {
			result, err := e.decoded(part)
			if s.inForms(e, result) {
				return true, nil
			}
			failure = cmp.Or(failure, err)
		}
	}
	return false, failure
}

// inHeader searches "name=value". A substring is also found in the forms of the value, which may be JSON or a number.
func (s *search) inHeader(e *evaluation, h kgo.RecordHeader) bool {
	n, isNumber := HeaderNumber(h)
	if isNumber && s.escapes && s.match(strconv.AppendInt([]byte(h.Key+"="), n, 10), false) {
		return true
	}
	e.buffer = append(append(append(e.buffer[:0], h.Key...), '='), h.Value...)
	switch {
	case s.match(e.buffer, false):
		return true
	case !s.escapes || !s.mayBeInForms(h.Value) && isVerbatim(e.buffer[:len(h.Key)]):
		return false
	}
	result := (*decode.Decoder)(nil).Decode(e.ctx, &e.trees[len(e.parts)], &kgo.Record{Value: h.Value}, decode.Value)
	return s.inEscaped(e.buffer) || s.inHex(e, h.Value) && HeaderIsBinary(h.Value) || result.Structured() && s.inForms(e, &result)
}

func (s *search) inForms(e *evaluation, r *decode.Result) bool {
	switch {
	case r.Structured():
		return e.anyForm(r.Value, true, func(data []byte, isJSON bool) bool {
			return s.match(data, isJSON) || !isJSON && s.inEscaped(data) // as a column shows a string
		})
	case r.Value.Kind() == typed.Bytes:
		return s.inHex(e, r.Value.Data())
	}
	return s.inEscaped(r.Value.Data())
}

// inEscaped searches text as the console shows it, on one line and on several.
func (s *search) inEscaped(data []byte) bool {
	return s.escapes && !isVerbatim(data) &&
		(s.match([]byte(human.Printable(string(data))), false) || s.match([]byte(human.PrintableLines(string(data))), false))
}

func (s *search) inHex(e *evaluation, data []byte) bool {
	const digits = "0123456789abcdef"
	e.buffer = e.buffer[:0]
	for i := 0; i < len(data) && s.hex != nil; i++ {
		e.buffer = append(e.buffer, digits[data[i]>>4], digits[data[i]&15], ' ')
	}
	return s.hex != nil && contains(e.buffer, s.hex)
}

// mayBeInForms reports whether a form of JSON, text or bytes may have the text although the data itself lacks it. It is
// much faster than decoding.
func (s *search) mayBeInForms(data []byte) bool {
	if !isVerbatim(data) {
		return true
	}
	start := bytes.TrimLeft(data, " ")
	return !s.oneWord && len(start) > 0 && (start[0] == '{' || start[0] == '[') &&
		!slices.ContainsFunc(s.words, func(word []byte) bool { return !contains(data, word) })
}

// isVerbatim reports whether all forms of data differ from it at most in spaces between the tokens of JSON. That is so
// for UTF-8 that has no backslash and no character that is escaped for display.
func isVerbatim(data []byte) bool {
	for rest := skipPrintableASCII(data); len(rest) > 0; {
		r, size := utf8.DecodeRune(rest)
		if r == utf8.RuneError || human.Unsafe(r) {
			return false
		}
		rest = rest[size:]
		if size > 1 {
			rest = skipPrintableASCII(rest)
		}
	}
	return bytes.IndexByte(data, '\\') < 0
}

// skipPrintableASCII removes leading blocks of 32 bytes that have only the characters from the space to the tilde.
func skipPrintableASCII(data []byte) []byte {
	const ones, high = 0x0101010101010101, 0x8080808080808080
	others := func(word []byte) uint64 { // has the high bit of some byte if a byte is out of that range
		w := binary.LittleEndian.Uint64(word)
		return (w + ones) | (w - ' '*ones)
	}
	for len(data) >= 32 && (others(data)|others(data[8:])|others(data[16:])|others(data[24:]))&high == 0 {
		data = data[32:]
	}
	return data
}
