package httpstore

import (
	"context"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
)

const (
	concurrentParts = 4
	hashBufferSize  = 256 << 10
)

// Hash writes data to a hash. It fails if data is shorter than its size.
func Hash(ctx context.Context, hash io.Writer, data *io.SectionReader) error {
	_, err := io.CopyBuffer(hash, &source{ctx: ctx, data: data}, make([]byte, min(data.Size()+1, hashBufferSize)))
	return err
}

// Send is Do for a request with a body. Each attempt gets a new reader of data, which nothing reads after Send returns.
func (c *Caller) Send(ctx context.Context, op Operation, data *io.SectionReader, request func(context.Context, io.ReadSeeker) error) error {
	return c.Do(ctx, op, func(ctx context.Context) error {
		r := &source{ctx: ctx, data: data}
		err := request(ctx, r)
		if failure := r.detach(); failure != nil {
			return permanentError{failure}
		}
		return err
	})
}

// A source reads the bytes of one request. net/http may read a body after the response has arrived, which detach
// prevents, because the caller of Put may close its file by then.
type source struct {
	ctx  context.Context
	data *io.SectionReader

	mu       sync.Mutex
	position int64
	detached bool
	err      error // of data
}

func (r *source) Read(p []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.position == r.data.Size():
		return 0, io.EOF
	case r.detached:
		return 0, io.ErrClosedPipe
	case r.ctx.Err() != nil:
		return 0, r.ctx.Err()
	}
	p = p[:min(int64(len(p)), r.data.Size()-r.position)]
	n, err := r.data.ReadAt(p, r.position)
	r.position += int64(n)
	if n < len(p) {
		r.err = fmt.Errorf("read the source: %w", err)
	}
	return n, r.err
}

// Seek implements io.Seeker, with which a client learns the size of the body.
func (r *source) Seek(offset int64, whence int) (int64, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch whence {
	case io.SeekCurrent:
		offset += r.position
	case io.SeekEnd:
		offset += r.data.Size()
	}
	if offset < 0 || offset > r.data.Size() {
		return 0, fmt.Errorf("seek to position %d of %d bytes", offset, r.data.Size())
	}
	r.position = offset
	return offset, nil
}

// detach ends all reading, and returns the error of the data, if any.
func (r *source) detach() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.detached = true
	return r.err
}

// Split divides size bytes of body into at most countMax parts of equal size, except for the last. They have partSize bytes
// if that is enough.
func Split(body io.ReaderAt, size, partSize, countMax int64) (parts []*io.SectionReader) {
	partSize = max(partSize, (size+countMax-1)/countMax)
	for position := int64(0); position < size; position += partSize {
		parts = append(parts, io.NewSectionReader(body, position, min(partSize, size-position)))
	}
	return parts
}

// SendParts calls send for each part, for a few of them at a time. It stops at the first error and returns it.
func SendParts(ctx context.Context, parts []*io.SectionReader, send func(ctx context.Context, i int) error) error {
	return Concurrently(ctx, len(parts), concurrentParts, send)
}

// Concurrently calls do for the numbers below count, on at most workers goroutines. It stops at the first error and returns it.
func Concurrently(ctx context.Context, count, workers int, do func(ctx context.Context, i int) error) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var next atomic.Int64
	var running sync.WaitGroup
	for range min(workers, count) {
		running.Go(func() {
			for i := int(next.Add(1) - 1); i < count && ctx.Err() == nil; i = int(next.Add(1) - 1) {
				if err := do(ctx, i); err != nil {
					fail(err)
				}
			}
		})
	}
	running.Wait()
	return context.Cause(ctx)
}
