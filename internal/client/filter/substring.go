package filter

import (
	"bytes"
	"strings"
)

const (
	jsonSpace       = " \t\r\n"
	jsonPunctuation = "{}[],:"
)

// A substring is case-sensitive text to find. In JSON, it may have white space between the tokens.
type substring struct {
	text []byte

	// compact has the text without that white space, for each place in JSON at which it may start. An element is nil if
	// the text has none.
	compact [jsonPlaces][]byte
}

// A jsonPlace says what surrounds a position in JSON.
type jsonPlace uint8

const (
	betweenStrings jsonPlace = iota
	inString
	inEscape // after a backslash
	jsonPlaces
)

// after returns the place that follows a byte.
func (p jsonPlace) after(c byte) jsonPlace {
	switch {
	case p == inEscape, p == betweenStrings && c == '"':
		return inString
	case p == inString && c == '"':
		return betweenStrings
	case p == inString && c == '\\':
		return inEscape
	}
	return p
}

func isPunctuation(c byte) bool { return strings.IndexByte(jsonPunctuation, c) >= 0 }
func isSpace(c byte) bool       { return strings.IndexByte(jsonSpace, c) >= 0 }

func newSubstring(text []byte) substring {
	s := substring{text: text}
	if bytes.ContainsAny(text, jsonSpace) {
		for start := range jsonPlaces {
			if compact := withoutSpace(text, start); 0 < len(compact) && len(compact) < len(text) {
				s.compact[start] = compact
			}
		}
	}
	return s
}

// withoutSpace removes the white space outside strings. It returns nil if some separates two values, which JSON never has.
func withoutSpace(text []byte, place jsonPlace) (compact []byte) {
	skipped := false
	for _, c := range text {
		if place == betweenStrings && isSpace(c) {
			skipped = len(compact) > 0
			continue
		}
		if skipped && !isPunctuation(c) && !isPunctuation(compact[len(compact)-1]) {
			return nil
		}
		compact, place, skipped = append(compact, c), place.after(c), false
	}
	return compact
}

// in is a textMatcher.
func (s *substring) in(data []byte, isJSON bool) bool {
	if contains(data, s.text) {
		return true
	}
	for start := betweenStrings; start < jsonPlaces && isJSON; start++ {
		if s.compact[start] != nil && s.inJSON(data, start) {
			return true
		}
	}
	return false
}

// inJSON reports whether JSON without white space has the compact text at a place. White space at an end of the text
// must fall between two tokens, so that " 5" does not find 15.
func (s *substring) inJSON(data []byte, start jsonPlace) bool {
	compact, place, scanned := s.compact[start], betweenStrings, 0
	spaceBefore, spaceAfter := s.text[0] != compact[0], s.text[len(s.text)-1] != compact[len(compact)-1]
	separates := func(i int) bool {
		return i == 0 || i == len(data) || isPunctuation(data[i-1]) || isPunctuation(data[i])
	}
	for at := 0; at < len(data); at++ {
		skip := bytes.Index(data[at:], compact)
		if skip < 0 {
			break
		}
		for at += skip; scanned < at; scanned++ {
			place = place.after(data[scanned])
		}
		if place == start && (!spaceBefore || separates(at)) && (!spaceAfter || separates(at+len(compact))) {
			return true
		}
	}
	return false
}

// contains is bytes.Contains, which is slow if the part's first byte is common, as letters are in JSON. contains skips
// ahead with each byte of the part in turn, so the rarest one determines its speed.
func contains(data, part []byte) bool {
	start := 0
	// If the skips are short, bytes.Contains takes over, because its worst case is linear.
	for misses, k := 0, 0; misses < 16+start/(16+len(part)) && start+len(part) <= len(data) && k < len(part); misses++ {
		skip := bytes.IndexByte(data[start+k:len(data)-len(part)+k+1], part[k])
		if skip < 0 {
			return false
		}
		if start += skip; bytes.HasPrefix(data[start:], part) {
			return true
		}
		if start, k = start+1, k+1; k == len(part) {
			k = 0
		}
	}
	return bytes.Contains(data[start:], part)
}
