package textfile

import (
	"bufio"
	"bytes"
)

// SplitLines returns a function for one bufio.Scanner, which ends lines at LF, CRLF and CR, as Java's readLine does.
// bufio.ScanLines does not know CR. A line is returned as soon as the first character of its line end has arrived.
func SplitLines() bufio.SplitFunc { return new(splitter).split }

type splitter struct {
	searched int  // the length of the pending input that is known to have no line end
	afterCR  bool // the previous line ended in CR, so an LF that follows belongs to it
}

func (s *splitter) split(data []byte, atEOF bool) (advance int, line []byte, err error) {
	if s.afterCR && len(data) > 0 {
		s.afterCR = false
		if data[0] == '\n' {
			advance, data = 1, data[1:]
		}
	}
	end := lineEnd(data, s.searched)
	s.searched = 0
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
