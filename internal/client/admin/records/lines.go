package records

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"
)

// recordSizeMax limits the size of one input line or file.
const recordSizeMax = 128 << 20

// chunkSize is the size of the buffers that a splitter reads into.
const chunkSize = 256 << 10

// A chunk is a buffer of input to which records refer. It travels with them as their context, and is used again once
// all of them are acknowledged. That saves the time to clear and collect as much memory as there is input.
type chunk struct {
	context.Context
	data []byte
	refs atomic.Int32 // one for each record, and one for the splitter
	free chan<- *chunk
}

func (c *chunk) release() {
	if c.refs.Add(-1) == 0 && len(c.data) == chunkSize {
		select {
		case c.free <- c:
		default:
		}
	}
}

// recycle declares that nothing uses the data of a record any longer. Calling it is optional.
func recycle(r *kgo.Record) {
	if c, ok := r.Context.(*chunk); ok {
		c.release()
	}
}

// A splitter cuts a byte stream at a delimiter. Unlike with bufio.Scanner, a record can refer to a part without a copy.
type splitter struct {
	in        io.Reader
	delimiter []byte
	current   *chunk
	free      chan *chunk
	pending   []byte // read and not yet returned; the next read uses its spare capacity
	searched  int    // no delimiter starts in pending[:searched]
	err       error
}

func newSplitter(in io.Reader, delimiter string) *splitter {
	return &splitter{in: in, delimiter: []byte(delimiter), free: make(chan *chunk, bufferedBytesMax/chunkSize)}
}

// attach keeps the last part valid until r is recycled. Any other part is valid only until the next call of next.
func (s *splitter) attach(r *kgo.Record) {
	s.current.refs.Add(1)
	r.Context = s.current
}

// grow moves the pending input to a chunk that has room for more.
func (s *splitter) grow() {
	var c *chunk
	size := min(max(chunkSize, 2*len(s.pending)), recordSizeMax+chunkSize)
	if size == chunkSize && len(s.free) > 0 {
		c = <-s.free
	} else {
		c = &chunk{Context: context.Background(), data: make([]byte, size), free: s.free}
	}
	c.refs.Store(1)
	s.pending = append(c.data[:0], s.pending...)
	if s.current != nil {
		s.current.release()
	}
	s.current = c
}

// next returns the next part without its delimiter, or io.EOF. The last part needs no delimiter.
func (s *splitter) next() ([]byte, error) {
	for {
		if i := bytes.Index(s.pending[s.searched:], s.delimiter); i >= 0 {
			return s.take(s.searched+i, len(s.delimiter)), nil
		}
		switch {
		case len(s.pending) > recordSizeMax:
			return nil, errTooLong()
		case s.err == io.EOF && len(s.pending) > 0:
			return s.take(len(s.pending), 0), nil
		case s.err != nil:
			return nil, s.err
		case len(s.pending) == cap(s.pending):
			s.grow()
		}
		s.searched = max(0, len(s.pending)-len(s.delimiter)+1)
		var n int
		n, s.err = s.in.Read(s.pending[len(s.pending):cap(s.pending)])
		s.pending = s.pending[:len(s.pending)+n]
	}
}

func (s *splitter) take(length, skip int) []byte {
	part := s.pending[:length:length]
	s.pending, s.searched = s.pending[length+skip:], 0
	return part
}

func errTooLong() error {
	return fmt.Errorf("gregor produce reads at most %d MiB for one record", recordSizeMax>>20)
}
