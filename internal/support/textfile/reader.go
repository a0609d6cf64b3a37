package textfile

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

const (
	chunkSize = 64 << 10
	markUTF8  = "\xef\xbb\xbf"
)

var errMalformed = errors.New("save the file as UTF-8")

// An encoding is a Unicode encoding. The zero value stands for UTF-8 or Latin-1 without a byte order mark.
type encoding struct {
	mark      string // the byte order mark
	unit      int    // the size of a code unit in bytes, or 0 if the bytes need no conversion
	bigEndian bool
}

// detect returns the encoding of input that starts with head. If certain is false, more input could change the result.
// If the input is known to be text, UTF-16 or UTF-32 needs a byte order mark or a first character below U+0100, whose
// other bytes are NUL. If it may be binary, it needs both.
func detect(head []byte, isText bool) (e encoding, certain bool) {
	certain = true
	for _, e := range [...]encoding{
		{mark: markUTF8},
		{mark: "\xff\xfe\x00\x00", unit: 4},
		{mark: "\x00\x00\xfe\xff", unit: 4, bigEndian: true},
		{mark: "\xff\xfe", unit: 2},
		{mark: "\xfe\xff", unit: 2, bigEndian: true},
	} {
		rest, marked := bytes.CutPrefix(head, []byte(e.mark))
		switch {
		case !marked:
			certain = certain && !strings.HasPrefix(e.mark, string(head))
		case isText || e.unit == 0 || e.startsWithLatin1(rest):
			return e, certain
		default:
			certain = certain && len(rest) >= e.unit
		}
	}
	if !isText {
		return encoding{}, certain
	}
	for _, e := range [...]encoding{{unit: 2}, {unit: 2, bigEndian: true}} {
		if e.startsWithLatin1(head) {
			return e, certain
		}
	}
	return encoding{}, certain && (len(head) >= 2 || head[0] == '\n') // an empty line on a terminal must not wait for the next
}

// startsWithLatin1 reports whether the first character of data is below U+0100 and can occur in text.
func (e encoding) startsWithLatin1(data []byte) bool {
	c, size := e.next(data)
	return size > 0 && (c >= ' ' && c < 0x100 || c == '\t' || c == '\n' || c == '\r')
}

// NewReader returns a reader for input that may be binary. It removes a leading byte order mark, and converts UTF-16
// and UTF-32 to UTF-8 if a character below U+0100 follows the mark. Nothing else changes, including line ends and bytes
// that are not UTF-8. It waits for more input only while the bytes so far are an incomplete mark or character.
func NewReader(r io.Reader) io.Reader { return &reader{source: r} }

type reader struct {
	source   io.Reader
	isText   bool // see detect
	detected bool
	encoding encoding
	raw      []byte // input that is not yet converted
	ready    []byte // output that is not yet returned
	buffer   []byte // the storage of ready
	err      error
}

func (r *reader) Read(p []byte) (int, error) {
	for len(r.ready) == 0 {
		if r.err != nil {
			return 0, r.err
		}
		if r.detected && r.encoding.unit == 0 {
			return r.source.Read(p)
		}
		r.fill()
	}
	n := copy(p, r.ready)
	r.ready = r.ready[n:]
	return n, nil
}

// fill reads from the source once, and converts as much as possible.
func (r *reader) fill() {
	if r.raw == nil {
		r.raw = make([]byte, 0, 4096)
	}
	n, err := r.source.Read(r.raw[len(r.raw):cap(r.raw)])
	r.raw, r.err = r.raw[:len(r.raw)+n], err
	rest := r.raw
	if !r.detected {
		e, certain := detect(rest, r.isText)
		if !certain && err == nil {
			return
		}
		r.encoding, r.detected, rest = e, true, rest[len(e.mark):]
	}
	if r.encoding.unit == 0 {
		r.ready = rest
		return
	}
	r.buffer = r.buffer[:0]
	c, size := r.encoding.next(rest)
	for ; size > 0 && utf8.ValidRune(c); c, size = r.encoding.next(rest) {
		r.buffer, rest = utf8.AppendRune(r.buffer, c), rest[size:]
	}
	if size > 0 || len(rest) > 0 && err == io.EOF {
		r.err = fmt.Errorf("the file starts as UTF-%d, but has an invalid or incomplete character; %w", 8*r.encoding.unit, errMalformed)
	}
	r.ready, r.raw = r.buffer, append(r.raw[:0], rest...)
}

// next returns the first character of data and its size in bytes. The size is 0 if the character is incomplete. The
// character is not a valid rune if data is malformed.
func (e encoding) next(data []byte) (c rune, size int) {
	var order binary.ByteOrder = binary.LittleEndian
	if e.bigEndian {
		order = binary.BigEndian
	}
	if len(data) < e.unit {
		return 0, 0
	}
	if e.unit == 4 {
		return rune(order.Uint32(data)), 4
	}
	if c = rune(order.Uint16(data)); !utf16.IsSurrogate(c) {
		return c, 2
	}
	if len(data) < 4 {
		return 0, 0
	}
	if pair := utf16.DecodeRune(c, rune(order.Uint16(data[2:]))); pair != utf8.RuneError {
		c = pair
	}
	return c, 4
}
