package textfile

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"
	"unicode/utf8"
)

// ErrLineTooLong is the cause of a LineError for a line that exceeds the limit of a Scanner.
var ErrLineTooLong = errors.New("the line is too long")

var errNUL = errors.New("found a NUL byte: the file is binary, or mixes UTF-16 with another encoding; save it as UTF-8 text")

// A LineError reports a line that cannot be read. Lines are counted from 1.
type LineError struct {
	Line int
	Err  error
}

func (e *LineError) Error() string { return fmt.Sprintf("line %d: %v", e.Line, e.Err) }

func (e *LineError) Unwrap() error { return e.Err }

// A Scanner reads text one line at a time, and holds only one line in memory. It returns a line as soon as its first
// terminating character has arrived, so it suits pipes and terminals.
type Scanner struct {
	lines      *bufio.Scanner
	lineMax    int
	number     int
	line       []byte
	converted  []byte // the buffer for lines in Latin-1
	searched   int    // the length of the pending input that is known to have no line end
	afterCR    bool   // the previous line ended in CR, so an LF that follows belongs to it
	terminated bool   // the current line has a line end
	err        error
}

// NewScanner returns a Scanner that rejects lines of more than lineMax bytes.
func NewScanner(r io.Reader, lineMax int) *Scanner {
	s := &Scanner{lines: bufio.NewScanner(&reader{source: r, isText: true}), lineMax: lineMax}
	limit := min(lineMax, math.MaxInt-2) + 2 // the LF of the previous line, and the line end
	s.lines.Buffer(make([]byte, 0, min(limit, chunkSize)), limit)
	s.lines.Split(s.split)
	return s
}

// Scan advances to the next line. It returns false at the end of the input and after an error.
func (s *Scanner) Scan() bool {
	if s.err != nil {
		return false
	}
	found := s.lines.Scan()
	line, err := s.lines.Bytes(), s.lines.Err()
	switch {
	case errors.Is(err, bufio.ErrTooLong) || found && len(line) > s.lineMax:
		return s.fail(fmt.Errorf("%w: the limit is %d bytes", ErrLineTooLong, s.lineMax))
	case found && s.terminated: // a complete line precedes any error
	case errors.Is(err, errMalformed):
		return s.fail(err)
	case err != nil || !found:
		s.err = err
		return false
	}
	if bytes.IndexByte(line, 0) >= 0 {
		return s.fail(errNUL)
	}
	for bytes.HasPrefix(line, []byte(markUTF8)) { // concatenating files leaves marks at the start of lines
		line = line[len(markUTF8):]
	}
	if !utf8.Valid(line) {
		s.converted = AppendLatin1(s.converted[:0], line)
		line = s.converted
	}
	s.number++
	s.line = line
	return true
}

func (s *Scanner) fail(err error) bool {
	s.err = &LineError{Line: s.number + 1, Err: err}
	return false
}

// split is the bufio.SplitFunc for LF, CRLF and CR.
func (s *Scanner) split(data []byte, atEOF bool) (advance int, line []byte, err error) {
	if s.afterCR && len(data) > 0 {
		s.afterCR = false
		if data[0] == '\n' {
			advance, data = 1, data[1:]
		}
	}
	end := lineEnd(data, s.searched)
	s.searched, s.terminated = 0, end >= 0
	switch {
	case end >= 0:
		s.afterCR = data[end] == '\r'
		return advance + end + 1, data[:end], nil
	case atEOF && len(data) > 0:
		return advance + len(data), data, nil
	}
	s.searched = len(data)
	return advance, nil, nil
}

// lineEnd returns the index of the first CR or LF at or after from, or -1. It searches in blocks, so that a file which
// lacks one of the two characters is not searched to the end of the buffer for each line.
func lineEnd(data []byte, from int) int {
	const blockSize = 2048
	for ; from < len(data); from += blockSize {
		block := data[from:min(from+blockSize, len(data))]
		lf := bytes.IndexByte(block, '\n')
		if lf >= 0 {
			block = block[:lf]
		}
		if cr := bytes.IndexByte(block, '\r'); cr >= 0 {
			return from + cr
		}
		if lf >= 0 {
			return from + lf
		}
	}
	return -1
}

// Bytes returns the current line as valid UTF-8, without its line end. The next call of Scan overwrites it.
func (s *Scanner) Bytes() []byte { return s.line }

// Text returns a copy of Bytes.
func (s *Scanner) Text() string { return string(s.line) }

// Line returns the number of the current line, counted from 1.
func (s *Scanner) Line() int { return s.number }

// Err returns the error that stopped Scan, which is a *LineError or an error of the underlying reader. It returns nil
// at the end of the input.
func (s *Scanner) Err() error { return s.err }

// AppendLatin1 appends the UTF-8 form of data, which is in ISO-8859-1.
func AppendLatin1(text, data []byte) []byte {
	for _, c := range data {
		text = utf8.AppendRune(text, rune(c))
	}
	return text
}

// SplitLines returns a function for one bufio.Scanner, which ends lines at LF, CRLF and CR. It is for lines that may
// be binary; a Scanner also checks and converts the text.
func SplitLines() bufio.SplitFunc { return new(Scanner).split }
