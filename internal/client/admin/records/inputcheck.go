package records

import (
	"bytes"
	"errors"
	"io"
	"math"
	"os"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A pipe may never end, so only its start is checked before the first record is sent.
const (
	readAheadSizeMax = 16 << 20
	readAheadTimeMax = time.Second
)

// errNotReadYet ends the start of a stream.
var errNotReadYet = errors.New("the rest of the input has not been read")

// check parses the input without sending it, and returns the first error. It covers regular files and the start of any
// other stdin. The caller must continue with the returned reader in place of stdin.
func (p *Parser) check(paths []string, stdin io.Reader) (io.Reader, error) {
	var failure error
	trial := *p
	trial.Notify = nil
	yield := func(r *kgo.Record, err error) bool {
		if err == nil {
			recycle(r)
		} else if !errors.Is(err, errNotReadYet) {
			failure = err
		}
		return p.rejectsParts() // otherwise only the start of a file can fail
	}
	for i, path := range paths {
		if path == "-" && p.rejectsParts() && slices.Index(paths, "-") == i {
			var start io.Reader
			start, stdin = lookAhead(stdin)
			trial.read(start, "", yield)
		}
		if path != "-" && canReread(path) {
			trial.readFile(path, yield)
		}
		if failure != nil {
			return nil, failure
		}
	}
	return stdin, nil
}

// rejectsParts reports whether a part of the input can be malformed.
func (p *Parser) rejectsParts() bool {
	readsJSONRecords := p.Input == JSON || p.Input == Base64JSON
	return readsJSONRecords || p.KeySeparator != "" || p.Encode != nil
}

// canReread reports whether reading a file leaves its contents in place. That is so if it cannot be opened at all.
func canReread(path string) bool {
	info, err := os.Stat(path)
	return err != nil || info.Mode().IsRegular()
}

// lookAhead returns as much of a stream as can be checked, and a reader of the whole stream. The first reader ends with
// errNotReadYet if the stream continues.
func lookAhead(in io.Reader) (start, whole io.Reader) {
	if file, ok := in.(*os.File); ok && hasType(file, regularFile) {
		if position, err := file.Seek(0, io.SeekCurrent); err == nil {
			return io.NewSectionReader(file, position, math.MaxInt64-position), in
		}
	}
	growPipe(in)
	deadline := time.NewTimer(readAheadTimeMax)
	defer deadline.Stop()
	var head []byte
	for buffer := make([]byte, chunkSize); len(head) < readAheadSizeMax; {
		read := startRead(in, buffer)
		select {
		case <-deadline.C:
			return followedBy(head, failingReader{errNotReadYet}), followedBy(head, read)
		case <-read.done:
		}
		head = append(head, read.data...)
		if read.err != nil {
			return followedBy(head, failingReader{read.err}), followedBy(head, failingReader{read.err})
		}
	}
	return followedBy(head, failingReader{errNotReadYet}), followedBy(head, in)
}

func followedBy(head []byte, rest io.Reader) io.Reader {
	return io.MultiReader(bytes.NewReader(head), rest)
}

type failingReader struct{ err error }

func (r failingReader) Read([]byte) (int, error) { return 0, r.err }

// A pendingRead is one read on a goroutine of its own. As a reader, it returns that result and then the rest of the stream.
type pendingRead struct {
	in   io.Reader
	done chan struct{} // closed once data and err are set
	data []byte
	err  error
}

func startRead(in io.Reader, buffer []byte) *pendingRead {
	r := &pendingRead{in: in, done: make(chan struct{})}
	go func() {
		defer close(r.done)
		n, err := in.Read(buffer)
		r.data, r.err = buffer[:n], err
	}()
	return r
}

func (r *pendingRead) Read(p []byte) (int, error) {
	<-r.done
	switch {
	case len(r.data) > 0:
		n := copy(p, r.data)
		r.data = r.data[n:]
		return n, nil
	case r.err != nil:
		return 0, r.err
	}
	return r.in.Read(p)
}
