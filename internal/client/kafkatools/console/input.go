package console

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/support/textfile"
)

// An input reads records ahead of the sender, up to a limit in bytes.
type input struct {
	limit         int
	filled, taken chan struct{} // each holds at most one signal
	mu            sync.Mutex
	records       []*kgo.Record
	size          int
	ended         bool
	err           error
}

func newInput(limit int) *input {
	return &input{limit: limit, filled: make(chan struct{}, 1), taken: make(chan struct{}, 1)}
}

func notify(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// read parses the lines of r until r ends, a line is invalid or ctx ends. It calls prompt before each line.
func (in *input) read(ctx context.Context, r io.Reader, lineMax int, format *lineFormat, prompt func()) {
	lines := bufio.NewScanner(textfile.NewReader(r))
	lines.Buffer(make([]byte, 64<<10), lineMax)
	lines.Split(textfile.SplitLines())
	var err error
	number := 1
	for prompt(); lines.Scan(); prompt() {
		var record *kgo.Record
		if record, err = format.parse(bytes.Clone(lines.Bytes()), number); err != nil || !in.add(ctx, record) {
			break
		}
		number++
	}
	if err == nil {
		err = lines.Err()
	}
	if errors.Is(err, bufio.ErrTooLong) {
		err = fmt.Errorf("line number %d is longer than %d bytes; see max.request.size", number, lineMax)
	}
	in.mu.Lock()
	in.ended, in.err = true, err
	in.mu.Unlock()
	notify(in.filled)
}

// add queues a record and waits until there is room for more. It reports false if ctx ends first.
func (in *input) add(ctx context.Context, r *kgo.Record) bool {
	r.Timestamp = time.Now()
	in.mu.Lock()
	in.records, in.size = append(in.records, r), in.size+batchSize(r)
	size := in.size
	in.mu.Unlock()
	notify(in.filled)
	for ; size >= in.limit; size, _ = in.waiting() {
		select {
		case <-in.taken:
		case <-ctx.Done():
			return false
		}
	}
	return true
}

// waiting returns the size of the queued records, and whether the input has ended.
func (in *input) waiting() (size int, ended bool) {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.size, in.ended
}

// await returns when records of at least the given size are queued, or the input or ctx has ended.
func (in *input) await(ctx context.Context, least int) {
	for size, ended := in.waiting(); size < min(least, in.limit) && !ended; size, ended = in.waiting() {
		select {
		case <-in.filled:
		case <-ctx.Done():
			return
		}
	}
}

// take returns the queued records. If they are the last, it also returns io.EOF or the error that ended the input.
func (in *input) take() (records []*kgo.Record, err error) {
	in.mu.Lock()
	defer in.mu.Unlock()
	records, in.records, in.size = in.records, nil, 0
	notify(in.taken)
	if in.ended && in.err == nil {
		return records, io.EOF
	}
	return records, in.err
}
