package decode

// A jsonScanner checks the syntax of JSON (RFC 8259) without allocating. Unlike json.Valid, it enforces MaxDepth, and it
// is faster, which matters because filters check every record. It does not validate UTF-8.
//
// After a failure, pos is the position of the unexpected byte, and depth exceeds MaxDepth if the nesting was the cause.
type jsonScanner struct {
	data       []byte
	pos, depth int
}

func (s *jsonScanner) valid() bool {
	if !s.value() {
		return false
	}
	s.peek()
	return s.pos == len(s.data)
}

// peek skips white space and returns the next byte, or 0 at the end.
func (s *jsonScanner) peek() byte {
	for ; s.pos < len(s.data); s.pos++ {
		if c := s.data[s.pos]; c > ' ' || c != ' ' && c != '\n' && c != '\r' && c != '\t' {
			return c
		}
	}
	return 0
}

// accept consumes the next byte if it is c.
func (s *jsonScanner) accept(c byte) bool {
	if s.pos < len(s.data) && s.data[s.pos] == c {
		s.pos++
		return true
	}
	return false
}

func (s *jsonScanner) value() bool {
	switch s.peek() {
	case '"':
		return s.string()
	case '{':
		return s.container('}')
	case '[':
		return s.container(']')
	case 't':
		return s.literal("true")
	case 'f':
		return s.literal("false")
	case 'n':
		return s.literal("null")
	}
	return s.number()
}

// container consumes the object or array that ends with end.
func (s *jsonScanner) container(end byte) bool {
	s.depth++
	if s.depth > MaxDepth {
		return false
	}
	s.pos++
	for more := s.peek() != end; more; more = s.peek() == ',' && s.accept(',') {
		if end == '}' && (s.peek() != '"' || !s.string() || s.peek() != ':' || !s.accept(':')) {
			return false
		}
		if !s.value() {
			return false
		}
	}
	s.depth--
	return s.accept(end)
}

func (s *jsonScanner) literal(word string) bool {
	for i := range len(word) {
		if !s.accept(word[i]) {
			return false
		}
	}
	return true
}

func (s *jsonScanner) string() bool {
	s.pos++
	for {
		data, i := s.data, s.pos
		for i < len(data) && data[i] >= ' ' && data[i] != '"' && data[i] != '\\' {
			i++
		}
		s.pos = i
		if !s.accept('\\') {
			return s.accept('"')
		}
		if !s.escape() {
			return false
		}
	}
}

// escape consumes what follows a backslash.
func (s *jsonScanner) escape() bool {
	if s.pos == len(s.data) {
		return false
	}
	switch s.data[s.pos] {
	case '"', '\\', '/', 'b', 'f', 'n', 'r', 't':
		s.pos++
		return true
	case 'u':
		for range 4 {
			s.pos++
			if s.pos == len(s.data) || !isHexDigit(s.data[s.pos]) {
				return false
			}
		}
		s.pos++
		return true
	}
	return false
}

func isHexDigit(c byte) bool { return c-'0' < 10 || (c|0x20)-'a' < 6 }

func (s *jsonScanner) number() bool {
	s.accept('-')
	if !s.accept('0') && !s.digits() {
		return false
	}
	if s.accept('.') && !s.digits() {
		return false
	}
	if !s.accept('e') && !s.accept('E') {
		return true
	}
	if !s.accept('+') {
		s.accept('-')
	}
	return s.digits()
}

// digits consumes one or more digits.
func (s *jsonScanner) digits() bool {
	data, i := s.data, s.pos
	for i < len(data) && data[i]-'0' < 10 {
		i++
	}
	found := i > s.pos
	s.pos = i
	return found
}
