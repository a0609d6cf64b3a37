package httpstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
)

// A Response is a successful response to a request for an object.
type Response struct {
	Body         io.ReadCloser
	ETag         string
	ContentRange string // the header, or ""
	Length       int64  // of Body, or -1
}

// A Fetch sends one request for the bytes from first to last, inclusive. last is -1 for the rest of the object.
type Fetch func(ctx context.Context, first, last int64) (Response, error)

// Get implements the download of objectstore.Store.Get, whose arguments must be valid.
func (c *Caller) Get(ctx context.Context, op Operation, offset, length int64, fetch Fetch) (io.ReadCloser, error) {
	d := &download{caller: c, fetch: fetch, position: offset, end: -1, unconfirmedEnd: -1, retrier: c.newRetrier(op)}
	if length >= 0 {
		d.end = offset + length
	}
	d.ctx, d.cancel = WithLimit(ctx, c.CallTimeout)
	if err := d.open(); err != nil {
		d.cancel()
		return nil, err
	}
	return d, nil
}

// A download reads a range of an object, with as many requests as it takes.
type download struct {
	caller  *Caller
	fetch   Fetch
	ctx     context.Context
	cancel  context.CancelFunc
	retrier retrier
	err     error // ends the download

	position int64  // of the next byte
	end      int64  // of the range; -1 while it is the unknown end of the object
	etag     string // of the first response

	// unconfirmedEnd is the position at which a response without a length has ended, or -1.
	unconfirmedEnd int64

	// The current response, if body is not nil.
	body       io.ReadCloser
	cancelBody context.CancelFunc
	received   int64
	endsObject bool // the response has no length, and its end should be that of the object
}

// open sends requests until one has a body that starts at d.position.
func (d *download) open() error {
	for {
		err := d.request()
		if err == nil {
			d.caller.succeeded()
			return nil
		}
		d.closeBody()
		if err = d.retrier.next(d.ctx, err); err != nil {
			return err
		}
	}
}

func (d *download) request() error {
	last := int64(-1)
	if d.end >= 0 { // an empty range asks for one byte, to learn whether the object exists
		last = max(d.end-1, d.position)
	}
	ctx, cancel := WithLimit(d.ctx, d.caller.AttemptTimeout)
	r, err := d.fetch(ctx, d.position, last)
	if err != nil {
		cancel()
		pastEnd := d.caller.Describe(d.retrier.op.What, err).Status == http.StatusRequestedRangeNotSatisfiable
		if pastEnd && (d.etag == "" || d.position == d.unconfirmedEnd) {
			d.end = d.position // the object ends before the range
			return nil
		}
		return err
	}
	d.body, d.cancelBody, d.received = r.Body, cancel, 0
	if r.ContentRange == "" && d.position > 0 && d.end > d.position && r.Length == d.end-d.position {
		return errors.New("the response has the length of the range but no Content-Range, so its position is unknown")
	}
	if d.etag != "" && r.ETag != d.etag {
		return permanentError{errors.New("the object was replaced during the download")}
	}
	d.etag = r.ETag
	start, size, err := contentRange(r.ContentRange, r.Length)
	if err != nil {
		return err
	}
	if start > d.position {
		return fmt.Errorf("the response starts at position %d instead of %d", start, d.position)
	}
	d.endsObject = size < 0 && r.ContentRange == ""
	if size >= 0 && (d.end < 0 || d.end > size) {
		d.end = max(size, d.position)
	}
	if d.position != d.end { // a store that ignores Range sends the whole object
		_, err = io.CopyN(io.Discard, r.Body, d.position-start)
	}
	return err
}

// contentRange returns the position of a response's first byte, and the size of the object or -1. length is that of the
// response, or -1. The status says nothing, because some stores send a range with status 200.
func contentRange(header string, length int64) (start, size int64, _ error) {
	if header == "" {
		return 0, length, nil
	}
	span, total, _ := strings.Cut(strings.TrimPrefix(header, "bytes "), "/")
	from, to, _ := strings.Cut(span, "-")
	start, err1 := strconv.ParseInt(from, 10, 64)
	last, err2 := strconv.ParseInt(to, 10, 64)
	size, err3 := strconv.ParseInt(total, 10, 64)
	if total == "*" {
		size, err3 = -1, nil
	}
	atEnd := start == size && last == size-1 // Azurite sends this empty range in place of status 416
	if errors.Join(err1, err2, err3) != nil || last < start && !atEnd || size >= 0 && last >= size || length >= 0 && length != last-start+1 {
		return 0, 0, fmt.Errorf("a response of %d bytes has the Content-Range %q", length, header)
	}
	return start, size, nil
}

// Read implements io.Reader.
func (d *download) Read(p []byte) (n int, _ error) {
	for n == 0 && len(p) > 0 {
		switch {
		case d.err != nil:
			return 0, d.err
		case d.position == d.end:
			return 0, io.EOF
		case d.end >= 0:
			p = p[:min(int64(len(p)), d.end-d.position)]
		}
		var err error
		n, err = d.body.Read(p)
		d.position += int64(n)
		d.received += int64(n)
		switch {
		case err == nil || d.position == d.end:
		case err == io.EOF && d.endsObject && d.position == d.unconfirmedEnd:
			d.end = d.position
		case err == io.EOF && d.endsObject: // a gateway may have truncated the response, so request the rest
			d.unconfirmedEnd = d.position
			d.closeBody()
			d.err = d.open()
		default:
			d.err = d.resume(err)
		}
	}
	return n, nil
}

// resume replaces a broken response. One that has made progress restores the retries.
func (d *download) resume(cause error) error {
	d.closeBody()
	if d.received >= progressBytes {
		d.retrier = d.caller.newRetrier(d.retrier.op)
	}
	if err := d.retrier.next(d.ctx, fmt.Errorf("the response broke at position %d: %w", d.position, cause)); err != nil {
		return err
	}
	return d.open()
}

func (d *download) closeBody() {
	if d.body != nil {
		d.body.Close()
		d.cancelBody()
		d.body = nil
	}
}

// Close implements io.Closer.
func (d *download) Close() error {
	d.closeBody()
	d.cancel()
	d.err = errors.New("read of a closed download")
	return nil
}
