package textfile

import (
	"bufio"
	"bytes"
	"errors"
	"io"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// ErrNotUTF16 is the error for input that has the byte order mark of UTF-16, but is not text in that encoding.
var ErrNotUTF16 = errors.New("it starts with the byte order mark of UTF-16, but is binary or has an invalid character; save it as UTF-8")

// NewReader returns a reader for input that may be binary. It removes a leading byte order mark, and converts UTF-16
// with one to UTF-8. Nothing else changes, including line ends and bytes that are not UTF-8.
func NewReader(r io.Reader) io.Reader { return &reader{source: bufio.NewReader(r)} }

type reader struct {
	source *bufio.Reader
	text   io.Reader // nil until the first byte has arrived
}

// Read passes only input that may start with a mark through BOMOverride. That waits for three bytes, so it would hold
// back a short first line from a terminal.
func (r *reader) Read(p []byte) (int, error) {
	if r.text == nil {
		first, err := r.source.Peek(1)
		if err != nil {
			return 0, err
		}
		switch first[0] {
		case 0xef:
			r.text = transform.NewReader(r.source, unicode.BOMOverride(transform.Nop))
		case 0xfe, 0xff:
			r.text = transform.NewReader(r.source, &strictUTF16{Transformer: unicode.BOMOverride(transform.Nop)})
		default:
			r.text = r.source
		}
	}
	return r.text.Read(p)
}

// strictUTF16 reports what BOMOverride silently misreads: invalid UTF-16 becomes U+FFFD, and UTF-32 gets NUL characters.
type strictUTF16 struct {
	transform.Transformer
	started bool
	marked  bool // the input starts with the mark of UTF-16
}

func (s *strictUTF16) Transform(dst, src []byte, atEOF bool) (written, read int, err error) {
	written, read, err = s.Transformer.Transform(dst, src, atEOF)
	if !s.started {
		s.started = read > 0
		s.marked = bytes.HasPrefix(src, []byte("\xff\xfe")) || bytes.HasPrefix(src, []byte("\xfe\xff"))
	}
	if i := bytes.IndexAny(dst[:written], "\x00\ufffd"); s.marked && i >= 0 {
		return i, read, ErrNotUTF16
	}
	return written, read, err
}
